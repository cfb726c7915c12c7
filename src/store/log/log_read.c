// Reading a log: what the caller may have, and whether the log must wake first.
// SPDX-License-Identifier: Apache-2.0
#include "store/crypt/crypt.h"
#include "store/log/log.h"
#include "store/log/store_sync.h"

bool store_log_is_in_tail(const struct store_log *log, int64_t offset)
{
    const struct tail *tail = &log->tail;
    return tail->next > tail->first && tail_at(tail, tail->first)->base_offset <= offset;
}

enum err store_log_read(struct store_log *log, struct store_read *read)
{
    read->chunks = NULL;
    read->chunk_count = 0;
    read->size = 0;
    read->aborted = NULL;
    read->aborted_budget = NULL;
    read->aborted_count = 0;
    read->offset_next = read->offset;
    read->want_memory |= store_crypt_is_on(log->store->os); /* sendfile cannot decrypt */
    list_init(&read->node);
    log_decode(log);
    log->is_used = true;
    if (read->offset < log_tier_first(log) || read->offset > log->end)
        return ERR_OUT_OF_RANGE;
    if (read->offset >= MIN(read->offset_limit, log->end))
        return ERR_OK;
    if (read->size_max < BATCH_HEADER_SIZE && !read->want_one)
        return ERR_OK;
    if (read->offset < log->start)
        return log->tier.state ? log->store->tier_ops->read(log, read) : ERR_IO;
    bool in_tail = store_log_is_in_tail(log, read->offset);
    if (!in_tail && read != &log->home->scrub.read)
        log->behind_until_s = log_now_s(log) + LOG_BEHIND_S;
    if ((log->state == LOG_OPEN && !log->compaction.is_swapping) || in_tail) {
        enum err err = read_open(log, read);
        return err == ERR_OK ? read_aborted_add(log, read) : err;
    }
    if (log_is_offline(log))
        return ERR_OFFLINE;
    list_push_back(&log->readers.reads, &read->node);
    log_wake(log);
    return ERR_AGAIN;
}
