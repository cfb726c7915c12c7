// leat acl: lists, creates and deletes ACLs, and explains authorization decisions.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "cli/term/cli.h"

enum cli_exit cli_acl_list(struct cli *cli);
enum cli_exit cli_acl_allow(struct cli *cli);
enum cli_exit cli_acl_deny(struct cli *cli);
enum cli_exit cli_acl_delete(struct cli *cli);
enum cli_exit cli_acl_why(struct cli *cli);
