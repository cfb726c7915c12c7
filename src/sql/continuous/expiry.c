// Lifts the default retention from the topics of keyed sources and of views.
// SPDX-License-Identifier: Apache-2.0
//
// A row that never changes has only its first record, so a retention deletes it from the table.
// CREATE refuses such a topic, but a stored source can still get one: an earlier release accepted
// it, the topic was deleted and created again, or the server's default changes. A limit that the
// topic only inherits is therefore set to -1 in advance, which every replica respects. Until that
// has happened, the broker does not apply the limit to the topics that this file announces to it. A
// limit that a user has set on the topic stays.
#include "sql/continuous/expiry.h"

#include <stdlib.h>

#include "lib/base/point.h"
#include "lib/base/units.h"
#include "sql/continuous/state.h"

#define RETRY_NS (5 * NS_PER_S)

/* Returns the stored name of the topic of a keyed source, or null. */
static struct slice keyed_topic(const struct continuous_query *query)
{
    const struct syntax_statement *statement = &query->definition->statement;
    return statement->object == SYNTAX_SOURCE && statement->options.envelope
               ? slice_make(query->key.data + 1, query->key.size - 1)
               : SLICE_NULL;
}

static enum err announce(struct continuous *continuous)
{
    struct slice *names = calloc(continuous->by_key.count + 1, sizeof(*names));
    size_t count = 0;
    if (!names)
        return ERR_NO_MEMORY;
    list_for_each (node, &continuous->queries) {
        names[count] = keyed_topic(LIST_ENTRY(node, struct continuous_query, node));
        count += names[count].data != NULL;
    }
    enum err err = broker_owned_settings_announce(continuous->core, names, count);
    free(names);
    return err;
}

static void announce_in(struct continuous *continuous, uint64_t delay_ns)
{
    struct core *core = continuous->core;
    if (!continuous->is_stopping)
        core_timer_set(core, &continuous->expiry.announcement, core_now_ns(core) + delay_ns);
}

static void announce_run(struct core *core, struct core_timer *timer)
{
    struct continuous *continuous = CONTAINER_OF(timer, struct continuous, expiry.announcement);
    struct continuous_expiry *expiry = &continuous->expiry;
    if (!expiry->is_loaded)
        return;
    expiry->is_announced = announce(continuous) == ERR_OK;
    if (expiry->is_announced)
        broker_owned_settings_confirm(core, expiry->known_ns);
    else
        announce_in(continuous, RETRY_NS);
}

static void check_in(struct continuous *continuous, uint64_t delay_ns)
{
    struct core *core = continuous->core;
    continuous->expiry.is_wanted = true;
    if (!continuous->is_stopping && !continuous->expiry.is_altering)
        core_timer_set(core, &continuous->expiry.timer, core_now_ns(core) + delay_ns);
}

/* --- lifting a limit -------------------------------------------------------------------------- */

static void lift_next(struct continuous *continuous);

static void lifted(struct continuous *continuous, enum err err)
{
    struct continuous_expiry *expiry = &continuous->expiry;
    struct logger *logger = core_logger(continuous->core);
    int size = (int)expiry->topic.size;
    const char *name = (const char *)expiry->topic.data;
    expiry->is_altering = false;
    expiry->has_failed |= err != ERR_OK;
    if (!err)
        log_info(logger, "continuous",
                 "the topic %.*s holds a table, so the default retention no longer applies", size,
                 name);
    else if (!continuous->is_stopping)
        log_warn(logger, "continuous",
                 "cannot lift the default retention from the table in the topic %.*s yet: %s", size,
                 name, err_text(err));
    if (continuous->is_stopping)
        continuous_proceed(continuous);
    else
        lift_next(continuous);
}

static void local_done(struct broker_call *call)
{
    lifted(CONTAINER_OF(call, struct continuous, expiry.local.call), call->err);
}

static void shared_done(struct cluster_alter *alter)
{
    lifted(CONTAINER_OF(alter, struct continuous, expiry.shared), alter->err);
}

static void lift(struct continuous *continuous, const struct broker_topic *topic)
{
    static const uint8_t loopback[16] = {[15] = 1};
    struct continuous_expiry *expiry = &continuous->expiry;
    const char *names[BROKER_OWNED_SETTINGS_LIMITS];
    size_t count = broker_owned_settings_inherited(topic, names);
    CHECK(count > 0 && !expiry->is_altering);
    for (size_t i = 0; i < count; i++) {
        struct slice name = slice_text(names[i]), none = SLICE_LITERAL("-1");
        expiry->changes[i] = (struct broker_setting_change){.name = name, .value = none};
        expiry->settings[i] = (struct cluster_alter_setting){name, none};
    }
    (void)slice_put(expiry->topic_bytes, topic->name);
    expiry->topic = slice_make(expiry->topic_bytes, topic->name.size);
    expiry->is_altering = true;
    if (continuous->options.cluster) {
        expiry->shared = (struct cluster_alter){.done = shared_done,
                                                .address = slice_make(loopback, sizeof(loopback)),
                                                .topic = expiry->topic,
                                                .settings = expiry->settings,
                                                .setting_count = count};
        cluster_alter(continuous->options.cluster, &expiry->shared);
        return;
    }
    expiry->local = (struct broker_settings_alter){.call.done = local_done,
                                                   .topic_id = topic->id,
                                                   .changes = expiry->changes,
                                                   .change_count = count};
    broker_settings_alter(continuous->core, &expiry->local);
}

/* Returns the topic of the definition's table if it inherits a retention, or NULL. */
static const struct broker_topic *expiring_topic(const struct continuous_query *query)
{
    const struct continuous *continuous = query->continuous;
    const char *names[BROKER_OWNED_SETTINGS_LIMITS];
    bool is_view = query->definition->statement.object == SYNTAX_VIEW;
    struct slice name = is_view ? query->definition->target.stored : keyed_topic(query);
    const struct broker_topic *topic =
        name.data ? broker_topic_find(continuous->core, BROKER_SCOPE_CLUSTER, name) : NULL;
    if (!topic || broker_owned_settings_inherited(topic, names) == 0)
        return NULL;
    /* A view that only appends sets retention.ms, and may inherit a size. Every node recognizes the
     * topic of any other by its mark, and keeps it compacted, but an earlier release did not. */
    return !is_view || (continuous_view_of(continuous, topic) &&
                        strstr(topic->config->cleanup_policy, "delete") &&
                        !strcmp(names[0], "retention.ms"))
               ? topic
               : NULL;
}

/* Returns the topic with this stored name if it holds a table and inherits a retention, or NULL. */
static const struct broker_topic *expiring_topic_named(struct continuous *continuous,
                                                       struct slice stored)
{
    const struct continuous_query *source =
        continuous_find(continuous, CONTINUOUS_KEY_SOURCE, stored);
    const struct continuous_query *view = continuous_find(continuous, CONTINUOUS_KEY_QUERY, stored);
    const struct broker_topic *topic = source ? expiring_topic(source) : NULL;
    return topic || !view ? topic : expiring_topic(view);
}

/* A round continues after a failure, so that one topic cannot hold up the others. */
static void lift_next(struct continuous *continuous)
{
    struct continuous_expiry *expiry = &continuous->expiry;
    while (expiry->position < expiry->names.size) {
        struct slice name = slice_text((const char *)expiry->names.data + expiry->position);
        const struct broker_topic *topic = expiring_topic_named(continuous, name);
        expiry->position += name.size + 1;
        if (topic && FAULT_POINT("continuous: a retention cannot be lifted")) {
            expiry->has_failed = true;
        } else if (topic) {
            lift(continuous, topic);
            return;
        }
    }
    text_deinit(&expiry->names);
    if (expiry->is_wanted || expiry->has_failed)
        check_in(continuous, expiry->has_failed ? RETRY_NS : 0);
}

static void round_run(struct core *core, struct core_timer *timer)
{
    struct continuous *continuous = CONTAINER_OF(timer, struct continuous, expiry.timer);
    struct continuous_expiry *expiry = &continuous->expiry;
    CHECK(!expiry->is_altering);
    expiry->is_wanted = false;
    /* An earlier record of the definitions may describe a source that has since been dropped. */
    if (!expiry->is_loaded)
        return;
    text_init(&expiry->names);
    expiry->position = 0;
    list_for_each (node, &continuous->queries) {
        const struct broker_topic *topic =
            expiring_topic(LIST_ENTRY(node, struct continuous_query, node));
        if (topic) {
            text_add(&expiry->names, topic->name);
            text_add(&expiry->names, slice_make("", 1));
        }
    }
    expiry->has_failed = expiry->names.failed;
    if (expiry->has_failed)
        expiry->position = expiry->names.size;
    lift_next(continuous);
}

/* --- events ----------------------------------------------------------------------------------- */

void continuous_expiry_init(struct continuous *continuous)
{
    core_timer_init(&continuous->expiry.timer, round_run);
    core_timer_init(&continuous->expiry.announcement, announce_run);
}

void continuous_expiry_cancel(struct continuous *continuous)
{
    core_timer_cancel(continuous->core, &continuous->expiry.timer);
    core_timer_cancel(continuous->core, &continuous->expiry.announcement);
    text_deinit(&continuous->expiry.names);
}

void continuous_expiry_define(struct continuous *continuous)
{
    continuous->expiry.is_announced = false;
    broker_owned_settings_confirm(continuous->core, 0);
    announce_in(continuous, 0);
    check_in(continuous, 0);
}

void continuous_expiry_confirm(struct continuous *continuous, uint64_t known_ns)
{
    struct continuous_expiry *expiry = &continuous->expiry;
    expiry->known_ns = known_ns;
    if (expiry->is_announced)
        broker_owned_settings_confirm(continuous->core, known_ns);
    if (!expiry->is_loaded) {
        announce_in(continuous, 0);
        check_in(continuous, 0);
    }
    expiry->is_loaded = true;
}

void continuous_expiry_notice(struct continuous *continuous, struct slice stored)
{
    if (expiring_topic_named(continuous, stored))
        check_in(continuous, 0);
}
