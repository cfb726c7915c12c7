// The leat sql command.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "cli/term/cli.h"

extern const char cli_sql_details[];
enum cli_exit cli_sql_run(struct cli *cli);
