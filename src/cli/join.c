// Chooses local topics, creates them in the cluster, and has the node copy their records.
// SPDX-License-Identifier: Apache-2.0
//
// For each topic, the command:
// 1. announces the topic to the node, so that the node does not serve the cluster's topic yet;
// 2. creates the topic through a controller, with its only replicas on that node;
// 3. commits the groups' offsets in the cluster, and requests the other replicas;
// 4. has the node copy the records.
// The node does all that for a stream, and lists no offsets for it, unless it runs 0.6.
// Each step is idempotent, so an interrupted command can be run again.
#include "cli/join.h"

#include <inttypes.h>

#include "cli/client/cluster.h"
#include "cli/client/error.h"
#include "cli/client/http.h"
#include "cli/join_offsets.h"
#include "cli/join_plan.h"
#include "cli/term/doc.h"
#include "lib/wire/kafka_alter_partition_reassignments.h"
#include "lib/wire/kafka_create_topics.h"
#include "lib/wire/kafka_error.h"

#define BAD_REPLICAS      38
#define POLL_MS           100
#define NAMED_MAX         10
#define REPLICAS_MAX      1000
#define CREATE_TIMEOUT_MS 60000
#define DISK_SPARE        (INT64_C(1) << 30)
#define PROBE_TOPIC       "leat-cluster-join" /* topic name that is only validated, never created */

struct joining {
    struct cli *cli;
    struct cli_http http;
    struct cli_join_plan plan;
    int64_t replicas; /* -1: the cluster's default replication factor */
    size_t joined;
    size_t failed;
};

/* --- the node --------------------------------------------------------------------------------- */

/* Sends a request to the node and stores the response body in *out. An error status is described in
 * *why or, if why is NULL, printed. */
static enum cli_exit node_request(struct joining *joining, const char *path, struct slice *out,
                                  const char **why)
{
    struct cli *cli = joining->cli;
    struct text body;
    bool is_eof = false;
    text_init(&body);
    enum cli_exit result = cli_http_post(&joining->http, path, SLICE_LITERAL(""));
    while (!result && !is_eof)
        result = cli_http_read(&joining->http, &body, &is_eof);
    cli_http_close(&joining->http);
    *out = slice_text(cli_string(cli, text_slice(&body)));
    text_deinit(&body);
    int status = joining->http.status;
    if (result || status == 200)
        return result;
    struct slice message = cli_http_json_member(cli, *out, "message");
    /* A server without the endpoint responds to a POST with 405. */
    bool is_standalone = status == 404 || status == 405;
    const char *words =
        message.data    ? cli_string(cli, message)
        : is_standalone ? "it is not a broker of a cluster (leat.cluster.member=broker)"
        : status == 401 && joining->http.authorization ? "it rejected the user name or password"
        : status == 401 ? "it requires a login (-X sasl.username=NAME -X sasl.password=PASSWORD)"
                        : cli_words(cli, "it responded with HTTP status %d", status);
    if (why) {
        *why = words;
        return CLI_FAILED;
    }
    /* If the server sent no message, words begins with "it", which is replaced by the server's
     * address. */
    return cli_fail(cli, status == 401 || status == 403 ? CLI_DENIED : CLI_FAILED, NULL,
                    "the server at %s:%s%s%s", joining->http.host, joining->http.port,
                    message.data ? ": " : "", message.data ? words : words + strlen("it"));
}

/* Requests one step for a topic. Topic names need no escaping in a URL. */
static enum cli_exit node_step(struct joining *joining, const char *what,
                               const struct cli_join_topic *topic, struct slice *out,
                               const char **why)
{
    const char *path = cli_words(joining->cli, "/api/v1/cluster/join/%s?topic=%s&replicas=%" PRId64,
                                 what, cli_string(joining->cli, topic->name), topic->replicas);
    return node_request(joining, path, out, why);
}

static enum cli_exit plan_fetch(struct joining *joining)
{
    struct slice json;
    enum cli_exit result = node_request(joining, "/api/v1/cluster/join", &json, NULL);
    if (!result && !cli_join_plan_read(joining->cli, json, &joining->plan))
        result =
            cli_fail(joining->cli, CLI_FAILED, NULL, "the server's response is not a valid plan");
    return result;
}

/* --- the plan --------------------------------------------------------------------------------- */

static bool is_wanted(const struct cli *cli, struct slice name)
{
    for (size_t i = 0; i < cli->argument_count; i++)
        if (slice_equal_text(name, cli->arguments[i]))
            return true;
    return cli->argument_count == 0;
}

/* Restricts the plan to the topics named in the arguments, if any. */
static enum cli_exit topics_choose(struct joining *joining)
{
    struct cli *cli = joining->cli;
    struct cli_join_plan *plan = &joining->plan;
    size_t count = 0;
    for (size_t i = 0; i < cli->argument_count; i++) {
        bool is_found = false;
        for (size_t t = 0; t < plan->topic_count; t++)
            is_found |= slice_equal_text(plan->topics[t].name, cli->arguments[i]);
        if (!is_found)
            return cli_fail(cli, CLI_NOT_FOUND, "leat cluster join --dry-run lists its topics",
                            "the node has no local topic %s", cli->arguments[i]);
    }
    for (size_t t = 0; t < plan->topic_count; t++)
        if (is_wanted(cli, plan->topics[t].name))
            plan->topics[count++] = plan->topics[t];
    plan->topic_count = count;
    return CLI_OK;
}

static void topic_request_init(struct joining *joining, const struct cli_join_topic *topic,
                               struct kafka_create_topics_request_topic *out)
{
    kafka_create_topics_request_topic_init(out);
    out->name = topic->name;
    out->configs = cli_alloc(joining->cli, topic->setting_count + 1, sizeof(*out->configs));
    out->configs_count = topic->setting_count;
    for (size_t i = 0; i < topic->setting_count; i++)
        out->configs[i] = (struct kafka_create_topics_request_config){
            .name = topic->settings[i].name, .value = topic->settings[i].value};
}

static enum cli_exit create(struct joining *joining, struct kafka_create_topics_request *request,
                            struct kafka_create_topics_response *response)
{
    request->timeout_ms = MIN(joining->cli->timeout_ms, CREATE_TIMEOUT_MS);
    struct cli_cluster_call call = {.node = CLI_CLUSTER_CONTROLLER,
                                    .key = KAFKA_API_CREATE_TOPICS,
                                    .request = request,
                                    .response = response};
    return cli_cluster_call(joining->cli, &call);
}

static const char *error_message(struct cli *cli, int16_t code, struct slice message)
{
    return message.size > 0 ? cli_string(cli, message) : cli_error_of(code)->what;
}

static void refuse(struct cli_join_topic *topic, const char *state, const char *why)
{
    topic->state = state;
    topic->why = why;
}

static int64_t replicas_of(const struct joining *joining,
                           const struct kafka_create_topics_response_topic *outcome)
{
    int64_t count = outcome->replication_factor > 0 ? outcome->replication_factor : 1;
    return MIN(count, (int64_t)joining->cli->cluster->node_count);
}

static void apply_validation(const struct joining *joining, struct cli_join_topic *topic,
                             const struct kafka_create_topics_response_topic *outcome)
{
    struct cli *cli = joining->cli;
    topic->replicas = replicas_of(joining, outcome);
    if (outcome->error_code == KAFKA_TOPIC_ALREADY_EXISTS)
        refuse(topic, "taken", "the cluster already has a topic with this name");
    else if (outcome->error_code == BAD_REPLICAS)
        refuse(topic, "refused", "there are fewer brokers than replicas: see --replicas");
    else if (outcome->error_code)
        refuse(topic, "refused", error_message(cli, outcome->error_code, outcome->error_message));
}

/* Checks with a validate-only CreateTopics request whether the controllers accept the topics. */
static enum cli_exit topics_validate(struct joining *joining)
{
    struct cli *cli = joining->cli;
    struct cli_join_plan *plan = &joining->plan;
    struct kafka_create_topics_request request;
    struct kafka_create_topics_response response;
    bool has_begun = false; /* an earlier run already created a topic */
    kafka_create_topics_request_init(&request);
    request.validate_only = true;
    request.topics = cli_alloc(cli, plan->topic_count + 1, sizeof(*request.topics));
    for (size_t i = 0; i < plan->topic_count; i++) {
        struct cli_join_topic *topic = &plan->topics[i];
        topic->state = "joins";
        topic->replicas = MAX(joining->replicas, 1);
        if (topic->stay_reason.size > 0)
            refuse(topic, "stays", cli_string(cli, topic->stay_reason));
        else if (topic->is_taken)
            refuse(topic, "taken", "the cluster already has a topic with this name");
        else if (topic->bytes > plan->free_bytes - DISK_SPARE && plan->free_bytes > 0)
            refuse(topic, "refused", "not enough disk space for a copy of the topic");
        if (topic->is_stream) {
            topic->left_out_count = 0; /* these settings are its configuration */
            continue;
        }
        has_begun |= !topic->why && topic->exists && joining->replicas < 0;
        if (topic->why || topic->exists)
            continue;
        struct kafka_create_topics_request_topic *wanted = &request.topics[request.topics_count++];
        topic_request_init(joining, topic, wanted);
        wanted->num_partitions = (int32_t)topic->partitions;
        wanted->replication_factor = (int16_t)joining->replicas;
    }
    if (request.topics_count == 0 && !has_begun)
        return CLI_OK;
    if (has_begun) {
        struct kafka_create_topics_request_topic *wanted = &request.topics[request.topics_count++];
        kafka_create_topics_request_topic_init(wanted);
        wanted->name = slice_text(PROBE_TOPIC);
        wanted->num_partitions = 1;
        wanted->replication_factor = -1;
    }
    enum cli_exit result = create(joining, &request, &response);
    for (size_t a = 0; !result && a < response.topics_count; a++) {
        const struct kafka_create_topics_response_topic *outcome = &response.topics[a];
        for (size_t i = 0; i < plan->topic_count; i++)
            if (slice_equal(plan->topics[i].name, outcome->name))
                apply_validation(joining, &plan->topics[i], outcome);
            else if (slice_equal_text(outcome->name, PROBE_TOPIC) && plan->topics[i].exists &&
                     !plan->topics[i].is_stream)
                plan->topics[i].replicas = replicas_of(joining, outcome);
    }
    return result;
}

/* --- one topic -------------------------------------------------------------------------------- */

static bool create_here(struct joining *joining, struct cli_join_topic *topic)
{
    struct cli *cli = joining->cli;
    struct kafka_create_topics_request request;
    struct kafka_create_topics_response response;
    struct kafka_create_topics_request_topic wanted;
    size_t count = (size_t)topic->partitions;
    int32_t *node = cli_alloc(cli, 1, sizeof(*node));
    *node = (int32_t)joining->plan.node;
    kafka_create_topics_request_init(&request);
    request.topics = &wanted;
    request.topics_count = 1;
    topic_request_init(joining, topic, &wanted);
    wanted.num_partitions = -1;
    wanted.replication_factor = -1;
    wanted.assignments = cli_alloc(cli, count, sizeof(*wanted.assignments));
    wanted.assignments_count = count;
    for (size_t i = 0; i < count; i++)
        wanted.assignments[i] = (struct kafka_create_topics_request_assignment){
            .partition_index = (int32_t)i, .broker_ids = node, .broker_ids_count = 1};
    if (create(joining, &request, &response) || response.topics_count != 1) {
        topic->why = "no controller responded";
        return false;
    }
    if (response.topics[0].error_code)
        topic->why =
            error_message(cli, response.topics[0].error_code, response.topics[0].error_message);
    return !response.topics[0].error_code;
}

/* Makes the node the leader and assigns the other replicas round-robin. */
static void replicas_choose(const struct joining *joining, int64_t partition, int64_t count,
                            struct kafka_alter_partition_reassignments_request_partition *out)
{
    struct cli *cli = joining->cli;
    const struct cli_cluster *cluster = cli->cluster;
    out->partition_index = (int32_t)partition;
    out->replicas = cli_alloc(cli, (size_t)count, sizeof(*out->replicas));
    out->replicas[out->replicas_count++] = (int32_t)joining->plan.node;
    for (size_t i = 0; i < cluster->node_count && (int64_t)out->replicas_count < count; i++) {
        int32_t id = cluster->nodes[((size_t)partition + i) % cluster->node_count].id;
        if (id != joining->plan.node)
            out->replicas[out->replicas_count++] = id;
    }
}

static bool assign_replicas(struct joining *joining, struct cli_join_topic *topic)
{
    struct cli *cli = joining->cli;
    struct kafka_alter_partition_reassignments_request request;
    struct kafka_alter_partition_reassignments_response response;
    struct kafka_alter_partition_reassignments_request_topic wanted = {.name = topic->name};
    if (topic->replicas <= 1)
        return true;
    kafka_alter_partition_reassignments_request_init(&request);
    request.topics = &wanted;
    request.topics_count = 1;
    wanted.partitions_count = (size_t)topic->partitions;
    wanted.partitions = cli_alloc(cli, wanted.partitions_count, sizeof(*wanted.partitions));
    for (size_t i = 0; i < wanted.partitions_count; i++)
        replicas_choose(joining, (int64_t)i, topic->replicas, &wanted.partitions[i]);
    struct cli_cluster_call call = {.node = CLI_CLUSTER_CONTROLLER,
                                    .key = KAFKA_API_ALTER_PARTITION_REASSIGNMENTS,
                                    .request = &request,
                                    .response = &response};
    if (cli_cluster_call(cli, &call)) {
        topic->why = "no controller responded";
        return false;
    }
    if (response.error_code)
        topic->why = error_message(cli, response.error_code, response.error_message);
    for (size_t t = 0; t < response.responses_count; t++)
        for (size_t p = 0; p < response.responses[t].partitions_count; p++)
            if (response.responses[t].partitions[p].error_code)
                topic->why = error_message(cli, response.responses[t].partitions[p].error_code,
                                           response.responses[t].partitions[p].error_message);
    return !topic->why;
}

/* Polls until all records are copied. The timeout applies only while the node is not copying. */
static bool move(struct joining *joining, struct cli_join_topic *topic)
{
    struct cli *cli = joining->cli;
    int64_t until_ms = cli_conn_now_ms() + cli->timeout_ms;
    struct slice json;
    while (!node_step(joining, topic->is_stream ? "stream" : "move", topic, &json, &topic->why)) {
        struct slice state = cli_http_json_member(cli, json, "state");
        if (slice_equal_text(state, "moved"))
            return true;
        if (slice_equal_text(state, "copies"))
            until_ms = cli_conn_now_ms() + cli->timeout_ms;
        if (cli_conn_now_ms() >= until_ms) {
            topic->why = cli_string(cli, cli_http_json_member(cli, json, "why"));
            return false;
        }
        cli_pause(POLL_MS);
    }
    return false;
}

static void join(struct joining *joining, struct cli_join_topic *topic)
{
    struct slice json;
    bool is_fine = topic->is_stream ? move(joining, topic) &&
                                          cli_join_offsets(joining->cli, &joining->plan, topic)
                                    : !node_step(joining, "announce", topic, &json, &topic->why) &&
                                          (topic->exists || create_here(joining, topic)) &&
                                          cli_join_offsets(joining->cli, &joining->plan, topic) &&
                                          assign_replicas(joining, topic) && move(joining, topic);
    topic->state = is_fine ? "joined" : "failed";
    joining->joined += is_fine;
    joining->failed += !is_fine;
    if (is_fine)
        cli_note(joining->cli, "Topic %s joined the cluster.",
                 cli_string(joining->cli, topic->name));
}

/* --- the command ------------------------------------------------------------------------------ */

static enum cli_exit print(const struct joining *joining)
{
    struct cli *cli = joining->cli;
    struct cli_doc *list = cli_doc_list(cli);
    list->no_rows = "The node has no local topics.";
    for (size_t i = 0; i < joining->plan.topic_count; i++) {
        const struct cli_join_topic *topic = &joining->plan.topics[i];
        struct cli_doc *row = cli_doc_row(cli, list);
        const char *left_out = "";
        for (size_t s = 0; s < topic->left_out_count; s++)
            left_out = cli_words(cli, "%s%s%s", left_out, s > 0 ? "," : "",
                                 cli_string(cli, topic->left_out[s].name));
        cli_doc_add_text(cli, row, "topic", topic->name);
        cli_doc_add(cli, row, "partitions", CLI_DOC_NUMBER, topic->partitions);
        cli_doc_add(cli, row, "replicas", CLI_DOC_NUMBER, topic->replicas);
        cli_doc_add(cli, row, "records", CLI_DOC_NUMBER, topic->records);
        cli_doc_add(cli, row, "size_bytes", CLI_DOC_BYTES, topic->bytes);
        cli_doc_add_text(cli, row, "state", slice_text(topic->state));
        cli_doc_add_text(cli, row, "why", slice_text(topic->why));
        cli_doc_add_text(cli, row, "left_out", slice_text(left_out))->wide = true;
    }
    return cli_doc_print(cli, list);
}

static enum cli_exit replicas_parse(struct joining *joining)
{
    const char *text = cli_flags_text(&joining->cli->flags, CLI_FLAG_REPLICAS, NULL);
    joining->replicas = -1;
    if (text && (!text_parse_i64(slice_text(text), &joining->replicas) || joining->replicas < 1 ||
                 joining->replicas > REPLICAS_MAX))
        return cli_fail(joining->cli, CLI_USAGE, "use a number of at least 1",
                        "invalid number of replicas '%s'", text);
    return CLI_OK;
}

/* Checks that the node belongs to the same cluster as the bootstrap server. */
static enum cli_exit node_find(struct joining *joining)
{
    struct cli *cli = joining->cli;
    bool needs_kafka = joining->plan.offset_count > 0;
    for (size_t i = 0; i < joining->plan.topic_count; i++)
        needs_kafka |= !joining->plan.topics[i].is_stream;
    if (!needs_kafka && joining->plan.topic_count > 0)
        return CLI_OK; /* a cluster for NATS alone has no Kafka listener */
    enum cli_exit result = cli_cluster_open(cli);
    for (size_t i = 0; !result && i < cli->cluster->node_count; i++)
        if (cli->cluster->nodes[i].id == joining->plan.node)
            return CLI_OK;
    if (result)
        return result;
    return cli_fail(cli, CLI_FAILED,
                    "-b must be a server of the cluster, and --http the joining node",
                    "broker %" PRId64 " is not a live broker according to %s", joining->plan.node,
                    cli->cluster->bootstrap_name);
}

/* The operator must learn of the loss while the node can still return to being a single server. */
static enum cli_exit mqtt_check(struct cli *cli, const struct cli_join_plan *plan)
{
    const char *what =
        plan->mqtt_error.size > 0
            ? cli_words(cli, "it cannot be read: %s", cli_string(cli, plan->mqtt_error))
            : cli_words(cli,
                        "retained messages: %" PRId64 ", queued messages: %" PRId64
                        ", subscriptions: %" PRId64,
                        plan->mqtt_retained, plan->mqtt_queued, plan->mqtt_subscriptions);
    if (plan->mqtt_error.size == 0 && plan->mqtt_retained == 0 && plan->mqtt_queued == 0 &&
        plan->mqtt_subscriptions == 0)
        return CLI_OK;
    if (!cli_flags_has(&cli->flags, CLI_FLAG_WITHOUT_MQTT) &&
        !cli_flags_has(&cli->flags, CLI_FLAG_DRY_RUN))
        return cli_fail(
            cli, CLI_FAILED,
            "save it as docs/cluster.md describes, or give it up; then add "
            "--without-mqtt",
            "the node's MQTT state cannot move into the cluster, and would be lost (%s)", what);
    cli_note(cli, "The node's MQTT state does not move into the cluster (%s).", what);
    return CLI_OK;
}

/* A share group without a position begins at the end of its topics by default. */
static enum cli_exit share_groups_check(struct cli *cli, const struct cli_join_plan *plan)
{
    const char *names = "";
    if (plan->share_group_count == 0 || plan->topic_count == 0)
        return CLI_OK;
    for (size_t i = 0; i < MIN(plan->share_group_count, (size_t)NAMED_MAX); i++)
        names = cli_words(cli, "%s%s%s", names, i > 0 ? ", " : "",
                          cli_string(cli, plan->share_groups[i].name));
    if (plan->share_group_count > NAMED_MAX)
        names = cli_words(cli, "%s and %zu more", names, plan->share_group_count - NAMED_MAX);
    if (!cli_flags_has(&cli->flags, CLI_FLAG_WITHOUT_SHARE_GROUPS) &&
        !cli_flags_has(&cli->flags, CLI_FLAG_DRY_RUN))
        return cli_fail(cli, CLI_FAILED,
                        "let them finish their records at the standalone server, or give those "
                        "up; then add --without-share-groups",
                        "the positions of these share groups cannot move into the cluster: %s",
                        names);
    cli_note(cli, "These share groups start over in the cluster: %s.", names);
    return CLI_OK;
}

/* Once their topics have moved, the queries cannot continue on a standalone server either. */
static enum cli_exit queries_check(struct cli *cli, const struct cli_join_plan *plan)
{
    if (!plan->has_queries || plan->topic_count == 0)
        return CLI_OK;
    if (!cli_flags_has(&cli->flags, CLI_FLAG_WITHOUT_QUERIES) &&
        !cli_flags_has(&cli->flags, CLI_FLAG_DRY_RUN))
        return cli_fail(cli, CLI_FAILED,
                        "save the statements in sys.queries and sys.sources at the standalone "
                        "server, to run them in the cluster; then add --without-queries",
                        "the node's views, sinks and sources cannot move into the cluster");
    cli_note(cli, "The node's views, sinks and sources do not move into the cluster.");
    return CLI_OK;
}

enum cli_exit cli_join_run(struct cli *cli)
{
    struct joining joining = {.cli = cli};
    size_t count = 0;
    enum cli_exit result = replicas_parse(&joining);
    if (!result)
        result = cli_http_init(cli, &joining.http);
    if (!result)
        result = plan_fetch(&joining);
    if (!result)
        result = mqtt_check(cli, &joining.plan);
    if (!result)
        result = share_groups_check(cli, &joining.plan);
    if (!result)
        result = queries_check(cli, &joining.plan);
    if (!result)
        result = node_find(&joining);
    if (!result)
        result = topics_choose(&joining);
    if (!result)
        result = topics_validate(&joining);
    if (result)
        return result;
    for (size_t i = 0; i < joining.plan.topic_count; i++)
        count += !joining.plan.topics[i].why;
    if (cli_flags_has(&cli->flags, CLI_FLAG_DRY_RUN)) {
        result = print(&joining);
        cli_note(cli, "Nothing was changed (--dry-run).");
        return result;
    }
    if (count > 0 &&
        !cli_confirm(cli,
                     cli_words(cli, "move %zu local topic%s of broker %" PRId64 " into the cluster",
                               count, count == 1 ? "" : "s", joining.plan.node)))
        return CLI_USAGE;
    for (size_t i = 0; i < joining.plan.topic_count; i++) {
        joining.failed +=
            joining.plan.topics[i].why && joining.plan.topics[i].stay_reason.size == 0;
        if (!joining.plan.topics[i].why)
            join(&joining, &joining.plan.topics[i]);
    }
    result = print(&joining);
    if (result || joining.failed == 0)
        return result;
    return joining.joined > 0 ? CLI_PARTIAL : CLI_FAILED;
}
