// Transfers the committed offsets of a joining topic to the cluster's group coordinators.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "cli/join_plan.h"

/* Call this when the topic exists in the cluster but is not served yet. Returns false and sets
 * topic->why on failure, also if a group has members in the cluster. */
NODISCARD bool cli_join_offsets(struct cli *cli, const struct cli_join_plan *plan,
                                struct cli_join_topic *topic);
