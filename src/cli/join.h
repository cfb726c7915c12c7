// leat cluster join: turns a node's local topics into cluster topics.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "cli/term/cli.h"

enum cli_exit cli_join_run(struct cli *cli);
