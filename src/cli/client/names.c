// Fetches the nodes' names with DescribeLogDirs, and converts between names and ids.
// SPDX-License-Identifier: Apache-2.0
#include "cli/client/names.h"

#include <inttypes.h>

#include "lib/wire/kafka_describe_log_dirs.h"
#include "lib/wire/kafka_describe_quorum.h"

/* The result has no names if the server reports none. The cluster must be open. */
static const struct kafka_describe_log_dirs_response_result *fetch(struct cli *cli)
{
    if (cli->cluster->names)
        return cli->cluster->names;
    struct kafka_describe_log_dirs_request request;
    struct kafka_describe_log_dirs_response response;
    kafka_describe_log_dirs_request_init(&request);
    request.topics = cli_alloc(cli, 1, sizeof(*request.topics));
    request.wants_names = true;
    struct cli_cluster_call call = {.node = CLI_CLUSTER_ANY,
                                    .key = KAFKA_API_DESCRIBE_LOG_DIRS,
                                    .request = &request,
                                    .response = &response,
                                    .quiet = true};
    bool is_known = cli_cluster_call(cli, &call) == CLI_OK && response.results_count > 0;
    if (!is_known) {
        response.results = cli_alloc(cli, 1, sizeof(*response.results));
        kafka_describe_log_dirs_response_result_init(response.results);
    }
    cli->cluster->names = response.results;
    return cli->cluster->names;
}

struct slice cli_names_of(struct cli *cli, int32_t id)
{
    const struct kafka_describe_log_dirs_response_result *all = fetch(cli);
    for (size_t i = 0; i < all->node_names_count; i++)
        if (all->node_names[i].node_id == id)
            return all->node_names[i].name;
    return SLICE_NULL;
}

int32_t cli_names_controller(struct cli *cli)
{
    int32_t node = fetch(cli)->controller_node;
    if (node >= -1)
        return node;
    /* With KRaft, Metadata names only a broker that forwards requests to the controller. */
    if (!cli_cluster_supports(cli, KAFKA_API_DESCRIBE_QUORUM))
        return cli->cluster->controller;
    struct kafka_describe_quorum_request_partition partition = {0};
    struct kafka_describe_quorum_request_topic topic = {.topic_name =
                                                            SLICE_LITERAL("__cluster_metadata"),
                                                        .partitions = &partition,
                                                        .partitions_count = 1};
    struct kafka_describe_quorum_request request = {.topics = &topic, .topics_count = 1};
    struct kafka_describe_quorum_response response;
    struct cli_cluster_call call = {.node = CLI_CLUSTER_ANY,
                                    .key = KAFKA_API_DESCRIBE_QUORUM,
                                    .request = &request,
                                    .response = &response,
                                    .quiet = true};
    if (!cli_cluster_call(cli, &call) && !response.error_code && response.topics_count == 1 &&
        response.topics->partitions_count == 1 && !response.topics->partitions->error_code)
        return response.topics->partitions->leader_id;
    /* A single server is its own controller, also for a user who may not describe it. */
    return cli->cluster->node_count == 1 ? cli->cluster->controller : -1;
}

static enum cli_exit find(struct cli *cli, const char *name, int32_t *out)
{
    const struct kafka_describe_log_dirs_response_result *all = fetch(cli);
    const struct kafka_describe_log_dirs_response_node_name *found = NULL;
    for (size_t i = 0; i < all->node_names_count; i++) {
        const struct kafka_describe_log_dirs_response_node_name *each = &all->node_names[i];
        if (!slice_equal_text(each->name, name))
            continue;
        /* A node that lost its disk returns with its name and another id. */
        if (found)
            return cli_fail(cli, CLI_USAGE, "use one of the ids",
                            "the brokers %" PRId32 " and %" PRId32 " are both named '%s'",
                            found->node_id, each->node_id, name);
        found = each;
    }
    if (!found)
        return cli_fail(cli, CLI_USAGE, "leat cluster info lists the live brokers",
                        "'%s' is neither a broker id nor the name of a node", name);
    *out = found->node_id;
    return CLI_OK;
}

enum cli_exit cli_names_parse(struct cli *cli, const char *text, int32_t *out)
{
    int64_t id;
    if (!text_parse_i64(slice_text(text), &id)) {
        enum cli_exit result = cli_cluster_open(cli);
        return result ? result : find(cli, text, out);
    }
    if (id < 0 || id > INT32_MAX)
        return cli_fail(cli, CLI_USAGE, NULL, "invalid broker id '%s'", text);
    *out = (int32_t)id;
    return CLI_OK;
}

void cli_names_add(struct cli *cli, struct cli_doc *row, int32_t id)
{
    if (fetch(cli)->node_names_count == 0)
        return;
    /* Scripts may count the columns of text. */
    cli_doc_add_text(cli, row, "name", cli_names_of(cli, id))->hidden = !cli->out_is_terminal;
}

static void show(struct cli *cli, struct cli_doc *id)
{
    if (id->kind == CLI_DOC_NUMBER)
        id->text = cli_names_of(cli, (int32_t)id->number);
}

void cli_names_show(struct cli *cli, struct cli_doc *ids)
{
    if (!cli->out_is_terminal)
        return;
    show(cli, ids);
    for (struct cli_doc *each = ids->first; each; each = each->next)
        show(cli, each);
}

const char *cli_names_label(struct cli *cli, int32_t id)
{
    struct slice name = cli->out_is_terminal && cli->cluster ? cli_names_of(cli, id) : SLICE_NULL;
    return name.data ? cli_words(cli, "%" PRId32 " (%s)", id, cli_string(cli, name))
                     : cli_words(cli, "%" PRId32, id);
}
