// The commands for the server's bucket.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "cli/term/cli.h"

enum cli_exit cli_bucket_check(struct cli *cli);
enum cli_exit cli_bucket_trash(struct cli *cli);
enum cli_exit cli_bucket_release(struct cli *cli);
