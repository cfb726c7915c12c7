// Backups: holds a point-in-time cut of the whole store while the caller links its files.
// SPDX-License-Identifier: Apache-2.0
//
// The store can recover from the directory that a crash leaves. A backup is the directory that a
// crash would leave at one moment, the same moment for all cores; otherwise a committed offset
// could refer to records that the copy lacks. The journals and the catalogue start no new group
// until no group is in flight anywhere. The state that is durable then is the cut: the journal
// files and catalogue files, each with its size, and the log directories. The journals then resume.
// The catalogue resumes once the directories are listed, so that the copy has no directory without
// its topic.
//
// The files of the cut are kept until the caller has linked all of them (store_backup_release).
// Segments and logs are not removed, and the catalogue keeps its old files. Journal files are not
// deleted, and are not recycled afterwards either, because a link is the same file. No compaction
// is planned, since it would rely on checkpoints that the cut lacks. A compaction planned earlier
// may still swap files, so a directory must be linked again if one of its names changed files while
// it was being linked.
//
// Segments grow after the cut. Recovery truncates them where the journal says they end, as it does
// after a crash.
//
// The links are in <data>/backup.links, which is removed when the backup ends or at the next start.
#include "store/backup.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "lib/base/data_format.h"
#include "lib/base/text.h"
#include "store/crypt/crypt.h"
#include "store/log/log.h"

#define CLEAR_COUNT_MAX 256 /* links removed per job */
#define WHOLE           UINT64_MAX

enum backup_step {
    BACKUP_IDLE,
    BACKUP_CLEAR,  /* old links are being removed */
    BACKUP_READY,  /* the link directory exists and is empty */
    BACKUP_HELD,   /* the files of the cut are being kept */
    BACKUP_LINKED, /* the caller has linked them */
};

/* A journal file of the previous run. The reference keeps the struct alive, not the file. */
struct old_piece {
    struct journal_piece *piece;
    bool is_held;
};

/* A growing list of files, which is incomplete if failed is set. */
struct backup_files {
    struct store_backup_file *items;
    size_t count;
    size_t capacity;
    bool failed;
};

/* One core's part in a backup. */
struct backup_core {
    struct core_message message;
    struct log_core *home;
    struct backup_files files; /* of its journal, in a cut */
};

struct backup {
    struct store *store;
    enum backup_step step;
    bool is_busy;   /* a step is in progress */
    bool is_active; /* the current step belongs to a requested backup */
    bool is_released;
    bool wants_link_dir;       /* create the link directory after clearing it */
    bool is_listed;            /* names holds the directory's contents */
    bool is_holding;           /* all cores are paused until the caller resumes them */
    store_backup_held_fn held; /* NULL if the cut does not wait for the caller */
    store_backup_fn done;      /* NULL if no backup is requested */
    void *arg;
    struct core_work work;
    unsigned pending; /* replies outstanding from the cores and the catalogue */
    void (*replied)(struct backup *backup);
    struct backup_files files;
    struct catalogue_cut catalogue;
    struct old_piece *old;
    size_t old_count;
    size_t old_capacity;
    char *folder;
    struct text names; /* links to remove, or log directories; each NUL-terminated */
    size_t names_at;
    enum err err;
    struct backup_core cores[];
};

static void proceed(struct backup *backup);

/* --- files of the cut --- */

PRINTF_LIKE(3, 4)
static void file_add(struct backup_files *files, uint64_t size, const char *format, ...)
{
    if (files->count == files->capacity) {
        size_t capacity = files->capacity ? files->capacity * 2 : 16;
        struct store_backup_file *grown = realloc(files->items, capacity * sizeof(*grown));
        files->failed = files->failed || !grown;
        if (!grown)
            return;
        files->items = grown;
        files->capacity = capacity;
    }
    struct store_backup_file *file = &files->items[files->count++];
    va_list arguments;
    va_start(arguments, format);
    int length = vsnprintf(file->path, sizeof(file->path), format, arguments);
    va_end(arguments);
    CHECK(length > 0 && (size_t)length < sizeof(file->path));
    file->size = size;
}

static void files_clear(struct backup_files *files)
{
    free(files->items);
    *files = (struct backup_files){0};
}

static void piece_add(void *arg, uint64_t number, uint64_t size)
{
    file_add(arg, size, "journal/%016llx.jnl", (unsigned long long)number);
}

/* --- journal files of the previous run -------------------------------------------------------- */

enum err backup_piece_found(struct backup *backup, struct journal_piece *piece)
{
    if (backup->old_count > 0 && backup->old[backup->old_count - 1].piece == piece)
        return ERR_OK;
    if (backup->old_count == backup->old_capacity) {
        size_t capacity = backup->old_capacity ? backup->old_capacity * 2 : 16;
        struct old_piece *grown = realloc(backup->old, capacity * sizeof(*grown));
        if (!grown)
            return ERR_NO_MEMORY;
        backup->old = grown;
        backup->old_capacity = capacity;
    }
    atomic_fetch_add(&journal_piece_file(piece)->refs, 1);
    backup->old[backup->old_count++] = (struct old_piece){piece, false};
    return ERR_OK;
}

static void piece_forget(struct journal_piece *piece)
{
    struct conn_file *file = journal_piece_file(piece);
    if (atomic_fetch_sub(&file->refs, 1) == 1)
        file->close(file);
}

void backup_pieces_forget(struct backup *backup)
{
    size_t kept = 0;
    for (size_t i = 0; i < backup->old_count; i++) {
        if (backup->old[i].is_held || journal_piece_is_needed(backup->old[i].piece))
            backup->old[kept++] = backup->old[i];
        else
            piece_forget(backup->old[i].piece);
    }
    backup->old_count = kept;
}

static void old_hold(struct backup *backup)
{
    for (size_t i = 0; i < backup->old_count; i++) {
        struct old_piece *old = &backup->old[i];
        old->is_held = journal_piece_ref_needed(old->piece);
        if (old->is_held)
            piece_add(&backup->files, journal_piece_number(old->piece), WHOLE);
    }
}

static void old_release(struct backup *backup, void (*release)(struct journal_piece *piece))
{
    for (size_t i = 0; i < backup->old_count; i++) {
        if (backup->old[i].is_held)
            release(backup->old[i].piece);
        backup->old[i].is_held = false;
    }
}

/* --- steps --- */

static void step_begin(struct backup *backup)
{
    backup->is_busy = true;
    backup->store->cores[0].job_count++;
}

static void step_end(struct backup *backup)
{
    struct log_core *home = &backup->store->cores[0];
    backup->is_busy = false;
    home->job_count--;
    if (!backup->store->is_closing)
        proceed(backup);
    home->store->on_rest(home); /* may free everything */
}

/* Call only within a step. */
static void submit(struct backup *backup, void (*run)(struct core_work *work),
                   void (*done)(struct core *core, struct core_work *work))
{
    backup->work.run = run;
    backup->work.done = done;
    core_work_submit(backup->store->cores[0].core, CORE_LANE_BULK, &backup->work);
}

static void reply_received(struct backup *backup)
{
    if (--backup->pending == 0)
        backup->replied(backup);
}

static void core_replied(struct core *core, struct core_message *message)
{
    reply_received(CONTAINER_OF(message, struct backup_core, message)->home->store->backup);
}

static void core_reply(struct backup_core *part)
{
    part->message.run = core_replied;
    core_send(part->home->core, 0, &part->message);
}

/* Runs a function on every core, and calls replied when all cores have replied. */
static void broadcast(struct backup *backup, void (*run)(struct core *, struct core_message *),
                      void (*replied)(struct backup *backup))
{
    struct store *store = backup->store;
    backup->replied = replied;
    backup->pending = store->core_count;
    for (unsigned i = 0; i < store->core_count; i++) {
        backup->cores[i].message.run = run;
        core_send(store->cores[0].core, i, &backup->cores[i].message);
    }
}

/* --- the link directory ----------------------------------------------------------------------- */

static void link_found(void *arg, const char *name, bool is_directory)
{
    if (!is_directory)
        text_add(arg, slice_make(name, strlen(name) + 1));
}

static void clear_run(struct core_work *work)
{
    struct backup *backup = CONTAINER_OF(work, struct backup, work);
    struct os *os = backup->store->os;
    char path[LOG_PATH_SIZE];
    if (!backup->is_listed)
        (void)os->ops->list(os, backup->folder, link_found, &backup->names);
    backup->is_listed = true;
    for (unsigned i = 0; i < CLEAR_COUNT_MAX && backup->names_at < backup->names.size; i++) {
        const char *name = backup->names.data + backup->names_at;
        backup->names_at += strlen(name) + 1;
        (void)snprintf(path, sizeof(path), "%s/%s", backup->folder, name);
        (void)os->ops->unlink(os, path);
    }
    if (backup->names_at < backup->names.size)
        return;
    int error = os->ops->rmdir(os, backup->folder);
    error = error == -ENOENT ? 0 : error;
    if (error == 0 && backup->wants_link_dir)
        error = os->ops->mkdir(os, backup->folder);
    backup->err = error < 0 ? err_from_errno(-error) : ERR_OK;
}

static void failed(struct backup *backup)
{
    store_backup_fn done = backup->done;
    if (!backup->is_active)
        return;
    backup->done = NULL;
    backup->is_active = false;
    done(backup->arg, backup->err, NULL);
}

static void clear_done(struct core *core, struct core_work *work)
{
    struct backup *backup = CONTAINER_OF(work, struct backup, work);
    if (backup->names_at == backup->names.size) {
        backup->step = backup->wants_link_dir ? BACKUP_READY : BACKUP_IDLE;
        if (backup->err != ERR_OK) {
            backup->step = BACKUP_IDLE;
            failed(backup);
        }
    }
    step_end(backup);
}

static void clear_more(struct backup *backup)
{
    step_begin(backup);
    submit(backup, clear_run, clear_done);
}

static void clear_start(struct backup *backup)
{
    text_deinit(&backup->names);
    text_init(&backup->names);
    backup->names_at = 0;
    backup->is_listed = false;
    backup->wants_link_dir = backup->is_active;
    backup->step = BACKUP_CLEAR;
    clear_more(backup);
}

void backup_clear_remnants(struct backup *backup)
{
    struct os *os = backup->store->os;
    struct os_stat stat;
    if (backup->step == BACKUP_IDLE && os->ops->stat(os, backup->folder, &stat) == 0)
        clear_start(backup);
}

/* --- the cut --- */

static void catalogue_found(void *arg, const char *name, bool is_directory)
{
    struct backup *backup = arg;
    uint64_t size;
    if (!is_directory && catalogue_cut_has(&backup->catalogue, name, &size))
        file_add(&backup->files, size, "catalogue/%s", name);
}

static void log_found(void *arg, const char *name, bool is_directory)
{
    if (is_directory)
        text_add(arg, slice_make(name, strlen(name) + 1));
}

/* Lists the log directories, and the names and sizes of the files that are no longer written. */
static void list_run(struct core_work *work)
{
    struct backup *backup = CONTAINER_OF(work, struct backup, work);
    struct os *os = backup->store->os;
    char path[LOG_PATH_SIZE];
    text_clear(&backup->names);
    (void)snprintf(path, sizeof(path), "%s/logs", backup->store->dir);
    int error = os->ops->list(os, path, log_found, &backup->names);
    (void)snprintf(path, sizeof(path), "%s/catalogue", backup->store->dir);
    if (error == 0)
        error = os->ops->list(os, path, catalogue_found, backup);
    for (size_t i = 0; i < backup->files.count && error == 0; i++) {
        struct store_backup_file *file = &backup->files.items[i];
        struct os_stat stat;
        if (file->size == WHOLE) {
            (void)snprintf(path, sizeof(path), "%s/%s", backup->store->dir, file->path);
            error = os->ops->stat(os, path, &stat);
            file->size = error == 0 ? stat.size_bytes : 0;
        }
        file->size = store_crypt_stored_size(os, file->path, file->size);
    }
    static const char *const optional[] = {DATA_FORMAT_FILE, DATA_MEMBER_FILE, DATA_KEY_FILE};
    for (size_t i = 0; i < COUNT_OF(optional); i++) {
        struct os_stat stat;
        (void)snprintf(path, sizeof(path), "%s/%s", backup->store->dir, optional[i]);
        if (os->ops->stat(os, path, &stat) == 0)
            file_add(&backup->files, stat.size_bytes, "%s", optional[i]);
    }
    backup->err = error < 0 ? err_from_errno(-error) : ERR_OK;
    if (backup->files.failed || backup->names.failed)
        backup->err = ERR_NO_MEMORY;
}

static void list_done(struct core *core, struct core_work *work)
{
    struct backup *backup = CONTAINER_OF(work, struct backup, work);
    struct store_backup cut = {
        .folder = backup->folder + strlen(backup->store->dir) + 1,
        .files = backup->files.items,
        .file_count = backup->files.count,
        .logs = text_slice(&backup->names),
    };
    catalogue_resume(backup->store->catalogue);
    backup->step = BACKUP_HELD;
    if (backup->err != ERR_OK)
        failed(backup);
    else if (backup->is_active)
        backup->done(backup->arg, ERR_OK, &cut);
    files_clear(&backup->files);
    text_deinit(&backup->names);
    text_init(&backup->names);
    step_end(backup);
}

static void core_resume(struct core *core, struct core_message *message)
{
    struct backup_core *part = CONTAINER_OF(message, struct backup_core, message);
    struct log_core *home = part->home;
    journal_resume(home->journal);
    core_reply(part);
}

static void resumed(struct backup *backup)
{
    struct store *store = backup->store;
    for (unsigned i = 0; i < store->core_count; i++) {
        struct backup_files *files = &backup->cores[i].files;
        backup->files.failed = backup->files.failed || files->failed;
        for (size_t j = 0; j < files->count; j++)
            file_add(&backup->files, files->items[j].size, "%s", files->items[j].path);
        files_clear(files);
    }
    submit(backup, list_run, list_done);
}

/* Takes the cut, now that nothing is in flight on any core. */
static void cut_take(struct backup *backup)
{
    backup->is_holding = false;
    old_hold(backup);
    catalogue_cut(backup->store->catalogue, &backup->catalogue);
    broadcast(backup, core_resume, resumed);
}

static void all_paused(struct backup *backup)
{
    backup->is_holding = backup->held && backup->is_active;
    if (backup->is_holding)
        backup->held(backup->arg, backup->folder + strlen(backup->store->dir) + 1);
    else
        cut_take(backup);
}

static void core_paused(void *arg)
{
    struct backup_core *part = arg;
    journal_pieces_keep(part->home->journal, piece_add, &part->files);
    core_reply(part);
}

static void core_pause(struct core *core, struct core_message *message)
{
    struct backup_core *part = CONTAINER_OF(message, struct backup_core, message);
    struct log_core *home = part->home;
    if (home->store->is_closing) {
        core_reply(part);
        return;
    }
    home->is_kept = true;
    journal_pause(home->journal, core_paused, part);
}

static void catalogue_paused(void *arg)
{
    reply_received(arg);
}

static void cut_start(struct backup *backup)
{
    step_begin(backup);
    broadcast(backup, core_pause, all_paused);
    backup->pending++;
    catalogue_pause(backup->store->catalogue, catalogue_paused, backup);
}

/* --- releasing the files ---------------------------------------------------------------------- */

static void home_release(struct log_core *home)
{
    log_unlink_resume(home);
    journal_pieces_release(home->journal);
}

static void core_release(struct core *core, struct core_message *message)
{
    struct backup_core *part = CONTAINER_OF(message, struct backup_core, message);
    struct log_core *home = part->home;
    home_release(home);
    core_reply(part);
}

static void released(struct backup *backup)
{
    old_release(backup, journal_piece_unref);
    catalogue_release(backup->store->catalogue);
    backup->step = BACKUP_LINKED;
    step_end(backup);
}

static void release_start(struct backup *backup)
{
    step_begin(backup);
    broadcast(backup, core_release, released);
}

/* --- the state machine ------------------------------------------------------------------------ */

static void proceed(struct backup *backup)
{
    bool is_draining = backup->store->is_draining;
    if (backup->is_busy)
        return;
    switch (backup->step) {
    case BACKUP_IDLE:
        backup->is_active = backup->done && !is_draining;
        if (backup->is_active)
            clear_start(backup);
        break;
    case BACKUP_CLEAR:
        if (!is_draining) /* otherwise the next start finishes it */
            clear_more(backup);
        break;
    case BACKUP_READY:
        if (backup->is_active)
            cut_start(backup);
        else
            clear_start(backup);
        break;
    case BACKUP_HELD:
        if (backup->is_released || !backup->is_active)
            release_start(backup);
        break;
    case BACKUP_LINKED:
        if (!backup->is_active)
            clear_start(backup);
        break;
    }
}

enum err store_backup_hold(struct store *store, store_backup_held_fn held, store_backup_fn done,
                           void *arg)
{
    struct backup *backup = store->backup;
    if (store->is_draining)
        return ERR_CLOSED;
    if (backup->done)
        return ERR_BUSY;
    backup->held = held;
    backup->done = done;
    backup->arg = arg;
    backup->is_released = false;
    proceed(backup);
    return ERR_OK;
}

enum err store_backup_start(struct store *store, store_backup_fn done, void *arg)
{
    return store_backup_hold(store, NULL, done, arg);
}

void store_backup_resume(struct store *store)
{
    if (store->backup->is_holding)
        cut_take(store->backup);
}

void store_backup_release(struct store *store)
{
    store->backup->is_released = true;
    proceed(store->backup);
}

void store_backup_end(struct store *store)
{
    backup_cancel(store->backup);
}

void backup_cancel(struct backup *backup)
{
    backup->done = NULL;
    backup->is_active = false;
    store_backup_resume(backup->store);
    proceed(backup);
}

/* --- lifecycle -------------------------------------------------------------------------------- */

struct backup *backup_new(struct store *store)
{
    static const char name[] = "/backup.links";
    struct backup *backup =
        calloc(1, sizeof(*backup) + store->core_count * sizeof(struct backup_core));
    if (!backup)
        return NULL;
    backup->store = store;
    for (unsigned i = 0; i < store->core_count; i++)
        backup->cores[i].home = &store->cores[i];
    text_init(&backup->names);
    backup->folder = malloc(strlen(store->dir) + sizeof(name));
    if (!backup->folder) {
        free(backup);
        return NULL;
    }
    memcpy(backup->folder, store->dir, strlen(store->dir));
    memcpy(backup->folder + strlen(store->dir), name, sizeof(name));
    return backup;
}

void backup_close(struct store *store)
{
    store->backup->done = NULL;
    store->backup->is_active = false;
    if (store->backup->is_holding) /* no message is in flight that would end the step */
        store->cores[0].job_count--;
    store->backup->is_holding = false;
    for (unsigned i = 0; i < store->core_count; i++) {
        journal_resume(store->cores[i].journal);
        home_release(&store->cores[i]);
    }
    catalogue_resume(store->catalogue);
}

void backup_free(struct backup *backup)
{
    if (!backup)
        return;
    old_release(backup, journal_piece_keep);
    for (size_t i = 0; i < backup->old_count; i++)
        piece_forget(backup->old[i].piece);
    text_deinit(&backup->names);
    files_clear(&backup->files);
    free(backup->old);
    free(backup->folder);
    free(backup);
}
