// Reconstructs a log's state at an earlier offset from its segments, on a worker thread.
// SPDX-License-Identifier: Apache-2.0
//
// Memory holds each producer's last five batches and its open transaction. After a truncation,
// older batches matter again, and transactions whose marker was removed are open again. The batches
// after the new end are therefore scanned for their producers, and the earlier batches are replayed
// for these producers only: from the last segment, then the last three, seven and so on, until
// nothing older matters.
#include "store/log/rewind.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "store/log/index_file.h"
#include "store/log/read.h"

void rewind_init(struct rewind *rewind)
{
    *rewind = (struct rewind){.place.segment_base = -1};
    epochs_init(&rewind->epochs);
    list_init(&rewind->touched);
    map_init(&rewind->by_id, 0);
    producers_init(&rewind->producers, 0);
}

void rewind_deinit(struct rewind *rewind)
{
    struct list *node;
    while ((node = list_pop_front(&rewind->touched)))
        free(LIST_ENTRY(node, struct rewind_producer, node));
    map_deinit(&rewind->by_id);
    producers_deinit(&rewind->producers);
    transactions_free(rewind->transactions);
    epochs_deinit(&rewind->epochs);
    free(rewind->segments);
}

/* --- iterating over the batches of a segment -------------------------------------------------- */

struct walk {
    struct read_window window;
    struct read_scope scope;
    struct segment_file *file;
    struct read_step before; /* the last intact batch */
    struct read_step step;   /* the current one */
    struct batch_header header;
    bool has_batch;
};

static void segment_name(const struct rewind *rewind, uint32_t at, char out[LOG_PATH_SIZE])
{
    (void)snprintf(out, LOG_PATH_SIZE, "%s/%020lld.log", rewind->dir,
                   (long long)rewind->segments[at].base);
}

static enum err walk_open(struct walk *walk, const struct rewind *rewind, uint32_t at,
                          uint32_t position)
{
    const struct rewind_segment *segment = &rewind->segments[at];
    bool is_last = at + 1 == rewind->segment_count;
    char path[LOG_PATH_SIZE];
    *walk = (struct walk){
        .window.os = rewind->os,
        .scope = {.base = segment->base,
                  .limit = segment->size,
                  .offset_end = is_last ? rewind->log_end : rewind->segments[at + 1].base,
                  .epochs = rewind->epochs},
        .step = {position, position == 0 ? segment->base : -1},
    };
    walk->before = walk->step;
    if (segment->size == 0)
        return ERR_OK;
    segment_name(rewind, at, path);
    enum err err = read_segment_open(rewind->os, path, &walk->file);
    if (err == ERR_OK)
        walk->window.fd = walk->file->file.fd;
    return err;
}

static void walk_close(struct walk *walk)
{
    segment_file_unref(walk->file);
    free(walk->window.data);
}

/* Advances to the next batch, skipping damage. Returns ERR_NOT_FOUND at the end. */
static enum err walk_next(struct walk *walk)
{
    if (walk->has_batch) {
        walk->before = walk->step;
        walk->step.position += walk->header.size;
        walk->step.expected = batch_last_offset(&walk->header) + 1;
    }
    enum err err;
    while ((err = read_file_header(&walk->window, &walk->scope, &walk->step, &walk->header)) ==
           ERR_CORRUPT) {
        read_file_blame(&walk->window, &walk->scope, &walk->before, &walk->step);
        err = read_file_resync(&walk->window, &walk->scope, &walk->step);
        walk->before = walk->step;
        if (err != ERR_OK)
            break;
    }
    walk->has_batch = err == ERR_OK;
    return err;
}

/* --- finding the new end ---------------------------------------------------------------------- */

static uint32_t segment_of(const struct rewind *rewind, int64_t offset)
{
    uint32_t at = 0;
    while (at + 1 < rewind->segment_count && rewind->segments[at + 1].base <= offset)
        at++;
    return at;
}

/* Finds the timestamp from which the segment's age is measured. */
static enum err first_ms_find(struct rewind *rewind, uint32_t at)
{
    struct walk walk;
    enum err err = walk_open(&walk, rewind, at, 0);
    if (err == ERR_OK)
        err = walk_next(&walk);
    rewind->place.first_ms = err == ERR_OK ? walk.header.max_timestamp_ms : -1;
    walk_close(&walk);
    return err == ERR_NOT_FOUND ? ERR_OK : err;
}

static enum err end_find(struct rewind *rewind, uint32_t *out_at)
{
    uint32_t at = segment_of(rewind, rewind->offset);
    struct walk walk;
    enum err err = walk_open(&walk, rewind, at, 0);
    uint32_t size = 0;
    rewind->end = rewind->segments[at].base;
    while (err == ERR_OK && (err = walk_next(&walk)) == ERR_OK &&
           batch_last_offset(&walk.header) < rewind->offset) {
        rewind->end = batch_last_offset(&walk.header) + 1;
        size = walk.step.position + walk.header.size;
    }
    walk_close(&walk);
    if (err != ERR_OK && err != ERR_NOT_FOUND)
        return err;
    if (size == 0 && at > 0) /* the whole segment is removed; the log ends in the previous one */
        size = rewind->segments[--at].size;
    *out_at = at;
    if (size == 0)
        return ERR_OK;
    rewind->place = (struct log_place){rewind->segments[at].base, size, -1};
    return first_ms_find(rewind, at);
}

/* --- finding the affected producers ----------------------------------------------------------- */

static enum err producer_touch(struct rewind *rewind, const struct batch_header *header)
{
    if (header->producer_id < 0 || map_get_u64(&rewind->by_id, (uint64_t)header->producer_id))
        return ERR_OK;
    struct rewind_producer *producer = calloc(1, sizeof(*producer));
    if (!producer)
        return ERR_NO_MEMORY;
    if (!map_put_u64(&rewind->by_id, (uint64_t)header->producer_id, producer, NULL)) {
        free(producer);
        return ERR_NO_MEMORY;
    }
    producer->producer_id = header->producer_id;
    producer->is_new = header->producer_epoch == 0 && header->base_sequence == 0;
    list_push_back(&rewind->touched, &producer->node);
    return ERR_OK;
}

static enum err touched_find(struct rewind *rewind)
{
    enum err err = ERR_OK;
    for (uint32_t at = segment_of(rewind, rewind->end); at < rewind->segment_count && !err; at++) {
        struct walk walk;
        bool is_place = rewind->segments[at].base == rewind->place.segment_base;
        err = walk_open(&walk, rewind, at, is_place ? rewind->place.size : 0);
        while (err == ERR_OK && (err = walk_next(&walk)) == ERR_OK)
            err = producer_touch(rewind, &walk.header);
        walk_close(&walk);
        err = err == ERR_NOT_FOUND ? ERR_OK : err;
    }
    return err;
}

/* --- replaying their earlier state ------------------------------------------------------------ */

static enum err replay_marker(struct rewind *rewind, struct walk *walk,
                              struct rewind_producer *producer)
{
    struct transactions_marker marker;
    const uint8_t *bytes;
    ssize_t size = read_file_get(&walk->window, walk->step.position, walk->header.size, &bytes);
    if (size < 0)
        return err_from_errno((int)-size);
    if (size < (ssize_t)walk->header.size ||
        transactions_marker_read(slice_make(bytes, walk->header.size), &walk->header, &marker) !=
            ERR_OK)
        return ERR_OK; /* damaged or emptied */
    producer->has_marker = true;
    transactions_end(rewind->transactions, &walk->header, &marker);
    transactions_commit(rewind->transactions, batch_last_offset(&walk->header) + 1);
    return producers_add_marker(&rewind->producers, &walk->header, marker.coordinator_epoch,
                                walk->header.max_timestamp_ms);
}

static enum err replay_batch(struct rewind *rewind, struct walk *walk)
{
    const struct batch_header *header = &walk->header;
    struct rewind_producer *producer =
        header->producer_id < 0 ? NULL : map_get_u64(&rewind->by_id, (uint64_t)header->producer_id);
    if (!producer)
        return ERR_OK;
    /* A damaged file may have intact copies of earlier batches. */
    if (header->base_offset < rewind->replayed)
        return ERR_OK;
    rewind->replayed = header->base_offset + 1;
    if (header->attributes & BATCH_CONTROL)
        return replay_marker(rewind, walk, producer);
    if (producer->epoch != header->producer_epoch)
        producer->batch_count = 0;
    producer->epoch = header->producer_epoch;
    producer->batch_count++;
    producer->has_begun |= header->base_sequence == 0;
    producer->is_transactional = header->attributes & BATCH_TRANSACTIONAL;
    enum err err = producers_add(&rewind->producers, header, header->max_timestamp_ms);
    if (err == ERR_OK && producer->is_transactional && header->record_count > 0)
        err = transactions_add(rewind->transactions, header, header->max_timestamp_ms);
    return err;
}

/* Replays from the given segment to the log's new end. */
static enum err replay_from(struct rewind *rewind, uint32_t from, uint32_t last)
{
    enum err err = ERR_OK;
    list_for_each (node, &rewind->touched)
        LIST_ENTRY(node, struct rewind_producer, node)->batch_count = 0;
    rewind->replayed = 0;
    producers_deinit(&rewind->producers);
    transactions_free(rewind->transactions);
    rewind->transactions = transactions_new(rewind->seed, NULL);
    if (!rewind->transactions)
        return ERR_NO_MEMORY;
    for (uint32_t at = from; at <= last && err == ERR_OK; at++) {
        struct walk walk;
        err = walk_open(&walk, rewind, at, 0);
        while (err == ERR_OK && (err = walk_next(&walk)) == ERR_OK &&
               walk.header.base_offset < rewind->end)
            err = replay_batch(rewind, &walk);
        walk_close(&walk);
        err = err == ERR_NOT_FOUND ? ERR_OK : err;
    }
    return err;
}

/* Whether enough of the producer's batches were replayed to know its state. An open transaction
 * starts after the producer's previous marker, or with the first batch of its epoch. */
static bool is_known(const struct rewind_producer *producer)
{
    return producer->is_new || producer->has_begun ||
           (producer->batch_count >= PRODUCERS_BATCH_COUNT &&
            (producer->has_marker || !producer->is_transactional));
}

static bool are_known(const struct rewind *rewind)
{
    list_for_each (node, &rewind->touched) {
        if (!is_known(LIST_ENTRY(node, struct rewind_producer, node)))
            return false;
    }
    return true;
}

static enum err replay(struct rewind *rewind, uint32_t last)
{
    uint32_t from = last + 1;
    enum err err = ERR_OK;
    for (uint32_t count = 1; from > 0 && err == ERR_OK && !are_known(rewind); count *= 2) {
        from -= MIN(from, count);
        err = replay_from(rewind, from, last);
    }
    return err;
}

/* A log has no directory if its records were deleted before they left the journal. */
static enum err names_sync(const struct rewind *rewind)
{
    struct os *os = rewind->os;
    int fd = os->ops->open(os, rewind->dir, OS_OPEN_READ | OS_OPEN_DIRECTORY);
    if (fd == -ENOENT)
        return ERR_OK;
    int error = fd < 0 ? fd : os->ops->fsync(os, fd);
    if (fd >= 0)
        os->ops->close(os, fd);
    return error < 0 ? err_from_errno(-error) : ERR_OK;
}

/* The segment's index files refer to removed batches, so they must be durably deleted before new
 * batches are written. */
static enum err index_remove(const struct rewind *rewind, uint32_t at)
{
    char path[LOG_PATH_SIZE];
    segment_name(rewind, at, path);
    index_file_remove(rewind->os, path);
    return names_sync(rewind);
}

enum err rewind_remove(const struct rewind *rewind, int64_t base)
{
    char path[LOG_PATH_SIZE];
    struct os *os = rewind->os;
    bool is_removed = false;
    for (uint32_t i = 0; i < rewind->segment_count; i++) {
        if (rewind->segments[i].base <= base)
            continue;
        segment_name(rewind, i, path);
        (void)os->ops->unlink(os, path); /* on failure, removed when the log opens */
        index_file_remove(os, path);
        is_removed = true;
    }
    return is_removed ? names_sync(rewind) : ERR_OK;
}

enum err rewind_run(struct rewind *rewind)
{
    uint32_t last = 0;
    enum err err = end_find(rewind, &last);
    if (err == ERR_OK)
        err = touched_find(rewind);
    if (err != ERR_OK || rewind->place.segment_base < 0)
        return err;
    err = replay(rewind, last);
    if (err == ERR_OK && rewind->place.size < rewind->segments[last].size)
        err = index_remove(rewind, last);
    return err;
}
