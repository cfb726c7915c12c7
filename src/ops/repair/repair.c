// Observes the brokers, and on the meta leader makes plans and starts their actions.
// SPDX-License-Identifier: Apache-2.0
#include <inttypes.h>
#include <stdlib.h>

#include "cluster/cluster.h"
#include "cluster/query_nodes.h"
#include "cluster/sizes.h"
#include "lib/base/exposition.h"
#include "lib/base/units.h"
#include "lib/json/json.h"
#include "ops/repair/state.h"
#include "state/audit/audit.h"

#define TICK_MS             1000
#define MOVING_TICK_MS      50
#define SPREADING_MS        60000 /* a new meta leader plans at each tick for this long */
#define METADATA_AGE_MS_MAX 3000
#define ADVICE_INTERVALS    6  /* advice is less urgent than action */
#define PARTITIONS_PER_MS   10 /* of rest after a round, which bounds the share of core 0 */
#define HISTORY_MS          INT64_C(86400000)
#define EXPIRED_MAX         256 /* entries that one write deletes */

const struct cluster_image *repair_image(const struct repair *repair)
{
    const struct cluster *cluster = repair->options.cluster;
    bool is_current = !repair->is_stopping && broker_registry_is_loaded(repair->registry) &&
                      cluster_admin_is_current(cluster, METADATA_AGE_MS_MAX);
    return is_current ? cluster_ops.metadata(cluster) : NULL;
}

unsigned repair_reasons(enum repair_mode mode, bool is_requested)
{
    unsigned reasons = 1u << REPAIR_EVACUATE;
    if (mode >= REPAIR_MODE_REPAIR)
        reasons |= 1u << REPAIR_DEAD;
    if (mode >= REPAIR_MODE_REPAIR || is_requested)
        reasons |= 1u << REPAIR_RACK | 1u << REPAIR_DISK | 1u << REPAIR_PREFERRED;
    if (mode == REPAIR_MODE_BALANCE || is_requested)
        reasons |= 1u << REPAIR_BALANCE | 1u << REPAIR_LEADERS;
    return reasons;
}

uint64_t repair_dead_ms(const struct repair *repair)
{
    bool replaces = repair && repair->settings.mode >= REPAIR_MODE_REPAIR;
    return replaces ? (uint64_t)repair->settings.dead_ms : 0;
}

void repair_wake(struct repair *repair)
{
    if (!repair->is_stopping)
        core_timer_set(repair->core, &repair->timer, core_now_ns(repair->core));
}

/* --- the metadata ----------------------------------------------------------------------------- */

/* A broker that restarts again and again without becoming live stays fenced. */
int64_t repair_node_state(struct repair *repair, int32_t id, bool *out_is_fenced)
{
    const struct cluster_image *image = cluster_ops.metadata(repair->options.cluster);
    struct repair_watch *watch = map_get_u64(&repair->watches, (uint64_t)id);
    struct kafka_register_broker_record broker = {0};
    uint64_t now_ns = core_now_ns(repair->core);
    struct arena arena;
    arena_init(&arena, 0);
    bool is_fenced = !cluster_image_broker(image, id, &arena, &broker) || broker.fenced ||
                     broker.in_controlled_shutdown;
    arena_deinit(&arena);
    struct repair_watch present = {
        .is_fenced = is_fenced, .epoch = is_fenced ? -1 : broker.broker_epoch, .since_ns = now_ns};
    *out_is_fenced = is_fenced;
    if (!watch) {
        watch = malloc(sizeof(*watch));
        if (!watch || !map_put_u64(&repair->watches, (uint64_t)id, watch, NULL)) {
            free(watch);
            return 0;
        }
        *watch = present;
    }
    present.has_returned = watch->has_returned || watch->was_live;
    if (watch->is_fenced != is_fenced || watch->epoch != present.epoch)
        *watch = present;
    /* After a crash of all nodes, the metadata shows them as live until their sessions expire. */
    watch->was_live |= !is_fenced && repair_image(repair);
    uint64_t since_ns = MAX(watch->since_ns, is_fenced ? repair->leading_ns : 0);
    return (int64_t)((now_ns - since_ns) / NS_PER_MS);
}

bool repair_node_has_returned(const struct repair *repair, int32_t id)
{
    const struct repair_watch *watch = map_get_u64(&repair->watches, (uint64_t)id);
    return !watch || watch->has_returned;
}

static void brokers_observe(struct repair *repair, const struct cluster_image *image)
{
    struct arena arena;
    arena_init(&arena, 0);
    for (const struct cluster_entry *each =
             cluster_image_first(image, CLUSTER_RECORD_REGISTER_BROKER);
         each; each = cluster_image_next(each)) {
        struct cluster_record record;
        bool is_fenced;
        if (cluster_record_decode(each->value, &arena, &record, NULL) == ERR_OK)
            (void)repair_node_state(repair, record.register_broker.broker_id, &is_fenced);
    }
    arena_deinit(&arena);
}

static void settings_update(struct repair *repair, const struct cluster_image *image)
{
    struct arena arena;
    if (repair->default_changes == cluster_image_default_changes(image) + 1)
        return;
    repair->default_changes = cluster_image_default_changes(image) + 1;
    repair->settings = repair->options.settings;
    arena_init(&arena, 0);
    for (const struct cluster_entry *each = cluster_image_default_first(image, false); each;
         each = cluster_image_setting_next(each)) {
        struct cluster_record record;
        struct diag diag;
        if (cluster_record_decode(each->value, &arena, &record, NULL))
            repair->default_changes = 0;
        else if (repair_settings_apply(&repair->settings, record.config.name, record.config.value,
                                       &diag) == ERR_INVALID)
            log_warn(core_logger(repair->core), "repair", "ignoring a setting of the cluster: %s",
                     diag.text);
    }
    arena_deinit(&arena);
    repair_settings_complete(&repair->settings, repair->options.runs_controllers);
    repair->is_changed |= repair->term != 0;
}

/* --- the results of a round ------------------------------------------------------------------- */

static void cleanup_done(struct broker_registry_call *call)
{
    CONTAINER_OF(call, struct repair, cleanup)->is_cleaning = false;
}

/* Deletes old history, and a request that is fulfilled. */
static void registry_clean(struct repair *repair, struct repair_round *round)
{
    const struct repair_plan *plan = &round->plan;
    int64_t keep_ms = MAX(HISTORY_MS, MAX(plan->settings.cooldown_ms, plan->settings.dead_ms));
    struct broker_registry_change changes[EXPIRED_MAX];
    bool is_moving = round->entry_count > 0 && round->entries[0].state == REPAIR_STARTED;
    size_t count = 0;
    if (repair->is_cleaning || !list_empty(&repair->moves))
        return;
    if (plan->is_requested && plan->action_count == 0 && !plan->hold.text[0] &&
        !round->lacks_reports && !is_moving) {
        changes[count++] =
            (struct broker_registry_change){.key = SLICE_LITERAL(REPAIR_ENTRY_REQUEST)};
        log_info(core_logger(repair->core), "repair", "the requested balancing is complete");
    }
    for (size_t i = 0; i < round->entry_count && count < EXPIRED_MAX; i++) {
        const struct repair_entry *entry = &round->entries[i];
        struct text key = {0};
        if (entry->state == REPAIR_STARTED || core_wall_ms(repair->core) - entry->time_ms < keep_ms)
            continue;
        repair_entry_key(entry, entry->state, &key);
        changes[count] = (struct broker_registry_change){
            .key = key.failed ? SLICE_NULL : arena_copy(&round->arena, text_slice(&key))};
        count += changes[count].key.data != NULL;
        text_deinit(&key);
    }
    repair->is_cleaning = count > 0;
    if (count > 0)
        broker_registry_write(repair->registry, repair->term, changes, count, &repair->cleanup);
}

static void advice_report(struct repair *repair, const struct repair_plan *plan)
{
    for (enum repair_reason reason = 0; reason < REPAIR_REASON_COUNT; reason++) {
        struct text text = {0};
        struct json_writer *w = JSON_WRITER(&text, JSON_PLAIN);
        size_t count = plan->counts[reason];
        bool is_election = reason >= REPAIR_PREFERRED;
        if (count == 0 || repair->planned[reason] > 0 || (plan->executed & 1u << reason))
            continue;
        log_warn(core_logger(repair->core), "repair",
                 "%s should move, but leat.repair is advise count=%zu reason=%s",
                 is_election ? "leaders" : "replicas", count, repair_plan_reason_name(reason));
        if (!audit_is_on(repair->core))
            continue;
        audit_begin(w, "repair", is_election ? "ElectLeaders" : "AlterPartitionReassignments",
                    SLICE_LITERAL("leat"));
        json_text(w, "reason", repair_plan_reason_name(reason));
        json_text(w, "state", "advised");
        json_uint(w, "count", count);
        audit_change(repair->core, AUDIT_REPAIR_ADVISE, w);
    }
}

static void blocked_report(struct repair *repair, const struct repair_plan *plan)
{
    const struct repair_partition *p = plan->partitions;
    if (plan->blocked_count == 0 || repair->blocked > 0)
        return;
    while (!p->blocked)
        p++;
    log_warn(core_logger(repair->core), "repair",
             "cannot move the replicas of %zu partitions off dead or leaving nodes; %.*s partition "
             "%d: %s",
             plan->blocked_count, (int)p->topic.size, (const char *)p->topic.data, p->index,
             p->blocked);
}

/* A plan is dropped if the term, the mode or the request has changed during the round. */
static void round_done(struct repair_round *round)
{
    struct repair *repair = round->repair;
    const struct repair_plan *plan = &round->plan;
    bool is_requested = broker_registry_get(repair->registry, SLICE_LITERAL(REPAIR_ENTRY_REQUEST));
    repair->round = NULL;
    repair->round_ns = core_now_ns(repair->core);
    repair->rest_ms = plan->partition_count / PARTITIONS_PER_MS;
    if (round->has_failed || round->term != repair->term ||
        plan->executed != repair_reasons(repair->settings.mode, is_requested)) {
        repair_round_free(round);
        return;
    }
    advice_report(repair, plan);
    blocked_report(repair, plan);
    memcpy(repair->planned, plan->counts, sizeof(repair->planned));
    repair->blocked = plan->blocked_count;
    repair->is_spreading = plan->is_spreading;
    list_for_each (node, &repair->moves)
        repair_move_measure(LIST_ENTRY(node, struct repair_move, node), round);
    for (size_t i = 0; repair->term && i < plan->action_count; i++)
        if (plan->actions[i].is_due)
            repair_move_start(round, &plan->actions[i]);
    bool is_repairing = repair->term && (plan->executed & 1u << REPAIR_DEAD);
    for (size_t i = 0; is_repairing && i < round->entry_count; i++)
        if (round->entries[i].state != REPAIR_STARTED)
            repair_move_reclaim(round, &round->entries[i]);
    if (repair->term)
        registry_clean(repair, round);
    repair_round_free(round);
    repair_wake(repair);
}

/* --- the timer -------------------------------------------------------------------------------- */

/* A move with a pending request frees itself when that completes. */
static void moves_forget(struct repair *repair)
{
    list_for_each_safe (node, following, &repair->moves) {
        struct repair_move *move = LIST_ENTRY(node, struct repair_move, node);
        move->term = UINT64_MAX;
        if (!move->is_busy)
            repair_move_free(move);
    }
}

static void term_update(struct repair *repair)
{
    uint64_t term = broker_registry_term(repair->registry);
    if (broker_registry_leader(repair->registry) != repair->options.node_id)
        repair->leading_ns = 0;
    else if (repair->leading_ns == 0)
        repair->leading_ns = core_now_ns(repair->core);
    if (term == repair->term)
        return;
    moves_forget(repair);
    repair->term = term;
    repair->is_changed = true;
    if (term && !repair_move_adopt(repair)) {
        moves_forget(repair);
        repair->term = 0;
    }
}

/* Advice needs no registry: without one, the live node with the lowest id gives it. */
static bool is_planner(const struct repair *repair)
{
    struct cluster_query_nodes nodes;
    struct arena arena;
    if (broker_registry_topic(repair->registry) || repair->settings.mode != REPAIR_MODE_ADVISE)
        return repair->term != 0;
    arena_init(&arena, 0);
    bool is_first = cluster_query_nodes_list(repair->options.cluster, &arena, &nodes) &&
                    nodes.live_count > 0 && nodes.ids[0] == repair->options.node_id;
    arena_deinit(&arena);
    return is_first;
}

/* Whether an operator has asked for moves. */
static bool has_orders(const struct repair *repair)
{
    return broker_registry_get(repair->registry, SLICE_LITERAL(REPAIR_ENTRY_REQUEST)) ||
           broker_registry_after(repair->registry, SLICE_LITERAL(BROKER_REGISTRY_LEAVING),
                                 SLICE_NULL);
}

/* Returns the time between rounds, or -1 if there are none. */
static int64_t interval_of(const struct repair *repair)
{
    const struct repair_settings *settings = &repair->settings;
    bool is_active = has_orders(repair) || !list_empty(&repair->moves);
    if (!is_planner(repair) || (!is_active && settings->mode == REPAIR_MODE_OFF))
        return -1;
    if (!is_active && settings->mode == REPAIR_MODE_ADVISE)
        return settings->interval_ms * ADVICE_INTERVALS;
    if (repair->is_changed)
        return 0;
    bool is_spreading = repair->is_spreading &&
                        core_now_ns(repair->core) - repair->leading_ns < SPREADING_MS * NS_PER_MS;
    return list_empty(&repair->moves) && !is_spreading ? settings->interval_ms
                                                       : MIN(settings->interval_ms, TICK_MS);
}

static void executor_step(struct repair *repair, const struct cluster_image *image)
{
    int64_t interval_ms = interval_of(repair);
    bool is_committed = true;
    size_t planned = 0;
    if (interval_ms < 0) {
        memset(repair->planned, 0, sizeof(repair->planned));
        repair->blocked = 0;
    }
    for (enum repair_reason reason = 0; reason < REPAIR_PREFERRED; reason++)
        planned += repair->planned[reason];
    if (repair->term)
        repair_throttle_update(repair, image,
                               planned == 0 || repair->settings.mode == REPAIR_MODE_ADVISE);
    list_for_each (node, &repair->moves) {
        struct repair_move *move = LIST_ENTRY(node, struct repair_move, node);
        is_committed &= move->is_committed;
        repair_move_step(move, image);
    }
    uint64_t rest_ns = MAX((uint64_t)interval_ms, repair->rest_ms) * NS_PER_MS;
    if (interval_ms < 0 || repair->round || !is_committed ||
        core_now_ns(repair->core) - repair->round_ns < rest_ns)
        return;
    repair->is_changed = false;
    repair->round = repair_round_start(repair, image, false, round_done);
}

static void timer_run(struct core *core, struct core_timer *timer)
{
    struct repair *repair = CONTAINER_OF(timer, struct repair, timer);
    const struct cluster_image *image = cluster_ops.metadata(repair->options.cluster);
    if (repair->round_ns == 0)
        repair->round_ns = core_now_ns(core);
    term_update(repair);
    if (image) {
        settings_update(repair, image);
        brokers_observe(repair, image);
    }
    if (image && repair->settings.mode >= REPAIR_MODE_REPAIR)
        broker_registry_require(repair->registry);
    if ((image = repair_image(repair)))
        executor_step(repair, image);
    int64_t tick_ms = list_empty(&repair->moves) ? TICK_MS : MOVING_TICK_MS;
    core_timer_set(core, timer,
                   core_now_ns(core) +
                       (uint64_t)MIN(tick_ms, repair->settings.interval_ms) * NS_PER_MS);
}

static void order_changed(struct broker_registry_listener *listener,
                          const struct broker_registry_entry *entry)
{
    struct repair *repair = CONTAINER_OF(listener, struct repair_listener, listener)->repair;
    repair->is_changed = true;
    repair_wake(repair);
}

/* --- metrics ---------------------------------------------------------------------------------- */

void repair_report_metrics(const struct repair *repair, struct text *out)
{
    static const struct repair none;
    size_t moving = 0;
    if (repair)
        list_for_each (node, &repair->moves)
            moving++;
    repair = repair ? repair : &none;
    const struct cluster *cluster = repair->options.cluster;
    exposition_gauge(out, "leat_repair_moves",
                     "Moves of replicas and leaders that this node is executing.", moving);
    exposition_gauge(out, "leat_repair_blocked",
                     "Partitions whose replica on a dead or leaving node cannot be moved.",
                     repair->blocked);
    exposition_family(out, "leat_repair_planned", "gauge",
                      "Moves in this node's last plan, by reason.");
    for (enum repair_reason reason = 0; reason < REPAIR_REASON_COUNT; reason++)
        text_add_format(out, "leat_repair_planned{reason=\"%s\"} %zu\n",
                        repair_plan_reason_name(reason), repair->planned[reason]);
    exposition_family(out, "leat_repair_moves_total", "counter",
                      "Moves that this node has started or ended, by the state that they reached.");
    for (enum repair_state state = 0; state < REPAIR_STATE_COUNT; state++)
        text_add_format(out, "leat_repair_moves_total{state=\"%s\"} %" PRIu64 "\n",
                        repair_entry_state_name(state), repair->reached[state]);
    exposition_family(
        out, "leat_replication_throttled_bytes_total", "counter",
        "Bytes sent as a leader or fetched as a follower under a replication throttle.");
    for (int is_leader = 0; is_leader < 2; is_leader++)
        text_add_format(out, "leat_replication_throttled_bytes_total{role=\"%s\"} %" PRIu64 "\n",
                        is_leader ? "leader" : "follower",
                        cluster ? cluster_sizes_throttled(cluster, is_leader) : 0);
}

/* --- opening and closing ---------------------------------------------------------------------- */

enum err repair_open(const struct repair_options *options, struct repair **out)
{
    static const char *const prefixes[] = {REPAIR_ENTRY_REQUEST, BROKER_REGISTRY_LEAVING};
    struct repair *repair = calloc(1, sizeof(*repair));
    if (!repair)
        return ERR_NO_MEMORY;
    repair->options = *options;
    repair->settings = options->settings;
    repair_settings_complete(&repair->settings, options->runs_controllers);
    repair->core = reactor_core(options->reactor, 0);
    repair->registry = broker_registry_of(repair->core);
    repair->cleanup.done = cleanup_done;
    map_init(&repair->watches, core_random(repair->core));
    list_init(&repair->moves);
    core_timer_init(&repair->timer, timer_run);
    for (size_t i = 0; i < COUNT_OF(prefixes); i++) {
        repair->listeners[i] =
            (struct repair_listener){{.prefix = prefixes[i], .changed = order_changed}, repair};
        broker_registry_listen(repair->registry, &repair->listeners[i].listener);
    }
    repair_pages_init(repair);
    repair_wake(repair);
    *out = repair;
    return ERR_OK;
}

void repair_stop(struct repair *repair)
{
    if (!repair)
        return;
    repair->is_stopping = true;
    core_timer_cancel(repair->core, &repair->timer);
    repair_pages_stop(repair);
}

void repair_close(struct repair *repair)
{
    struct repair_watch *watch;
    size_t position = 0;
    if (!repair)
        return;
    for (size_t i = 0; i < COUNT_OF(repair->listeners); i++)
        list_remove(&repair->listeners[i].listener.node);
    list_for_each_safe (node, following, &repair->moves)
        repair_move_free(LIST_ENTRY(node, struct repair_move, node));
    while ((watch = map_next(&repair->watches, &position)))
        free(watch);
    map_deinit(&repair->watches);
    repair_pages_deinit(repair);
    free(repair);
}
