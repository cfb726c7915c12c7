// The command leat doctor.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "cli/term/cli.h"

enum cli_exit cli_doctor_run(struct cli *cli);

struct cli_doc;
/* Prints the rows of the list, which have a result, a finding and a remedy, and then the counts. */
void cli_doctor_print(struct cli *cli, const struct cli_doc *list, size_t problems,
                      size_t warnings);
