// Sends DeleteRecords for one partition.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "cli/client/cluster.h"
#include "lib/wire/kafka_delete_records.h"

struct cli_delete_records {
    int32_t node;
    struct slice topic;
    struct kafka_delete_records_request_partition partition;
    int32_t timeout_ms;
    /* out */
    const char *name; /* of the partition, for messages */
    int16_t code;
    int64_t start;
};

/* Returns CLI_OK if the server has responded, even with an error code. */
enum cli_exit cli_delete_records_send(struct cli *cli, struct cli_delete_records *deletion);
