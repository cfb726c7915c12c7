// Chooses the remedy for damaged records, and accepts their loss.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "cli/client/cluster.h"

struct cli_damage {
    struct slice topic;
    int32_t partition;
    int64_t first;
    int64_t next;                                 /* the offset after the damage */
    const struct kafka_metadata_response *topics; /* empty if they are not known */
    bool is_in_cluster;
};

const char *cli_damage_remedy(struct cli *cli, const struct cli_damage *damage);
enum cli_exit cli_damage_accept(struct cli *cli);
