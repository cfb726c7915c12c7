// The command leat doctor.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "cli/term/cli.h"

enum cli_exit cli_doctor_run(struct cli *cli);

/* Receives a warning and its remedy, which may be NULL. */
typedef void (*cli_doctor_warn_fn)(void *arg, const char *what, const char *fix);
/* Asks the HTTP port about the access in the user's account that may not be intended. */
void cli_doctor_access(struct cli *cli, cli_doctor_warn_fn warn, void *arg);
/* Asks the HTTP port whether its server has reached the memory limit. */
void cli_doctor_memory(struct cli *cli, cli_doctor_warn_fn warn, void *arg);
/* Asks the HTTP port about the routes and gateways of its server. confirm gets what is in order. */
void cli_doctor_servers(struct cli *cli, cli_doctor_warn_fn warn, cli_doctor_warn_fn confirm,
                        void *arg);

/* Checks the NATS port. Without --nats, it asks the HTTP port for it if has_http is set. */
void cli_doctor_nats(struct cli *cli, bool has_http, cli_doctor_warn_fn problem,
                     cli_doctor_warn_fn confirm, void *arg);

struct cli_doc;
/* Prints the rows of the list, which have a result, a finding and a remedy, and then the counts. */
void cli_doctor_print(struct cli *cli, const struct cli_doc *list, size_t problems,
                      size_t warnings);
