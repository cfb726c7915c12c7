// The commands of leat query, for continuous queries.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "cli/term/cli.h"

enum cli_exit cli_query_list(struct cli *cli);
enum cli_exit cli_query_describe(struct cli *cli);
enum cli_exit cli_query_why(struct cli *cli);
enum cli_exit cli_query_pause(struct cli *cli);
enum cli_exit cli_query_resume(struct cli *cli);
