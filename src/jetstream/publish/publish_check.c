// Checks a published message against its header conditions and the stream's limits.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/publish/publish_check.h"

#include <inttypes.h>

#include "jetstream/gocompat/decimal.h"
#include "jetstream/publish/counters.h"
#include "jetstream/publish/schedule.h"
#include "jetstream/retention/limits.h"
#include "jetstream/stream/account.h"
#include "jetstream/stream/find.h"
#include "jetstream/stream/stream.h"
#include "lib/base/subject.h"
#include "lib/wire/nats_headers.h"

#define HEADER_SIZE_MAX 65535

bool jetstream_publish_check_needs_newer_api(struct slice header)
{
    struct slice value;
    int64_t level;
    if (header.size == 0 || !wire_nats_headers_find(header, "Nats-Required-Api-Level", &value))
        return false;
    return !text_parse_i64(value, &level) || level > JETSTREAM_API_LEVEL;
}

/* --- one message ------------------------------------------------------------------------------ */

/* Checks the expected last sequence of the message's subject, or of the subject in the header
 * Nats-Expected-Last-Subject-Sequence-Subject. */
static bool is_last_of_subject(struct jetstream_stream *stream,
                               const struct jetstream_batch_item *item,
                               const struct jetstream_preceding *preceding,
                               struct jetstream_api_error *api_error)
{
    const struct jetstream_publish_headers *headers = &item->headers;
    struct slice name = headers->expected_of.size > 0 ? headers->expected_of : item->subject;
    uint64_t last =
        preceding->has_subject_seq ? preceding->subject_seq : jetstream_find_last(stream, name);
    if (last == headers->expected_subject_seq)
        return true;
    jetstream_api_error_format(api_error, JETSTREAM_ERROR_STREAM_WRONG_LAST_SEQUENCE, "%" PRIu64,
                               last);
    return false;
}

static enum jetstream_error check_increment(const struct jetstream_stream *stream,
                                            const struct jetstream_batch_item *item)
{
    const struct jetstream_publish_headers *headers = &item->headers;
    if (headers->increment.size == 0)
        return JETSTREAM_ERROR_NONE;
    if (!jetstream_decimal_is_valid(headers->increment))
        return JETSTREAM_ERROR_MESSAGE_INCR_INVALID;
    if (!stream->config->allow_counter)
        return JETSTREAM_ERROR_MESSAGE_INCR_DISABLED;
    if (item->payload_size > 0)
        return JETSTREAM_ERROR_MESSAGE_INCR_PAYLOAD;
    bool has_conditions = headers->rollup.size > 0 || headers->expected_stream.size > 0 ||
                          headers->expected_id.size > 0 || headers->expected_of.size > 0 ||
                          headers->has_expected_seq || headers->has_expected_subject_seq;
    return has_conditions ? JETSTREAM_ERROR_MESSAGE_INCR_INVALID : JETSTREAM_ERROR_NONE;
}

/* The header checks that do not depend on other messages. */
static enum jetstream_error check_standalone(const struct jetstream_stream *stream,
                                             const struct jetstream_batch_item *item)
{
    const struct jetstream_publish_headers *headers = &item->headers;
    const struct jetstream_stream_config *config = stream->config;
    enum jetstream_error error = check_increment(stream, item);
    if (error != JETSTREAM_ERROR_NONE)
        return error;
    if (headers->expected_stream.size > 0 && !slice_equal(headers->expected_stream, config->name))
        return JETSTREAM_ERROR_STREAM_NOT_MATCH;
    return headers->ttl_s != 0 && !headers->is_ttl_invalid && !config->allow_ttl
               ? JETSTREAM_ERROR_MESSAGE_TTL_DISABLED
               : JETSTREAM_ERROR_NONE;
}

/* Like check_standalone(), with the additional checks for a message of a batch. */
static enum jetstream_error check_batched(const struct jetstream_stream *stream,
                                          const struct jetstream_batch_item *item)
{
    enum jetstream_error error = check_standalone(stream, item);
    if (error != JETSTREAM_ERROR_NONE)
        return error;
    if (item->headers.is_ttl_invalid)
        return stream->config->allow_ttl ? JETSTREAM_ERROR_MESSAGE_TTL_INVALID
                                         : JETSTREAM_ERROR_MESSAGE_TTL_DISABLED;
    if (item->is_duplicate)
        return JETSTREAM_ERROR_ATOMIC_PUBLISH_CONTAINS_DUPLICATE_MESSAGE;
    if (item->headers.has_source)
        return JETSTREAM_ERROR_MESSAGE_SOURCE_HDR_NOT_ALLOWED;
    return stream->config->allow_counter && item->headers.increment.size == 0
               ? JETSTREAM_ERROR_MESSAGE_INCR_MISSING
               : JETSTREAM_ERROR_NONE;
}

bool jetstream_publish_check_batched(const struct jetstream_stream *stream,
                                     const struct jetstream_batch_item *item,
                                     struct jetstream_api_error *api_error)
{
    enum jetstream_error error = check_batched(stream, item);
    if (error != JETSTREAM_ERROR_NONE)
        jetstream_api_error_set(api_error, error);
    return error == JETSTREAM_ERROR_NONE;
}

/* Checks the header conditions, in the same order as nats-server. */
static bool check_headers(struct jetstream_stream *stream, const struct jetstream_batch_item *item,
                          const struct jetstream_preceding *preceding,
                          struct jetstream_api_error *api_error)
{
    const struct jetstream_publish_headers *headers = &item->headers;
    enum jetstream_error error =
        item->is_fast ? check_batched(stream, item) : check_standalone(stream, item);
    if (error == JETSTREAM_ERROR_ATOMIC_PUBLISH_CONTAINS_DUPLICATE_MESSAGE)
        return true; /* a fast batch skips a duplicate and ignores its other headers */
    if (error != JETSTREAM_ERROR_NONE) {
        jetstream_api_error_set(api_error, error);
        return false;
    }
    if (headers->has_expected_subject_seq &&
        !is_last_of_subject(stream, item, preceding, api_error))
        return false;
    if (!headers->has_expected_subject_seq && headers->expected_of.size > 0) {
        jetstream_api_error_set(api_error,
                                JETSTREAM_ERROR_STREAM_EXPECTED_LAST_SEQ_PER_SUBJECT_INVALID);
        return false;
    }
    uint64_t last_seq = stream->next_seq - 1 + preceding->count;
    if (headers->has_expected_seq && headers->expected_seq != last_seq) {
        jetstream_api_error_format(api_error, JETSTREAM_ERROR_STREAM_WRONG_LAST_SEQUENCE,
                                   "%" PRIu64, last_seq);
        return false;
    }
    error = jetstream_schedule_validate(stream, item);
    if (error == JETSTREAM_ERROR_NONE && headers->has_source)
        error = JETSTREAM_ERROR_MESSAGE_SOURCE_HDR_NOT_ALLOWED;
    if (error != JETSTREAM_ERROR_NONE)
        jetstream_api_error_set(api_error, error);
    return error == JETSTREAM_ERROR_NONE;
}

static bool check_rollup(const struct jetstream_stream *stream,
                         const struct jetstream_publish_headers *headers,
                         struct jetstream_api_error *api_error)
{
    if (headers->rollup.size == 0)
        return true;
    if (!stream->config->allow_rollup || stream->config->deny_purge) {
        jetstream_api_error_format(api_error, JETSTREAM_ERROR_STREAM_ROLLUP_FAILED,
                                   "rollup not permitted");
        return false;
    }
    if (slice_equal_text(headers->rollup, "sub") || slice_equal_text(headers->rollup, "all"))
        return true;
    jetstream_api_error_format(
        api_error, JETSTREAM_ERROR_STREAM_ROLLUP_FAILED, "rollup value invalid: \"%.*s\"",
        (int)MIN(headers->rollup.size, (size_t)99), (const char *)headers->rollup.data);
    return false;
}

static bool check_size(const struct jetstream_stream_config *config,
                       const struct jetstream_batch_item *item,
                       struct jetstream_api_error *api_error)
{
    int64_t size = (int64_t)item->header_size + item->payload_size;
    if (config->max_msg_size >= 0 && size > config->max_msg_size) {
        jetstream_api_error_set(api_error, JETSTREAM_ERROR_STREAM_MESSAGE_EXCEEDS_MAXIMUM);
        return false;
    }
    if (item->header_size > HEADER_SIZE_MAX) {
        jetstream_api_error_set(api_error, JETSTREAM_ERROR_STREAM_HEADER_EXCEEDS_MAXIMUM);
        return false;
    }
    return true;
}

/* Whether the message is the last of a schedule, which it replaces. A full server must store it, or
 * its memory would never become free. */
static bool is_replacement(const struct jetstream_batch_item *item)
{
    struct jetstream_schedule schedule;
    if (!item->is_internal || !item->headers.has_schedule)
        return false;
    jetstream_schedule_read(slice_make(item->content, item->header_size), &schedule);
    return slice_equal_text(schedule.next, "purge");
}

static bool check_room(struct jetstream_stream *stream, const struct jetstream_batch_item *item,
                       const struct jetstream_preceding *preceding,
                       struct jetstream_api_error *api_error)
{
    uint64_t size = preceding->size + item->header_size + item->payload_size;
    uint32_t stored_size =
        jetstream_stream_size(stream, item->subject.size, item->header_size, item->payload_size);
    uint64_t before = preceding->size > 0 ? preceding->size : preceding->staged.bytes;
    if (!budget_admits_write(stream->js->budget) && !is_replacement(item)) {
        jetstream_api_error_set(api_error, JETSTREAM_ERROR_INSUFFICIENT_RESOURCES);
        return false;
    }
    enum jetstream_error error = jetstream_account_claim(stream, size, before + stored_size);
    if (error != JETSTREAM_ERROR_NONE) {
        jetstream_api_error_set(api_error, error);
        return false;
    }
    if (item->headers.is_ttl_invalid) {
        jetstream_api_error_set(api_error, JETSTREAM_ERROR_MESSAGE_TTL_INVALID);
        return false;
    }
    if (preceding->has_room)
        return true;
    const char *why = jetstream_limits_refuse(stream, item->subject, stored_size,
                                              item->headers.rollup.size > 0, &preceding->staged);
    if (why)
        jetstream_api_error_format(api_error, JETSTREAM_ERROR_STREAM_STORE_FAILED, "%s", why);
    return !why;
}

enum jetstream_error jetstream_publish_check_early(const struct jetstream_stream *stream,
                                                   const struct jetstream_batch_item *item)
{
    const struct jetstream_stream_config *config = stream->config;
    uint64_t size = (uint64_t)item->header_size + item->payload_size;
    if (config->sealed)
        return JETSTREAM_ERROR_STREAM_SEALED;
    if (!budget_admits_write(stream->js->budget))
        return JETSTREAM_ERROR_INSUFFICIENT_RESOURCES;
    enum jetstream_error error = jetstream_account_check_room(stream, size);
    if (error != JETSTREAM_ERROR_NONE)
        return error;
    return config->max_msg_size >= 0 && size > (uint64_t)config->max_msg_size
               ? JETSTREAM_ERROR_STREAM_MESSAGE_EXCEEDS_MAXIMUM
               : JETSTREAM_ERROR_NONE;
}

/* A counter stream accepts only increments. */
static bool count(struct jetstream_stream *stream, struct jetstream_batch_item *item,
                  struct jetstream_api_error *api_error)
{
    if (!stream->config->allow_counter)
        return true;
    jetstream_api_error_set(api_error, JETSTREAM_ERROR_MESSAGE_INCR_MISSING);
    return item->headers.increment.size > 0 && jetstream_counters_apply(stream, item, api_error);
}

bool jetstream_publish_check(struct jetstream_stream *stream, struct jetstream_batch_item *item,
                             const struct jetstream_preceding *preceding,
                             struct jetstream_api_error *api_error)
{
    const struct jetstream_publish_headers *headers = &item->headers;
    if (stream->config->sealed) {
        jetstream_api_error_set(api_error, JETSTREAM_ERROR_STREAM_SEALED);
        return false;
    }
    if (!check_size(stream->config, item, api_error) ||
        (item->header_size > 0 && !item->is_internal &&
         !check_headers(stream, item, preceding, api_error)))
        return false;
    if (item->is_duplicate)
        return true;
    if (headers->expected_id.size > 0 && !slice_equal(headers->expected_id, stream->dedup.last)) {
        jetstream_api_error_format(api_error, JETSTREAM_ERROR_STREAM_WRONG_LAST_MSG_ID, "%.*s",
                                   (int)MIN(stream->dedup.last.size, (size_t)200),
                                   (const char *)stream->dedup.last.data);
        return false;
    }
    jetstream_api_error_set(api_error, JETSTREAM_ERROR_INSUFFICIENT_RESOURCES);
    if (headers->has_schedule && !item->is_internal && !jetstream_schedule_complete(item))
        return false;
    return check_rollup(stream, headers, api_error) && count(stream, item, api_error) &&
           check_size(stream->config, item, api_error) &&
           check_room(stream, item, preceding, api_error);
}
