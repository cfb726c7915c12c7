// Checks a published message against its header conditions and the stream's limits.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/check.h"

#include <inttypes.h>

#include "base/subject.h"
#include "jetstream/account.h"
#include "jetstream/counters.h"
#include "jetstream/decimal.h"
#include "jetstream/find.h"
#include "jetstream/limits.h"
#include "jetstream/schedule.h"
#include "jetstream/stream.h"

#define HEADER_SIZE_MAX 65535

/* --- one message ------------------------------------------------------------------------------ */

/* Checks the expected last sequence of the message's subject, or of the subject in the header
 * Nats-Expected-Last-Subject-Sequence-Subject. */
static bool is_last_of_subject(struct jetstream_stream *stream, const struct jetstream_item *item,
                               struct jetstream_fault *fault)
{
    const struct jetstream_asked *asked = &item->asked;
    struct slice name = asked->expected_of.size > 0 ? asked->expected_of : item->subject;
    uint64_t last = jetstream_find_last(stream, name);
    if (last == asked->expected_subject_seq)
        return true;
    jetstream_fault_format(fault, JETSTREAM_ERROR_STREAM_WRONG_LAST_SEQUENCE, "%" PRIu64, last);
    return false;
}

static enum jetstream_error refuse_increment(const struct jetstream_stream *stream,
                                             const struct jetstream_item *item)
{
    const struct jetstream_asked *asked = &item->asked;
    if (asked->increment.size == 0)
        return JETSTREAM_ERROR_NONE;
    if (!jetstream_decimal_is_valid(asked->increment))
        return JETSTREAM_ERROR_MESSAGE_INCR_INVALID;
    if (!stream->config->allow_counter)
        return JETSTREAM_ERROR_MESSAGE_INCR_DISABLED;
    if (item->payload_size > 0)
        return JETSTREAM_ERROR_MESSAGE_INCR_PAYLOAD;
    bool asks_more = asked->rollup.size > 0 || asked->expected_stream.size > 0 ||
                     asked->expected_id.size > 0 || asked->expected_of.size > 0 ||
                     asked->has_expected_seq || asked->has_expected_subject_seq;
    return asks_more ? JETSTREAM_ERROR_MESSAGE_INCR_INVALID : JETSTREAM_ERROR_NONE;
}

/* The header checks that do not depend on other messages. */
static enum jetstream_error refuse_alone(const struct jetstream_stream *stream,
                                         const struct jetstream_item *item)
{
    const struct jetstream_asked *asked = &item->asked;
    const struct jetstream_stream_config *config = stream->config;
    enum jetstream_error error = refuse_increment(stream, item);
    if (error != JETSTREAM_ERROR_NONE)
        return error;
    if (asked->expected_stream.size > 0 && !slice_equal(asked->expected_stream, config->name))
        return JETSTREAM_ERROR_STREAM_NOT_MATCH;
    return asked->ttl_s != 0 && !asked->is_ttl_invalid && !config->allow_ttl
               ? JETSTREAM_ERROR_MESSAGE_TTL_DISABLED
               : JETSTREAM_ERROR_NONE;
}

/* Like refuse_alone(), with the additional checks for a message of a batch. */
static enum jetstream_error refuse_batched(const struct jetstream_stream *stream,
                                           const struct jetstream_item *item)
{
    enum jetstream_error error = refuse_alone(stream, item);
    if (error != JETSTREAM_ERROR_NONE)
        return error;
    if (item->asked.is_ttl_invalid)
        return stream->config->allow_ttl ? JETSTREAM_ERROR_MESSAGE_TTL_INVALID
                                         : JETSTREAM_ERROR_MESSAGE_TTL_DISABLED;
    if (item->asked.id.size > 0 && jetstream_repeats_find(&stream->repeats, item->asked.id) > 0)
        return JETSTREAM_ERROR_ATOMIC_PUBLISH_CONTAINS_DUPLICATE_MESSAGE;
    if (item->asked.has_source)
        return JETSTREAM_ERROR_MESSAGE_SOURCE_HDR_NOT_ALLOWED;
    return stream->config->allow_counter && item->asked.increment.size == 0
               ? JETSTREAM_ERROR_MESSAGE_INCR_MISSING
               : JETSTREAM_ERROR_NONE;
}

bool jetstream_check_batched(const struct jetstream_stream *stream,
                             const struct jetstream_item *item, struct jetstream_fault *fault)
{
    enum jetstream_error error = refuse_batched(stream, item);
    if (error != JETSTREAM_ERROR_NONE)
        jetstream_fault_set(fault, error);
    return error == JETSTREAM_ERROR_NONE;
}

/* Checks the header conditions, in the same order as nats-server. */
static bool are_headers_fine(struct jetstream_stream *stream, const struct jetstream_item *item,
                             const struct jetstream_staged *staged, struct jetstream_fault *fault)
{
    const struct jetstream_asked *asked = &item->asked;
    enum jetstream_error error =
        item->is_fast ? refuse_batched(stream, item) : refuse_alone(stream, item);
    if (error == JETSTREAM_ERROR_ATOMIC_PUBLISH_CONTAINS_DUPLICATE_MESSAGE)
        return true; /* a fast batch skips a duplicate and ignores its other headers */
    if (error != JETSTREAM_ERROR_NONE) {
        jetstream_fault_set(fault, error);
        return false;
    }
    if (asked->has_expected_subject_seq && !is_last_of_subject(stream, item, fault))
        return false;
    if (!asked->has_expected_subject_seq && asked->expected_of.size > 0) {
        jetstream_fault_set(fault, JETSTREAM_ERROR_STREAM_EXPECTED_LAST_SEQ_PER_SUBJECT_INVALID);
        return false;
    }
    uint64_t last_seq = stream->next_seq - 1 + staged->messages;
    if (asked->has_expected_seq && asked->expected_seq != last_seq) {
        jetstream_fault_format(fault, JETSTREAM_ERROR_STREAM_WRONG_LAST_SEQUENCE, "%" PRIu64,
                               last_seq);
        return false;
    }
    error = jetstream_schedule_refuse(stream, item);
    if (error == JETSTREAM_ERROR_NONE && asked->has_source)
        error = JETSTREAM_ERROR_MESSAGE_SOURCE_HDR_NOT_ALLOWED;
    if (error != JETSTREAM_ERROR_NONE)
        jetstream_fault_set(fault, error);
    return error == JETSTREAM_ERROR_NONE;
}

static bool is_rollup_fine(const struct jetstream_stream *stream,
                           const struct jetstream_asked *asked, struct jetstream_fault *fault)
{
    if (asked->rollup.size == 0)
        return true;
    if (!stream->config->allow_rollup || stream->config->deny_purge) {
        jetstream_fault_format(fault, JETSTREAM_ERROR_STREAM_ROLLUP_FAILED, "rollup not permitted");
        return false;
    }
    if (slice_equal_text(asked->rollup, "sub") || slice_equal_text(asked->rollup, "all"))
        return true;
    jetstream_fault_format(
        fault, JETSTREAM_ERROR_STREAM_ROLLUP_FAILED, "rollup value invalid: \"%.*s\"",
        (int)MIN(asked->rollup.size, (size_t)99), (const char *)asked->rollup.data);
    return false;
}

static bool is_size_fine(const struct jetstream_stream_config *config,
                         const struct jetstream_item *item, struct jetstream_fault *fault)
{
    int64_t size = (int64_t)item->header_size + item->payload_size;
    if (config->max_msg_size >= 0 && size > config->max_msg_size) {
        jetstream_fault_set(fault, JETSTREAM_ERROR_STREAM_MESSAGE_EXCEEDS_MAXIMUM);
        return false;
    }
    if (item->header_size > HEADER_SIZE_MAX) {
        jetstream_fault_set(fault, JETSTREAM_ERROR_STREAM_HEADER_EXCEEDS_MAXIMUM);
        return false;
    }
    return true;
}

static bool is_there_room(const struct jetstream_stream *stream, const struct jetstream_item *item,
                          const struct jetstream_staged *staged, struct jetstream_fault *fault)
{
    int64_t size = (int64_t)item->header_size + item->payload_size;
    if (!budget_admits(stream->js->budget)) {
        jetstream_fault_set(fault, JETSTREAM_ERROR_INSUFFICIENT_RESOURCES);
        return false;
    }
    if (!jetstream_account_has_room(stream, (uint64_t)size)) {
        jetstream_fault_set(fault, JETSTREAM_ERROR_ACCOUNT_RESOURCES_EXCEEDED);
        return false;
    }
    if (item->asked.is_ttl_invalid) {
        jetstream_fault_set(fault, JETSTREAM_ERROR_MESSAGE_TTL_INVALID);
        return false;
    }
    if (!jetstream_limits_may_refuse(stream->config)) /* avoids computing the size */
        return true;
    const char *why = jetstream_limits_refuse(
        stream, item->subject,
        jetstream_stream_size(stream, item->subject.size, item->header_size, item->payload_size),
        item->asked.rollup.size > 0, staged);
    if (why)
        jetstream_fault_format(fault, JETSTREAM_ERROR_STREAM_STORE_FAILED, "%s", why);
    return !why;
}

enum jetstream_error jetstream_check_early(const struct jetstream_stream *stream,
                                           const struct jetstream_item *item)
{
    const struct jetstream_stream_config *config = stream->config;
    uint64_t size = (uint64_t)item->header_size + item->payload_size;
    if (config->sealed)
        return JETSTREAM_ERROR_STREAM_SEALED;
    if (!budget_admits(stream->js->budget))
        return JETSTREAM_ERROR_INSUFFICIENT_RESOURCES;
    if (!jetstream_account_has_room(stream, size))
        return JETSTREAM_ERROR_ACCOUNT_RESOURCES_EXCEEDED;
    return config->max_msg_size >= 0 && size > (uint64_t)config->max_msg_size
               ? JETSTREAM_ERROR_STREAM_MESSAGE_EXCEEDS_MAXIMUM
               : JETSTREAM_ERROR_NONE;
}

/* A counter stream accepts only increments. */
static bool count(struct jetstream_stream *stream, struct jetstream_item *item,
                  struct jetstream_fault *fault)
{
    if (!stream->config->allow_counter)
        return true;
    jetstream_fault_set(fault, JETSTREAM_ERROR_MESSAGE_INCR_MISSING);
    return item->asked.increment.size > 0 && jetstream_counters_apply(stream, item, fault);
}

bool jetstream_check(struct jetstream_stream *stream, struct jetstream_item *item,
                     const struct jetstream_staged *staged, struct jetstream_fault *fault)
{
    const struct jetstream_asked *asked = &item->asked;
    if (stream->config->sealed) {
        jetstream_fault_set(fault, JETSTREAM_ERROR_STREAM_SEALED);
        return false;
    }
    if (!is_size_fine(stream->config, item, fault) ||
        (item->header_size > 0 && !item->is_own && !are_headers_fine(stream, item, staged, fault)))
        return false;
    if (asked->id.size > 0) {
        item->seq = jetstream_repeats_find(&stream->repeats, asked->id);
        item->is_repeat = item->seq > 0;
    }
    if (item->is_repeat)
        return true;
    if (asked->expected_id.size > 0 && !slice_equal(asked->expected_id, stream->repeats.last)) {
        jetstream_fault_format(fault, JETSTREAM_ERROR_STREAM_WRONG_LAST_MSG_ID, "%.*s",
                               (int)MIN(stream->repeats.last.size, (size_t)200),
                               (const char *)stream->repeats.last.data);
        return false;
    }
    jetstream_fault_set(fault, JETSTREAM_ERROR_INSUFFICIENT_RESOURCES);
    if (asked->has_schedule && !item->is_own && !jetstream_schedule_complete(item))
        return false;
    return is_rollup_fine(stream, asked, fault) && count(stream, item, fault) &&
           is_size_fine(stream->config, item, fault) && is_there_room(stream, item, staged, fault);
}
