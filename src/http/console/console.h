// The web console: its static files and the API endpoints that its pages call.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "http/admin/admin.h"

struct console;
struct bus;

/* Called on core 0, possibly synchronously. is_found is false if there is no such connection. */
typedef void (*console_disconnected_fn)(void *arg, bool is_found);
/* Closes a client connection. id is as in sys.connections and is valid only during the call. */
typedef void (*console_disconnect_fn)(void *arg, struct slice id, console_disconnected_fn done,
                                      void *done_arg);

/* A front end that the console uses as a client. */
struct console_protocol {
    const struct conn_ops *ops; /* of an internal connection; on_open receives the principal */
    /* Returns whether the call's user could also connect to the protocol's port. */
    bool (*admits)(void *login_arg, const struct admin_call *call);
};

struct console_options {
    struct reactor *reactor;
    struct bus *bus;          /* for publishing NATS messages */
    struct slice base_path;   /* prefix of every page's path */
    struct slice view_prefix; /* first token of topic subjects: "kafka" */
    struct slice system_account;
    uint16_t kafka_port; /* client port; 0 if disabled */
    uint16_t nats_port;
    console_disconnect_fn disconnect;
    void *disconnect_arg;
    struct console_protocol kafka;
    struct console_protocol nats;
    /* Returns whether the call is anonymous although NATS clients must log in. */
    bool (*lacks_nats_login)(void *login_arg, const struct admin_call *call);
    void *login_arg;
    bool is_member;    /* cluster member: node-local topics cannot be created */
    bool has_cluster;  /* cluster topics are also shown and created */
    bool has_mqtt;     /* the page of devices is offered */
    bool has_leaves;   /* the configuration has a block for leaf nodes */
    bool has_gateways; /* likewise */
    bool is_read_only; /* endpoints that make changes are disabled */
};

/* Returns true if the build includes the console's files. Without them, only the routes that
 * publish and follow NATS messages are served. */
bool console_is_available(void);
/* The slices in options must live as long as the console. */
enum err console_open(const struct console_options *options, struct console **out);
/* Returns the pages to pass to admin_add(). */
struct admin_pages *console_pages(struct console *console);
/* Call after the reactor has stopped. NULL is allowed. */
void console_close(struct console *console);
