// The journal manifest records each core's durable journal position, to detect lost files.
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
#include "store/journal/journal_manifest.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "store/disk/sync_dir.h"
#include "store/disk/sync_recovered.h"
#include "store/journal/journal_group.h"

#define PATH_SIZE_MAX 4096
#define CORES_MAX     4096

static void path_format(char out[PATH_SIZE_MAX], const char *dir, const char *name)
{
    (void)snprintf(out, PATH_SIZE_MAX, "%s/%s", dir, name);
}

static enum err slots_read(struct manifest *manifest)
{
    struct os *os = manifest->os;
    struct os_stat stat;
    int error = os->ops->fstat(os, manifest->fd, &stat);
    if (error < 0)
        return err_from_errno(-error);
    /* A slot that a power cut has shortened by zeros becomes valid when the file grows again. */
    size_t count = (size_t)MIN((stat.size_bytes + MANIFEST_SLOT_SIZE - 1) / MANIFEST_SLOT_SIZE,
                               (uint64_t)CORES_MAX);
    manifest->items = count > 0 ? calloc(count, sizeof(*manifest->items)) : NULL;
    if (count > 0 && !manifest->items)
        return ERR_NO_MEMORY;
    for (size_t i = 0; i < count; i++) {
        uint8_t bytes[MANIFEST_SLOT_SIZE] = {0};
        struct journal_head head;
        ssize_t size = os->ops->pread(os, manifest->fd, bytes, sizeof(bytes),
                                      (uint64_t)i * MANIFEST_SLOT_SIZE);
        if (size < 0) /* Without the entry, this start would delete a file that the next needs. */
            return err_from_errno((int)-size);
        if (journal_head_get(bytes, JOURNAL_MAGIC_MANIFEST, &head))
            manifest->items[manifest->count++] = (struct manifest_entry){
                head.run, head.sequence, head.number, head.body_size, head.crc != 0};
    }
    return ERR_OK;
}

enum err journal_manifest_open(struct manifest *manifest, struct os *os, const char *dir)
{
    char running[PATH_SIZE_MAX], stopped[PATH_SIZE_MAX];
    struct os_stat stat;
    unsigned flags = OS_OPEN_READ | OS_OPEN_WRITE;
    path_format(running, dir, "running");
    path_format(stopped, dir, "stopped");
    manifest->os = os;
    manifest->fd = os->ops->open(os, running, flags);
    if (manifest->fd >= 0) {
        manifest->stop = MANIFEST_KILLED;
        /* Sync the manifest, or a power cut could restore an older one whose journal files are
         * deleted. */
        return sync_recovered(os, manifest->fd) < 0 ? ERR_IO : slots_read(manifest);
    }
    if (manifest->fd == -ENOENT) {
        manifest->stop = os->ops->stat(os, stopped, &stat) == 0 ? MANIFEST_CLEAN : MANIFEST_UNKNOWN;
        manifest->fd = os->ops->open(os, running, flags | OS_OPEN_CREATE);
    }
    if (manifest->fd < 0)
        return err_from_errno(-manifest->fd);
    /* A directory without either file counts as a backup, so the new name must be durable first.
     * If both files stay, "running" takes precedence. */
    if (manifest->stop == MANIFEST_CLEAN && sync_dir(os, dir) >= 0)
        (void)os->ops->unlink(os, stopped);
    return ERR_OK;
}

bool journal_manifest_drop_guarded(struct manifest *manifest)
{
    size_t before = manifest->count;
    manifest->count = 0;
    for (size_t i = 0; i < before; i++) {
        if (!manifest->items[i].is_guarded)
            manifest->items[manifest->count++] = manifest->items[i];
    }
    return manifest->count < before;
}

bool journal_manifest_has_unguarded(const struct manifest *manifest)
{
    for (size_t i = 0; i < manifest->count; i++) {
        if (!manifest->items[i].is_guarded)
            return true;
    }
    return false;
}

enum err journal_manifest_reset(struct manifest *manifest)
{
    struct os *os = manifest->os;
    int error = os->ops->truncate(os, manifest->fd, 0);
    if (error >= 0)
        error = os->ops->fdatasync(os, manifest->fd);
    return error < 0 ? err_from_errno(-error) : ERR_OK;
}

void journal_manifest_close(struct manifest *manifest, const char *dir, bool is_clean)
{
    struct os *os = manifest->os;
    if (manifest->fd >= 0) {
        char running[PATH_SIZE_MAX], stopped[PATH_SIZE_MAX];
        path_format(running, dir, "running");
        path_format(stopped, dir, "stopped");
        if (is_clean)
            (void)os->ops->rename(os, running, stopped);
        os->ops->close(os, manifest->fd);
    }
    free(manifest->items);
    *manifest = (struct manifest){.fd = -1};
}

void journal_manifest_put(struct os *os, int fd, unsigned core,
                          const struct manifest_entry *manifest_entry)
{
    uint8_t bytes[MANIFEST_SLOT_SIZE];
    struct journal_head head = {
        .magic = JOURNAL_MAGIC_MANIFEST,
        .crc = manifest_entry->is_guarded,
        .number = manifest_entry->piece,
        .run = manifest_entry->run,
        .sequence = manifest_entry->sequence,
        .durable = manifest_entry->sequence,
        .body_size = manifest_entry->used,
        .entry_count = JOURNAL_FORMAT_VERSION,
        .core = core,
    };
    struct iovec part = {bytes, sizeof(bytes)};
    journal_head_put(bytes, &head);
    (void)os->ops->pwritev(os, fd, &part, 1, (uint64_t)core * MANIFEST_SLOT_SIZE);
}
