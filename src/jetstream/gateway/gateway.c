// Keeps the list of regions, writes their keys to the registry, and gives each core their shards.
// SPDX-License-Identifier: Apache-2.0
#include <stdlib.h>

#include "jetstream/copy/copy.h"
#include "jetstream/gateway/state.h"
#include "jetstream/meta/meta.h"
#include "jetstream/stream/drain.h"

#define PREFIX  "gateway/"
#define STATE   "state"
#define TICK_NS (100 * NS_PER_MS)

static const char *const states[] = {
    [JETSTREAM_GATEWAY_UNKNOWN] = "unknown", [JETSTREAM_GATEWAY_UNSETTLED] = "unsettled",
    [JETSTREAM_GATEWAY_MEMBER] = "member",   [JETSTREAM_GATEWAY_EXCUSED] = "excused",
    [JETSTREAM_GATEWAY_ABSENT] = "absent",
};

/* Messages between cores may arrive after the close, so each holds a reference. */
struct jetstream_gateway_tables {
    _Atomic uint32_t refs;
    struct jetstream *js; /* NULL once closed */
    unsigned count;
    struct table {
        struct jetstream_distant distant;
        struct jetstream_gateway_tables *all;
    } cores[];
};

/* A new shard, on its way to one core. */
struct change {
    struct core_message message;
    struct jetstream_gateway_tables *tables;
    struct jetstream_shard *shard; /* a reference; NULL if it is empty */
    unsigned index;
    size_t region_size;
    uint8_t region[] COUNTED_BY(region_size);
};

uint64_t jetstream_gateway_term(const struct jetstream_gateway *gateway)
{
    return gateway->mode->is_leader(gateway->js) && !gateway->is_stopping && !gateway->is_incomplete
               ? broker_registry_term(gateway->registry)
               : 0;
}

const struct jetstream_gateway_mode *jetstream_gateway_mode(const struct jetstream_gateway *gateway)
{
    return gateway->mode;
}

enum jetstream_gateway_verdict
jetstream_gateway_conflict(const struct jetstream_gateway *gateway,
                           const struct jetstream_shard_stream *stream)
{
    enum jetstream_gateway_verdict verdict = gateway->mode->judge(gateway->js, stream, true);
    return stream->is_ready && verdict >= JETSTREAM_GATEWAY_OVERLAP ? verdict
                                                                    : JETSTREAM_GATEWAY_FREE;
}

size_t jetstream_gateway_conflict_count(const struct jetstream_gateway *gateway)
{
    struct jetstream_distant_walk walk = {0};
    const struct jetstream_shard_stream *stream;
    size_t count = 0;
    while (gateway && !gateway->is_stopping &&
           (stream = jetstream_distant_next(gateway->js->distant, &walk)))
        count += jetstream_gateway_conflict(gateway, stream) != JETSTREAM_GATEWAY_FREE;
    return count;
}

/* --- regions ---------------------------------------------------------------------------------- */

static struct jetstream_region *region_at(const struct jetstream_gateway *gateway,
                                          struct list *node)
{
    return node == &gateway->regions ? NULL : LIST_ENTRY(node, struct jetstream_region, node);
}

static struct jetstream_region *region_find(const struct jetstream_gateway *gateway,
                                            struct slice name)
{
    struct jetstream_region *region = region_at(gateway, gateway->regions.next);
    while (region && !slice_equal(region->view.name, name))
        region = region_at(gateway, region->node.next);
    return region;
}

struct jetstream_region *jetstream_gateway_region(struct jetstream_gateway *gateway,
                                                  struct slice name)
{
    struct jetstream_region *region = region_find(gateway, name);
    if (region || !(region = calloc(1, sizeof(*region) + name.size)))
        return region;
    region->gateway = gateway;
    region->view.name = slice_make(region->text, name.size);
    (void)slice_put(region->text, name);
    list_push_back(&gateway->regions, &region->node);
    return region;
}

bool jetstream_gateway_survey(struct jetstream_gateway *gateway)
{
    struct bus_peers *peers = gateway->js->bus->peers;
    struct bus_region found;
    list_for_each (node, &gateway->regions) {
        struct jetstream_gateway_region *view = &region_at(gateway, node)->view;
        view->is_listed = view->is_connected = view->has_jetstream = view->shares_users = false;
    }
    for (size_t at = 0; peers->ops->region_next(peers, &at, &found);) {
        struct jetstream_region *region = jetstream_gateway_region(gateway, found.name);
        if (!region)
            return false;
        region->view.is_listed = true;
        region->view.is_connected = found.is_connected;
        region->view.has_jetstream = found.has_jetstream;
        region->view.shares_users = found.shares_users;
    }
    return true;
}

static bool is_known(const struct jetstream_region *region)
{
    return region->view.is_listed || region->view.state != JETSTREAM_GATEWAY_UNKNOWN;
}

const struct jetstream_gateway_region *jetstream_gateway_find(struct jetstream_gateway *gateway,
                                                              struct slice name)
{
    (void)jetstream_gateway_survey(gateway);
    const struct jetstream_region *region = region_find(gateway, name);
    return region && is_known(region) ? &region->view : NULL;
}

const struct jetstream_gateway_region *
jetstream_gateway_next(struct jetstream_gateway *gateway,
                       const struct jetstream_gateway_region *after)
{
    if (!after)
        (void)jetstream_gateway_survey(gateway);
    const struct list *node =
        after ? &CONTAINER_OF(after, const struct jetstream_region, view)->node : &gateway->regions;
    const struct jetstream_region *region = region_at(gateway, node->next);
    while (region && !is_known(region))
        region = region_at(gateway, region->node.next);
    return region ? &region->view : NULL;
}

const char *jetstream_gateway_state_name(enum jetstream_gateway_state state)
{
    return states[state];
}

/* An unsettled region may have confirmed a stream whose push is late or lost. */
const struct jetstream_gateway_region *jetstream_gateway_doubted(struct jetstream_gateway *gateway,
                                                                 uint64_t since_ns)
{
    const struct jetstream_gateway_region *doubted = NULL;
    (void)jetstream_gateway_survey(gateway);
    list_for_each (node, &gateway->regions) {
        struct jetstream_region *region = region_at(gateway, node);
        bool is_old =
            region->view.state == JETSTREAM_GATEWAY_UNSETTLED && region->copied_ns < since_ns;
        if (is_old)
            jetstream_gateway_copy_poll_early(region);
        if (is_old || (region->view.state == JETSTREAM_GATEWAY_UNKNOWN && is_known(region)))
            doubted = doubted ? doubted : &region->view;
    }
    return doubted;
}

/* --- writing ---------------------------------------------------------------------------------- */

struct writing {
    struct broker_registry_call call;
    struct jetstream *js;
    jetstream_gateway_done_fn done;
    void *arg;
};

static void written(struct broker_registry_call *call)
{
    struct writing *writing = CONTAINER_OF(call, struct writing, call);
    if (writing->done)
        writing->done(writing->arg, call->err);
    jetstream_drain_release(writing->js);
    free(writing);
}

struct slice jetstream_gateway_key(const char *prefix, struct slice region, unsigned index,
                                   struct arena *arena)
{
    struct text key = {0};
    text_add_format(&key, "%s%.*s/", prefix, (int)region.size, (const char *)region.data);
    if (index < JETSTREAM_SHARD_COUNT)
        text_add_format(&key, "%u", index);
    else
        text_add_text(&key, STATE);
    struct slice copy = key.failed ? SLICE_NULL : arena_copy(arena, text_slice(&key));
    text_deinit(&key);
    return copy;
}

enum err jetstream_gateway_write(struct jetstream_gateway *gateway,
                                 const struct jetstream_gateway_write *write)
{
    struct broker_registry_change changes[2 * JETSTREAM_SHARD_COUNT + 1];
    struct slice state = write->state ? slice_text(states[write->state]) : SLICE_NULL;
    uint64_t term = jetstream_gateway_term(gateway);
    struct writing *writing = term ? malloc(sizeof(*writing)) : NULL;
    bool has_memory = writing != NULL;
    size_t count = 0;
    struct arena arena;
    arena_init(&arena, 0);
    for (unsigned i = write->shards ? 0 : JETSTREAM_SHARD_COUNT;
         has_memory && i <= JETSTREAM_SHARD_COUNT; i++) {
        struct slice value = i < JETSTREAM_SHARD_COUNT ? write->shards[i] : state;
        if (!value.data)
            continue;
        changes[count] =
            (struct broker_registry_change){jetstream_gateway_key(PREFIX, write->region, i, &arena),
                                            value.size > 0 ? value : SLICE_NULL};
        has_memory = changes[count++].key.data != NULL;
    }
    has_memory =
        has_memory && jetstream_gateway_conflict_keep(gateway, write, &arena, changes, &count);
    if (has_memory && count > 0) {
        *writing = (struct writing){{.done = written}, gateway->js, write->done, write->arg};
        jetstream_drain_hold(gateway->js);
        broker_registry_write(gateway->registry, term, changes, count, &writing->call);
    } else {
        free(writing);
    }
    arena_deinit(&arena);
    return !term ? ERR_MOVED : !has_memory ? ERR_NO_MEMORY : count == 0 ? ERR_INVALID : ERR_OK;
}

enum err jetstream_gateway_excuse(struct jetstream_gateway *gateway, struct slice region,
                                  bool must_forget, jetstream_gateway_done_fn done, void *arg)
{
    const struct jetstream_distant_copy *copy =
        jetstream_distant_copy(gateway->js->distant, region);
    struct slice shards[JETSTREAM_SHARD_COUNT] = {0};
    for (unsigned i = 0; must_forget && copy && i < JETSTREAM_SHARD_COUNT; i++)
        shards[i] = copy->shards[i] ? SLICE_LITERAL("") : SLICE_NULL;
    return jetstream_gateway_write(
        gateway, &(struct jetstream_gateway_write){
                     region, must_forget ? JETSTREAM_GATEWAY_ABSENT : JETSTREAM_GATEWAY_EXCUSED,
                     shards, done, arg});
}

/* --- the tables of the cores ------------------------------------------------------------------ */

static void tables_unref(struct jetstream_gateway_tables *tables)
{
    if (atomic_fetch_sub_explicit(&tables->refs, 1, memory_order_acq_rel) == 1)
        free(tables);
}

/* The origin of a mirror or source may have appeared in another region, or have left it. */
static void table_changed(struct core *core, struct core_task *task)
{
    struct jetstream *js = CONTAINER_OF(task, struct table, distant.changed)->all->js;
    struct jetstream *home = jetstream_node_home_at(js, core_id(core));
    jetstream_copy_accounts_changed(home);
    if (core == js->core && home != js)
        jetstream_copy_accounts_changed(js);
}

/* This region's ACLs on the name of a distant stream apply to its subjects here. */
static void claim_subjects(struct bus *bus, const struct jetstream_shard *shard, bool is_claimed)
{
    for (size_t i = 0; shard && i < shard->count; i++) {
        const struct jetstream_shard_stream *stream = &shard->streams[i];
        const struct bus_claim claim = {.topic = stream->topic,
                                        .subjects = stream->config->subjects,
                                        .subject_count =
                                            is_claimed ? stream->config->subject_count : 0,
                                        .no_ack = true, /* nats_gateways_is_stored() decides that */
                                        .region = stream->region};
        if (claim.topic.size > 0)
            bus->ops->claim(bus, &claim);
    }
}

static void change_arrives(struct core *core, struct core_message *message)
{
    struct change *change = CONTAINER_OF(message, struct change, message);
    struct jetstream_distant *distant = &change->tables->cores[core_id(core)].distant;
    if (change->tables->js) {
        struct slice region = slice_make(change->region, change->region_size);
        const struct jetstream_distant_copy *copy = jetstream_distant_copy(distant, region);
        struct bus *bus = jetstream_node_home_at(change->tables->js, core_id(core))->bus;
        claim_subjects(bus, copy ? copy->shards[change->index] : NULL, false);
        claim_subjects(bus, change->shard, true);
        /* A core that missed a change would send requests to the wrong region. */
        CHECK(jetstream_distant_set(distant, region, change->index,
                                    jetstream_shard_ref(change->shard)));
        core_task_post(core, &distant->changed);
    }
    jetstream_shard_unref(change->shard);
    tables_unref(change->tables);
    free(change);
}

static void tables_set(struct jetstream_gateway *gateway, struct slice region, unsigned index,
                       struct jetstream_shard *shard)
{
    for (unsigned core = 0; core < gateway->tables->count; core++) {
        struct change *change = malloc(sizeof(*change) + region.size);
        CHECK(change);
        *change = (struct change){.message.run = change_arrives,
                                  .tables = gateway->tables,
                                  .shard = jetstream_shard_ref(shard),
                                  .index = index,
                                  .region_size = region.size};
        (void)slice_put(change->region, region);
        atomic_fetch_add_explicit(&gateway->tables->refs, 1, memory_order_relaxed);
        if (core == 0)
            change_arrives(gateway->js->core, &change->message);
        else
            core_send(gateway->js->core, core, &change->message);
    }
}

/* --- the registry ----------------------------------------------------------------------------- */

/* A shard that cannot be read counts as empty, so the next poll replaces it. */
static void shard_changed(struct jetstream_gateway *gateway, struct slice region, unsigned index,
                          struct slice value)
{
    struct jetstream_shard *shard = NULL;
    if (value.data &&
        jetstream_shard_parse(value, region, gateway->js->budget, &shard) == ERR_NO_MEMORY) {
        gateway->is_incomplete = true;
        return;
    }
    tables_set(gateway, region, index, shard);
    jetstream_shard_unref(shard);
}

static void state_changed(struct jetstream_gateway *gateway, struct slice name, struct slice value)
{
    struct jetstream_region *region = jetstream_gateway_region(gateway, name);
    gateway->is_incomplete |= !region;
    if (!region)
        return;
    region->view.state = value.data ? JETSTREAM_GATEWAY_UNSETTLED : JETSTREAM_GATEWAY_UNKNOWN;
    for (size_t i = 0; i < COUNT_OF(states); i++)
        if (slice_equal_text(value, states[i]))
            region->view.state = (enum jetstream_gateway_state)i;
}

static void entry_changed(struct broker_registry_listener *listener,
                          const struct broker_registry_entry *entry)
{
    struct jetstream_gateway *gateway = CONTAINER_OF(listener, struct jetstream_gateway, entries);
    const uint8_t *start = entry->key.data + strlen(PREFIX);
    const uint8_t *end = entry->key.data + entry->key.size;
    const uint8_t *slash = memrchr(start, '/', (size_t)(end - start));
    uint64_t index;
    if (!slash)
        return;
    struct slice region = slice_make(start, (size_t)(slash - start));
    struct slice last = slice_make(slash + 1, (size_t)(end - slash - 1));
    if (slice_equal(region, gateway->js->bus->peers->cluster_name))
        return; /* the data has been restored into that region */
    if (slice_equal_text(last, STATE))
        state_changed(gateway, region, entry->value);
    else if (text_parse_u64(last, &index) && index < JETSTREAM_SHARD_COUNT)
        shard_changed(gateway, region, (unsigned)index, entry->value);
}

static void entries_read(struct jetstream_gateway *gateway)
{
    struct slice prefix = SLICE_LITERAL(PREFIX);
    const struct broker_registry_entry *at =
        broker_registry_after(gateway->registry, prefix, SLICE_NULL);
    gateway->is_incomplete = false;
    for (; at; at = broker_registry_after(gateway->registry, prefix, at->key))
        entry_changed(&gateway->entries, at);
}

static void tick(struct core *core, struct core_timer *timer)
{
    struct jetstream_gateway *gateway = CONTAINER_OF(timer, struct jetstream_gateway, tick);
    core_timer_set(core, timer, core_now_ns(core) + TICK_NS);
    if (gateway->is_incomplete)
        entries_read(gateway);
    if (!jetstream_gateway_survey(gateway))
        return;
    list_for_each_safe (node, following, &gateway->regions) {
        struct jetstream_region *region = region_at(gateway, node);
        if (is_known(region)) {
            jetstream_gateway_copy_poll(region);
        } else if (!region->is_polling) {
            list_remove(node);
            free(region);
        }
    }
}

/* --- lifecycle -------------------------------------------------------------------------------- */

enum err jetstream_gateway_open(struct jetstream *js, const struct jetstream_gateway_mode *mode)
{
    unsigned count = reactor_core_count(js->options.reactor);
    if (!js->bus->peers || !js->bus->peers->has_gateways)
        return ERR_OK;
    struct jetstream_gateway *gateway = calloc(1, sizeof(*gateway));
    struct jetstream_gateway_tables *tables =
        calloc(1, sizeof(*tables) + count * sizeof(struct table));
    if (!gateway || !tables) {
        free(gateway);
        free(tables);
        return ERR_NO_MEMORY;
    }
    atomic_init(&tables->refs, 1);
    tables->js = js;
    tables->count = count;
    for (unsigned core = 0; core < count; core++) {
        tables->cores[core].all = tables;
        tables->cores[core].distant.has_own_stream = mode->has_stream;
        tables->cores[core].distant.exposes_services = mode->exposes_services;
        list_init(&tables->cores[core].distant.copies);
        core_task_init(&tables->cores[core].distant.changed, table_changed);
    }
    gateway->js = js;
    gateway->mode = mode;
    gateway->tables = tables;
    gateway->registry = broker_registry_of(js->core);
    gateway->entries =
        (struct broker_registry_listener){.prefix = PREFIX, .changed = entry_changed};
    list_init(&gateway->entries.node);
    list_init(&gateway->streams.node);
    list_init(&gateway->topics.node);
    list_init(&gateway->regions);
    list_init(&gateway->claims);
    core_timer_init(&gateway->tick, tick);
    jetstream_gateway_ask_open(gateway);
    js->gateway = gateway;
    js->distant = jetstream_gateway_table(gateway, 0);
    return ERR_OK;
}

struct jetstream_distant *jetstream_gateway_table(struct jetstream_gateway *gateway, unsigned core)
{
    return gateway ? &gateway->tables->cores[core].distant : NULL;
}

void jetstream_gateway_start(struct jetstream_gateway *gateway)
{
    if (!gateway)
        return;
    gateway->mode->listen(gateway);
    broker_registry_listen(gateway->registry, &gateway->entries);
    gateway->is_incomplete = true; /* the registry of a single server is loaded already */
    core_timer_set(gateway->js->core, &gateway->tick, 0);
}

void jetstream_gateway_stop(struct jetstream_gateway *gateway)
{
    if (!gateway)
        return;
    gateway->is_stopping = true;
    core_timer_cancel(gateway->js->core, &gateway->tick);
    jetstream_gateway_ask_stop(gateway);
}

void jetstream_gateway_close(struct jetstream_gateway *gateway)
{
    if (!gateway)
        return;
    struct jetstream *js = gateway->js;
    struct jetstream_gateway_tables *tables = gateway->tables;
    core_timer_cancel(js->core, &gateway->tick);
    jetstream_gateway_ask_close(gateway);
    jetstream_gateway_own_close(gateway);
    list_remove(&gateway->entries.node);
    list_for_each_safe (node, following, &gateway->regions)
        free(region_at(gateway, node));
    while (list_pop_front(&gateway->claims))
        continue; /* their requests release them */
    for (unsigned core = 0; core < tables->count; core++) {
        core_task_cancel(&tables->cores[core].distant.changed);
        jetstream_distant_clear(&tables->cores[core].distant);
    }
    for (unsigned core = 0; core < jetstream_node_home_count(js); core++)
        jetstream_node_home_at(js, core)->distant = NULL;
    js->distant = NULL;
    js->gateway = NULL;
    tables->js = NULL;
    tables_unref(tables);
    free(gateway);
}
