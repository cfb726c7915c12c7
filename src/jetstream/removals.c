// Stores removals as records in __jetstream, next to the records of the stream's consumers.
// SPDX-License-Identifier: Apache-2.0
//
// Record n of a stream is named "*removed n". Its state lists the offsets, each as a zigzag varint
// of the difference from the previous one.
#include "jetstream/removals.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/varint.h"
#include "jetstream/checkpoint_state.h"
#include "jetstream/memo.h"

#define NAME    "*removed "
#define AT_ONCE ((size_t)500000) /* offsets per record */

struct telling {
    size_t left;
    enum err err;
    jetstream_limits_done_fn done;
    void *arg;
};

struct name {
    char text[32];
};

static struct slice name_of(uint32_t number, struct name *out)
{
    (void)snprintf(out->text, sizeof(out->text), NAME "%u", (unsigned)number);
    return slice_text(out->text);
}

static void told(void *arg, enum err err)
{
    struct telling *telling = arg;
    if (err && !telling->err)
        telling->err = err;
    if (--telling->left > 0)
        return;
    telling->done(telling->arg, telling->err);
    free(telling);
}

/* Writes the next record. Offsets that the checkpoint does not cover are omitted. */
static void tell_some(struct jetstream_stream *stream, const int64_t *offsets, size_t count,
                      struct telling *telling)
{
    struct jetstream_checkpoint *checkpoint = stream->checkpoint;
    uint64_t end = MAX(checkpoint->seq, checkpoint->is_busy ? checkpoint->cut_seq : 0);
    struct text state;
    int64_t last = 0;
    text_init(&state);
    for (size_t i = 0; i < count; i++) {
        uint8_t bytes[VARINT_U64_SIZE_MAX];
        if ((uint64_t)offsets[i] + 1 >= end)
            continue;
        text_add(&state, slice_make(bytes, varint_i64_put(bytes, offsets[i] - last)));
        last = offsets[i];
    }
    struct name name;
    struct jetstream_memo_record record = {.name = name_of(checkpoint->removals_next, &name),
                                           .config = SLICE_LITERAL("{}"),
                                           .state = slice_make(state.data, state.size)};
    telling->left++;
    if (state.failed) {
        told(telling, ERR_NO_MEMORY);
    } else if (state.size == 0) {
        told(telling, ERR_OK);
    } else {
        checkpoint->removals_next++;
        jetstream_memo_put(stream, &record, told, telling);
    }
    text_deinit(&state);
}

void jetstream_removals_tell(struct jetstream_stream *stream, const int64_t *offsets, size_t count,
                             jetstream_limits_done_fn done, void *arg)
{
    const struct jetstream_checkpoint *checkpoint = stream->checkpoint;
    if (count == 0 || !checkpoint || (checkpoint->seq == 0 && !checkpoint->is_busy)) {
        done(arg, ERR_OK);
        return;
    }
    struct telling *telling = calloc(1, sizeof(*telling));
    if (!telling) {
        done(arg, ERR_NO_MEMORY);
        return;
    }
    *telling = (struct telling){.left = 1, .done = done, .arg = arg};
    for (size_t at = 0; at < count; at += AT_ONCE)
        tell_some(stream, offsets + at, MIN(count - at, AT_ONCE), telling);
    told(telling, ERR_OK);
}

void jetstream_removals_apply(struct jetstream_stream *stream)
{
    struct jetstream_checkpoint *checkpoint = stream->checkpoint;
    struct name name;
    struct slice state;
    uint32_t number = checkpoint->removals_first;
    for (; (state = jetstream_memo_state(stream, name_of(number, &name))).data; number++) {
        int64_t offset = 0;
        while (state.size > 0) {
            int64_t distance;
            size_t size = varint_i64_get(state.data, state.size, &distance);
            if (size == 0)
                break;
            state = slice_make(state.data + size, state.size - size);
            offset += distance;
            if (!jetstream_limits_remove(stream, (uint64_t)offset + 1))
                jetstream_limits_tell(stream, (uint64_t)offset + 1);
        }
    }
    checkpoint->removals_next = number;
}

static void erased(void *arg, enum err err)
{
}

static void forget(struct jetstream_stream *stream, struct slice name)
{
    struct jetstream_memo_record record = {.name = name};
    jetstream_memo_put(stream, &record, erased, NULL);
}

void jetstream_removals_judge(struct jetstream_stream *stream, struct slice name)
{
    const struct jetstream_checkpoint *checkpoint = stream->checkpoint;
    size_t head = strlen(NAME);
    uint64_t number;
    if (name.size <= head || memcmp(name.data, NAME, head) != 0 ||
        !text_parse_u64(slice_make(name.data + head, name.size - head), &number))
        return;
    if (!checkpoint || (uint32_t)number - checkpoint->removals_first >=
                           checkpoint->removals_next - checkpoint->removals_first)
        forget(stream, name);
}

void jetstream_removals_forget(struct jetstream_stream *stream, uint32_t before)
{
    struct jetstream_checkpoint *checkpoint = stream->checkpoint;
    struct name name;
    for (; checkpoint->removals_first != before; checkpoint->removals_first++)
        forget(stream, name_of(checkpoint->removals_first, &name));
}
