// Replaces the voters' addresses in the metadata log and the snapshots of a stopped controller.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/record/codec.h"
#include "server/setup/node.h"

/* Gives the voters other than the node's own the addresses that `node` has for them, in all files
 * of the log's directory. It blocks, replaces each file atomically, and can be repeated. */
enum err server_relocate_log(struct os *os, const char *dir, const struct server_node *node,
                             struct diag *diag);
/* Appends a control batch with those addresses. Returns ERR_CORRUPT or ERR_TRUNCATED if it is
 * damaged, and ERR_UNSUPPORTED if it has a form that Kafka 4.4 does not write. */
enum err server_relocate_batch(struct slice batch, const struct server_node *node,
                               struct codec_output *out);
