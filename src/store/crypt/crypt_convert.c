// Converts the files of a data directory one at a time, each within its own directory.
// SPDX-License-Identifier: Apache-2.0
//
// A conversion needs free space for the largest file, and works if logs/ is a volume of its own.
// The catalogue is copied first and renamed last. A release that does not read the file `format`
// therefore refuses a directory that is half converted, because it finds no usable catalogue.
#include "store/crypt/crypt_convert.h"

#include <errno.h>
#include <stdlib.h>

#include "lib/base/uuid.h"
#include "lib/os/entry.h"
#include "lib/os/times.h"
#include "store/crypt/crypt_name.h"
#include "store/disk/sync_dir.h"

#define BUFFER_SIZE ((size_t)1 << 20)
#define PROGRESS_NS 5000000000ull
#define SPACE_SPARE ((uint64_t)1 << 20) /* free bytes beside the copy of a file */
#define SUFFIX_SIZE (sizeof(STORE_CRYPT_NAME_CONVERTED) - 1)

struct walk {
    const struct store_crypt_convert *convert;
    int (*visit)(struct walk *walk); /* for the file at path */
    struct text path;
    struct text other;
    struct text places; /* the survey's directories of files so far, each with a zero byte */
    const char *fault;  /* the survey's reason for a refusal, or NULL */
    uint8_t *buffer;
    uint64_t size_total;
    uint64_t size_done;
    uint64_t reported_ns;
};

int store_crypt_convert_write(struct os *os, int fd, struct slice bytes, uint64_t offset)
{
    for (size_t done = 0; done < bytes.size;) {
        struct iovec part = {(void *)(uintptr_t)(bytes.data + done), bytes.size - done};
        ssize_t put = os->ops->pwritev(os, fd, &part, 1, offset + done);
        if (put <= 0)
            return put < 0 ? (int)put : -EIO;
        done += (size_t)put;
    }
    return 0;
}

/* --- one file --- */

static bool is_converted(const struct text *path)
{
    return path->size > SUFFIX_SIZE &&
           strcmp(path->data + path->size - SUFFIX_SIZE, STORE_CRYPT_NAME_CONVERTED) == 0;
}

/* Sets other to the first size bytes of path, followed by the suffix. */
static int other_set(struct walk *walk, size_t size, const char *suffix)
{
    text_clear(&walk->other);
    text_add_format(&walk->other, "%.*s%s", (int)size, walk->path.data, suffix);
    return walk->other.failed ? -ENOMEM : 0;
}

static int file_measure(struct walk *walk)
{
    struct os *from = walk->convert->from;
    struct os_stat stat = {0};
    int error = is_converted(&walk->path) ? 0 : from->ops->stat(from, walk->path.data, &stat);
    walk->size_total += stat.size_bytes;
    return error;
}

static int refuse(struct walk *walk, const char *fault)
{
    walk->fault = fault;
    return -EINVAL;
}

static int file_survey(struct walk *walk)
{
    struct os *os = walk->convert->os;
    struct os_stat stat;
    struct os_space space;
    if (os_entry_is_special(os, walk->path.data))
        return refuse(walk, "it is a special file, or a symbolic link that does not lead to a "
                            "directory; replace it with the file itself, or mount its target");
    int fd = os->ops->open(os, walk->path.data, OS_OPEN_READ);
    if (fd < 0)
        return fd;
    int error = os->ops->fstat(os, fd, &stat);
    (void)os->ops->close(os, fd);
    if (error == 0 && os->ops->space(os, walk->path.data, &space) == 0 &&
        space.free_bytes < stat.size_bytes + SPACE_SPARE)
        return refuse(walk, "the disk has no space for a copy of this file");
    return error;
}

/* A file's key depends on its path, so no file may have two. Log directories need no such check,
 * because a second log name for one of them would already break the store. */
static int place_survey(struct walk *walk)
{
    struct text *places = &walk->places;
    for (size_t at = 0; at < places->size; at += strlen(places->data + at) + 1)
        if (os_entry_is_same(walk->convert->os, walk->path.data, places->data + at))
            return refuse(walk, "another entry of the data directory leads to the same directory; "
                                "give each a directory of its own");
    text_add(places, slice_make(walk->path.data, walk->path.size + 1));
    return places->failed ? -ENOMEM : 0;
}

static void progress_report(struct walk *walk, uint64_t more)
{
    struct os *os = walk->convert->os;
    uint64_t now_ns = os->ops->mono_ns(os);
    walk->size_done += more;
    if (now_ns - walk->reported_ns < PROGRESS_NS)
        return;
    walk->reported_ns = now_ns;
    log_info(walk->convert->logger, "store", "converted %llu of %llu MiB (%u %%)",
             (unsigned long long)(walk->size_done >> 20),
             (unsigned long long)(walk->size_total >> 20),
             (unsigned)(100 * walk->size_done / MAX(walk->size_total, 1)));
}

/* Retention takes the age of records without timestamps from the modification time. */
static int bytes_copy(struct walk *walk, int in, int out)
{
    struct os *from = walk->convert->from, *to = walk->convert->to;
    struct os_stat stat;
    int error = from->ops->fstat(from, in, &stat);
    for (uint64_t at = 0; error == 0 && at < stat.size_bytes;) {
        ssize_t got = from->ops->pread(from, in, walk->buffer, BUFFER_SIZE, at);
        if (got <= 0)
            return got < 0 ? (int)got : -EIO;
        error = store_crypt_convert_write(to, out, slice_make(walk->buffer, (size_t)got), at);
        at += (uint64_t)got;
        progress_report(walk, (uint64_t)got);
    }
    if (error == 0)
        error = os_times_set(walk->convert->os, out, stat.modified_ms);
    return error == 0 ? to->ops->fsync(to, out) : error;
}

static int copy_write(struct walk *walk)
{
    struct os *from = walk->convert->from, *to = walk->convert->to;
    int in = from->ops->open(from, walk->path.data, OS_OPEN_READ);
    if (in < 0)
        return in;
    int out =
        to->ops->open(to, walk->other.data, OS_OPEN_WRITE | OS_OPEN_CREATE | OS_OPEN_TRUNCATE);
    int error = out < 0 ? out : bytes_copy(walk, in, out);
    (void)from->ops->close(from, in);
    if (out >= 0)
        (void)to->ops->close(to, out);
    if (out >= 0 && error < 0) /* it may have filled the disk */
        (void)to->ops->unlink(to, walk->other.data);
    return error;
}

static int file_copy(struct walk *walk)
{
    struct os *os = walk->convert->os;
    if (is_converted(&walk->path))
        return 0;
    int error = other_set(walk, walk->path.size, STORE_CRYPT_NAME_CONVERTED);
    if (error == 0)
        error = copy_write(walk);
    if (error == 0)
        error = other_set(walk, (size_t)(strrchr(walk->path.data, '/') - walk->path.data), "");
    if (error == 0)
        error = sync_dir(os, walk->other.data);
    return error == 0 ? os->ops->unlink(os, walk->path.data) : error;
}

static int file_rename(struct walk *walk)
{
    struct os *os = walk->convert->os;
    if (!is_converted(&walk->path))
        return 0;
    int error = other_set(walk, walk->path.size - SUFFIX_SIZE, "");
    return error == 0 ? os->ops->rename(os, walk->path.data, walk->other.data) : error;
}

/* --- all files --- */

/* Adds "d" or "f", the name, and a zero byte. */
static void entry_add(void *arg, const char *name, bool is_directory)
{
    text_add_text(arg, is_directory ? "d" : "f");
    text_add(arg, slice_make(name, strlen(name) + 1));
}

/* The kinds of directories in a walk. The first two select parts of the data directory. */
enum level { LEVEL_CATALOGUE, LEVEL_OTHERS, LEVEL_LOGS, LEVEL_LOG_FILES, LEVEL_FILES };

/* TOPIC-PARTITION, which in stray/ is followed by a dot and a time, and possibly by ".kept". */
static bool is_log_name(const char *name)
{
    struct uuid topic;
    const char *rest = name + MIN(strlen(name), (size_t)UUID_TEXT_SIZE);
    if (rest[0] != '-' || !rest[1])
        return false;
    const char *end = rest + 1 + strspn(rest + 1, "0123456789.");
    return (!end[0] || strcmp(end - 1, ".kept") == 0) &&
           uuid_from_text(slice_make(name, UUID_TEXT_SIZE), &topic);
}

/* Selects the entries that Leat creates. Any other may be a second path to one of them, which would
 * give its files the wrong keys, or may belong to someone else on the same volume. */
static bool is_selected(const struct walk *walk, const char *entry, enum level level)
{
    const char *name = entry + 1;
    if (level <= LEVEL_OTHERS) {
        enum store_crypt_name_kind kind = store_crypt_name_of_top(slice_text(name));
        return kind != STORE_CRYPT_NAME_PLAIN && kind != STORE_CRYPT_NAME_TEMPORARY &&
               (strcmp(name, "catalogue") == 0) == (level == LEVEL_CATALOGUE);
    }
    bool is_ours = level == LEVEL_LOGS ? is_log_name(name) : entry[0] == 'f';
    if (!is_ours && walk->visit == file_measure && strcmp(name, "lost+found") != 0)
        log_warn(walk->convert->logger, "store",
                 "%s/%s is not converted, because Leat has no such entry there", walk->path.data,
                 name);
    return is_ours;
}

static enum level level_below(enum level level, const char *name)
{
    if (level == LEVEL_LOGS)
        return LEVEL_LOG_FILES;
    return strcmp(name, "logs") == 0 || strcmp(name, "stray") == 0 ? LEVEL_LOGS : LEVEL_FILES;
}

/* After an error, path names the place. A directory is synced even if this run changed nothing in
 * it, because an interrupted run may have. */
static int tree_walk(struct walk *walk, enum level level)
{
    struct os *os = walk->convert->os;
    struct text entries;
    size_t size = walk->path.size;
    text_init(&entries);
    int error = walk->visit == file_survey && level == LEVEL_FILES ? place_survey(walk) : 0;
    if (error == 0)
        error = os->ops->list(os, walk->path.data, entry_add, &entries);
    error = entries.failed ? -ENOMEM : error;
    for (size_t at = 0; at < entries.size && error == 0; at += strlen(entries.data + at) + 1) {
        const char *entry = entries.data + at;
        if (!is_selected(walk, entry, level))
            continue;
        text_add_format(&walk->path, "/%s", entry + 1);
        if (walk->path.failed)
            error = -ENOMEM;
        else if (entry[0] == 'd')
            error = tree_walk(walk, level_below(level, entry + 1));
        else
            error = walk->visit(walk);
        if (error == 0)
            walk->path.data[walk->path.size = size] = '\0';
    }
    text_deinit(&entries);
    if (error == 0 && walk->visit != file_measure && walk->visit != file_survey)
        error = sync_dir(os, walk->path.data);
    return error;
}

static enum err walk_run(struct walk *walk, int (*visit)(struct walk *), bool is_catalogue_first)
{
    walk->visit = visit;
    text_init(&walk->path);
    text_init(&walk->other);
    text_init(&walk->places);
    text_add_text(&walk->path, walk->convert->dir);
    int error = walk->path.failed
                    ? -ENOMEM
                    : tree_walk(walk, is_catalogue_first ? LEVEL_CATALOGUE : LEVEL_OTHERS);
    if (error == 0)
        error = tree_walk(walk, is_catalogue_first ? LEVEL_OTHERS : LEVEL_CATALOGUE);
    if (error < 0)
        diag_set(walk->convert->diag, "cannot convert %s: %s. %s",
                 walk->path.data ? walk->path.data : "",
                 walk->fault ? walk->fault : err_text(err_from_errno(-error)),
                 visit == file_survey ? "The conversion has not begun"
                                      : "No data is lost. Remove the cause and run the same "
                                        "command again, which resumes the conversion");
    text_deinit(&walk->path);
    text_deinit(&walk->other);
    text_deinit(&walk->places);
    return error < 0 ? err_from_errno(-error) : ERR_OK;
}

enum err store_crypt_convert_survey(const struct store_crypt_convert *convert)
{
    struct walk walk = {.convert = convert};
    return walk_run(&walk, file_survey, true);
}

enum err store_crypt_convert_copy(const struct store_crypt_convert *convert)
{
    struct walk walk = {.convert = convert,
                        .buffer = malloc(BUFFER_SIZE),
                        .reported_ns = convert->os->ops->mono_ns(convert->os)};
    if (!walk.buffer) {
        diag_set(convert->diag, "cannot convert %s: %s", convert->dir, err_text(ERR_NO_MEMORY));
        return ERR_NO_MEMORY;
    }
    enum err err = walk_run(&walk, file_measure, true);
    if (err == ERR_OK)
        err = walk_run(&walk, file_copy, true);
    free(walk.buffer);
    return err;
}

enum err store_crypt_convert_rename(const struct store_crypt_convert *convert)
{
    struct walk walk = {.convert = convert};
    return walk_run(&walk, file_rename, false);
}
