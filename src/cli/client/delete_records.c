// Sends DeleteRecords for one partition.
// SPDX-License-Identifier: Apache-2.0
#include "cli/client/delete_records.h"

#include "lib/wire/kafka_error.h"

enum cli_exit cli_delete_records_send(struct cli *cli, struct cli_delete_records *deletion)
{
    struct kafka_delete_records_request_topic topic = {
        .name = deletion->topic, .partitions = &deletion->partition, .partitions_count = 1};
    struct kafka_delete_records_request request = {
        .topics = &topic, .topics_count = 1, .timeout_ms = deletion->timeout_ms};
    struct kafka_delete_records_response response;
    struct cli_cluster_call call = {.node = deletion->node,
                                    .key = KAFKA_API_DELETE_RECORDS,
                                    .request = &request,
                                    .response = &response};
    enum cli_exit result = cli_cluster_call(cli, &call);
    if (result)
        return result;
    deletion->name = cli_words(cli, "%s partition %d", cli_string(cli, deletion->topic),
                               deletion->partition.partition_index);
    deletion->code = KAFKA_UNKNOWN_SERVER_ERROR;
    if (response.topics_count > 0 && response.topics[0].partitions_count > 0) {
        deletion->code = response.topics[0].partitions[0].error_code;
        deletion->start = response.topics[0].partitions[0].low_watermark;
    }
    return CLI_OK;
}
