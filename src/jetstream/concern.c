// Indexes the filters of a stream's consumers in a subject trie once there are many consumers.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/concern.h"

#include <stdlib.h>

#include "base/subject.h"

#define CONSUMERS_MIN 64 /* with fewer, testing each one is cheaper than the trie */
#define CACHE_ENTRIES 64 /* rarely used: messages are matched as a series */

/* One filter of a consumer. The filter strings follow the consumer's array of these. */
struct jetstream_concern {
    struct interest_sub sub;
    struct jetstream_outlet *outlet;
};

struct jetstream_outlet *jetstream_concern_outlet(const struct interest_sub *sub)
{
    return CONTAINER_OF(sub, const struct jetstream_concern, sub)->outlet;
}

void jetstream_concern_leave(struct jetstream_outlet *outlet)
{
    for (size_t i = 0; i < outlet->concern_count; i++)
        interest_remove(outlet->stream->concerns, &outlet->concerns[i].sub);
    free(outlet->concerns);
    outlet->concerns = NULL;
    outlet->concern_count = 0;
}

/* Returns false if out of memory. */
static bool join(struct jetstream_outlet *outlet)
{
    static const struct slice all = SLICE_LITERAL(">");
    const struct jetstream_consumer_config *config = jetstream_consumer_config_of(outlet->consumer);
    const struct slice *filters = config->filter_count > 0 ? config->filters : &all;
    size_t count = MAX(config->filter_count, (size_t)1);
    size_t size = count * sizeof(*outlet->concerns);
    for (size_t i = 0; i < count; i++)
        size += filters[i].size;
    outlet->concerns = malloc(size);
    if (!outlet->concerns)
        return false;
    uint8_t *text = (uint8_t *)(outlet->concerns + count);
    for (size_t i = 0; i < count; i++) {
        struct jetstream_concern *concern = &outlet->concerns[i];
        memcpy(text, filters[i].data, filters[i].size);
        concern->outlet = outlet;
        interest_set(&concern->sub, slice_make(text, filters[i].size), 0);
        if (interest_add(outlet->stream->concerns, &concern->sub) != ERR_OK)
            return false;
        outlet->concern_count++;
        text += filters[i].size;
    }
    return true;
}

static void abandon(struct jetstream_stream *stream)
{
    struct jetstream_outlet *outlet = jetstream_outlet_after(stream, SLICE_NULL);
    for (; outlet; outlet = jetstream_outlet_after(stream, outlet->name))
        jetstream_concern_leave(outlet);
    interest_free(stream->concerns);
    stream->concerns = NULL;
}

void jetstream_concern_join(struct jetstream_outlet *outlet)
{
    struct jetstream_stream *stream = outlet->stream;
    struct core *core = stream->js->core;
    bool is_fine = true;
    jetstream_concern_leave(outlet);
    if (stream->concerns) {
        is_fine = join(outlet);
    } else if (jetstream_outlet_count(stream) >= CONSUMERS_MIN) {
        struct interest_options options = {.seed = {core_random(core), core_random(core)},
                                           .budget = stream->js->budget,
                                           .cache_entries = CACHE_ENTRIES};
        stream->concerns = interest_new(&options);
        outlet = stream->concerns ? jetstream_outlet_after(stream, SLICE_NULL) : NULL;
        for (; outlet && is_fine; outlet = jetstream_outlet_after(stream, outlet->name))
            is_fine = join(outlet);
    }
    if (!is_fine)
        abandon(stream);
}

bool jetstream_concern_find(const struct jetstream_stream *stream, struct slice subject,
                            const struct interest_match **out)
{
    /* A record from a Kafka producer may not have a valid literal subject. */
    return stream->concerns && subject_is_literal(subject) &&
           interest_match_series(stream->concerns, subject, out) == ERR_OK;
}
