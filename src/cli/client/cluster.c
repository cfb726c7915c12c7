// Bootstrap, nodes, coordinators.
// SPDX-License-Identifier: Apache-2.0
#include "cli/client/cluster.h"

#include "cli/client/error.h"
#include "cli/client/sasl.h"
#include "cli/client/tls.h"
#include "lib/wire/kafka_error.h"
#include "lib/wire/kafka_find_coordinator.h"
#include "lib/wire/kafka_sasl_handshake.h"

static const char unreachable_fix[] =
    "start a server (leatd), or specify another one with -b HOST:PORT or LEAT_BOOTSTRAP";

/* Returns true if a SASL handshake shows that the listener has no authentication. */
static bool is_without_logins(struct cli *cli, const struct cli_cluster *cluster)
{
    struct kafka_sasl_handshake_request request = {.mechanism = SLICE_LITERAL("PLAIN")};
    struct kafka_sasl_handshake_response response;
    struct cli_ask_call call = {.key = KAFKA_API_SASL_HANDSHAKE,
                                .request = &request,
                                .response = &response,
                                .arena = &cli->arena};
    struct cli_ask_address address;
    struct cli_ask *ask = NULL;
    struct diag diag = {""};
    if (!cli_ask_parse_address(slice_text(cluster->bootstrap_name), "9092", &cli->arena, &address))
        return false;
    address.tls = cluster->tls;
    address.sasl = NULL;
    bool has_answered = cli_ask_open(&address, cli->timeout_ms, &ask, &diag) == ERR_OK &&
                        cli_ask_call(ask, &call, &diag) == ERR_OK;
    cli_ask_close(ask);
    return has_answered && response.error_code == KAFKA_ILLEGAL_SASL_STATE;
}

/* A SASL listener closes the connection at the first request other than ApiVersions, and so does a
 * node that has no metadata yet. */
static const char *closed_fix(struct cli *cli, const struct cli_cluster *cluster)
{
    return cluster->sasl || is_without_logins(cli, cluster)
               ? "the node may be waiting for its cluster: leat doctor --http HOST:PORT shows why"
               : "the listener may require a login: set -X security.protocol=sasl_plaintext (or "
                 "sasl_ssl), sasl.mechanism, sasl.username and sasl.password";
}

static enum cli_exit learn(struct cli *cli, struct cli_cluster *cluster)
{
    /* No topics: the servers alone are asked for. */
    struct kafka_metadata_request request;
    struct kafka_metadata_response response;
    kafka_metadata_request_init(&request);
    request.topics = cli_alloc(cli, 1, sizeof(*request.topics));
    request.allow_auto_topic_creation = false;
    struct cli_ask_call call = {.key = KAFKA_API_METADATA,
                                .request = &request,
                                .response = &response,
                                .arena = &cli->arena};
    struct diag diag = {""};
    enum err err = cli_ask_call(cluster->bootstrap, &call, &diag);
    const char *fix = err == ERR_CLOSED ? closed_fix(cli, cluster) : NULL;
    if (err)
        return cli_fail(cli, CLI_UNREACHABLE, fix, "%s: %s", cluster->bootstrap_name, diag.text);
    cluster->id = response.cluster_id;
    cluster->controller = response.controller_id;
    /* A response without a controller lists only fenced brokers. */
    cluster->node_count = response.controller_id < 0 ? 0 : response.brokers_count;
    cluster->nodes = cli_alloc(cli, MAX(cluster->node_count, 1), sizeof(*cluster->nodes));
    for (size_t i = 0; i < cluster->node_count; i++) {
        const struct kafka_metadata_response_broker *broker = &response.brokers[i];
        cluster->nodes[i] = (struct cli_cluster_node){.id = broker->node_id,
                                                      .host = broker->host,
                                                      .port = broker->port,
                                                      .rack = broker->rack};
    }
    return CLI_OK;
}

/* Connects to the first bootstrap server that answers. */
static enum cli_exit reach(struct cli *cli, struct cli_cluster *cluster)
{
    struct slice rest = slice_text(cli->bootstrap);
    struct diag diag = {""};
    enum err err = ERR_OK;
    enum cli_exit result = cli_sasl_open(cli, &cluster->sasl);
    if (!result)
        result = cli_tls_open(cli, &cluster->tls);
    if (result)
        return result;
    while (!cluster->bootstrap && rest.size > 0) {
        struct slice one = cli_ask_next_address(&rest);
        struct cli_ask_address address;
        cluster->bootstrap_name = cli_string(cli, one);
        if (!cli_ask_parse_address(one, "9092", &cli->arena, &address))
            return cli_fail(cli, CLI_USAGE, "use the form HOST:PORT, such as -b 127.0.0.1:9092",
                            "invalid address '%s'", cluster->bootstrap_name);
        address.tls = cluster->tls;
        address.sasl = cluster->sasl;
        err = cli_ask_open(&address, cli->timeout_ms, &cluster->bootstrap, &diag);
        if (err)
            cluster->bootstrap = NULL;
    }
    if (!cluster->bootstrap && err == ERR_ACCESS)
        return cli_fail(cli, CLI_DENIED,
                        "check the settings sasl.mechanism, sasl.username and sasl.password",
                        "cannot authenticate to %s: %s", cluster->bootstrap_name, diag.text);
    if (!cluster->bootstrap)
        return cli_fail(cli, CLI_UNREACHABLE, err == ERR_CLOSED ? NULL : unreachable_fix,
                        "cannot reach %s: %s", cli->bootstrap, diag.text);
    return CLI_OK;
}

enum cli_exit cli_cluster_open(struct cli *cli)
{
    if (cli->cluster)
        return CLI_OK;
    cli->cluster = cli_alloc(cli, 1, sizeof(*cli->cluster));
    enum cli_exit result = reach(cli, cli->cluster);
    if (!result)
        result = learn(cli, cli->cluster);
    if (result)
        cli_cluster_close(cli);
    return result;
}

void cli_cluster_close(struct cli *cli)
{
    struct cli_cluster *cluster = cli->cluster;
    if (!cluster)
        return;
    for (size_t i = 0; i < cluster->node_count; i++)
        cli_ask_close(cluster->nodes[i].ask);
    cli_ask_close(cluster->bootstrap);
    cli_tls_close(cluster->tls);
    cli->cluster = NULL;
}

/* A server responds in order, so a request that has timed out would hold up all later ones. */
static void abandon(struct cli_cluster *cluster, const struct cli_ask *ask)
{
    cluster->is_blocked |= ask == cluster->bootstrap;
    for (size_t i = 0; i < cluster->node_count; i++)
        if (cluster->nodes[i].ask == ask) {
            cli_ask_close(cluster->nodes[i].ask);
            cluster->nodes[i].ask = NULL;
        }
}

static enum cli_exit bootstrap_of(struct cli *cli, bool quiet, struct cli_ask **out)
{
    struct cli_cluster *cluster = cli->cluster;
    struct cli_ask_address address;
    struct diag diag = {""};
    *out = cluster->bootstrap;
    if (!cluster->is_blocked ||
        !cli_ask_parse_address(slice_text(cluster->bootstrap_name), "9092", &cli->arena, &address))
        return CLI_OK;
    address.tls = cluster->tls;
    address.sasl = cluster->sasl;
    if (cli_ask_open(&address, cli->timeout_ms, out, &diag))
        return quiet ? CLI_UNREACHABLE
                     : cli_fail(cli, CLI_UNREACHABLE, "try again, or raise --timeout",
                                "cannot reach %s: %s", cluster->bootstrap_name, diag.text);
    cli_ask_close(cluster->bootstrap);
    cluster->bootstrap = *out;
    cluster->is_blocked = false;
    return CLI_OK;
}

static enum cli_exit node_of(struct cli *cli, int32_t id, bool quiet, struct cli_ask **out)
{
    struct cli_cluster *cluster = cli->cluster;
    if (id == CLI_CLUSTER_CONTROLLER)
        id = cluster->controller;
    if (id < 0 || cluster->node_count <= 1)
        return bootstrap_of(cli, quiet, out);
    for (size_t i = 0; i < cluster->node_count; i++) {
        struct cli_cluster_node *node = &cluster->nodes[i];
        if (node->id != id)
            continue;
        struct diag diag = {""};
        struct cli_ask_address address = {.host = cli_string(cli, node->host),
                                          .port = cli_words(cli, "%d", node->port),
                                          .tls = cluster->tls,
                                          .sasl = cluster->sasl};
        if (!node->ask && cli_ask_open(&address, cli->timeout_ms, &node->ask, &diag)) {
            node->ask = NULL;
            if (quiet)
                return CLI_UNREACHABLE;
            return cli_fail(cli, CLI_UNREACHABLE, "leat doctor checks the advertised addresses",
                            "cannot reach broker %d at %s:%s: %s", id, address.host, address.port,
                            diag.text);
        }
        *out = node->ask;
        return CLI_OK;
    }
    return bootstrap_of(cli, quiet, out);
}

enum cli_exit cli_cluster_call(struct cli *cli, const struct cli_cluster_call *call)
{
    struct cli_ask *ask;
    enum cli_exit result = cli_cluster_open(cli);
    if (!result)
        result = node_of(cli, call->node, call->quiet, &ask);
    if (result)
        return result;
    struct cli_ask_call question = {.key = call->key,
                                    .version_max = call->version_max,
                                    .request = call->request,
                                    .response = call->response,
                                    .arena = &cli->arena};
    struct diag diag = {""};
    enum err err = cli_ask_call(ask, &question, &diag);
    if (!err)
        return CLI_OK;
    if (err == ERR_TIMEOUT)
        abandon(cli->cluster, ask);
    result = err == ERR_UNSUPPORTED ? CLI_FAILED : CLI_UNREACHABLE;
    if (call->quiet)
        return result;
    const char *fix = err == ERR_UNSUPPORTED ? "the server is too old, or lacks this feature"
                                             : "try again, or raise --timeout";
    return cli_fail(cli, result, fix, "%s: %s", cli->cluster->bootstrap_name, diag.text);
}

bool cli_cluster_supports(struct cli *cli, int16_t key)
{
    return cli->cluster && cli_ask_version(cli->cluster->bootstrap, key) >= 0;
}

enum cli_exit cli_cluster_coordinator(struct cli *cli, struct slice key, int8_t key_type,
                                      int32_t *out_node)
{
    struct kafka_find_coordinator_request request;
    struct kafka_find_coordinator_response response;
    kafka_find_coordinator_request_init(&request);
    request.key = key;
    request.key_type = key_type;
    request.coordinator_keys = &key;
    request.coordinator_keys_count = 1;
    struct cli_cluster_call call = {.node = CLI_CLUSTER_ANY,
                                    .key = KAFKA_API_FIND_COORDINATOR,
                                    .request = &request,
                                    .response = &response};
    enum cli_exit result = cli_cluster_call(cli, &call);
    if (result)
        return result;
    int16_t code = response.error_code;
    struct slice message = response.error_message;
    *out_node = response.node_id;
    if (response.coordinators_count > 0) {
        code = response.coordinators[0].error_code;
        message = response.coordinators[0].error_message;
        *out_node = response.coordinators[0].node_id;
    }
    return code ? cli_error_say(cli, cli_string(cli, key), code, message) : CLI_OK;
}
