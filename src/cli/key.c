// Generates a master key, and shows which key a data directory needs.
// SPDX-License-Identifier: Apache-2.0
#include "cli/key.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <openssl/crypto.h>
#include <openssl/rand.h>
#include <stdio.h>
#include <unistd.h>

#include "cli/term/doc.h"
#include "lib/base/data_format.h"
#include "store/crypt/crypt_key_file.h"

/* With the prefix, a configuration file never takes a key for a number. */
#define KEY_PREFIX "LEATKEY"

static int parent_sync(struct cli *cli, const char *path)
{
    int fd = open(dirname((char *)(uintptr_t)cli_words(cli, "%s", path)), O_RDONLY | O_CLOEXEC);
    int error = fd < 0 || fsync(fd) != 0 ? errno : 0;
    if (fd >= 0)
        close(fd);
    return error;
}

enum cli_exit cli_key_create(struct cli *cli)
{
    const char *path = cli->arguments[0];
    uint8_t bytes[STORE_CRYPT_KEY_SIZE];
    char key[sizeof(KEY_PREFIX) + 2 * sizeof(bytes)] = KEY_PREFIX;
    if (RAND_priv_bytes(bytes, sizeof(bytes)) != 1 ||
        !OPENSSL_buf2hexstr_ex(key + strlen(KEY_PREFIX), 2 * sizeof(bytes) + 1, NULL, bytes,
                               sizeof(bytes), '\0'))
        return cli_fail(cli, CLI_FAILED, NULL, "cannot generate random bytes");
    int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (fd < 0)
        return cli_fail(cli, errno == EACCES ? CLI_DENIED : CLI_FAILED,
                        errno == EEXIST ? "choose another name; data may depend on that key" : NULL,
                        "cannot create %s: %s", path, strerror(errno));
    int error = dprintf(fd, "%s\n", key) < 0 || fsync(fd) != 0 ? errno : parent_sync(cli, path);
    close(fd);
    if (error != 0) {
        (void)unlink(path);
        return cli_fail(cli, CLI_FAILED, NULL, "cannot write %s: %s", path, strerror(error));
    }
    cli_note(cli,
             "Created the key %s with fingerprint %s. Keep a copy elsewhere: without it, the data "
             "and its backups cannot be read.",
             path, store_crypt_key_file_fingerprint(slice_text(key)).text);
    return CLI_OK;
}

/* Returns 0 or an errno value. */
static int file_read(const char *path, uint8_t buffer[STORE_CRYPT_MASTER_SIZE_MAX],
                     struct slice *out)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    ssize_t size = fd < 0 ? -1 : read(fd, buffer, STORE_CRYPT_MASTER_SIZE_MAX);
    int error = size < 0 ? errno : 0;
    if (fd >= 0)
        close(fd);
    *out = slice_make(buffer, (size_t)MAX(size, 0));
    return error;
}

static const char *phase_name(enum store_crypt_phase phase)
{
    if (phase == STORE_CRYPT_ENCRYPTED)
        return "encrypted";
    return phase <= STORE_CRYPT_ENCRYPT_RENAME ? "being encrypted" : "being decrypted";
}

static void row_add(struct cli *cli, struct cli_doc *list, const char *path, const char *state,
                    const char *fingerprint)
{
    struct cli_doc *row = cli_doc_row(cli, list);
    cli_doc_add_text(cli, row, "path", slice_text(path));
    cli_doc_add_text(cli, row, "state", slice_text(state));
    cli_doc_add_text(cli, row, "fingerprint", fingerprint ? slice_text(fingerprint) : SLICE_NULL);
}

/* Adds the directory's row. The fingerprint in *out_file is empty if the directory is plain. */
static enum cli_exit dir_show(struct cli *cli, struct cli_doc *list, const char *dir,
                              struct store_crypt_key_file *out_file)
{
    uint8_t buffer[STORE_CRYPT_MASTER_SIZE_MAX];
    struct slice bytes;
    struct data_format format = {0};
    struct diag diag = {""};
    if (file_read(cli_words(cli, "%s/" DATA_FORMAT_FILE, dir), buffer, &bytes) == 0 &&
        data_format_check(bytes, dir, &format, &diag) != ERR_OK)
        return cli_fail(cli, CLI_FAILED, NULL, "%s", diag.text);
    const char *path = cli_words(cli, "%s/" DATA_KEY_FILE, dir);
    int error = file_read(path, buffer, &bytes);
    if (error == ENOENT && !format.is_encrypted) {
        if (access(cli_words(cli, "%s/catalogue", dir), F_OK) != 0)
            return cli_fail(cli, CLI_NOT_FOUND, "specify the data directory with --data",
                            "%s is not a leatd data directory", dir);
        row_add(cli, list, dir, "not encrypted", NULL);
        return CLI_OK;
    }
    if (error != 0 || !store_crypt_key_file_parse(bytes, out_file))
        return cli_fail(cli, error == EACCES ? CLI_DENIED : CLI_FAILED, NULL, "cannot read %s: %s",
                        path, error != 0 ? strerror(error) : "it is damaged");
    row_add(cli, list, dir, phase_name(out_file->phase), out_file->fingerprint.text);
    return CLI_OK;
}

enum cli_exit cli_key_status(struct cli *cli)
{
    uint8_t buffer[STORE_CRYPT_MASTER_SIZE_MAX], key[STORE_CRYPT_KEY_SIZE];
    struct store_crypt_key_file file = {0};
    struct cli_doc *list = cli_doc_list(cli);
    const char *usual = access("./leat-data", F_OK) == 0 ? "./leat-data" : "/var/lib/leat";
    enum cli_exit result =
        dir_show(cli, list, cli_flags_text(&cli->flags, CLI_FLAG_DATA, usual), &file);
    bool is_matched = cli->argument_count == 0;
    for (size_t i = 0; !result && i < cli->argument_count; i++) {
        struct slice bytes;
        int error = file_read(cli->arguments[i], buffer, &bytes);
        if (error != 0)
            return cli_fail(cli, error == EACCES ? CLI_DENIED : CLI_NOT_FOUND, NULL,
                            "cannot read %s: %s", cli->arguments[i], strerror(error));
        struct slice master = store_crypt_key_file_master(bytes);
        bool fits = file.fingerprint.text[0] && store_crypt_key_file_unwrap(&file, master, key);
        is_matched |= fits;
        row_add(cli, list, cli->arguments[i], fits ? "opens the directory" : "another key",
                store_crypt_key_file_fingerprint(master).text);
    }
    if (!result)
        result = cli_doc_print(cli, list);
    return result || is_matched ? result : CLI_FAILED;
}
