// Counts the redirects of a connection at the same offset of a partition.
// SPDX-License-Identifier: Apache-2.0
#include "kafka/redirects.h"

#include <stdlib.h>

#include "kafka/conn.h"
#include "lib/base/endian.h"
#include "lib/base/point.h"
#include "lib/base/units.h"

/* One return is normal: the follower may have learned of a new leader a moment later. */
#define ATTEMPTS_MAX 2
/* Longer than a client's attempts to connect, and shorter than its lease of a follower. */
#define RETURN_NS      (60 * NS_PER_S)
#define SERVE_NS       (30 * NS_PER_S)
#define PARTITIONS_MAX 65536
#define ENTRY_COST     (sizeof(struct entry) + 8 * sizeof(void *)) /* with its share of the map */

struct entry {
    int64_t offset;
    uint64_t sent_ns;
    uint64_t served_until_ns;
    unsigned attempts;
};

/* Topic ids are random, and a collision only miscounts. */
static uint64_t key_of(struct kafka_redirects_position position)
{
    return be64_get(position.topic_id->bytes) + be64_get(position.topic_id->bytes + 8) +
           (uint32_t)position.index;
}

static bool is_return(const struct entry *entry, int64_t offset, uint64_t now_ns)
{
    return entry->offset == offset && now_ns - entry->sent_ns < RETURN_NS;
}

bool kafka_redirects_allow(const struct kafka_request *request,
                           struct kafka_redirects_position position)
{
    uint64_t now_ns = core_now_ns(request->core);
    const struct map *map = request->conn ? &kafka_conn_redirects(request->conn)->map : NULL;
    struct entry *entry = map && map->count > 0 ? map_get_u64(map, key_of(position)) : NULL;
    if (entry && entry->attempts >= ATTEMPTS_MAX && is_return(entry, position.offset, now_ns)) {
        SOMETIMES("fetch: a leader serves a consumer that keeps returning", true);
        entry->attempts = 0;
        entry->served_until_ns = now_ns + SERVE_NS;
    }
    return !entry || now_ns >= entry->served_until_ns;
}

static struct entry *entry_get(struct kafka_redirects *redirects, struct core *core, uint64_t key)
{
    struct budget *budget = reactor_budget(core_reactor(core));
    struct entry *entry = redirects->map.count > 0 ? map_get_u64(&redirects->map, key) : NULL;
    if (entry)
        return entry;
    if (redirects->map.count == 0 || redirects->map.count == PARTITIONS_MAX) {
        kafka_redirects_clear(redirects, core);
        map_init(&redirects->map, core_random(core));
    }
    if (!budget_charge(budget, ENTRY_COST))
        return NULL;
    entry = calloc(1, sizeof(*entry));
    if (entry && map_put_u64(&redirects->map, key, entry, NULL))
        return entry;
    free(entry);
    budget_release(budget, ENTRY_COST);
    return NULL;
}

void kafka_redirects_add(const struct kafka_request *request,
                         struct kafka_redirects_position position)
{
    uint64_t now_ns = core_now_ns(request->core);
    if (!request->conn)
        return;
    struct entry *entry =
        entry_get(kafka_conn_redirects(request->conn), request->core, key_of(position));
    if (!entry)
        return;
    entry->attempts = is_return(entry, position.offset, now_ns) ? entry->attempts + 1 : 1;
    entry->offset = position.offset;
    entry->sent_ns = now_ns;
}

void kafka_redirects_clear(struct kafka_redirects *redirects, struct core *core)
{
    struct entry *entry;
    size_t position = 0;
    while ((entry = map_next(&redirects->map, &position)))
        free(entry);
    budget_release(reactor_budget(core_reactor(core)), redirects->map.count * ENTRY_COST);
    map_deinit(&redirects->map);
    *redirects = (struct kafka_redirects){0};
}
