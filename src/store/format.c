// Reads and writes the format version of a data directory.
// SPDX-License-Identifier: Apache-2.0
//
// An older release would misread what this one writes, and could delete it. The first start
// therefore raises the format (lib/base/data_format.h) before it stores anything.
//
// The formats 3 to 8 allowed a return to the releases of the formats 1 and 2, which do not read the
// file `format`. The sentinel shows that none of them has run since: it is a catalogue entry with
// the checkpoint key of a log that cannot exist, which they delete. Only the first start reads it.
#include "store/format.h"

#include <errno.h>
#include <stdio.h>

#include "lib/base/data_format.h"
#include "store/catalogue/catalogue.h"
#include "store/crypt/crypt.h"
#include "store/data_dir.h"
#include "store/disk/replace_file.h"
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

bool store_format_may_be_reverted(const struct store *store)
{
    uint8_t bytes[CHECKPOINT_KEY_SIZE];
    return store->folder->format < DATA_FORMAT_VERSION && !store->folder->is_rebuilt &&
           !catalogue_get(store->catalogue, sentinel_key(bytes)).data;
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

static enum err version_write(struct os *os, const char *dir, const char *key_id)
{
    char path[LOG_PATH_SIZE], temporary[LOG_PATH_SIZE], line[DATA_FORMAT_READ_MAX];
    (void)snprintf(path, sizeof(path), "%s/" DATA_FORMAT_FILE, dir);
    (void)snprintf(temporary, sizeof(temporary), "%s/" DATA_FORMAT_FILE ".tmp", dir);
    return replace_file(os, path, temporary, data_format_print(key_id, line));
}

enum err store_format_upgrade(struct store *store, struct diag *diag)
{
    struct data_format format = {0};
    enum err err = version_read(store->os, store->dir, &format, diag);
    if (err != ERR_OK)
        return err;
    if (format.version < DATA_FORMAT_VERSION)
        err = version_write(store->os, store->dir, format.is_encrypted ? format.key_id : NULL);
    if (err != ERR_OK) {
        diag_set(diag, "cannot record the data format in %s/" DATA_FORMAT_FILE ": %s", store->dir,
                 err_text(err));
        return err;
    }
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
    return ERR_OK;
}

bool store_format_is_backup(const struct store *store)
{
    return store->folder->format > 0 && !store->folder->has_manifest;
}
