// Looks at everything between a client and the server, and says what to change.
// SPDX-License-Identifier: Apache-2.0
#include "cli/doctor.h"

#include <inttypes.h>

#include "cli/client/advice.h"
#include "cli/client/conn.h"
#include "cli/client/error.h"
#include "cli/client/http.h"
#include "cli/client/names.h"
#include "cli/client/profiles.h"
#include "cli/client/property.h"
#include "cli/client/topics.h"
#include "cli/damage.h"
#include "cli/hanging.h"
#include "cli/join_plan.h"
#include "cli/mask.h"
#include "cli/query.h"
#include "cli/replicas.h"
#include "cli/term/doc.h"
#include "cli/txn.h"
#include "lib/base/duration.h"
#include "lib/json/json.h"
#include "lib/security/acl.h"
#include "lib/wire/kafka_api_versions.h"
#include "lib/wire/kafka_describe_acls.h"
#include "lib/wire/kafka_describe_log_dirs.h"
#include "lib/wire/kafka_error.h"
#include "lib/wire/kafka_list_transactions.h"

#define AHEAD_MS       (INT64_C(5) * 60000)
#define LONG_OPEN_MS   (INT64_C(15) * 60000)
#define NAMED_MAX      5
#define DAY_MS         (INT64_C(24) * 60 * 60000)
#define CERTIFICATE_MS (14 * DAY_MS) /* one that ends by then is worth a warning */
#define ACL_ANY        1
#define VOTERS_WANTED  3

struct checkup {
    struct cli *cli;
    struct cli_doc *list;
    struct cli_ask_address dialled;
    size_t problems;
    size_t warnings;
    bool is_open;      /* the servers ask for no login, and have no ACLs */
    bool is_member;    /* the HTTP port belongs to a node of a cluster */
    bool has_voters;   /* the controllers have been reported */
    bool lacks_quorum; /* so requests that need a controller would only time out */
    bool lacks_http;   /* the HTTP port has failed, which has been reported */
    int32_t *silent;   /* the brokers in the metadata that do not respond */
    size_t silent_count;
    struct kafka_metadata_response topics; /* empty if the request has failed */
};

/* One line of the result; fix may be NULL. */
static void report(struct checkup *c, enum cli_advice_level level, const char *what,
                   const char *fix)
{
    static const char *const names[] = {"ok", "warning", "problem"};
    struct cli_doc *row = cli_doc_row(c->cli, c->list);
    cli_doc_add_text(c->cli, row, "result", slice_text(names[level]));
    cli_doc_add_text(c->cli, row, "what", slice_text(what));
    cli_doc_add_text(c->cli, row, "fix", slice_text(fix));
    c->problems += level == CLI_ADVICE_PROBLEM;
    c->warnings += level == CLI_ADVICE_WARNING;
}

static void report_texts(struct checkup *c, enum cli_advice_level level, struct text *what,
                         struct text *fix)
{
    const char *fix_words = fix->size > 0 ? cli_string(c->cli, text_slice(fix)) : NULL;
    report(c, level, cli_string(c->cli, text_slice(what)), fix_words);
    text_deinit(what);
    text_deinit(fix);
}

static void check_certificate(struct checkup *c, const struct cli_ask *ask,
                              const struct cli_ask_address *address)
{
    int64_t end_ms = cli_ask_certificate_end(ask), left_ms = end_ms - cli_now_ms();
    if (end_ms == INT64_MAX || left_ms >= CERTIFICATE_MS)
        return;
    report(c, CLI_ADVICE_WARNING,
           left_ms <= 0
               ? cli_words(c->cli, "the certificate of %s:%s has expired", address->host,
                           address->port)
               : cli_words(c->cli,
                           "the certificate of %s:%s expires in less than %" PRId64 " day%s",
                           address->host, address->port, left_ms / DAY_MS + 1,
                           left_ms < DAY_MS ? "" : "s"),
           "renew it; leatd reloads the files without a restart");
}

/* Returns the error code of a request for ACLs, or -1 if the request failed. */
static int acls_error(struct cli *cli)
{
    struct kafka_describe_acls_request request = {.resource_type_filter = SECURITY_ACL_CLUSTER,
                                                  .pattern_type_filter = ACL_ANY,
                                                  .operation = ACL_ANY,
                                                  .permission_type = ACL_ANY};
    struct kafka_describe_acls_response response;
    struct cli_cluster_call call = {.node = CLI_CLUSTER_ANY,
                                    .key = KAFKA_API_DESCRIBE_ACLS,
                                    .request = &request,
                                    .response = &response,
                                    .quiet = true};
    return cli_cluster_call(cli, &call) ? -1 : response.error_code;
}

/* We came in without saying who we are, and no ACL holds for such clients. */
static bool is_open(struct cli *cli)
{
    return !cli->cluster->sasl && !*cli_property_get(cli, "ssl.certificate.location", "") &&
           acls_error(cli) == KAFKA_SECURITY_DISABLED;
}

static void check_door(struct checkup *c, const struct cli_ask_address *address)
{
    if (c->is_open && !cli_advice_is_loopback(address->host))
        report(c, CLI_ADVICE_WARNING,
               cli_words(c->cli,
                         "%s:%s requires no login, so any client that reaches it has full access",
                         address->host, address->port),
               "see docs/security.md to set up authentication; until then, use a firewall");
}

static void check_node(struct checkup *c, const struct cli_cluster_node *node)
{
    struct cli *cli = c->cli;
    struct diag diag = {""};
    struct cli_ask *ask = NULL;
    struct cli_ask_address address = {cli_string(cli, node->host), cli_words(cli, "%d", node->port),
                                      cli->cluster->tls, cli->cluster->sasl};
    struct cli_advice_case found = {
        .dialled = c->dialled, .host = address.host, .port = node->port, .words = diag.text};
    found.dialled.tls = address.tls;
    found.dialled.sasl = address.sasl;
    found.err = cli_ask_open(&address, cli->timeout_ms, &ask, &diag);
    if (!found.err) {
        struct kafka_metadata_request request;
        struct kafka_metadata_response response;
        kafka_metadata_request_init(&request);
        request.topics = cli_alloc(cli, 1, sizeof(*request.topics));
        struct cli_ask_call call = {.key = KAFKA_API_METADATA,
                                    .request = &request,
                                    .response = &response,
                                    .arena = &cli->arena};
        found.err = cli_ask_call(ask, &call, &diag);
        found.other_cluster = !found.err && !slice_equal(response.cluster_id, cli->cluster->id);
    }
    if (found.err && cli->cluster->node_count > 1)
        c->silent[c->silent_count++] = node->id;
    if (found.err && c->lacks_quorum) {
        report(c, CLI_ADVICE_PROBLEM,
               cli_words(cli, "broker %s does not respond at %s:%s", cli_names_label(cli, node->id),
                         address.host, address.port),
               "start it; without a controller, a broker that is down remains in the metadata");
        cli_ask_close(ask);
        return;
    }
    struct text what, fix;
    text_init(&what);
    text_init(&fix);
    text_add_format(&what, "broker %s ", cli_names_label(cli, node->id));
    enum cli_advice_level level = cli_advice_address(&found, &what, &fix);
    report_texts(c, level, &what, &fix);
    if (!found.err && !found.other_cluster) {
        check_certificate(c, ask, &address);
        check_door(c, &address);
    }
    cli_ask_close(ask);
}

static void check_down(struct checkup *c)
{
    struct cli *cli = c->cli;
    struct cli_cluster_node *nodes;
    size_t count = cli_replicas_down_fetch(cli, &nodes);
    for (size_t i = 0; i < count; i++) {
        const char *name = cli_string(cli, cli_names_of(cli, nodes[i].id));
        report(c, CLI_ADVICE_WARNING,
               cli_words(cli, "broker %d%s at %s:%d is down or fenced", nodes[i].id,
                         *name ? cli_words(cli, " (%s)", name) : "", cli_string(cli, nodes[i].host),
                         nodes[i].port),
               "start it, and stop no other node; if it runs, its log explains the fencing; if it "
               "is lost, replace it (docs/cluster.md)");
    }
}

/* A server of another make says nothing of it. */
static void check_damage(struct checkup *c,
                         const struct kafka_describe_log_dirs_response_result *folder)
{
    struct cli *cli = c->cli;
    bool is_in_cluster = c->is_member || c->has_voters || cli->cluster->node_count > 1;
    size_t count = 0;
    for (size_t t = 0; t < folder->topics_count; t++) {
        const struct kafka_describe_log_dirs_response_topic *topic = &folder->topics[t];
        const char *name = cli_string(cli, topic->name);
        for (size_t p = 0; p < topic->partitions_count; p++) {
            const struct kafka_describe_log_dirs_response_partition *found = &topic->partitions[p];
            if (found->damage_next <= found->damage_first || count++ >= NAMED_MAX)
                continue;
            report(
                c, CLI_ADVICE_PROBLEM,
                cli_words(cli,
                          "%s partition %d has records that are damaged or missing on disk, "
                          "from offset %" PRId64 " to %" PRId64,
                          name, found->partition_index, found->damage_first,
                          found->damage_next - 1),
                cli_damage_remedy(cli, &(struct cli_damage){topic->name, found->partition_index,
                                                            found->damage_first, found->damage_next,
                                                            &c->topics, is_in_cluster}));
        }
    }
    if (count > NAMED_MAX)
        report(c, CLI_ADVICE_PROBLEM,
               cli_words(cli, "%zu more %s damaged records", count - NAMED_MAX,
                         count - NAMED_MAX == 1 ? "partition has" : "partitions have"),
               "leat_partition_damaged on /metrics lists all of them");
}

static void check_disks(struct checkup *c, int32_t node)
{
    struct kafka_describe_log_dirs_request request;
    struct kafka_describe_log_dirs_response response;
    kafka_describe_log_dirs_request_init(&request);
    struct cli_cluster_call call = {.node = node,
                                    .key = KAFKA_API_DESCRIBE_LOG_DIRS,
                                    .request = &request,
                                    .response = &response,
                                    .quiet = true};
    if (cli_cluster_call(c->cli, &call))
        return;
    for (size_t i = 0; i < response.results_count; i++) {
        const struct kafka_describe_log_dirs_response_result *folder = &response.results[i];
        const char *name = cli_string(c->cli, folder->log_dir);
        struct text what, fix;
        text_init(&what);
        text_init(&fix);
        text_add_format(&what, "broker %s: the disk of %s ", cli_names_label(c->cli, node), name);
        enum cli_advice_level level = CLI_ADVICE_PROBLEM;
        if (folder->error_code) {
            text_add_format(&what, "has failed: %s", cli_error_of(folder->error_code)->what);
            text_add_text(&fix, "check the server's log and the kernel log (dmesg)");
        } else if (folder->stalled_s > 0) {
            text_add_format(&what, "has not responded for %d s", folder->stalled_s);
            text_add_text(&fix, "check the kernel log (dmesg), and the connection to a network "
                                "volume");
        } else {
            level = cli_advice_disk(folder->total_bytes, folder->usable_bytes, &what, &fix);
        }
        if (folder->full_in_ms > 0 && folder->full_in_ms <= DAY_MS) {
            text_add_format(
                &what, ", and at the present rate it will be full in %" PRId64 " h %" PRId64 " min",
                folder->full_in_ms / 3600000, folder->full_in_ms / 60000 % 60);
            if (level == CLI_ADVICE_OK)
                text_add_text(&fix, "leat topic list shows the largest topics; retention.ms and "
                                    "retention.bytes limit their size");
            level = MAX(level, CLI_ADVICE_WARNING);
        }
        report_texts(c, level, &what, &fix);
        check_damage(c, folder);
    }
}

/* Looks for records from the future. */
static void check_clocks(struct checkup *c, struct cli_place *places, size_t count)
{
    struct cli *cli = c->cli;
    const struct cli_place *newest = NULL;
    if (count > 0 && !c->lacks_quorum && c->silent_count == 0 &&
        !cli_topics_offsets(cli, places, count, false))
        for (size_t i = 0; i < count; i++)
            if (!newest || places[i].found_ms > newest->found_ms)
                newest = &places[i];
    if (!newest || newest->found_ms < 0)
        return;
    int64_t ahead_ms = newest->found_ms - cli_now_ms();
    struct text what;
    text_init(&what);
    if (ahead_ms <= AHEAD_MS) {
        report(c, CLI_ADVICE_OK, "clocks: no record has a timestamp in the future", NULL);
    } else {
        text_add_format(&what, "%s partition %d has a record whose timestamp is ",
                        cli_string(cli, newest->topic), newest->partition);
        duration_add(&what, ahead_ms);
        text_add_text(&what, " ahead of this machine's clock");
        report(c, CLI_ADVICE_WARNING, cli_string(cli, text_slice(&what)),
               "check the clocks of the producers and of this machine (NTP); time-based retention "
               "and offset lookups use these timestamps");
    }
    text_deinit(&what);
}

static void check_partitions(struct checkup *c)
{
    struct cli *cli = c->cli;
    struct kafka_metadata_response topics;
    struct cli_place *places;
    size_t count;
    if (cli_topics_fetch(cli, NULL, 0, &topics) ||
        cli_topics_places(cli, &topics, &places, &count)) {
        report(c, CLI_ADVICE_PROBLEM, "the partitions could not be checked",
               "run leat doctor again, with a longer --timeout or at another node");
        return;
    }
    c->topics = topics;
    size_t offline = 0, thin = 0, stranded = 0;
    const struct cli_place *first = NULL;
    bool is_replicated = c->has_voters || cli->cluster->node_count > 1;
    for (size_t t = 0; t < topics.topics_count; t++)
        for (size_t p = 0; p < topics.topics[t].partitions_count; p++)
            thin += topics.topics[t].partitions[p].isr_nodes_count <
                    topics.topics[t].partitions[p].replica_nodes_count;
    for (size_t i = 0; i < count; i++) {
        places[i].timestamp_ms = CLI_PLACE_NEWEST;
        for (size_t k = 0; k < c->silent_count; k++)
            stranded += places[i].leader == c->silent[k];
        if (places[i].leader >= 0)
            continue;
        first = first ? first : &places[i];
        offline++;
    }
    if (first)
        report(c, CLI_ADVICE_PROBLEM,
               cli_words(cli, "%zu of %zu partition%s %s no leader, such as %s partition %d",
                         offline, count, count == 1 ? "" : "s", offline == 1 ? "has" : "have",
                         cli_string(cli, first->topic), first->partition),
               is_replicated
                   ? "start the brokers that leat cluster status reports as down; if they are lost "
                     "or were restored from backups, run leat cluster elect unclean"
                   : "check the log of the server that hosts them: a failed write takes a "
                     "partition offline until a restart recovers it");
    if (stranded > 0)
        report(c, CLI_ADVICE_PROBLEM,
               cli_words(cli, "%zu of %zu partition%s %s a leader that does not respond", stranded,
                         count, count == 1 ? "" : "s", stranded == 1 ? "has" : "have"),
               NULL);
    else if (!first && !c->lacks_quorum) /* without a controller, a dead leader stays the leader */
        report(c, CLI_ADVICE_OK,
               cli_words(cli, "every partition has a leader (%zu partition%s, %zu topic%s)", count,
                         count == 1 ? "" : "s", topics.topics_count,
                         topics.topics_count == 1 ? "" : "s"),
               NULL);
    if (thin > 0)
        report(c, CLI_ADVICE_WARNING,
               cli_words(cli, "%zu %s under-replicated", thin,
                         thin == 1 ? "partition is" : "partitions are"),
               "leat cluster status shows the brokers that are down or lagging");
    check_clocks(c, places, count);
}

static void check_transactions(struct checkup *c)
{
    struct cli *cli = c->cli;
    struct slice ongoing = SLICE_LITERAL("Ongoing");
    if (!cli_cluster_supports(cli, KAFKA_API_LIST_TRANSACTIONS))
        return;
    struct kafka_list_transactions_request request;
    kafka_list_transactions_request_init(&request);
    request.state_filters = &ongoing;
    request.state_filters_count = 1;
    request.duration_filter = LONG_OPEN_MS;
    size_t count = 0;
    struct text names;
    text_init(&names);
    for (size_t n = 0; n < cli->cluster->node_count; n++) {
        struct kafka_list_transactions_response response;
        struct cli_cluster_call call = {.node = cli->cluster->nodes[n].id,
                                        .key = KAFKA_API_LIST_TRANSACTIONS,
                                        .request = &request,
                                        .response = &response,
                                        .quiet = true};
        if (cli_ask_version(cli->cluster->bootstrap, KAFKA_API_LIST_TRANSACTIONS) < 1 ||
            cli_cluster_call(cli, &call))
            continue;
        for (size_t i = 0; i < response.transaction_states_count; i++)
            if (count++ < NAMED_MAX)
                text_add_format(&names, "%s%s", count > 1 ? ", " : "",
                                cli_string(cli, response.transaction_states[i].transactional_id));
    }
    if (count == 0)
        report(c, CLI_ADVICE_OK, "no transaction is open for longer than 15 minutes", NULL);
    else
        report(
            c, CLI_ADVICE_WARNING,
            cli_words(cli, "%zu transaction%s open for longer than 15 minutes: %s%s", count,
                      count == 1 ? " is" : "s are", cli_string(cli, text_slice(&names)),
                      count > NAMED_MAX ? ", ..." : ""),
            "they block consumers of committed records; leat txn describe ID shows the partitions");
    text_deinit(&names);
}

/* Masks need ACLs, and are listed on the HTTP port. The password goes only to a given address. */
static void check_masks(struct checkup *c)
{
    struct cli *cli = c->cli;
    const struct json_node *response = NULL;
    if (c->lacks_quorum || c->lacks_http || acls_error(cli) != 0)
        return;
    if (!cli_profiles_address(cli, CLI_FLAG_HTTP, "LEAT_HTTP")) {
        report(c, CLI_ADVICE_OK,
               "bound subjects, passwords and masks are not checked without --http HOST:PORT",
               NULL);
        return;
    }
    if (cli_mask_fetch(cli, &response) || !json_get(response, "masks")) {
        report(c, CLI_ADVICE_WARNING, "the masks could not be checked", "run leat mask list");
        return;
    }
    const struct json_node *masks = json_get(response, "masks");
    size_t problems = c->problems;
    for (const struct json_node *mask = masks->first; mask; mask = mask->next) {
        struct slice problem = json_get_string(mask, "problem");
        problem.size -= problem.size > 0 && problem.data[problem.size - 1] == '.';
        if (problem.data)
            report(c, CLI_ADVICE_PROBLEM,
                   cli_words(cli, "mask %s: %s", cli_string(cli, json_get_string(mask, "name")),
                             cli_string(cli, problem)),
                   "leat mask why USER TOPIC shows what a user reads, and why");
    }
    if (masks->count > 0 && c->problems == problems)
        report(c, CLI_ADVICE_OK, "every mask is valid, and no masked user also has READ", NULL);
}

static void report_warning(void *arg, const char *what, const char *fix)
{
    report(arg, CLI_ADVICE_WARNING, what, fix);
}

static void report_problem(void *arg, const char *what, const char *fix)
{
    report(arg, CLI_ADVICE_PROBLEM, what, fix);
}

static void check_access(struct checkup *c)
{
    if (!c->lacks_quorum && !c->lacks_http &&
        cli_profiles_address(c->cli, CLI_FLAG_HTTP, "LEAT_HTTP"))
        cli_doctor_access(c->cli, report_warning, c);
}

static void check_memory(struct checkup *c)
{
    if (!c->lacks_http && cli_profiles_address(c->cli, CLI_FLAG_HTTP, "LEAT_HTTP"))
        cli_doctor_memory(c->cli, report_warning, c);
}

/* A server without a bucket does not have the route. */
static void check_bucket(struct checkup *c)
{
    struct cli *cli = c->cli;
    struct cli_http http;
    struct slice body;
    struct json_node *node;
    if (c->lacks_http || !cli_profiles_address(cli, CLI_FLAG_HTTP, "LEAT_HTTP") ||
        cli_http_init(cli, &http) ||
        cli_http_call(&http, "GET /api/v1/bucket/test", SLICE_NULL, &body) || http.status != 405)
        return;
    if (cli_http_call(&http, "POST /api/v1/bucket/test", SLICE_LITERAL("{}"), &body) ||
        http.status != 200 || json_parse(body, JSON_TREE_UNIQUE, &cli->arena, &node)) {
        report(c, CLI_ADVICE_WARNING, "the bucket could not be tested",
               "run leat doctor with a longer --timeout, as a user with Describe on the cluster");
        return;
    }
    const char *url = cli_string(cli, json_get_string(node, "url"));
    struct slice problem = json_get_string(node, "problem");
    if (problem.data)
        report(c, CLI_ADVICE_PROBLEM,
               cli_words(cli, "the bucket %s fails: %s", url, cli_string(cli, problem)),
               "check the block bucket and the rights of its credentials (docs/object-storage.md)");
    else if (!json_is(json_get(node, "conditional_write"), JSON_TRUE))
        report(c, CLI_ADVICE_WARNING,
               cli_words(cli, "the bucket %s ignores conditional writes", url),
               "tiered storage works without them; for Iceberg tables, upgrade the store");
    else
        report(c, CLI_ADVICE_OK,
               cli_words(cli, "the bucket %s serves writes, reads, listings and deletions", url),
               NULL);
    if (!problem.data && json_get(node, "warning"))
        report_warning(c, cli_string(cli, json_get_string(node, "warning")), NULL);
}

static void report_ok(void *arg, const char *what, const char *fix)
{
    report(arg, CLI_ADVICE_OK, what, fix);
}

static void check_servers(struct checkup *c)
{
    if (!c->lacks_http && cli_profiles_address(c->cli, CLI_FLAG_HTTP, "LEAT_HTTP"))
        cli_doctor_servers(c->cli, report_warning, report_ok, c);
}

static void check_queries(struct checkup *c)
{
    struct cli *cli = c->cli;
    if (c->lacks_quorum || c->lacks_http || !cli_profiles_address(cli, CLI_FLAG_HTTP, "LEAT_HTTP"))
        return;
    for (const struct json_node *each = cli_query_warnings(cli); each; each = each->next)
        report(c, CLI_ADVICE_WARNING, cli_words(cli, "query %s", cli_string(cli, each->text)),
               NULL);
}

static void report_no_quorum(struct checkup *c)
{
    c->lacks_quorum = true;
    report(c, CLI_ADVICE_PROBLEM,
           "no controller is active: a majority of the voters is down, or this node cannot reach "
           "them",
           "start the nodes that are down, and stop no other; if their disks are lost, restore the "
           "metadata (docs/cluster.md)");
}

/* Without the HTTP port, only the numbers are known. */
static void check_voter_counts(struct checkup *c)
{
    struct cli_replicas_voters voters = cli_replicas_voters_fetch(c->cli);
    c->has_voters = voters.count >= 0;
    c->lacks_quorum |= voters.count == 0;
    if (voters.count == 0)
        report(c, CLI_ADVICE_PROBLEM,
               "the node does not know the voters yet: it is starting, or cannot reach them",
               "try again in a few seconds, and then see the node's log");
    else if (!voters.has_quorum)
        report_no_quorum(c);
    else if (voters.current_count < voters.count)
        report(c, CLI_ADVICE_WARNING,
               cli_words(c->cli, "only %d of %d controllers are current", voters.current_count,
                         voters.count),
               "leat doctor --http HOST:PORT names the others");
    else if (c->has_voters)
        report(c, CLI_ADVICE_OK, cli_words(c->cli, "all %d controllers are current", voters.count),
               NULL);
}

/* A node whose controllers Leat runs reports them on the HTTP port, and why it has no cluster. */
static void check_voters(struct checkup *c)
{
    struct cli *cli = c->cli;
    struct cli_http http;
    struct slice body;
    struct json_node *node;
    if (!cli_profiles_address(cli, CLI_FLAG_HTTP, "LEAT_HTTP"))
        return;
    c->lacks_http =
        cli_http_init(cli, &http) || cli_http_call(&http, "GET /clusterz", SLICE_NULL, &body);
    if (c->lacks_http || json_parse(body, JSON_TREE_UNIQUE, &cli->arena, &node))
        return;
    c->is_member = json_get(node, "node_id") != NULL;
    if (json_is(json_get(node, "halted"), JSON_TRUE) ||
        slice_equal_text(json_get_string(node, "state"), "refused")) {
        const char *why = cli_string(cli, json_get_string(node, "why")), *fix = strrchr(why, ';');
        report(c, CLI_ADVICE_PROBLEM, fix ? cli_words(cli, "%.*s", (int)(fix - why), why) : why,
               fix ? fix + 1 + (fix[1] == ' ') : NULL);
        return;
    }
    const struct json_node *voters = json_get(node, "voters");
    if (!voters)
        return;
    size_t findings = c->problems + c->warnings;
    c->has_voters = true;
    c->lacks_quorum = voters->count == 0;
    const char *cause = cli_string(cli, json_get_string(node, "why"));
    if (voters->count == 0)
        report(c, CLI_ADVICE_PROBLEM,
               cli_words(cli, "the node has no controllers: %s", *cause ? cause : "it is starting"),
               "see the node's log, and controller/controller.log in the voters' data directories");
    else if (json_is(json_get(node, "has_quorum"), JSON_FALSE))
        report_no_quorum(c);
    else if (voters->count < VOTERS_WANTED)
        report(c, CLI_ADVICE_WARNING, "the controllers do not survive the failure of one of them",
               "start another node, which becomes a voter");
    for (const struct json_node *voter = voters->first; voter; voter = voter->next)
        if (!c->lacks_quorum && !json_is(json_get(voter, "current"), JSON_TRUE))
            report(c, CLI_ADVICE_WARNING,
                   cli_words(cli, "the controller at %s:%lld is down or behind",
                             cli_string(cli, json_get_string(voter, "host")),
                             (long long)json_get_int(voter, "port")),
                   "start its node, and stop no other voter; if the node runs, see "
                   "controller/controller.log in its data directory");
    if (findings == c->problems + c->warnings)
        report(c, CLI_ADVICE_OK, cli_words(cli, "all %u controllers are current", voters->count),
               NULL);
}

static void check_leaving(struct checkup *c)
{
    struct cli_replicas_voters nodes = cli_replicas_voters_fetch(c->cli);
    for (size_t i = 0; i < nodes.leaving_count; i++)
        report(c, CLI_ADVICE_WARNING,
               cli_words(c->cli, "broker %s is leaving the cluster, and gets no new streams",
                         cli_names_label(c->cli, nodes.leaving[i])),
               cli_words(c->cli,
                         "when it has no replicas, stop and unregister it; leat cluster leave %d "
                         "--cancel keeps it",
                         nodes.leaving[i]));
}

/* The topics that a member had as a standalone server are hidden until they join the cluster. */
static void check_local_topics(struct checkup *c)
{
    struct cli *cli = c->cli;
    struct cli_http http;
    struct cli_join_plan plan;
    struct slice body, first = SLICE_NULL;
    size_t count = 0;
    if (!c->is_member || c->lacks_quorum || cli_http_init(cli, &http) ||
        cli_http_call(&http, "GET /api/v1/cluster/join", SLICE_NULL, &body) || http.status != 200 ||
        !cli_join_plan_read(cli, body, &plan))
        return;
    for (size_t i = 0; i < plan.topic_count; i++)
        if (plan.topics[i].stay_reason.size == 0 && count++ == 0)
            first = plan.topics[i].name;
    if (count > 0)
        report(c, CLI_ADVICE_WARNING,
               cli_words(cli, "%zu local %s not joined the cluster, such as %s", count,
                         count == 1 ? "topic or stream has" : "topics or streams have",
                         cli_string(cli, first)),
               "run leat cluster join; until then they are not replicated, and Kafka clients do "
               "not see them");
}

enum cli_exit cli_doctor_run(struct cli *cli)
{
    struct checkup c = {.cli = cli, .list = cli_doc_list(cli)};
    enum cli_exit result = cli_cluster_open(cli);
    check_voters(&c); /* a node without controllers may not serve Kafka clients */
    if (result && c.problems + c.warnings > 0 && cli->format == CLI_FORMAT_TEXT)
        cli_doctor_print(cli, c.list, c.problems, c.warnings);
    if (result)
        return result;
    if (!cli_ask_parse_address(slice_text(cli->cluster->bootstrap_name), "9092", &cli->arena,
                               &c.dialled))
        return cli_fail(cli, CLI_FAILED, NULL, "out of memory");
    report(&c, CLI_ADVICE_OK,
           cli_words(cli, "%s responds as a Kafka server and supports %zu APIs",
                     cli->cluster->bootstrap_name,
                     cli_ask_versions(cli->cluster->bootstrap)->api_keys_count),
           NULL);
    if (c.lacks_http)
        report(&c, CLI_ADVICE_WARNING,
               "the HTTP port failed, so masks and the bucket were not checked", NULL);
    check_down(&c);
    if (!c.has_voters)
        check_voter_counts(&c);
    if (cli->cluster->node_count == 0)
        report(&c, CLI_ADVICE_PROBLEM, "the server reports no brokers", "check its log");
    c.silent = cli_alloc(cli, MAX(cli->cluster->node_count, 1), sizeof(*c.silent));
    c.is_open = !c.lacks_quorum && is_open(cli);
    for (size_t i = 0; i < cli->cluster->node_count; i++)
        check_node(&c, &cli->cluster->nodes[i]);
    check_leaving(&c);
    check_partitions(&c);
    for (size_t i = 0; i < cli->cluster->node_count; i++)
        check_disks(&c, cli->cluster->nodes[i].id);
    check_memory(&c);
    check_transactions(&c);
    if (!c.lacks_quorum && c.silent_count == 0)
        cli_hanging_check(cli, &c.topics, report_problem, report_warning, &c);
    check_masks(&c);
    check_access(&c);
    check_bucket(&c);
    check_queries(&c);
    check_local_topics(&c);
    cli_doctor_nats(cli, !c.lacks_http && cli_profiles_address(cli, CLI_FLAG_HTTP, "LEAT_HTTP"),
                    report_problem, report_ok, &c);
    check_servers(&c);
    if (cli->format == CLI_FORMAT_TEXT || cli->format == CLI_FORMAT_WIDE)
        cli_doctor_print(cli, c.list, c.problems, c.warnings);
    else
        result = cli_doc_print(cli, c.list);
    return result ? result : c.problems > 0 ? CLI_FAILED : CLI_OK;
}
