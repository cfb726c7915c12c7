// The HTTP endpoints for joining topics, and recovery of interrupted joins at startup.
// SPDX-License-Identifier: Apache-2.0
#include "ops/migrate/migrate.h"

#include <stdlib.h>

#include "broker/retire.h"
#include "broker/stream_config.h"
#include "broker/tenant.h"
#include "jetstream/join.h"
#include "lib/json/json.h"
#include "ops/migrate/state.h"

#define STREAM_REPLICAS_MAX 5
#define WAITING_NAMED_MAX   10
#define NAME_SIZE_MAX       1024 /* limit on a URL-encoded topic name */

const struct cluster_image *migrate_image(const struct migrate *migrate)
{
    return cluster_ops.metadata(migrate->options.cluster);
}

const char *migrate_obstacle(const struct migrate *migrate, const struct broker_topic *topic)
{
    return topic->stream_config ? jetstream_join_obstacle(migrate->options.jetstream, topic)
           : broker_topic_name_is_hidden(topic->name)
               ? "it belongs to an account other than $G, or is visible only to NATS"
           : topic->config->remote_storage_enable
               ? "it uses tiered storage, and its objects are named by its local id"
           : topic->binding ? "it is bound to subjects (nats.subjects)"
                            : NULL;
}

static bool is_alone(const struct migrate *migrate, const struct kafka_partition_record *partition)
{
    int32_t here = broker_node_id(migrate->options.broker);
    struct store_log_key key = {partition->topic_id, (uint32_t)partition->partition_id};
    const struct migrate_replica *replica = migrate_survey_find(migrate, &key);
    return partition->isr_count == 1 && partition->isr[0] == here && partition->leader == here &&
           (!replica || !replica->has_records);
}

bool migrate_may_fill(const struct migrate *migrate, const struct broker_topic *from)
{
    const struct cluster_image *image = migrate_image(migrate);
    const struct cluster_joining_topic *joiner = cluster_joining_find(migrate->joining, &from->id);
    const struct cluster_entry *entry;
    struct arena arena;
    struct uuid topic;
    uint32_t count = 0;
    bool is_fine = true;
    if (!cluster_image_topic(image, from->name, &topic))
        return true;
    if (joiner && joiner->is_empty && uuid_equal(&joiner->topic, &topic))
        return true;
    arena_init(&arena, 0);
    for (entry = cluster_image_partition_first(image, &topic); entry;
         entry = cluster_image_partition_next(entry)) {
        struct cluster_record record;
        is_fine &= cluster_record_decode(entry->value, &arena, &record, NULL) == ERR_OK &&
                   is_alone(migrate, &record.partition);
        count++;
    }
    arena_deinit(&arena);
    return is_fine && count == from->partition_count;
}

/* --- HTTP handlers ---------------------------------------------------------------------------- */

/* Requires Alter on the cluster, like replica reassignment. On false, an error has been sent. */
static bool is_admitted(const struct migrate *migrate, struct admin_call *call)
{
    static const struct sockaddr_storage nowhere;
    const struct sockaddr_storage *peer = admin_peer(call);
    struct broker_caller caller;
    broker_authorizer_caller(admin_principal(call), peer ? peer : &nowhere, &caller);
    if (caller.principal->permissions ||
        !broker_tenant_allows_server(migrate->core, &caller, SECURITY_ACL_ALTER)) {
        admin_refuse(call, 403, "Your user needs Alter on the cluster to move topics into it.");
        return false;
    }
    if (!migrate_image(migrate)) {
        admin_refuse(call, 503, "The node has not loaded the cluster's topics yet.");
        return false;
    }
    return true;
}

/* Decodes the topic parameter into memory (NAME_SIZE_MAX bytes). Returns null if it is missing. */
static struct slice name_of(struct slice query, uint8_t *memory)
{
    struct slice name = SLICE_NULL, written;
    bool is_there = admin_http_query(query, "topic", &written) && written.size <= NAME_SIZE_MAX &&
                    admin_http_decode(written, memory, &name);
    return is_there ? name : SLICE_NULL;
}

/* Returns NULL after sending an error response. */
static const struct broker_topic *find_topic(const struct migrate *migrate, struct slice name,
                                             bool is_stream, struct admin_call *call)
{
    const struct broker_topic *topic = broker_topic_find(migrate->core, BROKER_SCOPE_LOCAL, name);
    if (!topic || topic->internal) {
        admin_refuse(call, 404, "The node has no local topic with this name.");
        return NULL;
    }
    const char *obstacle = migrate_obstacle(migrate, topic);
    if (!obstacle && is_stream != (topic->stream_config != NULL))
        obstacle = is_stream ? "it is not a JetStream stream" : "it is a JetStream stream";
    if (!obstacle && !is_stream && !migrate_may_fill(migrate, topic))
        obstacle = "the cluster has a topic of this name";
    if (!obstacle)
        return topic;
    admin_refuse(call, 409, obstacle);
    return NULL;
}

static void report(void *arg, struct slice query, struct admin_call *call)
{
    struct migrate *migrate = arg;
    if (is_admitted(migrate, call))
        migrate_report_start(migrate, call);
}

/* Stops serving the cluster topic of this name until its records have been copied. */
static void announce(void *arg, struct slice query, struct admin_call *call)
{
    struct migrate *migrate = arg;
    uint8_t memory[NAME_SIZE_MAX];
    const struct broker_topic *topic =
        is_admitted(migrate, call) ? find_topic(migrate, name_of(query, memory), false, call)
                                   : NULL;
    if (!topic)
        return;
    if (!cluster_joining_expect(migrate->joining, &topic->id, topic->name,
                                migrate_image(migrate))) {
        admin_refuse(call, 503, err_text(ERR_NO_MEMORY));
        return;
    }
    cluster_recheck(migrate->options.cluster);
    admin_answer(call, 200, SLICE_LITERAL("{}\n"));
}

static void send_progress(struct admin_call *call, struct migrate_progress progress)
{
    static const char *const names[] = {[MIGRATE_WAITS] = "waits",
                                        [MIGRATE_COPIES] = "copies",
                                        [MIGRATE_HAS_MOVED] = "moved",
                                        [MIGRATE_HAS_FAILED] = "failed"};
    struct text text;
    if (progress.state == MIGRATE_HAS_FAILED) {
        admin_refuse(call, 409, progress.error_text);
        return;
    }
    if (progress.state == MIGRATE_HAS_MOVED)
        admin_set_change(call, AUDIT_JOIN_COMPLETE);
    text_init(&text);
    struct json_writer *w = JSON_WRITER(&text, JSON_PLAIN);
    json_object(w, NULL);
    json_text(w, "state", names[progress.state]);
    json_uint(w, "bytes", progress.bytes);
    json_text(w, "why", progress.error_text);
    json_end(w);
    text_add_text(&text, "\n");
    admin_answer(call, text.failed ? 503 : 200, text_slice(&text));
    text_deinit(&text);
}

static void move(void *arg, struct slice query, struct admin_call *call)
{
    struct migrate *migrate = arg;
    struct migrate_progress progress;
    uint8_t memory[NAME_SIZE_MAX];
    struct slice name = name_of(query, memory);
    if (!is_admitted(migrate, call))
        return;
    if (!migrate_topic_progress(migrate, name, &progress)) {
        const struct broker_topic *topic = find_topic(migrate, name, false, call);
        if (!topic)
            return;
        migrate_topic_move(migrate, topic, &progress);
        if (progress.state == MIGRATE_COPIES)
            admin_set_change(call, AUDIT_JOIN_START);
    }
    send_progress(call, progress);
}

static void move_stream(void *arg, struct slice query, struct admin_call *call)
{
    struct migrate *migrate = arg;
    struct jetstream_join_progress progress = {.is_over = false};
    uint8_t memory[NAME_SIZE_MAX];
    struct slice name = name_of(query, memory), text;
    int64_t replicas = 1;
    if (!is_admitted(migrate, call))
        return;
    if (admin_http_query(query, "replicas", &text) &&
        (!text_parse_i64(text, &replicas) || replicas < 1 || replicas > STREAM_REPLICAS_MAX)) {
        admin_refuse(call, 400, "a stream has 1 to 5 replicas");
        return;
    }
    if (!jetstream_join_progress(migrate->options.jetstream, name, &progress)) {
        const struct broker_topic *topic = find_topic(migrate, name, true, call);
        if (!topic)
            return;
        progress = (struct jetstream_join_progress){.is_over = false};
        if (!jetstream_join_start(migrate->options.jetstream, topic, replicas, migrate_commit_poll,
                                  migrate)) {
            admin_refuse(call, 503, err_text(ERR_NO_MEMORY));
            return;
        }
        admin_set_change(call, AUDIT_JOIN_START);
    }
    send_progress(call,
                  (struct migrate_progress){.state = !progress.is_over          ? MIGRATE_COPIES
                                                     : progress.failure.text[0] ? MIGRATE_HAS_FAILED
                                                                                : MIGRATE_HAS_MOVED,
                                            .bytes = progress.bytes,
                                            .error_text = progress.failure.text});
}

/* A topic's handler decides from the state of the replicas, which is on their home cores. */

static void report_survey(void *arg, struct slice query, struct admin_call *call)
{
    migrate_survey_start(arg, query, call, report);
}

static void announce_survey(void *arg, struct slice query, struct admin_call *call)
{
    migrate_survey_start(arg, query, call, announce);
}

static void move_survey(void *arg, struct slice query, struct admin_call *call)
{
    migrate_survey_start(arg, query, call, move);
}

/* --- opening and closing ---------------------------------------------------------------------- */

static void task_run(struct core *core, struct core_task *task)
{
    migrate_retire_next(CONTAINER_OF(task, struct migrate, task));
}

static void pages_init(struct migrate *migrate)
{
    static const struct {
        const char *path;
        admin_fn fn;
        struct admin_methods methods;
    } all[] = {{"/api/v1/cluster/join",
                report_survey,
                {.on_get = AUDIT_EXEMPT_READ, .on_post = AUDIT_EXEMPT_READ}},
               {"/api/v1/cluster/join/announce", announce_survey, {.on_post = AUDIT_JOIN_ANNOUNCE}},
               {"/api/v1/cluster/join/move", move_survey, {.on_post = AUDIT_EXEMPT_HANDLER}},
               {"/api/v1/cluster/join/stream", move_stream, {.on_post = AUDIT_EXEMPT_HANDLER}}};
    _Static_assert(COUNT_OF(all) == COUNT_OF(((struct migrate *)NULL)->page), "one page a path");
    for (size_t i = 0; i < COUNT_OF(all); i++)
        migrate->page[i] = (struct admin_page){
            .path = all[i].path,
            .content_type = "application/json",
            .fn = all[i].fn,
            .arg = migrate,
            .methods = all[i].methods,
            .rules = ADMIN_KNOWN | ADMIN_LOCAL,
            .act = {.operation = "alter", .resource = "topic", .name = "topic"},
        };
    migrate->pages = (struct admin_pages){.pages = migrate->page, .count = COUNT_OF(migrate->page)};
}

/* Kafka clients do not see the local topics, which an operator can easily overlook. */
static void waiting_log(const struct migrate *migrate)
{
    struct text names = {0};
    size_t count = 0;
    const struct broker_topic *topic =
        broker_topic_after(migrate->core, BROKER_SCOPE_LOCAL, SLICE_NULL);
    for (; topic; topic = broker_topic_after(migrate->core, BROKER_SCOPE_LOCAL, topic->name))
        if (!topic->internal && !topic->stream_config && !migrate_obstacle(migrate, topic) &&
            count++ < WAITING_NAMED_MAX)
            text_add_format(&names, "%s%.*s", count > 1 ? ", " : "", (int)topic->name.size,
                            (const char *)topic->name.data);
    if (count > WAITING_NAMED_MAX)
        text_add_format(&names, " and %zu more", count - WAITING_NAMED_MAX);
    if (count > 0 && !names.failed)
        log_warn(core_logger(migrate->core), "cluster",
                 "these local topics are hidden from Kafka clients and wait for \"leat cluster "
                 "join\": %s",
                 (const char *)names.data);
    text_deinit(&names);
}

enum err migrate_open(const struct migrate_options *options, struct migrate **out)
{
    struct migrate *migrate = calloc(1, sizeof(*migrate));
    if (!migrate)
        return ERR_NO_MEMORY;
    migrate->options = *options;
    migrate->core = reactor_core(options->reactor, 0);
    migrate->homes = cluster_homes_of(options->cluster);
    migrate->joining = cluster_replicas_joining(cluster_homes_at(migrate->homes, 0)->replicas);
    list_init(&migrate->reports);
    list_init(&migrate->commits);
    core_task_init(&migrate->task, task_run);
    pages_init(migrate);
    list_for_each (node, &migrate->joining->all) {
        const struct cluster_joining_topic *joiner =
            LIST_ENTRY(node, struct cluster_joining_topic, node);
        const struct broker_topic *topic =
            broker_topic_find_id(migrate->core, BROKER_SCOPE_LOCAL, &joiner->from);
        if (topic && joiner->has_moved)
            broker_topic_seal(topic, true);
        else if (topic)
            log_warn(core_logger(migrate->core), "cluster",
                     "topic %.*s did not finish joining the cluster: repeat \"leat cluster join\"",
                     (int)topic->name.size, (const char *)topic->name.data);
    }
    waiting_log(migrate);
    migrate_mqtt_open(migrate);
    core_task_post(migrate->core, &migrate->task);
    *out = migrate;
    return ERR_OK;
}

struct admin_pages *migrate_pages(struct migrate *migrate)
{
    return &migrate->pages;
}

void migrate_stop(struct migrate *migrate)
{
    if (migrate)
        migrate->is_stopping = true;
}

void migrate_close(struct migrate *migrate)
{
    if (!migrate)
        return;
    migrate_topic_close(migrate);
    migrate_report_close(migrate);
    migrate_commit_close(migrate);
    migrate_mqtt_close(migrate);
    migrate_survey_close(migrate);
    core_task_cancel(&migrate->task);
    free(migrate);
}
