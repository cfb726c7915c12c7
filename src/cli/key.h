// leat key: the master key of encryption at rest.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "cli/term/cli.h"

enum cli_exit cli_key_create(struct cli *cli);
enum cli_exit cli_key_status(struct cli *cli);
