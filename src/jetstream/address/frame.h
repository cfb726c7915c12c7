// Reads where a JetStream message has to go, from its subject or from the envelope of another node.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/uuid.h"

#define JETSTREAM_FRAME_SIZE_MAX 34
#define JETSTREAM_FRAME_API_ROOT "$JS.API."

/* The values are part of the protocol between nodes. */
enum jetstream_frame_kind {
    JETSTREAM_FRAME_PUBLISH,
    JETSTREAM_FRAME_API,
    JETSTREAM_FRAME_ACK,
    JETSTREAM_FRAME_FLOW,
};

/* The part of a publish in a message trace. The values are part of the protocol between nodes. */
enum jetstream_frame_trace {
    JETSTREAM_FRAME_UNTRACED,
    JETSTREAM_FRAME_TRACED,
    JETSTREAM_FRAME_ONLY,    /* traced, and not to be stored */
    JETSTREAM_FRAME_OUTCOME, /* no publish, but the leader's report on one */
    JETSTREAM_FRAME_OUTCOME_WITHOUT_INTEREST,
};

/* The envelope of a message for a leader. */
struct jetstream_frame {
    enum jetstream_frame_kind kind;
    uint8_t hops;         /* routes that the message has crossed */
    uint16_t wait_ms;     /* how long it may still be held */
    int32_t leader_epoch; /* as the sender knows it */
    struct uuid topic_id; /* zero for the meta leader */
    bool is_reply_at_hub; /* the reply subject has its subscriber at a leaf link's hub */
    enum jetstream_frame_trace trace;
    uint64_t trace_id;
};

struct slice jetstream_frame_write(const struct jetstream_frame *frame,
                                   uint8_t memory[JETSTREAM_FRAME_SIZE_MAX]);
NODISCARD bool jetstream_frame_read(struct slice envelope, struct jetstream_frame *out);

/* The destination of a request, an acknowledgement or a flow control response. */
struct jetstream_frame_names {
    struct slice stream; /* null if there is none */
    bool is_for_meta;    /* the meta leader serves it, even if the stream exists */
    bool is_direct;      /* a direct get */
};

struct jetstream_frame_names jetstream_frame_names(enum jetstream_frame_kind kind,
                                                   struct slice subject);
/* Whether a node may send a message with this subject in this envelope. A publish is never for the
 * meta leader, and a request of the meta leader is never for a stream. */
bool jetstream_frame_suits(const struct jetstream_frame *frame, struct slice subject);
