// Caches addresses briefly, so that many connections to one host need only one lookup.
// SPDX-License-Identifier: Apache-2.0
#include "lib/reactor/dns_cache.h"

#include <stdlib.h>

#include "lib/base/units.h"
#include "lib/reactor/conn_state.h"

struct name {
    struct list node; /* in core->conns.names */
    struct core_work work;
    struct core_task task; /* delivers the cached result */
    struct list waiting;
    bool is_busy; /* a lookup is running on the worker thread */
    uint64_t until_ns;
    int count;
    struct sockaddr_storage addresses[DNS_CACHE_ADDRESSES_MAX];
    char host[DNS_CACHE_HOST_SIZE_MAX + 1];
};

/* Calls the waiting callbacks with a copy of the result, because a callback may look up another
 * name and thereby free this entry. */
static void notify(struct name *name)
{
    struct list waiting, *node;
    struct sockaddr_storage addresses[DNS_CACHE_ADDRESSES_MAX];
    int count = name->count;
    memcpy(addresses, name->addresses, sizeof(addresses));
    list_init(&waiting);
    list_splice_back(&waiting, &name->waiting);
    while ((node = list_pop_front(&waiting)) != NULL) {
        struct dns_cache_wait *wait = LIST_ENTRY(node, struct dns_cache_wait, node);
        wait->done(wait, addresses, count);
    }
}

static void task_run(struct core *core, struct core_task *task)
{
    notify(CONTAINER_OF(task, struct name, task));
}

static void look_up_run(struct core_work *work)
{
    struct name *name = CONTAINER_OF(work, struct name, work);
    struct os *os = work->core->os;
    name->count = os->ops->resolve(os, name->host, name->addresses, DNS_CACHE_ADDRESSES_MAX);
}

static void look_up_done(struct core *core, struct core_work *work)
{
    struct name *name = CONTAINER_OF(work, struct name, work);
    name->is_busy = false;
    name->until_ns = name->count > 0 ? core->now_ns + DNS_CACHE_TTL_MS * NS_PER_MS : 0;
    notify(name);
}

static void name_free(struct name *name)
{
    list_remove(&name->node);
    core_task_cancel(&name->task);
    free(name);
}

/* Returns the host's entry or NULL, and frees other entries that have expired. */
static struct name *find(struct core *core, const char *host)
{
    struct name *found = NULL;
    list_for_each_safe (node, following, &core->conns.names) {
        struct name *name = LIST_ENTRY(node, struct name, node);
        if (strcmp(name->host, host) == 0)
            found = name;
        else if (!name->is_busy && list_empty(&name->waiting) && name->until_ns <= core->now_ns)
            name_free(name);
    }
    return found;
}

bool dns_cache_resolve(struct core *core, const char *host, struct dns_cache_wait *wait)
{
    struct name *name = find(core, host);
    CHECK(strlen(host) <= DNS_CACHE_HOST_SIZE_MAX);
    if (!name) {
        name = calloc(1, sizeof(*name));
        if (!name)
            return false;
        memcpy(name->host, host, strlen(host));
        core_task_init(&name->task, task_run);
        list_init(&name->waiting);
        list_init(&name->node);
        list_push_back(&core->conns.names, &name->node);
    }
    list_init(&wait->node);
    list_push_back(&name->waiting, &wait->node);
    if (name->until_ns > core->now_ns) {
        core_task_post(core, &name->task);
    } else if (!name->is_busy) {
        name->is_busy = true;
        core_task_cancel(&name->task); /* it would read the result that the worker writes */
        name->work = (struct core_work){.run = look_up_run, .done = look_up_done};
        core_work_submit(core, CORE_LANE_DNS, &name->work);
    }
    return true;
}

void dns_cache_cancel(struct dns_cache_wait *wait)
{
    list_remove(&wait->node);
}

void dns_cache_deinit(struct core *core)
{
    list_for_each_safe (node, following, &core->conns.names)
        name_free(LIST_ENTRY(node, struct name, node));
}
