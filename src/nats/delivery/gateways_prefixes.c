// Remembers the prefixes of the requests that a client has received from other clusters.
// SPDX-License-Identifier: Apache-2.0
//
// The table belongs to the connection, so it moves between cores with it. An answer whose prefix
// was forgotten follows the interest in its subject, which has usually arrived by then.
#include <stdlib.h>

#include "nats/delivery/gateways.h"
#include "nats/delivery/pending.h"

struct prefix {
    struct list node;
    uint64_t until_ns;
    size_t size;    /* of text */
    uint8_t text[] COUNTED_BY(size); /* the routed subject */
};

struct nats_prefixes {
    struct map by_subject; /* struct prefix, by the plain subject */
    struct list by_age;    /* the oldest first */
    struct budget_overhead memory;
};

static struct slice subject_of(const struct prefix *prefix)
{
    return nats_leaves_unrouted(slice_make(prefix->text, prefix->size));
}

/* This includes the entry's share of the map. */
static size_t charge_of(const struct prefix *prefix)
{
    return sizeof(*prefix) + prefix->size + (size_t)6 * BUDGET_MALLOC_SIZE;
}

static void prefix_free(struct nats_prefixes *table, struct prefix *prefix)
{
    (void)map_remove(&table->by_subject, subject_of(prefix));
    list_remove(&prefix->node);
    budget_overhead_set(&table->memory, table->memory.size - charge_of(prefix));
    free(prefix);
}

/* Frees up to count_max of the oldest entries, if they have expired or memory is short. */
static void prune(struct nats_prefixes *table, uint64_t now_ns, size_t count_max)
{
    for (size_t i = 0; i < count_max && !list_empty(&table->by_age); i++) {
        struct prefix *oldest = LIST_ENTRY(list_first(&table->by_age), struct prefix, node);
        if (now_ns < oldest->until_ns && !budget_is_full(table->memory.budget) &&
            nats_pending_has_room(table->memory.budget, table->by_subject.count))
            return;
        prefix_free(table, oldest);
    }
}

static struct nats_prefixes *table_new(struct core *core)
{
    struct nats_prefixes *table = calloc(1, sizeof(*table));
    if (!table)
        return NULL;
    map_init(&table->by_subject, core_random(core));
    list_init(&table->by_age);
    table->memory.budget = reactor_budget(core_reactor(core));
    return table;
}

void nats_gateways_remember(struct nats_conn *conn, const struct nats_message *request)
{
    struct slice routed = nats_gateways_reply(request);
    uint64_t now_ns = core_now_ns(conn->home->core);
    if (!conn->prefixes)
        conn->prefixes = table_new(conn->home->core);
    struct nats_prefixes *table = conn->prefixes;
    if (!table)
        return;
    struct prefix *prefix = map_get(&table->by_subject, request->reply);
    if (prefix)
        prefix_free(table, prefix);
    prune(table, now_ns, NATS_PENDING_DROPS_MAX);
    prefix = malloc(sizeof(*prefix) + routed.size);
    if (!prefix)
        return;
    *prefix = (struct prefix){.until_ns = now_ns + NATS_GATEWAYS_RECENT_NS, .size = routed.size};
    slice_put(prefix->text, routed);
    if (!map_put(&table->by_subject, subject_of(prefix), prefix, NULL)) {
        free(prefix);
        return;
    }
    list_push_back(&table->by_age, &prefix->node);
    budget_overhead_set(&table->memory, table->memory.size + charge_of(prefix));
}

struct slice nats_gateways_recall(struct nats_conn *conn, struct slice subject)
{
    const struct prefix *prefix =
        conn->prefixes ? map_get(&conn->prefixes->by_subject, subject) : NULL;
    return prefix && core_now_ns(conn->home->core) < prefix->until_ns
               ? slice_make(prefix->text, NATS_LEAVES_GATEWAY_PREFIX_SIZE)
               : SLICE_NULL;
}

void nats_gateways_forget(struct nats_conn *conn, bool is_all)
{
    struct nats_prefixes *table = conn->prefixes;
    if (!table)
        return;
    prune(table, is_all ? UINT64_MAX : core_now_ns(conn->home->core), SIZE_MAX);
    if (!list_empty(&table->by_age))
        return;
    CHECK(table->memory.size == 0);
    map_deinit(&table->by_subject);
    free(table);
    conn->prefixes = NULL;
}
