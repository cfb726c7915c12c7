// The command leat produce.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "cli/term/cli.h"
#include "cli/term/template.h"

extern const char cli_produce_details[];
enum cli_exit cli_produce_run(struct cli *cli);

/* Fills in the next record with its topic, which must end with NUL, and may wait for it. Returns
 * false at the end. */
typedef bool (*cli_produce_next_fn)(void *arg, struct cli_record *record);
/* Writes the records that `next` yields. */
enum cli_exit cli_produce_generate(struct cli *cli, cli_produce_next_fn next, void *arg);
