// The masks of a node: their storage, their HTTP endpoints, and their application to reads.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/broker.h"
#include "http/admin/admin.h"

struct cluster;
struct cluster_image;
struct masks; /* lives on core 0 */
struct schemas;

/* Stores the masks of a standalone node in the catalogue. */
extern const struct broker_module mask_module;

/* Returns the remedy if the server has masks but no authorizer, so that every user would read in
 * clear, or NULL. A node of a cluster halts by itself instead. */
const char *mask_table_refusal(const struct core *core);

/* For cluster_options.adopt_defaults: replaces the masks with those in the cluster's metadata. */
bool mask_table_adopt(struct core *core, const struct cluster_image *image);

struct mask_options {
    struct reactor *reactor;
    struct broker *broker;
    struct cluster *cluster; /* NULL on a standalone node */
    /* Returns the schema registry of the user's account, or NULL if out of memory. If the function
     * is NULL, the node has no registry. */
    struct schemas *(*schemas_find)(void *arg, const struct security_principal *principal);
    void *schemas_arg;
    bool is_read_only; /* the endpoints refuse changes */
};

/* Call before the reactor runs. */
enum err mask_open(const struct mask_options *options, struct masks **out);
struct admin_pages *mask_pages(struct masks *masks);
/* Call at shutdown, before the broker drains. Later masked reads fail. Accepts NULL. */
void mask_stop(struct masks *masks);
/* Call after the reactor has stopped. Accepts NULL. */
void mask_close(struct masks *masks);
