// Changes settings or adds an ACL through the active controller, on behalf of a user.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "cluster/rpc.h"
#include "lib/wire/kafka_create_acls.h"

struct cluster_alter_setting {
    struct slice name;
    struct slice value; /* null deletes the setting */
};

/* The struct and the data that it points to must stay valid until done. */
struct cluster_alter {
    void (*done)(struct cluster_alter *alter);      /* called once, never synchronously */
    struct slice user;                              /* the controller authorizes this user */
    struct slice address;                           /* the user's IP address; 16 bytes */
    struct kafka_create_acls_request_creation *acl; /* if NULL, the settings are changed */
    struct slice topic; /* that has the settings; if null, they are cluster-wide */
    const struct cluster_alter_setting *settings; /* the controller stores all or none */
    size_t setting_count;
    /* Result: ACCESS, INVALID (see the error message), NO_MEMORY, CANCELLED (the node is leaving),
     * or TIMEOUT (no controller responded; the change may have been made). */
    enum err err;
    struct slice error_text; /* the error message; valid during done */
    struct cluster_rpc rpc;  /* private */
};

/* Core 0 only. */
void cluster_alter(struct cluster *cluster, struct cluster_alter *alter);
