// Indexes the filters of a stream's consumers in a subject trie once there are many consumers.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/delivery/consumer_match.h"

#include <stdlib.h>

#include "jetstream/stream/loss.h"
#include "lib/base/shrinkable.h"
#include "lib/base/subject.h"

/* With fewer, testing each one is cheaper than the trie. */
#define CONSUMERS_MIN SHRINKABLE("jetstream/delivery: consumers without a trie", 64u, 1)
#define CACHE_ENTRIES 64 /* small, because interest_match_series() rarely needs the cache */

/* One filter of a consumer. The filter strings follow the consumer's array of these. */
struct jetstream_consumer_match {
    struct interest_sub sub;
    struct subject_set_entry entry;
    struct jetstream_dispatcher *dispatcher;
};

struct jetstream_dispatcher *jetstream_consumer_match_dispatcher(const struct interest_sub *sub)
{
    return CONTAINER_OF(sub, const struct jetstream_consumer_match, sub)->dispatcher;
}

void jetstream_consumer_match_remove(struct jetstream_dispatcher *dispatcher)
{
    for (size_t i = 0; i < dispatcher->match_count; i++) {
        interest_remove(dispatcher->stream->dispatchers->matches, &dispatcher->matches[i].sub);
        subject_set_remove(&dispatcher->stream->dispatchers->filters,
                           &dispatcher->matches[i].entry);
    }
    list_remove(&dispatcher->unmatched);
    budget_overhead_set(&dispatcher->match_overhead, 0);
    free(dispatcher->matches);
    dispatcher->matches = NULL;
    dispatcher->match_count = 0;
}

/* Returns false if out of memory. */
static bool join(struct jetstream_dispatcher *dispatcher)
{
    static const struct slice all = SLICE_LITERAL(">");
    const struct jetstream_consumer_config *config =
        jetstream_consumer_config_of(dispatcher->consumer);
    const struct slice *filters = config->filter_count > 0 ? config->filters : &all;
    size_t count = MAX(config->filter_count, (size_t)1);
    size_t size = count * sizeof(*dispatcher->matches);
    for (size_t i = 0; i < count; i++)
        size += filters[i].size;
    dispatcher->matches = malloc(size);
    if (!dispatcher->matches)
        return false;
    dispatcher->match_overhead.budget = dispatcher->stream->js->budget;
    budget_overhead_set(&dispatcher->match_overhead, size);
    uint8_t *text = (uint8_t *)(dispatcher->matches + count);
    for (size_t i = 0; i < count; i++) {
        struct jetstream_consumer_match *entry = &dispatcher->matches[i];
        memcpy(text, filters[i].data, filters[i].size);
        entry->dispatcher = dispatcher;
        interest_set(&entry->sub, slice_make(text, filters[i].size), 0);
        if (interest_add(dispatcher->stream->dispatchers->matches, &entry->sub) != ERR_OK)
            return false;
        entry->entry = (struct subject_set_entry){.subject = interest_subject(&entry->sub)};
        subject_set_add(&dispatcher->stream->dispatchers->filters, &entry->entry);
        dispatcher->match_count++;
        text += filters[i].size;
    }
    dispatcher->unmatched_seq = jetstream_consumer_last_unmatched(dispatcher->consumer);
    if (dispatcher->unmatched_seq > 0)
        list_push_back(&dispatcher->stream->dispatchers->unmatched, &dispatcher->unmatched);
    return true;
}

static void abandon(struct jetstream_stream *stream)
{
    struct jetstream_dispatcher *dispatcher = jetstream_dispatcher_after(stream, SLICE_NULL);
    for (; dispatcher; dispatcher = jetstream_dispatcher_after(stream, dispatcher->name))
        jetstream_consumer_match_remove(dispatcher);
    interest_free(stream->dispatchers->matches);
    stream->dispatchers->matches = NULL;
}

void jetstream_consumer_match_add(struct jetstream_dispatcher *dispatcher)
{
    struct jetstream_stream *stream = dispatcher->stream;
    struct core *core = stream->js->core;
    bool is_ok = true;
    jetstream_consumer_match_remove(dispatcher);
    if (stream->dispatchers->matches) {
        is_ok = join(dispatcher);
    } else if (jetstream_dispatcher_count(stream) >= CONSUMERS_MIN) {
        struct interest_options options = {.seed = {core_random(core), core_random(core)},
                                           .budget = stream->js->budget,
                                           .cache_entries = CACHE_ENTRIES};
        stream->dispatchers->matches = interest_new(&options);
        dispatcher =
            stream->dispatchers->matches ? jetstream_dispatcher_after(stream, SLICE_NULL) : NULL;
        for (; dispatcher && is_ok;
             dispatcher = jetstream_dispatcher_after(stream, dispatcher->name))
            is_ok = join(dispatcher);
    }
    if (!is_ok)
        abandon(stream);
}

bool jetstream_consumer_match_find(const struct jetstream_stream *stream, struct slice subject,
                                   const struct interest_match **out)
{
    /* A record from a Kafka producer may not have a valid literal subject, and a damaged one has
     * none. */
    return stream->dispatchers->matches && subject_is_literal(subject) &&
           !jetstream_loss_is_subject(subject) &&
           interest_match_series(stream->dispatchers->matches, subject, out) == ERR_OK;
}

const struct interest_match *jetstream_consumer_match_message(const struct jetstream_stream *stream,
                                                              uint64_t seq)
{
    struct jetstream_message message;
    const struct interest_match *match = NULL;
    bool is_known = stream->dispatchers->matches &&
                    jetstream_index_get(stream->index, seq, &message) &&
                    jetstream_consumer_match_find(stream, message.subject, &match);
    return is_known ? match : NULL;
}

bool jetstream_consumer_match_may_overlap(const struct jetstream_stream *stream,
                                          const struct jetstream_consumer_config *config)
{
    struct subject_set_search search = {.set = &stream->dispatchers->filters,
                                        .steps_left = SUBJECT_SET_STEPS_SHORT};
    if (!stream->dispatchers->matches || config->filter_count == 0)
        return true;
    for (size_t i = 0; i < config->filter_count; i++) {
        search.filter = config->filters[i];
        for (struct subject_set_entry *at = NULL; (at = subject_set_next(&search, at));) {
            const struct jetstream_consumer_match *other =
                CONTAINER_OF(at, struct jetstream_consumer_match, entry);
            if (!slice_equal(other->dispatcher->name, config->name))
                return true;
        }
    }
    return search.steps_left == 0;
}
