// Orders the consumers of a stream by the lowest message whose removal concerns them.
// SPDX-License-Identifier: Apache-2.0
//
// A stream with limits removes its oldest messages all the time, and few consumers still hold them.
// A dispatcher is put in its place only before a search, so a delivery does not pay for the order.
#pragma once

#include "lib/base/list.h"
#include "lib/base/tree.h"

struct jetstream_dispatcher;
struct jetstream_stream;

struct jetstream_holder {
    struct tree_node node;
    uint64_t seq;        /* UINT64_MAX if it is not in the tree */
    struct list changed; /* in the stream's list while seq may be outdated */
};

struct jetstream_holders {
    struct tree by_seq;
    struct list changed;
    struct jetstream_dispatcher *running; /* began the latest run, and counts as changed */
};

void jetstream_holders_init(struct jetstream_holders *holders);
void jetstream_holders_add(struct jetstream_dispatcher *dispatcher);
void jetstream_holders_remove(struct jetstream_dispatcher *dispatcher);
/* Call when the consumer changes outside its run. */
void jetstream_holders_touch(struct jetstream_dispatcher *dispatcher);
/* Call before a run. */
void jetstream_holders_run(struct jetstream_dispatcher *dispatcher);
/* Iterate over the dispatchers that a removal of messages up to seq may concern, and return NULL at
 * the end. Consumers may change during the iteration. */
struct jetstream_dispatcher *jetstream_holders_first(struct jetstream_stream *stream, uint64_t seq);
struct jetstream_dispatcher *jetstream_holders_next(const struct jetstream_dispatcher *dispatcher,
                                                    uint64_t seq);
