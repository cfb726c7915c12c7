// The leat sql command.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "cli/term/cli.h"
#include "lib/json/json.h"

extern const char cli_sql_details[];
enum cli_exit cli_sql_run(struct cli *cli);
/* Runs a statement for another command. *out_first is its first row, an object, or NULL. */
enum cli_exit cli_sql_rows(struct cli *cli, const char *statement,
                           const struct json_node **out_first);
