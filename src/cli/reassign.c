// Plans the reassignment of a broker's replicas and submits it to the controllers.
// SPDX-License-Identifier: Apache-2.0
#include "cli/reassign.h"

#include <inttypes.h>
#include <stdlib.h>

#include "cli/client/error.h"
#include "cli/client/lookup.h"
#include "cli/client/names.h"
#include "cli/client/topics.h"
#include "cli/replicas.h"
#include "cli/term/doc.h"
#include "lib/wire/kafka_alter_partition_reassignments.h"
#include "lib/wire/kafka_list_partition_reassignments.h"

#define REQUEST_PARTITIONS 1000 /* maximum number of partitions in one request */
#define NO_BROKER          (-1)

/* A partition with a replica on the source broker. */
struct entry {
    const struct kafka_metadata_response_topic *topic;
    int32_t partition;
    int32_t *replicas; /* target replica set, after any reassignment in progress */
    size_t replica_count;
    int32_t to; /* target broker; -1 if the replica stays, for the reason in why */
    const char *state;
    const char *why;
};

struct moves {
    struct cli *cli;
    int32_t from;
    int32_t to; /* -1: spread the replicas over all other brokers */
    struct kafka_metadata_response topics;
    struct entry *entries;
    size_t count;
    int64_t *loads; /* number of replicas on each node of the cluster */
    size_t done;
    size_t refused;
    bool is_chosen;  /* the command line restricts the move to some topics */
    bool has_hidden; /* the broker may have replicas outside the user's account */
    bool is_leaving; /* the cluster has recorded that it must empty the broker */
};

static bool contains(const int32_t *ids, size_t count, int32_t id)
{
    for (size_t i = 0; i < count; i++)
        if (ids[i] == id)
            return true;
    return false;
}

static size_t node_index(const struct cli_cluster *cluster, int32_t id)
{
    size_t i = 0;
    while (i < cluster->node_count && cluster->nodes[i].id != id)
        i++;
    return i;
}

/* --- current assignment ----------------------------------------------------------------------- */

static void entry_add(struct moves *moves, const struct kafka_metadata_response_topic *topic,
                      const struct kafka_metadata_response_partition *partition,
                      const struct kafka_list_partition_reassignments_response_partition *moving)
{
    struct cli *cli = moves->cli;
    const struct cli_cluster *cluster = cli->cluster;
    struct entry *entry = &moves->entries[moves->count];
    size_t count = partition->replica_nodes_count;
    *entry = (struct entry){.topic = topic,
                            .partition = partition->partition_index,
                            .replicas = cli_alloc(cli, MAX(count, (size_t)1), sizeof(int32_t)),
                            .to = NO_BROKER};
    for (size_t i = 0; i < count; i++) {
        int32_t id = partition->replica_nodes[i];
        if (moving && contains(moving->removing_replicas, moving->removing_replicas_count, id))
            continue;
        entry->replicas[entry->replica_count++] = id;
        size_t node = node_index(cluster, id);
        if (node < cluster->node_count)
            moves->loads[node]++;
    }
    if (contains(entry->replicas, entry->replica_count, moves->from)) {
        moves->count++;
    } else if (contains(partition->replica_nodes, count, moves->from)) {
        entry->state = "moving";
        moves->count++;
    }
}

static enum cli_exit moving_fetch(struct moves *moves, struct cli_lookup *lookup,
                                  struct kafka_list_partition_reassignments_response *out)
{
    struct kafka_list_partition_reassignments_request request;
    kafka_list_partition_reassignments_request_init(&request);
    struct cli_cluster_call call = {.node = CLI_CLUSTER_CONTROLLER,
                                    .key = KAFKA_API_LIST_PARTITION_REASSIGNMENTS,
                                    .request = &request,
                                    .response = out};
    enum cli_exit result = cli_cluster_call(moves->cli, &call);
    if (result)
        return result;
    if (out->error_code)
        return cli_error_say(moves->cli, "reassignments in progress", out->error_code,
                             out->error_message);
    for (size_t t = 0; t < out->topics_count; t++)
        for (size_t p = 0; p < out->topics[t].partitions_count; p++)
            cli_lookup_put(lookup, out->topics[t].name,
                           out->topics[t].partitions[p].partition_index, t << 32 | p);
    return CLI_OK;
}

static enum cli_exit entries_find(struct moves *moves)
{
    struct kafka_list_partition_reassignments_response moving;
    struct cli_lookup lookup;
    size_t count = 1, at;
    cli_lookup_init(&lookup, (uint64_t)cli_now_ms());
    enum cli_exit result = moving_fetch(moves, &lookup, &moving);
    for (size_t t = 0; t < moves->topics.topics_count; t++)
        count += moves->topics.topics[t].partitions_count;
    moves->entries = cli_alloc(moves->cli, count, sizeof(*moves->entries));
    moves->loads = cli_alloc(moves->cli, moves->cli->cluster->node_count + 1, sizeof(int64_t));
    for (size_t t = 0; !result && t < moves->topics.topics_count; t++) {
        const struct kafka_metadata_response_topic *topic = &moves->topics.topics[t];
        for (size_t p = 0; p < topic->partitions_count; p++) {
            bool is_moving =
                cli_lookup_find(&lookup, topic->name, topic->partitions[p].partition_index, &at);
            entry_add(moves, topic, &topic->partitions[p],
                      is_moving ? &moving.topics[at >> 32].partitions[at & UINT32_MAX] : NULL);
        }
    }
    cli_lookup_deinit(&lookup);
    return result;
}

/* --- the plan --------------------------------------------------------------------------------- */

/* Returns true if another replica of the partition is already in the rack. */
static bool has_rack(const struct moves *moves, const struct entry *entry, struct slice rack)
{
    const struct cli_cluster *cluster = moves->cli->cluster;
    for (size_t i = 0; i < entry->replica_count; i++) {
        size_t node = node_index(cluster, entry->replicas[i]);
        if (entry->replicas[i] != moves->from && node < cluster->node_count &&
            slice_equal(cluster->nodes[node].rack, rack))
            return true;
    }
    return false;
}

/* Returns the broker with the fewest replicas, preferring a rack that the partition does not
 * use. */
static int32_t choose(const struct moves *moves, const struct entry *entry)
{
    const struct cli_cluster *cluster = moves->cli->cluster;
    size_t best = cluster->node_count;
    bool best_shares = true;
    for (size_t i = 0; i < cluster->node_count; i++) {
        if (contains(entry->replicas, entry->replica_count, cluster->nodes[i].id))
            continue;
        bool shares = has_rack(moves, entry, cluster->nodes[i].rack);
        if (best == cluster->node_count || shares < best_shares ||
            (shares == best_shares && moves->loads[i] < moves->loads[best])) {
            best = i;
            best_shares = shares;
        }
    }
    if (best == cluster->node_count)
        return NO_BROKER;
    moves->loads[best]++;
    return cluster->nodes[best].id;
}

/* The new replica takes the old one's position in the list, which preserves the leader
 * preference. */
static void plan(struct moves *moves)
{
    for (size_t i = 0; i < moves->count; i++) {
        struct entry *entry = &moves->entries[i];
        if (entry->state)
            continue;
        bool has_it = contains(entry->replicas, entry->replica_count, moves->to);
        entry->to = moves->to == NO_BROKER ? choose(moves, entry) : has_it ? NO_BROKER : moves->to;
        entry->state = entry->to == NO_BROKER ? "stays" : "moves";
        if (entry->to == NO_BROKER) {
            entry->why = has_it ? "the target broker already has a replica"
                         : moves->cli->cluster->node_count == 1
                             ? "there is no other broker"
                             : "every other broker already has a replica";
            moves->refused++;
            continue;
        }
        for (size_t r = 0; r < entry->replica_count; r++)
            if (entry->replicas[r] == moves->from)
                entry->replicas[r] = entry->to;
    }
}

/* --- the moves -------------------------------------------------------------------------------- */

static void refuse(struct moves *moves, struct entry *entry, int16_t code, struct slice message)
{
    entry->state = "refused";
    entry->why = message.size > 0 ? cli_string(moves->cli, message) : cli_error_of(code)->what;
    moves->refused++;
    moves->done--;
}

/* Sends one request for all chosen partitions, which are ordered by topic. */
static enum cli_exit send_request(struct moves *moves, struct entry **chosen, size_t count)
{
    struct cli *cli = moves->cli;
    struct kafka_alter_partition_reassignments_request request;
    struct kafka_alter_partition_reassignments_response response;
    struct cli_lookup lookup;
    size_t at;
    kafka_alter_partition_reassignments_request_init(&request);
    request.topics = cli_alloc(cli, count, sizeof(*request.topics));
    struct kafka_alter_partition_reassignments_request_partition *partitions =
        cli_alloc(cli, count, sizeof(*partitions));
    cli_lookup_init(&lookup, (uint64_t)cli_now_ms());
    for (size_t i = 0; i < count; i++) {
        partitions[i] = (struct kafka_alter_partition_reassignments_request_partition){
            .partition_index = chosen[i]->partition,
            .replicas = chosen[i]->replicas,
            .replicas_count = chosen[i]->replica_count};
        if (i == 0 || chosen[i]->topic != chosen[i - 1]->topic)
            request.topics[request.topics_count++] =
                (struct kafka_alter_partition_reassignments_request_topic){
                    .name = chosen[i]->topic->name, .partitions = &partitions[i]};
        request.topics[request.topics_count - 1].partitions_count++;
        cli_lookup_put(&lookup, chosen[i]->topic->name, chosen[i]->partition, i);
        chosen[i]->state = "moving";
    }
    moves->done += count;
    struct cli_cluster_call call = {.node = CLI_CLUSTER_CONTROLLER,
                                    .key = KAFKA_API_ALTER_PARTITION_REASSIGNMENTS,
                                    .request = &request,
                                    .response = &response};
    enum cli_exit result = cli_cluster_call(cli, &call);
    for (size_t i = 0; !result && response.error_code && i < count; i++)
        refuse(moves, chosen[i], response.error_code, response.error_message);
    for (size_t t = 0; !result && !response.error_code && t < response.responses_count; t++)
        for (size_t p = 0; p < response.responses[t].partitions_count; p++) {
            const struct kafka_alter_partition_reassignments_response_partition *outcome =
                &response.responses[t].partitions[p];
            if (outcome->error_code &&
                cli_lookup_find(&lookup, response.responses[t].name, outcome->partition_index, &at))
                refuse(moves, chosen[at], outcome->error_code, outcome->error_message);
        }
    cli_lookup_deinit(&lookup);
    return result;
}

static enum cli_exit submit(struct moves *moves)
{
    struct entry **chosen = cli_alloc(moves->cli, REQUEST_PARTITIONS, sizeof(struct entry *));
    size_t count = 0;
    enum cli_exit result = CLI_OK;
    for (size_t i = 0; !result && i < moves->count; i++) {
        if (moves->entries[i].to != NO_BROKER)
            chosen[count++] = &moves->entries[i];
        if (count == REQUEST_PARTITIONS || (count > 0 && i + 1 == moves->count)) {
            result = send_request(moves, chosen, count);
            count = 0;
        }
    }
    return result;
}

/* Has the cluster empty a Leat node, and keep it empty. Other brokers ignore the request, and a
 * user of an account has no right to it. */
static enum cli_exit leaving_record(struct moves *moves, bool is_cancelled)
{
    struct kafka_alter_partition_reassignments_request request;
    struct kafka_alter_partition_reassignments_response response;
    kafka_alter_partition_reassignments_request_init(&request);
    request.leaving_node = moves->from;
    request.cancels_leaving = is_cancelled;
    struct cli_cluster_call call = {.node = CLI_CLUSTER_ANY,
                                    .key = KAFKA_API_ALTER_PARTITION_REASSIGNMENTS,
                                    .request = &request,
                                    .response = &response};
    enum cli_exit result = cli_cluster_call(moves->cli, &call);
    if (result)
        return result;
    moves->is_leaving = response.is_recorded;
    moves->has_hidden &= !moves->is_leaving;
    if (!response.error_code ||
        (cli_error_of(response.error_code)->exit == CLI_DENIED && moves->has_hidden))
        return CLI_OK;
    return cli_error_say(moves->cli, cli_words(moves->cli, "broker %" PRId32, moves->from),
                         response.error_code, response.error_message);
}

/* --- the commands ----------------------------------------------------------------------------- */

static enum cli_exit print(const struct moves *moves)
{
    struct cli *cli = moves->cli;
    struct cli_doc *list = cli_doc_list(cli);
    list->no_rows =
        cli_words(cli, "Broker %s has no replicas%s.", cli_names_label(cli, moves->from),
                  moves->is_chosen    ? " of these topics"
                  : moves->is_leaving ? " of the topics that you can see"
                  : moves->has_hidden ? " in your account"
                                      : "");
    for (size_t i = 0; i < moves->count; i++) {
        const struct entry *entry = &moves->entries[i];
        struct cli_doc *row = cli_doc_row(cli, list);
        cli_doc_add_text(cli, row, "topic", entry->topic->name);
        cli_doc_add(cli, row, "partition", CLI_DOC_NUMBER, entry->partition);
        cli_names_show(cli, cli_doc_add(cli, row, "from", CLI_DOC_NUMBER, moves->from));
        cli_names_show(cli, cli_doc_add(cli, row, "to",
                                        entry->to < 0 ? CLI_DOC_NULL : CLI_DOC_NUMBER, entry->to));
        cli_doc_add_text(cli, row, "state", slice_text(entry->state));
        cli_doc_add_text(cli, row, "why", slice_text(entry->why));
    }
    enum cli_exit result = cli_doc_print(cli, list);
    if (moves->is_leaving)
        cli_note(cli, "The cluster also moves the replicas of internal topics and of other "
                      "accounts. The node is empty when replicas_here in its /clusterz is 0.");
    else if (moves->has_hidden)
        cli_note(cli, "Replicas outside your account stay. Only a user without an account can "
                      "move them, and only off a node with clustered JetStream.");
    return result;
}

/* A broker that is down cannot report its replicas, so the other brokers answer for it. */
static bool may_have_hidden(struct cli *cli, int32_t broker)
{
    if (node_index(cli->cluster, broker) < cli->cluster->node_count)
        return cli_replicas_has_hidden(cli, broker);
    for (size_t i = 0; i < cli->cluster->node_count; i++)
        if (cli_replicas_has_hidden(cli, cli->cluster->nodes[i].id))
            return true;
    return false;
}

static enum cli_exit run(struct moves *moves, const char *what)
{
    struct cli *cli = moves->cli;
    size_t count = 0;
    moves->has_hidden = !moves->is_chosen && may_have_hidden(cli, moves->from);
    enum cli_exit result = entries_find(moves);
    if (result)
        return result;
    plan(moves);
    for (size_t i = 0; i < moves->count; i++)
        count += moves->entries[i].to != NO_BROKER;
    if (cli_flags_has(&cli->flags, CLI_FLAG_DRY_RUN)) {
        result = print(moves);
        cli_note(cli, "Nothing was changed (--dry-run).");
        return result;
    }
    if (count > 0 && !cli_confirm(cli, cli_words(cli, "move %zu replica%s of broker %s to %s",
                                                 count, count == 1 ? "" : "s",
                                                 cli_names_label(cli, moves->from), what)))
        return CLI_USAGE;
    bool empties = moves->to == NO_BROKER;
    if (count == 0 && empties && moves->has_hidden &&
        !cli_confirm(cli, cli_words(cli, "move all replicas off broker %s",
                                    cli_names_label(cli, moves->from))))
        return CLI_USAGE;
    result = submit(moves);
    /* A leaving node gets no new streams, so one that must keep replicas is not marked. */
    if (!result && empties && moves->refused == 0)
        result = leaving_record(moves, false);
    if (!result)
        result = print(moves);
    if (result)
        return result;
    if (moves->done > 0)
        cli_note(cli,
                 "The brokers are copying the records; broker %" PRId32
                 " keeps its replicas until they finish. leat cluster status shows the progress.",
                 moves->from);
    if (moves->refused == 0 && !moves->has_hidden)
        return CLI_OK;
    return moves->done > 0 ? CLI_PARTIAL : CLI_FAILED;
}

/* The source broker may be down, but the target broker must be live. */
enum cli_exit cli_reassign_move(struct cli *cli)
{
    struct moves moves = {.cli = cli, .to = NO_BROKER};
    size_t count = cli->argument_count - 2;
    struct slice *names = cli_alloc(cli, count + 1, sizeof(*names));
    for (size_t i = 0; i < count; i++)
        names[i] = slice_text(cli->arguments[i + 2]);
    enum cli_exit result = cli_names_parse(cli, cli->arguments[0], &moves.from);
    if (!result)
        result = cli_names_parse(cli, cli->arguments[1], &moves.to);
    if (!result && moves.from == moves.to)
        return cli_fail(cli, CLI_USAGE,
                        "leat cluster leave chooses the target brokers automatically",
                        "broker %" PRId32 " is both the source and the target", moves.to);
    moves.is_chosen = count > 0;
    if (!result)
        result = count > 0 ? cli_topics_require(cli, names, count, &moves.topics)
                           : cli_topics_fetch(cli, NULL, 0, &moves.topics);
    if (!result && node_index(cli->cluster, moves.to) == cli->cluster->node_count)
        return cli_fail(cli, CLI_NOT_FOUND, "leat cluster info lists the live brokers",
                        "broker %" PRId32 " was not found", moves.to);
    return result ? result
                  : run(&moves, cli_words(cli, "broker %s", cli_names_label(cli, moves.to)));
}

static enum cli_exit leaving_cancel(struct moves *moves)
{
    struct cli *cli = moves->cli;
    if (cli_flags_has(&cli->flags, CLI_FLAG_DRY_RUN)) {
        cli_note(cli, "Nothing was changed (--dry-run).");
        return CLI_OK;
    }
    enum cli_exit result = leaving_record(moves, true);
    if (!result && !moves->is_leaving)
        return cli_fail(cli, CLI_NOT_FOUND, NULL,
                        "broker %" PRId32 " is not a Leat node with clustered JetStream",
                        moves->from);
    if (!result)
        cli_note(cli, "Broker %" PRId32 " is in service. Moves that have begun will complete.",
                 moves->from);
    return result;
}

enum cli_exit cli_reassign_leave(struct cli *cli)
{
    struct moves moves = {.cli = cli, .to = NO_BROKER};
    enum cli_exit result = cli_names_parse(cli, cli->arguments[0], &moves.from);
    if (!result && cli_flags_has(&cli->flags, CLI_FLAG_CANCEL))
        return leaving_cancel(&moves);
    if (!result)
        result = cli_topics_fetch(cli, NULL, 0, &moves.topics);
    return result ? result : run(&moves, "the other brokers");
}
