// The leat consumer commands.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "cli/term/cli.h"

enum cli_exit cli_consumer_why(struct cli *cli);
