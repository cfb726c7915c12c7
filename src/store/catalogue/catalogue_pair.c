// Reads a catalogue file together with its copy, and repairs either from the other.
// SPDX-License-Identifier: Apache-2.0
//
// Both files have each group at the same position. A group is durable in the original before it is
// written to the copy, so a copy that has more than its original proves that the original is
// damaged.
//
// An earlier release reads and writes only originals. If it has run on a damaged original, its
// changes have replaced the changes found only in the copy, and the logs follow its changes. Such a
// copy has another run than its original, or groups whose sequences a later file uses again.
#include "store/catalogue/catalogue_pair.h"

#include <errno.h>
#include <stdlib.h>

#include "store/catalogue/catalogue_state.h"
#include "store/disk/sync_recovered.h"

const char *catalogue_pair_kind(bool is_snapshot, enum catalogue_role role)
{
    if (role == CATALOGUE_COPY)
        return is_snapshot ? "copy-of-snapshot" : "copy-of-changes";
    return is_snapshot ? "snapshot" : "changes";
}

uint64_t catalogue_pair_number(const char *name, bool is_snapshot)
{
    uint64_t number = catalogue_number(name, catalogue_pair_kind(is_snapshot, CATALOGUE_ORIGINAL));
    return number ? number
                  : catalogue_number(name, catalogue_pair_kind(is_snapshot, CATALOGUE_COPY));
}

static int file_open(const struct catalogue_pair *pair, enum catalogue_role role, unsigned flags)
{
    const char *kind = catalogue_pair_kind(pair->name.is_snapshot, role);
    char *path = catalogue_path(pair->dir, kind, pair->name.number);
    int fd = path ? pair->os->ops->open(pair->os, path, flags) : -ENOMEM;
    free(path);
    return fd;
}

/* --- reading --- */

static enum err side_advance(struct catalogue_side *side)
{
    enum err err;
    while ((err = journal_scan_next(&side->scan, &side->step)) == ERR_OK &&
           side->step.kind == JOURNAL_SCAN_BAD)
        side->is_damaged = true;
    return err;
}

static enum err side_open(struct catalogue_pair *pair, enum catalogue_role role)
{
    struct catalogue_side *side = &pair->sides[role];
    bool is_snapshot = pair->name.is_snapshot;
    const uint32_t magics[2] = {is_snapshot ? JOURNAL_MAGIC_SNAPSHOT : JOURNAL_MAGIC_CHANGES,
                                is_snapshot ? JOURNAL_MAGIC_SNAPPED : JOURNAL_MAGIC_CHANGE};
    int fd = file_open(pair, role, OS_OPEN_READ);
    if (fd < 0)
        return fd == -ENOENT ? ERR_OK : err_from_errno(-fd);
    side->fd = fd;
    if (sync_recovered(pair->os, fd) < 0)
        return ERR_IO;
    enum err err = journal_scan_start(&side->scan, fd, pair->name.number, magics);
    return err == ERR_OK ? side_advance(side) : err;
}

static void side_close(struct os *os, struct catalogue_side *side)
{
    if (side->fd >= 0)
        os->ops->close(os, side->fd);
    free(side->scan.buffer);
    side->fd = -1;
    side->scan = (struct journal_scan){.os = os};
    side->step = (struct journal_scan_step){.kind = JOURNAL_SCAN_END};
}

enum err catalogue_pair_open(struct catalogue_pair *pair)
{
    struct catalogue_side *original = &pair->sides[CATALOGUE_ORIGINAL];
    struct catalogue_side *copy = &pair->sides[CATALOGUE_COPY];
    original->fd = copy->fd = -1;
    side_close(pair->os, original);
    side_close(pair->os, copy);
    enum err err = side_open(pair, CATALOGUE_ORIGINAL);
    if (err == ERR_OK)
        err = side_open(pair, CATALOGUE_COPY);
    if (err != ERR_OK)
        return err;
    if (original->scan.run != 0 && copy->scan.run != 0 && original->scan.run != copy->scan.run) {
        side_close(pair->os, copy);
        pair->is_superseded = true;
    }
    if (original->scan.has_head || copy->scan.has_head)
        pair->head = original->scan.has_head ? &original->scan.head : &copy->scan.head;
    for (size_t i = 0; i < CATALOGUE_ROLE_COUNT; i++) {
        struct catalogue_side *side = &pair->sides[i];
        side->is_incomplete = pair->head && !side->scan.has_head;
        side->is_damaged |= side->is_incomplete && side->step.kind == JOURNAL_SCAN_GROUP;
    }
    return ERR_OK;
}

static uint64_t side_sequence(const struct catalogue_side *side)
{
    return side->step.kind == JOURNAL_SCAN_GROUP ? side->step.sequence : UINT64_MAX;
}

enum err catalogue_pair_next(struct catalogue_pair *pair, const struct journal_scan_step **out)
{
    struct catalogue_side *original = &pair->sides[CATALOGUE_ORIGINAL];
    struct catalogue_side *copy = &pair->sides[CATALOGUE_COPY];
    for (size_t i = 0; i < CATALOGUE_ROLE_COUNT; i++) {
        enum err err = pair->sides[i].is_consumed ? side_advance(&pair->sides[i]) : ERR_OK;
        pair->sides[i].is_consumed = false;
        if (err != ERR_OK)
            return err;
    }
    uint64_t sequence = MIN(side_sequence(original), side_sequence(copy));
    uint64_t limit = pair->name.sequence_limit;
    if (sequence == UINT64_MAX)
        return ERR_NOT_FOUND;
    if (pair->name.is_limit_certain && sequence == limit && copy->step.kind == JOURNAL_SCAN_END)
        return ERR_NOT_FOUND;
    if (original->step.kind == JOURNAL_SCAN_END && limit != 0 && sequence >= limit) {
        pair->is_superseded = true;
        return ERR_NOT_FOUND;
    }
    for (size_t i = 0; i < CATALOGUE_ROLE_COUNT; i++) {
        pair->sides[i].is_consumed = side_sequence(&pair->sides[i]) == sequence;
        pair->sides[i].is_incomplete |= !pair->sides[i].is_consumed;
    }
    *out = original->is_consumed ? &original->step : &copy->step;
    pair->end = (*out)->end;
    return ERR_OK;
}

bool catalogue_pair_lacks(const struct catalogue_pair *pair, uint64_t sequence)
{
    const struct catalogue_side *original = &pair->sides[CATALOGUE_ORIGINAL];
    const struct catalogue_side *copy = &pair->sides[CATALOGUE_COPY];
    return (original->step.is_unreadable && original->step.begin >= pair->end) ||
           original->scan.mark >= sequence || (!pair->is_superseded && copy->scan.mark >= sequence);
}

void catalogue_pair_close(struct catalogue_pair *pair)
{
    for (size_t i = 0; i < CATALOGUE_ROLE_COUNT; i++)
        side_close(pair->os, &pair->sides[i]);
}

/* --- repairing --- */

struct repair {
    struct catalogue_pair pair;
    int fds[CATALOGUE_ROLE_COUNT]; /* -1 until something is written */
    struct journal_writer writer;
};

static enum err target_open(struct repair *repair, enum catalogue_role role)
{
    /* A file that is not open for reading is missing or entirely superseded. */
    unsigned flags = repair->pair.sides[role].fd < 0 ? OS_OPEN_CREATE | OS_OPEN_TRUNCATE : 0;
    if (repair->fds[role] < 0)
        repair->fds[role] = file_open(&repair->pair, role, OS_OPEN_WRITE | flags);
    return repair->fds[role] < 0 ? err_from_errno(-repair->fds[role]) : ERR_OK;
}

static enum err step_write(struct repair *repair, enum catalogue_role role,
                           const struct journal_scan_step *step)
{
    uint8_t head[JOURNAL_HEAD_SIZE];
    enum err err = target_open(repair, role);
    if (err != ERR_OK)
        return err;
    journal_head_put(head, &step->head);
    journal_writer_init(&repair->writer, repair->pair.os, repair->fds[role], step->begin);
    journal_writer_add(&repair->writer, slice_make(head, sizeof(head)));
    journal_writer_add(&repair->writer, step->body);
    journal_writer_pad(&repair->writer, sizeof(head) + step->body.size);
    return journal_writer_flush(&repair->writer);
}

static enum err missing_write(struct repair *repair)
{
    struct catalogue_pair *pair = &repair->pair;
    const struct journal_scan_step *step = NULL;
    enum err err = ERR_OK;
    for (enum catalogue_role i = 0; i < CATALOGUE_ROLE_COUNT && err == ERR_OK; i++) {
        if (pair->head && !pair->sides[i].scan.has_head)
            err = step_write(repair, i, &(struct journal_scan_step){.head = *pair->head});
    }
    while (err == ERR_OK && (err = catalogue_pair_next(pair, &step)) == ERR_OK) {
        for (enum catalogue_role i = 0; i < CATALOGUE_ROLE_COUNT && err == ERR_OK; i++) {
            if (!pair->sides[i].is_consumed)
                err = step_write(repair, i, step);
        }
    }
    return err == ERR_NOT_FOUND ? ERR_OK : err;
}

static enum err superseded_cut(struct repair *repair)
{
    struct os *os = repair->pair.os;
    enum err err = target_open(repair, CATALOGUE_COPY);
    uint64_t size = MAX(repair->pair.end, (uint64_t)JOURNAL_GROUP_BLOCK);
    int error = err == ERR_OK ? os->ops->truncate(os, repair->fds[CATALOGUE_COPY], size) : 0;
    return error < 0 ? err_from_errno(-error) : err;
}

enum err catalogue_pair_repair(struct os *os, const char *dir,
                               const struct catalogue_pair_name *name)
{
    struct repair repair = {.pair = {.os = os, .dir = dir, .name = *name}, .fds = {-1, -1}};
    enum err err = catalogue_pair_open(&repair.pair);
    if (err == ERR_OK)
        err = missing_write(&repair);
    if (err == ERR_OK && repair.pair.is_superseded)
        err = superseded_cut(&repair);
    catalogue_pair_close(&repair.pair);
    for (size_t i = 0; i < CATALOGUE_ROLE_COUNT; i++) {
        if (repair.fds[i] < 0)
            continue;
        if (err == ERR_OK && os->ops->fdatasync(os, repair.fds[i]) < 0)
            err = ERR_IO;
        os->ops->close(os, repair.fds[i]);
    }
    return err;
}
