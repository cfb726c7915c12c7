// The invariants that hold for every log between two tasks of its core.
// SPDX-License-Identifier: Apache-2.0
#include "store/log/log.h"

static void check_tail(const struct store_log *log)
{
    const struct tail *tail = &log->tail;
    CHECK(tail->first <= tail->written && tail->written <= tail->committed);
    CHECK(tail->committed <= tail->next && tail->next - tail->first <= tail->capacity);
    CHECK(tail->cached_bytes == 0 || tail->first < tail->written);
    CHECK(log_is_offline(log) || (tail->unwritten_bytes > 0) == (tail->written < tail->committed));
}

/* Checks offsets and segment positions: [start, committed) is durable, [committed, end) is
 * pending. */
static void check_offsets(const struct store_log *log)
{
    const struct log_place *place = &log->place, *next = &log->next;
    CHECK(log->start >= 0 && log->start <= log->committed && log->committed <= log->end);
    CHECK(log->tier.depth >= 0 && log->tier.depth <= log->start);
    CHECK(place->segment_base <= log->committed && next->segment_base <= log->end);
    CHECK(next->segment_base > place->segment_base ||
          (next->segment_base == place->segment_base && next->size >= place->size));
}

static void check_commit(const struct store_log *log)
{
    const struct log_commit *commit = &log->commit;
    CHECK((commit->inflight_count == 0) == list_empty(&commit->inflight));
    CHECK(!list_empty(&commit->queue) || commit->queue_bytes == 0);
    CHECK(commit->lsn_next == commit->lsn + 1 + commit->inflight_count ||
          commit->failure != ERR_OK);
    CHECK(commit->carry_lsn < commit->lsn_next);
    CHECK(commit->is_dirty == !list_empty(&commit->dirty_node));
    CHECK(commit->is_finished == !list_empty(&commit->finished_node));
}

static void check_files(const struct store_log *log)
{
    const struct log_pieces *pieces = &log->pieces;
    CHECK((pieces->count > 0) == (pieces->last != NULL));
    /* Invariant 1: a durable batch is in its segment, or in a journal file that the log keeps. */
    CHECK(pieces->count > 0 || log->tail.written == log->tail.committed || log_is_offline(log));
    CHECK(pieces->count > 0 || list_empty(&pieces->live_node));
    CHECK(log->state != LOG_WAKING || log->job);
    CHECK(log->state != LOG_OPEN || log->place.segment_base < 0 ||
          segment_find(log, log->place.segment_base));
    CHECK(!log->compaction.is_swapping || log->compaction.is_swap_wanted);
    CHECK(!log->compaction.is_swap_wanted || log->compaction.run);
}

static void check_checkpoint(const struct store_log *log)
{
    const struct log_checkpoint *checkpoint = &log->checkpoint;
    bool is_made = checkpoint->state == LOG_CP_WRITE || checkpoint->state == LOG_CP_PUBLISH;
    CHECK(is_made == (checkpoint->publish != NULL));
    CHECK((checkpoint->state == LOG_CP_QUEUED) == !list_empty(&checkpoint->node));
    CHECK(checkpoint->lsn <= log->commit.lsn);
}

bool log_check(const struct store_log *log)
{
    bool is_leaving = log->quiet.purpose != LOG_STAYS;
    CHECK(!log->quiet.is_awaited || is_leaving);
    CHECK(log->refuses != ERR_OK || (!is_leaving && log->commit.failure == ERR_OK));
    check_tail(log);
    if (!log_is_offline(log)) /* else its checkpoint may have been unusable */
        check_offsets(log);
    check_commit(log);
    check_files(log);
    check_checkpoint(log);
    return true;
}
