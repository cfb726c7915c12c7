// Makes the node's controller rebuild its state from a new snapshot, after a fault of Kafka's.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "server/setup/files.h"

/* The owner sets the first two fields, and zeroes the rest. */
struct server_refresh {
    struct core *core;
    struct server_files *files;
    /* private */
    bool was_asked;
    unsigned wait_ticks; /* until the first restart; 0 if none is due */
    int64_t offset;      /* that the snapshot must reach; 0 if it is not known yet */
    struct core_work work;
    bool is_listing;
    int64_t snapshot_offset; /* the result of the work */
};

struct server_refresh_view {
    bool is_asked;  /* a connected node, or this one, announces the fault */
    size_t rank;    /* the controller's place among the voters */
    int64_t offset; /* of the node's metadata; 0 if it has none */
};

/* Call at each tick of a node that runs a controller, while no other work uses the files. Returns
 * NULL, or changes files->takes_snapshots and returns the purpose of the restart that is now due.
 */
const char *server_refresh_tick(struct server_refresh *refresh,
                                const struct server_refresh_view *view);
