// Reads the two requests that change settings, and writes their responses.
// SPDX-License-Identifier: Apache-2.0
#include "kafka/settings.h"

#include "kafka/binding.h"
#include "kafka/configs.h"
#include "kafka/error.h"
#include "lib/base/map.h"
#include "lib/wire/kafka_alter_configs.h"
#include "lib/wire/kafka_incremental_alter_configs.h"

void kafka_settings_refuse(struct kafka_settings_resource *one, int16_t code, const char *words)
{
    one->code = code;
    one->words = slice_text(words);
}

/* --- the request ------------------------------------------------------------------------------ */

/* Returns NULL if the request was rejected. */
static struct broker_setting_change *changes_new(struct kafka_settings_resource *one, int8_t type,
                                                 struct slice name, size_t count)
{
    struct broker_setting_change *changes =
        kafka_request_alloc(one->request, count, sizeof(*changes));
    if (!changes)
        return NULL;
    one->type = type;
    one->name = name;
    one->alter.changes = changes;
    one->alter.change_count = count;
    return changes;
}

static bool plain_read(struct kafka_settings_resource *one,
                       const struct kafka_alter_configs_request_resource *in)
{
    struct broker_setting_change *changes =
        changes_new(one, in->resource_type, in->resource_name, in->configs_count);
    for (size_t i = 0; changes && i < in->configs_count; i++)
        changes[i] = (struct broker_setting_change){in->configs[i].name, in->configs[i].value,
                                                    BROKER_SETTING_SET};
    return changes != NULL;
}

static bool incremental_read(struct kafka_settings_resource *one,
                             const struct kafka_incremental_alter_configs_request_resource *in)
{
    static const enum broker_setting_op ops[] = {BROKER_SETTING_SET, BROKER_SETTING_DELETE,
                                                 BROKER_SETTING_APPEND, BROKER_SETTING_SUBTRACT};
    struct broker_setting_change *changes =
        changes_new(one, in->resource_type, in->resource_name, in->configs_count);
    for (size_t i = 0; changes && i < in->configs_count; i++) {
        uint8_t op = (uint8_t)in->configs[i].config_operation;
        changes[i].name = in->configs[i].name;
        changes[i].value = in->configs[i].value;
        if (op < COUNT_OF(ops))
            changes[i].op = ops[op];
        else
            kafka_settings_refuse(one, KAFKA_INVALID_REQUEST, "Unknown operation on a setting");
    }
    return changes != NULL;
}

/* A controller would take a null value for a deletion, and the last of two values. */
static void changes_check(struct kafka_settings_resource *one)
{
    struct map seen;
    map_init(&seen, core_random(one->request->core));
    for (size_t i = 0; i < one->alter.change_count && !one->code; i++) {
        const struct broker_setting_change *change = &one->alter.changes[i];
        void *before = NULL;
        if (change->op != BROKER_SETTING_DELETE && !change->value.data) {
            diag_set(&one->alter.call.diag, "Null value not supported for : %.*s",
                     (int)MIN(change->name.size, (size_t)100), (const char *)change->name.data);
            kafka_settings_refuse(one, KAFKA_INVALID_REQUEST, one->alter.call.diag.text);
        } else if (!map_put(&seen, change->name, &seen, &before) || before) {
            kafka_settings_refuse(one, KAFKA_INVALID_REQUEST, "Error due to duplicate config keys");
        }
    }
    map_deinit(&seen);
}

static size_t type_slot(int8_t type)
{
    switch (type) {
    case KAFKA_RESOURCE_TOPIC:
        return 1;
    case KAFKA_RESOURCE_BROKER:
        return 2;
    case KAFKA_RESOURCE_LOGGER:
        return 3;
    case KAFKA_RESOURCE_METRICS:
        return 4;
    case KAFKA_RESOURCE_GROUP:
        return 5;
    default:
        return 0;
    }
}

/* A resource that is named twice is refused, because the order of its changes is undefined. */
static bool doubles_refuse(struct kafka_settings *state, struct core *core)
{
    struct map seen[6]; /* by type; unknown types share one */
    bool ok = true;
    for (size_t i = 0; i < COUNT_OF(seen); i++)
        map_init(&seen[i], core_random(core));
    for (size_t i = 0; i < state->count && ok; i++) {
        struct kafka_settings_resource *one = &state->ones[i];
        void *before = NULL;
        ok = map_put(&seen[type_slot(one->type)], one->name, one, &before);
        if (!before)
            continue;
        kafka_settings_refuse(one, KAFKA_INVALID_REQUEST,
                              "Each resource must appear at most once.");
        kafka_settings_refuse(before, KAFKA_INVALID_REQUEST,
                              "Each resource must appear at most once.");
    }
    for (size_t i = 0; i < COUNT_OF(seen); i++)
        map_deinit(&seen[i]);
    return ok;
}

struct kafka_settings *kafka_settings_read(struct kafka_request *request, const void *asked)
{
    const struct kafka_alter_configs_request *plain = asked;
    const struct kafka_incremental_alter_configs_request *change = asked;
    bool incremental = request->frame.api->key == KAFKA_API_INCREMENTAL_ALTER_CONFIGS;
    size_t count = incremental ? change->resources_count : plain->resources_count;
    struct kafka_settings *settings = kafka_request_alloc(request, 1, sizeof(*settings));
    struct kafka_settings_resource *ones =
        settings ? kafka_request_alloc(request, count, sizeof(*ones)) : NULL;
    if (!ones)
        return NULL;
    *settings = (struct kafka_settings){request, ones, count, incremental};
    for (size_t i = 0; i < count; i++) {
        ones[i].request = request;
        ones[i].alter.validate_only = incremental ? change->validate_only : plain->validate_only;
        ones[i].alter.replace_all = !incremental;
        if (incremental ? !incremental_read(&ones[i], &change->resources[i])
                        : !plain_read(&ones[i], &plain->resources[i]))
            return NULL;
        changes_check(&ones[i]);
        if (!ones[i].code && ones[i].type == KAFKA_RESOURCE_GROUP)
            kafka_settings_check_dead_letters(&ones[i]);
        if (ones[i].type == KAFKA_RESOURCE_TOPIC)
            kafka_binding_check_settings(&ones[i]);
    }
    if (doubles_refuse(settings, request->core))
        return settings;
    kafka_request_reject_memory(request);
    return NULL;
}

/* --- the response ----------------------------------------------------------------------------- */

/* Returns a copy of count results with room for all resources, or NULL if the request was rejected.
 */
static void *results_grow(const struct kafka_settings *settings, const void *results, size_t count,
                          size_t size)
{
    void *grown = kafka_request_alloc(settings->request, count + settings->count, size);
    return grown && count > 0 ? memcpy(grown, results, count * size) : grown;
}

static bool plain_add(const struct kafka_settings *settings, bool only_refused,
                      struct kafka_alter_configs_response *out)
{
    struct kafka_alter_configs_response_resource *results =
        results_grow(settings, out->responses, out->responses_count, sizeof(*results));
    if (!results)
        return false;
    out->responses = results;
    for (const struct kafka_settings_resource *one = settings->ones;
         one < settings->ones + settings->count; one++)
        if (one->code || !only_refused)
            results[out->responses_count++] = (struct kafka_alter_configs_response_resource){
                one->code, one->words, one->type, one->name};
    return true;
}

static bool incremental_add(const struct kafka_settings *settings, bool only_refused,
                            struct kafka_incremental_alter_configs_response *out)
{
    struct kafka_incremental_alter_configs_response_resource *results =
        results_grow(settings, out->responses, out->responses_count, sizeof(*results));
    if (!results)
        return false;
    out->responses = results;
    for (const struct kafka_settings_resource *one = settings->ones;
         one < settings->ones + settings->count; one++)
        if (one->code || !only_refused)
            results[out->responses_count++] =
                (struct kafka_incremental_alter_configs_response_resource){one->code, one->words,
                                                                           one->type, one->name};
    return true;
}

bool kafka_settings_add_refused(const struct kafka_settings *settings, void *response)
{
    if (!settings)
        return true;
    return settings->incremental ? incremental_add(settings, true, response)
                                 : plain_add(settings, true, response);
}

void kafka_settings_answer(const struct kafka_settings *settings)
{
    struct kafka_alter_configs_response plain;
    struct kafka_incremental_alter_configs_response change;
    kafka_alter_configs_response_init(&plain);
    kafka_incremental_alter_configs_response_init(&change);
    if (settings->incremental) {
        if (incremental_add(settings, false, &change))
            kafka_request_answer(settings->request, &kafka_incremental_alter_configs_response_codec,
                                 &change);
    } else if (plain_add(settings, false, &plain)) {
        kafka_request_answer(settings->request, &kafka_alter_configs_response_codec, &plain);
    }
}
