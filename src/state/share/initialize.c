// Initialises the state of partitions that a group will read.
// SPDX-License-Identifier: Apache-2.0
//
// A partition that is added to a topic that the group already reads starts at offset 0, so that the
// group misses none of its records. For the others, share.auto.offset.reset applies at the first
// fetch. In a cluster, the share coordinators store the start; otherwise this node's cursors do.
#include <stdlib.h>

#include "state/group/share.h"
#include "state/share/share_state.h"

#define NO_START (-1) /* the partition leader looks up the start offset */

struct init;

struct init_part {
    struct share_state_request request; /* sent only in a cluster */
    struct share_wait wait;             /* otherwise: for the write of the cursor */
    struct init *init;
};

/* An initialisation in flight. A group has at most one at a time. */
struct init {
    struct list node; /* in shares.initializations */
    struct shares *shares;
    struct broker_call call;  /* without a cluster: waits for the cursors */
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

static void init_end(struct init *init)
{
    list_remove(&init->node);
    group_share_begun(init->shares->core, init->group_id, init->ready, init->ready_count);
    init_free(init);
}

/* --- in a cluster --- */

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
    if (--init->pending == 0)
        init_end(init);
}

/* Stops the retries once another node coordinates the group; that node initialises the remaining
 * partitions. A request that arrived late would reset the state and undo acknowledgements. */
static bool is_wanted(const struct share_state_request *request)
{
    return group_coordinator_find(request->shares->core, request->share.group_id) != NULL;
}

/* --- without a cluster --- */

static void local_written(struct share_wait *wait, enum err err)
{
    struct init_part *part = CONTAINER_OF(wait, struct init_part, wait);
    struct init *init = part->init;
    const struct cluster_share *share = &part->request.share;
    if (!err)
        init->ready[init->ready_count++] = (struct group_part){share->topic_id, share->partition};
    if (--init->pending == 0)
        broker_call_finish(init->shares->core, &init->call, ERR_OK);
}

static void local_write(struct init *init, struct init_part *part)
{
    const struct cluster_share *share = &part->request.share;
    if (share->start == NO_START) {
        local_written(&part->wait, ERR_OK);
        return;
    }
    struct share_group *group = share_coordinator_group(init->shares, init->group_id, true);
    struct share_cursor *cursor =
        group ? share_cursor_get(group, &share->topic_id, share->partition) : NULL;
    if (group)
        share_coordinator_tidy(group);
    /* An administrator may have set the start in the meantime. */
    if (!cursor || cursor->durable.size > 0 || cursor->is_writing) {
        local_written(&part->wait, cursor ? ERR_OK : ERR_NO_MEMORY);
        return;
    }
    part->wait.done = local_written;
    share_cursor_reset(cursor, share->start);
    share_cursor_write(cursor, &part->wait);
}

static void local_serve(struct core *core, struct broker_call *call)
{
    struct init *init = CONTAINER_OF(call, struct init, call);
    if (!share_coordinator_enter(core, call))
        return;
    const struct group_entry *entry = group_coordinator_find(core, init->group_id);
    /* The offsets of an empty group may be deleted at any time; its next member asks again. */
    if (!entry || !entry->share || entry->share->members.count == 0) {
        broker_call_finish(core, call, ERR_OK);
        return;
    }
    for (size_t i = 0; i < init->count; i++)
        local_write(init, &init->parts[i]);
}

static void local_done(struct broker_call *call)
{
    struct init *init = CONTAINER_OF(call, struct init, call);
    struct core *core = init->shares->core;
    init_end(init);
    broker_release(core);
}

/* --- the start --- */

static int64_t start_of(const struct group_share *group, const struct group_part *part)
{
    return membership_share_has_topic(group, &part->topic) ? 0 : NO_START;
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

enum err share_initialize(struct core *core, const struct group_share *group,
                          const struct group_part *parts, size_t count)
{
    struct shares *shares = share_coordinator_get(core);
    struct slice group_id = group->id;
    bool is_member = broker_cluster_is_on(core), has_start = false;
    for (size_t i = 0; i < count; i++)
        has_start = has_start || start_of(group, &parts[i]) != NO_START;
    if (!is_member && !has_start)
        return ERR_UNSUPPORTED;
    list_for_each (node, &shares->initializations)
        if (slice_equal(LIST_ENTRY(node, struct init, node)->group_id, group_id))
            return ERR_OK;
    struct init *init = init_new(shares, group_id, count);
    if (!init)
        return ERR_NO_MEMORY;
    for (size_t i = 0; i < count; i++) {
        struct init_part *part = &init->parts[i];
        part->init = init;
        part->request =
            (struct share_state_request){.done = part_done,
                                         .is_wanted = is_wanted,
                                         .share = {.verb = CLUSTER_SHARE_INITIALIZE,
                                                   .group_id = init->group_id,
                                                   .topic_id = parts[i].topic,
                                                   .partition = parts[i].index,
                                                   .state_epoch = group->epoch,
                                                   .start = start_of(group, &parts[i])}};
        if (is_member)
            share_state_request_send(shares, &part->request);
    }
    if (!is_member) {
        init->call.done = local_done;
        broker_hold(core);
        broker_call_to_owner(core, &init->call, local_serve);
    }
    return ERR_OK;
}

void share_initialize_close(struct shares *shares)
{
    struct list *node;
    while ((node = list_first(&shares->initializations))) {
        struct init *init = LIST_ENTRY(node, struct init, node);
        for (size_t i = 0; i < init->count && !init->call.done; i++)
            share_state_request_cancel(&init->parts[i].request);
        init_free(init);
    }
}
