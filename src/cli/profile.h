// The commands of leat profile.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "cli/term/cli.h"

enum cli_exit cli_profile_list(struct cli *cli);
enum cli_exit cli_profile_show(struct cli *cli);
enum cli_exit cli_profile_create(struct cli *cli);
enum cli_exit cli_profile_set(struct cli *cli);
enum cli_exit cli_profile_use(struct cli *cli);
enum cli_exit cli_profile_delete(struct cli *cli);
