// Validates the data directory at startup; missing data is never treated as empty.
// SPDX-License-Identifier: Apache-2.0
//
// A directory without a catalogue, journal and logs is new; a start that was killed may have left
// empty subdirectories. Any other inconsistent combination means a failed restore or a volume that
// is not mounted. The start is then refused before anything is created or removed, with a message
// that names the missing part and the remedy.
//
// The catalogue always has a record before the first log has a directory, and a log has a
// checkpoint with data only once its directory is durable. So an empty catalogue next to logs has
// been lost, and so has a missing directory that a checkpoint refers to.
#include "store/data_dir.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "lib/base/text.h"
#include "store/catalogue/catalogue_state.h"
#include "store/disk/sync_dir.h"
#include "store/format.h"
#include "store/log/log.h"
#include "store/rebuild.h"

#define NAMED_MAX 3 /* directories named in one warning */

/* --- directories of other servers ------------------------------------------------------------- */

struct foreign {
    struct store *store;
    bool is_ours;
    bool is_kafka;
    bool has_nats_streams;
    char sign[260]; /* the entry that identifies a Kafka directory */
    char candidate[256];
};

static bool is_one_of(const char *name, const char *const *names, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (strcmp(name, names[i]) == 0)
            return true;
    }
    return false;
}

static void foreign_found(void *arg, const char *name, bool is_directory)
{
    static const char *const signs[] = {
        "meta.properties",
        "recovery-point-offset-checkpoint",
        "log-start-offset-checkpoint",
        "replication-offset-checkpoint",
        ".kafka_cleanshutdown",
        "__cluster_metadata-0",
    };
    struct foreign *foreign = arg;
    const char *dash = strrchr(name, '-');
    int64_t partition;
    struct data_dir_contents *folder = foreign->store->folder;
    folder->has_journal |= strcmp(name, "journal") == 0;
    folder->has_manifest |= strcmp(name, "running") == 0 || strcmp(name, "stopped") == 0;
    foreign->is_ours |= strcmp(name, "catalogue") == 0;
    foreign->has_nats_streams |= is_directory && strcmp(name, "jetstream") == 0;
    if (is_one_of(name, signs, COUNT_OF(signs))) {
        foreign->is_kafka = true;
        (void)snprintf(foreign->sign, sizeof(foreign->sign), "%s", name);
    } else if (is_directory && dash && text_parse_i64(slice_text(dash + 1), &partition) &&
               partition >= 0) {
        (void)snprintf(foreign->candidate, sizeof(foreign->candidate), "%s", name);
    }
}

static void partition_found(void *arg, const char *name, bool is_directory)
{
    static const char *const signs[] = {"partition.metadata", "leader-epoch-checkpoint",
                                        "00000000000000000000.log"};
    struct foreign *foreign = arg;
    foreign->is_kafka |= !is_directory && is_one_of(name, signs, COUNT_OF(signs));
}

static enum err foreign_refuse(struct store *store, struct diag *diag)
{
    struct foreign foreign = {.store = store};
    struct os *os = store->os;
    if (os->ops->list(os, store->dir, foreign_found, &foreign) < 0)
        return ERR_OK; /* a listing error is reported when the directory is created */
    if (foreign.has_nats_streams)
        log_warn(store->logger, "store",
                 "%s/jetstream belongs to nats-server, and its streams are not served: move them "
                 "with 'nats backup' (docs/migrate-nats.md)",
                 store->dir);
    if (foreign.is_ours)
        return ERR_OK;
    if (!foreign.is_kafka && foreign.candidate[0]) {
        char path[LOG_PATH_SIZE];
        (void)snprintf(path, sizeof(path), "%s/%s", store->dir, foreign.candidate);
        (void)os->ops->list(os, path, partition_found, &foreign);
        (void)snprintf(foreign.sign, sizeof(foreign.sign), "%s/", foreign.candidate);
    }
    if (!foreign.is_kafka)
        return ERR_OK;
    diag_set(
        diag,
        "%s is the data directory of an Apache Kafka broker (it has %s). Nothing was changed. Stop "
        "the broker and import it with leatd import %s --data NEWDIR, or choose another directory",
        store->dir, foreign.sign, store->dir);
    return ERR_UNSUPPORTED;
}

/* --- inspecting the directory ----------------------------------------------------------------- */

static enum err lock_take(struct store *store, struct diag *diag)
{
    struct os *os = store->os;
    char path[LOG_PATH_SIZE];
    int error = os->ops->mkdir(os, store->dir);
    (void)snprintf(path, sizeof(path), "%s/lock", store->dir);
    store->lock_fd = error < 0 ? error : os->ops->open(os, path, OS_OPEN_WRITE | OS_OPEN_CREATE);
    if (store->lock_fd < 0) {
        diag_set(diag, "cannot use the data directory %s: %s", store->dir,
                 store->lock_fd == -ENOTDIR ? "it is a file, not a directory"
                                            : err_text(err_from_errno(-store->lock_fd)));
        return err_from_errno(-store->lock_fd);
    }
    if (os->ops->lock(os, store->lock_fd) == 0)
        return ERR_OK;
    diag_set(diag,
             "another process uses the data directory %s: stop it, or choose another directory "
             "with --data DIR (as nats-server: -sd DIR)",
             store->dir);
    return ERR_BUSY;
}

static void log_listed(void *arg, const char *name, bool is_directory)
{
    struct data_dir_contents *folder = arg;
    struct store_log_key key = {0};
    int64_t partition;
    bool is_log = is_directory && strlen(name) > UUID_TEXT_SIZE + 1 &&
                  uuid_from_text(slice_make(name, UUID_TEXT_SIZE), &key.topic) &&
                  text_parse_i64(slice_text(name + UUID_TEXT_SIZE + 1), &partition) &&
                  partition >= 0 && partition <= UINT32_MAX;
    if (!is_log || folder->err != ERR_OK)
        return;
    if (folder->log_count == folder->log_capacity) {
        size_t capacity = folder->log_capacity ? folder->log_capacity * 2 : 64;
        struct store_log_key *grown = realloc(folder->logs, capacity * sizeof(*grown));
        if (!grown) {
            folder->err = ERR_NO_MEMORY;
            return;
        }
        folder->logs = grown;
        folder->log_capacity = capacity;
    }
    key.partition = (uint32_t)partition;
    folder->logs[folder->log_count++] = key;
}

static void piece_listed(void *arg, const char *name, bool is_directory)
{
    struct data_dir_contents *folder = arg;
    size_t size = strlen(name);
    folder->piece_count += !is_directory && size > 4 && strcmp(name + size - 4, ".jnl") == 0;
}

static void catalogue_listed(void *arg, const char *name, bool is_directory)
{
    struct data_dir_contents *folder = arg;
    folder->catalogue_count += !is_directory && (catalogue_pair_number(name, true) > 0 ||
                                                 catalogue_pair_number(name, false) > 0);
}

static enum err subdir_list(struct store *store, const char *name, os_list_fn fn, struct diag *diag)
{
    char path[LOG_PATH_SIZE];
    (void)snprintf(path, sizeof(path), "%s/%s", store->dir, name);
    int error = store->os->ops->list(store->os, path, fn, store->folder);
    enum err err = error < 0 && error != -ENOENT ? err_from_errno(-error) : store->folder->err;
    if (err != ERR_OK)
        diag_set(diag, "cannot read %s: %s", path, err_text(err));
    return err;
}

static enum err inspect(struct store *store, struct diag *diag)
{
    struct data_dir_contents *folder = store->folder;
    enum err err = subdir_list(store, "catalogue", catalogue_listed, diag);
    if (err == ERR_OK)
        err = subdir_list(store, "journal", piece_listed, diag);
    if (err == ERR_OK)
        err = subdir_list(store, "logs", log_listed, diag);
    for (size_t i = 0; i < folder->log_count && err == ERR_OK; i++) {
        struct store_log_key *key = &folder->logs[i];
        if (!map_put(&folder->by_key, slice_make(key, sizeof(*key)), key, NULL))
            err = ERR_NO_MEMORY;
    }
    return err;
}

static enum err catalogue_refuse(const struct store *store, struct diag *diag)
{
    const struct data_dir_contents *folder = store->folder;
    diag_set(
        diag,
        "%s has lost its catalogue, which lists the topics: catalogue/ is %s, but the directory "
        "has %zu log%s and %zu journal file%s. Nothing was changed. Restore catalogue/ from the "
        "same backup as logs/ and journal/, then start again. If it is lost for good, start "
        "once with --recover catalogue: the records stay, in topics named recovered-ID",
        store->dir, folder->catalogue_count > 0 ? "empty" : "missing or has no files",
        folder->log_count, folder->log_count == 1 ? "" : "s", folder->piece_count,
        folder->piece_count == 1 ? "" : "s");
    return ERR_CORRUPT;
}

static bool has_entry(struct store *store, const char *name)
{
    char path[LOG_PATH_SIZE];
    struct os_stat stat;
    (void)snprintf(path, sizeof(path), "%s/%s", store->dir, name);
    return store->os->ops->stat(store->os, path, &stat) == 0;
}

/* Refuses the remains of an interrupted leat backup or leatd import. */
static enum err incomplete_refuse(struct store *store, struct diag *diag)
{
    if (has_entry(store, "incomplete-backup")) {
        diag_set(diag,
                 "%s is an interrupted backup (it has incomplete-backup), so parts are missing. "
                 "Use another backup, or remove the directory and repeat the backup",
                 store->dir);
        return ERR_TRUNCATED;
    }
    if (has_entry(store, "incomplete-import") && !(store->options.recover & STORE_RECOVER_IMPORT)) {
        diag_set(diag,
                 "%s has an import that is not complete: run the same leatd import again to resume "
                 "it, or remove the directory",
                 store->dir);
        return ERR_TRUNCATED;
    }
    return ERR_OK;
}

/* catalogue.end is removed last, so that until then a start without --recover is still refused. */
static enum err catalogue_set_aside(struct store *store, const char *path, struct diag *diag)
{
    struct os *os = store->os;
    char other[LOG_PATH_SIZE];
    (void)snprintf(other, sizeof(other), "%s/catalogue.unusable-%lld", store->dir,
                   (long long)os->ops->wall_ms(os));
    int error = store->folder->catalogue_count > 0 ? os->ops->rename(os, path, other) : 0;
    if (error >= 0 && store->folder->catalogue_count > 0)
        log_warn(store->logger, "store", "the unusable catalogue has been moved to %s", other);
    if (error >= 0)
        error = sync_dir(os, store->dir);
    (void)snprintf(other, sizeof(other), "%s/catalogue" CATALOGUE_END_SUFFIX, store->dir);
    if (error >= 0)
        error = os->ops->unlink(os, other);
    if (error >= 0 || error == -ENOENT)
        error = sync_dir(os, store->dir);
    if (error >= 0)
        return ERR_OK;
    diag_set(diag,
             "cannot move the damaged catalogue %s aside: %s. Move its files to another directory, "
             "then start with --recover catalogue again",
             path, err_text(err_from_errno(-error)));
    return err_from_errno(-error);
}

/* Sets the catalogue aside, unless its copies can repair it. */
static enum err catalogue_discard(struct store *store, struct diag *diag)
{
    struct catalogue *catalogue;
    struct diag why = {""};
    char path[LOG_PATH_SIZE];
    (void)snprintf(path, sizeof(path), "%s/catalogue", store->dir);
    enum err err = catalogue_open(store->cores[0].core, path, &catalogue, &why);
    if (err == ERR_CORRUPT || err == ERR_IO)
        return catalogue_set_aside(store, path, diag);
    if (err == ERR_OK)
        catalogue_close(catalogue);
    else
        diag_set(diag, "%s", why.text);
    return err;
}

enum err data_dir_open(struct store *store, struct diag *diag)
{
    struct data_dir_contents *folder = store->folder;
    enum err err = store_format_read(store->os, store->dir, &folder->format, diag);
    if (err == ERR_OK)
        err = foreign_refuse(store, diag);
    if (err == ERR_OK)
        err = incomplete_refuse(store, diag);
    if (err == ERR_OK)
        err = lock_take(store, diag);
    if (err == ERR_OK) /* a newer server may have run before the lock was taken */
        err = store_format_read(store->os, store->dir, &folder->format, diag);
    if (err == ERR_OK)
        err = inspect(store, diag);
    if (err == ERR_OK && folder->catalogue_count == 0 &&
        folder->log_count + folder->piece_count > 0 &&
        !(store->options.recover & STORE_RECOVER_CATALOGUE))
        err = catalogue_refuse(store, diag);
    if (err == ERR_OK && (store->options.recover & STORE_RECOVER_CATALOGUE))
        err = catalogue_discard(store, diag);
    return err;
}

/* --- comparison with the catalogue ------------------------------------------------------------ */

struct comparison {
    struct store *store;
    size_t item_count;
    size_t known_count; /* logs with records in segments */
    size_t missing_count;
    bool is_reported; /* report each missing log as damage */
    int error;        /* first error in creating directories */
};

static void item_compare(void *arg, struct slice key, struct slice value)
{
    struct comparison *comparison = arg;
    struct store *store = comparison->store;
    struct store_log_key log = {0};
    int64_t start, end;
    comparison->item_count += !store_format_is_sentinel(key);
    if (!checkpoint_key_read(key, &log) || !log_checkpoint_span(value, &start, &end))
        return;
    comparison->known_count++;
    if (data_dir_has(store->folder, &log))
        return;
    comparison->missing_count++;
    if (comparison->is_reported)
        store_damage_add(store, NULL, &log, start, end);
}

static void item_mkdir(void *arg, struct slice key, struct slice value)
{
    struct comparison *comparison = arg;
    struct store *store = comparison->store;
    struct store_log_key log = {0};
    char path[LOG_PATH_SIZE];
    int64_t start, end;
    if (comparison->error < 0 || !checkpoint_key_read(key, &log) ||
        !log_checkpoint_span(value, &start, &end))
        return;
    (void)snprintf(path, sizeof(path), "%s/logs/%s", store->dir, log_name(&log).text);
    comparison->error = store->os->ops->mkdir(store->os, path);
}

static enum err logs_refuse(const struct store *store, size_t count, struct diag *diag)
{
    diag_set(diag,
             "%s/logs has none of the logs with records (%zu expected): is a volume not mounted? "
             "Nothing was "
             "changed. Mount it, or restore logs/, then start again. If they are lost for good, "
             "start once with --recover logs: the topics stay, without those records",
             store->dir, count);
    return ERR_CORRUPT;
}

static enum err journal_refuse(const struct store *store, struct diag *diag)
{
    diag_set(diag,
             "%s/journal is missing. Unless the last stop was clean, the newest acknowledged "
             "records exist only there; this directory of an older version does not record its "
             "last stop. Nothing was changed. Restore journal/, then start again. If it is lost "
             "for good, or the stop was clean, start once with --recover journal",
             store->dir);
    return ERR_CORRUPT;
}

/* Creates empty directories for the lost logs, so that the next start does not need --recover. */
static enum err lost_create(struct comparison *comparison, struct diag *diag)
{
    struct store *store = comparison->store;
    char path[LOG_PATH_SIZE];
    (void)snprintf(path, sizeof(path), "%s/logs", store->dir);
    catalogue_each(store->catalogue, item_mkdir, comparison);
    int error = comparison->error < 0 ? comparison->error : sync_dir(store->os, path);
    if (error >= 0)
        return ERR_OK;
    diag_set(diag, "cannot create directories in %s: %s", path, err_text(err_from_errno(-error)));
    return err_from_errno(-error);
}

/* Syncs the parent, which holds the data directory's own entry. If access to the parent is denied,
 * the data directory is assumed to have existed before. */
static int parent_sync(struct store *store)
{
    char path[LOG_PATH_SIZE];
    (void)snprintf(path, sizeof(path), "%s", store->dir);
    char *last = strrchr(path, '/');
    if (!last)
        return 0;
    last[last == path] = '\0';
    int error = sync_dir(store->os, path);
    return error == -EACCES ? 0 : error;
}

/* New journal files are numbered after the existing files. A power cut must not bring back
 * deleted files, which would refer to those numbers. */
static int journal_dir_sync(const struct store *store)
{
    char path[LOG_PATH_SIZE];
    (void)snprintf(path, sizeof(path), "%s/journal", store->dir);
    return sync_dir(store->os, path);
}

/* A killed process may have unlinked a stream's checkpoint without a sync. This run records no
 * removals for that file, so a power cut must not bring it back. */
static int indexes_dir_sync(const struct store *store)
{
    char path[LOG_PATH_SIZE];
    (void)snprintf(path, sizeof(path), "%s/indexes", store->dir);
    int error = sync_dir(store->os, path);
    return error == -ENOENT || error == -ENOTDIR || error == -EACCES ? 0 : error;
}

static enum err subdirs_create(struct store *store, struct diag *diag)
{
    static const char *const names[] = {"journal", "logs"};
    struct os *os = store->os;
    int error = 0;
    for (size_t i = 0; i < COUNT_OF(names) && error >= 0; i++) {
        char path[LOG_PATH_SIZE];
        (void)snprintf(path, sizeof(path), "%s/%s", store->dir, names[i]);
        error = os->ops->mkdir(os, path);
    }
    enum err err = error < 0 ? err_from_errno(-error) : ERR_OK;
    if (err == ERR_OK &&
        (err = journal_manifest_open(&store->manifest, os, store->dir)) != ERR_OK) {
        diag_set(diag, "cannot use the journal's manifest %s/running: %s", store->dir,
                 err_text(err));
        return err;
    }
    if (err == ERR_OK)
        error = sync_dir(os, store->dir);
    if (err == ERR_OK && error >= 0)
        error = journal_dir_sync(store);
    if (err == ERR_OK && error >= 0)
        error = indexes_dir_sync(store);
    if (err == ERR_OK && error >= 0)
        error = parent_sync(store);
    if (err == ERR_OK && error >= 0)
        return ERR_OK;
    err = err == ERR_OK ? err_from_errno(-error) : err;
    diag_set(diag, "cannot create directories in %s: %s", store->dir, err_text(err));
    return err;
}

enum err data_dir_check(struct store *store, struct diag *diag)
{
    const struct data_dir_contents *folder = store->folder;
    struct comparison comparison = {.store = store};
    catalogue_each(store->catalogue, item_compare, &comparison);
    if (comparison.item_count == 0 && folder->log_count + folder->piece_count > 0) {
        if (!(store->options.recover & STORE_RECOVER_CATALOGUE))
            return catalogue_refuse(store, diag);
        enum err err = rebuild_catalogue(store, diag);
        if (err != ERR_OK)
            return err;
        store->folder->is_rebuilt = true;
    }
    bool is_lost = comparison.known_count > 0 && comparison.missing_count == comparison.known_count;
    if (is_lost && !(store->options.recover & STORE_RECOVER_LOGS))
        return logs_refuse(store, comparison.known_count, diag);
    if (comparison.item_count > 1 && !folder->has_journal && !folder->has_manifest &&
        !(store->options.recover & STORE_RECOVER_JOURNAL))
        return journal_refuse(store, diag);
    if (comparison.missing_count > 0) {
        comparison.is_reported = true;
        catalogue_each(store->catalogue, item_compare, &comparison);
    }
    enum err err = subdirs_create(store, diag);
    if (err == ERR_OK && is_lost)
        err = lost_create(&comparison, diag);
    if (err == ERR_OK && !folder->has_journal && store->manifest.stop == MANIFEST_CLEAN)
        log_warn(store->logger, "store",
                 "the journal directory was missing; no record is lost, because the last stop was "
                 "clean dir=%s/journal",
                 store->dir);
    return err;
}

bool data_dir_has(const struct data_dir_contents *folder, const struct store_log_key *key)
{
    return map_get(&folder->by_key, slice_make(key, sizeof(*key))) != NULL;
}

void data_dir_claimed(struct store *store)
{
    struct data_dir_contents *folder = store->folder;
    struct text names;
    size_t count = 0;
    text_init(&names);
    for (size_t i = 0; i < folder->log_count; i++) {
        const struct store_log_key *key = &folder->logs[i];
        uint8_t entry[CHECKPOINT_KEY_SIZE];
        if (map_get(&store->claimed, slice_make(key, sizeof(*key))))
            continue;
        if (catalogue_get(store->catalogue, checkpoint_key(key, entry)).data) {
            log_move_unclaimed(store, key); /* its topic was deleted */
            continue;
        }
        if (count++ < NAMED_MAX)
            text_add_format(&names, "%s%s", count > 1 ? ", " : "", log_name(key).text);
    }
    if (count > 0)
        log_warn(store->logger, "store",
                 "log directories without an entry in the catalogue are kept: %s%s count=%zu "
                 "dir=%s/logs",
                 names.size > 0 ? names.data : "", count > NAMED_MAX ? ", ..." : "", count,
                 store->dir);
    text_deinit(&names);
    data_dir_deinit(folder);
}

void data_dir_deinit(struct data_dir_contents *folder)
{
    free(folder->logs);
    map_deinit(&folder->by_key);
    map_init(&folder->by_key, 0);
    folder->logs = NULL;
    folder->log_count = folder->log_capacity = 0;
}
