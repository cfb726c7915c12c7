// leat cluster upgrade: raises the cluster's features to the levels of this release.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "cli/term/cli.h"

enum cli_exit cli_upgrade_run(struct cli *cli);
