// Stores the time of a stream's last message in a record, and reads it from there.
// SPDX-License-Identifier: Apache-2.0
//
// The state of the record is the sequence u64 and the time i64 (ms), in big-endian order. An index
// that is built from the log knows only the messages that the log still has.
#include "jetstream/lifecycle/last_time.h"

#include "lib/base/endian.h"

#define NAME       SLICE_LITERAL(JETSTREAM_LAST_TIME_RECORD)
#define STATE_SIZE 16

void jetstream_last_time_store(struct jetstream_stream *stream, uint64_t seq, int64_t time_ms,
                               jetstream_state_done_fn done, void *arg)
{
    uint8_t state[STATE_SIZE];
    be64_put(state, seq);
    be64_put(state + sizeof(seq), (uint64_t)time_ms);
    const struct jetstream_state_record record = {.name = NAME,
                                                  .config = SLICE_LITERAL("{}"),
                                                  .state = slice_make(state, sizeof(state)),
                                                  .is_for_opening = true};
    jetstream_state_store_put(stream, &record, done, arg);
}

int64_t jetstream_last_time_ms(const struct jetstream_stream *stream,
                               const struct jetstream_index_state *state)
{
    struct slice stored = jetstream_state_store_get(stream, NAME);
    return stored.size == STATE_SIZE && be64_get(stored.data) == state->last_seq
               ? (int64_t)be64_get(stored.data + sizeof(uint64_t))
               : state->last_ms;
}

static void erased(void *arg, enum err err)
{
}

void jetstream_last_time_erase(struct jetstream_stream *stream)
{
    if (!jetstream_state_store_has(stream, NAME))
        return;
    jetstream_state_store_put(stream, &(struct jetstream_state_record){.name = NAME}, erased, NULL);
    jetstream_state_store_drop_one(stream, NAME);
}
