// The commands of leat quota.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "cli/term/cli.h"

enum cli_exit cli_quota_list(struct cli *cli);
enum cli_exit cli_quota_set(struct cli *cli);
enum cli_exit cli_quota_unset(struct cli *cli);
