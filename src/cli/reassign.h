// leat cluster move and leave: reassign replicas from one broker to others.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "cli/term/cli.h"

enum cli_exit cli_reassign_move(struct cli *cli);
enum cli_exit cli_reassign_leave(struct cli *cli);
