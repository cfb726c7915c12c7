// SASL authentication for commands that do not use librdkafka, configured by its settings.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "cli/client/ask.h"
#include "cli/term/cli.h"

struct cli_sasl {
    const char *mechanism; /* PLAIN, SCRAM-SHA-256 or SCRAM-SHA-512 */
    struct slice name;
    struct slice password;
};

/* Sets *out to NULL if the settings select no SASL, or a mechanism that only librdkafka implements.
 * Prints an error for an invalid setting. */
enum cli_exit cli_sasl_open(struct cli *cli, struct cli_sasl **out);
/* Authenticates a new connection. Errors: ERR_ACCESS if the server rejects the login, and the
 * errors of cli_ask_call(). */
enum err cli_sasl_authenticate(const struct cli_sasl *sasl, struct cli_ask *ask, struct diag *diag);
