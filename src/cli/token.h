// leat token: manages delegation tokens, which let programs log in as the token's owner.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "cli/term/cli.h"

enum cli_exit cli_token_list(struct cli *cli);
enum cli_exit cli_token_create(struct cli *cli);
enum cli_exit cli_token_renew(struct cli *cli);
enum cli_exit cli_token_delete(struct cli *cli);
