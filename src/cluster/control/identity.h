// The identity of a data directory within a cluster: the file cluster.properties.
// SPDX-License-Identifier: Apache-2.0
//
// One property per line, in Java's Properties syntax, like Kafka's meta.properties:
//   version=1   cluster.id=<the cluster's>   node.id=<number>   directory.id=<uuid, 22 characters>
// A node that may have side logs writes version=2. Release 1f8cfcc7, which would delete them as
// unassigned replicas and does not read the file `format`, refuses that version.
// Backups omit the file, because a copy of the data on another machine is a different replica.
#pragma once

#include "lib/base/text.h"
#include "lib/base/uuid.h"
#include "lib/os/os.h"

#define CLUSTER_ID_SIZE_MAX 255

struct cluster_identity {
    char cluster_id[CLUSTER_ID_SIZE_MAX + 1]; /* empty until the directory joins a cluster */
    int32_t node_id;
    struct uuid directory_id;
    bool has_side_logs;
};

/* Blocks. Returns ERR_NOT_FOUND if there is no file; ERR_CORRUPT and disk errors set a message. */
enum err cluster_identity_read(struct os *os, const char *data_dir, struct cluster_identity *out,
                               struct diag *diag);
/* Blocks until the file is durable. */
enum err cluster_identity_write(struct os *os, const char *data_dir,
                                const struct cluster_identity *identity);
