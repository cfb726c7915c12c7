// Reads and writes a stream's checkpoint file, in short steps that do not tie up a worker thread.
// SPDX-License-Identifier: Apache-2.0
//
// The file is a shadow file (shelf.c) with this directory; all numbers are little-endian:
//   number of runs u32, size of the remaining state u32
//   head of the index, 232 bytes (index_image.c)
//   for each piece of the index, 24 bytes: unit u32, size u32, CRC-32C u32, 0 u32, first_seq u64
//     (blocks only); slab pages come first, then blocks, then pages of long subjects
//   for each run, 24 bytes: unit u32, size u32, CRC-32C u32, kind u32, newest i64
//   for each unused subject, u32
//   the remaining state (checkpoint_rest.c)
// A directory whose head is all zeros lists no pieces. It has a run of kind 4 instead, which refers
// to the directory that lists them; the runs and remaining state of that one are obsolete.
//
// From startup until the whole file is verified, its name ends with `-`, and each startup that
// finds it unverified appends another. A startup that finds `----` verifies the file before using
// it, so that a corrupt file cannot crash the server indefinitely.
#include "jetstream/ledger.h"

#include <stdlib.h>

#define STEP_SIZE   ((size_t)8 << 20) /* bytes written or verified per step */
#define STEP_PIECES 4096
#define MAP_SIZE    ((size_t)1 << 20) /* bytes of new pieces that justify a new mapping */

struct top {
    uint32_t run_count;
    uint32_t rest_size;
    struct jetstream_index_head head;
};
_Static_assert(sizeof(struct top) == 240, "layout of the file");
_Static_assert(sizeof(struct jetstream_notes) == 24, "layout of the file");

/* --- reading ---------------------------------------------------------------------------------- */

/* Takes the next `count` items from the directory. Returns NULL if it is too short. */
static const void *take(struct slice *rest, size_t count, size_t size)
{
    const void *at = rest->data;
    if (count > rest->size / size)
        return NULL;
    *rest = slice_make(rest->data + count * size, rest->size - count * size);
    return at;
}

/* The parts of a directory whose checksum is valid. */
struct parts {
    const struct top *top;
    const struct jetstream_index_piece *pieces;
    const struct jetstream_notes *runs;
    const uint32_t *unused;
    struct slice rest;
};

static bool split(struct slice left, struct parts *out)
{
    const struct top *top = out->top = take(&left, 1, sizeof(*top));
    if (!top)
        return false;
    out->pieces = take(&left, jetstream_index_head_pieces(&top->head), sizeof(*out->pieces));
    out->runs = take(&left, top->run_count, sizeof(*out->runs));
    out->unused = take(&left, top->head.unused_count, sizeof(*out->unused));
    out->rest = left;
    return out->pieces && out->runs && out->unused && left.size == top->rest_size;
}

/* Finds the directory that lists the pieces: either the current directory or a run's target. */
static bool find_image(struct jetstream_ledger *ledger, struct parts *parts)
{
    ledger->image = ledger->shelf.directory;
    if (parts->top->head.block_count > 0)
        return true;
    struct slice directory = ledger->directory;
    for (size_t i = 0; i < ledger->run_count; i++)
        if (ledger->runs[i].kind == JETSTREAM_NOTES_IMAGE)
            ledger->image = ledger->runs[i].copy;
    ledger->directory = jetstream_shelf_read(&ledger->shelf, &ledger->image);
    free((void *)(uintptr_t)directory.data);
    return ledger->directory.data && split(ledger->directory, parts);
}

static bool list_pieces(struct jetstream_ledger *ledger)
{
    const struct jetstream_index_cut *cut = &ledger->cut;
    ledger->unchecked = malloc((cut->count + 1) * sizeof(*ledger->unchecked));
    if (!ledger->unchecked)
        return false;
    for (size_t i = 0; i < cut->count; i++)
        ledger->unchecked[i] = cut->pieces[i].copy;
    ledger->unchecked_count = cut->count;
    return true;
}

/* Parses the directory. The image points into the directory that lists the pieces. */
static bool parse(struct jetstream_ledger *ledger)
{
    struct parts parts;
    if (!split(ledger->directory, &parts))
        return false;
    size_t run_count = parts.top->run_count;
    ledger->runs = malloc((run_count + 1) * sizeof(*ledger->runs));
    if (!ledger->runs)
        return false;
    memcpy(ledger->runs, parts.runs, run_count * sizeof(*ledger->runs));
    ledger->run_count = ledger->run_capacity = run_count;
    for (size_t i = 0; i < run_count; i++)
        if (ledger->runs[i].kind == JETSTREAM_NOTES_STEPS) {
            ledger->steps_next = ledger->runs[i].newest + 1;
            ledger->steps_size += ledger->runs[i].copy.size;
        }
    text_clear(&ledger->rest);
    text_add(&ledger->rest, parts.rest);
    if (ledger->rest.failed || !find_image(ledger, &parts))
        return false;
    ledger->cut = (struct jetstream_index_cut){
        .head = parts.top->head,
        .pieces = (void *)(uintptr_t)parts.pieces,
        .count = jetstream_index_head_pieces(&parts.top->head),
        .unused = (void *)(uintptr_t)parts.unused,
    };
    return list_pieces(ledger);
}

/* Marks all pieces that are in use in the shadow file. */
static enum err mark_all(struct jetstream_ledger *ledger)
{
    enum err err = jetstream_shelf_mark(&ledger->shelf, &ledger->image);
    for (size_t i = 0; i < ledger->cut.count && !err; i++)
        err = jetstream_shelf_mark(&ledger->shelf, &ledger->cut.pieces[i].copy);
    for (size_t i = 0; i < ledger->run_count && !err; i++)
        err = jetstream_shelf_mark(&ledger->shelf, &ledger->runs[i].copy);
    return err;
}

static bool notes_are_good(const struct jetstream_ledger *ledger)
{
    for (size_t i = 0; i < ledger->run_count; i++)
        if (!jetstream_shelf_check(&ledger->shelf, &ledger->runs[i].copy))
            return false;
    return true;
}

static bool is_there(const struct jetstream_ledger *ledger, const char *path)
{
    struct os_stat stat;
    return ledger->os->ops->stat(ledger->os, path, &stat) == 0;
}

static void give_up(struct jetstream_ledger *ledger, enum err err)
{
    ledger->err = err;
    jetstream_shelf_close(&ledger->shelf);
    jetstream_ledger_remove(ledger);
}

/* Finds the file and renames it to count one more startup without verification. */
static bool find(struct jetstream_ledger *ledger)
{
    size_t name = JETSTREAM_LEDGER_NAMES;
    while (name > 0 && !is_there(ledger, ledger->names[name - 1].data))
        name--;
    ledger->name = MIN(name, (size_t)JETSTREAM_LEDGER_NAMES - 1);
    ledger->is_doubtful = name == JETSTREAM_LEDGER_NAMES;
    return name > 0 &&
           (ledger->is_doubtful || ledger->os->ops->rename(ledger->os, ledger->names[name - 1].data,
                                                           ledger->names[name].data) == 0);
}

static void set_checked(struct jetstream_ledger *ledger)
{
    if (ledger->name > 0)
        (void)ledger->os->ops->rename(ledger->os, ledger->names[ledger->name].data,
                                      ledger->names[0].data);
    ledger->name = 0;
}

void jetstream_ledger_read(struct jetstream_ledger *ledger)
{
    struct os *os = ledger->os;
    if (!find(ledger)) {
        ledger->err = ERR_NOT_FOUND;
        return;
    }
    enum err err = jetstream_shelf_open(&ledger->shelf, os, ledger->names[ledger->name].data,
                                        &ledger->directory);
    if (!err && (!ledger->directory.data || !parse(ledger) || !notes_are_good(ledger)))
        err = ERR_CORRUPT;
    if (!err)
        err = mark_all(ledger);
    if (!err)
        ledger->mapped = jetstream_shelf_map(&ledger->shelf, &ledger->mapped_size);
    if (!ledger->mapped)
        give_up(ledger, err ? err : ERR_IO);
}

enum err jetstream_ledger_check(struct jetstream_ledger *ledger)
{
    for (size_t size = 0; ledger->unchecked_count > 0 && size < STEP_SIZE;) {
        const struct jetstream_copy *copy = &ledger->unchecked[--ledger->unchecked_count];
        size += copy->size;
        if (!jetstream_shelf_check(&ledger->shelf, copy))
            return ERR_CORRUPT;
    }
    if (ledger->unchecked_count == 0)
        set_checked(ledger);
    return ERR_OK;
}

/* --- writing ---------------------------------------------------------------------------------- */

static bool add_run(struct jetstream_ledger *ledger, const struct jetstream_notes *run)
{
    if (ledger->run_count == ledger->run_capacity) {
        size_t capacity = MAX(ledger->run_capacity * 2, (size_t)8);
        struct jetstream_notes *runs = realloc(ledger->runs, capacity * sizeof(*runs));
        if (!runs)
            return false;
        ledger->runs = runs;
        ledger->run_capacity = capacity;
    }
    ledger->runs[ledger->run_count++] = *run;
    return true;
}

static bool is_old(const struct jetstream_ledger *ledger, const struct jetstream_notes *run,
                   bool has_pieces)
{
    switch (run->kind) {
    case JETSTREAM_NOTES_IDS:
        return run->newest < ledger->ids_from_ms;
    case JETSTREAM_NOTES_LIVES:
        return ledger->is_whole;
    case JETSTREAM_NOTES_STEPS:
        return has_pieces && run->newest < ledger->steps_from;
    }
    return true; /* the previous directory's image reference */
}

/* Writes the pending runs and drops obsolete ones. */
static enum err write_runs(struct jetstream_ledger *ledger, bool has_pieces)
{
    size_t kept = 0;
    enum err err = ERR_OK;
    ledger->steps_size = 0;
    for (size_t i = 0; i < ledger->run_count; i++) {
        const struct jetstream_notes *run = &ledger->runs[i];
        if (is_old(ledger, run, has_pieces))
            continue;
        ledger->steps_size += run->kind == JETSTREAM_NOTES_STEPS ? run->copy.size : 0;
        ledger->runs[kept++] = *run;
    }
    ledger->run_count = kept;
    ledger->is_whole = false;
    for (uint32_t kind = 1; kind < JETSTREAM_NOTES_KINDS && !err; kind++) {
        struct jetstream_notes run = {.copy.size = (uint32_t)ledger->fresh[kind].size,
                                      .kind = kind,
                                      .newest = ledger->newest_ms};
        struct jetstream_shelf_part part = {ledger->fresh[kind].data, &run.copy};
        if (run.copy.size == 0)
            continue;
        if (kind == JETSTREAM_NOTES_STEPS) {
            run.newest = ledger->steps_next - 1;
            ledger->steps_size += run.copy.size;
        }
        err = jetstream_shelf_write(&ledger->shelf, &part, 1);
        if (!err && !add_run(ledger, &run))
            err = ERR_NO_MEMORY;
        text_deinit(&ledger->fresh[kind]);
    }
    return err;
}

/* Writes a directory that lists the pieces or refers to the directory that does. */
static enum err publish(struct jetstream_ledger *ledger, bool has_pieces)
{
    const struct jetstream_index_cut *cut = &ledger->cut;
    struct jetstream_notes image = {.copy = ledger->image, .kind = JETSTREAM_NOTES_IMAGE};
    struct text directory;
    enum err err = write_runs(ledger, has_pieces);
    if (!err && !has_pieces && !add_run(ledger, &image))
        err = ERR_NO_MEMORY;
    if (err)
        return err;
    struct top top = {(uint32_t)ledger->run_count, (uint32_t)ledger->rest.size, {0}};
    text_init(&directory);
    if (has_pieces)
        top.head = cut->head;
    text_add(&directory, slice_make(&top, sizeof(top)));
    if (has_pieces)
        text_add(&directory, slice_make(cut->pieces, cut->count * sizeof(*cut->pieces)));
    text_add(&directory, slice_make(ledger->runs, ledger->run_count * sizeof(*ledger->runs)));
    if (has_pieces)
        text_add(&directory,
                 slice_make(cut->unused, cut->head.unused_count * sizeof(*cut->unused)));
    text_add(&directory, slice_make(ledger->rest.data, ledger->rest.size));
    bool is_image = ledger->shelf.directory.unit == ledger->image.unit;
    if (directory.failed)
        err = ERR_NO_MEMORY;
    else if (has_pieces)
        err = jetstream_shelf_publish(&ledger->shelf, text_slice(&directory));
    else
        err = jetstream_shelf_add(&ledger->shelf, text_slice(&directory), is_image);
    text_deinit(&directory);
    if (err || !has_pieces)
        return err;
    ledger->image = ledger->shelf.directory;
    return mark_all(ledger);
}

static enum err write_step(struct jetstream_ledger *ledger)
{
    struct jetstream_index_cut *cut = &ledger->cut;
    struct jetstream_shelf_part *parts = malloc(STEP_PIECES * sizeof(*parts));
    size_t count = 0;
    if (!parts)
        return ERR_NO_MEMORY;
    for (size_t size = 0; ledger->done < cut->new_count && count < STEP_PIECES && size < STEP_SIZE;
         count++) {
        const struct jetstream_index_dirty *new = &cut->news[ledger->done++];
        parts[count] = (struct jetstream_shelf_part){new->memory, &cut->pieces[new->piece].copy};
        size += cut->pieces[new->piece].copy.size;
        ledger->unmapped_size += cut->pieces[new->piece].copy.size;
    }
    enum err err = count > 0 ? jetstream_shelf_write(&ledger->shelf, parts, count) : ERR_OK;
    free(parts);
    return err;
}

/* Creates a new file, and its parent directory if necessary. */
static enum err make_file(struct jetstream_ledger *ledger)
{
    struct os *os = ledger->os;
    struct slice directory;
    char *end = strrchr(ledger->names[0].data, '/');
    *end = 0;
    int error = os->ops->mkdir(os, ledger->names[0].data);
    *end = '/';
    if (error < 0)
        return err_from_errno(-error);
    jetstream_ledger_remove(ledger);
    ledger->run_count = 0;
    return jetstream_shelf_open(&ledger->shelf, os, ledger->names[0].data, &directory);
}

/* A checkpoint must not use disk space that messages need. */
static bool has_room(const struct jetstream_ledger *ledger)
{
    struct os_space space;
    uint64_t size = 0;
    for (size_t i = 0; i < ledger->cut.new_count; i++)
        size += ledger->cut.pieces[ledger->cut.news[i].piece].copy.size;
    char *end = strrchr(ledger->names[0].data, '/'); /* the directory may not exist yet */
    *end = 0;
    char *folder = strrchr(ledger->names[0].data, '/');
    *folder = 0;
    int error = ledger->os->ops->space(ledger->os, ledger->names[0].data, &space);
    *folder = *end = '/';
    return error < 0 || space.free_bytes / 4 > size + space.total_bytes / 100;
}

/* Remapping must wait for the startup verification, because it frees the old pieces' space. */
static void map_again(struct jetstream_ledger *ledger)
{
    if (ledger->unmapped_size < MAP_SIZE || ledger->unchecked_count > 0 || ledger->is_last)
        return;
    ledger->mapped = jetstream_shelf_map(&ledger->shelf, &ledger->mapped_size);
    ledger->is_map_refused = !ledger->mapped;
    if (ledger->mapped)
        ledger->unmapped_size = 0;
}

/* Writes the pending runs, which are small, or else a batch of pieces. */
static enum err write_next(struct jetstream_ledger *ledger)
{
    bool has_pieces = !ledger->has_fresh;
    enum err err = ledger->shelf.fd < 0 ? make_file(ledger) : ERR_OK;
    if (!err && has_pieces)
        err = write_step(ledger);
    ledger->is_over = err || ledger->done == ledger->cut.new_count;
    ledger->is_published = !err && (ledger->has_fresh || ledger->is_over);
    ledger->has_fresh = false;
    if (ledger->is_published)
        err = publish(ledger, has_pieces);
    else if (!err) /* keeps the final sync short */
        (void)ledger->os->ops->fdatasync(ledger->os, ledger->shelf.fd);
    if (!err && has_pieces && ledger->is_over)
        map_again(ledger);
    return err;
}

void jetstream_ledger_write(struct jetstream_ledger *ledger)
{
    ledger->is_over = true;
    ledger->err = ledger->done == 0 && !has_room(ledger) ? ERR_DISK_FULL : ERR_OK;
    if (ledger->err)
        return;
    ledger->err = write_next(ledger);
    if (ledger->err) { /* the file's contents are now unknown */
        ledger->is_over = true;
        ledger->is_published = false;
        jetstream_shelf_close(&ledger->shelf);
        jetstream_ledger_remove(ledger);
    } else if (ledger->is_over && ledger->is_last) {
        /* the file has lasted until a clean shutdown */
        set_checked(ledger);
    }
}

void jetstream_ledger_remove(struct jetstream_ledger *ledger)
{
    for (size_t i = 0; i < JETSTREAM_LEDGER_NAMES; i++)
        (void)ledger->os->ops->unlink(ledger->os, ledger->names[i].data);
    ledger->name = 0;
}

/* --- on the core ------------------------------------------------------------------------------ */

bool jetstream_ledger_init(struct jetstream_ledger *ledger, struct os *os, const char *data_dir,
                           const struct uuid *topic)
{
    *ledger = (struct jetstream_ledger){.os = os, .shelf = {.os = os, .fd = -1}};
    struct text *path = &ledger->names[0];
    text_add_format(path, "%s/" JETSTREAM_CHECKPOINT_FOLDER "/", data_dir);
    for (size_t i = 0; i < sizeof(topic->bytes); i++)
        text_add_format(path, "%02x", topic->bytes[i]);
    for (size_t i = 1; i < JETSTREAM_LEDGER_NAMES && !ledger->names[i - 1].failed; i++)
        text_add_format(&ledger->names[i], "%s-", ledger->names[i - 1].data);
    return !ledger->names[JETSTREAM_LEDGER_NAMES - 1].failed &&
           ledger->names[JETSTREAM_LEDGER_NAMES - 1].size > 0;
}

bool jetstream_ledger_is_name(const char *name, uint8_t out_id[sizeof(struct uuid)])
{
    size_t size = sizeof(struct uuid);
    const char *end = name + size * 2;
    for (size_t i = 0; i < size; i++) {
        unsigned byte = 0;
        for (size_t j = 0; j < 2; j++) {
            char digit = name[i * 2 + j];
            if (!(digit >= '0' && digit <= '9') && !(digit >= 'a' && digit <= 'f'))
                return false;
            byte = byte << 4 | (unsigned)(digit <= '9' ? digit - '0' : digit - 'a' + 10);
        }
        out_id[i] = (uint8_t)byte;
    }
    return strspn(end, "-") == strlen(end);
}

bool jetstream_ledger_is_there(const struct jetstream_ledger *ledger)
{
    bool is_one = false;
    for (size_t i = 0; i < JETSTREAM_LEDGER_NAMES; i++)
        is_one |= is_there(ledger, ledger->names[i].data);
    return is_one;
}

void jetstream_ledger_forget(struct jetstream_ledger *ledger)
{
    free((void *)(uintptr_t)ledger->directory.data);
    ledger->directory = SLICE_NULL;
    ledger->cut = (struct jetstream_index_cut){0};
}

void jetstream_ledger_discard(struct jetstream_ledger *ledger)
{
    jetstream_ledger_forget(ledger);
    if (ledger->mapped)
        os_map_end(ledger->mapped, ledger->mapped_size);
    ledger->mapped = NULL;
    jetstream_shelf_close(&ledger->shelf);
    jetstream_ledger_remove(ledger);
    ledger->run_count = ledger->unchecked_count = 0;
    ledger->steps_size = 0;
}

void jetstream_ledger_free(struct jetstream_ledger *ledger)
{
    if (ledger->mapped)
        os_map_end(ledger->mapped, ledger->mapped_size);
    jetstream_shelf_close(&ledger->shelf);
    free((void *)(uintptr_t)ledger->directory.data);
    free(ledger->runs);
    free(ledger->unchecked);
    for (size_t i = 0; i < COUNT_OF(ledger->fresh); i++)
        text_deinit(&ledger->fresh[i]);
    text_deinit(&ledger->rest);
    for (size_t i = 0; i < JETSTREAM_LEDGER_NAMES; i++)
        text_deinit(&ledger->names[i]);
}
