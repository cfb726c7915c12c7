// Searches each core in turn for a client connection, and closes it.
// SPDX-License-Identifier: Apache-2.0
#include "kafka/kick.h"

#include <stdlib.h>

#include "kafka/conn.h"
#include "kafka/state.h"

struct search {
    struct core_message message;
    uint64_t id;
    bool is_found;
    unsigned next; /* next core to visit */
    unsigned count;
    kafka_kick_fn fn;
    void *arg;
};

/* Visits the cores in order, starting with core 0, and then returns to core 0. */
static void search_step(struct core *core, struct core_message *message)
{
    struct search *search = CONTAINER_OF(message, struct search, message);
    if (search->next > search->count) {
        search->fn(search->arg, search->is_found);
        free(search);
        return;
    }
    list_for_each_safe (node, following, &kafka_core(core)->usages) {
        const struct kafka_usage *usage = LIST_ENTRY(node, struct kafka_usage, node);
        if (usage->id != search->id || search->is_found)
            continue;
        search->is_found = true;
        conn_abort(kafka_conn_conn(usage->conn), CONN_CLOSED_BY_US);
    }
    unsigned to = search->next++;
    core_send(core, to < search->count ? to : 0, message);
}

void kafka_kick_client(struct kafka *kafka, uint64_t id, kafka_kick_fn fn, void *arg)
{
    struct core *core = reactor_core(kafka->options.reactor, 0);
    struct search *search = malloc(sizeof(*search));
    if (!search) {
        fn(arg, false);
        return;
    }
    *search = (struct search){.message.run = search_step,
                              .id = id,
                              .next = 1,
                              .count = reactor_core_count(kafka->options.reactor),
                              .fn = fn,
                              .arg = arg};
    core_send(core, 0, &search->message);
}
