// Creates, grows and configures the declared topics through the controllers, in repeated passes.
// SPDX-License-Identifier: Apache-2.0
//
// Every node does this for its own file, so each change tolerates that another node has made it.
// A topic passes each stage once: nodes whose files differ do not keep undoing each other's work.
#include "server/cluster_topics.h"

#include <stdlib.h>

#include "broker/registry/local.h"
#include "broker/registry/subjects.h"
#include "cluster/admin.h"
#include "cluster/create.h"
#include "cluster/metadata/image.h"
#include "cluster/minimum.h"
#include "cluster/verdict.h"
#include "lib/base/crc32c.h"
#include "lib/base/units.h"
#include "server/settings/settings_topics.h"

#define POLL_MS         100 /* while the node has not joined its cluster */
#define PAUSE_MIN_MS    20  /* between passes; it doubles each time */
#define PAUSE_MAX_MS    10000
#define PAUSE_REPORT_MS 1000 /* earlier failures may be those of a cluster that is starting */
#define LOCAL_SETTING   "leat.durability" /* replicas always sync */

enum stage {
    STAGE_GROW,
    STAGE_CONFIGURE,
    STAGE_RELEASE, /* gives up the subjects that are no longer declared, for other topics */
    STAGE_BIND,
    STAGE_DONE,
};

struct progress {
    enum stage stage;
    uint32_t reported; /* the checksum of the last message */
};

struct server_cluster_topics {
    struct server_cluster_topics_options options;
    const struct broker_plan *plan;
    struct core_timer timer;
    size_t next;       /* the topic that the pass has reached */
    uint64_t pause_ms; /* after this pass */
    bool is_cancelled;
    bool has_changed;
    struct cluster_create_request create;
    struct cluster_admin admin;
    struct broker_registry_subjects subjects;
    struct broker_registry_subjects_item item;
    struct text surplus;
    struct cluster_admin_setting *settings; /* of the next topic, for the controller */
    struct progress progress[];
};

static const struct broker_plan_topic *declared(const struct server_cluster_topics *topics)
{
    return &topics->plan->topics[topics->next];
}

static void wake_in(struct server_cluster_topics *topics, uint64_t wait_ms)
{
    struct core *core = topics->options.core;
    core_timer_set(core, &topics->timer, core_now_ns(core) + wait_ms * NS_PER_MS);
}

/* Leaves the topic to the next pass. */
static void topic_defer(struct server_cluster_topics *topics)
{
    topics->next++;
    wake_in(topics, 0);
}

static void topic_report(struct server_cluster_topics *topics, struct diag why)
{
    struct progress *progress = &topics->progress[topics->next];
    uint32_t checksum = crc32c(0, why.text, strlen(why.text));
    if (checksum == progress->reported)
        return;
    progress->reported = checksum;
    server_settings_topics_complain(topics->options.settings,
                                    &(struct broker_plan_fault){.topic = topics->next}, &why);
    log_warn(core_logger(topics->options.core), "server",
             "cannot apply a topic of the configuration to the cluster: %s", why.text);
}

static void topic_fail(struct server_cluster_topics *topics, const struct diag *why)
{
    if (topics->pause_ms >= PAUSE_REPORT_MS && !*topics->options.is_stopping)
        topic_report(topics, *why);
    topic_defer(topics);
}

/* For a failure that no later pass would overcome. */
static void topic_give_up(struct server_cluster_topics *topics, const struct diag *why)
{
    topic_report(topics, *why);
    topics->progress[topics->next].stage = STAGE_DONE;
    topic_defer(topics);
}

static void stage_end(struct server_cluster_topics *topics, enum err err, const struct diag *why)
{
    if (err) {
        topic_fail(topics, why);
        return;
    }
    topics->progress[topics->next].stage++;
    wake_in(topics, 0);
}

/* --- changes at the controller ---------------------------------------------------------------- */

static bool is_stored(const struct cluster_image *image, struct slice topic,
                      const struct broker_setting_pair *pair)
{
    bool is_found = false;
    struct arena arena;
    arena_init(&arena, 0);
    for (const struct cluster_entry *each =
             cluster_image_setting_first(image, CLUSTER_RESOURCE_TOPIC, topic);
         each && !is_found; each = cluster_image_setting_next(each)) {
        struct cluster_record record;
        is_found = cluster_record_decode(each->value, &arena, &record, NULL) == ERR_OK &&
                   slice_equal(record.config.name, pair->name) &&
                   slice_equal(record.config.value, pair->value);
    }
    arena_deinit(&arena);
    return is_found;
}

/* Lists the declared settings that the controllers know and lack, and returns their number. */
static size_t settings_list(struct server_cluster_topics *topics)
{
    const struct cluster_image *image = cluster_ops.metadata(topics->options.cluster);
    const struct broker_plan_topic *topic = declared(topics);
    size_t count = 0;
    for (size_t i = 0; i < topic->setting_count; i++) {
        const struct broker_setting_pair *pair = &topic->settings[i];
        if (!slice_equal_text(pair->name, BROKER_BINDING_NAME) &&
            !slice_equal_text(pair->name, LOCAL_SETTING) && !is_stored(image, topic->name, pair))
            topics->settings[count++] =
                (struct cluster_admin_setting){pair->name, pair->value, CLUSTER_ADMIN_SET};
    }
    return count;
}

static void setting_get(const struct cluster_create_request *create, size_t index,
                        struct slice *out_name, struct slice *out_value)
{
    const struct server_cluster_topics *topics =
        CONTAINER_OF(create, struct server_cluster_topics, create);
    *out_name = topics->settings[index].name;
    *out_value = topics->settings[index].value;
}

static void created(struct cluster_create_request *create)
{
    struct server_cluster_topics *topics =
        CONTAINER_OF(create, struct server_cluster_topics, create);
    struct diag why;
    diag_set(&why, "%.*s", (int)create->error_text.size,
             (const char *)slice_or_empty(create->error_text).data);
    if (create->is_created)
        topic_defer(topics); /* until this node's metadata has it */
    else
        topic_fail(topics, &why);
}

/* A topic of the cluster would hide the records of a local one. */
static void topic_create(struct server_cluster_topics *topics)
{
    struct cluster *cluster = topics->options.cluster;
    int32_t replicas = topics->options.settings->cluster.own.replicas;
    int32_t holder = broker_registry_local_holder(
        topics->options.core, cluster_ops.metadata(cluster), declared(topics)->name);
    if (holder >= 0) {
        struct diag why;
        diag_set(&why,
                 "node %d has a local topic of this name, which is not replicated: move it with "
                 "leat cluster join, or declare a topic with another name",
                 holder);
        topic_fail(topics, &why);
        return;
    }
    topics->has_changed = true;
    topics->create = (struct cluster_create_request){
        .done = created,
        .name = declared(topics)->name,
        .partition_count = declared(topics)->partition_count,
        .replication_factor = (int16_t)(replicas > 0 ? replicas : -1),
        .setting_count = settings_list(topics),
        .setting = setting_get,
    };
    cluster_create_topic(cluster, &topics->create);
}

static void administered(struct cluster_admin *admin)
{
    stage_end(CONTAINER_OF(admin, struct server_cluster_topics, admin), admin->err, &admin->error);
}

static void admin_send(struct server_cluster_topics *topics, enum cluster_admin_kind kind,
                       size_t setting_count)
{
    topics->has_changed = true;
    topics->admin = (struct cluster_admin){.done = administered,
                                           .kind = kind,
                                           .topic = declared(topics)->name,
                                           .partition = declared(topics)->partition_count,
                                           .settings = topics->settings,
                                           .setting_count = setting_count};
    cluster_admin_send(topics->options.cluster, &topics->admin);
}

static void topic_grow(struct server_cluster_topics *topics, const struct broker_topic *now)
{
    int32_t count = declared(topics)->partition_count;
    struct diag why;
    if (count > (int32_t)now->partition_count) {
        admin_send(topics, CLUSTER_ADMIN_GROW, 0);
        return;
    }
    /* The settings apply nevertheless, since this cannot prevent the start any more. */
    if (count >= 0 && count < (int32_t)now->partition_count) {
        diag_set(&why, "the topic has %u partitions and cannot be reduced to %d",
                 now->partition_count, count);
        topic_report(topics, why);
    }
    stage_end(topics, ERR_OK, NULL);
}

static void topic_configure(struct server_cluster_topics *topics)
{
    const struct cluster_image *image = cluster_ops.metadata(topics->options.cluster);
    size_t count = settings_list(topics);
    bool may_change = true;
    struct diag why;
    for (size_t i = 0; i < count; i++)
        if (slice_equal_text(topics->settings[i].name, CLUSTER_MINIMUM_NAME))
            may_change = cluster_minimum_may_change(image, declared(topics)->name, &why);
    if (!may_change)
        topic_fail(topics, &why);
    else if (count > 0)
        admin_send(topics, CLUSTER_ADMIN_CONFIGURE, count);
    else
        stage_end(topics, ERR_OK, NULL);
}

/* --- subjects --------------------------------------------------------------------------------- */

static void bound(struct broker_call *call)
{
    struct server_cluster_topics *topics =
        CONTAINER_OF(call, struct server_cluster_topics, subjects.call);
    stage_end(topics, topics->item.err, &topics->item.diag);
}

static void subjects_send(struct server_cluster_topics *topics, const struct broker_topic *now,
                          struct broker_setting_change change)
{
    topics->has_changed = true;
    topics->item = (struct broker_registry_subjects_item){
        .topic = declared(topics)->name, .id = now->id, .change = change};
    topics->subjects =
        (struct broker_registry_subjects){.call.done = bound, .items = &topics->item, .count = 1};
    broker_registry_subjects_alter(topics->options.core, &topics->subjects);
}

static void topic_bind(struct server_cluster_topics *topics, const struct broker_topic *now)
{
    const struct broker_plan_topic *topic = declared(topics);
    bool is_release = topics->progress[topics->next].stage == STAGE_RELEASE;
    struct broker_setting_change change = {SLICE_LITERAL(BROKER_BINDING_NAME), SLICE_NULL,
                                           BROKER_SETTING_SET};
    struct broker_binding *wanted = NULL;
    struct diag why = {"out of memory"};
    for (size_t i = 0; i < topic->setting_count; i++)
        if (slice_equal(topic->settings[i].name, change.name))
            change.value = slice_or_empty(topic->settings[i].value);
    enum err err = change.value.data ? broker_binding_change(&wanted, &change, &why) : ERR_OK;
    bool differs = change.value.data &&
                   strcmp(wanted ? wanted->text : "", now->binding ? now->binding->text : "") != 0;
    if (!err && differs && is_release) {
        err = broker_plan_surplus(now->binding, wanted, &topics->surplus);
        change.value = text_slice(&topics->surplus);
        change.op = BROKER_SETTING_SUBTRACT;
        differs = change.value.size > 0;
    }
    broker_binding_unref(wanted);
    if (!err && differs)
        subjects_send(topics, now, change);
    else
        stage_end(topics, err, &why);
}

/* --- passes ----------------------------------------------------------------------------------- */

static void topic_step(struct server_cluster_topics *topics)
{
    enum stage stage = topics->progress[topics->next].stage;
    const struct broker_topic *now =
        broker_topic_find(topics->options.core, BROKER_SCOPE_CLUSTER, declared(topics)->name);
    if (!now)
        topic_create(topics);
    else if (now->stream_config)
        topic_give_up(topics, &(struct diag){"it is a JetStream stream; remove it from the file"});
    else if (stage == STAGE_GROW)
        topic_grow(topics, now);
    else if (stage == STAGE_CONFIGURE)
        topic_configure(topics);
    else
        topic_bind(topics, now);
}

static bool unfinished_find(struct server_cluster_topics *topics)
{
    while (topics->next < topics->plan->count && topics->progress[topics->next].stage == STAGE_DONE)
        topics->next++;
    return topics->next < topics->plan->count;
}

static void pass_end(struct server_cluster_topics *topics)
{
    topics->next = 0;
    if (unfinished_find(topics)) {
        wake_in(topics, topics->pause_ms);
        topics->pause_ms = MIN(2 * topics->pause_ms, (uint64_t)PAUSE_MAX_MS);
        return;
    }
    if (topics->has_changed)
        log_info(core_logger(topics->options.core), "server",
                 "topics of the configuration applied to the cluster count=%zu",
                 topics->plan->count);
    topics->options.done(topics->options.arg);
}

static void timer_run(struct core *core, struct core_timer *timer)
{
    struct server_cluster_topics *topics = CONTAINER_OF(timer, struct server_cluster_topics, timer);
    struct cluster *cluster = topics->options.cluster;
    if (*topics->options.is_stopping)
        return;
    if (topics->is_cancelled)
        topics->options.done(topics->options.arg);
    else if (!unfinished_find(topics))
        pass_end(topics);
    else if (!cluster_ops.metadata(cluster) || !cluster_verdict_is_unfenced(cluster) ||
             !broker_registry_is_loaded(broker_registry_of(core)))
        wake_in(topics, POLL_MS);
    else
        topic_step(topics);
}

struct server_cluster_topics *
server_cluster_topics_new(const struct server_cluster_topics_options *options)
{
    const struct broker_plan *plan = &options->settings->plan;
    struct server_cluster_topics *topics =
        calloc(1, sizeof(*topics) + plan->count * sizeof(*topics->progress));
    size_t setting_count = 1;
    for (size_t i = 0; i < plan->count; i++)
        setting_count = MAX(setting_count, plan->topics[i].setting_count);
    if (!topics || !(topics->settings = calloc(setting_count, sizeof(*topics->settings)))) {
        free(topics);
        return NULL;
    }
    topics->options = *options;
    topics->plan = plan;
    topics->pause_ms = PAUSE_MIN_MS;
    core_timer_init(&topics->timer, timer_run);
    wake_in(topics, 0);
    return topics;
}

void server_cluster_topics_cancel(struct server_cluster_topics *topics)
{
    topics->is_cancelled = true;
    if (core_timer_is_set(&topics->timer))
        wake_in(topics, 0);
}

void server_cluster_topics_free(struct server_cluster_topics *topics)
{
    if (!topics)
        return;
    core_timer_cancel(topics->options.core, &topics->timer);
    text_deinit(&topics->surplus);
    free(topics->settings);
    free(topics);
}
