// The commands leat mqtt.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "cli/term/cli.h"

enum cli_exit cli_mqtt_list(struct cli *cli);
enum cli_exit cli_mqtt_groups(struct cli *cli);
enum cli_exit cli_mqtt_delete(struct cli *cli);
