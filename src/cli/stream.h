// The command that diagnoses the mirror or the sources of a JetStream stream.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "cli/term/cli.h"

enum cli_exit cli_stream_why(struct cli *cli);
