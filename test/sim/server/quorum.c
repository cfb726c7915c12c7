// Looks into the nodes for the copies of committed records.
// SPDX-License-Identifier: Apache-2.0
//
// A client would notice a missing copy only if the leader failed within the next milliseconds.
#include "sim/server/quorum.h"

#include <inttypes.h>

#define UNKNOWN_END INT64_MAX

static struct sim *sim;
static int64_t ends[PARTITIONS_MAX]; /* of the committed records, by the controller's partitions */
static void (*grown_pass)(struct controller *c);

static int64_t durable_end(const struct member *member, const struct model_partition *partition)
{
    const struct store_log_key key = {partition->topic_id, (uint32_t)partition->index};
    const struct server *server = member->server;
    if (!server || !server->homes || server->draining || (member->faults_had & QUORUM_REPAIRS))
        return UNKNOWN_END;
    for (unsigned i = 0; i < member->core_count; i++) {
        const struct cluster_replica *replica =
            cluster_replicas_find(cluster_homes_at(server->homes, i)->replicas, &key);
        if (replica && replica->log)
            return store_log_durable(replica->log);
    }
    return UNKNOWN_END;
}

/* The final checks of other workloads put old disks back. */
static void partition_check(int32_t at)
{
    const struct model_partition *partition = &sim->site.controller.partitions[at];
    int count = 0;
    if (!partition->topic || ends[at] == 0 || sim->is_ending)
        return;
    for (int32_t id = 1; id <= sim->hub_count; id++) {
        if (!(partition->members & 1u << id))
            continue;
        int64_t end = durable_end(&sim->site.members[id], partition);
        bool may_lead = (partition->in_sync | partition->eligible) & 1u << id;
        REQUIRE(&sim->site.world, end >= ends[at] || !may_lead,
                "n%d may lead %s-%d, but lacks the committed offset %" PRId64, id, partition->topic,
                partition->index, end);
        count += end >= ends[at];
    }
    REQUIRE(&sim->site.world, count >= partition->in_sync_min,
            "offset %" PRId64 " of %s-%d is committed with %d copies", ends[at] - 1,
            partition->topic, partition->index, count);
}

static void grown(struct controller *c)
{
    grown_pass(c);
    for (int32_t at = 0; at < c->partition_count; at++)
        partition_check(at);
}

void quorum_note(struct sim *noted, const char *topic, int32_t index, int64_t offset)
{
    struct controller *c = &noted->site.controller;
    int32_t at = partition_named(c, slice_text(topic), index);
    if (at < 0 || offset < ends[at])
        return;
    if (!sim) {
        sim = noted;
        grown_pass = c->on_grown;
        c->on_grown = grown;
    }
    ends[at] = offset + 1;
    partition_check(at);
}
