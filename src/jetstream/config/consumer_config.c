// Parses, compares and writes consumer configurations, driven by one field table.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/config/consumer_config.h"

#include <stddef.h>
#include <stdlib.h>

#include "jetstream/config/consumer_config_draft.h"
#include "lib/base/base62.h"

#define GENERATED_NAME_SIZE 8
#define WHOLE_SIZE_MAX      1024 /* a larger request is re-encoded to save memory */
#define ARENA_SIZE          512  /* small, as consumers are many; most configurations fit */

#define AT(member)        .offset = offsetof(struct jetstream_consumer_draft, member)
#define MORE(member)      .more = offsetof(struct jetstream_consumer_draft, member)
#define FIELDS(fields_)   .fields = (fields_), .count = COUNT_OF(fields_)
#define CHOICES(choices_) .choices = (choices_)
#define OMITS_ZERO        .omits_zero = true
#define FIELD(name_, kind_, type_, ...)                                                            \
    {                                                                                              \
        .name = (name_), .kind = JETSTREAM_JSON_##kind_, .go_type = (type_), __VA_ARGS__           \
    }

static const struct jetstream_json_choice deliver_policies[] = {
    {"\"all\"", JETSTREAM_DELIVER_ALL},
    {"\"undefined\"", JETSTREAM_DELIVER_ALL},
    {"\"last\"", JETSTREAM_DELIVER_LAST},
    {"\"new\"", JETSTREAM_DELIVER_NEW},
    {"\"by_start_sequence\"", JETSTREAM_DELIVER_BY_START_SEQUENCE},
    {"\"by_start_time\"", JETSTREAM_DELIVER_BY_START_TIME},
    {"\"last_per_subject\"", JETSTREAM_DELIVER_LAST_PER_SUBJECT},
    {NULL, JETSTREAM_JSON_REFUSAL_QUOTED},
};
static const struct jetstream_json_choice ack_policies[] = {
    {"\"none\"", JETSTREAM_ACK_NONE},         {"\"all\"", JETSTREAM_ACK_ALL},
    {"\"explicit\"", JETSTREAM_ACK_EXPLICIT}, {"\"flow_control\"", JETSTREAM_ACK_FLOW_CONTROL},
    {NULL, JETSTREAM_JSON_REFUSAL_QUOTED},
};
static const struct jetstream_json_choice replay_policies[] = {
    {"\"instant\"", JETSTREAM_REPLAY_INSTANT},
    {"\"original\"", JETSTREAM_REPLAY_ORIGINAL},
    {NULL, JETSTREAM_JSON_REFUSAL_QUOTED},
};
static const struct jetstream_json_choice priority_policies[] = {
    {"\"none\"", JETSTREAM_PRIORITY_NONE},
    {"\"overflow\"", JETSTREAM_PRIORITY_OVERFLOW},
    {"\"pinned_client\"", JETSTREAM_PRIORITY_PINNED},
    {"\"prioritized\"", JETSTREAM_PRIORITY_PRIORITIZED},
    {NULL, JETSTREAM_JSON_REFUSAL_PRIORITY},
};
static const struct jetstream_json_choice actions[] = {
    {"\"\"", JETSTREAM_CONSUMER_ANY},
    {"\"create\"", JETSTREAM_CONSUMER_CREATE},
    {"\"update\"", JETSTREAM_CONSUMER_UPDATE},
    {NULL, JETSTREAM_JSON_REFUSAL_ACTION},
};

static const struct jetstream_json_field fields[] = {
    FIELD("durable_name", TEXT, "string", AT(durable), OMITS_ZERO),
    FIELD("name", TEXT, "string", AT(config.name), OMITS_ZERO),
    FIELD("description", TEXT, "string", AT(config.description), OMITS_ZERO),
    FIELD("deliver_policy", CHOICE, NULL, AT(config.deliver), CHOICES(deliver_policies)),
    FIELD("opt_start_seq", UINT, "uint64", AT(config.start_seq), OMITS_ZERO),
    FIELD("opt_start_time", TIME, NULL, AT(config.start_time_ns), MORE(has_start_time), OMITS_ZERO),
    FIELD("ack_policy", CHOICE, NULL, AT(config.ack), CHOICES(ack_policies)),
    FIELD("ack_wait", INT, "time.Duration", AT(config.ack_wait_ns), OMITS_ZERO),
    FIELD("max_deliver", INT, "int", AT(config.max_deliver), OMITS_ZERO),
    FIELD("backoff", INTS, "[]time.Duration", AT(config.backoff_ns), MORE(config.backoff_count),
          OMITS_ZERO),
    FIELD("filter_subject", TEXT, "string", AT(filter), OMITS_ZERO),
    FIELD("filter_subjects", TEXTS, "[]string", AT(filter_list), MORE(filter_list_count),
          OMITS_ZERO),
    FIELD("replay_policy", CHOICE, NULL, AT(replay), CHOICES(replay_policies)),
    FIELD("rate_limit_bps", UINT, "uint64", AT(config.rate_limit_bps), OMITS_ZERO),
    FIELD("sample_freq", TEXT, "string", AT(config.sample_frequency), OMITS_ZERO),
    FIELD("max_waiting", INT, "int", AT(config.max_waiting), OMITS_ZERO),
    FIELD("max_ack_pending", INT, "int", AT(config.max_ack_pending), OMITS_ZERO),
    FIELD("flow_control", BOOL, "bool", AT(config.flow_control), OMITS_ZERO),
    FIELD("headers_only", BOOL, "bool", AT(config.headers_only), OMITS_ZERO),
    FIELD("max_batch", INT, "int", AT(config.max_batch), OMITS_ZERO),
    FIELD("max_expires", INT, "time.Duration", AT(config.max_expires_ns), OMITS_ZERO),
    FIELD("max_bytes", INT, "int", AT(config.max_bytes), OMITS_ZERO),
    FIELD("deliver_subject", TEXT, "string", AT(config.deliver_subject), OMITS_ZERO),
    FIELD("deliver_group", TEXT, "string", AT(config.deliver_group), OMITS_ZERO),
    FIELD("idle_heartbeat", INT, "time.Duration", AT(config.heartbeat_ns), OMITS_ZERO),
    FIELD("inactive_threshold", INT, "time.Duration", AT(config.inactive_ns), OMITS_ZERO),
    FIELD("num_replicas", INT, "int", AT(config.replicas)),
    FIELD("mem_storage", BOOL, "bool", AT(config.mem_storage), OMITS_ZERO),
    FIELD("direct", BOOL, "bool", AT(config.is_direct), OMITS_ZERO),
    FIELD("sourcing", BOOL, "bool", AT(config.is_sourcing), OMITS_ZERO),
    FIELD("metadata", PAIRS, "map[string]string", AT(config.metadata), MORE(config.metadata_count),
          OMITS_ZERO),
    FIELD("pause_until", TIME, NULL, AT(config.pause_until_ns), MORE(has_pause), OMITS_ZERO),
    FIELD("priority_groups", TEXTS, "[]string", AT(config.priority_groups),
          MORE(config.priority_group_count), OMITS_ZERO),
    FIELD("priority_policy", CHOICE, NULL, AT(config.priority), CHOICES(priority_policies),
          OMITS_ZERO),
    FIELD("priority_timeout", INT, "time.Duration", AT(config.priority_timeout_ns), OMITS_ZERO),
    /* The last six fields occur only in the stored form; clients never see them. */
    FIELD("made_up_name", TEXT, "string", AT(generated_name), OMITS_ZERO),
    FIELD("leat_mandate", TEXT, "string", AT(config.run_as), OMITS_ZERO),
    FIELD("leat_delivered_ms", INT, "int64", AT(config.delivered_ms), OMITS_ZERO),
    FIELD("leat_acked_ms", INT, "int64", AT(config.acked_ms), OMITS_ZERO),
    FIELD("leat_proven_seq", UINT, "uint64", AT(config.proven_seq), OMITS_ZERO),
    FIELD("leat_may_lag", BOOL, "bool", AT(config.may_lag), OMITS_ZERO),
};
static const struct jetstream_json_object shown = {
    .go_name = "ConsumerConfig",
    .fields = fields,
    .count = COUNT_OF(fields) - 6,
};
static const struct jetstream_json_object stored = {
    .mode = JETSTREAM_JSON_LENIENT,
    .go_name = "ConsumerConfig",
    FIELDS(fields),
};
static const struct jetstream_json_field request_fields[] = {
    FIELD("stream_name", TEXT, "string", AT(stream)),
    FIELD("config", OBJECT, "server.ConsumerConfig", AT(has_config), .object = &shown),
    FIELD("action", CHOICE, NULL, AT(action), CHOICES(actions)),
    FIELD("pedantic", BOOL, "bool", AT(is_pedantic)),
};
static const struct jetstream_json_object request = {
    .go_name = "CreateConsumerRequest",
    FIELDS(request_fields),
};

void jetstream_consumer_config_free(struct jetstream_consumer_config *config)
{
    if (!config)
        return;
    arena_deinit(&config->arena);
    free(config);
}

/* The strings of the result point into a copy of the JSON. */
static struct jetstream_consumer_draft *read_draft(struct slice json,
                                                   const struct jetstream_json_object *object,
                                                   struct jetstream_api_error *api_error)
{
    struct diag diag;
    struct jetstream_consumer_draft *draft = calloc(1, sizeof(*draft));
    if (!draft) {
        jetstream_api_error_set(api_error, JETSTREAM_ERROR_INSUFFICIENT_RESOURCES);
        return NULL;
    }
    arena_init(&draft->config.arena, 0);
    draft->config.arena.size_first = ARENA_SIZE;
    struct slice copy = arena_copy(&draft->config.arena, slice_or_empty(json));
    enum err err = copy.data ? jetstream_json_read(copy, object, &draft->config.arena, draft, &diag)
                             : ERR_NO_MEMORY;
    if (!err)
        return draft;
    if (err == ERR_NO_MEMORY)
        jetstream_api_error_set(api_error, JETSTREAM_ERROR_INSUFFICIENT_RESOURCES);
    else
        jetstream_api_error_format(api_error, JETSTREAM_ERROR_INVALID_JSON, "%s", diag.text);
    jetstream_consumer_config_free(&draft->config);
    return NULL;
}

/* The name in the subject must match the names in the body. */
static enum jetstream_error check_names(struct jetstream_consumer_draft *draft,
                                        const struct jetstream_consumer_subject *subject)
{
    struct slice name = subject->name.data ? subject->name : slice_or_empty(draft->config.name);
    if (!slice_equal(draft->stream, subject->stream))
        return JETSTREAM_ERROR_STREAM_MISMATCH;
    if (memchr(name.data, '/', name.size) || memchr(name.data, '\\', name.size))
        return JETSTREAM_ERROR_CONSUMER_NAME_CONTAINS_PATH_SEPARATORS;
    if (subject->is_durable && draft->durable.size == 0)
        return JETSTREAM_ERROR_CONSUMER_DURABLE_NAME_NOT_SET;
    if (!subject->name.data && draft->durable.size > 0)
        return JETSTREAM_ERROR_CONSUMER_EPHEMERAL_WITH_DURABLE_NAME;
    if (draft->durable.size > 0 && !slice_equal(draft->durable, name))
        return JETSTREAM_ERROR_CONSUMER_DURABLE_NAME_NOT_MATCH_SUBJECT;
    draft->config.name = name;
    if (subject->filter.size > 0 && draft->filter_list_count > 0)
        return JETSTREAM_ERROR_CONSUMER_MULTIPLE_FILTERS_NOT_ALLOWED;
    if (subject->filter.size > 0 && !slice_equal(subject->filter, draft->filter))
        return JETSTREAM_ERROR_CONSUMER_CREATE_FILTER_SUBJECT_MISMATCH;
    if (draft->config.replicas > 1 && !subject->allows_replicas)
        return JETSTREAM_ERROR_STREAM_REPLICAS_NOT_SUPPORTED;
    return JETSTREAM_ERROR_NONE;
}

/* Copies the fields that the draft holds separately into its configuration. Returns false if out of
 * memory. */
static bool finish(struct jetstream_consumer_draft *draft)
{
    struct jetstream_consumer_config *config = &draft->config;
    config->is_durable = draft->durable.size > 0;
    config->replays_original = draft->replay == JETSTREAM_REPLAY_ORIGINAL;
    config->has_filter_list = draft->filter_list_count > 0;
    config->filters = draft->filter_list;
    config->filter_count = draft->filter_list_count;
    if (!draft->has_pause)
        config->pause_until_ns = 0;
    if (config->deliver_subject.size == 0)
        config->deliver_subject = SLICE_NULL;
    if (config->deliver_group.size == 0)
        config->deliver_group = SLICE_NULL;
    if (draft->filter.size == 0)
        return true;
    config->filters = arena_alloc_array(&config->arena, 1, sizeof(*config->filters));
    config->filter_count = 1;
    if (config->filters)
        config->filters[0] = draft->filter;
    return config->filters;
}

/* A mirror or source always asks for the same name. If its stream removes messages that are not
 * needed, the consumer becomes durable; otherwise each request gets a new one. Returns false if out
 * of memory. */
static bool adapt_sourcing(struct jetstream_consumer_config *config,
                           const struct jetstream_stream_config *stream, uint64_t random)
{
    if (!config->is_sourcing || !config->is_direct || config->name.size == 0)
        return true;
    if (stream->retention != JETSTREAM_RETENTION_LIMITS) {
        config->is_direct = false;
        config->is_durable = true;
        config->ack = JETSTREAM_ACK_FLOW_CONTROL;
        config->ack_wait_ns = config->max_deliver = config->inactive_ns = 0;
        return true;
    }
    size_t size = config->name.size + 1 + GENERATED_NAME_SIZE;
    uint8_t *name = arena_alloc(&config->arena, size);
    if (!name)
        return false;
    *slice_put(name, config->name) = '-';
    base62_put((char *)name + config->name.size + 1, GENERATED_NAME_SIZE, random);
    config->name = slice_make(name, size);
    return true;
}

/* Copies or generates the name, which must outlive the request. */
static bool set_name(struct jetstream_consumer_config *config, uint64_t random)
{
    char generated[GENERATED_NAME_SIZE];
    config->has_name = config->name.size > 0;
    base62_put(generated, sizeof(generated), random);
    config->name = arena_copy(
        &config->arena, config->has_name ? config->name : slice_make(generated, sizeof(generated)));
    return config->name.data;
}

/* Re-encodes the configuration to drop the rest of the request, such as white space. */
static struct jetstream_consumer_config *shrink(struct jetstream_consumer_config *take_config)
{
    struct text text;
    text_init(&text);
    jetstream_consumer_config_write(take_config, JETSTREAM_METADATA_OWN, &text);
    struct jetstream_consumer_config *config =
        text.failed ? NULL : jetstream_consumer_config_restore(text_slice(&text));
    if (config)
        config->has_default_inactive = take_config->has_default_inactive;
    text_deinit(&text);
    jetstream_consumer_config_free(take_config);
    return config;
}

struct jetstream_consumer_config *
jetstream_consumer_config_read(struct slice json, const struct jetstream_consumer_subject *subject,
                               const struct jetstream_stream_config *stream,
                               enum jetstream_consumer_action *out_action,
                               struct jetstream_api_error *api_error)
{
    struct jetstream_consumer_draft *draft = read_draft(json, &request, api_error);
    if (!draft)
        return NULL;
    draft->ack_pending_max = subject->ack_pending_max;
    draft->request_batch_max = subject->request_batch_max;
    enum jetstream_error error = check_names(draft, subject);
    if (!error && !stream)
        error = JETSTREAM_ERROR_STREAM_NOT_FOUND;
    if (!error && !(finish(draft) && adapt_sourcing(&draft->config, stream, subject->random)))
        error = JETSTREAM_ERROR_INSUFFICIENT_RESOURCES;
    if (error)
        jetstream_api_error_set(api_error, error);
    bool is_good = !error && jetstream_consumer_config_check(draft, stream, api_error);
    if (is_good && !set_name(&draft->config, subject->random)) {
        jetstream_api_error_set(api_error, JETSTREAM_ERROR_INSUFFICIENT_RESOURCES);
        is_good = false;
    }
    if (!is_good) {
        jetstream_consumer_config_free(&draft->config);
        return NULL;
    }
    *out_action = draft->action;
    /* A clustered nats-server compares configurations before it adds this default. */
    draft->config.has_default_inactive &= !subject->allows_replicas;
    if (json.size <= WHOLE_SIZE_MAX)
        return &draft->config;
    struct jetstream_consumer_config *config = shrink(&draft->config);
    if (!config)
        jetstream_api_error_set(api_error, JETSTREAM_ERROR_INSUFFICIENT_RESOURCES);
    return config;
}

enum err jetstream_consumer_config_load(struct slice json, struct slice name,
                                        struct jetstream_consumer_config **out)
{
    struct jetstream_api_error api_error;
    struct jetstream_consumer_draft *draft = read_draft(json, &stored, &api_error);
    if (!draft)
        return api_error.error == JETSTREAM_ERROR_INSUFFICIENT_RESOURCES ? ERR_NO_MEMORY
                                                                         : ERR_CORRUPT;
    struct jetstream_consumer_config *config = &draft->config;
    config->has_name = config->name.size > 0;
    if (!config->has_name)
        config->name = draft->generated_name;
    if (config->name.size == 0 && name.size > 0)
        config->name = arena_copy(&config->arena, name);
    enum err err = config->name.size == 0 ? ERR_CORRUPT : finish(draft) ? ERR_OK : ERR_NO_MEMORY;
    if (!err && !jetstream_consumer_config_read_sample(config, &api_error))
        err = ERR_CORRUPT;
    if (err)
        jetstream_consumer_config_free(config);
    else
        *out = config;
    return err;
}

struct jetstream_consumer_config *jetstream_consumer_config_restore(struct slice json)
{
    return jetstream_consumer_config_import(json, SLICE_NULL);
}

struct jetstream_consumer_config *jetstream_consumer_config_import(struct slice json,
                                                                   struct slice name)
{
    struct jetstream_consumer_config *config = NULL;
    return jetstream_consumer_config_load(json, name, &config) ? NULL : config;
}

/* The result borrows the configuration's strings and arrays. */
static struct jetstream_consumer_draft draft_of(const struct jetstream_consumer_config *config)
{
    bool has_one = !config->has_filter_list && config->filter_count > 0;
    struct jetstream_consumer_draft draft = {
        .config = *config,
        .durable = config->is_durable ? config->name : SLICE_NULL,
        .has_start_time = config->deliver == JETSTREAM_DELIVER_BY_START_TIME,
        .has_pause = config->pause_until_ns != 0,
        .filter = has_one ? config->filters[0] : SLICE_NULL,
        .filter_list = config->has_filter_list ? config->filters : NULL,
        .filter_list_count = config->has_filter_list ? config->filter_count : 0,
        .replay = config->replays_original ? JETSTREAM_REPLAY_ORIGINAL : JETSTREAM_REPLAY_INSTANT,
    };
    if (!config->has_name)
        draft.config.name = SLICE_NULL;
    return draft;
}

bool jetstream_consumer_config_filters_equal(const struct jetstream_consumer_config *a,
                                             const struct jetstream_consumer_config *b)
{
    if (a->filter_count != b->filter_count)
        return false;
    for (size_t i = 0; i < a->filter_count; i++)
        if (!slice_equal(a->filters[i], b->filters[i]))
            return false;
    return true;
}

bool jetstream_consumer_config_equal(const struct jetstream_consumer_config *a,
                                     const struct jetstream_consumer_config *b)
{
    struct jetstream_consumer_draft left = draft_of(a);
    struct jetstream_consumer_draft right = draft_of(b);
    left.has_pause = right.has_pause = false;
    return !a->has_default_inactive && !b->has_default_inactive &&
           jetstream_json_equal(&shown, &left, &right);
}

static const char *required_level(const struct jetstream_consumer_config *config)
{
    if (config->ack == JETSTREAM_ACK_FLOW_CONTROL)
        return "4";
    return config->pause_until_ns != 0 || config->priority != JETSTREAM_PRIORITY_NONE ? "1" : "0";
}

void jetstream_consumer_config_write(const struct jetstream_consumer_config *config,
                                     enum jetstream_metadata metadata, struct text *out)
{
    struct jetstream_consumer_draft draft = draft_of(config);
    struct jetstream_metadata_list list = {config->metadata, config->metadata_count};
    if (metadata == JETSTREAM_METADATA_OWN) {
        draft.generated_name = config->has_name ? SLICE_NULL : config->name;
        jetstream_json_write(&stored, &draft, out);
        return;
    }
    if (!jetstream_metadata_extend(&list, metadata, required_level(config))) {
        out->failed = true;
        return;
    }
    draft.config.metadata = list.pairs;
    draft.config.metadata_count = list.count;
    jetstream_json_write(&shown, &draft, out);
    free(list.pairs);
}
