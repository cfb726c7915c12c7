// Initialises, through the share coordinators, the state of partitions that a group will read.
// SPDX-License-Identifier: Apache-2.0
#include <stdlib.h>

#include "state/group/share.h"
#include "state/share/share_state.h"

#define NO_START (-1) /* the partition leader looks up the start offset */

struct init;

struct init_part {
    struct share_state_request request;
    struct init *init;
};

/* An initialisation in flight. A group has at most one at a time. */
struct init {
    struct list node; /* in shares.initializations */
    struct shares *shares;
    struct slice group_id;    /* its bytes follow the two arrays */
    size_t size;              /* charged to the budget */
    size_t count;             /* number of parts */
    size_t pending;           /* parts still in flight */
    struct group_part *ready; /* initialised partitions; the array follows parts */
    size_t ready_count;
    struct init_part parts[];
};

static void init_free(struct init *init)
{
    list_remove(&init->node);
    budget_release(init->shares->budget, init->size);
    free(init);
}

static void part_done(struct share_state_request *request)
{
    struct init *init = CONTAINER_OF(request, struct init_part, request)->init;
    struct core *core = init->shares->core;
    const struct cluster_share *share = &request->share;
    if (!share->err)
        init->ready[init->ready_count++] = (struct group_part){share->topic_id, share->partition};
    else if (share->err != ERR_MOVED)
        log_warn(core_logger(core), "broker",
                 "cannot initialize share group state: %s group=%.*s partition=%d",
                 err_text(share->err), (int)MIN(share->group_id.size, (size_t)200),
                 (const char *)share->group_id.data, share->partition);
    if (--init->pending > 0)
        return;
    list_remove(&init->node);
    group_share_begun(core, init->group_id, init->ready, init->ready_count);
    init_free(init);
}

/* Stops the retries once another node coordinates the group; that node initialises the remaining
 * partitions. A request that arrived late would reset the state and undo acknowledgements. */
static bool is_wanted(const struct share_state_request *request)
{
    return group_coordinator_find(request->shares->core, request->share.group_id) != NULL;
}

static struct init *init_new(struct shares *shares, struct slice group_id, size_t count)
{
    size_t part_size = sizeof(struct init_part) + sizeof(struct group_part);
    size_t size = sizeof(struct init) + count * part_size + group_id.size;
    if (!budget_charge(shares->budget, size))
        return NULL;
    struct init *init = calloc(1, size);
    if (!init) {
        budget_release(shares->budget, size);
        return NULL;
    }
    init->shares = shares;
    init->size = size;
    init->count = init->pending = count;
    init->ready = (struct group_part *)(void *)(init->parts + count);
    memcpy(init->ready + count, group_id.data, group_id.size);
    init->group_id = slice_make(init->ready + count, group_id.size);
    list_push_back(&shares->initializations, &init->node);
    return init;
}

enum err share_initialize(struct core *core, struct slice group_id, int32_t epoch,
                          const struct group_part *parts, size_t count)
{
    struct shares *shares = share_coordinator_get(core);
    list_for_each (node, &shares->initializations)
        if (slice_equal(LIST_ENTRY(node, struct init, node)->group_id, group_id))
            return ERR_OK;
    struct init *init = init_new(shares, group_id, count);
    if (!init)
        return ERR_NO_MEMORY;
    for (size_t i = 0; i < count; i++) {
        struct init_part *part = &init->parts[i];
        part->init = init;
        part->request = (struct share_state_request){.done = part_done,
                                                     .is_wanted = is_wanted,
                                                     .share = {.verb = CLUSTER_SHARE_INITIALIZE,
                                                               .group_id = init->group_id,
                                                               .topic_id = parts[i].topic,
                                                               .partition = parts[i].index,
                                                               .state_epoch = epoch,
                                                               .start = NO_START}};
        share_state_request_send(shares, &part->request);
    }
    return ERR_OK;
}

void share_initialize_close(struct shares *shares)
{
    struct list *node;
    while ((node = list_first(&shares->initializations))) {
        struct init *init = LIST_ENTRY(node, struct init, node);
        for (size_t i = 0; i < init->count; i++)
            share_state_request_cancel(&init->parts[i].request);
        init_free(init);
    }
}
