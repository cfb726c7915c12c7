// Takes back the deliveries that another core or node has reported as refused.
// SPDX-License-Identifier: Apache-2.0
//
// A consumer can only go back from its newest delivery, so it collects the reports in runs of
// consecutive deliveries. Deliveries to a queue group take different paths, and their reports
// overtake each other. A run is therefore kept until the deliveries after it have been taken back.
#include <stdlib.h>

#include "jetstream/consumer/consumer_state.h"
#include "lib/base/map.h"

#define RUNS_MAX 65536

struct jetstream_refused_runs {
    struct map by_end; /* struct jetstream_refused, by its consumer_seq */
    struct budget_overhead overhead;
};

void jetstream_consumer_refused_clear(struct jetstream_consumer *consumer)
{
    struct jetstream_refused_runs *runs = consumer->other_refused;
    consumer->refused.count = 0;
    if (!runs)
        return;
    void *run;
    for (size_t position = 0; (run = map_next(&runs->by_end, &position));)
        free(run);
    map_deinit(&runs->by_end);
    budget_overhead_set(&runs->overhead, 0);
    free(runs);
    consumer->other_refused = NULL;
}

static void measure(struct jetstream_refused_runs *runs)
{
    budget_overhead_round(&runs->overhead,
                          map_size(&runs->by_end) +
                              runs->by_end.count *
                                  (sizeof(struct jetstream_refused) + BUDGET_MALLOC_SIZE));
}

/* Keeps the current run. If memory is short, its deliveries count as delivered. */
static void set_aside(struct jetstream_consumer *consumer)
{
    const struct jetstream_refused current = consumer->refused;
    /* The runs that precede a successful delivery are never taken back. */
    if (consumer->other_refused && consumer->other_refused->by_end.count == RUNS_MAX)
        jetstream_consumer_refused_clear(consumer);
    struct jetstream_refused_runs *runs = consumer->other_refused;
    if (!runs) {
        runs = consumer->other_refused = calloc(1, sizeof(*runs));
        if (!runs)
            return;
        map_init(&runs->by_end, consumer->random);
        runs->overhead.budget = consumer->budget;
    }
    struct jetstream_refused *run = malloc(sizeof(*run));
    void *old = NULL;
    if (run)
        *run = current;
    if (run && !map_put_u64(&runs->by_end, current.consumer_seq, run, &old))
        free(run);
    free(old);
    measure(runs);
}

/* Makes the run that ends with the newest delivery the current one. Returns false if none does. */
static bool resume_run(struct jetstream_consumer *consumer)
{
    struct jetstream_refused_runs *runs = consumer->other_refused;
    struct jetstream_refused *run =
        runs ? map_remove_u64(&runs->by_end, consumer->delivered.consumer_seq) : NULL;
    if (!run)
        return false;
    if (runs->by_end.count == 0)
        jetstream_consumer_refused_clear(consumer);
    else
        measure(runs);
    consumer->refused = *run;
    free(run);
    return true;
}

/* Takes back the refused deliveries, unless any was settled in another way. A last_per_subject
 * consumer keeps its position, because it may no longer know the last message of each subject. */
static bool take_back(struct jetstream_consumer *consumer)
{
    const struct jetstream_refused *refused = &consumer->refused;
    struct jetstream_unacked *unacked = &consumer->unacked;
    struct jetstream_unacked_message *first = jetstream_unacked_find(unacked, refused->first_seq);
    bool has_acks = consumer->config->ack != JETSTREAM_ACK_NONE;
    uint64_t count = 0;
    for (const struct jetstream_unacked_message *at = first; at;
         at = jetstream_unacked_next(unacked, at))
        count++;
    if ((has_acks && count != refused->count) ||
        consumer->config->deliver == JETSTREAM_DELIVER_LAST_PER_SUBJECT)
        return false;
    while (first) {
        struct jetstream_unacked_message *next = jetstream_unacked_next(unacked, first);
        jetstream_unacked_remove(unacked, first);
        first = next;
    }
    consumer->next_seq = refused->first_seq;
    consumer->run = (struct jetstream_filter_range){.next = 0};
    consumer->delivered.consumer_seq -= refused->count;
    consumer->delivered.stream_seq = refused->first_seq - 1;
    struct jetstream_position *floor = &consumer->ack_floor;
    floor->consumer_seq = MIN(floor->consumer_seq, consumer->delivered.consumer_seq);
    floor->stream_seq = MIN(floor->stream_seq, consumer->delivered.stream_seq);
    consumer->version++;
    return true;
}

void jetstream_consumer_refused(struct jetstream_consumer *consumer,
                                const struct jetstream_delivery *delivery, struct slice to)
{
    struct jetstream_refused *refused = &consumer->refused;
    struct jetstream_unacked_message *message =
        jetstream_unacked_find(&consumer->unacked, delivery->stream_seq);
    if (consumer->config->deliver_subject.size > 0)
        consumer->push.has_subscriber = false;
    else
        jetstream_consumer_pull_cancel(consumer, to);
    if (delivery->count > 1 && message && message->count == delivery->count) {
        jetstream_unacked_unsend(&consumer->unacked, message);
        consumer->version++;
    }
    if (delivery->count != 1 || delivery->stream_seq == 0 || delivery->consumer_seq == 0 ||
        delivery->stream_seq > consumer->delivered.stream_seq ||
        delivery->consumer_seq > consumer->delivered.consumer_seq)
        return;
    bool is_next = refused->count > 0 && delivery->consumer_seq == refused->consumer_seq + 1;
    if (!is_next && refused->count > 0 && consumer->config->deliver_subject.size > 0)
        set_aside(consumer);
    if (!is_next)
        *refused = (struct jetstream_refused){.first_seq = delivery->stream_seq};
    refused->count++;
    refused->consumer_seq = delivery->consumer_seq;
    if (delivery->consumer_seq != consumer->delivered.consumer_seq)
        return;
    while (take_back(consumer) && resume_run(consumer))
        continue;
    refused->count = 0;
}
