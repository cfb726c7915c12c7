// leat generate: prints a Grafana dashboard and Prometheus alert rules.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "cli/term/cli.h"

enum cli_exit cli_generate_dashboard(struct cli *cli);
enum cli_exit cli_generate_alerts(struct cli *cli);
