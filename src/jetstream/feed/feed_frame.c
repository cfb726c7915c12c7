// Writes and reads polls and their answers.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/feed/feed_frame.h"

#include "lib/base/endian.h"
#include "lib/record/form.h"

static void put_u64(struct text *out, uint64_t value)
{
    uint8_t bytes[8];
    be64_put(bytes, value);
    text_add(out, slice_make(bytes, sizeof(bytes)));
}

static void put_flag(struct text *out, bool flag)
{
    text_add(out, slice_make(flag ? "\1" : "", 1));
}

static void put_string(struct text *out, struct slice string)
{
    uint8_t size[4];
    be32_put(size, (uint32_t)string.size);
    text_add(out, slice_make(size, sizeof(size)));
    text_add(out, string);
}

static struct slice take_string(struct form_in *r)
{
    size_t size = (uint32_t)form_take_i32(r);
    const uint8_t *bytes = form_take(r, size);
    return bytes ? slice_make(bytes, size) : SLICE_NULL;
}

static void take_identity(struct form_in *r, char *out)
{
    const uint8_t *bytes = form_take(r, JETSTREAM_IDENTITY_SIZE);
    if (bytes)
        memcpy(out, bytes, JETSTREAM_IDENTITY_SIZE);
}

void jetstream_feed_frame_write_poll(const struct jetstream_feed_poll *poll, struct text *out)
{
    text_add(out, slice_make(poll->identity, sizeof(poll->identity)));
    put_u64(out, poll->next_seq);
    put_u64(out, poll->kept_seq);
    put_u64(out, poll->skipped_seq);
    put_flag(out, poll->is_brief);
    put_string(out, poll->stream);
    put_string(out, poll->source);
}

bool jetstream_feed_frame_read_poll(struct slice bytes, struct jetstream_feed_poll *out)
{
    struct form_in r = {.rest = bytes};
    take_identity(&r, out->identity);
    out->next_seq = (uint64_t)form_take_i64(&r);
    out->kept_seq = (uint64_t)form_take_i64(&r);
    out->skipped_seq = (uint64_t)form_take_i64(&r);
    out->is_brief = form_take_i8(&r) != 0;
    out->stream = take_string(&r);
    out->source = take_string(&r);
    return !r.err;
}

void jetstream_feed_frame_write_head(const struct jetstream_source_start *start, uint64_t lag,
                                     struct text *out)
{
    text_add(out, slice_make(start->identity, sizeof(start->identity)));
    put_flag(out, start->is_restored);
    put_u64(out, start->first_seq);
    put_u64(out, lag);
}

bool jetstream_feed_frame_read_head(struct slice *rest, struct jetstream_source_start *out,
                                    uint64_t *out_lag)
{
    struct form_in r = {.rest = *rest};
    take_identity(&r, out->identity);
    out->is_restored = form_take_i8(&r) != 0;
    out->first_seq = (uint64_t)form_take_i64(&r);
    *out_lag = (uint64_t)form_take_i64(&r);
    *rest = r.rest;
    return !r.err;
}

void jetstream_feed_frame_write_message(uint64_t seq, const struct jetstream_read_result *message,
                                        struct text *out)
{
    put_u64(out, seq);
    put_u64(out, (uint64_t)message->time_ms);
    put_string(out, message->parts.subject);
    put_string(out, message->parts.header);
    put_string(out, message->parts.payload);
}

bool jetstream_feed_frame_read_message(struct slice *rest, uint64_t *out_seq,
                                       struct jetstream_read_result *out)
{
    struct form_in r = {.rest = *rest};
    *out_seq = (uint64_t)form_take_i64(&r);
    *out = (struct jetstream_read_result){.time_ms = form_take_i64(&r)};
    out->parts.subject = take_string(&r);
    out->parts.header = take_string(&r);
    out->parts.payload = take_string(&r);
    *rest = r.rest;
    return !r.err;
}
