// The work of a cluster's backup and restore on one node, directed through stdin and stdout.
// SPDX-License-Identifier: Apache-2.0
#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <inttypes.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/agent.h"
#include "cli/client/conn.h"
#include "cli/cluster_backup.h"
#include "cli/term/file.h"
#include "lib/json/json.h"

#define METADATA    "controller/metadata"
#define FORMATTED   METADATA "/meta.properties"
#define LOG         METADATA "/__cluster_metadata-0"
#define VOTE        LOG "/quorum-state"
#define WAKE_MS     1000
#define PROBE_MS    2000
#define FOLDERS_MAX 16 /* open at a time */

/* Returns the data directory, or NULL. */
static const char *greeting_read(struct cli *cli, struct cli_archive_record *record)
{
    (void)signal(SIGPIPE, SIG_IGN);
    if (!cli->in_is_terminal && cli_archive_read(STDIN_FILENO, record) == 0 &&
        record->kind == CLI_ARCHIVE_STEP)
        return cli_string(cli, slice_text(record->payload));
    (void)cli_fail(cli, CLI_USAGE, "name a file", "only leat itself uses the argument -");
    return NULL;
}

/* --- backup ----------------------------------------------------------------------------------- */

/* The server separates the fields by spaces, and only the last may contain one. */
static enum cli_exit description_send(struct cli *cli, struct cli_backup_source *source)
{
    const char *words;
    enum cli_exit result = cli_backup_source_ask(cli, source, "describe", "member", &words);
    if (result)
        return result;
    char *fields = (char *)words, *space = fields;
    for (size_t i = 1; i < CLI_ARCHIVE_FIELDS_MAX && (space = strchr(space, ' ')); i++)
        *space = '\n';
    return cli_agent_respond(fields);
}

static enum cli_exit identity_link(struct cli *cli, struct cli_backup_source *source)
{
    enum cli_exit result = cli_backup_source_add(cli, source, "file", "cluster.properties");
    result = result ? result : cli_backup_source_add(cli, source, "file", "cluster.setup");
    if (result || (faccessat(source->fd, FORMATTED, F_OK, 0) != 0 && errno == ENOENT))
        return result;
    result = cli_backup_source_add(cli, source, "folder", "controller");
    return result ? result : cli_backup_source_add(cli, source, "tree", METADATA);
}

static enum cli_exit section_send(struct cli *cli, struct cli_backup_source *source,
                                  bool is_metadata, struct cli_archive_record *record)
{
    struct stat owner = {0};
    const char *path = ".";
    size_t count = 0;
    int error = fstat(source->fd, &owner) == 0 ? 0 : errno;
    if (!error)
        error =
            cli_archive_write(STDOUT_FILENO, is_metadata ? CLI_ARCHIVE_METADATA : CLI_ARCHIVE_OWNER,
                              slice_text(cli_words(cli, "%u\n%u", owner.st_uid, owner.st_gid)));
    for (size_t i = 0; i < source->count && !error; i++) {
        path = source->items[i].path;
        if ((strncmp(path, LOG, strlen(LOG)) == 0) != is_metadata || strcmp(path, VOTE) == 0)
            continue;
        error = cli_archive_pack(cli, source, &source->items[i], STDOUT_FILENO, record);
        count++;
    }
    if (!error && count == 0)
        return cli_fail(cli, CLI_FAILED, NULL, "%s lacks " LOG, source->data);
    error = error ? error : cli_archive_write(STDOUT_FILENO, CLI_ARCHIVE_END, SLICE_NULL);
    if (error && error != EPIPE)
        return cli_fail(cli, CLI_FAILED,
                        error == ENOENT ? "the server may have stopped; repeat the backup" : NULL,
                        "cannot read %s/%s: %s", source->data, path, strerror(error));
    return error ? CLI_FAILED : CLI_OK;
}

static enum cli_exit step_take(struct cli *cli, struct cli_backup_source *source,
                               struct cli_archive_record *record)
{
    const char *step = record->payload, *rest;
    enum cli_exit result;
    if (strcmp(step, "hold") == 0)
        result = cli_backup_source_ask(cli, source, "hold", "held", &rest);
    else if (strcmp(step, "mark") == 0)
        result = identity_link(cli, source);
    else if (strcmp(step, "resume") == 0)
        result = cli_backup_source_ask(cli, source, "resume", "ok", &rest);
    else
        return section_send(cli, source, strcmp(step, "metadata") == 0, record);
    if (!result && strcmp(step, "resume") == 0)
        result = cli_backup_resolver_add(cli, source);
    return result ? result : description_send(cli, source);
}

enum cli_exit cli_cluster_backup_serve(struct cli *cli)
{
    struct cli_archive_record *record = cli_alloc(cli, 1, sizeof(*record));
    struct cli_backup_source source;
    const char *data = greeting_read(cli, record);
    if (!data)
        return CLI_USAGE;
    enum cli_exit result = cli_backup_source_connect(cli, &source, data);
    result = result ? result : description_send(cli, &source);
    while (!result) {
        (void)cli_backup_source_keepalive(&source);
        if (poll(&(struct pollfd){.fd = STDIN_FILENO, .events = POLLIN}, 1, WAKE_MS) <= 0)
            continue;
        if (cli_archive_read(STDIN_FILENO, record) != 0)
            break;
        result = step_take(cli, &source, record);
    }
    cli_backup_source_close(&source);
    return result;
}

/* --- restore ---------------------------------------------------------------------------------- */

/* Under root, the files get the owner of the data directory, and a new one gets the original's. */
static int owner_choose(const struct cli_backup_target *target, struct cli_archive_record *record,
                        struct cli_archive_target *out)
{
    const char *fields[CLI_ARCHIVE_FIELDS_MAX];
    uint64_t uid, gid;
    struct stat owner;
    if (!cli_archive_split(record, 2, fields) || !text_parse_u64(slice_text(fields[0]), &uid) ||
        !text_parse_u64(slice_text(fields[1]), &gid))
        return EBADMSG;
    bool is_root = geteuid() == 0;
    if ((is_root && target->is_created && fchown(target->fd, (uid_t)uid, (gid_t)gid) != 0) ||
        fstat(target->fd, &owner) != 0)
        return errno;
    *out = (struct cli_archive_target){target->inner_fd, is_root, owner.st_uid, owner.st_gid};
    return is_root && fchownat(target->fd, "lock", out->uid, out->gid, AT_SYMLINK_NOFOLLOW) != 0
               ? errno
               : 0;
}

/* A restored node first tries the voters' old addresses, and would take the place of its original
 * there. Only the node's own machine can tell whether it reaches them. */
static enum cli_exit original_check(struct cli *cli, const struct cli_backup_target *target)
{
    const char *path = cli_words(cli, "%s/" CLI_BACKUP_INCOMPLETE "/cluster.setup", target->path);
    struct json_node *setup;
    struct slice text;
    enum cli_exit result = cli_file_load(cli, path, NULL, &text);
    if (result || json_parse(text, JSON_TREE_UNIQUE, &cli->arena, &setup))
        return result; /* The server refuses a damaged file. */
    const struct json_node *voters = json_get(setup, "voters");
    for (const struct json_node *each = voters ? voters->first : NULL; each; each = each->next) {
        struct cli_ask_address address = {
            .host = cli_string(cli, json_get_string(each, "host")),
            .port = cli_words(cli, "%" PRId64, json_get_int(each, "port"))};
        struct cli_conn conn;
        struct diag ignored;
        if (cli_conn_connect(&address, PROBE_MS, &conn, &ignored))
            continue;
        cli_conn_close(&conn);
        return cli_fail(cli, CLI_FAILED,
                        "stop the original nodes and their controllers; to rehearse a restore, "
                        "use a network that does not reach them",
                        "the original cluster seems to be running: its controller's address %s:%s "
                        "accepts connections",
                        address.host, address.port);
    }
    return CLI_OK;
}

/* Returns 0 when the files are durable and all other nodes have theirs, or an errno value. */
static int sections_receive(struct cli *cli, const struct cli_backup_target *target,
                            struct cli_archive_record *record)
{
    struct cli_archive_target files = {.fd = -1};
    int error = cli_archive_read(STDIN_FILENO, record);
    error = error ? error : owner_choose(target, record, &files);
    error = error ? error : cli_archive_unpack(STDIN_FILENO, &files, record);
    error = error ? error : cli_archive_read(STDIN_FILENO, record);
    if (error)
        return error;
    if (faccessat(target->inner_fd, FORMATTED, F_OK, 0) != 0)
        files.fd = -1; /* the node has no controller */
    error = cli_archive_unpack(STDIN_FILENO, &files, record);
    if (!error && syncfs(target->inner_fd) != 0)
        error = errno;
    if (!error && (original_check(cli, target) || cli_agent_respond("written")))
        error = ENODATA;
    return error ? error : cli_archive_read(STDIN_FILENO, record);
}

static int entry_remove(const char *path, const struct stat *stat, int type, struct FTW *place)
{
    return remove(path);
}

/* The lock keeps a server from starting in the directory meanwhile. */
static enum cli_exit target_fill(struct cli *cli, struct cli_backup_target *target,
                                 struct cli_archive_record *record)
{
    int lock_fd = openat(target->fd, "lock", O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0640);
    if (lock_fd < 0 || flock(lock_fd, LOCK_EX | LOCK_NB) != 0)
        return cli_fail(cli, CLI_FAILED, NULL, "cannot lock %s: %s", target->path, strerror(errno));
    enum cli_exit result = cli_backup_target_begin(cli, target);
    result = result ? result : cli_agent_respond("empty");
    int error = result ? 0 : sections_receive(cli, target, record);
    if (error == ENODATA) /* the reason has been printed */
        result = CLI_FAILED;
    else if (error)
        result = cli_fail(cli, CLI_FAILED, NULL, "cannot restore into %s: %s", target->path,
                          cli_archive_error(error));
    if (result && target->inner_fd >= 0)
        (void)nftw(cli_words(cli, "%s/" CLI_BACKUP_INCOMPLETE, target->path), entry_remove,
                   FOLDERS_MAX, FTW_DEPTH | FTW_PHYS);
    if (result)
        (void)unlinkat(target->fd, "lock", 0);
    else
        result = cli_backup_target_finish(cli, target);
    close(lock_fd);
    return result ? result : cli_agent_respond("restored");
}

enum cli_exit cli_cluster_backup_serve_restore(struct cli *cli)
{
    struct cli_archive_record *record = cli_alloc(cli, 1, sizeof(*record));
    struct cli_backup_target target;
    const char *data = greeting_read(cli, record);
    if (!data)
        return CLI_USAGE;
    enum cli_exit result = cli_backup_target_open(cli, &target, data);
    result = result ? result : target_fill(cli, &target, record);
    cli_backup_target_close(&target, result != CLI_OK);
    return result;
}
