// leat user: manages the SCRAM users of the Kafka listeners.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "cli/term/cli.h"

#define CLI_USER_PASSWORD_SIZE_MAX 1024

/* Reads one line from stdin, with echo disabled on a terminal. */
enum cli_exit cli_user_read_password(struct cli *cli, char out[CLI_USER_PASSWORD_SIZE_MAX]);

enum cli_exit cli_user_list(struct cli *cli);
enum cli_exit cli_user_create(struct cli *cli);
enum cli_exit cli_user_delete(struct cli *cli);
