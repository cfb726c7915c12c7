// Reads and writes a stream's checkpoint file, in short steps that do not tie up a worker thread.
// SPDX-License-Identifier: Apache-2.0
//
// The file is a shadow file (shadow_file.c) with this directory; all numbers are little-endian:
//   number of runs u32, size of the remaining state u32
//   head of the index, 232 bytes (index_image.c)
//   for each piece of the index, 24 bytes: unit u32, size u32, CRC-32C u32, 0 u32, first_seq u64
//     (blocks only); slab pages come first, then blocks, then pages of long subjects
//   for each run, 24 bytes: unit u32, size u32, CRC-32C u32, kind u32, newest i64
//   for each unused subject, u32
//   the remaining state (checkpoint_extra.c)
// A directory whose head is all zeros lists no pieces. It has a run of kind 4 instead, which refers
// to the directory that lists them; the runs and remaining state of that one are obsolete.
//
// From startup until the whole file is verified, its name ends with `-`, and each startup that
// finds it unverified appends another. A startup that finds `----` verifies the file before using
// it, so that a corrupt file cannot crash the server indefinitely.
#include "jetstream/index/checkpoint_file.h"

#include <errno.h>
#include <stdlib.h>

#include "lib/base/hex.h"
#include "lib/base/shrinkable.h"

/* bytes written or verified per step */
#define STEP_SIZE   SHRINKABLE("jetstream/index: bytes of a file step", (size_t)8 << 20, 1)
#define STEP_PIECES 4096
/* bytes of new pieces that justify a new mapping */
#define MAP_SIZE SHRINKABLE("jetstream/index: unmapped pieces", (size_t)1 << 20, 1)
/* A run of TTL notes ends after this size, because it is built in memory. */
#define TTLS_RUN_SIZE   SHRINKABLE("jetstream/index: run of TTLs", (size_t)480 << 10, 1)
#define TTLS_READ_COUNT SHRINKABLE("jetstream/index: TTLs of a read", (size_t)4096, 1)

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

/* Finds the directory that lists the pieces: the current directory, or the earlier one that its run
 * of kind JETSTREAM_NOTES_IMAGE refers to. */
static bool find_image(struct jetstream_checkpoint_file *file, struct parts *parts)
{
    file->image_dir = file->shadow.directory;
    if (parts->top->head.block_count > 0)
        return true;
    struct slice directory = file->directory;
    for (size_t i = 0; i < file->run_count; i++)
        if (file->runs[i].kind == JETSTREAM_NOTES_IMAGE)
            file->image_dir = file->runs[i].extent;
    file->directory = jetstream_shadow_file_read(&file->shadow, &file->image_dir);
    free((void *)(uintptr_t)directory.data);
    return file->directory.data && split(file->directory, parts);
}

static bool list_pieces(struct jetstream_checkpoint_file *file)
{
    const struct jetstream_index_image *capture = &file->capture;
    file->unchecked = malloc((capture->count + 1) * sizeof(*file->unchecked));
    if (!file->unchecked)
        return false;
    for (size_t i = 0; i < capture->count; i++)
        file->unchecked[i] = capture->pieces[i].extent;
    file->unchecked_count = capture->count;
    return true;
}

/* Parses the directory. The image points into the directory that lists the pieces. */
static bool parse(struct jetstream_checkpoint_file *file)
{
    struct parts parts;
    if (!split(file->directory, &parts))
        return false;
    size_t run_count = parts.top->run_count;
    file->runs = malloc((run_count + 1) * sizeof(*file->runs));
    if (!file->runs)
        return false;
    memcpy(file->runs, parts.runs, run_count * sizeof(*file->runs));
    file->run_count = file->run_capacity = run_count;
    for (size_t i = 0; i < run_count; i++)
        if (file->runs[i].kind == JETSTREAM_NOTES_DELTAS) {
            file->deltas_next = file->runs[i].newest + 1;
            file->deltas_size += file->runs[i].extent.size;
        }
    text_clear(&file->rest);
    text_add(&file->rest, parts.rest);
    if (file->rest.failed || !find_image(file, &parts))
        return false;
    file->capture = (struct jetstream_index_image){
        .head = parts.top->head,
        .pieces = (void *)(uintptr_t)parts.pieces,
        .count = jetstream_index_head_pieces(&parts.top->head),
        .unused = (void *)(uintptr_t)parts.unused,
    };
    return list_pieces(file);
}

/* Marks the pieces in the shadow file that are used through its mapping. */
static enum err mark_mapped(struct jetstream_checkpoint_file *file)
{
    enum err err = jetstream_shadow_file_mark(&file->shadow, &file->image_dir);
    for (size_t i = 0; i < file->capture.count && !err; i++)
        err = jetstream_shadow_file_mark(&file->shadow, &file->capture.pieces[i].extent);
    for (size_t i = 0; i < file->run_count && !err; i++)
        if (file->runs[i].kind != JETSTREAM_NOTES_TTLS)
            err = jetstream_shadow_file_mark(&file->shadow, &file->runs[i].extent);
    return err;
}

/* Marks all pieces that are in use in the shadow file. */
static enum err mark_all(struct jetstream_checkpoint_file *file)
{
    enum err err = mark_mapped(file);
    for (size_t i = 0; i < file->run_count && !err; i++)
        err = jetstream_shadow_file_mark(&file->shadow, &file->runs[i].extent);
    return err;
}

static bool notes_are_good(const struct jetstream_checkpoint_file *file)
{
    for (size_t i = 0; i < file->run_count; i++)
        if (!jetstream_shadow_file_check(&file->shadow, &file->runs[i].extent))
            return false;
    return true;
}

static bool exists(const struct jetstream_checkpoint_file *file, const char *path)
{
    struct os_stat stat;
    return file->os->ops->stat(file->os, path, &stat) == 0;
}

static void give_up(struct jetstream_checkpoint_file *file, enum err err)
{
    file->err = err;
    jetstream_shadow_file_close(&file->shadow);
    jetstream_checkpoint_file_remove(file);
}

/* Finds the file and renames it to count one more startup without verification. */
static bool find(struct jetstream_checkpoint_file *file)
{
    size_t name = JETSTREAM_CHECKPOINT_FILE_NAMES;
    while (name > 0 && !exists(file, file->names[name - 1].data))
        name--;
    file->name = MIN(name, (size_t)JETSTREAM_CHECKPOINT_FILE_NAMES - 1);
    file->must_verify = name == JETSTREAM_CHECKPOINT_FILE_NAMES;
    return name > 0 &&
           (file->must_verify || file->os->ops->rename(file->os, file->names[name - 1].data,
                                                       file->names[name].data) == 0);
}

static void set_checked(struct jetstream_checkpoint_file *file)
{
    if (file->name > 0)
        (void)file->os->ops->rename(file->os, file->names[file->name].data, file->names[0].data);
    file->name = 0;
}

void jetstream_checkpoint_file_read(struct jetstream_checkpoint_file *file)
{
    struct os *os = file->os;
    if (!find(file)) {
        file->err = ERR_NOT_FOUND;
        return;
    }
    enum err err = jetstream_shadow_file_open(&file->shadow, os, file->names[file->name].data,
                                              &file->directory);
    if (!err && (!file->directory.data || !parse(file) || !notes_are_good(file)))
        err = ERR_CORRUPT;
    /* The mapping of an encrypted file is a copy, and the TTL notes may exceed the memory. */
    if (!err)
        err = mark_mapped(file);
    if (!err)
        file->mapped = jetstream_shadow_file_map(&file->shadow, &file->mapped_size);
    if (!err)
        err = file->mapped ? mark_all(file) : ERR_IO;
    if (err)
        give_up(file, err);
    if (file->is_encrypted) {
        file->must_verify = true;
        file->shadow.kept_size = 0; /* a copy needs no space in the file */
    }
}

static enum err add_ttls(const struct jetstream_ttl_note *notes, size_t count,
                         const struct jetstream_index *index, struct jetstream_ttl *ttl)
{
    enum err err = ERR_OK;
    for (size_t i = 0; i < count && !err; i++) {
        struct jetstream_ttl_entry entry = {.seq = notes[i].seq, .until_ms = JETSTREAM_TTL_NO_END};
        struct jetstream_message message;
        /* The two notes of a delete marker are added at once, which is cheaper. */
        if (notes[i].special) {
            entry.special = (enum jetstream_special)notes[i].special;
            i += i + 1 < count && notes[i + 1].seq == entry.seq && !notes[i + 1].special;
        }
        if (!notes[i].special)
            entry.until_ms = notes[i].until_ms;
        if (jetstream_index_get(index, entry.seq, &message))
            err = jetstream_ttl_add(ttl, entry);
    }
    return err;
}

enum err jetstream_checkpoint_file_read_ttls(const struct jetstream_checkpoint_file *file,
                                             const struct jetstream_index *index,
                                             struct jetstream_ttl *ttl)
{
    const size_t size_max = TTLS_READ_COUNT * sizeof(struct jetstream_ttl_note);
    struct jetstream_ttl_note *notes = malloc(size_max);
    enum err err = notes ? ERR_OK : ERR_NO_MEMORY;
    for (size_t i = 0; i < file->run_count; i++) {
        const struct jetstream_extent *extent = &file->runs[i].extent;
        if (file->runs[i].kind != JETSTREAM_NOTES_TTLS)
            continue;
        for (size_t at = 0; at < extent->size && !err; at += size_max) {
            size_t size = MIN(extent->size - at, size_max);
            bool is_read = size % sizeof(*notes) == 0 &&
                           jetstream_shadow_file_read_part(&file->shadow, extent, at, notes, size);
            err = is_read ? add_ttls(notes, size / sizeof(*notes), index, ttl) : ERR_CORRUPT;
        }
    }
    free(notes);
    if (err)
        jetstream_ttl_clear(ttl);
    ttl->unsaved_seq = UINT64_MAX;
    return err;
}

size_t jetstream_checkpoint_file_ttls_size(const struct jetstream_checkpoint_file *file)
{
    size_t size = 0;
    for (size_t i = 0; i < file->run_count; i++)
        size += file->runs[i].kind == JETSTREAM_NOTES_TTLS ? file->runs[i].extent.size : 0;
    return size;
}

enum err jetstream_checkpoint_file_check(struct jetstream_checkpoint_file *file)
{
    for (size_t size = 0; file->unchecked_count > 0 && size < STEP_SIZE;) {
        const struct jetstream_extent *extent = &file->unchecked[--file->unchecked_count];
        size += extent->size;
        if (!jetstream_shadow_file_check(&file->shadow, extent))
            return ERR_CORRUPT;
    }
    if (file->unchecked_count == 0)
        set_checked(file);
    return ERR_OK;
}

/* --- writing ---------------------------------------------------------------------------------- */

static bool add_run(struct jetstream_checkpoint_file *file, const struct jetstream_notes *run)
{
    if (file->run_count == file->run_capacity) {
        size_t capacity = MAX(file->run_capacity * 2, (size_t)8);
        struct jetstream_notes *runs = realloc(file->runs, capacity * sizeof(*runs));
        if (!runs)
            return false;
        file->runs = runs;
        file->run_capacity = capacity;
    }
    file->runs[file->run_count++] = *run;
    return true;
}

static bool is_old(const struct jetstream_checkpoint_file *file, const struct jetstream_notes *run,
                   bool has_pieces)
{
    switch (run->kind) {
    case JETSTREAM_NOTES_IDS:
        return run->newest < file->ids_from_ms;
    case JETSTREAM_NOTES_TTLS:
        return file->is_whole;
    case JETSTREAM_NOTES_DELTAS:
        return has_pieces && run->newest < file->deltas_from;
    }
    return true; /* the previous directory's image reference */
}

static void drop_old_runs(struct jetstream_checkpoint_file *file, bool has_pieces)
{
    size_t kept = 0;
    file->deltas_size = 0;
    for (size_t i = 0; i < file->run_count; i++) {
        const struct jetstream_notes *run = &file->runs[i];
        if (is_old(file, run, has_pieces))
            continue;
        file->deltas_size += run->kind == JETSTREAM_NOTES_DELTAS ? run->extent.size : 0;
        file->runs[kept++] = *run;
    }
    file->run_count = kept;
    file->is_whole = false;
}

/* Writes the pending run of one kind, if there is one. */
static enum err write_run(struct jetstream_checkpoint_file *file, uint32_t kind)
{
    struct jetstream_notes run = {
        .extent.size = (uint32_t)file->fresh[kind].size, .kind = kind, .newest = file->newest_ms};
    struct jetstream_shadow_file_part part = {file->fresh[kind].data, &run.extent};
    if (run.extent.size == 0)
        return ERR_OK;
    if (kind == JETSTREAM_NOTES_DELTAS) {
        run.newest = file->deltas_next - 1;
        file->deltas_size += run.extent.size;
    }
    enum err err = jetstream_shadow_file_write(&file->shadow, &part, 1);
    if (!err && !add_run(file, &run))
        err = ERR_NO_MEMORY;
    text_deinit(&file->fresh[kind]);
    return err;
}

/* Writes the pending runs and drops obsolete ones. */
static enum err write_runs(struct jetstream_checkpoint_file *file, bool has_pieces)
{
    enum err err = ERR_OK;
    drop_old_runs(file, has_pieces);
    for (uint32_t kind = 1; kind < JETSTREAM_NOTES_KINDS && !err; kind++)
        err = write_run(file, kind);
    return err;
}

static bool has_pending_ttls(const struct jetstream_checkpoint_file *file)
{
    return jetstream_ttl_image_blocks_left(&file->ttls) > 0;
}

/* Appends the notes of the image's next block. */
static void encode_ttls(struct jetstream_ttl_image *image, struct text *out)
{
    struct jetstream_ttl_entry entries[JETSTREAM_TTL_BLOCK_ROWS];
    size_t count = jetstream_ttl_image_read(image, entries);
    for (size_t i = 0; i < count; i++) {
        const struct jetstream_ttl_note special = {entries[i].seq, 0, entries[i].special};
        const struct jetstream_ttl_note timer = {entries[i].seq, entries[i].until_ms, 0};
        if (special.special)
            text_add(out, slice_make(&special, sizeof(special)));
        if (timer.until_ms != JETSTREAM_TTL_NO_END)
            text_add(out, slice_make(&timer, sizeof(timer)));
    }
}

/* Writes some of the pending TTL notes. They take effect with the next directory. */
static enum err write_ttls(struct jetstream_checkpoint_file *file)
{
    struct text *notes = &file->fresh[JETSTREAM_NOTES_TTLS];
    enum err err = ERR_OK;
    if (file->is_whole)
        drop_old_runs(file, false);
    for (size_t size = 0; !err && size < STEP_SIZE && has_pending_ttls(file);) {
        while (notes->size < TTLS_RUN_SIZE && has_pending_ttls(file))
            encode_ttls(&file->ttls, notes);
        size += notes->size;
        err = notes->failed ? ERR_NO_MEMORY : write_run(file, JETSTREAM_NOTES_TTLS);
    }
    text_deinit(notes);
    return err;
}

/* Writes a directory that lists the pieces or refers to the directory that does. */
static enum err publish(struct jetstream_checkpoint_file *file, bool has_pieces)
{
    const struct jetstream_index_image *capture = &file->capture;
    struct jetstream_notes image_dir = {.extent = file->image_dir, .kind = JETSTREAM_NOTES_IMAGE};
    struct text directory;
    enum err err = write_runs(file, has_pieces);
    if (!err && !has_pieces && !add_run(file, &image_dir))
        err = ERR_NO_MEMORY;
    if (err)
        return err;
    struct top top = {(uint32_t)file->run_count, (uint32_t)file->rest.size, {0}};
    text_init(&directory);
    if (has_pieces)
        top.head = capture->head;
    text_add(&directory, slice_make(&top, sizeof(top)));
    if (has_pieces)
        text_add(&directory,
                 slice_make(capture->pieces, capture->count * sizeof(*capture->pieces)));
    text_add(&directory, slice_make(file->runs, file->run_count * sizeof(*file->runs)));
    if (has_pieces)
        text_add(&directory, slice_make(capture->unused,
                                        capture->head.unused_count * sizeof(*capture->unused)));
    text_add(&directory, slice_make(file->rest.data, file->rest.size));
    bool is_image = file->shadow.directory.unit == file->image_dir.unit;
    if (directory.failed)
        err = ERR_NO_MEMORY;
    else if (has_pieces)
        err = jetstream_shadow_file_publish(&file->shadow, text_slice(&directory));
    else
        err = jetstream_shadow_file_add(&file->shadow, text_slice(&directory), is_image);
    text_deinit(&directory);
    if (err || !has_pieces)
        return err;
    file->image_dir = file->shadow.directory;
    return mark_all(file);
}

static enum err write_step(struct jetstream_checkpoint_file *file)
{
    struct jetstream_index_image *capture = &file->capture;
    struct jetstream_shadow_file_part *parts = malloc(STEP_PIECES * sizeof(*parts));
    size_t count = 0;
    if (!parts)
        return ERR_NO_MEMORY;
    for (size_t size = 0;
         file->done < capture->dirty_count && count < STEP_PIECES && size < STEP_SIZE; count++) {
        const struct jetstream_index_dirty *dirty = &capture->dirty[file->done++];
        parts[count] = (struct jetstream_shadow_file_part){dirty->memory,
                                                           &capture->pieces[dirty->piece].extent};
        size += capture->pieces[dirty->piece].extent.size;
        file->unmapped_size += capture->pieces[dirty->piece].extent.size;
    }
    enum err err = count > 0 ? jetstream_shadow_file_write(&file->shadow, parts, count) : ERR_OK;
    free(parts);
    return err;
}

/* Creates a new file, and its parent directory if necessary. */
static enum err create_file(struct jetstream_checkpoint_file *file)
{
    struct os *os = file->os;
    struct slice directory;
    char *end = strrchr(file->names[0].data, '/');
    *end = 0;
    int error = os->ops->mkdir(os, file->names[0].data);
    *end = '/';
    if (error < 0)
        return err_from_errno(-error);
    jetstream_checkpoint_file_remove(file);
    file->run_count = 0;
    if (file->may_return)
        return ERR_IO;
    return jetstream_shadow_file_open(&file->shadow, os, file->names[0].data, &directory);
}

/* A checkpoint must not use disk space that messages need. */
static bool has_room(const struct jetstream_checkpoint_file *file)
{
    struct os_space space;
    uint64_t size = jetstream_ttl_image_blocks_left(&file->ttls) * JETSTREAM_TTL_BLOCK_ROWS *
                    sizeof(struct jetstream_ttl_note);
    for (size_t i = 0; i < file->capture.dirty_count; i++)
        size += file->capture.pieces[file->capture.dirty[i].piece].extent.size;
    char *end = strrchr(file->names[0].data, '/'); /* the directory may not exist yet */
    *end = 0;
    char *parent = strrchr(file->names[0].data, '/');
    *parent = 0;
    int error = file->os->ops->space(file->os, file->names[0].data, &space);
    *parent = *end = '/';
    return error < 0 || space.free_bytes / 4 > size + space.total_bytes / 100;
}

/* Remapping must wait for the startup verification, because it frees the old pieces' space. */
static void map_again(struct jetstream_checkpoint_file *file)
{
    if ((file->unmapped_size < MAP_SIZE && !file->wants_map) || file->unchecked_count > 0 ||
        file->is_last || file->is_encrypted)
        return;
    file->mapped = jetstream_shadow_file_map(&file->shadow, &file->mapped_size);
    file->is_map_refused = !file->mapped;
    if (file->mapped)
        file->unmapped_size = 0;
}

/* Writes the pending runs, which are small, or else a batch of pieces. */
static enum err write_next(struct jetstream_checkpoint_file *file)
{
    bool has_pieces = !file->has_fresh;
    enum err err = file->shadow.fd < 0 ? create_file(file) : ERR_OK;
    if (!err)
        err = write_ttls(file);
    if (!err && has_pending_ttls(file)) {
        file->is_over = false;
        return jetstream_shadow_file_sync(&file->shadow);
    }
    if (!err && has_pieces)
        err = write_step(file);
    file->is_over = err || file->done == file->capture.dirty_count;
    file->is_published = !err && (file->has_fresh || file->is_over);
    file->has_fresh = false;
    if (file->is_published)
        err = publish(file, has_pieces);
    else if (!err) /* keeps the final sync short */
        err = jetstream_shadow_file_sync(&file->shadow);
    /* An image without dirty pieces ends with its deltas; the file already has all pieces. */
    if (!err && (has_pieces || file->wants_map) && file->is_over)
        map_again(file);
    return err;
}

void jetstream_checkpoint_file_write(struct jetstream_checkpoint_file *file)
{
    file->is_over = true;
    file->err = file->done == 0 && !has_room(file) ? ERR_DISK_FULL : ERR_OK;
    if (file->err)
        return;
    file->err = write_next(file);
    if (file->err) { /* the file's contents are now unknown */
        file->is_over = true;
        file->is_published = false;
        jetstream_shadow_file_close(&file->shadow);
        jetstream_checkpoint_file_remove(file);
    } else if (file->is_over && file->is_last) {
        /* The file was in use until a clean shutdown, so it counts as verified. */
        set_checked(file);
    }
}

static bool directory_sync(struct jetstream_checkpoint_file *file)
{
    struct os *os = file->os;
    char *end = strrchr(file->names[0].data, '/');
    *end = 0;
    int fd = os->ops->open(os, file->names[0].data, OS_OPEN_READ | OS_OPEN_DIRECTORY);
    *end = '/';
    if (fd < 0)
        return fd == -ENOENT; /* an operator has removed the directory */
    int error = os->ops->fsync(os, fd);
    os->ops->close(os, fd);
    return error == 0;
}

/* The stream's next opening finds this file unusable, and therefore repeats the removal. */
static void leave_empty_file(struct jetstream_checkpoint_file *file)
{
    struct os *os = file->os;
    int fd = os->ops->open(os, file->names[0].data, OS_OPEN_READ | OS_OPEN_WRITE | OS_OPEN_CREATE);
    if (fd >= 0)
        os->ops->close(os, fd);
}

void jetstream_checkpoint_file_remove(struct jetstream_checkpoint_file *file)
{
    bool has_existed = file->may_return;
    file->may_return = false;
    for (size_t i = 0; i < JETSTREAM_CHECKPOINT_FILE_NAMES; i++) {
        int error = file->os->ops->unlink(file->os, file->names[i].data);
        has_existed |= error == 0;
        file->may_return |= error < 0 && error != -ENOENT && error != -ENOTDIR;
    }
    file->name = 0;
    /* Removals are no longer recorded for this file, so a power failure must not bring it back. */
    if (has_existed && !directory_sync(file)) {
        file->may_return = true;
        leave_empty_file(file);
    }
}

/* --- on the core ------------------------------------------------------------------------------ */

bool jetstream_checkpoint_file_init(struct jetstream_checkpoint_file *file, struct os *os,
                                    const char *data_dir, const struct uuid *topic)
{
    *file = (struct jetstream_checkpoint_file){.os = os, .shadow = {.os = os, .fd = -1}};
    struct text *path = &file->names[0];
    text_add_format(path, "%s/" JETSTREAM_CHECKPOINT_DIR "/", data_dir);
    hex_add(path, slice_make(topic->bytes, sizeof(topic->bytes)));
    for (size_t i = 1; i < JETSTREAM_CHECKPOINT_FILE_NAMES && !file->names[i - 1].failed; i++)
        text_add_format(&file->names[i], "%s-", file->names[i - 1].data);
    return !file->names[JETSTREAM_CHECKPOINT_FILE_NAMES - 1].failed &&
           file->names[JETSTREAM_CHECKPOINT_FILE_NAMES - 1].size > 0;
}

bool jetstream_checkpoint_file_is_name(const char *name, uint8_t out_id[sizeof(struct uuid)])
{
    const size_t size = 2 * sizeof(struct uuid);
    return strlen(name) >= size && hex_read(slice_make(name, size), HEX_LOWER, out_id) &&
           strspn(name + size, "-") == strlen(name + size);
}

bool jetstream_checkpoint_file_exists(const struct jetstream_checkpoint_file *file)
{
    bool is_one = false;
    for (size_t i = 0; i < JETSTREAM_CHECKPOINT_FILE_NAMES; i++)
        is_one |= exists(file, file->names[i].data);
    return is_one;
}

void jetstream_checkpoint_file_release(struct jetstream_checkpoint_file *file)
{
    free((void *)(uintptr_t)file->directory.data);
    file->directory = SLICE_NULL;
    file->capture = (struct jetstream_index_image){0};
}

void jetstream_checkpoint_file_discard(struct jetstream_checkpoint_file *file)
{
    jetstream_checkpoint_file_release(file);
    if (file->mapped)
        os_map_end(file->mapped, file->mapped_size);
    file->mapped = NULL;
    budget_overhead_set(&file->copy, 0);
    jetstream_shadow_file_close(&file->shadow);
    jetstream_checkpoint_file_remove(file);
    file->run_count = file->unchecked_count = 0;
    file->deltas_size = 0;
}

void jetstream_checkpoint_file_free(struct jetstream_checkpoint_file *file)
{
    if (file->mapped)
        os_map_end(file->mapped, file->mapped_size);
    budget_overhead_set(&file->copy, 0);
    jetstream_shadow_file_close(&file->shadow);
    free((void *)(uintptr_t)file->directory.data);
    free(file->runs);
    free(file->unchecked);
    for (size_t i = 0; i < COUNT_OF(file->fresh); i++)
        text_deinit(&file->fresh[i]);
    text_deinit(&file->rest);
    for (size_t i = 0; i < JETSTREAM_CHECKPOINT_FILE_NAMES; i++)
        text_deinit(&file->names[i]);
}
