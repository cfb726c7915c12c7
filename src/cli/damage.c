// Chooses the remedy for damaged records.
// SPDX-License-Identifier: Apache-2.0
#include "cli/damage.h"

#include <inttypes.h>

#define COORDINATOR_REMEDY                                                                         \
    "restore the data directory from a backup, or accept the loss of the group and "               \
    "transaction state that was stored there"

/* Topics that hold the server's state. A trim is refused there, or would delete intact state. */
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
    {"__audit_log", "readers skip the lost audit events; a backup may still have them"},
};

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
    if (may_have_other_replicas(damage))
        return "the node copies them from another replica when enough are in sync, so start all "
               "nodes and delete nothing (docs/reference/cluster.md, \"Damaged replicas\")";
    for (size_t i = 0; i < COUNT_OF(STATE_REMEDIES); i++)
        if (slice_equal_text(damage->topic, STATE_REMEDIES[i].topic))
            return STATE_REMEDIES[i].remedy;
    return cli_words(
        cli,
        "consumers skip these records; restore the data directory from a backup, or discard them "
        "and all older records: leat topic trim %s --partition %d --before %" PRId64,
        cli_string(cli, damage->topic), damage->partition, damage->next);
}
