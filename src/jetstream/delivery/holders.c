// Keeps the dispatchers that hold messages in a tree, and updates it before each search.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/delivery/holders.h"

#include "jetstream/delivery/dispatcher.h"

#define CHECKED_MAX 16 /* dispatchers whose places a debug build checks in each search */

static struct jetstream_dispatcher *dispatcher_at(const struct tree_node *node)
{
    return CONTAINER_OF(node, struct jetstream_dispatcher, holder.node);
}

static int compare(const struct tree_node *a, const struct tree_node *b)
{
    const struct jetstream_dispatcher *left = dispatcher_at(a), *right = dispatcher_at(b);
    if (left->holder.seq != right->holder.seq)
        return left->holder.seq < right->holder.seq ? -1 : 1;
    return slice_compare(left->name, right->name);
}

static uint64_t lowest_seq(const struct jetstream_dispatcher *dispatcher)
{
    return MIN(jetstream_consumer_first_held(dispatcher->consumer),
               jetstream_held_first_skippable(dispatcher));
}

static void place(struct jetstream_dispatcher *dispatcher, uint64_t seq)
{
    struct tree *tree = &dispatcher->stream->dispatchers->holders.by_seq;
    struct jetstream_holder *holder = &dispatcher->holder;
    list_remove(&holder->changed);
    if (holder->seq == seq)
        return;
    if (holder->seq != UINT64_MAX)
        tree_remove(tree, &holder->node);
    holder->seq = seq;
    if (seq != UINT64_MAX)
        CHECK(!tree_insert(tree, &holder->node));
}

static bool are_placed(const struct jetstream_stream *stream)
{
    const struct jetstream_dispatcher *at = jetstream_dispatcher_after(stream, SLICE_NULL);
    for (unsigned i = 0; at && i < CHECKED_MAX; i++, at = jetstream_dispatcher_next(at))
        if (at->holder.seq > lowest_seq(at))
            return false;
    return true;
}

void jetstream_holders_init(struct jetstream_holders *holders)
{
    tree_init(&holders->by_seq, compare);
    list_init(&holders->changed);
}

void jetstream_holders_add(struct jetstream_dispatcher *dispatcher)
{
    dispatcher->holder.seq = UINT64_MAX;
    list_init(&dispatcher->holder.changed);
    jetstream_holders_touch(dispatcher);
}

void jetstream_holders_remove(struct jetstream_dispatcher *dispatcher)
{
    struct jetstream_holders *holders = &dispatcher->stream->dispatchers->holders;
    place(dispatcher, UINT64_MAX);
    if (holders->running == dispatcher)
        holders->running = NULL;
}

void jetstream_holders_touch(struct jetstream_dispatcher *dispatcher)
{
    if (list_empty(&dispatcher->holder.changed))
        list_push_back(&dispatcher->stream->dispatchers->holders.changed,
                       &dispatcher->holder.changed);
}

void jetstream_holders_run(struct jetstream_dispatcher *dispatcher)
{
    struct jetstream_holders *holders = &dispatcher->stream->dispatchers->holders;
    if (holders->running)
        jetstream_holders_touch(holders->running);
    holders->running = dispatcher;
}

static struct jetstream_dispatcher *up_to(const struct tree_node *node, uint64_t seq)
{
    return node && dispatcher_at(node)->holder.seq <= seq ? dispatcher_at(node) : NULL;
}

struct jetstream_dispatcher *jetstream_holders_first(struct jetstream_stream *stream, uint64_t seq)
{
    struct jetstream_holders *holders = &stream->dispatchers->holders;
    if (holders->running)
        jetstream_holders_touch(holders->running);
    for (struct list *node; (node = list_first(&holders->changed));) {
        struct jetstream_dispatcher *dispatcher =
            LIST_ENTRY(node, struct jetstream_dispatcher, holder.changed);
        place(dispatcher, lowest_seq(dispatcher));
    }
    DCHECK(are_placed(stream));
    return up_to(tree_first(&holders->by_seq), seq);
}

struct jetstream_dispatcher *jetstream_holders_next(const struct jetstream_dispatcher *dispatcher,
                                                    uint64_t seq)
{
    return up_to(tree_next(&dispatcher->holder.node), seq);
}
