// leat cluster backup and leat cluster restore.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "cli/term/cli.h"

#define CLI_CLUSTER_BACKUP_NODES_MAX 1000

enum cli_exit cli_cluster_backup_run(struct cli *cli);
enum cli_exit cli_cluster_backup_restore(struct cli *cli);

/* The parts that run on a node, with the argument "-". */
enum cli_exit cli_cluster_backup_serve(struct cli *cli);
enum cli_exit cli_cluster_backup_serve_restore(struct cli *cli);
