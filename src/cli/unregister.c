// Checks that a broker is down, and sends UnregisterBroker.
// SPDX-License-Identifier: Apache-2.0
#include "cli/unregister.h"

#include "cli/client/error.h"
#include "cli/client/names.h"
#include "cli/client/topics.h"
#include "lib/wire/kafka_error.h"
#include "lib/wire/kafka_unregister_broker.h"

static size_t replica_count(const struct kafka_metadata_response *topics, int32_t broker)
{
    size_t count = 0;
    for (size_t t = 0; t < topics->topics_count; t++)
        for (size_t p = 0; p < topics->topics[t].partitions_count; p++) {
            const struct kafka_metadata_response_partition *one = &topics->topics[t].partitions[p];
            for (size_t r = 0; r < one->replica_nodes_count; r++)
                count += one->replica_nodes[r] == broker;
        }
    return count;
}

enum cli_exit cli_unregister_run(struct cli *cli)
{
    struct kafka_unregister_broker_request request = {0};
    struct kafka_unregister_broker_response response;
    struct kafka_metadata_response topics;
    enum cli_exit result = cli_names_parse(cli, cli->arguments[0], &request.broker_id);
    if (!result)
        result = cli_topics_fetch(cli, NULL, 0, &topics);
    if (result)
        return result;
    const char *name = cli_words(cli, "broker %s", cli_names_label(cli, request.broker_id));
    for (size_t i = 0; i < cli->cluster->node_count; i++)
        if (cli->cluster->nodes[i].id == request.broker_id)
            return cli_fail(cli, CLI_FAILED, "stop it first; leat cluster leave moves its replicas",
                            "%s is live, and would register again", name);
    size_t count = replica_count(&topics, request.broker_id);
    const char *what = count == 0 ? cli_words(cli, "unregister %s", name)
                                  : cli_words(cli, "unregister %s, which still has %zu replica%s",
                                              name, count, count == 1 ? "" : "s");
    if (!cli_proceed(cli, what, &result))
        return result;
    struct cli_cluster_call call = {.node = CLI_CLUSTER_ANY,
                                    .key = KAFKA_API_UNREGISTER_BROKER,
                                    .request = &request,
                                    .response = &response};
    result = cli_cluster_call(cli, &call);
    if (result)
        return result;
    if (response.error_code == KAFKA_BROKER_ID_NOT_REGISTERED)
        return cli_fail(cli, CLI_NOT_FOUND, NULL, "%s is not registered", name);
    if (response.error_code == KAFKA_UNKNOWN_SERVER_ERROR)
        return cli_fail(
            cli, CLI_FAILED,
            "try again in two minutes, in which a founded cluster restarts its controllers from "
            "new snapshots (docs/recovery.md)",
            "the active controller failed with an internal error, and %s is still registered",
            name);
    if (response.error_code)
        return cli_error_say(cli, name, response.error_code, response.error_message);
    cli_note(cli, "Unregistered %s.", name);
    return CLI_OK;
}
