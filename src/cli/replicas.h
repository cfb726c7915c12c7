// leat cluster status: shows replication health and whether a broker is safe to stop.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "cli/term/cli.h"

enum cli_exit cli_replicas_status(struct cli *cli);
