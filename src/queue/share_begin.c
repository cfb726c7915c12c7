// Initialises, through the share coordinators, the state of partitions that a group will read.
// SPDX-License-Identifier: Apache-2.0
#include <stdlib.h>

#include "group/share.h"
#include "queue/share_state.h"

#define NO_START (-1) /* the partition leader looks up the start offset */

struct beginning;

struct begin_part {
    struct share_ask ask;
    struct beginning *beginning;
};

/* An initialisation in flight. A group has at most one at a time. */
struct beginning {
    struct list node; /* in shares.beginnings */
    struct shares *shares;
    struct slice group_id;    /* its bytes follow the two arrays */
    size_t size;              /* charged to the budget */
    size_t count;             /* number of parts */
    size_t pending;           /* parts still in flight */
    struct group_part *begun; /* initialised partitions; the array follows parts */
    size_t begun_count;
    struct begin_part parts[];
};

static void beginning_free(struct beginning *beginning)
{
    list_remove(&beginning->node);
    budget_release(beginning->shares->budget, beginning->size);
    free(beginning);
}

static void part_done(struct share_ask *ask)
{
    struct beginning *beginning = CONTAINER_OF(ask, struct begin_part, ask)->beginning;
    struct core *core = beginning->shares->core;
    const struct cluster_share *share = &ask->share;
    if (!share->err)
        beginning->begun[beginning->begun_count++] =
            (struct group_part){share->topic_id, share->partition};
    else if (share->err != ERR_MOVED)
        log_warn(core_logger(core), "broker",
                 "cannot initialize share group state: %s group=%.*s partition=%d",
                 err_text(share->err), (int)MIN(share->group_id.size, (size_t)200),
                 (const char *)share->group_id.data, share->partition);
    if (--beginning->pending > 0)
        return;
    list_remove(&beginning->node);
    group_share_begun(core, beginning->group_id, beginning->begun, beginning->begun_count);
    beginning_free(beginning);
}

/* Stops retrying once the group has moved; its next coordinator initialises the rest. A late
 * request would undo acknowledgements made since. */
static bool is_wanted(const struct share_ask *ask)
{
    return group_coordinator_find(ask->shares->core, ask->share.group_id) != NULL;
}

static struct beginning *beginning_new(struct shares *shares, struct slice group_id, size_t count)
{
    size_t part_size = sizeof(struct begin_part) + sizeof(struct group_part);
    size_t size = sizeof(struct beginning) + count * part_size + group_id.size;
    if (!budget_charge(shares->budget, size))
        return NULL;
    struct beginning *beginning = calloc(1, size);
    if (!beginning) {
        budget_release(shares->budget, size);
        return NULL;
    }
    beginning->shares = shares;
    beginning->size = size;
    beginning->count = beginning->pending = count;
    beginning->begun = (struct group_part *)(void *)(beginning->parts + count);
    memcpy(beginning->begun + count, group_id.data, group_id.size);
    beginning->group_id = slice_make(beginning->begun + count, group_id.size);
    list_push_back(&shares->beginnings, &beginning->node);
    return beginning;
}

enum err queue_share_begin(struct core *core, struct slice group_id, int32_t epoch,
                           const struct group_part *parts, size_t count)
{
    struct shares *shares = queue_share_coordinator(core);
    list_for_each (node, &shares->beginnings)
        if (slice_equal(LIST_ENTRY(node, struct beginning, node)->group_id, group_id))
            return ERR_OK;
    struct beginning *beginning = beginning_new(shares, group_id, count);
    if (!beginning)
        return ERR_NO_MEMORY;
    for (size_t i = 0; i < count; i++) {
        struct begin_part *part = &beginning->parts[i];
        part->beginning = beginning;
        part->ask = (struct share_ask){.done = part_done,
                                       .is_wanted = is_wanted,
                                       .share = {.verb = CLUSTER_SHARE_INITIALIZE,
                                                 .group_id = beginning->group_id,
                                                 .topic_id = parts[i].topic,
                                                 .partition = parts[i].index,
                                                 .state_epoch = epoch,
                                                 .start = NO_START}};
        queue_share_ask(shares, &part->ask);
    }
    return ERR_OK;
}

void queue_share_begin_close(struct shares *shares)
{
    struct list *node;
    while ((node = list_first(&shares->beginnings))) {
        struct beginning *beginning = LIST_ENTRY(node, struct beginning, node);
        for (size_t i = 0; i < beginning->count; i++)
            queue_share_ask_forget(&beginning->parts[i].ask);
        beginning_free(beginning);
    }
}
