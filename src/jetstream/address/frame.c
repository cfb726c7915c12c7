// Parses the subjects of the JetStream API, and the envelope of messages between nodes.
// SPDX-License-Identifier: Apache-2.0
//
// Integers are big-endian. An envelope is:
//   u8 kind, u8 hops, u16 wait in ms, i32 leader epoch, 16 bytes of topic id
// Unless they are all zero, these follow:
//   u8 1 if the reply goes to a hub, u8 part in a trace, u64 id of the trace
// A later release may append more. Release 0.4 ignores the part in a trace, so a message that must
// not be stored has the kind 128, which that release drops.
#include "jetstream/address/frame.h"

#include "lib/base/slice_prefix.h"
#include "lib/base/subject.h"

#define PLAIN_SIZE       24
#define KIND_UNSTORED    128
#define ACK_LONG_TOKENS  11 /* minimum count with a domain and an account before the stream */
#define FLOW_LONG_TOKENS 7
#define DIRECT_GET       "DIRECT.GET."

struct slice jetstream_frame_write(const struct jetstream_frame *frame,
                                   uint8_t memory[JETSTREAM_FRAME_SIZE_MAX])
{
    memory[0] = frame->trace >= JETSTREAM_FRAME_ONLY ? KIND_UNSTORED : (uint8_t)frame->kind;
    memory[1] = frame->hops;
    be16_put(memory + 2, frame->wait_ms);
    be32_put(memory + 4, (uint32_t)frame->leader_epoch);
    memcpy(memory + 8, frame->topic_id.bytes, sizeof(frame->topic_id.bytes));
    if (!frame->is_reply_at_hub && !frame->trace)
        return slice_make(memory, PLAIN_SIZE);
    memory[24] = frame->is_reply_at_hub;
    memory[25] = (uint8_t)frame->trace;
    be64_put(memory + 26, frame->trace_id);
    return slice_make(memory, JETSTREAM_FRAME_SIZE_MAX);
}

bool jetstream_frame_read(struct slice envelope, struct jetstream_frame *out)
{
    if (envelope.size < PLAIN_SIZE)
        return false;
    bool is_long = envelope.size >= JETSTREAM_FRAME_SIZE_MAX;
    uint8_t kind = envelope.data[0];
    uint8_t is_at_hub = is_long ? envelope.data[24] : 0, trace = is_long ? envelope.data[25] : 0;
    if (is_at_hub > 1 || trace > JETSTREAM_FRAME_OUTCOME_WITHOUT_INTEREST ||
        (trace ? kind != (trace == JETSTREAM_FRAME_TRACED ? JETSTREAM_FRAME_PUBLISH : KIND_UNSTORED)
               : kind > JETSTREAM_FRAME_FLOW))
        return false;
    out->kind = trace ? JETSTREAM_FRAME_PUBLISH : (enum jetstream_frame_kind)kind;
    out->trace = (enum jetstream_frame_trace)trace;
    out->trace_id = is_long ? be64_get(envelope.data + 26) : 0;
    out->is_reply_at_hub = is_at_hub;
    out->hops = envelope.data[1];
    out->wait_ms = be16_get(envelope.data + 2);
    out->leader_epoch = (int32_t)be32_get(envelope.data + 4);
    memcpy(out->topic_id.bytes, envelope.data + 8, sizeof(out->topic_id.bytes));
    return true;
}

/* The first row whose prefix follows "$JS.API." applies. A request without a row is for the meta
 * leader and names no stream. */
static const struct row {
    const char *prefix;
    unsigned stream_at; /* index of the token with the name of the stream */
    bool is_for_meta;
} rows[] = {
    {"CONSUMER.MSG.", 5, false},     {DIRECT_GET, 4, false},
    {"CONSUMER.DURABLE.", 5, false}, {"CONSUMER.LEADER.", 5, true},
    {"CONSUMER.PEER.", 5, true},     {"CONSUMER.", 4, false},
    {"STREAM.MSG.", 5, false},       {"STREAM.LEADER.", 5, true},
    {"STREAM.PEER.", 5, true},       {"STREAM.CREATE.", 4, true},
    {"STREAM.UPDATE.", 4, true},     {"STREAM.DELETE.", 4, true},
    {"STREAM.RESTORE.", 4, true},    {"STREAM.CANCEL_MOVE.", 4, true},
    {"STREAM.", 4, false},
};

static struct slice token_at(struct slice subject, unsigned index)
{
    struct slice token = SLICE_NULL;
    for (unsigned i = 0; i <= index; i++)
        if (!subject_token_next(&subject, &token))
            return SLICE_NULL;
    return token;
}

struct jetstream_frame_names jetstream_frame_names(enum jetstream_frame_kind kind,
                                                   struct slice subject)
{
    const size_t start = strlen(JETSTREAM_FRAME_API_ROOT);
    if (kind != JETSTREAM_FRAME_API) {
        size_t long_count = kind == JETSTREAM_FRAME_ACK ? ACK_LONG_TOKENS : FLOW_LONG_TOKENS;
        unsigned index = subject_token_count(subject) >= long_count ? 4 : 2;
        return (struct jetstream_frame_names){.stream = token_at(subject, index)};
    }
    for (size_t i = 0; i < COUNT_OF(rows); i++) {
        size_t size = strlen(rows[i].prefix);
        if (subject.size < start + size || memcmp(subject.data + start, rows[i].prefix, size) != 0)
            continue;
        struct slice stream = token_at(subject, rows[i].stream_at);
        return (struct jetstream_frame_names){stream, rows[i].is_for_meta || !stream.data,
                                              strcmp(rows[i].prefix, DIRECT_GET) == 0};
    }
    return (struct jetstream_frame_names){.is_for_meta = true};
}

bool jetstream_frame_suits(const struct jetstream_frame *frame, struct slice subject)
{
    bool is_for_stream = !uuid_is_zero(&frame->topic_id);
    if (frame->kind == JETSTREAM_FRAME_PUBLISH)
        return is_for_stream;
    if (subject.size <= strlen(JETSTREAM_FRAME_API_ROOT))
        return false;
    return frame->kind != JETSTREAM_FRAME_API ||
           (slice_has_prefix_text(subject, JETSTREAM_FRAME_API_ROOT) &&
            !(is_for_stream && jetstream_frame_names(frame->kind, subject).is_for_meta));
}
