// Decides what a directory needs, and takes it through the phases of a conversion.
// SPDX-License-Identifier: Apache-2.0
//
// Encryption writes data.key, then the format, and then converts the files. Decryption converts the
// files, writes the format, and then removes data.key. A directory whose format says "encrypted"
// therefore always has data.key, and its absence is never taken for a plain directory.
#include "store/crypt/crypt_dir.h"

#include <errno.h>
#include <openssl/crypto.h>
#include <stdio.h>

#include "lib/base/data_format.h"
#include "lib/os/entry.h"
#include "store/crypt/crypt_convert.h"
#include "store/disk/replace_file.h"
#include "store/disk/sync_dir.h"

#define PATH_SIZE 4200

struct state {
    const struct store_crypt_dir *dir;
    struct diag *diag;
    struct data_format format;
    bool has_file;
    struct store_crypt_key_file file;
    uint8_t key[STORE_CRYPT_KEY_SIZE]; /* the data key, if has_file */
    bool is_previous;                  /* previous_key unwrapped it */
    struct store_crypt *crypt;
    int lock_fd;
};

/* --- small files --- */

static const char *path_of(const struct state *state, const char *name, char out[PATH_SIZE])
{
    (void)snprintf(out, PATH_SIZE, "%s/%s", state->dir->path, name);
    return out;
}

static enum err fail(const struct state *state, const char *verb, const char *name, int error)
{
    enum err err = err_from_errno(-error);
    diag_set(state->diag, "cannot %s %s/%s: %s", verb, state->dir->path, name, err_text(err));
    return err;
}

/* Sets *out to a null slice if the file does not exist. */
static enum err file_read(const struct state *state, const char *name, struct iovec buffer,
                          struct slice *out)
{
    struct os *os = state->dir->os;
    char path[PATH_SIZE];
    int fd = os->ops->open(os, path_of(state, name, path), OS_OPEN_READ);
    *out = SLICE_NULL;
    if (fd < 0)
        return fd == -ENOENT || fd == -ENOTDIR ? ERR_OK : fail(state, "read", name, fd);
    ssize_t size = os->ops->pread(os, fd, buffer.iov_base, buffer.iov_len, 0);
    (void)os->ops->close(os, fd);
    *out = slice_make(buffer.iov_base, (size_t)MAX(size, 0));
    return size < 0 ? fail(state, "read", name, (int)size) : ERR_OK;
}

static enum err file_replace(const struct state *state, const char *name, struct slice bytes)
{
    char path[PATH_SIZE], temporary[PATH_SIZE];
    (void)snprintf(temporary, sizeof(temporary), "%s/%s.tmp", state->dir->path, name);
    enum err err = replace_file(state->dir->os, path_of(state, name, path), temporary, bytes);
    if (err)
        diag_set(state->diag, "cannot write %s: %s", path, err_text(err));
    return err;
}

static struct store_crypt_fingerprint data_key_fingerprint(const struct state *state)
{
    return store_crypt_key_file_fingerprint(slice_make(state->key, sizeof(state->key)));
}

static enum err format_write(const struct state *state, bool is_encrypted)
{
    char text[DATA_FORMAT_READ_MAX];
    struct store_crypt_fingerprint id = data_key_fingerprint(state);
    if (!id.text[0])
        return fail(state, "write", DATA_FORMAT_FILE, -ENOMEM);
    return file_replace(state, DATA_FORMAT_FILE,
                        data_format_print(is_encrypted ? id.text : NULL, text));
}

static enum err key_file_write(struct state *state, enum store_crypt_phase phase)
{
    uint8_t bytes[STORE_CRYPT_KEY_FILE_SIZE];
    state->file.phase = phase;
    state->file.wrap = state->dir->wrap;
    if (!store_crypt_key_file_wrap(&state->file, state->dir->os, state->dir->key, state->key))
        return fail(state, "write", DATA_KEY_FILE, -ENOMEM);
    store_crypt_key_file_put(&state->file, bytes);
    return file_replace(state, DATA_KEY_FILE, slice_make(bytes, sizeof(bytes)));
}

/* --- reading the keys --- */

static enum err key_refuse(const struct state *state)
{
    const struct store_crypt_dir *dir = state->dir;
    char given[128] = "no key is configured";
    if (dir->key.size > 0)
        (void)snprintf(given, sizeof(given), "the configured key is %s%s%s",
                       store_crypt_key_file_fingerprint(dir->key).text,
                       dir->previous_key.size > 0 ? " and the previous key is " : "",
                       store_crypt_key_file_fingerprint(dir->previous_key).text);
    diag_set(state->diag,
             "%s is encrypted with the key whose fingerprint is %s, but %s. Nothing was changed. "
             "Name that key in encryption { key_file }, or in previous_key_file to replace it",
             dir->path, state->file.fingerprint.text, given);
    return ERR_ACCESS;
}

static enum err key_file_refuse(const struct state *state, const char *fault)
{
    diag_set(state->diag,
             "%s is encrypted, but its file " DATA_KEY_FILE " %s. Nothing was changed. The data "
             "cannot be read without it: restore it from any backup of this directory, and use "
             "the master key of that backup",
             state->dir->path, fault);
    return ERR_CORRUPT;
}

/* Changes nothing. */
static enum err keys_read(struct state *state)
{
    const struct store_crypt_dir *dir = state->dir;
    uint8_t buffer[STORE_CRYPT_KEY_FILE_SIZE];
    struct slice bytes;
    enum err err =
        file_read(state, DATA_FORMAT_FILE, (struct iovec){buffer, DATA_FORMAT_READ_MAX}, &bytes);
    state->format = (struct data_format){0};
    if (err == ERR_OK && bytes.data)
        err = data_format_check(bytes, dir->path, &state->format, state->diag);
    if (err == ERR_OK)
        err = file_read(state, DATA_KEY_FILE, (struct iovec){buffer, sizeof(buffer)}, &bytes);
    if (err != ERR_OK)
        return err;
    state->has_file = bytes.data != NULL;
    if (!state->has_file)
        return state->format.is_encrypted ? key_file_refuse(state, "is missing") : ERR_OK;
    if (!store_crypt_key_file_parse(bytes, &state->file))
        return key_file_refuse(state, "is damaged");
    state->is_previous = !store_crypt_key_file_unwrap(&state->file, dir->key, state->key);
    if (state->is_previous &&
        (dir->key.size == 0 ||
         !store_crypt_key_file_unwrap(&state->file, dir->previous_key, state->key)))
        return key_refuse(state);
    if (state->format.is_encrypted &&
        strcmp(state->format.key_id, data_key_fingerprint(state).text) != 0)
        return key_file_refuse(state, "does not belong to the file " DATA_FORMAT_FILE " beside it");
    return ERR_OK;
}

/* Takes the directory's lock, and reads the keys again because they may have changed before. */
static enum err lock_take(struct state *state)
{
    struct os *os = state->dir->os;
    char path[PATH_SIZE];
    int error = os->ops->mkdir(os, state->dir->path);
    state->lock_fd =
        error < 0 ? error
                  : os->ops->open(os, path_of(state, "lock", path), OS_OPEN_WRITE | OS_OPEN_CREATE);
    if (state->lock_fd < 0)
        return fail(state, "create", "lock", state->lock_fd);
    if (os->ops->lock(os, state->lock_fd) == 0)
        return keys_read(state);
    diag_set(state->diag, "another process uses the data directory %s: stop it first",
             state->dir->path);
    return ERR_BUSY;
}

static enum err crypt_create(struct state *state)
{
    store_crypt_free(state->crypt);
    state->crypt = store_crypt_new(state->dir->os, state->dir->path, state->key);
    return state->crypt ? ERR_OK : fail(state, "use", DATA_KEY_FILE, -ENOMEM);
}

static enum err state_close(struct state *state, enum err err)
{
    if (state->lock_fd >= 0)
        (void)state->dir->os->ops->close(state->dir->os, state->lock_fd);
    store_crypt_free(state->crypt);
    OPENSSL_cleanse(state->key, sizeof(state->key));
    return err;
}

/* --- conversion --- */

static void log_count_add(void *arg, const char *name, bool is_directory)
{
    *(uint32_t *)arg += is_directory && strcmp(name, "lost+found") != 0;
}

static uint32_t log_count(const struct state *state)
{
    char path[PATH_SIZE];
    uint32_t count = 0;
    (void)state->dir->os->ops->list(state->dir->os, path_of(state, "logs", path), log_count_add,
                                    &count);
    return count;
}

static void content_found(void *arg, const char *name, bool is_directory)
{
    *(bool *)arg |= strcmp(name, "lost+found") != 0 && strcmp(name, "lock") != 0 &&
                    strcmp(name, DATA_MEMBER_FILE) != 0;
}

static bool has_content(const struct store_crypt_dir *dir)
{
    bool is_found = false;
    (void)dir->os->ops->list(dir->os, dir->path, content_found, &is_found);
    return is_found;
}

/* A conversion cannot be abandoned, so it begins only if nothing is known to stop it. */
static enum err conversion_begin(struct state *state, enum store_crypt_phase phase)
{
    const struct store_crypt_convert convert = {
        .os = state->dir->os, .dir = state->dir->path, .diag = state->diag};
    enum err err = store_crypt_convert_survey(&convert);
    state->file.log_count = log_count(state);
    return err == ERR_OK ? key_file_write(state, phase) : err;
}

/* Runs the phases that remain of a conversion, up to the last change of a file. */
static enum err files_convert(struct state *state, bool is_encrypting)
{
    struct os *plain = state->dir->os, *encrypted = store_crypt_os(state->crypt);
    const struct store_crypt_convert convert = {
        .os = plain,
        .from = is_encrypting ? plain : encrypted,
        .to = is_encrypting ? encrypted : plain,
        .dir = state->dir->path,
        .logger = state->dir->logger,
        .diag = state->diag,
    };
    enum store_crypt_phase last =
        is_encrypting ? STORE_CRYPT_ENCRYPT_RENAME : STORE_CRYPT_DECRYPT_RENAME;
    if (log_count(state) < state->file.log_count) {
        diag_set(state->diag,
                 "%s/logs had %u directories when its conversion began, and has %u now. Nothing "
                 "was changed. Mount or restore it, then run the same command again",
                 convert.dir, state->file.log_count, log_count(state));
        return ERR_CORRUPT;
    }
    enum err err = ERR_OK;
    if (state->file.phase != last) {
        err = store_crypt_convert_copy(&convert);
        if (err == ERR_OK)
            err = key_file_write(state, last);
    }
    return err == ERR_OK ? store_crypt_convert_rename(&convert) : err;
}

static bool is_encrypting(const struct state *state)
{
    return state->file.phase == STORE_CRYPT_ENCRYPT_COPY ||
           state->file.phase == STORE_CRYPT_ENCRYPT_RENAME;
}

static enum err encrypt_finish(struct state *state)
{
    enum err err = state->format.is_encrypted ? ERR_OK : format_write(state, true);
    if (err == ERR_OK && is_encrypting(state))
        err = files_convert(state, true);
    state->file.log_count = 0;
    return err == ERR_OK && is_encrypting(state) ? key_file_write(state, STORE_CRYPT_ENCRYPTED)
                                                 : err;
}

static enum err rotate(struct state *state)
{
    struct store_crypt_key_file before = state->file;
    if (!state->is_previous && !before.has_damaged_copy && before.wrap == state->dir->wrap)
        return ERR_OK;
    enum err err = key_file_write(state, before.phase);
    if (err != ERR_OK && !state->is_previous) { /* a full disk must not end the start */
        log_warn(state->dir->logger, "store",
                 "cannot rewrite %s/" DATA_KEY_FILE ", the next start tries again: %s",
                 state->dir->path, err_text(err));
        return ERR_OK;
    }
    if (err == ERR_OK && before.has_damaged_copy)
        log_warn(state->dir->logger, "store", "repaired a damaged copy in %s/" DATA_KEY_FILE,
                 state->dir->path);
    if (err == ERR_OK && state->is_previous)
        log_info(state->dir->logger, "store",
                 "rotated the master key; only older backups still need the previous one "
                 "previous=%s key=%s",
                 before.fingerprint.text, state->file.fingerprint.text);
    return err;
}

static enum err open_locked(struct state *state, bool is_new)
{
    const struct store_crypt_dir *dir = state->dir;
    enum err err = ERR_OK;
    if (!state->has_file) {
        dir->os->ops->random(dir->os, state->key, sizeof(state->key));
        err = conversion_begin(state, STORE_CRYPT_ENCRYPT_COPY);
    } else if (state->file.phase != STORE_CRYPT_ENCRYPTED && !is_encrypting(state)) {
        diag_set(state->diag,
                 "the decryption of %s was interrupted. Run leatd --decrypt again to finish it",
                 dir->path);
        return ERR_TRUNCATED;
    } else {
        err = rotate(state);
    }
    if (err == ERR_OK && is_encrypting(state) && !is_new)
        log_info(dir->logger, "store", "encrypting the data directory before serving dir=%s",
                 dir->path);
    if (err == ERR_OK)
        err = crypt_create(state);
    return err == ERR_OK ? encrypt_finish(state) : err;
}

enum err store_crypt_dir_open(const struct store_crypt_dir *dir, struct store_crypt **out,
                              struct diag *diag)
{
    struct state state = {.dir = dir, .diag = diag, .lock_fd = -1};
    enum err err = keys_read(&state);
    *out = NULL;
    if (err != ERR_OK || dir->key.size == 0)
        return state_close(&state, err);
    bool is_new = !has_content(dir);
    if (!state.has_file && !is_new && dir->verify)
        err = dir->verify(dir->arg, dir->os, diag);
    if (err == ERR_CORRUPT && state.format.version == 0)
        log_warn(dir->logger, "store",
                 "%s has neither " DATA_FORMAT_FILE " nor " DATA_KEY_FILE ", so it was read as "
                 "plain data. If it is encrypted, restore both files and do not use --recover",
                 dir->path);
    if (err == ERR_OK)
        err = lock_take(&state);
    if (err == ERR_OK)
        err = open_locked(&state, is_new);
    if (err == ERR_OK) {
        log_info(dir->logger, "store", "the data is encrypted with AES-256-XTS key=%s",
                 state.file.fingerprint.text);
        *out = state.crypt;
        state.crypt = NULL;
    }
    return state_close(&state, err);
}

static enum err decrypt_locked(struct state *state)
{
    struct os *os = state->dir->os;
    char path[PATH_SIZE];
    enum err err = crypt_create(state);
    if (err == ERR_OK && is_encrypting(state))
        err = encrypt_finish(state);
    if (err == ERR_OK && state->file.phase == STORE_CRYPT_ENCRYPTED)
        err = conversion_begin(state, STORE_CRYPT_DECRYPT_COPY);
    if (err == ERR_OK)
        err = files_convert(state, false);
    if (err == ERR_OK)
        err = format_write(state, false);
    if (err != ERR_OK)
        return err;
    int error = os->ops->unlink(os, path_of(state, DATA_KEY_FILE, path));
    if (error == 0)
        error = sync_dir(os, state->dir->path);
    return error < 0 ? fail(state, "remove", DATA_KEY_FILE, error) : ERR_OK;
}

enum err store_crypt_dir_decrypt(const struct store_crypt_dir *dir, struct diag *diag)
{
    struct state state = {.dir = dir, .diag = diag, .lock_fd = -1};
    char path[PATH_SIZE];
    enum err err = keys_read(&state);
    if (err == ERR_OK && os_entry_is_borrowed(dir->os, path_of(&state, DATA_KEY_FILE, path))) {
        diag_set(diag,
                 "%s belongs to another user, who could not read the files that root writes. "
                 "Nothing was changed. Run leatd --decrypt as that user, for example with sudo -u",
                 path);
        err = ERR_ACCESS;
    }
    if (err == ERR_OK && state.has_file && state.file.phase == STORE_CRYPT_ENCRYPTED &&
        dir->verify) {
        err = crypt_create(&state);
        if (err == ERR_OK)
            err = dir->verify(dir->arg, store_crypt_os(state.crypt), diag);
    }
    if (err == ERR_OK && state.has_file)
        err = lock_take(&state);
    if (err == ERR_OK && !state.has_file) {
        diag_set(diag, "%s is not an encrypted data directory", dir->path);
        err = ERR_NOT_FOUND;
    }
    return state_close(&state, err == ERR_OK ? decrypt_locked(&state) : err);
}

enum err store_crypt_dir_rotate(const struct store_crypt_dir *dir, struct diag *diag)
{
    struct state state = {.dir = dir, .diag = diag, .lock_fd = -1};
    enum err err = keys_read(&state);
    return state_close(&state, err == ERR_OK && state.has_file ? rotate(&state) : err);
}
