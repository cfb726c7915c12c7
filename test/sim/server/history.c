// The phases of a history: its configuration, faults, a permanent fault, and the final checks.
// SPDX-License-Identifier: Apache-2.0
#include "sim/server/sim.h"

#define FAULTS_MS      20000
#define GAP_MS_MAX     3000 /* between two faults */
#define CLOCK_SLACK_MS 50   /* servers round their clocks, and read them once in a turn */
#define FOCUS_PERCENT  25   /* of the histories, which run one workload with faster clients */

static const struct workload *const all_workloads[] = {
#define WORKLOAD(name) &name##_workload,
#include "sim/server/workloads.def"
#undef WORKLOAD
};

/* These vary the servers or check them, and so accompany any focus. */
static const struct workload *const background_workloads[] = {
    &reports_workload,  &ports_workload, &controller_workload, &racks_workload,
    &rollback_workload, &churn_workload, &fleet_workload,      NULL};
/* These have the writers and readers of the ledger's logs, which most workloads need. */
static const struct workload *const ledger_workloads[] = {&kafka_workload, &jetstream_workload,
                                                          NULL};
static const struct workload *const independent_workloads[] = {&shares_workload,
                                                               &retention_workload,
                                                               &compaction_workload,
                                                               &transactions_workload,
                                                               &streams_workload,
                                                               &expiry_workload,
                                                               &wills_workload,
                                                               &retention_workload,
                                                               &compaction_workload,
                                                               &tables_workload,
                                                               NULL};

static const struct workload *workloads[COUNT_OF(all_workloads)];
static size_t workload_count;

#define EACH_WORKLOAD(function, sim)                                                               \
    for (size_t i_ = 0; i_ < workload_count; i_++)                                                 \
        if (workloads[i_]->function)                                                               \
    workloads[i_]->function(sim)

/* --- services for the workloads --------------------------------------------------------------- */

void sim_run_for(struct sim *sim, uint64_t ms)
{
    site_run(&sim->site, sim_now_ns(sim) + ms * MS);
}

static void await_within(struct sim *sim, uint64_t patience_ms,
                         const char *(*lack)(struct sim *sim, void *arg), void *arg)
{
    uint64_t end_ns = sim_now_ns(sim) + (patience_ms + sim->stall_ms) * MS;
    for (const char *text; (text = lack(sim, arg)) != NULL; sim_run_for(sim, 100)) {
        if (sim_now_ns(sim) >= end_ns && sim->site.world.is_logged)
            site_print(&sim->site);
        REQUIRE(&sim->site.world, sim_now_ns(sim) < end_ns, "%s", text);
        (void)survivors_elect(&sim->site);
    }
}

void sim_await(struct sim *sim, const char *(*lack)(struct sim *sim, void *arg), void *arg)
{
    await_within(sim, PATIENCE_MS, lack, arg);
}

void sim_await_reread(struct sim *sim, const char *(*lack)(struct sim *sim, void *arg), void *arg)
{
    await_within(sim, UINT64_C(3) * PATIENCE_MS, lack, arg);
}

void sim_configure(struct sim *sim, const char *format, ...)
{
    char text[1024];
    va_list arguments;
    va_start(arguments, format);
    CHECK(vsnprintf(text, sizeof(text), format, arguments) < (int)sizeof(text));
    va_end(arguments);
    for (int32_t id = 1; id <= sim->hub_count; id++)
        text_add_text(&sim->site.members[id].config, text);
}

void sim_wake_in(struct sim *sim, struct core_timer *timer, uint64_t ms)
{
    core_timer_set(sim->clients.core, timer, sim_now_ns(sim) + ms * MS);
    host_wake(&sim->clients);
}

/* No pause outlasts the start of the next hurry, so every client is busy when a fault strikes. */
void sim_pause(struct sim *sim, struct core_timer *timer)
{
    uint64_t now_ns = sim_now_ns(sim), ms = sim_dice(sim, sim->pause_ms_max);
    if (now_ns < sim->hurry_until_ns) {
        uint64_t left_ms = (sim->hurry_until_ns - now_ns) / MS;
        ms = MIN(ms, left_ms - MIN(left_ms, HURRY_MS) + sim_dice(sim, 10));
    }
    sim_wake_in(sim, timer, 1 + ms);
}

/* Waiting for one slow client would otherwise cost more CPU time than the faults. */
bool sim_writer_rests(struct sim *sim, uint64_t served_at)
{
    return sim->is_calm ||
           (!sim->is_busy && served_at > sim->awaited_since && sim_dice(sim, 16) > 0);
}

uint64_t sim_skew_ns(struct sim *sim)
{
    static int64_t behind_ms, ahead_ms;
    struct os *right = sim->clients.os;
    for (int32_t id = 1; id <= sim->hub_count; id++) {
        struct os *os = os_fake_os(sim->site.members[id].host.fake);
        int64_t error_ms = os->ops->wall_ms(os) - right->ops->wall_ms(right);
        behind_ms = MAX(behind_ms, -error_ms);
        ahead_ms = MAX(ahead_ms, error_ms);
    }
    return (uint64_t)(behind_ms + ahead_ms + CLOCK_SLACK_MS) * MS;
}

void sim_restart(struct sim *sim, struct member *member)
{
    TRACE(&member->host, "%s", "is restarted");
    (void)fault_begin(&sim->site, member->id, FAULT_STOP, 0);
    sim_run_for(sim, 100);
    sim_await(sim, sim_whole_lack, NULL);
}

void sim_clients_end(struct sim *sim)
{
    os_fake_kill(sim->clients.fake);
    memset(sim->clients.workers, 0, sizeof(sim->clients.workers));
    host_boot(&sim->clients);
}

/* --- the beginning ---------------------------------------------------------------------------- */

static bool is_among(const struct workload *workload, const struct workload *const *list)
{
    while (*list && *list != workload)
        list++;
    return *list != NULL;
}

/* Returns the one workload of this history, or NULL for a mixture. The canary needs a writer. */
static const struct workload *focus_choose(struct sim *sim)
{
    if (getenv("LEAT_SIM_WORKLOAD") || sim->site.world.seed == CANARY_SEED ||
        sim_dice(sim, 100) >= FOCUS_PERCENT)
        return NULL;
    const struct workload *focus;
    do
        focus = all_workloads[sim_dice(sim, COUNT_OF(all_workloads))];
    while (is_among(focus, background_workloads));
    return focus;
}

static bool is_drawn(struct sim *sim, const struct workload *workload, const struct workload *focus)
{
    if (!focus || is_among(workload, background_workloads))
        return sim_dice(sim, 100) < workload->percent;
    return workload == focus ||
           (is_among(workload, ledger_workloads) && !is_among(focus, independent_workloads));
}

/* LEAT_SIM_WORKLOAD names a workload that every history runs, and LEAT_SIM_ALONE omits the other
 * clients. */
static bool workloads_choose(struct sim *sim, const struct workload *focus)
{
    const char *forced = getenv("LEAT_SIM_WORKLOAD");
    bool has_edge = false, is_known = !forced;
    for (size_t i = 0; i < COUNT_OF(all_workloads); i++) {
        const struct workload *workload = all_workloads[i];
        bool is_omitted = getenv("LEAT_SIM_ALONE") && workload != &reports_workload;
        bool is_forced = forced && !strcmp(forced, workload->name);
        is_known |= is_forced;
        if ((!is_drawn(sim, workload, focus) || is_omitted) && !is_forced)
            continue;
        workloads[workload_count++] = workload;
        sim->needs_durability |= workload == &transactions_workload || workload == &groups_workload;
        sim->needs_durability |= workload == &queries_workload || workload == &iceberg_workload;
        has_edge |= workload == &edge_workload;
    }
    REQUIRE(&sim->site.world, is_known, "there is no workload %s", forced);
    return has_edge;
}

static void members_configure(struct sim *sim)
{
    static const char *const placements[] = {"load", "load", "spread", "rotate"};
    sim->is_short_of_memory = sim_dice(sim, 8) == 0;
    for (int32_t id = 1; id <= sim->site.count; id++) {
        struct member *member = &sim->site.members[id];
        const char *placement = placements[sim_dice(sim, COUNT_OF(placements))];
        text_add_format(&member->config, "mqtt { listen: 10.0.0.%u:%d }\ncore_placement: %s\n%s",
                        member->host.address, MQTT_PORT, placement,
                        sim->is_short_of_memory ? "memory: 32mib\n" : "");
        TRACE(&member->host, "has %u cores with the placement %s%s", member->core_count, placement,
              sim->is_short_of_memory ? ", and little memory" : "");
    }
}

static bool has_trait(const struct sim *sim, struct slice trait)
{
    bool is_found = slice_equal_text(trait, sim->hub_count == 1 ? "single" : "cluster") ||
                    (sim->is_short_of_memory && slice_equal_text(trait, "small"));
    for (size_t i = 0; i < workload_count; i++)
        is_found |= slice_equal_text(trait, workloads[i]->name);
    for (unsigned i = 0; i < sim->ledger.log_count; i++)
        is_found |= sim->ledger.logs[i].loss_ns && slice_equal_text(trait, "async");
    return is_found;
}

static bool is_wanted(const struct sim *sim)
{
    for (const char *at = getenv("LEAT_SIM_ONLY"); at && *at; at += strspn(at, " ")) {
        size_t size = strcspn(at, " ");
        if (!has_trait(sim, slice_make(at, size)))
            return false;
        at += size;
    }
    return true;
}

/* Returns false if the history is skipped. */
static bool begin(struct sim *sim, uint64_t seed)
{
    static const int32_t hub_counts[] = {1, 1, 1, 1, 3, 3, 3, 5};
    struct site *site = &sim->site;
    world_init(&site->world, seed);
    ledger_init(&sim->ledger, &site->world);
    const struct workload *focus = focus_choose(sim);
    bool has_edge = workloads_choose(sim, focus);
    sim->hub_count = hub_counts[sim_dice(sim, COUNT_OF(hub_counts))];
    sim->pause_ms_max = (focus ? 100u : 200u) << sim_dice(sim, focus ? 2 : 3);
    sim->is_busy = sim_dice(sim, 10) == 0;
    site_open(site, sim->hub_count > 1 ? sim->hub_count : 0, (sim->hub_count == 1) + has_edge);
    sim->edge = has_edge ? &site->members[site->count] : NULL;
    host_init(&sim->clients, &site->world, "clients");
    taps_open(sim);
    sizes_open(sim);
    host_boot(&sim->clients);
    TRACE(&sim->clients, "seed: %llu%s", (unsigned long long)seed,
          seed == CANARY_SEED ? ", which fails on purpose: it invents an acknowledgement" : "");
    for (size_t i = 0; i < workload_count; i++)
        TRACE(&sim->clients, "workload: %s", workloads[i]->name);
    members_configure(sim);
    logs_configure(sim);
    if (!is_wanted(sim))
        return false;
    EACH_WORKLOAD(configure, sim);
    logs_create(sim);
    EACH_WORKLOAD(start, sim);
    return true;
}

/* --- faults ----------------------------------------------------------------------------------- */

/* Moves the leadership of a partition, as an operator or a balancer does. */
static void leader_move(struct sim *sim)
{
    struct controller *c = &sim->site.controller;
    if (c->partition_count == 0)
        return;
    (void)leader_set(c, (int32_t)sim_dice(sim, (uint64_t)c->partition_count), sim_hub(sim)->id);
    host_wake(&c->host);
}

/* Delays the disk for one core only, so that the journals of the others get ahead of its own. */
static void worker_delay(struct sim *sim)
{
    struct member *member = sim_hub(sim);
    unsigned core = (unsigned)sim_dice(sim, member->core_count);
    uint64_t until_ns = member->host.workers[core].until_ns = later_ns(&sim->site, GAP_MS_MAX);
    TRACE(&member->host, "core %u waits for the disk until %.3f", core, (double)until_ns / 1e9);
}

/* Each history has its own subset of the faults, so that rare combinations occur often. The clocks
 * of an edge box and its hub stay right, as the manual demands for restores. */
static void faults_run(struct sim *sim)
{
    struct site *site = &sim->site;
    unsigned kinds = (unsigned)sim_dice(sim, 1u << FAULT_COUNT) | 1u << sim_dice(sim, FAULT_CUT);
    uint64_t gap_ms_max = sim_dice(sim, 4) ? GAP_MS_MAX : GAP_MS_MAX / 4;
    bool moves_leaders = sim_dice(sim, 2), delays_workers = sim_dice(sim, 3) == 0;
    if (sim->edge)
        kinds &= ~(1u << FAULT_CLOCK);
    taps_set_faults(true);
    sim->awaited_since = UINT64_MAX;
    for (uint64_t end_ns = sim_now_ns(sim) + FAULTS_MS * MS; sim_now_ns(sim) < end_ns;) {
        uint64_t fault_ns = later_ns(site, gap_ms_max);
        sim->hurry_until_ns = fault_ns + sim_dice(sim, HURRY_MS * MS);
        sim->is_calm = sim_dice(sim, 5) == 0;
        while (sim_now_ns(sim) < fault_ns) {
            site_run(site, MIN(fault_ns, sim_now_ns(sim) + 100 * MS));
            faults_expire(site, sim_now_ns(sim));
        }
        sim->is_calm = false;
        EACH_WORKLOAD(step, sim);
        if (moves_leaders)
            leader_move(sim);
        fault(site, kinds);
        (void)sim_skew_ns(sim); /* notes a jump before the next one undoes it */
        site_run(site, sim->hurry_until_ns);
        if (delays_workers)
            worker_delay(sim);
    }
    /* Only a recovery shows what the servers have failed to sync. */
    if (sim_dice(sim, 3) == 0)
        fault(site, 1u << FAULT_BLACKOUT);
    taps_set_faults(false);
}

static const char *service_lack(struct sim *sim, void *arg)
{
    uint64_t since = sim->awaited_since;
    const char *text = ledger_lack(&sim->ledger, since);
    /* Some workloads begin to ask their servers only when this has called them. */
    for (size_t i = 0; i < workload_count; i++) {
        const char *other = workloads[i]->lack ? workloads[i]->lack(sim, since) : NULL;
        text = text ? text : other;
    }
    return text;
}

const char *sim_whole_lack(struct sim *sim, void *arg)
{
    return site_is_whole(&sim->site) ? NULL : "a node or a replica does not return";
}

static void service_await(struct sim *sim)
{
    sim->awaited_since = sim->ledger.clock;
    sim_await(sim, service_lack, NULL);
}

/* Only the first batch of a Fetch response may exceed the limit of its partition. With a reduced
 * limit, a follower gets little more than one batch in a round, and busy writers can be faster. */
static const char *catch_up_lack(struct sim *sim, void *arg)
{
    const uint64_t *rest_ns = arg;
    if (sim->is_busy && sim_now_ns(sim) >= *rest_ns &&
        sizes_is_reduced("cluster: fetched bytes of a partition")) {
        TRACE(&sim->clients, "%s", "writers rest until the replicas have caught up");
        sim->is_busy = false;
    }
    return sim_whole_lack(sim, NULL);
}

/* Ends all faults, and waits until every client is served and every replica is in sync. */
static void sim_heal(struct sim *sim)
{
    TRACE(&sim->clients, "%s", "all faults end");
    faults_end(&sim->site);
    service_await(sim);
    bool was_busy = sim->is_busy;
    uint64_t rest_ns = sim_now_ns(sim) + PATIENCE_MS / 2 * MS;
    sim_await(sim, catch_up_lack, &rest_ns);
    sim->is_busy = was_busy;
}

/* Healing hides a livelock, so the other nodes must serve everyone while one stays faulty. */
static void permanent_fault_run(struct sim *sim, struct member *member)
{
    static const enum fault kinds[] = {FAULT_KILL,   FAULT_POWER,   FAULT_STOP,     FAULT_STOP,
                                       FAULT_FREEZE, FAULT_ISOLATE, FAULT_HUNG_DISK};
    enum fault kind = kinds[sim_dice(sim, COUNT_OF(kinds))];
    /* Without threads, a hung disk would also block the lookup of the controller's address. */
    if (kind == FAULT_HUNG_DISK && !member->host.threads_run)
        kind = FAULT_FREEZE;
    sim->awaited_since = UINT64_MAX;
    sim_run_for(sim, 300);
    TRACE(&member->host, "permanent fault: %s", fault_names[kind]);
    CHECK(fault_begin(&sim->site, member->id, kind, UINT64_MAX));
    member->is_retired = true;
    sim_run_for(sim, 500);
    service_await(sim);
    member->is_retired = false;
    sim_heal(sim);
}

/* The first node is the only one that some clients are given, and a leader has clients to lose. */
static void permanent_faults_run(struct sim *sim)
{
    const struct controller *c = &sim->site.controller;
    permanent_fault_run(sim, &sim->site.members[1]);
    int32_t leader = c->partitions[sim_dice(sim, (uint64_t)c->partition_count)].leader;
    permanent_fault_run(sim, leader > 0 ? &sim->site.members[leader] : sim_hub(sim));
}

/* --- the end ---------------------------------------------------------------------------------- */

static const char *end_lack(struct sim *sim, void *arg)
{
    return ledger_lack_at_end(&sim->ledger);
}

bool history_run(struct sim *sim, uint64_t seed)
{
    if (!begin(sim, seed))
        return false;
    service_await(sim);
    faults_run(sim);
    sim_heal(sim);
    for (size_t i = 0; i < workload_count; i++) {
        if (!workloads[i]->interlude)
            continue;
        workloads[i]->interlude(sim);
        sim_heal(sim);
    }
    if (sim->site.cluster_count > 0)
        permanent_faults_run(sim);
    sim->is_ending = true;
    sim->awaited_since = UINT64_MAX;
    ledger_settle(&sim->ledger);
    if (seed == CANARY_SEED) {
        struct writer *writer = LIST_ENTRY(sim->ledger.writers.next, struct writer, node);
        ledger_acked(&sim->ledger, ledger_new(&sim->ledger, writer), NO_OFFSET);
    }
    sim_await(sim, end_lack, NULL);
    EACH_WORKLOAD(check, sim);
    ledger_check(&sim->ledger);
    return true;
}
