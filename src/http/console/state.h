// Declarations shared by the files of the console.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/tenant.h"
#include "http/console/assets.h"
#include "http/console/console.h"
#include "lib/json/json.h"

enum console_limit {
    CONSOLE_BODY_SIZE_MAX = 64 << 20, /* each topic also enforces its own limit */
    CONSOLE_API_PAGES = 22,           /* API endpoints, as opposed to static files */
};

struct console_file {
    const struct console_asset *asset;
    struct text fields; /* response headers */
    struct text moved;  /* headers of the redirect that adds a trailing slash */
};

struct console {
    struct console_options options;
    struct admin_pages set;
    struct console_file *files;
    struct list subscriptions; /* of struct console_relay */
    struct admin_page pages[];
};

/* Creates the page for a static file. The caller must close the file even after an error. */
enum err console_files_open(struct console_file *file, const struct console_asset *asset,
                            struct slice base_path, struct admin_page *out);

void console_files_close(struct console_file *file);

/* Page handlers; arg is the console. */
void console_about(void *arg, struct slice query, struct admin_call *call);
void console_nodes_leaves(void *arg, struct slice query, struct admin_call *call);
void console_acl_why(void *arg, struct slice query, struct admin_call *call);
void console_acl_review(void *arg, struct slice query, struct admin_call *call);
void console_group_why(void *arg, struct slice query, struct admin_call *call);
void console_nats_publish(void *arg, struct slice query, struct admin_call *call);
void console_offsets(void *arg, struct slice query, struct admin_call *call);
void console_topic_create(void *arg, struct slice query, struct admin_call *call);
void console_topic_delete(void *arg, struct slice query, struct admin_call *call);
void console_user_password(void *arg, struct slice query, struct admin_call *call);
void console_user_delete(void *arg, struct slice query, struct admin_call *call);
void console_bucket_create(void *arg, struct slice query, struct admin_call *call);
void console_bucket_object(void *arg, struct slice query, struct admin_call *call);
void console_disconnect(void *arg, struct slice query, struct admin_call *call);
void console_login(void *arg, struct slice query, struct admin_call *call);
void console_login_end(void *arg, struct slice query, struct admin_call *call);
void console_kafka_relay_describe(void *arg, struct slice query, struct admin_call *call);
void console_kafka_relay_alter(void *arg, struct slice query, struct admin_call *call);
void console_nats_relay_describe(void *arg, struct slice query, struct admin_call *call);
void console_nats_relay_alter(void *arg, struct slice query, struct admin_call *call);
void console_nats_relay_subscribe(void *arg, struct slice query, struct admin_call *call);

/* Adds the members "cluster_name" and "nodes": the server name of this node, and optionally those
 * of the others. */
void console_nodes_add_names(const struct console *console, bool with_others,
                             struct json_writer *w);

/* URL-decodes a query parameter; *out is null if it is absent. The caller frees *out_memory.
 * Errors: ERR_INVALID, ERR_NO_MEMORY. */
enum err console_parameter(struct slice query, const char *name, uint8_t **out_memory,
                           struct slice *out);
/* Fills in the caller's identity for the broker's authorizer. Valid until the response is sent. */
void console_caller(const struct admin_call *call, struct broker_caller *out);
/* Finds the caller's account number on the bus. Returns false if the account no longer exists. */
bool console_account(const struct console *console, const struct admin_call *call, uint32_t *out);
/* Calls admin_refuse() with the HTTP status that matches a broker error. */
void console_fail(struct admin_call *call, enum err err, const char *message);
/* Closes the open object, sends it as the response and frees the text. */
void console_respond(struct admin_call *call, struct json_writer *w);
