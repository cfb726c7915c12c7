// Finds a consumer's start position and the next message for a first delivery.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/consumer/consumer_state.h"
#include "jetstream/gocompat/time.h"

/* --- the next message --- */

uint64_t jetstream_consumer_first_new(struct jetstream_consumer *consumer)
{
    struct jetstream_heads *heads = &consumer->heads;
    if (heads->until > 0) {
        while (heads->at < heads->count && (heads->seqs[heads->at] & JETSTREAM_HEAD_GONE))
            heads->at++;
        if (heads->at < heads->count)
            return heads->seqs[heads->at];
        jetstream_undo_skipping(consumer, heads->until + 1);
        consumer->next_seq = MAX(consumer->next_seq, heads->until + 1);
        jetstream_consumer_heads_free(consumer);
    }
    return jetstream_filter_next(consumer->filter, consumer->next_seq);
}

void jetstream_consumer_advance(struct jetstream_consumer *consumer, uint64_t seq)
{
    if (consumer->heads.until > 0)
        jetstream_consumer_heads_remove(consumer, seq);
    if (seq > consumer->next_seq)
        jetstream_undo_skipping(consumer, seq);
    jetstream_filter_run_advance(&consumer->run, seq);
    consumer->next_seq = seq + 1;
}

void jetstream_consumer_rewind(struct jetstream_consumer *consumer, uint64_t seq)
{
    jetstream_consumer_heads_put_back(consumer, seq);
    consumer->next_seq = seq;
}

uint64_t jetstream_consumer_next_seq(const struct jetstream_consumer *consumer)
{
    return MAX(consumer->next_seq, consumer->heads.until + 1);
}

uint64_t jetstream_consumer_floor_seq(const struct jetstream_consumer *consumer)
{
    return consumer->ack_floor.stream_seq;
}

uint64_t jetstream_consumer_pending(struct jetstream_consumer *consumer)
{
    return consumer->heads.left +
           jetstream_filter_count(consumer->filter, jetstream_consumer_next_seq(consumer));
}

bool jetstream_consumer_count_some(struct jetstream_consumer *consumer, int64_t now_ns)
{
    if (jetstream_consumer_heads_find_some(consumer) &&
        jetstream_filter_count_some(consumer->filter, jetstream_consumer_next_seq(consumer)))
        return true;
    consumer->active_ns = now_ns;
    return false;
}

/* --- the start position --- */

/* As in nats-server, a start time moves up to the first match, unless that is the last message. */
static uint64_t first_match(const struct jetstream_consumer *consumer, uint64_t seq,
                            const struct jetstream_index_state *state)
{
    uint64_t match = jetstream_filter_next(consumer->filter, seq);
    return match > 0 && match < state->last_seq ? match : seq;
}

static uint64_t first_wanted(const struct jetstream_consumer *consumer,
                             const struct jetstream_index_state *state)
{
    const struct jetstream_consumer_config *config = consumer->config;
    uint64_t seq = 0;
    switch (config->deliver) {
    case JETSTREAM_DELIVER_ALL:
    case JETSTREAM_DELIVER_LAST_PER_SUBJECT:
        return state->first_seq;
    case JETSTREAM_DELIVER_LAST:
        return config->filter_count > 0 ? jetstream_filter_last(consumer->filter, state->last_seq)
                                        : state->last_seq;
    case JETSTREAM_DELIVER_BY_START_SEQUENCE:
        return MIN(config->start_seq, JETSTREAM_HEAD_GONE - 1); /* the largest that is stored */
    case JETSTREAM_DELIVER_BY_START_TIME:
        seq = jetstream_index_at_time(consumer->index,
                                      jetstream_time_start_ms(config->start_time_ns));
        return seq > 0 ? first_match(consumer, seq, state) : state->last_seq + 1;
    case JETSTREAM_DELIVER_NEW:
        break;
    }
    return state->last_seq + 1;
}

static bool needs_heads(const struct jetstream_consumer *consumer,
                        const struct jetstream_index_state *state)
{
    return consumer->config->deliver == JETSTREAM_DELIVER_LAST_PER_SUBJECT &&
           consumer->stream->max_msgs_per_subject != 1 && state->messages > 0;
}

enum err jetstream_consumer_start(struct jetstream_consumer *consumer)
{
    struct jetstream_index_state state;
    jetstream_index_state(consumer->index, &state);
    consumer->next_seq = MAX(first_wanted(consumer, &state), state.first_seq);
    consumer->delivered.stream_seq = consumer->next_seq - 1;
    consumer->ack_floor.stream_seq = consumer->next_seq - 1;
    if (consumer->config->replays_original)
        consumer->replay_until = state.last_seq;
    if (!needs_heads(consumer, &state))
        return ERR_OK;
    consumer->heads.is_start = true;
    return jetstream_consumer_heads_find(consumer, state.last_seq);
}

enum err jetstream_consumer_start_again(struct jetstream_consumer *consumer, uint64_t seq)
{
    struct jetstream_heads before = consumer->heads;
    uint64_t next_seq = consumer->next_seq;
    struct jetstream_index_state state;
    jetstream_index_state(consumer->index, &state);
    consumer->heads = (struct jetstream_heads){.seqs = NULL};
    consumer->next_seq = seq;
    enum err err = needs_heads(consumer, &state) && seq <= state.last_seq
                       ? jetstream_consumer_heads_find(consumer, state.last_seq)
                       : ERR_OK;
    struct jetstream_heads after = consumer->heads;
    consumer->heads = before;
    if (err) {
        consumer->next_seq = next_seq;
        return err;
    }
    jetstream_consumer_heads_free(consumer);
    consumer->heads = after;
    return ERR_OK;
}

/* A work queue relies on the proof to complete its removals after a crash, so the proof should also
 * cover the messages that are unacknowledged now. */
void jetstream_consumer_find_skipped(struct jetstream_consumer *consumer)
{
    struct jetstream_index_state state;
    jetstream_index_state(consumer->index, &state);
    uint64_t seq = consumer->proven_seq = jetstream_consumer_next_seq(consumer);
    if (consumer->stream->retention != JETSTREAM_RETENTION_WORKQUEUE || seq > state.last_seq + 1)
        return;
    do
        seq = seq > 1 ? jetstream_filter_last(consumer->filter, seq - 1) : 0;
    while (seq > 0 && jetstream_consumer_needs(consumer, seq));
    consumer->proven_seq = seq + 1;
}

void jetstream_consumer_start_at_heads(struct jetstream_consumer *consumer)
{
    uint64_t until = consumer->heads.until;
    if (consumer->heads.count > 0) {
        uint64_t first = jetstream_consumer_first_new(consumer);
        consumer->next_seq = first > 0 ? first : consumer->next_seq;
    } else { /* as in nats-server: start at the stream's last sequence */
        jetstream_consumer_heads_free(consumer);
        consumer->next_seq = until;
    }
    consumer->delivered.stream_seq = consumer->next_seq - 1;
    consumer->ack_floor.stream_seq = consumer->next_seq - 1;
}
