// Adds and finds the entries of damaged messages.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/index/lost.h"

#define RANGE_ENTRIES_MAX 65536u

enum err jetstream_lost_add(struct jetstream_index *index, uint64_t first_seq, uint64_t next_seq,
                            int64_t time_ms)
{
    struct jetstream_message message = {.seq = first_seq,
                                        .time_ms = time_ms,
                                        .size = jetstream_index_size(0, 0, 0),
                                        .subject = SLICE_LITERAL(JETSTREAM_LOST_SUBJECT)};
    uint64_t tail_seq = next_seq - MIN(next_seq, (uint64_t)RANGE_ENTRIES_MAX);
    enum err err = ERR_OK;
    for (; !err && message.seq < next_seq; message.seq = MAX(message.seq + 1, tail_seq))
        err = jetstream_index_add_always(index, &message);
    return err;
}

bool jetstream_lost_find(const struct jetstream_index *index, struct jetstream_subject *out)
{
    return jetstream_index_subject(index, SLICE_LITERAL(JETSTREAM_LOST_SUBJECT), out);
}

uint64_t jetstream_lost_last(const struct jetstream_index *index)
{
    struct jetstream_subject lost;
    return jetstream_lost_find(index, &lost) ? lost.last_seq : 0;
}

bool jetstream_lost_has(const struct jetstream_index *index, uint64_t seq)
{
    struct jetstream_message message;
    return jetstream_index_get(index, seq, &message) && jetstream_lost_is_subject(message.subject);
}
