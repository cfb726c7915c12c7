// leat cluster status: shows replication health and whether a broker is safe to stop.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "cli/term/cli.h"

enum cli_exit cli_replicas_status(struct cli *cli);
/* Whether a live broker reports replicas of topics outside the user's account. */
bool cli_replicas_has_hidden(struct cli *cli, int32_t broker);
