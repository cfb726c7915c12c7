// The server: opens every room in order, runs, drains and closes them.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/log.h"
#include "lib/os/os.h"
#include "server/settings/settings.h"

/* Below this setting memory, the server's code is a large part of its resident size. */
#define SERVER_SMALL_MEMORY_SIZE ((size_t)48 << 20)

struct server;

struct server_options {
    struct os *os;
    struct logger *logger;
    const struct monitor_log_ring
        *recent; /* ops/monitor/log_ring.h: what it has written; NULL: not kept */
    const struct server_settings *settings; /* lives as long as the server */
    const char *data_dir;                   /* absolute */
    unsigned core_count;
    size_t journal_piece_bytes; /* 0: the default; a simulated disk needs small journal files */
    unsigned open_files_max;    /* descriptors that the process may have */
    unsigned pid;               /* of this process */
    uint64_t started_ns;        /* on the os's mono_ns clock */
    const char *notify_socket;  /* NOTIFY_SOCKET of the service manager; NULL: none */
    bool runs_controller;       /* as a child, if the settings ask for one */
    struct transport *bucket_transport;   /* lives as long as the server; NULL: libcurl */
    struct transport *endpoint_transport; /* the same for webhooks */
    struct database *endpoint_database;   /* the same for PostgreSQL; NULL: libpq */
    /* Gets the line that says where the server listens. */
    void (*say)(void *arg, const char *line);
    /* SIGHUP: reads the configuration again, on a helper thread, since clients do not wait for
     * that. From malloc; NULL: it cannot be, and the log says why. */
    struct server_settings *(*load)(void *arg);
    /* What came of it, on core 0; ends in server_reload. */
    void (*loaded)(void *arg, struct server_settings *take_settings);
    /* SIGUSR1: the log file has been moved away. On core 0. */
    void (*reopen)(void *arg);
    void *arg;
};

/* Everything up to listening. Words about a failure go to diag. Blocks SIGINT, SIGTERM, SIGHUP,
 * SIGUSR1, SIGUSR2 and SIGPIPE in the calling thread: before it starts others. */
enum err server_open(const struct server_options *options, struct server **out, struct diag *diag);
/* Opens the store and closes it again, to find out whether a start would accept the directory. */
enum err server_verify_store(const struct server_options *options, struct diag *diag);
/* Serves until SIGTERM or SIGINT, then drains: accepts no more, answers what is in flight, writes a
 * checkpoint. False: a second signal ended it before all was done. */
bool server_run(struct server *server);
/* After server_run: why it ended although nobody had asked it to; NULL: somebody had. */
const char *server_failure(const struct server *server);
/* Core 0: puts what can change while the server runs into force. take_settings: from malloc. */
void server_reload(struct server *server, struct server_settings *take_settings);
/* False: the thread of an abandoned query still uses the server, which was not freed. The data is
 * complete, and the caller must end the process with os_exit_now. */
bool server_close(struct server *server);
