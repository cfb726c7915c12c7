// Cursors of the cluster partitions that this node leads; the share coordinator stores their state.
// SPDX-License-Identifier: Apache-2.0
//
// A cursor reads its state on first use, and writes all of it after each change. If a write may
// have failed, or another node has led the partition meanwhile, the cursor reads its state again.
#include <stdlib.h>

#include "broker/cluster.h"
#include "state/share/share_state.h"

struct share_remote {
    struct share_cursor *cursor;
    struct share_state_request request;
    struct cluster_share_run *runs; /* buffer for the write request */
    size_t run_room;
    int32_t leader_epoch; /* leader epoch in which the state was read */
    bool is_in_flight;
};

bool share_remote_follow(struct share_cursor *cursor, const struct broker_topic *topic)
{
    int32_t index = cursor->part.index;
    if (!cursor->topic ||
        broker_partition_at(cursor->topic, index) == broker_partition_at(topic, index))
        return true;
    if (cursor->is_writing || cursor->is_starting || cursor->reader || cursor->watch.armed ||
        share_remote_is_busy(cursor))
        return false;
    share_cursor_clear(cursor, 0);
    return true;
}

bool share_remote_is_busy(const struct share_cursor *cursor)
{
    return cursor->remote && cursor->remote->is_in_flight;
}

void share_remote_free(struct share_cursor *cursor)
{
    struct share_remote *remote = cursor->remote;
    if (!remote)
        return;
    if (remote->is_in_flight)
        share_state_request_cancel(&remote->request);
    budget_release(cursor->group->shares->budget,
                   sizeof(*remote) + remote->run_room * sizeof(*remote->runs));
    free(remote->runs);
    free(remote);
    cursor->remote = NULL;
}

static struct share_remote *remote_get(struct share_cursor *cursor)
{
    struct budget *budget = cursor->group->shares->budget;
    if (cursor->remote || !budget_charge(budget, sizeof(struct share_remote)))
        return cursor->remote;
    cursor->remote = calloc(1, sizeof(*cursor->remote));
    if (cursor->remote)
        cursor->remote->cursor = cursor;
    else
        budget_release(budget, sizeof(struct share_remote));
    return cursor->remote;
}

static void request_prepare(struct share_cursor *cursor, enum cluster_share_verb verb,
                            void (*done)(struct share_state_request *request))
{
    struct share_remote *remote = cursor->remote;
    remote->is_in_flight = true;
    remote->request = (struct share_state_request){
        .done = done,
        .share = {.verb = verb,
                  .group_id = cursor->group->id,
                  .topic_id = cursor->part.topic,
                  .partition = cursor->part.index,
                  .leader_epoch = remote->leader_epoch,
                  .state_epoch = cursor->state_epoch},
    };
}

/* --- reading ---------------------------------------------------------------------------------- */

static enum err state_take(struct share_cursor *cursor, const struct cluster_share *share)
{
    share_cursor_clear(cursor, share->start);
    cursor->state_epoch = share->state_epoch;
    enum err err = share_record_take_runs(&cursor->cursor, share->runs, share->run_count);
    share_cursor_restored(&cursor->cursor);
    return err;
}

static void read_done(struct share_state_request *request)
{
    struct share_remote *remote = CONTAINER_OF(request, struct share_remote, request);
    struct share_cursor *cursor = remote->cursor;
    enum err err = request->share.err;
    remote->is_in_flight = false;
    if (!err)
        err = state_take(cursor, &request->share);
    if (err) {
        share_cursor_fail(cursor, err == ERR_FENCED ? ERR_MOVED : err);
        share_coordinator_tidy(cursor->group);
        return;
    }
    if (request->share.start < 0) {
        share_cursor_start(cursor, share_coordinator_settings(cursor->group));
        return;
    }
    cursor->is_ready = true;
    share_cursor_settle(cursor);
    share_cursor_wake(cursor);
    share_coordinator_tidy(cursor->group);
}

void share_remote_begin(struct share_cursor *cursor)
{
    if (share_remote_is_busy(cursor) || cursor->is_starting || cursor->is_writing)
        return;
    struct share_remote *remote = remote_get(cursor);
    const struct broker_partition *partition =
        broker_partition_at(cursor->topic, cursor->part.index);
    if (!remote) {
        share_cursor_fail(cursor, ERR_NO_MEMORY);
        return;
    }
    remote->leader_epoch = broker_partition_epoch(partition);
    request_prepare(cursor, CLUSTER_SHARE_READ, read_done);
    share_state_request_send(cursor->group->shares, &remote->request);
}

/* --- writing ---------------------------------------------------------------------------------- */

static void write_done(struct share_state_request *request)
{
    struct share_remote *remote = CONTAINER_OF(request, struct share_remote, request);
    enum err err = request->share.err;
    remote->is_in_flight = false;
    share_cursor_written(remote->cursor,
                         err == ERR_FENCED || err == ERR_EPOCH_FENCED ? ERR_MOVED : err);
}

static bool runs_room(struct share_remote *remote, size_t count)
{
    struct budget *budget = remote->cursor->group->shares->budget;
    size_t more = (count - remote->run_room) * sizeof(*remote->runs);
    if (count <= remote->run_room)
        return true;
    if (!budget_charge(budget, more))
        return false;
    struct cluster_share_run *runs = reallocarray(remote->runs, count, sizeof(*runs));
    if (!runs) {
        budget_release(budget, more);
        return false;
    }
    remote->runs = runs;
    remote->run_room = count;
    return true;
}

static void write_failed(struct broker_call *call)
{
    share_cursor_written(CONTAINER_OF(call, struct share_cursor, append.call), call->err);
}

void share_remote_write(struct share_cursor *cursor)
{
    struct share_remote *remote = cursor->remote;
    struct shares *shares = cursor->group->shares;
    if (!remote || !runs_room(remote, cursor->cursor.run_count)) {
        cursor->append = (struct broker_append){.call.done = write_failed};
        broker_call_fail(shares->core, &cursor->append.call, ERR_NO_MEMORY);
        return;
    }
    request_prepare(cursor, CLUSTER_SHARE_WRITE, write_done);
    struct cluster_share *share = &remote->request.share;
    share->start = cursor->cursor.start;
    share->over = (int32_t)MIN(share_cursor_over(&cursor->cursor), (int64_t)INT32_MAX);
    share->runs = remote->runs;
    share->run_count = share_record_runs(&cursor->cursor, remote->runs);
    share_state_request_send(shares, &remote->request);
}
