// The form in which questions and their answers travel between nodes.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/node/ask.h"

#define JETSTREAM_ASK_FRAME_SIZE_MAX (26 + UINT8_MAX)

/* The envelope of a question, or of a node's answers to it. */
struct jetstream_ask_frame {
    bool is_answer;
    uint64_t id;
    enum jetstream_ask_target target;
    struct uuid topic_id;
    struct slice name;
};

struct slice jetstream_ask_frame_write(const struct jetstream_ask_frame *frame,
                                       uint8_t memory[JETSTREAM_ASK_FRAME_SIZE_MAX]);
NODISCARD bool jetstream_ask_frame_read(struct slice envelope, struct jetstream_ask_frame *out);
/* Appends one answer to the payload of a node's answers. */
void jetstream_ask_frame_add_answer(struct text *out, enum err err, struct slice text);
/* Removes the first answer from *rest, and sets out->err and out->text. Returns false at the end,
 * or if the rest is malformed. */
bool jetstream_ask_frame_next_answer(struct slice *rest, struct jetstream_answer *out);
