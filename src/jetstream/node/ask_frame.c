// Encodes and decodes questions and their answers.
// SPDX-License-Identifier: Apache-2.0
//
// Integers are big-endian. An envelope is:
//   u8 (0: question, 1: answers), u64 id, u8 target, 16 bytes of topic id, the responder's name
// The payload of a question is its body. The payload of answers has, for each answer:
//   u8 size of the error's name, u32 size of the text, the name (such as "OK"), the text
#include "jetstream/node/ask_frame.h"

#define HEAD_SIZE        26
#define ANSWER_HEAD_SIZE 5

struct slice jetstream_ask_frame_write(const struct jetstream_ask_frame *frame,
                                       uint8_t memory[JETSTREAM_ASK_FRAME_SIZE_MAX])
{
    CHECK(frame->name.size <= UINT8_MAX);
    memory[0] = frame->is_answer;
    be64_put(memory + 1, frame->id);
    memory[9] = (uint8_t)frame->target;
    memcpy(memory + 10, frame->topic_id.bytes, sizeof(frame->topic_id.bytes));
    return slice_make(memory, (size_t)(slice_put(memory + HEAD_SIZE, frame->name) - memory));
}

bool jetstream_ask_frame_read(struct slice envelope, struct jetstream_ask_frame *out)
{
    if (envelope.size < HEAD_SIZE || envelope.size > JETSTREAM_ASK_FRAME_SIZE_MAX ||
        envelope.data[0] > 1 || envelope.data[9] > JETSTREAM_ASK_HOMES)
        return false;
    *out = (struct jetstream_ask_frame){
        .is_answer = envelope.data[0],
        .id = be64_get(envelope.data + 1),
        .target = (enum jetstream_ask_target)envelope.data[9],
        .name = slice_make(envelope.data + HEAD_SIZE, envelope.size - HEAD_SIZE),
    };
    memcpy(out->topic_id.bytes, envelope.data + 10, sizeof(out->topic_id.bytes));
    return true;
}

void jetstream_ask_frame_add_answer(struct text *out, enum err err, struct slice text)
{
    struct slice name = slice_text(err_name(err));
    uint8_t head[ANSWER_HEAD_SIZE] = {(uint8_t)name.size};
    be32_put(head + 1, (uint32_t)text.size);
    text_add(out, slice_make(head, sizeof(head)));
    text_add(out, name);
    text_add(out, text);
}

bool jetstream_ask_frame_next_answer(struct slice *rest, struct jetstream_answer *out)
{
    if (rest->size < ANSWER_HEAD_SIZE)
        return false;
    struct slice name = slice_make(rest->data + ANSWER_HEAD_SIZE, rest->data[0]);
    size_t text_size = be32_get(rest->data + 1);
    size_t size = ANSWER_HEAD_SIZE + name.size + text_size;
    if (size > rest->size)
        return false;
    out->err = ERR_UNSUPPORTED; /* an error of a newer release */
    for (enum err err = ERR_OK; err < ERR_COUNT; err++)
        if (slice_equal_text(name, err_name(err)))
            out->err = err;
    out->text = slice_make(name.data + name.size, text_size);
    *rest = slice_make(rest->data + size, rest->size - size);
    return true;
}
