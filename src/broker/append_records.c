// Validates the records of a batch against their topic's rules and against the batch header.
// SPDX-License-Identifier: Apache-2.0
#include <stdlib.h>

#include "broker/state.h"

#define ERRORS_MIN 8u
#define ERRORS_MAX 65536u /* errors listed per batch; the rest are only counted */

/* Upper bounds on a producer's batching time and clock skew. A header that exceeds them is not
 * trusted. */
#define SPAN_MAX_MS  3600000
#define AHEAD_MAX_MS 60000

void broker_append_rules(struct core *core, const struct broker_append *append,
                         struct broker_record_rules *out)
{
    const struct broker_topic_config *config = append->topic->config;
    *out = (struct broker_record_rules){
        .now_ms = core_wall_ms(core),
        .before_max_ms = config->message_timestamp_before_max_ms,
        .after_max_ms = config->message_timestamp_after_max_ms,
        .want_keys = broker_topic_version_of(append->topic)->settings->log.compact,
        .want_times = !append->store.append_time,
    };
}

/* Whether the timestamp is within the topic's allowed range. -1 (no timestamp) always is. */
static bool is_timely(const struct broker_record_rules *rules, int64_t timestamp_ms)
{
    int64_t age_ms;
    if (timestamp_ms == -1)
        return true;
    if (__builtin_sub_overflow(rules->now_ms, timestamp_ms, &age_ms))
        return false;
    return age_ms <= rules->before_max_ms && -age_ms <= rules->after_max_ms;
}

bool broker_append_is_plausible(const struct broker_record_rules *rules,
                                const struct batch_header *header)
{
    int64_t base_ms = header->base_timestamp_ms;
    int64_t max_ms = header->max_timestamp_ms;
    if (!rules->want_times)
        return true;
    if (base_ms <= 0 || max_ms < base_ms || (header->record_count == 1 && max_ms != base_ms))
        return false;
    if (header->record_count > 1 && rules->before_max_ms < INT64_MAX)
        return false; /* the header does not give the oldest timestamp */
    return max_ms - base_ms <= SPAN_MAX_MS && max_ms - AHEAD_MAX_MS <= rules->now_ms &&
           is_timely(rules, base_ms) && is_timely(rules, max_ms);
}

bool broker_append_max_time(const struct broker_record_rules *rules,
                            const struct batch_header *header, const struct batch_deltas *deltas,
                            int64_t *out_ms)
{
    int64_t min_ms, max_ms;
    *out_ms = header->max_timestamp_ms;
    if (!rules->want_times)
        return true;
    if (__builtin_add_overflow(header->base_timestamp_ms, deltas->min_ms, &min_ms) ||
        __builtin_add_overflow(header->base_timestamp_ms, deltas->max_ms, &max_ms))
        return false;
    *out_ms = MAX(max_ms, -1);
    return is_timely(rules, min_ms) && is_timely(rules, max_ms);
}

void broker_append_set_max_time(struct broker_append *append, int64_t max_ms)
{
    struct batch_header *header = &append->store.header;
    if (header->max_timestamp_ms == max_ms)
        return;
    header->max_timestamp_ms = max_ms;
    uint8_t *bytes = append->batch.buf->data + append->batch.offset;
    batch_set_max_timestamp(bytes, header->size, max_ms);
}

static enum err errors_add(struct broker_record_errors **faults,
                           const struct broker_record_error *error)
{
    struct broker_record_errors *list = *faults;
    size_t count = list ? list->count : 0;
    size_t capacity = list ? list->capacity : 0;
    if (count == capacity && count < ERRORS_MAX) {
        capacity = capacity ? capacity * 2 : ERRORS_MIN;
        list = realloc(list, sizeof(*list) + capacity * sizeof(list->list[0]));
        if (!list)
            return ERR_NO_MEMORY;
        if (!*faults)
            list->count = list->total = 0;
        list->capacity = capacity;
        *faults = list;
    }
    list->total++;
    if (count < capacity)
        list->list[list->count++] = *error;
    return ERR_OK;
}

void broker_append_error_text(const struct broker_record_error *error, struct diag *out)
{
    if (error->is_keyless)
        diag_set(out, "records of a compacted topic need a key");
    else
        diag_set(out,
                 "timestamp %lld is outside the range allowed by message.timestamp.before.max.ms "
                 "and message.timestamp.after.max.ms",
                 (long long)error->timestamp_ms);
}

/* Builds the partition-level error message, which accompanies the per-record errors. */
static void errors_diag(const struct broker_record_errors *faults, struct diag *out)
{
    struct diag first;
    broker_append_error_text(&faults->list[0], &first);
    if (faults->total == 1)
        diag_set(out, "%s", first.text);
    else
        diag_set(out, "%zu records were rejected; first error: %s", faults->total, first.text);
}

enum err broker_append_validate(const struct broker_record_rules *rules,
                                const struct batch_header *header, struct slice records,
                                struct broker_record_result *out, struct diag *diag)
{
    struct record record;
    enum err err, verdict = ERR_OK;
    int64_t max_ms = -1;
    for (int32_t i = 0; (err = record_next(&records, &record)) == ERR_OK; i++) {
        struct broker_record_error error = {.index = i};
        bool has_time = !__builtin_add_overflow(header->base_timestamp_ms,
                                                record.timestamp_delta_ms, &error.timestamp_ms);
        max_ms = MAX(max_ms, error.timestamp_ms);
        error.is_keyless = rules->want_keys && !record.key.data;
        bool is_late = rules->want_times && !(has_time && is_timely(rules, error.timestamp_ms));
        if (!error.is_keyless && !is_late)
            continue;
        if (!error.is_keyless || verdict == ERR_OK)
            verdict = error.is_keyless ? ERR_RECORD_INVALID : ERR_TIMESTAMP;
        err = errors_add(&out->faults, &error);
        if (err != ERR_OK)
            return err;
    }
    if (err != ERR_NOT_FOUND)
        return err;
    out->max_ms = rules->want_times ? max_ms : header->max_timestamp_ms;
    if (verdict != ERR_OK)
        errors_diag(out->faults, diag);
    return verdict;
}
