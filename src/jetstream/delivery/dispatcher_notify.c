// Finds the consumers that need a message, or that its arrival or removal concerns.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/delivery/consumer_match.h"
#include "jetstream/delivery/dispatcher.h"
#include "jetstream/source/source.h"
#include "lib/base/shrinkable.h"
#include "lib/base/subject.h"

/* With more matching consumers, a shorter list of candidates is sought. */
#define MATCHES_FEW SHRINKABLE("jetstream/delivery: few matches", 8u, 0)
#define FILTER_COST 4 /* matches that are visited in the time that one filter is tested */

static struct jetstream_dispatcher *dispatcher_at(struct tree_node *node)
{
    return CONTAINER_OF(node, struct jetstream_dispatcher, node);
}

bool jetstream_dispatcher_matches(const struct jetstream_dispatcher *dispatcher,
                                  struct slice subject)
{
    const struct jetstream_consumer_config *config =
        jetstream_consumer_config_of(dispatcher->consumer);
    for (size_t i = 0; i < config->filter_count; i++)
        if (subject_matches(subject, config->filters[i]))
            return true;
    return config->filter_count == 0;
}

/* Consumers tend to finish in the order of the match. A search in that order would pass all that
 * have finished, and find the next to finish. An odd stride visits each index below a power of two
 * once, and one near the golden section spreads the visits evenly. */
static struct jetstream_dispatcher *find_needing(const struct interest_match *match, uint64_t seq)
{
    uint64_t size = 1;
    while (size < match->plain_count)
        size *= 2;
    uint64_t stride = size * 618 / 1000 | 1;
    for (uint64_t i = 1; i <= size; i++) {
        uint64_t at = i * stride & (size - 1);
        struct jetstream_dispatcher *dispatcher =
            at < match->plain_count ? jetstream_consumer_match_dispatcher(match->plain[at]) : NULL;
        if (dispatcher && jetstream_consumer_needs(dispatcher->consumer, seq))
            return dispatcher;
    }
    return NULL;
}

bool jetstream_dispatcher_any_needs(struct jetstream_stream *stream, uint64_t seq)
{
    struct jetstream_dispatchers *all = stream->dispatchers;
    if (stream->is_suspended)
        return true; /* a lost consumer may need it */
    if (all->slowest && jetstream_consumer_needs(all->slowest->consumer, seq))
        return true;
    const struct interest_match *match = jetstream_consumer_match_message(stream, seq);
    all->slowest = match ? find_needing(match, seq) : NULL;
    struct tree_node *node = match ? NULL : tree_last(&all->by_name);
    for (; node && !all->slowest; node = tree_prev(node))
        if (jetstream_consumer_needs(dispatcher_at(node)->consumer, seq))
            all->slowest = dispatcher_at(node);
    return all->slowest || jetstream_source_any_needs(stream, seq);
}

bool jetstream_dispatcher_any_matches(const struct jetstream_stream *stream, struct slice subject)
{
    const struct interest_match *match = NULL;
    bool is_known = jetstream_consumer_match_find(stream, subject, &match);
    if (is_known && match->plain_count > 0)
        return true;
    struct tree_node *node = is_known ? NULL : tree_first(&stream->dispatchers->by_name);
    for (; node; node = tree_next(node))
        if (jetstream_dispatcher_matches(dispatcher_at(node), subject))
            return true;
    return jetstream_source_any_matches(stream, subject);
}

static void tell_removed(struct jetstream_dispatcher *dispatcher, uint64_t seq)
{
    jetstream_holders_touch(dispatcher);
    jetstream_held_removed(dispatcher, seq);
    if (jetstream_consumer_removed(dispatcher->consumer, seq))
        jetstream_dispatcher_wake(dispatcher);
}

static bool has_fewer_holders(struct jetstream_stream *stream, uint64_t seq, uint32_t count)
{
    const struct jetstream_dispatcher *at = jetstream_holders_first(stream, seq);
    for (; at && count > 0; count--)
        at = jetstream_holders_next(at, seq);
    return count > 0;
}

void jetstream_dispatcher_removed(struct jetstream_stream *stream, uint64_t seq,
                                  const struct interest_match *match)
{
    if (!match) {
        for (struct tree_node *at = tree_first(&stream->dispatchers->by_name); at;
             at = tree_next(at))
            tell_removed(dispatcher_at(at), seq);
        return;
    }
    if (match->plain_count > MATCHES_FEW && has_fewer_holders(stream, seq, match->plain_count)) {
        struct jetstream_dispatcher *at = jetstream_holders_first(stream, seq);
        for (; at; at = jetstream_holders_next(at, seq))
            tell_removed(at, seq);
        return;
    }
    for (uint32_t i = 0; i < match->plain_count; i++)
        tell_removed(jetstream_consumer_match_dispatcher(match->plain[i]), seq);
    list_for_each_safe (node, following, &stream->dispatchers->unmatched) {
        struct jetstream_dispatcher *dispatcher =
            LIST_ENTRY(node, struct jetstream_dispatcher, unmatched);
        tell_removed(dispatcher, seq);
        if (!jetstream_consumer_holds_up_to(dispatcher->consumer, dispatcher->unmatched_seq))
            list_remove(node);
    }
}

void jetstream_dispatcher_trimmed(struct jetstream_stream *stream, uint64_t seq)
{
    struct jetstream_dispatcher *at = jetstream_holders_first(stream, seq - 1);
    for (; at; at = jetstream_holders_next(at, seq - 1)) {
        jetstream_holders_touch(at);
        jetstream_held_removed(at, seq - 1);
        if (jetstream_consumer_trimmed(at->consumer, seq))
            jetstream_dispatcher_wake(at);
    }
}

void jetstream_dispatcher_purged(struct jetstream_stream *stream, uint64_t seq)
{
    for (struct tree_node *node = tree_first(&stream->dispatchers->by_name); node;
         node = tree_next(node)) {
        jetstream_held_removed(dispatcher_at(node), seq - 1);
        jetstream_consumer_purged(dispatcher_at(node)->consumer, seq);
        jetstream_dispatcher_wake(dispatcher_at(node));
    }
}

/* Tests the filters of the waiting dispatchers. Returns false if there are more than filter_count.
 */
static bool wake_few(struct jetstream_stream *stream, struct slice subject, size_t filter_count)
{
    list_for_each_safe (node, following, &stream->dispatchers->waiters) {
        struct jetstream_dispatcher *dispatcher =
            LIST_ENTRY(node, struct jetstream_dispatcher, waiters);
        if (dispatcher->match_count > filter_count)
            return false;
        filter_count -= dispatcher->match_count;
        if (!jetstream_dispatcher_matches(dispatcher, subject))
            continue;
        list_remove(node);
        jetstream_dispatcher_wake(dispatcher);
    }
    return true;
}

/* Wakes the dispatchers whose filters match the message. Returns false if no lookup is possible. */
static bool wake_matching(struct jetstream_stream *stream, uint64_t seq)
{
    struct jetstream_message message;
    const struct interest_match *match = NULL;
    if (!jetstream_index_get(stream->index, seq, &message))
        return true;
    if (!jetstream_consumer_match_find(stream, message.subject, &match))
        return false;
    if (wake_few(stream, message.subject, match->plain_count / FILTER_COST))
        return true;
    for (uint32_t i = 0; i < match->plain_count; i++) {
        struct jetstream_dispatcher *dispatcher =
            jetstream_consumer_match_dispatcher(match->plain[i]);
        if (list_empty(&dispatcher->waiters))
            continue;
        list_remove(&dispatcher->waiters);
        jetstream_dispatcher_wake(dispatcher);
    }
    return true;
}

void jetstream_dispatcher_notify(struct jetstream_stream *stream)
{
    struct list *node;
    uint64_t seq = stream->dispatchers->notified_seq + 1;
    stream->dispatchers->notified_seq = stream->durable_seq;
    while (stream->dispatchers->matches && seq <= stream->durable_seq &&
           !list_empty(&stream->dispatchers->waiters) && wake_matching(stream, seq))
        seq++;
    while (seq <= stream->durable_seq && (node = list_pop_front(&stream->dispatchers->waiters)))
        jetstream_dispatcher_wake(LIST_ENTRY(node, struct jetstream_dispatcher, waiters));
}
