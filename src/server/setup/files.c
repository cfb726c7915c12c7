// Reads and atomically replaces cluster.setup and the files of the controller's directory.
// SPDX-License-Identifier: Apache-2.0
#include "server/setup/files.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>

#include "lib/base/data_format.h"
#include "lib/conf/conf_file.h"
#include "lib/os/entry.h"
#include "server/settings/settings_setup.h"
#include "server/setup/properties.h"
#include "server/setup/relocate.h"
#include "server/setup/secrets.h"
#include "store/disk/replace_file.h"
#include "store/disk/sync_dir.h"

#define PATH_SIZE        (PATH_MAX + 128) /* the data directory and a name in it */
#define IN_CONTROLLER(x) SERVER_FILES_CONTROLLER "/" x
#define SNAPSHOT_SETTING "metadata.log.max.snapshot.interval.ms=2000\n"
#define VOTE_FILE        IN_CONTROLLER(SERVER_FILES_LOG "/quorum-state")

static const char *path_of(const struct server_files *files, const char *name, char out[PATH_SIZE])
{
    (void)snprintf(out, PATH_SIZE, "%s/%s", files->data_dir, name);
    return out;
}

static bool exists(const struct server_files *files, const char *name)
{
    char path[PATH_SIZE];
    struct os_stat found;
    return files->os->ops->stat(files->os, path_of(files, name, path), &found) != -ENOENT;
}

/* Syncs the directory of a file that has changed, unless the change has failed with `error`. */
static enum err change_finish(const struct server_files *files, const char *name, int error,
                              struct diag *diag)
{
    char path[PATH_SIZE];
    *strrchr(path_of(files, name, path), '/') = 0;
    error = error < 0 ? error : sync_dir(files->os, path);
    if (error >= 0)
        return ERR_OK;
    diag_set(diag, "cannot write %s/%s: %s", files->data_dir, name,
             err_text(err_from_errno(-error)));
    return err_from_errno(-error);
}

static enum err file_remove(const struct server_files *files, const char *name, struct diag *diag)
{
    char path[PATH_SIZE];
    int error = files->os->ops->unlink(files->os, path_of(files, name, path));
    return error == -ENOENT ? ERR_OK : change_finish(files, name, error, diag);
}

/* Replaces a file with the text, and erases the text, which may be secret. */
static enum err file_replace(const struct server_files *files, const char *name, struct text *text,
                             struct diag *diag)
{
    char path[PATH_SIZE], fresh[PATH_SIZE + sizeof(".new")];
    (void)snprintf(fresh, sizeof(fresh), "%s.new", path_of(files, name, path));
    enum err err =
        text->failed ? ERR_NO_MEMORY : replace_file(files->os, path, fresh, text_slice(text));
    if (text->data)
        explicit_bzero(text->data, text->size);
    text_deinit(text);
    text_init(text);
    if (err)
        diag_set(diag, "cannot write %s: %s", path, err_text(err));
    return err;
}

static enum err directory_make(const struct server_files *files, struct diag *diag)
{
    char path[PATH_SIZE];
    int error = files->os->ops->mkdir(files->os, path_of(files, SERVER_FILES_CONTROLLER, path));
    return change_finish(files, SERVER_FILES_CONTROLLER,
                         error < 0 ? error : os_entry_make_private(path), diag);
}

enum err server_files_store(const struct server_files *files, const struct server_node *node,
                            struct diag *diag)
{
    struct text text;
    text_init(&text);
    server_node_print(node, NULL, 0, &text);
    text_add_text(&text, "\n");
    return file_replace(files, SERVER_FILES_NODE, &text, diag);
}

bool server_files_has_controller(const struct server_files *files)
{
    return exists(files, IN_CONTROLLER(SERVER_FILES_FORMATTED));
}

enum err server_files_confirm(const struct server_files *files, const struct server_node *node,
                              struct diag *diag)
{
    const struct cluster_voter *own = server_node_voter(node->id, node->voters, node->voter_count);
    struct text text;
    if (!own || !uuid_equal(&own->directory, &node->directory))
        return file_remove(files, IN_CONTROLLER(SERVER_FILES_FOUNDERS), diag);
    enum err err = directory_make(files, diag);
    if (err)
        return err;
    text_init(&text);
    server_properties_founders(node, &text);
    return file_replace(files, IN_CONTROLLER(SERVER_FILES_FOUNDERS), &text, diag);
}

/* Converts the certificates for the controller. Without `writes`, this only checks them, and notes
 * the node's own subject. */
static enum err stores_write(const struct server_files *files, bool writes, struct diag *diag)
{
    const struct server_tls *tls = files->settings->cluster.controller_tls;
    struct text keys, trusted;
    text_init(&keys);
    text_init(&trusted);
    enum err err = server_tls_export(tls, files->os, &keys, &trusted, diag);
    if (!err && !writes)
        server_subjects_add_certificate(files->subjects, text_slice(&keys));
    if (!err && writes && !server_secrets_are_withheld(files->settings))
        err = file_replace(files, IN_CONTROLLER(SERVER_PROPERTIES_KEYS), &keys, diag);
    if (!err && writes && (trusted.size > 0 || trusted.failed))
        err = file_replace(files, IN_CONTROLLER(SERVER_PROPERTIES_TRUSTED), &trusted, diag);
    if (keys.data)
        explicit_bzero(keys.data, keys.size);
    text_deinit(&keys);
    text_deinit(&trusted);
    return err;
}

static enum err private_write(const struct server_files *files, const char *name,
                              struct slice content, struct diag *diag)
{
    struct text text;
    enum err err = directory_make(files, diag);
    if (err)
        return err;
    text_init(&text);
    text_add(&text, content);
    return file_replace(files, name, &text, diag);
}

/* The routes supply the subjects and the secret again if their file is missing or damaged. */
static void learned_read(const struct server_files *files, struct server_node *node)
{
    char path[PATH_SIZE];
    struct conf_file file = {.os = files->os};
    struct conf_source source = conf_file_source(&file);
    struct arena arena;
    struct slice lines;
    struct diag ignored;
    arena_init(&arena, 0);
    path_of(files, IN_CONTROLLER(SERVER_FILES_SUBJECTS), path);
    if (server_subjects_apply(files->settings) &&
        source.read(source.arg, path, &arena, &lines, &ignored) == ERR_OK)
        server_subjects_load(files->subjects, lines);
    path_of(files, IN_CONTROLLER(SERVER_FILES_SECRET), path);
    node->needs_secret = server_settings_setup_needs_secret(files->settings);
    if (!node->needs_secret || source.read(source.arg, path, &arena, &lines, &ignored) != ERR_OK ||
        !uuid_from_text(lines, &node->secret))
        node->secret = (struct uuid){0};
    arena_deinit(&arena);
}

/* An interrupted replacement may have left a second copy of a file. */
static enum err secrets_remove(const struct server_files *files, struct diag *diag)
{
    static const char *const names[] = {
        IN_CONTROLLER(SERVER_PROPERTIES_KEYS), IN_CONTROLLER(SERVER_PROPERTIES_KEYS ".new"),
        IN_CONTROLLER(SERVER_FILES_SECRET), IN_CONTROLLER(SERVER_FILES_SECRET ".new"),
        IN_CONTROLLER(SERVER_FILES_PROPERTIES ".new")};
    enum err err = ERR_OK;
    for (size_t i = 0; !err && i < COUNT_OF(names); i++)
        err = file_remove(files, names[i], diag);
    return err;
}

/* Creates or removes a file whose content has no meaning. */
static enum err flag_store(const struct server_files *files, const char *name, bool value,
                           struct diag *diag)
{
    return value ? private_write(files, name, SLICE_LITERAL("\n"), diag)
                 : file_remove(files, name, diag);
}

enum err server_files_restart(const struct server_files *files, struct diag *diag)
{
    return flag_store(files, IN_CONTROLLER(SERVER_FILES_RESTART), true, diag);
}

enum err server_files_store_flags(const struct server_files *files, bool value, struct diag *diag)
{
    enum err err = ERR_OK;
    if (files->has_moved == value)
        err = flag_store(files, IN_CONTROLLER(SERVER_FILES_MOVED), value, diag);
    if (!err && files->takes_snapshots == value)
        err = flag_store(files, IN_CONTROLLER(SERVER_FILES_REFRESH), value, diag);
    return err;
}

/* A complete snapshot has the name OFFSET-EPOCH.checkpoint. */
static void snapshot_found(void *arg, const char *name, bool is_directory)
{
    int64_t *newest = arg, offset = strtoll(name, NULL, 10);
    const char *suffix = strrchr(name, '.');
    if (suffix && strcmp(suffix, ".checkpoint") == 0)
        *newest = MAX(*newest, offset);
}

int64_t server_files_snapshot_offset(const struct server_files *files)
{
    char path[PATH_SIZE];
    int64_t newest = 0;
    path_of(files, IN_CONTROLLER(SERVER_FILES_LOG), path);
    (void)files->os->ops->list(files->os, path, snapshot_found, &newest);
    return newest;
}

enum err server_files_configure(const struct server_files *files, const struct server_node *node,
                                bool is_voter, struct diag *diag)
{
    const struct server_tls *tls = files->settings->cluster.controller_tls;
    char secret[UUID_TEXT_SIZE + 1];
    struct text text;
    enum err err = ERR_OK;
    uuid_to_text(&node->secret, secret);
    if (files->settings->encryption.key.kind != SERVER_KEY_NONE)
        err = secrets_remove(files, diag);
    else if (!uuid_is_zero(&node->secret))
        err = private_write(files, IN_CONTROLLER(SERVER_FILES_SECRET), slice_text(secret), diag);
    if (!err && server_subjects_apply(files->settings))
        err = private_write(files, IN_CONTROLLER(SERVER_FILES_SUBJECTS),
                            text_slice(&files->subjects->lines), diag);
    if (err || !is_voter || server_node_lacks_secret(node))
        return err ? err : file_remove(files, IN_CONTROLLER(SERVER_FILES_PROPERTIES), diag);
    err = directory_make(files, diag);
    if (!err && tls)
        err = stores_write(files, true, diag);
    if (err)
        return err;
    text_init(&text);
    server_properties_logging(&text);
    err = file_replace(files, IN_CONTROLLER(SERVER_FILES_LOGGING), &text, diag);
    if (err)
        return err;
    server_properties_controller(files->settings, node, files->subjects, &text);
    if (files->takes_snapshots)
        text_add_text(&text, SNAPSHOT_SETTING);
    return file_replace(files, IN_CONTROLLER(SERVER_FILES_PROPERTIES), &text, diag);
}

static enum err node_read(const struct server_files *files, struct server_node *out,
                          struct diag *diag)
{
    char path[PATH_SIZE];
    struct conf_file file = {.os = files->os};
    struct conf_source source = conf_file_source(&file);
    struct arena arena;
    struct slice json;
    arena_init(&arena, 0);
    enum err err =
        source.read(source.arg, path_of(files, SERVER_FILES_NODE, path), &arena, &json, diag);
    if (!err && (err = server_node_parse(json, 0, out)) == ERR_INVALID)
        diag_set(diag,
                 "%s is damaged, or a later version wrote it: remove it, and the node asks its "
                 "peers for the cluster",
                 path);
    arena_deinit(&arena);
    return err;
}

enum err server_files_relocate(const struct server_files *files, struct diag *diag)
{
    char path[PATH_SIZE];
    struct server_node node;
    if (!exists(files, IN_CONTROLLER(SERVER_FILES_MOVED)))
        return ERR_OK;
    enum err err = node_read(files, &node, diag);
    path_of(files, IN_CONTROLLER(SERVER_FILES_LOG), path);
    return err ? err : server_relocate_log(files->os, path, &node, diag);
}

/* A controller that was formatted after a loss has a directory id that no voter has. Its log is
 * empty or incomplete, so it must not get a vote. */
static bool has_voter_metadata(const struct server_files *files, const struct server_node *node)
{
    char path[PATH_SIZE], id[UUID_TEXT_SIZE + 1];
    struct conf_file file = {.os = files->os};
    struct conf_source source = conf_file_source(&file);
    struct arena arena;
    struct slice text;
    struct diag ignored;
    bool is_found = false;
    arena_init(&arena, 0);
    path_of(files, IN_CONTROLLER(SERVER_FILES_FORMATTED), path);
    enum err err = source.read(source.arg, path, &arena, &text, &ignored);
    for (size_t i = 0; !err && text.size > 0 && i < node->voter_count; i++) {
        uuid_to_text(&node->voters[i].directory, id);
        is_found |= memmem(text.data, text.size, id, UUID_TEXT_SIZE) != NULL;
    }
    arena_deinit(&arena);
    return is_found && exists(files, IN_CONTROLLER(SERVER_FILES_LOG));
}

/* Turns a copy of any voter's files into this node's. A copied vote would be that of the other. */
static enum err recover(const struct server_files *files, struct server_node *node,
                        struct diag *diag)
{
    int32_t id = files->settings->broker.node_id;
    const struct cluster_voter *own = server_node_voter(id, node->voters, node->voter_count);
    struct text text;
    if (!own || !has_voter_metadata(files, node)) {
        diag_set(diag,
                 "--recover controller needs a voter's copy of " SERVER_FILES_NODE
                 " and " IN_CONTROLLER(SERVER_FILES_METADATA) " in %s, from a cluster in which "
                                                              "node %d is a voter",
                 files->data_dir, id);
        return ERR_INVALID;
    }
    node->id = id;
    node->address = own->address;
    enum err err = file_remove(files, VOTE_FILE, diag);
    if (err)
        return err;
    text_init(&text);
    server_properties_identity(node, own, &text);
    return file_replace(files, IN_CONTROLLER(SERVER_FILES_FORMATTED), &text, diag);
}

static enum err owner_check(const struct server_files *files, const struct server_node *node,
                            const char *required, struct diag *diag)
{
    char id[UUID_TEXT_SIZE + 1];
    uuid_to_text(&node->cluster, id);
    if (required && strcmp(required, id) != 0)
        diag_set(diag, "%s/" SERVER_FILES_NODE " names the cluster %s, but this node belongs to %s",
                 files->data_dir, id, required);
    else if (node->id != files->settings->broker.node_id)
        diag_set(diag,
                 "%s/" SERVER_FILES_NODE " belongs to node %d, but this is node %d: if it is a "
                 "copy from which you restore the controller, start once with --recover controller",
                 files->data_dir, node->id, files->settings->broker.node_id);
    else
        return ERR_OK;
    return ERR_INVALID;
}

enum err server_files_open(struct server_files *files, const char *required,
                           struct server_node *out, struct diag *diag)
{
    const struct server_settings *settings = files->settings;
    struct server_node node = {0};
    uint8_t random[sizeof(node.directory.bytes)];
    bool is_new = !exists(files, SERVER_FILES_NODE);
    enum err err = settings->cluster.controller_tls ? stores_write(files, false, diag) : ERR_OK;
    files->has_moved = exists(files, IN_CONTROLLER(SERVER_FILES_MOVED));
    files->takes_snapshots = exists(files, IN_CONTROLLER(SERVER_FILES_REFRESH));
    if (!err && !is_new)
        err = node_read(files, &node, diag);
    learned_read(files, &node);
    if (is_new) {
        files->os->ops->random(files->os, random, sizeof(random));
        node.directory = uuid_from_random(random);
        node.was_member =
            exists(files, DATA_MEMBER_FILE) || exists(files, IN_CONTROLLER(SERVER_FILES_METADATA));
    }
    if (!err && settings->cluster.own.recovers)
        err = recover(files, &node, diag);
    if (!err && server_node_has_cluster(&node))
        err = owner_check(files, &node, required, diag);
    node.id = settings->broker.node_id;
    node.address.port = settings->cluster.own.advertised_port;
    if (!err && (is_new || settings->cluster.own.recovers))
        err = server_files_store(files, &node, diag);
    if (!err)
        *out = node;
    return err;
}
