// leat cluster status: out-of-sync replicas and leaderless partitions, with the reasons.
// SPDX-License-Identifier: Apache-2.0
#include "cli/replicas.h"

#include <inttypes.h>

#include "cli/client/lookup.h"
#include "cli/client/names.h"
#include "cli/client/topics.h"
#include "cli/term/doc.h"
#include "lib/base/text.h"
#include "lib/wire/kafka_describe_cluster.h"
#include "lib/wire/kafka_describe_configs.h"
#include "lib/wire/kafka_describe_log_dirs.h"
#include "lib/wire/kafka_error.h"

#define RESOURCE_TOPIC 2
#define FENCED_VERSION 2   /* the first DescribeCluster version with fenced brokers */
#define TIERED_STORAGE 109 /* OFFSET_MOVED_TO_TIERED_STORAGE */

/* The values of stop_verdict. Java brokers and standalone servers give none. */
enum verdict {
    VERDICT_DENIED = -2, /* the user may not describe the cluster */
    VERDICT_SILENT,      /* the broker has not responded */
    VERDICT_NONE,
    VERDICT_SAFE,
    VERDICT_REPLICAS,
    VERDICT_VOTER,
    VERDICT_NO_QUORUM,
};

/* A broker's report about itself. */
struct report {
    int verdict;
    bool has_hidden; /* it has replicas outside the user's account */
};

/* The state of a replica, as reported by its broker. */
struct lag {
    int64_t records;   /* number of records it lacks; -1 if unknown */
    int64_t behind_ms; /* time since it was last caught up; -1 if unknown */
    int16_t error;     /* error code with which the leader rejects its fetches */
    bool is_damaged;
};

struct entry {
    const struct kafka_metadata_response_topic *topic;
    const struct kafka_metadata_response_partition *partition;
    int64_t in_sync_min;
    bool is_tiered;   /* set only in the entry of a topic's first partition */
    struct lag *lags; /* one per replica, in replica order */
};

struct status {
    struct cli *cli;
    struct kafka_metadata_response topics;
    struct entry *entries;
    size_t count;
    struct cli_lookup lookup;
    struct report *reports; /* in the order of the cluster's nodes */
    bool has_hidden;
    bool is_denied;
    struct cli_replicas_voters voters;
    struct cli_cluster_node *down;
    size_t down_count;
};

static bool contains(const int32_t *ids, size_t count, int32_t id)
{
    for (size_t i = 0; i < count; i++)
        if (ids[i] == id)
            return true;
    return false;
}

static bool is_in_sync(const struct entry *entry, int32_t broker)
{
    return contains(entry->partition->isr_nodes, entry->partition->isr_nodes_count, broker);
}

static bool is_live(const struct status *status, int32_t broker)
{
    for (size_t i = 0; i < status->cli->cluster->node_count; i++)
        if (status->cli->cluster->nodes[i].id == broker)
            return true;
    return false;
}

/* --- requests --------------------------------------------------------------------------------- */

static void entries_fill(struct status *status)
{
    struct cli *cli = status->cli;
    size_t count = 0;
    for (size_t t = 0; t < status->topics.topics_count; t++)
        count += status->topics.topics[t].partitions_count;
    status->entries = cli_alloc(cli, MAX(count, 1), sizeof(*status->entries));
    for (size_t t = 0; t < status->topics.topics_count; t++) {
        const struct kafka_metadata_response_topic *topic = &status->topics.topics[t];
        for (size_t p = 0; p < topic->partitions_count; p++) {
            struct entry *entry = &status->entries[status->count];
            size_t replicas = topic->partitions[p].replica_nodes_count;
            *entry = (struct entry){.topic = topic,
                                    .partition = &topic->partitions[p],
                                    .in_sync_min = 1,
                                    .lags = cli_alloc(cli, MAX(replicas, 1), sizeof(struct lag))};
            for (size_t r = 0; r < replicas; r++)
                entry->lags[r] = (struct lag){.records = -1, .behind_ms = -1};
            cli_lookup_put(&status->lookup, topic->name, topic->partitions[p].partition_index,
                           status->count++);
        }
    }
}

/* at is the index of the topic's first partition in the status. */
static void setting_take(struct status *status, size_t at, struct slice name, struct slice text)
{
    int64_t value;
    if (slice_equal_text(name, "remote.storage.enable"))
        (void)!text_parse_bool(text, &status->entries[at].is_tiered);
    if (!slice_equal_text(name, "min.insync.replicas") || !text_parse_i64(text, &value))
        return;
    for (size_t i = 0; i < status->entries[at].topic->partitions_count; i++)
        status->entries[at + i].in_sync_min = value;
}

/* min.insync.replicas is taken as 1 if a server does not report it. */
static void settings_fetch(struct status *status)
{
    struct slice keys[] = {SLICE_LITERAL("min.insync.replicas"),
                           SLICE_LITERAL("remote.storage.enable")};
    struct kafka_describe_configs_request request;
    struct kafka_describe_configs_response response;
    size_t count = status->topics.topics_count;
    kafka_describe_configs_request_init(&request);
    request.resources = cli_alloc(status->cli, MAX(count, 1), sizeof(*request.resources));
    request.resources_count = count;
    for (size_t t = 0; t < count; t++)
        request.resources[t] = (struct kafka_describe_configs_request_resource){
            .resource_type = RESOURCE_TOPIC,
            .resource_name = status->topics.topics[t].name,
            .configuration_keys = keys,
            .configuration_keys_count = COUNT_OF(keys)};
    struct cli_cluster_call call = {.node = CLI_CLUSTER_ANY,
                                    .key = KAFKA_API_DESCRIBE_CONFIGS,
                                    .request = &request,
                                    .response = &response,
                                    .quiet = true};
    if (count == 0 || cli_cluster_call(status->cli, &call))
        return;
    for (size_t r = 0; r < response.results_count; r++) {
        const struct kafka_describe_configs_response_result *found = &response.results[r];
        size_t at;
        if (!cli_lookup_find(&status->lookup, found->resource_name, 0, &at))
            continue;
        for (size_t i = 0; i < found->configs_count; i++)
            setting_take(status, at, found->configs[i].name, found->configs[i].value);
    }
}

static void lag_take(struct status *status, int32_t broker, struct slice topic,
                     const struct kafka_describe_log_dirs_response_partition *found)
{
    size_t at;
    if (found->is_future_key ||
        !cli_lookup_find(&status->lookup, topic, found->partition_index, &at))
        return;
    const struct entry *entry = &status->entries[at];
    for (size_t r = 0; r < entry->partition->replica_nodes_count; r++)
        if (entry->partition->replica_nodes[r] == broker)
            entry->lags[r] = (struct lag){found->offset_lag, found->behind_ms, found->fetch_error,
                                          found->damage_next > found->damage_first};
}

static bool log_dirs_fetch(struct cli *cli, int32_t broker,
                           struct kafka_describe_log_dirs_response *out)
{
    struct kafka_describe_log_dirs_request request;
    kafka_describe_log_dirs_request_init(&request);
    struct cli_cluster_call call = {.node = broker,
                                    .key = KAFKA_API_DESCRIBE_LOG_DIRS,
                                    .request = &request,
                                    .response = out,
                                    .quiet = true};
    return cli_cluster_call(cli, &call) == CLI_OK;
}

bool cli_replicas_has_hidden(struct cli *cli, int32_t broker)
{
    struct kafka_describe_log_dirs_response response;
    return log_dirs_fetch(cli, broker, &response) && response.results_count > 0 &&
           response.results[0].has_hidden;
}

struct cli_replicas_voters cli_replicas_voters_fetch(struct cli *cli)
{
    struct kafka_describe_log_dirs_request request;
    struct kafka_describe_log_dirs_response response;
    kafka_describe_log_dirs_request_init(&request);
    request.topics = cli_alloc(cli, 1, sizeof(*request.topics));
    struct cli_cluster_call call = {.node = CLI_CLUSTER_ANY,
                                    .key = KAFKA_API_DESCRIBE_LOG_DIRS,
                                    .request = &request,
                                    .response = &response,
                                    .quiet = true};
    if (cli_cluster_call(cli, &call) || response.results_count == 0)
        return (struct cli_replicas_voters){.count = -1, .has_quorum = true};
    int count = response.results->voter_count, current = response.results->current_voter_count;
    return (struct cli_replicas_voters){count, current, count < 0 || current > count / 2,
                                        response.results->leaving_nodes,
                                        response.results->leaving_nodes_count};
}

size_t cli_replicas_down_fetch(struct cli *cli, struct cli_cluster_node **out)
{
    struct kafka_describe_cluster_request request;
    struct kafka_describe_cluster_response response;
    kafka_describe_cluster_request_init(&request);
    request.include_fenced_brokers = true;
    struct cli_cluster_call call = {.node = CLI_CLUSTER_ANY,
                                    .key = KAFKA_API_DESCRIBE_CLUSTER,
                                    .request = &request,
                                    .response = &response,
                                    .quiet = true};
    size_t count = 0;
    *out = NULL;
    if (cli_ask_version(cli->cluster->bootstrap, call.key) < FENCED_VERSION ||
        cli_cluster_call(cli, &call))
        return 0;
    *out = cli_alloc(cli, MAX(response.brokers_count, 1), sizeof(**out));
    for (size_t i = 0; i < response.brokers_count; i++) {
        const struct kafka_describe_cluster_response_broker *broker = &response.brokers[i];
        if (broker->is_fenced)
            (*out)[count++] = (struct cli_cluster_node){
                .id = broker->broker_id, .host = broker->host, .port = broker->port};
    }
    return count;
}

static void lags_fetch(struct status *status, int32_t broker, struct report *out)
{
    struct kafka_describe_log_dirs_response response;
    if (!log_dirs_fetch(status->cli, broker, &response)) {
        out->verdict = VERDICT_SILENT;
        return;
    }
    if (response.results_count > 0)
        *out = (struct report){response.results[0].stop_verdict, response.results[0].has_hidden};
    else if (response.error_code)
        out->verdict = response.error_code == KAFKA_CLUSTER_AUTHORIZATION_FAILED ? VERDICT_DENIED
                                                                                 : VERDICT_SILENT;
    status->is_denied |= out->verdict == VERDICT_DENIED;
    status->has_hidden |= out->has_hidden;
    for (size_t i = 0; i < response.results_count; i++)
        for (size_t t = 0; t < response.results[i].topics_count; t++)
            for (size_t p = 0; p < response.results[i].topics[t].partitions_count; p++)
                lag_take(status, broker, response.results[i].topics[t].name,
                         &response.results[i].topics[t].partitions[p]);
}

/* --- safety of stopping a broker -------------------------------------------------------------- */

/* Returns the number of other in-sync replicas, or -1 if the broker is not in the ISR. */
static int64_t others_in_sync(const struct entry *entry, int32_t broker)
{
    return is_in_sync(entry, broker) ? (int64_t)entry->partition->isr_nodes_count - 1 : -1;
}

/* Names a visible partition that depends on the broker, or returns NULL. A partition that would go
 * offline is reported in preference to one that would only reject writes. */
static const char *partitions_check(const struct status *status, int32_t broker)
{
    const char *why = NULL;
    for (size_t i = 0; i < status->count; i++) {
        const struct entry *entry = &status->entries[i];
        int64_t others = others_in_sync(entry, broker);
        int64_t wanted = MIN(entry->in_sync_min, (int64_t)entry->partition->replica_nodes_count);
        struct slice name = entry->topic->name;
        int32_t index = entry->partition->partition_index;
        if (others == 0)
            return cli_words(status->cli, "no other broker has an in-sync replica of %.*s-%d",
                             (int)name.size, (const char *)name.data, index);
        if (others > 0 && others < wanted && !why)
            why = cli_words(
                status->cli,
                "%.*s-%d would have %" PRId64 " in sync, but min.insync.replicas is %" PRId64,
                (int)name.size, (const char *)name.data, index, others, entry->in_sync_min);
    }
    return why;
}

/* Returns why stopping the broker is unsafe, or NULL if it is safe. A Leat node checks itself,
 * because only it sees all partitions and the voters. */
static const char *stop_check(const struct status *status, int32_t broker,
                              const struct report *report)
{
    const char *why = partitions_check(status, broker);
    if (why || report->verdict == VERDICT_SAFE)
        return why;
    switch (report->verdict) {
    case VERDICT_DENIED:
        return "this is unknown, because you lack DESCRIBE on the cluster";
    case VERDICT_SILENT:
        return "it does not report its state";
    case VERDICT_NONE:
        return report->has_hidden
                   ? "it has replicas outside your account; its page /clusterz checks all"
                   : NULL;
    case VERDICT_VOTER:
        return "the controllers would have no majority without this node's";
    case VERDICT_NO_QUORUM:
        return "no controller is active, or the node cannot reach it";
    default:
        return "it reports that a partition depends on it; its page /clusterz names that one";
    }
}

/* --- output ----------------------------------------------------------------------------------- */

static enum cli_doc_kind known(int64_t number, enum cli_doc_kind kind)
{
    return number < 0 ? CLI_DOC_NULL : kind;
}

static void add_broker(const struct status *status, const struct cli_cluster_node *node,
                       const char *why, struct cli_doc *list)
{
    struct cli *cli = status->cli;
    struct cli_doc *row = cli_doc_row(cli, list);
    int64_t leads = 0, replicas = 0, in_sync = 0, behind = -1;
    for (size_t i = 0; i < status->count; i++) {
        const struct kafka_metadata_response_partition *partition = status->entries[i].partition;
        leads += partition->leader_id == node->id;
        in_sync += is_in_sync(&status->entries[i], node->id);
        for (size_t r = 0; r < partition->replica_nodes_count; r++) {
            if (partition->replica_nodes[r] != node->id)
                continue;
            replicas++;
            behind = MAX(behind, status->entries[i].lags[r].records);
        }
    }
    cli_doc_add(cli, row, "broker", CLI_DOC_NUMBER, node->id);
    cli_names_add(cli, row, node->id);
    cli_doc_add_text(cli, row, "host", node->host);
    cli_doc_add(cli, row, "port", CLI_DOC_NUMBER, node->port)->wide = true;
    cli_doc_add_text(cli, row, "rack", node->rack)->wide = true;
    cli_doc_add(cli, row, "leads", CLI_DOC_NUMBER, leads);
    cli_doc_add(cli, row, "replicas", CLI_DOC_NUMBER, replicas);
    cli_doc_add(cli, row, "in_sync", CLI_DOC_NUMBER, in_sync);
    cli_doc_add(cli, row, "lag", known(behind, CLI_DOC_NUMBER), behind);
    cli_doc_add(cli, row, "safe_to_stop", CLI_DOC_BOOL, why == NULL);
    cli_doc_add_text(cli, row, "why_not", slice_text(why));
}

static const char *lag_explain(struct cli *cli, struct lag lag)
{
    if (lag.error == TIERED_STORAGE)
        return "the missing records are in tiered storage, which this node cannot read";
    if (lag.error == KAFKA_KAFKA_STORAGE_ERROR)
        return "the leader cannot read the missing records";
    if (lag.error)
        return cli_words(cli, "the leader rejects its fetches with error %d", lag.error);
    if (lag.is_damaged)
        return "it has damaged records and is being repaired";
    return lag.records > 0    ? "it is catching up"
           : lag.records == 0 ? "it has caught up and is about to rejoin the ISR"
                              : "the broker does not report its lag";
}

static void add_missing(const struct status *status, const struct entry *entry, int32_t broker,
                        struct lag lag, struct cli_doc *list)
{
    struct cli *cli = status->cli;
    struct cli_doc *row = cli_doc_row(cli, list);
    bool has_leader = entry->partition->leader_id >= 0;
    const char *why = !is_live(status, broker) ? "the broker is down"
                      : !has_leader            ? "there is no leader to fetch from"
                                               : lag_explain(cli, lag);
    cli_doc_add_text(cli, row, "topic", entry->topic->name);
    cli_doc_add(cli, row, "partition", CLI_DOC_NUMBER, entry->partition->partition_index);
    cli_names_show(cli, cli_doc_add(cli, row, "leader",
                                    known(entry->partition->leader_id, CLI_DOC_NUMBER),
                                    entry->partition->leader_id));
    cli_doc_add(cli, row, "broker", CLI_DOC_NUMBER, broker);
    cli_names_add(cli, row, broker);
    cli_doc_add(cli, row, "lag", known(lag.records, CLI_DOC_NUMBER), lag.records);
    cli_doc_add(cli, row, "behind_ms", known(lag.behind_ms, CLI_DOC_DURATION), lag.behind_ms);
    cli_doc_add_text(cli, row, "why", slice_text(why));
}

/* The list is omitted if it is empty. */
static void add_down(const struct status *status, struct cli_doc *record)
{
    struct cli *cli = status->cli;
    struct cli_doc *list = status->down_count > 0 ? cli_doc_add_list(cli, record, "down") : NULL;
    for (size_t i = 0; i < status->down_count; i++) {
        const struct cli_cluster_node *node = &status->down[i];
        struct cli_doc *row = cli_doc_row(cli, list);
        int64_t replicas = 0;
        for (size_t k = 0; k < status->count; k++)
            replicas += contains(status->entries[k].partition->replica_nodes,
                                 status->entries[k].partition->replica_nodes_count, node->id);
        cli_doc_add(cli, row, "broker", CLI_DOC_NUMBER, node->id);
        cli_names_add(cli, row, node->id);
        cli_doc_add_text(cli, row, "host", node->host);
        cli_doc_add(cli, row, "port", CLI_DOC_NUMBER, node->port)->wide = true;
        cli_doc_add(cli, row, "replicas", CLI_DOC_NUMBER, replicas);
        cli_doc_add_text(cli, row, "note",
                         SLICE_LITERAL("start it; if it runs, its log explains the fencing"));
    }
}

/* On a terminal, one row of the list `down` replaces the rows of such a broker's replicas. */
static bool is_summarized(const struct status *status, int32_t broker)
{
    if (!status->cli->out_is_terminal || status->cli->format != CLI_FORMAT_TEXT)
        return false;
    for (size_t i = 0; i < status->down_count; i++)
        if (status->down[i].id == broker)
            return true;
    return false;
}

/* Lists the replicas that are out of sync. All replicas of a leaderless partition are listed,
 * because the partition stays offline until a member of its last ISR returns. */
static void add_out_of_sync(const struct status *status, struct cli_doc *record)
{
    struct cli *cli = status->cli;
    struct cli_doc *list = cli_doc_add_list(cli, record, "not_in_sync");
    list->no_rows = status->is_denied ? "The topics that you may describe are in sync."
                                      : "All replicas are in sync.";
    for (size_t i = 0; i < status->count; i++) {
        const struct entry *entry = &status->entries[i];
        for (size_t r = 0; r < entry->partition->replica_nodes_count; r++) {
            int32_t broker = entry->partition->replica_nodes[r];
            bool has_leader = entry->partition->leader_id >= 0;
            if (has_leader && is_in_sync(entry, broker))
                continue;
            if (has_leader && is_summarized(status, broker))
                list->no_rows = "Only replicas on brokers that are down are out of sync; --format "
                                "wide lists them.";
            else
                add_missing(status, entry, broker, entry->lags[r], list);
        }
    }
}

/* The list is omitted if it is empty. */
static void add_warnings(const struct status *status, struct cli_doc *record)
{
    struct cli *cli = status->cli;
    struct cli_doc *list = NULL;
    if (status->voters.count >= 0) /* Leat runs the controllers, and has tiered storage */
        return;
    for (size_t i = 0; i < status->count; i++) {
        if (!status->entries[i].is_tiered)
            continue;
        if (!list)
            list = cli_doc_add_list(cli, record, "warnings");
        struct cli_doc *row = cli_doc_row(cli, list);
        cli_doc_add_text(cli, row, "topic", status->entries[i].topic->name);
        cli_doc_add_text(
            cli, row, "warning",
            SLICE_LITERAL("Leat brokers ignore remote.storage.enable and local.retention.*"));
    }
}

/* The list is omitted if it is empty. */
static void add_leaving(const struct status *status, struct cli_doc *record)
{
    struct cli *cli = status->cli;
    size_t count = status->voters.leaving_count;
    struct cli_doc *list = count > 0 ? cli_doc_add_list(cli, record, "leaving") : NULL;
    for (size_t i = 0; i < count; i++) {
        struct cli_doc *row = cli_doc_row(cli, list);
        int32_t id = status->voters.leaving[i];
        cli_doc_add(cli, row, "broker", CLI_DOC_NUMBER, id);
        cli_names_add(cli, row, id);
        cli_doc_add_text(
            cli, row, "note",
            slice_text(cli_words(
                cli,
                "it is leaving and gets no new streams; leat cluster leave %d --cancel keeps it",
                id)));
    }
}

static enum cli_exit print_status(const struct status *status, int32_t only)
{
    struct cli *cli = status->cli;
    struct cli_doc *record = cli_doc_record(cli);
    const char *why_not = NULL;
    int64_t without_leader = 0, under_replicated = 0;
    bool is_known = only < 0, has_replicas = false;
    for (size_t i = 0; i < status->count; i++) {
        const struct kafka_metadata_response_partition *partition = status->entries[i].partition;
        without_leader += partition->leader_id < 0;
        under_replicated += partition->isr_nodes_count < partition->replica_nodes_count;
        has_replicas |= contains(partition->replica_nodes, partition->replica_nodes_count, only);
    }
    cli_doc_add(cli, record, "partitions", CLI_DOC_NUMBER, (int64_t)status->count);
    cli_doc_add(cli, record, "without_leader", CLI_DOC_NUMBER, without_leader);
    cli_doc_add(cli, record, "under_replicated", CLI_DOC_NUMBER, under_replicated);
    if (status->voters.count >= 0) {
        cli_doc_add(cli, record, "voters", CLI_DOC_NUMBER, status->voters.count);
        cli_doc_add(cli, record, "current_voters", CLI_DOC_NUMBER, status->voters.current_count);
    }
    struct cli_doc *list = cli_doc_add_list(cli, record, "brokers");
    for (size_t i = 0; i < cli->cluster->node_count; i++) {
        const struct cli_cluster_node *node = &cli->cluster->nodes[i];
        if (only >= 0 && node->id != only)
            continue;
        const char *why = stop_check(status, node->id, &status->reports[i]);
        add_broker(status, node, why, list);
        is_known = true;
        why_not = only >= 0 ? why : NULL;
    }
    if (!is_known && has_replicas)
        return cli_fail(cli, CLI_NOT_FOUND, "leat cluster status lists its replicas",
                        "broker %s is down", cli_names_label(cli, only));
    if (!is_known)
        return cli_fail(cli, CLI_NOT_FOUND, "leat cluster status lists the live brokers",
                        "broker %" PRId32 " was not found", only);
    add_down(status, record);
    add_out_of_sync(status, record);
    add_warnings(status, record);
    add_leaving(status, record);
    enum cli_exit result = cli_doc_print(cli, record);
    return result || !why_not ? result : CLI_FAILED;
}

enum cli_exit cli_replicas_status(struct cli *cli)
{
    struct status status = {.cli = cli};
    int32_t only = -1;
    enum cli_exit result =
        cli->argument_count > 0 ? cli_names_parse(cli, cli->arguments[0], &only) : CLI_OK;
    if (!result)
        result = cli_topics_fetch(cli, NULL, 0, &status.topics);
    if (result)
        return result;
    cli_lookup_init(&status.lookup, (uint64_t)cli_now_ms());
    entries_fill(&status);
    status.voters = cli_replicas_voters_fetch(cli);
    status.down_count = cli_replicas_down_fetch(cli, &status.down);
    if (status.voters.has_quorum) /* only a controller can answer */
        settings_fetch(&status);
    size_t node_count = cli->cluster->node_count;
    status.reports = cli_alloc(cli, MAX(node_count, 1), sizeof(*status.reports));
    for (size_t i = 0; i < MIN(node_count, cli->cluster->node_count); i++)
        lags_fetch(&status, cli->cluster->nodes[i].id, &status.reports[i]);
    result = print_status(&status, only);
    if (status.is_denied)
        cli_note(cli, "You lack DESCRIBE on the cluster, so this report is incomplete.");
    if (status.has_hidden)
        cli_note(cli, "Topics and streams outside your account are not included.");
    cli_lookup_deinit(&status.lookup);
    return result;
}
