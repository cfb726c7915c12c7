// The Unix socket in the data directory through which leat backup copies a running server.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/reactor/conn.h"
#include "store/store.h"

struct server_backup {
    struct store *store;
    struct os *os;
    struct core *core;
    struct core_timer hold;    /* is set while the store waits for the other nodes */
    bool is_shared;            /* the running backup is that of a whole cluster */
    struct listener *listener; /* NULL if the socket is closed */
    struct conn *conn;         /* client of the running backup, or NULL */
    char *path;                /* socket path */
};

/* Call on core 0, before the reactor runs. On failure diag has the reason, and the server can run
 * without the socket. data_dir must be absolute and locked by the store. */
enum err server_backup_open(struct server_backup *backup, struct core *core, struct store *store,
                            const char *data_dir, struct diag *diag);
/* Closes the socket. A running backup continues until its connection closes. */
void server_backup_stop_listening(struct server_backup *backup);
/* Call after the reactor has stopped and before the store closes. */
void server_backup_close(struct server_backup *backup);
