// The commands of leat schema.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "cli/term/cli.h"

enum cli_exit cli_schema_list(struct cli *cli);
enum cli_exit cli_schema_versions(struct cli *cli);
enum cli_exit cli_schema_show(struct cli *cli);
enum cli_exit cli_schema_create(struct cli *cli);
enum cli_exit cli_schema_check(struct cli *cli);
enum cli_exit cli_schema_compatibility(struct cli *cli);
enum cli_exit cli_schema_delete(struct cli *cli);
