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

static enum err read_size(const struct conf_pair *pair, int64_t *out, struct diag *diag)
{
    const struct conf_value *value = &pair->value;
    if (value->type != CONF_INTEGER || value->integer < -1)
        return conf_complain(diag, &value->place, "'%.*s' must be a size such as 10GB, or -1",
                             (int)pair->key.size, (const char *)pair->key.data);
    *out = value->integer;
    return ERR_OK;
}

enum err server_settings_jetstream_store_dir(struct server_settings *settings,
                                             const struct conf_value *value, struct diag *diag)
{
    if (value->type != CONF_STRING || value->text.size == 0 ||
        memchr(value->text.data, 0, value->text.size))
        return conf_complain(diag, &value->place, "'store_dir' must be a directory path");
    struct slice copy = arena_copy(&settings->arena, value->text);
    if (!copy.data)
        return ERR_NO_MEMORY;
    if (!settings->data)
        settings->data = (const char *)copy.data;
    return ERR_OK;
}

static enum err read_domain(struct nats_config *config, const struct conf_value *value,
                            struct diag *diag)
{
    bool is_name = value->type == CONF_STRING;
    for (size_t i = 0; is_name && i < value->text.size; i++)
        is_name = value->text.data[i] > ' ' && !strchr(".*>", value->text.data[i]);
    if (!is_name)
        return conf_complain(diag, &value->place,
                             "'domain' must be a name without spaces, '.', '*' and '>'");
    config->domain = value->text.size > 0 ? arena_copy(&config->arena, value->text) : SLICE_NULL;
    return config->domain.size == value->text.size ? ERR_OK : ERR_NO_MEMORY;
}

static enum err read_tag(struct server_settings *settings, const char *key,
                         const struct conf_value *value, struct slice *out, struct diag *diag)
{
    if (value->type == CONF_MAP || value->type == CONF_ARRAY)
        return conf_complain(diag, &value->place, "a tag in '%s' must be a string", key);
    *out = arena_copy(&settings->arena, value->text);
    return out->data ? ERR_OK : ERR_NO_MEMORY;
}

enum err server_settings_jetstream_tags(struct server_settings *settings,
                                        const struct conf_value *value, struct diag *diag)
{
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
        err = read_tag(settings, "server_tags", &item->value, tags++, diag);
    return err;
}

#define LIMIT_AT(member) offsetof(struct jetstream_server_limits, member)

static const struct limit {
    const char *block;
    const char *name;
    size_t offset;
    bool is_time;
} server_limits[] = {
    {"limits", "max_ack_pending", LIMIT_AT(ack_pending_max), false},
    {"limits", "max_request_batch", LIMIT_AT(request_batch_max), false},
    {"limits", "default_max_consumers", LIMIT_AT(consumers_max), false},
    {"limits", "duplicate_window", LIMIT_AT(duplicate_window_ms_max), true},
    {"batch", "max_inflight_per_stream", LIMIT_AT(stream_batches_max), false},
    {"batch", "max_inflight_total", LIMIT_AT(batches_max), false},
    {"batch", "max_msgs", LIMIT_AT(batch_messages_max), false},
    {"batch", "timeout", LIMIT_AT(batch_timeout_ms), true},
};

static enum err read_limit(const struct limit *limit, const struct conf_value *value,
                           struct jetstream_server_limits *limits, struct diag *diag)
{
    int64_t number = value->type == CONF_INTEGER ? value->integer : INT64_MIN;
    if (limit->is_time &&
        (value->type != CONF_STRING || conf_scalar_duration_ms(value->text, &number) != ERR_OK ||
         number > INT64_MAX / 2000000))
        return conf_complain(diag, &value->place, "'%s' must be a quoted duration such as \"10s\"",
                             limit->name);
    if (!limit->is_time && (number < -1 || number > INT32_MAX))
        return conf_complain(diag, &value->place, "'%s' must be a number from -1 to 2147483647",
                             limit->name);
    *(int64_t *)(void *)((uint8_t *)limits + limit->offset) = MAX(number, INT64_C(0));
    return ERR_OK;
}

/* Earlier releases ignored max_ha_assets, whatever its value, so a second setting turns it on. */
static void read_replicated_max(struct server_settings *settings, const struct conf_value *block,
                                const struct conf_pair *pair)
{
    const struct conf_value *enforce = conf_get(block, "enforce_ha_assets");
    const char *why = pair->value.type != CONF_INTEGER ? "it is not a number"
                      : enforce && enforce->type == CONF_BOOL && enforce->boolean
                          ? NULL
                          : "it applies only with 'enforce_ha_assets: true' in the same block";
    if (why)
        server_diagnostics_ignored(
            &settings->report, &(struct server_diagnostics_note){
                                   .name = "max_ha_assets", .words = why, .place = pair->place});
    else
        settings->jetstream.limits.replicated_max = MAX(pair->value.integer, INT64_C(0));
}

/* Reads the block `limits`, or the block `batch` in it. */
static enum err read_limits(struct server_settings *settings, const char *block,
                            const struct conf_value *value, struct diag *diag)
{
    if (value->type != CONF_MAP)
        return conf_complain(diag, &value->place, "'%s' must be a block", block);
    bool is_outer = strcmp(block, "limits") == 0;
    enum err err = ERR_OK;
    for (const struct conf_pair *pair = value->pairs; pair && !err; pair = pair->next) {
        size_t i = 0;
        while (i < COUNT_OF(server_limits) && !(strcmp(block, server_limits[i].block) == 0 &&
                                                conf_key_equal(pair->key, server_limits[i].name)))
            i++;
        if (i < COUNT_OF(server_limits))
            err = read_limit(&server_limits[i], &pair->value, &settings->jetstream.limits, diag);
        else if (is_outer && conf_key_equal(pair->key, "batch"))
            err = read_limits(settings, "batch", &pair->value, diag);
        else if (is_outer && conf_key_equal(pair->key, "max_ha_assets"))
            read_replicated_max(settings, value, pair);
        else if (is_outer && conf_key_equal(pair->key, "enforce_ha_assets"))
            err =
                pair->value.type == CONF_BOOL
                    ? ERR_OK
                    : conf_complain(diag, &pair->place, "enforce_ha_assets must be true or false");
        else
            err = conf_complain(diag, &pair->place, "'%s' has no setting '%.*s'", block,
                                (int)pair->key.size, (const char *)pair->key.data);
    }
    return err;
}

static enum err apply_other(struct server_settings *settings, const struct conf_pair *pair,
                            struct diag *diag)
{
    for (size_t i = 0; i < COUNT_OF(rejected); i++)
        if (conf_key_equal(pair->key, rejected[i].name))
            return conf_complain(diag, &pair->place, "%s", rejected[i].why);
    for (size_t i = 0; i < COUNT_OF(ignored); i++) {
        if (!conf_key_equal(pair->key, ignored[i].name))
            continue;
        struct server_diagnostics_note note = {
            .name = ignored[i].name, .words = ignored[i].why, .place = pair->place};
        server_diagnostics_ignored(&settings->report, &note);
        return ERR_OK;
    }
    return conf_complain(diag, &pair->place, "'jetstream' has no setting '%.*s'",
                         (int)pair->key.size, (const char *)pair->key.data);
}

static enum err apply_pair(struct server_settings *settings, const struct conf_pair *pair,
                           struct diag *diag)
{
    const struct conf_value *value = &pair->value;
    bool is_switch = conf_key_equal(pair->key, "enabled") || conf_key_equal(pair->key, "enable");
    if (is_switch || conf_key_equal(pair->key, "strict")) {
        if (value->type != CONF_BOOL)
            return conf_complain(diag, &value->place, "'%.*s' must be true or false",
                                 (int)pair->key.size, (const char *)pair->key.data);
        if (is_switch)
            settings->jetstream.is_on = value->boolean;
        return ERR_OK;
    }
    if (conf_key_equal(pair->key, "store_dir") || conf_key_equal(pair->key, "storedir"))
        return server_settings_jetstream_store_dir(settings, value, diag);
    if (conf_key_equal(pair->key, "max_memory_store") ||
        conf_key_equal(pair->key, "max_mem_store") || conf_key_equal(pair->key, "max_mem"))
        return read_size(pair, &settings->jetstream.memory_size_max, diag);
    if (conf_key_equal(pair->key, "max_file_store") || conf_key_equal(pair->key, "max_file"))
        return read_size(pair, &settings->jetstream.storage_size_max, diag);
    if (conf_key_equal(pair->key, "domain"))
        return read_domain(settings->nats, value, diag);
    if (conf_key_equal(pair->key, "unique_tag"))
        return read_tag(settings, "unique_tag", value, &settings->jetstream.unique_tag, diag);
    if (conf_key_equal(pair->key, "limits"))
        return read_limits(settings, "limits", value, diag);
    enum err err = server_settings_encryption_jetstream(settings, pair, diag);
    return err == ERR_NOT_FOUND ? apply_other(settings, pair, diag) : err;
}

/* Returns ERR_NOT_FOUND if the value is a block. */
static enum err read_switch(const struct conf_value *value, bool *out, struct diag *diag)
{
    if (value->type == CONF_MAP)
        return ERR_NOT_FOUND;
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
    return conf_complain(diag, &value->place, "'jetstream' must be enabled, disabled or a block");
}

enum err server_settings_jetstream(struct server_settings *settings, const struct conf_value *value,
                                   struct diag *diag)
{
    enum err err = read_switch(value, &settings->jetstream.is_on, diag);
    if (err != ERR_NOT_FOUND)
        return err;
    settings->jetstream.is_on = true;
    err = ERR_OK;
    for (const struct conf_pair *pair = value->pairs; pair && !err; pair = pair->next)
        err = apply_pair(settings, pair, diag);
    return err;
}

static bool is_stream_max_switch(const struct conf_pair *pair)
{
    return conf_key_equal(pair->key, "max_bytes_required") ||
           conf_key_equal(pair->key, "max_stream_bytes") || conf_key_equal(pair->key, "max_bytes");
}

static enum err read_stream_max_switch(const struct conf_pair *pair, bool *out, struct diag *diag)
{
    const struct conf_value *value = &pair->value;
    *out = value->type == CONF_BOOL && value->boolean;
    return value->type == CONF_BOOL
               ? ERR_OK
               : conf_complain(diag, &value->place, "'%.*s' must be true or false",
                               (int)pair->key.size, (const char *)pair->key.data);
}

enum err server_settings_jetstream_account(const struct conf_value *value, struct bus_account *out,
                                           struct diag *diag)
{
    static const struct {
        const char *names[5];
        size_t offset;
    } limits[] = {
        {{"max_memory", "max_mem", "mem", "memory"}, offsetof(struct bus_account, memory_size_max)},
        {{"max_store", "max_file", "max_disk", "store", "disk"},
         offsetof(struct bus_account, storage_size_max)},
        {{"max_streams", "streams"}, offsetof(struct bus_account, streams_max)},
        {{"max_consumers", "consumers"}, offsetof(struct bus_account, consumers_max)},
        {{"max_ack_pending"}, offsetof(struct bus_account, ack_pending_max)},
        {{"mem_max_stream_bytes", "memory_max_stream_bytes"},
         offsetof(struct bus_account, memory_stream_max)},
        {{"disk_max_stream_bytes", "store_max_stream_bytes"},
         offsetof(struct bus_account, storage_stream_max)},
    };
    *out = bus_account_unlimited();
    enum err err = read_switch(value, &out->has_jetstream, diag);
    if (err != ERR_NOT_FOUND)
        return err;
    out->has_jetstream = true;
    err = ERR_OK;
    for (const struct conf_pair *pair = value->pairs; pair && !err; pair = pair->next) {
        int64_t *limit = NULL;
        for (size_t i = 0; i < COUNT_OF(limits); i++)
            for (size_t j = 0; j < COUNT_OF(limits[i].names) && limits[i].names[j]; j++)
                if (conf_key_equal(pair->key, limits[i].names[j]))
                    limit = (int64_t *)(void *)((uint8_t *)out + limits[i].offset);
        if (limit)
            err = read_size(pair, limit, diag);
        else if (is_stream_max_switch(pair))
            err = read_stream_max_switch(pair, &out->needs_stream_max, diag);
        else
            err =
                conf_complain(diag, &pair->place, "'jetstream' of an account has no setting '%.*s'",
                              (int)pair->key.size, (const char *)pair->key.data);
    }
    return err;
}

enum err server_settings_jetstream_flags(struct server_settings *settings,
                                         const struct conf_value *value)
{
    const struct conf_value *flag =
        value->type == CONF_MAP ? conf_get(value, "js_ack_fc_v2") : NULL;
    settings->jetstream.has_scoped_acks = flag && flag->type == CONF_BOOL && flag->boolean;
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
