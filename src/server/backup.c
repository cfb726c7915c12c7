// Serves leat backup: lists the files to hard-link and retains them until they are linked.
// SPDX-License-Identifier: Apache-2.0
//
// The Unix socket <data>/leatd.socket is accessible only to this user and root. The protocol is
// line-based, and paths are relative to the data directory.
//   client  server
//   backup
//           links DIR        an empty directory in which to create the hard links
//           folder PATH      a directory that must exist, even if it is empty
//           file SIZE PATH   a file whose first SIZE bytes are valid; one line per file
//           tree PATH END    all files below PATH, except names with the suffix END
//           go
//   linked                   all links exist: the server may remove and rename files again
//           ok
//   alive                    keepalive, sent at any time and at least every 30 s
// The backup of a cluster replaces "backup" by these commands:
//   describe
//           member CLUSTER NODE LEADER EPOCH NODES NAME   LEADER is the node with the active
//                            controller, and NODES lists the registered ones with commas
//   hold
//           links DIR
//           held             nothing becomes durable now; this ends with an error after 3 s
//   resume                   the response is the rest of that to "backup"
// If a file in a tree is replaced during linking, the client must link its directory again. The
// backup ends when the connection closes, and any remaining contents of DIR are removed.
// Instead of a response the server may send "error MESSAGE" and close the connection.
#include "server/backup.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/un.h>

#include "cluster/metadata/image.h"
#include "cluster/voters.h"
#include "lib/base/text.h"
#include "lib/base/units.h"
#include "server/setup/setup.h"
#include "server/state.h"
#include "store/backup.h"

#define NAME            "leatd.socket"
#define LINE_SIZE_MAX   64
#define SILENCE_MAX_MS  60000
#define CONNECTIONS_MAX 8
#define HOLD_MAX_MS     3000 /* below the time after which a disk counts as stalled */

static void refuse(struct conn *conn, const char *message)
{
    if (conn_write(conn, SLICE_LITERAL("error ")) && conn_write(conn, slice_text(message)) &&
        conn_write(conn, SLICE_LITERAL("\n")))
        conn_close(conn);
}

static void respond(struct conn *conn, struct text *take_response)
{
    if (take_response->failed)
        conn_abort(conn, CONN_CLOSED_MEMORY);
    else
        (void)conn_write(conn, text_slice(take_response));
    text_deinit(take_response);
}

static void on_backup_started(void *arg, enum err err, const struct store_backup *cut)
{
    struct server_backup *backup = arg;
    struct conn *conn = backup->conn;
    struct text response;
    conn_release(conn);
    if (err != ERR_OK) {
        backup->conn = NULL;
        refuse(conn, err_text(err));
        return;
    }
    text_init(&response);
    if (!backup->is_shared)
        text_add_format(&response, "links %s\n", cut->folder);
    text_add_text(&response, "folder catalogue\nfolder journal\n");
    for (size_t i = 0; i < cut->file_count; i++)
        text_add_format(&response, "file %llu %s\n", (unsigned long long)cut->files[i].size,
                        cut->files[i].path);
    text_add_text(&response, "folder logs\n");
    for (size_t at = 0; at < cut->logs.size;) {
        const char *name = (const char *)cut->logs.data + at;
        text_add_format(&response, "tree logs/%s .cleaned\n", name);
        at += strlen(name) + 1;
    }
    text_add_text(&response, "go\n");
    respond(conn, &response);
}

static void hold_expired(struct core *core, struct core_timer *timer)
{
    struct server_backup *backup = CONTAINER_OF(timer, struct server_backup, hold);
    struct conn *conn = backup->conn;
    backup->conn = NULL;
    store_backup_end(backup->store);
    conn_release(conn);
    refuse(conn, "the other nodes did not pause their writes in time");
}

static void on_held(void *arg, const char *folder)
{
    struct server_backup *backup = arg;
    struct text response = {0};
    core_timer_set(backup->core, &backup->hold,
                   core_now_ns(backup->core) + HOLD_MAX_MS * NS_PER_MS);
    text_add_format(&response, "links %s\nheld\n", folder);
    respond(backup->conn, &response);
}

static void describe(struct server_backup *backup, struct conn *conn)
{
    const struct server *server = CONTAINER_OF(backup, struct server, backup);
    const struct server_settings *settings = server->options.settings;
    const struct cluster_image *image =
        server->setup ? cluster_ops.metadata(server->cluster) : NULL;
    struct cluster_quorum_state quorum;
    struct text response = {0};
    struct arena arena;
    if (!image) {
        refuse(conn, server->setup ? "the node has not joined its cluster yet"
                                   : "the server is not a node of a cluster whose controllers Leat "
                                     "runs; use leat backup");
        return;
    }
    cluster_report_quorum(server->cluster, &quorum);
    text_add_format(&response, "member %s %d %d %d ", server_setup_cluster_id(server->setup),
                    settings->broker.node_id, quorum.leader_id - CLUSTER_VOTERS_ID_BASE,
                    quorum.epoch);
    arena_init(&arena, 0);
    for (const struct cluster_entry *each =
             cluster_image_first(image, CLUSTER_RECORD_REGISTER_BROKER);
         each && !response.failed; each = cluster_image_next(each)) {
        struct cluster_record record;
        if (cluster_record_decode(each->value, &arena, &record, NULL) == ERR_OK)
            text_add_format(&response, "%d,", record.register_broker.broker_id);
        else
            response.failed = true;
    }
    arena_deinit(&arena);
    text_add_text(&response, " ");
    text_add(&response, settings->nats->server_name);
    text_add_text(&response, "\n");
    respond(conn, &response);
}

static void start(struct server_backup *backup, struct conn *conn, bool is_shared)
{
    if (backup->conn) {
        refuse(conn, "another backup of this server is running");
        return;
    }
    enum err err =
        store_backup_hold(backup->store, is_shared ? on_held : NULL, on_backup_started, backup);
    if (err != ERR_OK) {
        refuse(conn, err == ERR_CLOSED ? "the server is stopping" : err_text(err));
        return;
    }
    backup->conn = conn;
    backup->is_shared = is_shared;
    conn_hold(conn);
}

static void line_take(struct server_backup *backup, struct conn *conn, struct slice line)
{
    if (slice_equal_text(line, "backup") || slice_equal_text(line, "hold")) {
        start(backup, conn, slice_equal_text(line, "hold"));
    } else if (slice_equal_text(line, "describe")) {
        describe(backup, conn);
    } else if (slice_equal_text(line, "resume") && backup->conn == conn) {
        core_timer_cancel(backup->core, &backup->hold);
        store_backup_resume(backup->store);
    } else if (slice_equal_text(line, "linked") && backup->conn == conn) {
        store_backup_release(backup->store);
        (void)conn_write(conn, SLICE_LITERAL("ok\n"));
    } else if (!slice_equal_text(line, "alive")) {
        refuse(conn, "unknown command");
    }
}

static struct conn_taken input(struct conn *conn, struct buf_range range)
{
    struct slice bytes = buf_range_slice(range);
    const uint8_t *end = memchr(bytes.data, '\n', bytes.size);
    if (end) {
        size_t size = (size_t)(end - bytes.data);
        line_take(conn_state(conn), conn, slice_make(bytes.data, size));
        return (struct conn_taken){.consumed = size + 1};
    }
    if (bytes.size <= LINE_SIZE_MAX)
        return (struct conn_taken){0, 0};
    refuse(conn, "unknown command");
    return (struct conn_taken){.consumed = bytes.size};
}

static void opened(struct conn *conn, void *arg)
{
    conn_set_state(conn, arg);
}

static void closed(struct conn *conn, enum conn_close_reason reason)
{
    struct server_backup *backup = conn_state(conn);
    if (backup->conn != conn)
        return;
    core_timer_cancel(backup->core, &backup->hold);
    backup->conn = NULL;
    store_backup_end(backup->store);
}

/* A socket path is limited to 107 bytes, so a longer one is reached through /proc/self/fd. */
static void address_init(struct sockaddr_un *out, const char *path, int dir_fd)
{
    size_t size = sizeof(out->sun_path);
    out->sun_family = AF_UNIX;
    if (strlen(path) < size)
        (void)snprintf(out->sun_path, size, "%s", path);
    else
        (void)snprintf(out->sun_path, size, "/proc/self/fd/%d/" NAME, dir_fd);
}

static enum err listen_at(struct server_backup *backup, struct core *core, int dir_fd,
                          struct diag *diag)
{
    static const struct conn_ops ops = {.on_open = opened, .on_input = input, .on_close = closed};
    struct sockaddr_un address = {0};
    struct listener_options options = {
        .address_size = sizeof(address),
        .ops = &ops,
        .arg = backup,
        .limits = {.idle_timeout_ms = SILENCE_MAX_MS, .connections_max = CONNECTIONS_MAX},
    };
    address_init(&address, backup->path, dir_fd);
    memcpy(&options.address, &address, sizeof(address));
    (void)backup->os->ops->unlink(backup->os, backup->path); /* left by a killed server */
    enum err err = listener_open(core, &options, &backup->listener, diag);
    /* until this chmod, the umask has kept other users out */
    if (err == ERR_OK && chmod(backup->path, S_IRUSR | S_IWUSR) != 0) {
        diag_set(diag, "cannot restrict the socket's permissions");
        server_backup_stop_listening(backup);
        err = ERR_ACCESS;
    }
    return err;
}

enum err server_backup_open(struct server_backup *backup, struct core *core, struct store *store,
                            const char *data_dir, struct diag *diag)
{
    struct os *os = core_os(core);
    size_t size = strlen(data_dir) + sizeof("/" NAME);
    backup->core = core;
    core_timer_init(&backup->hold, hold_expired);
    backup->os = os;
    backup->store = store;
    backup->path = malloc(size);
    if (!backup->path)
        return ERR_NO_MEMORY;
    (void)snprintf(backup->path, size, "%s/" NAME, data_dir);
    int fd = os->ops->open(os, data_dir, OS_OPEN_READ | OS_OPEN_DIRECTORY);
    if (fd < 0)
        return err_from_errno(-fd);
    enum err err = listen_at(backup, core, fd, diag);
    os->ops->close(os, fd);
    return err;
}

void server_backup_stop_listening(struct server_backup *backup)
{
    if (!backup->listener)
        return;
    listener_close(backup->listener);
    backup->listener = NULL;
    (void)backup->os->ops->unlink(backup->os, backup->path);
}

void server_backup_close(struct server_backup *backup)
{
    server_backup_stop_listening(backup);
    if (backup->core)
        core_timer_cancel(backup->core, &backup->hold);
    backup->conn = NULL; /* the store ends a running backup itself */
    free(backup->path);
    backup->path = NULL;
}
