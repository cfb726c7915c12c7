// Chooses the remedy for damaged records, and accepts their loss.
// SPDX-License-Identifier: Apache-2.0
#include "cli/damage.h"

#include <inttypes.h>

#include "cli/client/delete_records.h"
#include "cli/client/error.h"
#include "lib/wire/kafka_describe_log_dirs.h"
#include "lib/wire/kafka_error.h"

#define COORDINATOR_REMEDY                                                                         \
    "restore the data directory from a backup, or accept the loss of the group and "               \
    "transaction state that was stored there"

/* Topics that hold the server's state. Their readers skip damage without an acceptance. */
static const struct {
    const char *topic;
    const char *remedy;
} STATE_REMEDIES[] = {
    {"__consumer_offsets", COORDINATOR_REMEDY},
    {"__transaction_state", COORDINATOR_REMEDY},
    {"__share_group_state", COORDINATOR_REMEDY},
    {"__jetstream",
     "JetStream consumers may be missing, so interest and work-queue streams keep all messages; "
     "the server's log lists these streams. For each, create the missing consumers, then run nats "
     "req '$JS.API.STREAM.CONFIRM.NAME' '' (docs/jetstream.md)"},
    {"_schemas", "the registry serves the intact schemas and does not reuse the lost ids; register "
                 "each lost schema again with its former id in IMPORT mode (docs/schemas.md), or "
                 "restore the data directory from a backup"},
    {"__mqtt", "MQTT sessions, queued messages or retained messages may be missing; the others are "
               "served, and a backup may still have the lost ones"},
    {"__queries", "queries whose later changes may be lost are paused; check each, then RESUME it"},
    {"__leat_metadata", "shared settings may be missing; restore a backup, or set them again"},
    {"__audit_log", "readers skip the lost audit events; a backup may still have them"},
};

/* Returns NULL for a topic of users. */
static const char *state_remedy(struct slice topic)
{
    for (size_t i = 0; i < COUNT_OF(STATE_REMEDIES); i++)
        if (slice_equal_text(topic, STATE_REMEDIES[i].topic))
            return STATE_REMEDIES[i].remedy;
    return NULL;
}

/* In a cluster, a partition that the metadata does not show may have other replicas too. */
static bool may_have_other_replicas(const struct cli_damage *damage)
{
    for (size_t t = 0; t < damage->topics->topics_count; t++) {
        const struct kafka_metadata_response_topic *topic = &damage->topics->topics[t];
        for (size_t p = 0; p < topic->partitions_count && slice_equal(topic->name, damage->topic);
             p++)
            if (topic->partitions[p].partition_index == damage->partition)
                return topic->partitions[p].replica_nodes_count > 1;
    }
    return damage->is_in_cluster;
}

const char *cli_damage_remedy(struct cli *cli, const struct cli_damage *damage)
{
    const char *for_state = state_remedy(damage->topic);
    const char *command = cli_words(cli, "leat topic accept-loss %s %" PRId64 "-%" PRId64 " -p %d",
                                    cli_string(cli, damage->topic), damage->first, damage->next - 1,
                                    damage->partition);
    if (may_have_other_replicas(damage))
        return cli_words(cli,
                         "the node copies them from another replica when enough are in sync, so "
                         "start all nodes and delete nothing (docs/reference/cluster.md, "
                         "\"Damaged replicas\")%s%s",
                         for_state ? "" : "; if no replica has them, readers stop there until: ",
                         for_state ? "" : command);
    return for_state ? for_state
                     : cli_words(cli,
                                 "readers stop at these records; restore the data directory from a "
                                 "backup, or skip them with: %s",
                                 command);
}

/* --- leat topic accept-loss ------------------------------------------------------------------- */

struct losses {
    struct cli_damage *list;
    size_t count;
};

static enum cli_exit accept_send(struct cli *cli, const struct cli_damage *damage)
{
    struct cli_delete_records deletion = {.node = CLI_CLUSTER_ANY,
                                          .topic = damage->topic,
                                          .partition = {.partition_index = damage->partition,
                                                        .offset = -2,
                                                        .loss_first = damage->first,
                                                        .loss_next = damage->next}};
    enum cli_exit result = cli_delete_records_send(cli, &deletion);
    if (result)
        return result;
    const char *name = deletion.name;
    int16_t code = deletion.code;
    if (code == KAFKA_INVALID_TOPIC_EXCEPTION)
        return cli_fail(cli, CLI_USAGE, "leat doctor names the remedy",
                        "%s holds the server's own state, whose damage stops no reader", name);
    if (code == KAFKA_OFFSET_OUT_OF_RANGE || code == KAFKA_NOT_LEADER_OR_FOLLOWER)
        return cli_fail(cli, CLI_FAILED, "connect to a server of Leat 0.7 or later",
                        "this server cannot accept a loss");
    if (code)
        return cli_error_say(cli, name, code, SLICE_NULL);
    cli_note(cli, "Readers of %s now skip damaged records from offset %" PRId64 " to %" PRId64 ".",
             name, damage->first, damage->next - 1);
    return CLI_OK;
}

static bool is_selected(struct cli *cli, struct slice topic, int32_t partition)
{
    size_t position = 0;
    int64_t number;
    bool has_partition = !cli_flags_has(&cli->flags, CLI_FLAG_PARTITION);
    for (const char *text; (text = cli_flags_next(&cli->flags, CLI_FLAG_PARTITION, &position));)
        has_partition |= text_parse_i64(slice_text(text), &number) && number == partition;
    return has_partition && (cli->argument_count > 0 ? slice_equal_text(topic, cli->arguments[0])
                                                     : !state_remedy(topic));
}

static void losses_add(struct cli *cli, struct losses *losses, struct cli_damage damage)
{
    if ((losses->count & (losses->count - 1)) == 0) { /* the capacity is a power of two */
        struct cli_damage *grown = cli_alloc(cli, 2 * losses->count + 1, sizeof(*grown));
        for (size_t i = 0; i < losses->count; i++)
            grown[i] = losses->list[i];
        losses->list = grown;
    }
    losses->list[losses->count++] = damage;
}

static void losses_of_topic(struct cli *cli, struct losses *losses,
                            const struct kafka_describe_log_dirs_response_topic *topic)
{
    for (size_t i = 0; i < topic->partitions_count; i++) {
        const struct kafka_describe_log_dirs_response_partition *found = &topic->partitions[i];
        if (found->damage_next > found->damage_first &&
            is_selected(cli, topic->name, found->partition_index))
            losses_add(cli, losses,
                       (struct cli_damage){.topic = topic->name,
                                           .partition = found->partition_index,
                                           .first = found->damage_first,
                                           .next = found->damage_next});
    }
}

static enum cli_exit losses_reported(struct cli *cli, struct losses *losses)
{
    enum cli_exit result = cli_cluster_open(cli);
    for (size_t i = 0; !result && i < cli->cluster->node_count; i++) {
        struct kafka_describe_log_dirs_request request;
        struct kafka_describe_log_dirs_response response;
        kafka_describe_log_dirs_request_init(&request);
        struct cli_cluster_call call = {.node = cli->cluster->nodes[i].id,
                                        .key = KAFKA_API_DESCRIBE_LOG_DIRS,
                                        .request = &request,
                                        .response = &response};
        result = cli_cluster_call(cli, &call);
        if (!result && response.error_code)
            result = cli_error_say(cli, "the list of damage", response.error_code, SLICE_NULL);
        for (size_t r = 0; !result && r < response.results_count; r++)
            for (size_t t = 0; t < response.results[r].topics_count; t++)
                losses_of_topic(cli, losses, &response.results[r].topics[t]);
    }
    if (result || losses->count > 0)
        return result;
    return cli_fail(
        cli, CLI_NOT_FOUND,
        "if a reader's error or the server's log names offsets, give them as FIRST-LAST",
        "no such damage is reported");
}

static enum cli_exit losses_named(struct cli *cli, struct losses *losses)
{
    const char *range = cli->arguments[1], *dash = strchr(range, '-');
    const char *index = cli_flags_text(&cli->flags, CLI_FLAG_PARTITION, NULL);
    int64_t first, last, partition;
    if (!dash || !text_parse_i64(slice_make(range, (size_t)(dash - range)), &first) ||
        !text_parse_i64(slice_text(dash + 1), &last) || last < first || last == INT64_MAX)
        return cli_fail(cli, CLI_USAGE, "give the first and the last offset, as in 17-19",
                        "invalid offsets '%s'", range);
    if (!index)
        return cli_fail(cli, CLI_USAGE, "add it, as in -p 0", "offsets need a partition");
    for (size_t at = 0; (index = cli_flags_next(&cli->flags, CLI_FLAG_PARTITION, &at));) {
        if (!text_parse_i64(slice_text(index), &partition) || partition < 0 ||
            partition > INT32_MAX)
            return cli_fail(cli, CLI_USAGE, NULL, "invalid partition '%s'", index);
        losses_add(cli, losses,
                   (struct cli_damage){.topic = slice_text(cli->arguments[0]),
                                       .partition = (int32_t)partition,
                                       .first = first,
                                       .next = last + 1});
    }
    return CLI_OK;
}

enum cli_exit cli_damage_accept(struct cli *cli)
{
    struct losses losses = {.count = 0};
    bool is_dry = cli_flags_has(&cli->flags, CLI_FLAG_DRY_RUN);
    if (cli_flags_has(&cli->flags, CLI_FLAG_ALL) == (cli->argument_count > 0))
        return cli_fail(cli, CLI_USAGE, "leat doctor lists the damaged topics",
                        "name one topic, or use --all");
    enum cli_exit result =
        cli->argument_count == 2 ? losses_named(cli, &losses) : losses_reported(cli, &losses);
    if (!result && !is_dry && !cli_confirm(cli, "give up the damaged records for good"))
        return CLI_USAGE;
    for (size_t i = 0; !result && i < losses.count; i++) {
        const struct cli_damage *damage = &losses.list[i];
        if (is_dry)
            cli_note(cli,
                     "%s partition %d would lose the damaged records from offset %" PRId64
                     " to %" PRId64 ".",
                     cli_string(cli, damage->topic), damage->partition, damage->first,
                     damage->next - 1);
        else
            result = accept_send(cli, damage);
    }
    return result;
}
