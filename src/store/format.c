// Reads and writes the format version of a data directory.
// SPDX-License-Identifier: Apache-2.0
//
// Format 3 only adds to format 2, so each step of the upgrade is valid without the others, and the
// releases that wrote formats 1 and 2 can still use the directory. They do not read the file
// `format` (lib/base/data_format.h). The sentinel shows that one of them has run: it is a catalogue
// entry with an empty value and the checkpoint key of a log that cannot exist. An earlier release
// treats it as the remnant of a deleted log and deletes it when it starts.
//
// An earlier release would take the local start of a tiered log for its whole start. As a leader it
// would pass that on, and the records in the bucket would be deleted. It refuses formats 5 and 6.
// Release 0.4 would not see the objects that a ledger names. It refuses formats 7 and 8.
#include "store/format.h"

#include <errno.h>
#include <stdio.h>

#include "lib/base/data_format.h"
#include "store/catalogue/catalogue.h"
#include "store/crypt/crypt.h"
#include "store/data_dir.h"
#include "store/disk/sync_dir.h"
#include "store/disk/write_all.h"
#include "store/log/log.h"

static struct slice sentinel_key(uint8_t out[CHECKPOINT_KEY_SIZE])
{
    return checkpoint_key(&CHECKPOINT_SENTINEL, out);
}

bool store_format_is_sentinel(struct slice key)
{
    uint8_t bytes[CHECKPOINT_KEY_SIZE];
    return slice_equal(key, sentinel_key(bytes));
}

bool store_format_has_sentinel(const struct store *store)
{
    uint8_t bytes[CHECKPOINT_KEY_SIZE];
    return catalogue_get(store->catalogue, sentinel_key(bytes)).data != NULL;
}

static enum err version_check(struct os *os, const char *dir, struct slice file,
                              struct data_format *out, struct diag *diag)
{
    struct data_format format;
    enum err err = data_format_check(file, dir, &format, diag);
    if (err == ERR_OK && format.is_encrypted && !store_crypt_is_on(os)) {
        diag_set(diag, "%s is encrypted, and no key is configured. Nothing was changed", dir);
        return ERR_ACCESS;
    }
    if (err == ERR_OK)
        *out = format;
    return err;
}

static enum err version_read(struct os *os, const char *dir, struct data_format *out,
                             struct diag *diag)
{
    char path[LOG_PATH_SIZE];
    uint8_t bytes[DATA_FORMAT_READ_MAX];
    (void)snprintf(path, sizeof(path), "%s/" DATA_FORMAT_FILE, dir);
    int fd = os->ops->open(os, path, OS_OPEN_READ);
    if (fd == -ENOENT || fd == -ENOTDIR) {
        *out = (struct data_format){0};
        return ERR_OK;
    }
    ssize_t size = fd < 0 ? fd : os->ops->pread(os, fd, bytes, sizeof(bytes), 0);
    if (fd >= 0)
        os->ops->close(os, fd);
    if (size >= 0)
        return version_check(os, dir, slice_make(bytes, (size_t)size), out, diag);
    enum err err = err_from_errno((int)-size);
    diag_set(diag, "cannot use the data directory %s: %s (reading its file " DATA_FORMAT_FILE ")",
             dir, err_text(err));
    return err;
}

enum err store_format_read(struct os *os, const char *dir, uint64_t *out_version, struct diag *diag)
{
    struct data_format format = {0};
    enum err err = version_read(os, dir, &format, diag);
    if (err == ERR_OK)
        *out_version = format.version;
    return err;
}

/* A crash leaves the previous file or the new one. The rename is not synced, because nothing in
 * format 3 depends on it; a format that earlier releases cannot read must sync the directory. */
static enum err version_write(struct os *os, const char *dir, const char *key_id,
                              enum data_format_bucket bucket)
{
    char path[LOG_PATH_SIZE], temporary[LOG_PATH_SIZE], line[DATA_FORMAT_READ_MAX];
    (void)snprintf(path, sizeof(path), "%s/" DATA_FORMAT_FILE, dir);
    (void)snprintf(temporary, sizeof(temporary), "%s/" DATA_FORMAT_FILE ".tmp", dir);
    struct iovec part = {line, data_format_print(key_id, bucket, line).size};
    int fd = os->ops->open(os, temporary, OS_OPEN_WRITE | OS_OPEN_CREATE | OS_OPEN_TRUNCATE);
    if (fd < 0)
        return err_from_errno(-fd);
    enum err err = write_all(os, fd, &part, 1, 0);
    int error = err == ERR_OK ? os->ops->fsync(os, fd) : 0;
    os->ops->close(os, fd);
    if (err == ERR_OK && error >= 0)
        error = os->ops->rename(os, temporary, path);
    return error < 0 ? err_from_errno(-error) : err;
}

static void sentinel_done(struct catalogue_change *change, enum err err)
{
    /* catalogue_put_all() returns the result */
}

static enum err sentinel_write(struct store *store)
{
    uint8_t key[CHECKPOINT_KEY_SIZE];
    struct list changes;
    struct catalogue_change change = {
        .key = sentinel_key(key), .value = SLICE_LITERAL(""), .done = sentinel_done};
    list_init(&changes);
    list_push_back(&changes, &change.node);
    return catalogue_put_all(store->catalogue, &changes);
}

void store_format_upgrade(struct store *store)
{
    enum err err = ERR_OK;
    if (store->folder->format < DATA_FORMAT_VERSION)
        err = version_write(store->os, store->dir, NULL, DATA_FORMAT_LOCAL);
    /* Warn only if catalogue.end should exist. Earlier formats and backups do not have it; a backup
     * is recognized by its lack of a journal manifest. */
    if (store->folder->format > 0 && store->folder->has_manifest && !store->folder->is_rebuilt &&
        catalogue_end_is_lost(store->catalogue))
        log_warn(store->logger, "store",
                 "catalogue" CATALOGUE_END_SUFFIX " is missing or damaged, so a loss of the "
                 "catalogue's last changes cannot be detected: check that all topics and streams "
                 "are present dir=%s",
                 store->dir);
    catalogue_repair(store->catalogue);
    if (err == ERR_OK && !store_format_has_sentinel(store))
        err = sentinel_write(store);
    if (err != ERR_OK)
        log_warn(store->logger, "store",
                 "cannot record data format %d, the next start tries again: %s dir=%s",
                 DATA_FORMAT_VERSION, err_text(err), store->dir);
}

static bool has_used_bucket(const struct store_log *log)
{
    return log->tier.depth > 0 || log->tier.claimed > 0;
}

static void checkpoint_found(void *arg, struct slice key, struct slice value)
{
    bool *is_tiered = arg;
    struct store_log log = {0};
    if (checkpoint_key_read(key, &log.key) && log_checkpoint_read(&log, value) == ERR_OK)
        *is_tiered |= has_used_bucket(&log);
}

/* A deleted log still counts during the startup that removes its checkpoint. */
static bool has_tiered_log(struct store *store)
{
    const struct store_log *log;
    bool is_tiered = false;
    for (size_t position = 0; (log = map_next(&store->found, &position));)
        is_tiered |= has_used_bucket(log);
    catalogue_each(store->catalogue, checkpoint_found, &is_tiered);
    return is_tiered;
}

static enum err bucket_write(const struct store *store, const struct data_format *format,
                             enum data_format_bucket bucket)
{
    return format->bucket == bucket
               ? ERR_OK
               : version_write(store->os, store->dir, format->is_encrypted ? format->key_id : NULL,
                               bucket);
}

/* An earlier start may have ended between the rename and the sync. */
static enum err bucket_raise(const struct store *store, enum data_format_bucket bucket,
                             struct diag *diag)
{
    struct data_format format = {0};
    enum err err = version_read(store->os, store->dir, &format, NULL);
    if (err == ERR_OK)
        err = bucket_write(store, &format, MAX(format.bucket, bucket));
    int error = err == ERR_OK ? sync_dir(store->os, store->dir) : 0;
    if (error < 0)
        err = err_from_errno(-error);
    if (err != ERR_OK)
        diag_set(diag, "cannot record in %s/" DATA_FORMAT_FILE " that the server has a bucket: %s",
                 store->dir, err_text(err));
    return err;
}

enum err store_format_tier(struct store *store, bool has_bucket, struct diag *diag)
{
    struct data_format format = {0};
    if (has_bucket)
        return bucket_raise(store, DATA_FORMAT_TIERED, diag);
    /* After an error, the next start tries again. */
    if (!version_read(store->os, store->dir, &format, NULL) && format.bucket != DATA_FORMAT_LOCAL &&
        !has_tiered_log(store))
        (void)!bucket_write(store, &format, DATA_FORMAT_LOCAL);
    return ERR_OK;
}

enum err store_format_ledger(const struct store *store, struct diag *diag)
{
    return bucket_raise(store, DATA_FORMAT_LEDGER, diag);
}

bool store_format_is_backup(const struct store *store)
{
    return store->folder->format > 0 && !store->folder->has_manifest;
}
