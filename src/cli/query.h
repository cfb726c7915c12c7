// The commands of leat query, for continuous queries.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "cli/term/cli.h"
#include "lib/json/json.h"

enum cli_exit cli_query_list(struct cli *cli);
enum cli_exit cli_query_describe(struct cli *cli);
enum cli_exit cli_query_why(struct cli *cli);
enum cli_exit cli_query_pause(struct cli *cli);
enum cli_exit cli_query_resume(struct cli *cli);
/* Returns the first of the strings "NAME: REASON" of the queries that run with a warning or have
 * paused themselves, or NULL if there is none or the user may not run SQL. */
const struct json_node *cli_query_warnings(struct cli *cli);
