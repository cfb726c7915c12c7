// Changes settings of topics and of the broker, and lets topics follow the broker's.
// SPDX-License-Identifier: Apache-2.0
#include <stdlib.h>

#include "broker/binding.h"
#include "broker/cluster_settings.h"
#include "broker/ignored_config.h"
#include "broker/leader_state.h"
#include "broker/mask_letters.h"
#include "broker/owned_settings.h"
#include "broker/owner.h"
#include "broker/stream_config.h"
#include "broker/topic_name.h"
#include "lib/base/text.h"
#include "lib/base/text_setting.h"

enum err broker_settings_pairs_apply(struct topic_settings *settings,
                                     const struct broker_setting_pair *pairs, size_t count,
                                     struct diag *diag)
{
    for (size_t i = 0; i < count; i++) {
        struct broker_setting_change change = {.name = pairs[i].name, .value = pairs[i].value};
        enum err err = broker_topic_config_change(settings, &change, diag);
        if (err)
            return err;
    }
    return ERR_OK;
}

/* --- of a topic ------------------------------------------------------------------------------- */

/* Tools send back all that they were shown. */
static enum err alter_note(const struct topic_settings *now,
                           const struct broker_setting_change *change, struct diag *diag)
{
    const char *text = now->stream_config ? now->stream_config->text : "";
    if (change->op == BROKER_SETTING_SET && slice_equal_text(change->value, text))
        return ERR_OK;
    diag_set(diag,
             BROKER_STREAM_CONFIG_NAME " can be changed only by NATS clients: nats stream edit");
    return ERR_INVALID;
}

static bool is_new_limit(int64_t before, int64_t after)
{
    return after != before && after >= 0;
}

/* Internal topics other than the audit log hold state: the newest record of each key must stay. A
 * cluster's __share_group_state is not compacted, and only its coordinator may delete records. */
static enum err check_state_topic(const struct core *core, const struct broker_topic *topic,
                                  const struct topic_settings *now,
                                  const struct topic_settings *settings,
                                  struct broker_settings_alter *alter)
{
    const struct store_log_config *before = &now->log, *after = &settings->log;
    bool is_tiered = settings->config.remote_storage_enable;
    if (is_tiered && topic->internal && !now->config.remote_storage_enable) {
        diag_set(&alter->call.diag, "remote.storage.enable is not available for an internal topic");
        return ERR_INVALID;
    }
    /* Java brokers may tier a topic that this node does not. */
    if ((now->has_tier || !now->config.remote_storage_enable) &&
        broker_topic_config_check_tier(now, settings, &alter->call.diag))
        return ERR_INVALID;
    if (!broker_topic_name_is_internal(topic->name) || slice_equal_text(topic->name, "__audit_log"))
        return broker_owned_settings_check(core, topic, now, settings, &alter->call.diag);
    bool has_limit = is_new_limit(before->retention_ms, after->retention_ms) ||
                     is_new_limit(before->retention_bytes, after->retention_bytes);
    bool is_whole = slice_equal_text(topic->name, "__share_group_state") && !before->compact;
    bool is_same = after->compact == before->compact && after->retain == before->retain;
    if (!has_limit && (is_same || (!is_whole && after->compact && !after->retain)))
        return ERR_OK;
    diag_set(&alter->call.diag,
             "the topic holds the server's state: its cleanup.policy must be %s, and it cannot "
             "have retention limits",
             is_whole ? "delete" : "compact");
    return ERR_INVALID;
}

enum err broker_settings_check_state(struct core *core, const struct broker_topic *topic,
                                     struct broker_settings_alter *alter)
{
    /* Both are resolved with this node's defaults, so they differ only by the changes. */
    const struct settings_version *base = broker_core(core)->settings;
    const struct topic_settings *own = broker_topic_version_of(topic)->settings;
    struct topic_settings *now = broker_topic_config_copy(own, base);
    struct topic_settings *settings = broker_topic_config_copy(own, base);
    enum err err = now && settings ? ERR_OK : ERR_NO_MEMORY;
    for (size_t i = 0; i < alter->change_count && !err; i++)
        if (broker_topic_config_change(settings, &alter->changes[i], NULL) == ERR_NO_MEMORY)
            err = ERR_NO_MEMORY;
    if (!err) {
        broker_topic_config_resolve(settings, base);
        err = check_state_topic(core, topic, now, settings, alter);
    }
    broker_topic_config_unref(now);
    broker_topic_config_unref(settings);
    return err;
}

static enum err alter_topic_settings(struct core *core, const struct broker_topic *topic,
                                     struct broker_settings_alter *alter,
                                     struct topic_settings **out)
{
    const struct settings_version *base = broker_core(core)->settings;
    const struct topic_settings *now = broker_topic_version_of(topic)->settings;
    struct topic_settings *settings = alter->replace_all
                                          ? broker_owned_settings_copy(core, topic, base)
                                          : broker_topic_config_copy(now, base);
    enum err err = settings ? ERR_OK : ERR_NO_MEMORY;
    for (size_t i = 0; i < alter->change_count && !err; i++)
        err = !alter->is_from_hook &&
                      slice_equal_text(alter->changes[i].name, BROKER_STREAM_CONFIG_NAME)
                  ? alter_note(now, &alter->changes[i], &alter->call.diag)
                  : broker_topic_config_change(settings, &alter->changes[i], &alter->call.diag);
    if (!err) {
        broker_topic_config_resolve(settings, base);
        err = broker_topic_config_check(settings, &alter->call.diag);
    }
    if (!err)
        err = check_state_topic(core, topic, now, settings, alter);
    if (!err)
        err = broker_mask_letters_check_change(core, topic, alter);
    if (err) {
        broker_topic_config_unref(settings);
        return err;
    }
    *out = settings;
    return ERR_OK;
}

enum err broker_settings_check_stream(struct core *core, const struct broker_topic *topic,
                                      struct broker_settings_alter *alter,
                                      struct broker_stream_config_retain *out)
{
    struct topic_settings *settings;
    enum err err = alter_topic_settings(core, topic, alter, &settings);
    if (err)
        return err;
    for (size_t i = 0; i < alter->change_count; i++) {
        const struct broker_setting_change *change = &alter->changes[i];
        /* Only core 0 has the defaults of the cluster. */
        bool is_default = change->op == BROKER_SETTING_DELETE;
        if (slice_equal_text(change->name, "cleanup.policy") &&
            (change->op != BROKER_SETTING_SET ||
             !slice_equal_text(text_setting_trim(change->value), "delete"))) {
            diag_set(&alter->call.diag, "the cleanup.policy of a stream must be set to delete");
            err = ERR_INVALID;
        } else if (slice_equal_text(change->name, "retention.ms")) {
            out->has_ms = true;
            out->retention_ms =
                is_default ? BROKER_STREAM_CONFIG_DEFAULT : settings->config.retention_ms;
        } else if (slice_equal_text(change->name, "retention.bytes")) {
            out->has_bytes = true;
            out->retention_bytes =
                is_default ? BROKER_STREAM_CONFIG_DEFAULT : settings->config.retention_bytes;
        }
    }
    broker_topic_config_unref(settings);
    /* The controller stores the other settings. If it refused them, the client would get an error
     * although the stream may already have removed messages. */
    size_t limit_count = (size_t)out->has_ms + out->has_bytes;
    if (!err && limit_count > 0 && limit_count < alter->change_count) {
        diag_set(&alter->call.diag, "change retention.ms and retention.bytes of a replicated "
                                    "stream separately from its other settings");
        err = ERR_INVALID;
    }
    return err;
}

static enum err check_stream_size(struct core *core, const struct broker_topic *topic,
                                  int64_t size_bytes, struct broker_settings_alter *alter)
{
    struct broker_stream_config_guard *guard = broker_core(core)->stream_guard;
    if (!guard || !topic->stream_config || alter->is_from_hook ||
        size_bytes == topic->config->retention_bytes)
        return ERR_OK;
    return guard->check_size(guard, topic, size_bytes, &alter->call.diag);
}

static enum err alter_topic(struct core *core, const struct broker_topic *topic,
                            struct broker_settings_alter *alter, bool *out_begun)
{
    struct topic_settings *settings;
    enum err err = alter_topic_settings(core, topic, alter, &settings);
    if (err)
        return err;
    err = check_stream_size(core, topic, settings->config.retention_bytes, alter);
    if (!err && alter->validate_only) {
        err = broker_binding_check(core, &topic->id, settings->binding, &alter->call.diag);
    } else if (!err) {
        struct topic_put put = {
            .old = topic,
            .settings = settings,
            .partition_count = topic->partition_count,
            .partitions = topic->partitions,
            .call = &alter->call,
            .done = broker_owner_end,
        };
        err = broker_topic_put(core, &put);
        *out_begun = !err;
    }
    broker_topic_config_unref(settings);
    return err;
}

/* --- of the broker ---------------------------------------------------------------------------- */

void broker_settings_written(struct broker *broker, const char *name)
{
    struct config_rules table = broker_settings_rules();
    const struct config_rule *rule = broker_config_find(table, slice_text(name));
    if (rule) /* all cores still share this version */
        broker->cores[0].settings->file_set |= (config_set)1 << (rule - table.rules);
}

struct broker_alter {
    struct core *core;
    struct broker_settings_alter *alter;
    struct settings_version *version;
    struct spread *spread;
    struct text fact;
};

static void alter_broker_free(struct broker_alter *work)
{
    broker_owner_spread_free(work->spread, broker_core(work->core)->broker->core_count);
    broker_settings_version_unref(work->version);
    text_deinit(&work->fact);
    free(work);
}

/* The answer waits until the topics have followed. */
static void alter_broker_spread(struct core *core, void *arg)
{
    struct broker_alter *work = arg;
    struct owner *owner = broker_owner_of(core);
    struct broker_call *call = &work->alter->call;
    alter_broker_free(work);
    list_push_back(&owner->refresh_next, &call->node);
    broker_owner_unlock(core, SLICE_LITERAL(""));
    broker_cluster_settings_changed(broker_core(core)->broker);
    broker_settings_refresh(core);
}

static void alter_broker_stored(void *arg, enum err err)
{
    struct broker_alter *work = arg;
    struct core *core = work->core;
    if (err) {
        struct broker_call *call = &work->alter->call;
        alter_broker_free(work);
        broker_owner_unlock(core, SLICE_LITERAL(""));
        broker_owner_end(core, call, err);
        return;
    }
    struct spread *spread = work->spread;
    work->spread = NULL;
    broker_cluster_settings_add(core, work->version);
    spread->settings = broker_settings_version_ref(work->version);
    spread->done = alter_broker_spread;
    spread->arg = work;
    broker_owner_spread(core, spread);
}

static enum err alter_broker_layer(struct settings_version *version,
                                   struct broker_settings_alter *alter, struct text *fact)
{
    config_set *set = alter->cluster ? &version->cluster_set : &version->node_set;
    void *values = alter->cluster ? &version->cluster : &version->node;
    bool was_good = broker_settings_check(&version->values, NULL) == ERR_OK;
    struct config_layer layer = {
        .rules = broker_settings_rules(),
        .set = set,
        .values = values,
        .effective = &version->values,
        .ignored = alter->cluster ? &version->cluster_idle : &version->node_idle,
        .dynamic_only = true,
    };
    enum err err = ERR_OK;
    if (alter->replace_all)
        *set = 0;
    if (alter->replace_all) {
        broker_ignored_config_unref(*layer.ignored);
        *layer.ignored = NULL;
    }
    for (size_t i = 0; i < alter->change_count && !err; i++)
        err = broker_config_change(&layer, &alter->changes[i], &alter->call.diag);
    alter->is_misasked = layer.is_fixed;
    if (err)
        return err;
    broker_settings_version_resolve(version);
    if (was_good)
        err = broker_settings_check(&version->values, &alter->call.diag);
    alter->is_misasked = err != ERR_OK; /* as Kafka sees it */
    if (err)
        return err;
    broker_facts_settings_encode(&layer, fact);
    return fact->failed ? ERR_NO_MEMORY : ERR_OK;
}

static enum err alter_broker(struct core *core, struct broker_settings_alter *alter,
                             bool *out_begun)
{
    struct broker_alter *work = calloc(1, sizeof(*work));
    if (!work)
        return ERR_NO_MEMORY;
    work->core = core;
    work->alter = alter;
    text_init(&work->fact);
    work->version = broker_settings_version_copy(broker_core(core)->settings);
    work->spread = broker_owner_spread_new(core, SLICE_NULL);
    enum err err = work->version && work->spread ? ERR_OK : ERR_NO_MEMORY;
    if (!err)
        err = alter_broker_layer(work->version, alter, &work->fact);
    if (err || alter->validate_only) {
        alter_broker_free(work);
        return err;
    }
    *out_begun = true;
    store_fact_put(broker_core(core)->broker->store,
                   slice_text(alter->cluster ? FACT_SETTINGS_CLUSTER_KEY : FACT_SETTINGS_NODE_KEY),
                   text_slice(&work->fact), alter_broker_stored, work);
    return ERR_OK;
}

/* --- the call --------------------------------------------------------------------------------- */

static void alter_serve(struct core *core, struct broker_call *call)
{
    struct broker_settings_alter *alter = CONTAINER_OF(call, struct broker_settings_alter, call);
    const struct broker_topic *topic = NULL;
    bool is_begun = false;
    if (!broker_owner_begin(core, call))
        return;
    enum err err = alter->for_broker ? broker_owner_lock(core, SLICE_LITERAL(""), call)
                                     : broker_topic_lock(core, &alter->topic_id, call, &topic);
    if (err == ERR_AGAIN)
        return;
    if (!err) {
        err = topic ? alter_topic(core, topic, alter, &is_begun)
                    : alter_broker(core, alter, &is_begun);
        if (is_begun)
            return;
        broker_owner_unlock(core, topic ? topic->name : SLICE_LITERAL(""));
    }
    broker_owner_end(core, call, err);
}

void broker_settings_alter(struct core *core, struct broker_settings_alter *call)
{
    call->call.diag.text[0] = 0;
    broker_call_to_owner(core, &call->call, alter_serve);
}

/* --- topics follow ---------------------------------------------------------------------------- */

static void refresh_serve(struct core *core, struct broker_call *call);

static void refresh_over(struct core *core)
{
    struct owner *owner = broker_owner_of(core);
    struct list *node;
    owner->refresh_running = false;
    while ((node = list_pop_front(&owner->refresh_waiting)))
        broker_owner_end(core, LIST_ENTRY(node, struct broker_call, node), ERR_OK);
    if (owner->refresh_again)
        broker_settings_refresh(core);
    else
        broker_drain_check(core);
}

static void refresh_topic_done(struct core *core, struct broker_call *call, enum err err)
{
    if (err)
        log_warn(core_logger(core), "broker", "cannot apply new settings to a topic error=%s",
                 err_name(err));
    refresh_serve(core, call);
}

static bool refresh_is_same(const struct topic_settings *a, const struct topic_settings *b)
{
    return memcmp(&a->config, &b->config, sizeof(a->config)) == 0 &&
           memcmp(&a->log, &b->log, sizeof(a->log)) == 0;
}

static enum err refresh_put(struct core *core, const struct broker_topic *topic,
                            struct topic_settings *settings)
{
    struct owner *owner = broker_owner_of(core);
    enum err err = broker_owner_lock(core, topic->name, &owner->refresh);
    if (err)
        return err;
    struct topic_put put = {
        .old = topic,
        .settings = settings,
        .partition_count = topic->partition_count,
        .partitions = topic->partitions,
        .call = &owner->refresh,
        .done = refresh_topic_done,
        .is_known = true,
    };
    err = broker_topic_put(core, &put);
    if (err)
        broker_owner_unlock(core, topic->name);
    return err;
}

/* True: a new version is on its way, or the topic's lock is awaited. */
static bool refresh_topic(struct core *core, const struct broker_topic *topic)
{
    const struct settings_version *base = broker_core(core)->settings;
    struct topic_settings *now = broker_topic_version_of(topic)->settings;
    if (now->generation == base->generation)
        return false;
    struct topic_settings *settings = broker_topic_config_copy(now, base);
    if (settings && refresh_is_same(settings, now)) {
        now->generation = base->generation;
        broker_topic_config_unref(settings);
        return false;
    }
    enum err err = settings ? refresh_put(core, topic, settings) : ERR_NO_MEMORY;
    broker_topic_config_unref(settings);
    if (err && err != ERR_AGAIN)
        log_warn(core_logger(core), "broker", "cannot apply new settings to a topic error=%s",
                 err_name(err));
    return !err || err == ERR_AGAIN;
}

/* Goes on behind the topic reached. A topic whose lock was awaited is looked at again. */
static void refresh_serve(struct core *core, struct broker_call *call)
{
    struct owner *owner = broker_owner_of(core);
    const struct broker_topic *topic;
    list_remove(&call->node);
    while ((topic = broker_topic_after(core, BROKER_SCOPE_LOCAL, owner->refresh_name))) {
        if (refresh_topic(core, topic))
            return;
        memcpy(owner->refresh_bytes, topic->name.data, topic->name.size);
        owner->refresh_name = slice_make(owner->refresh_bytes, topic->name.size);
    }
    refresh_over(core);
}

void broker_settings_refresh(struct core *core)
{
    struct owner *owner = broker_owner_of(core);
    if (owner->refresh_running) {
        owner->refresh_again = true;
        return;
    }
    owner->refresh_running = true;
    owner->refresh_again = false;
    owner->refresh_name = SLICE_NULL;
    list_splice_back(&owner->refresh_waiting, &owner->refresh_next);
    owner->refresh.serve = refresh_serve;
    list_init(&owner->refresh.node);
    refresh_serve(core, &owner->refresh);
}
