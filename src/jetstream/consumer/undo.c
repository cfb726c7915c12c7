// Logs the steps in which a consumer passes removals that are not durable, and undoes them.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/consumer/undo.h"

#include "jetstream/consumer/consumer_state.h"
#include "jetstream/index/memory.h"

#define CAPACITY_MIN ((size_t)4)

struct jetstream_undo_step {
    struct jetstream_undo_mark mark; /* ascends with the steps */
    uint64_t next_seq;               /* these two are the position before the step */
    uint64_t heads_until;
    struct jetstream_unacked_message dropped; /* all zeros if messages were only skipped */
};

void jetstream_undo_attach(struct jetstream_consumer *consumer,
                           const struct jetstream_undo_removals *removals)
{
    consumer->undo.removals = removals;
}

void jetstream_undo_clear(struct jetstream_consumer *consumer)
{
    struct jetstream_undo *undo = &consumer->undo;
    jetstream_memory_resize(consumer->budget, undo->steps, undo->capacity * sizeof(*undo->steps),
                            0);
    *undo = (struct jetstream_undo){.removals = undo->removals, .needed = undo->needed};
}

static size_t count_covered(const struct jetstream_undo *undo, struct jetstream_undo_mark stored)
{
    size_t count = 0;
    while (count < undo->count && jetstream_undo_covers(stored, undo->steps[count].mark))
        count++;
    return count;
}

void jetstream_undo_trim(struct jetstream_consumer *consumer)
{
    struct jetstream_undo *undo = &consumer->undo;
    size_t count = undo->count > 0 ? count_covered(undo, undo->removals->stored) : 0;
    if (count == 0)
        return;
    undo->count -= count;
    memmove(undo->steps, undo->steps + count, undo->count * sizeof(*undo->steps));
    if (undo->count == 0)
        jetstream_undo_clear(consumer);
}

/* Returns NULL if out of memory. The step then cannot be undone, but still delays the record. */
static struct jetstream_undo_step *step_add(struct jetstream_consumer *consumer, uint64_t next_seq)
{
    struct jetstream_undo *undo = &consumer->undo;
    undo->needed = undo->removals->latest;
    if (undo->count == undo->capacity)
        jetstream_undo_trim(consumer);
    if (undo->count == undo->capacity) {
        size_t capacity = MAX(undo->capacity * 2, CAPACITY_MIN);
        struct jetstream_undo_step *steps =
            jetstream_memory_resize(consumer->budget, undo->steps, undo->capacity * sizeof(*steps),
                                    capacity * sizeof(*steps));
        if (!steps)
            return NULL;
        undo->steps = steps;
        undo->capacity = capacity;
    }
    undo->steps[undo->count] = (struct jetstream_undo_step){
        .mark = undo->needed, .next_seq = next_seq, .heads_until = consumer->heads.until};
    return &undo->steps[undo->count++];
}

static bool may_return(const struct jetstream_undo *undo, uint64_t first_seq, uint64_t end_seq)
{
    const struct jetstream_undo_removals *removals = undo->removals;
    return removals && MAX(first_seq, removals->first_seq) < MIN(end_seq, removals->end_seq) &&
           !jetstream_undo_covers(removals->stored, removals->latest);
}

void jetstream_undo_skipping(struct jetstream_consumer *consumer, uint64_t end_seq)
{
    const struct jetstream_undo *undo = &consumer->undo;
    if (!may_return(undo, consumer->next_seq, end_seq))
        return;
    bool is_logged = undo->count > 0 && jetstream_undo_covers(undo->steps[undo->count - 1].mark,
                                                              undo->removals->latest);
    if (!is_logged)
        (void)step_add(consumer, consumer->next_seq);
}

void jetstream_undo_dropping(struct jetstream_consumer *consumer,
                             const struct jetstream_unacked_message *message)
{
    if (!may_return(&consumer->undo, message->seq, message->seq + 1))
        return;
    struct jetstream_undo_step *step = step_add(consumer, consumer->next_seq);
    if (step)
        step->dropped = *message;
}

void jetstream_undo_created(struct jetstream_consumer *consumer)
{
    const struct jetstream_consumer_config *config = consumer->config;
    uint64_t wanted_seq = consumer->next_seq;
    if (config->deliver == JETSTREAM_DELIVER_BY_START_SEQUENCE)
        wanted_seq = MAX(config->start_seq, UINT64_C(1));
    else if (config->deliver == JETSTREAM_DELIVER_ALL ||
             config->deliver == JETSTREAM_DELIVER_LAST_PER_SUBJECT)
        wanted_seq = 1;
    if (may_return(&consumer->undo, wanted_seq, jetstream_consumer_next_seq(consumer)))
        (void)step_add(consumer, wanted_seq);
}

struct jetstream_undo_mark jetstream_undo_needed(const struct jetstream_consumer *consumer)
{
    return consumer->undo.needed;
}

void jetstream_undo_apply(struct jetstream_consumer *consumer, struct jetstream_undo_mark kept)
{
    const struct jetstream_undo *undo = &consumer->undo;
    struct jetstream_position *floor = &consumer->ack_floor;
    size_t first = count_covered(undo, kept);
    if (first == undo->count)
        return;
    jetstream_consumer_forget_after(consumer, undo->steps[first].next_seq - 1);
    consumer->heads.until = undo->steps[first].heads_until;
    consumer->unacked.is_loading = true;
    for (size_t i = first; i < undo->count; i++) {
        const struct jetstream_unacked_message *message = &undo->steps[i].dropped;
        if (message->count == 0 || message->seq >= consumer->next_seq ||
            message->consumer_seq > consumer->delivered.consumer_seq)
            continue;
        if (jetstream_unacked_restore(&consumer->unacked, message, false) != ERR_OK)
            break;
        floor->stream_seq = MIN(floor->stream_seq, message->seq - 1);
        floor->consumer_seq = MIN(floor->consumer_seq, message->consumer_seq - 1);
    }
    jetstream_unacked_reorder(&consumer->unacked);
    jetstream_undo_clear(consumer);
}
