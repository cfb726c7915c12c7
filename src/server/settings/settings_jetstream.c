// Reads the JetStream settings of nats-server.conf.
// SPDX-License-Identifier: Apache-2.0
#include "server/settings/settings_jetstream.h"

#include "lib/conf/conf_scalar.h"
#include "server/settings/settings_encryption.h"

struct ignored {
    const char *name;
    const char *why;
};

/* Settings that are ignored. */
static const struct ignored ignored[] = {
    {"sync", "every acknowledged message is on disk"},
    {"sync_interval", "every acknowledged message is on disk"},
    {"extension_hint", "a leaf node does not extend the JetStream of its hub"},
    {"max_outstanding_catchup", "Kafka's replication throttles apply instead"},
    {"meta_compact", "there is no Raft log"},
    {"meta_compact_size", "there is no Raft log"},
    {"meta_compact_sync", "there is no Raft log"},
    {"max_buffered_size", "publishers wait instead"},
    {"max_buffered_msgs", "publishers wait instead"},
    {"request_queue_limit", "requests are queued instead"},
    {"info_queue_limit", "requests are queued instead"},
    {"max_concurrent_io", "'cores' limits the threads"},
};

/* Settings that are rejected, because ignoring them would break a guarantee. */
static const struct ignored rejected[] = {
    {"tpm",
     "a key in a TPM is not supported: use encryption { key_credential } with systemd-creds"},
};

static const struct server_field_range size = {SERVER_FIELD_SIZE, -1, INT64_MAX,
                                               .words = "a size such as 10GB, or -1"};

enum err server_settings_jetstream_store_dir(const struct server_field_walk *walk,
                                             const struct conf_value *value)
{
    if (value->type != CONF_STRING || value->text.size == 0 ||
        memchr(value->text.data, 0, value->text.size))
        return conf_complain(walk->diag, &value->place, "'store_dir' must be a directory path");
    struct slice copy = arena_copy(&walk->settings->arena, value->text);
    if (!copy.data)
        return ERR_NO_MEMORY;
    if (!walk->settings->data)
        walk->settings->data = (const char *)copy.data;
    return ERR_OK;
}

static enum err read_domain(const struct server_field_walk *walk, const struct conf_value *value)
{
    bool is_name = value->type == CONF_STRING;
    for (size_t i = 0; is_name && i < value->text.size; i++)
        is_name = value->text.data[i] > ' ' && !strchr(".*>", value->text.data[i]);
    if (!is_name)
        return conf_complain(walk->diag, &value->place,
                             "'domain' must be a name without spaces, '.', '*' and '>'");
    return server_field_read_optional_text(walk, value, &walk->settings->nats->domain);
}

static enum err read_tag(const struct server_field_walk *walk, const struct conf_value *value,
                         const char *key, struct slice *out)
{
    if (!server_field_is_scalar(value))
        return conf_complain(walk->diag, &value->place, "a tag in '%s' must be a string", key);
    *out = arena_copy(&walk->settings->arena, value->text);
    return out->data ? ERR_OK : ERR_NO_MEMORY;
}

static enum err read_unique_tag(const struct server_field_walk *walk,
                                const struct conf_value *value)
{
    return read_tag(walk, value, "unique_tag", &walk->settings->jetstream.unique_tag);
}

enum err server_settings_jetstream_tags(const struct server_field_walk *walk,
                                        const struct conf_value *value)
{
    struct server_settings *settings = walk->settings;
    const struct conf_item only = {.value = *value};
    const struct conf_item *first = value->type == CONF_ARRAY ? value->items : &only;
    size_t count = 0;
    for (const struct conf_item *item = first; item; item = item->next)
        count++;
    struct slice *tags = arena_alloc_array(&settings->arena, count, sizeof(*tags));
    enum err err = tags ? ERR_OK : ERR_NO_MEMORY;
    settings->jetstream.tags = tags;
    settings->jetstream.tag_count = count;
    for (const struct conf_item *item = first; item && !err; item = item->next)
        err = read_tag(walk, &item->value, "server_tags", tags++);
    return err;
}

/* A limit that is negative in the file is not set, which struct jetstream_server_limits has as 0.
 */
static enum err read_count_limit(const struct server_field_walk *walk,
                                 const struct conf_value *value)
{
    int64_t *out = walk->target;
    if (value->type != CONF_INTEGER || value->integer < -1 || value->integer > INT32_MAX)
        return server_field_reject(walk, value, "a number from -1 to 2147483647");
    *out = MAX(value->integer, INT64_C(0));
    return ERR_OK;
}

static enum err read_time_limit(const struct server_field_walk *walk,
                                const struct conf_value *value)
{
    int64_t *out_ms = walk->target, time_ms;
    if (value->type != CONF_STRING || conf_scalar_duration_ms(value->text, &time_ms) != ERR_OK ||
        time_ms > INT64_MAX / 2000000)
        return server_field_reject(walk, value, "a quoted duration such as \"10s\"");
    *out_ms = MAX(time_ms, INT64_C(0));
    return ERR_OK;
}

static enum err read_batch_limits(const struct server_field_walk *walk,
                                  const struct conf_value *value)
{
    struct jetstream_server_limits *limits = &walk->settings->jetstream.limits;
    const struct server_field fields[] = {
        {{"max_inflight_per_stream"},
         .read = read_count_limit,
         .target = &limits->stream_batches_max},
        {{"max_inflight_total"}, .read = read_count_limit, .target = &limits->batches_max},
        {{"max_msgs"}, .read = read_count_limit, .target = &limits->batch_messages_max},
        {{"timeout"}, .read = read_time_limit, .target = &limits->batch_timeout_ms},
        {.names = {NULL}},
    };
    const struct server_field_block block = {"batch", fields, SERVER_FIELD_SETTINGS,
                                             .variables = SERVER_FIELD_SKIP_NONE};
    return server_field_read_block(walk, &block, value);
}

static enum err read_limits(const struct server_field_walk *walk, const struct conf_value *value)
{
    struct jetstream_server_limits *limits = &walk->settings->jetstream.limits;
    const struct server_field fields[] = {
        {{"max_ack_pending"}, .read = read_count_limit, .target = &limits->ack_pending_max},
        {{"max_request_batch"}, .read = read_count_limit, .target = &limits->request_batch_max},
        {{"default_max_consumers"}, .read = read_count_limit, .target = &limits->consumers_max},
        {{"duplicate_window"}, .read = read_time_limit, .target = &limits->duplicate_window_ms_max},
        {{"batch"}, .read = read_batch_limits},
        {{"max_ha_assets"}, .read = read_count_limit, .target = &limits->replicated_max},
        {.names = {NULL}},
    };
    const struct server_field_block block = {"limits", fields, SERVER_FIELD_SETTINGS,
                                             .variables = SERVER_FIELD_SKIP_NONE};
    return server_field_read_block(walk, &block, value);
}

static enum err apply_other(const struct server_field_walk *walk, const struct conf_value *value)
{
    const struct conf_pair *pair = walk->pair;
    enum err err = server_settings_encryption_jetstream(walk->settings, pair, walk->diag);
    if (err != ERR_NOT_FOUND)
        return err;
    for (size_t i = 0; i < COUNT_OF(rejected); i++)
        if (conf_key_equal(pair->key, rejected[i].name))
            return conf_complain(walk->diag, &pair->place, "%s", rejected[i].why);
    for (size_t i = 0; i < COUNT_OF(ignored); i++) {
        if (!conf_key_equal(pair->key, ignored[i].name))
            continue;
        struct server_diagnostics_note note = {
            .name = ignored[i].name, .words = ignored[i].why, .place = pair->place};
        server_diagnostics_ignored(&walk->settings->report, &note);
        return ERR_OK;
    }
    return conf_complain(walk->diag, &pair->place, "'jetstream' has no setting '%.*s'",
                         (int)pair->key.size, (const char *)pair->key.data);
}

/* A block switches JetStream on, unless it has `enabled: false`. */
static enum err read_switch(const struct server_field_walk *walk,
                            const struct server_field_block *block, const struct conf_value *value,
                            bool *out)
{
    if (value->type == CONF_MAP) {
        *out = true;
        return server_field_read_block(walk, block, value);
    }
    if (value->type == CONF_BOOL) {
        *out = value->boolean;
        return ERR_OK;
    }
    bool is_text = value->type == CONF_STRING;
    *out = is_text &&
           (slice_equal_text(value->text, "enabled") || slice_equal_text(value->text, "enable"));
    if (*out || (is_text && (slice_equal_text(value->text, "disabled") ||
                             slice_equal_text(value->text, "disable"))))
        return ERR_OK;
    return conf_complain(walk->diag, &value->place,
                         "'jetstream' must be enabled, disabled or a block");
}

enum err server_settings_jetstream(const struct server_field_walk *walk,
                                   const struct conf_value *value)
{
    struct server_settings *settings = walk->settings;
    bool is_strict = false; /* has no effect */
    const struct server_field fields[] = {
        {{"enabled", "enable"}, .flag = &settings->jetstream.is_on},
        {{"strict"}, .flag = &is_strict},
        {{"store_dir", "storedir", "store"}, .read = server_settings_jetstream_store_dir},
        {{"max_memory_store", "max_mem_store", "max_mem"},
         .number64 = &settings->jetstream.memory_size_max,
         .range = &size},
        {{"max_file_store", "max_file"},
         .number64 = &settings->jetstream.storage_size_max,
         .range = &size},
        {{"domain"}, .read = read_domain},
        {{"unique_tag"}, .read = read_unique_tag},
        {{"limits"}, .read = read_limits},
        {.names = {NULL}},
    };
    const struct server_field_block block = {"jetstream", fields, .naming = SERVER_FIELD_AS_WRITTEN,
                                             .variables = SERVER_FIELD_SKIP_NONE,
                                             .other = apply_other};
    return read_switch(walk, &block, value, &settings->jetstream.is_on);
}

static enum err reject_account_key(const struct server_field_walk *walk,
                                   const struct conf_value *value)
{
    return conf_complain(walk->diag, &walk->pair->place,
                         "'jetstream' of an account has no setting '%s'",
                         (const char *)walk->pair->key.data);
}

enum err server_settings_jetstream_account(const struct server_field_walk *walk,
                                           const struct conf_value *value)
{
    struct bus_account *out = walk->target;
    const struct server_field fields[] = {
        {{"max_memory", "max_mem", "mem", "memory"},
         .number64 = &out->memory_size_max,
         .range = &size},
        {{"max_store", "max_file", "max_disk", "store", "disk"},
         .number64 = &out->storage_size_max,
         .range = &size},
        {{"max_streams", "streams"}, .number64 = &out->streams_max, .range = &size},
        {{"max_consumers", "consumers"}, .number64 = &out->consumers_max, .range = &size},
        {{"max_ack_pending"}, .number64 = &out->ack_pending_max, .range = &size},
        {{"mem_max_stream_bytes", "memory_max_stream_bytes"},
         .number64 = &out->memory_stream_max,
         .range = &size},
        {{"disk_max_stream_bytes", "store_max_stream_bytes"},
         .number64 = &out->storage_stream_max,
         .range = &size},
        {{"max_bytes_required", "max_stream_bytes", "max_bytes"}, .flag = &out->needs_stream_max},
        {{"cluster_traffic"}, .read = server_field_skip}, /* replication uses no account */
        {.names = {NULL}},
    };
    const struct server_field_block block = {"jetstream", fields, .naming = SERVER_FIELD_AS_WRITTEN,
                                             .variables = SERVER_FIELD_SKIP_NONE,
                                             .other = reject_account_key};
    *out = bus_account_unlimited();
    return read_switch(walk, &block, value, &out->has_jetstream);
}

enum err server_settings_jetstream_flags(const struct server_field_walk *walk,
                                         const struct conf_value *value)
{
    const struct conf_value *flag =
        value->type == CONF_MAP ? conf_get(value, "js_ack_fc_v2") : NULL;
    if (value->type != CONF_MAP || (flag && flag->type != CONF_BOOL))
        return server_field_reject(walk, value, "a block such as { js_ack_fc_v2: true }");
    walk->settings->jetstream.has_scoped_acks = flag && flag->boolean;
    return ERR_OK;
}

void server_settings_jetstream_options(const struct server_settings *settings, struct os *os,
                                       struct jetstream_options *options)
{
    const struct nats_config *config = settings->nats;
    struct os_space space;
    if (config->server_name.data)
        options->server_name = config->server_name;
    options->view_prefix = config->view_prefix;
    options->domain = config->domain;
    options->system_account = config->system_account;
    options->payload_size_max = (int64_t)config->payload_size_max;
    options->pending_size_max = (int64_t)config->pending_size_max;
    options->storage_size_max = settings->jetstream.storage_size_max;
    options->memory_size_max = settings->jetstream.memory_size_max;
    options->spreads_at_once = settings->placement != SERVER_PLACEMENT_LOAD;
    options->rotates = settings->placement == SERVER_PLACEMENT_ROTATE;
    options->has_scoped_acks = settings->jetstream.has_scoped_acks;
    options->limits = settings->jetstream.limits;
    options->tags = settings->jetstream.tags;
    options->tag_count = settings->jetstream.tag_count;
    options->unique_tag = settings->jetstream.unique_tag;
    if (options->data_dir && os->ops->space(os, options->data_dir, &space) == 0)
        options->disk_size = space.total_bytes;
}
