// The journal manifest: how far each core's journal got, which the next start must find.
// SPDX-License-Identifier: Apache-2.0
//
// Format. While a server runs, its data directory has the file "running"; after a stop that leaves
// nothing in the journal, it is renamed to "stopped". It has 64 bytes per core: a header as in
// journal_group.h, with the magic "LTL1", for the last durable group. number is the group's journal
// file, body_size is that file's size including the group, and crc is 1 from data format 3 on, else
// 0.
//
// A start keeps the newest journal file of each run in the manifest, so that every file that the
// manifest names exists.
#include "store/tally.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "store/journal_group.h"

#define PATH_SIZE_MAX 4096
#define CORES_MAX     4096

static void path_make(char out[PATH_SIZE_MAX], const char *dir, const char *name)
{
    (void)snprintf(out, PATH_SIZE_MAX, "%s/%s", dir, name);
}

static enum err slots_read(struct tallies *tallies)
{
    struct os *os = tallies->os;
    struct os_stat stat;
    int error = os->ops->fstat(os, tallies->fd, &stat);
    if (error < 0)
        return err_from_errno(-error);
    size_t count = (size_t)MIN(stat.size_bytes / TALLY_SLOT_SIZE, (uint64_t)CORES_MAX);
    tallies->items = count > 0 ? calloc(count, sizeof(*tallies->items)) : NULL;
    if (count > 0 && !tallies->items)
        return ERR_NO_MEMORY;
    for (size_t i = 0; i < count; i++) {
        uint8_t bytes[TALLY_SLOT_SIZE];
        struct journal_head head;
        ssize_t size =
            os->ops->pread(os, tallies->fd, bytes, sizeof(bytes), (uint64_t)i * TALLY_SLOT_SIZE);
        if (size == (ssize_t)sizeof(bytes) && journal_head_get(bytes, JOURNAL_MAGIC_TALLY, &head))
            tallies->items[tallies->count++] =
                (struct tally){head.run, head.sequence, head.number, head.body_size, head.crc != 0};
    }
    return ERR_OK;
}

enum err tally_open(struct tallies *tallies, struct os *os, const char *dir)
{
    char running[PATH_SIZE_MAX], stopped[PATH_SIZE_MAX];
    struct os_stat stat;
    unsigned flags = OS_OPEN_READ | OS_OPEN_WRITE;
    path_make(running, dir, "running");
    path_make(stopped, dir, "stopped");
    tallies->os = os;
    tallies->fd = os->ops->open(os, running, flags);
    if (tallies->fd >= 0) {
        enum err err = slots_read(tallies);
        tallies->stop = TALLY_KILLED;
        /* Otherwise a power cut could restore an older manifest whose journal files are deleted. */
        if (err == ERR_OK && tallies->count > 0 && os->ops->fdatasync(os, tallies->fd) < 0)
            err = ERR_IO;
        return err;
    }
    if (tallies->fd == -ENOENT) {
        tallies->stop = os->ops->stat(os, stopped, &stat) == 0 ? TALLY_CLEAN : TALLY_UNKNOWN;
        tallies->fd = os->ops->open(os, running, flags | OS_OPEN_CREATE);
    }
    if (tallies->fd < 0)
        return err_from_errno(-tallies->fd);
    if (tallies->stop == TALLY_CLEAN)
        (void)os->ops->unlink(os, stopped); /* "running" takes precedence if this fails */
    return ERR_OK;
}

bool tally_drop_guarded(struct tallies *tallies)
{
    size_t before = tallies->count;
    tallies->count = 0;
    for (size_t i = 0; i < before; i++) {
        if (!tallies->items[i].is_guarded)
            tallies->items[tallies->count++] = tallies->items[i];
    }
    return tallies->count < before;
}

bool tally_has_unguarded(const struct tallies *tallies)
{
    for (size_t i = 0; i < tallies->count; i++) {
        if (!tallies->items[i].is_guarded)
            return true;
    }
    return false;
}

void tally_guard(struct tallies *tallies)
{
    struct os *os = tallies->os;
    uint8_t bytes[TALLY_SLOT_SIZE];
    struct journal_head head;
    for (unsigned i = 0; i < CORES_MAX; i++) {
        if (os->ops->pread(os, tallies->fd, bytes, sizeof(bytes), (uint64_t)i * TALLY_SLOT_SIZE) !=
            (ssize_t)sizeof(bytes))
            return;
        if (journal_head_get(bytes, JOURNAL_MAGIC_TALLY, &head) && head.crc == 0)
            tally_put(os, tallies->fd, i,
                      &(struct tally){head.run, head.sequence, head.number, head.body_size, true});
    }
}

enum err tally_reset(struct tallies *tallies)
{
    struct os *os = tallies->os;
    int error = os->ops->truncate(os, tallies->fd, 0);
    if (error >= 0)
        error = os->ops->fdatasync(os, tallies->fd);
    return error < 0 ? err_from_errno(-error) : ERR_OK;
}

void tally_close(struct tallies *tallies, const char *dir, bool is_clean)
{
    struct os *os = tallies->os;
    if (tallies->fd >= 0) {
        char running[PATH_SIZE_MAX], stopped[PATH_SIZE_MAX];
        path_make(running, dir, "running");
        path_make(stopped, dir, "stopped");
        if (is_clean)
            (void)os->ops->rename(os, running, stopped);
        os->ops->close(os, tallies->fd);
    }
    free(tallies->items);
    *tallies = (struct tallies){.fd = -1};
}

void tally_put(struct os *os, int fd, unsigned core, const struct tally *tally)
{
    uint8_t bytes[TALLY_SLOT_SIZE];
    struct journal_head head = {
        .magic = JOURNAL_MAGIC_TALLY,
        .crc = tally->is_guarded,
        .number = tally->piece,
        .run = tally->run,
        .sequence = tally->sequence,
        .durable = tally->sequence,
        .body_size = tally->used,
        .entry_count = JOURNAL_FORMAT_VERSION,
        .core = core,
    };
    struct iovec part = {bytes, sizeof(bytes)};
    journal_head_put(bytes, &head);
    (void)os->ops->pwritev(os, fd, &part, 1, (uint64_t)core * TALLY_SLOT_SIZE);
}
