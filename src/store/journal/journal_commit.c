// One group commit on a helper thread: direct data and its syncs, then the group and its sync.
// SPDX-License-Identifier: Apache-2.0
#include <errno.h>

#include "lib/base/prefetch.h"
#include "store/journal/journal_state.h"

#define PREFETCH_BATCH_SIZE ((size_t)256)

/* Never twice: after a failure the kernel may call lost pages clean. */
static enum err sync_once(int result)
{
    return result < 0 ? ERR_OFFLINE : ERR_OK;
}

/* These return the offsets in its piece at which the group starts and ends. */
static uint64_t group_start(const struct journal_commit *commit)
{
    return commit->piece->used > 0 ? commit->piece->used : JOURNAL_BLOCK_SIZE;
}

static uint64_t group_end(const struct journal_commit *commit)
{
    return group_start(commit) + journal_group_size(commit->body_size);
}

static bool is_known(const int *fds, unsigned count, int fd)
{
    for (unsigned i = 0; i < count; i++) {
        if (fds[i] == fd)
            return true;
    }
    return false;
}

/* Past the page cache where possible: the log ends behind the run, so its last block may be whole.
 */
static void direct_begin(struct journal_commit *commit, struct os *os,
                         const struct journal_direct *direct)
{
    struct journal_writer *writer = &commit->writer;
    journal_writer_init(writer, os, direct->fd, direct->offset);
    if (!commit->buffer || direct->uncached_fd < 0)
        return;
    journal_writer_uncached(writer, direct->uncached_fd, commit->buffer);
    writer->uncached.speed = &commit->written;
    writer->uncached.is_last = true;
    if (direct->front.size > 0)
        uncached_front(&writer->uncached, direct->front);
}

/* Appends that go on where the one before ended share one call. */
static enum err direct_write(struct journal_commit *commit, struct os *os)
{
    struct journal_writer *writer = &commit->writer;
    uint64_t end = 0;
    journal_writer_init(writer, os, -1, 0);
    list_for_each (node, &commit->entries) {
        struct journal_entry *entry = LIST_ENTRY(node, struct journal_entry, node);
        const struct journal_direct *direct = entry->direct;
        if (!direct || entry->result != ERR_OK)
            continue;
        if (direct->fd != writer->fd || direct->offset != end) {
            enum err err = journal_writer_flush(writer);
            if (err != ERR_OK)
                return err;
            direct_begin(commit, os, direct);
            end = direct->offset;
        }
        if (direct->reserve_size > 0) /* when it fails the write tells */
            (void)os->ops->reserve(os, direct->fd, direct->reserve_offset, direct->reserve_size);
        for (unsigned i = 0; i < direct->part_count; i++) {
            journal_writer_add(writer, direct->parts[i]);
            end += direct->parts[i].size;
        }
    }
    return journal_writer_flush(writer);
}

static enum err direct_sync(struct journal_commit *commit, struct os *os, bool dirs)
{
    unsigned count = 0;
    list_for_each (node, &commit->entries) {
        struct journal_entry *entry = LIST_ENTRY(node, struct journal_entry, node);
        if (!entry->direct || entry->result != ERR_OK)
            continue;
        int fd = dirs ? entry->direct->dir_fd : entry->direct->fd;
        if (fd < 0 || is_known(commit->fds, count, fd))
            continue;
        commit->fds[count++] = fd;
        enum err err = sync_once(dirs ? os->ops->fsync(os, fd) : os->ops->fdatasync(os, fd));
        if (err != ERR_OK)
            return err;
    }
    return ERR_OK;
}

static enum err piece_open(struct journal_commit *commit, struct os *os)
{
    struct journal_piece *piece = commit->piece;
    if (piece->file.fd >= 0)
        return ERR_OK;
    int fd = os->ops->open(os, piece->path,
                           OS_OPEN_READ | OS_OPEN_WRITE | OS_OPEN_CREATE | OS_OPEN_EXCLUSIVE);
    if (fd < 0)
        return err_from_errno(-fd);
    piece->file.fd = fd;
    return ERR_OK;
}

static void group_begin(struct journal_commit *commit, struct os *os)
{
    struct journal_piece *piece = commit->piece;
    bool is_large = commit->body_size >= JOURNAL_UNCACHED_SIZE_MIN;
    journal_writer_init(&commit->writer, os, piece->file.fd, piece->used);
    /* A small group bypasses the page cache only where the file has its blocks already (ADR 22). */
    if (!commit->buffer || (!is_large && group_end(commit) > piece->written))
        return;
    if (piece->uncached_fd == UNCACHED_FD_NONE)
        piece->uncached_fd = uncached_open(os, piece->path);
    if (piece->uncached_fd < 0)
        return;
    journal_writer_uncached(&commit->writer, piece->uncached_fd, commit->buffer);
    /* The time of a small write measures the disk's latency instead of its throughput. */
    if (is_large)
        commit->writer.uncached.speed = &commit->written;
}

/* Loads the start of the next entry's batch, and the entry after it. */
static void prefetch_after(const struct list *entries, struct list *node)
{
    if (node->next == entries)
        return;
    const struct journal_entry *next = LIST_ENTRY(node->next, struct journal_entry, node);
    if (next->parts[2].size > 0)
        prefetch_range(next->parts[2].data, MIN(next->parts[2].size, PREFETCH_BATCH_SIZE));
    prefetch_range(next->node.next, sizeof(*next));
}

static uint32_t body_crc(struct journal_commit *commit)
{
    uint32_t crc = 0;
    list_for_each (node, &commit->entries) {
        struct journal_entry *entry = LIST_ENTRY(node, struct journal_entry, node);
        if (entry->result != ERR_OK)
            continue;
        prefetch_after(&commit->entries, node);
        crc = journal_entry_seal(entry, &commit->head, crc);
    }
    return crc;
}

static enum err group_write(struct journal_commit *commit, struct os *os)
{
    struct journal_piece *piece = commit->piece;
    struct journal_writer *writer = &commit->writer;
    uint8_t file_head[JOURNAL_HEAD_SIZE];
    uint8_t group_head[JOURNAL_HEAD_SIZE];
    struct journal_head head = commit->head;
    group_begin(commit, os);
    if (piece->used == 0) {
        head.magic = JOURNAL_MAGIC_PIECE;
        head.body_size = commit->number_before;
        head.entry_count = JOURNAL_FORMAT_VERSION;
        journal_head_put(file_head, &head);
        journal_writer_add(writer, slice_make(file_head, sizeof(file_head)));
        journal_writer_pad(writer, sizeof(file_head));
    }
    commit->head.crc = body_crc(commit);
    journal_head_put(group_head, &commit->head);
    journal_writer_add(writer, slice_make(group_head, sizeof(group_head)));
    list_for_each (node, &commit->entries) {
        struct journal_entry *entry = LIST_ENTRY(node, struct journal_entry, node);
        if (entry->result != ERR_OK)
            continue;
        journal_writer_add(writer, slice_make(entry->head, sizeof(entry->head)));
        for (size_t i = 0; i < COUNT_OF(entry->parts); i++)
            journal_writer_add(writer, entry->parts[i]);
    }
    journal_writer_pad(writer, sizeof(group_head) + commit->body_size);
    return journal_writer_flush(writer);
}

/* A failed sync may leave the group in the page cache as if it were on the disk. A start that read
 * it there would build on what the next loss of power takes away. */
static void group_void(const struct journal_commit *commit, struct os *os)
{
    static const uint8_t zeros[2 * JOURNAL_BLOCK_SIZE];
    const struct journal_piece *piece = commit->piece;
    struct iovec heads = {(void *)(uintptr_t)zeros,
                          piece->used == 0 ? sizeof(zeros) : JOURNAL_BLOCK_SIZE};
    (void)os->ops->pwritev(os, piece->file.fd, &heads, 1, piece->used);
}

static enum err group_sync(const struct journal_commit *commit, struct os *os, bool is_new)
{
    const struct journal_piece *piece = commit->piece;
    enum err err = sync_once(os->ops->fdatasync(os, piece->file.fd));
    /* while the piece has no group, its name may not have been synced by an attempt before */
    if (err == ERR_OK && (is_new || (piece->used == 0 && piece->written == 0)))
        err = sync_once(os->ops->fsync(os, commit->dir_fd));
    if (err != ERR_OK)
        group_void(commit, os);
    return err;
}

void journal_commit_run(struct core_work *work)
{
    struct journal_commit *commit = CONTAINER_OF(work, struct journal_commit, work);
    struct os *os = core_os(work->core);
    enum err err = direct_write(commit, os);
    if (err == ERR_OK)
        err = direct_sync(commit, os, false);
    if (err == ERR_OK)
        err = direct_sync(commit, os, true);
    bool is_new = commit->piece->file.fd < 0;
    if (err == ERR_OK)
        err = piece_open(commit, os);
    if (err == ERR_OK) {
        err = group_write(commit, os);
        /* The logs use the LSNs of a failed group again. */
        if (err != ERR_OK && err != ERR_OFFLINE)
            err = journal_group_settle(os, commit->piece->file.fd, group_start(commit),
                                       &commit->head, err);
    }
    if (err == ERR_OK)
        err = group_sync(commit, os, is_new);
    if (err == ERR_OK && commit->manifest_fd >= 0) {
        struct manifest_entry manifest_entry = {commit->head.run, commit->head.sequence,
                                                commit->piece->number, group_end(commit), true};
        journal_manifest_put(os, commit->manifest_fd, core_id(work->core), &manifest_entry);
    }
    commit->err = err;
}
