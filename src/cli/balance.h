// leat cluster balance: shows the plan that evens out the load of a cluster, and starts it.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "cli/term/cli.h"

enum cli_exit cli_balance_run(struct cli *cli);
