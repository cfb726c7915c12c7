// leat cert: TLS certificates signed by a private certificate authority.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "cli/term/cli.h"

enum cli_exit cli_cert_create(struct cli *cli);
enum cli_exit cli_cert_show(struct cli *cli);
