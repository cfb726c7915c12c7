// leat user: manages the SCRAM users of the Kafka listeners.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "cli/term/cli.h"

enum cli_exit cli_user_list(struct cli *cli);
enum cli_exit cli_user_create(struct cli *cli);
enum cli_exit cli_user_delete(struct cli *cli);
