// Plans repairs first, then balances replicas, and then leaders.
// SPDX-License-Identifier: Apache-2.0
//
// The imbalance of a cluster is the sum, over nodes and measures, of the squared load relative to
// the mean. Each balancing action lowers it, and such actions begin in the order of the plan. While
// the loads stay the same, the plans therefore cannot cycle.
#include "ops/repair/plan.h"

#include <math.h>

#define FENCED_PERCENT_MAX    40
#define MARGIN_PERCENT        5 /* of its disk that a target keeps free, unless it repairs */
#define PASSES                3
#define CLASSES               64
#define HEAVY_CLASSES         5
#define REGISTRY_REPLICAS_MIN 3

/* A mean counts as at least this, so that differences between idle nodes move nothing. */
static const double floors[REPAIR_MEASURE_COUNT] = {1, 16 << 20, 64 << 10, 1, 64 << 10};

struct planner {
    struct repair_plan *plan;
    struct arena *arena;
    bool has_failed; /* out of memory */
    struct repair_node *nodes;
    int32_t node_count;
    struct repair_partition **order; /* in which the partitions are considered */
    double means[REPAIR_MEASURE_COUNT];
    bool has_missed;  /* a node that has replicas is fenced */
    bool is_strict;   /* balancing moves only from above the mean to below it */
    bool is_copying;  /* replicas are moving, or are planned to */
    bool is_waiting;  /* a balancing action is not due, so no later one is */
    size_t elections; /* that are due */
};

/* A possible action. Fewer replicas in one rack count before the gain. */
struct choice {
    int32_t from;
    int32_t to;
    int rack_gain;
    double gain;
};

static const struct choice no_choice = {REPAIR_NONE, REPAIR_NONE, 0, 0};

const char *repair_plan_reason_name(enum repair_reason reason)
{
    static const char *const names[REPAIR_REASON_COUNT] = {"dead",    "evacuate",  "rack",   "disk",
                                                           "balance", "preferred", "leaders"};
    return names[reason];
}

/* --- loads ------------------------------------------------------------------------------------ */

static int64_t weight_of(const struct repair_partition *p, enum repair_measure measure)
{
    if (measure == REPAIR_BYTES)
        return p->size;
    return measure == REPAIR_RATE || measure == REPAIR_LED_RATE ? p->rate : 1;
}

static void replica_count(int64_t *load, const struct repair_partition *p, int64_t sign)
{
    for (enum repair_measure m = REPAIR_REPLICAS; m < REPAIR_LED; m++)
        load[m] += sign * weight_of(p, m);
}

static void leader_count(int64_t *load, const struct repair_partition *p, int64_t sign)
{
    for (enum repair_measure m = REPAIR_LED; m < REPAIR_MEASURE_COUNT; m++)
        load[m] += sign * weight_of(p, m);
}

static void partition_count(struct planner *planner, struct repair_partition *p)
{
    for (const struct repair_replica *r = p->replicas; r < p->replicas + p->replica_count; r++) {
        struct repair_node *node = &planner->nodes[r->node];
        replica_count(node->before, p, r->role != REPAIR_ADDING);
        replica_count(node->after, p, r->role != REPAIR_REMOVING);
        node->reservable[p->storage] -= MIN(p->reserved, MAX(node->reservable[p->storage], 0));
        if (r->role != REPAIR_ADDING)
            continue;
        node->incoming += MAX(p->size - r->size, 0);
        node->moves += p->is_moving;
        if (p->leader != REPAIR_NONE)
            planner->nodes[p->leader].moves += p->is_moving;
        planner->is_copying |= p->is_moving;
    }
    p->leader_next = p->leader;
    if (p->leader == REPAIR_NONE)
        return;
    leader_count(planner->nodes[p->leader].before, p, 1);
    leader_count(planner->nodes[p->leader].after, p, 1);
}

static bool is_serving(const struct repair_node *node)
{
    return !node->is_fenced && !node->is_leaving;
}

static void loads_count(struct planner *planner)
{
    const struct repair_plan *plan = planner->plan;
    double serving = 0;
    for (size_t i = 0; i < plan->partition_count; i++)
        partition_count(planner, &plan->partitions[i]);
    for (int32_t n = 0; n < planner->node_count; n++) {
        struct repair_node *node = &planner->nodes[n];
        while (!slice_equal(planner->nodes[node->rack_index].rack, node->rack))
            node->rack_index++;
        serving += is_serving(node);
        for (enum repair_measure m = 0; m < REPAIR_MEASURE_COUNT; m++)
            planner->means[m] += (double)node->after[m];
    }
    for (enum repair_measure m = 0; m < REPAIR_MEASURE_COUNT; m++)
        planner->means[m] = MAX(planner->means[m] / MAX(serving, 1), floors[m]);
}

/* Partitions that weigh much on a node come first, by the binary logarithm of their weight. The
 * others are shuffled, so that a new node gains all measures and all topics at the same pace. */
static size_t class_of(const struct planner *planner, const struct repair_partition *p)
{
    double share = MAX((double)p->size / planner->means[REPAIR_BYTES],
                       (double)p->rate / planner->means[REPAIR_RATE]);
    uint64_t hash = (be64_get(p->topic_id.bytes) + (uint64_t)p->index) * 0x9e3779b97f4a7c15u;
    if (share >= 1.0 / (1 << (HEAVY_CLASSES - 1)))
        return (size_t)MAX(-ilogb(share), 0);
    return HEAVY_CLASSES + (size_t)(hash >> 32) % (CLASSES - HEAVY_CLASSES);
}

/* A counting sort by class. */
static void order_fill(struct planner *planner)
{
    const struct repair_plan *plan = planner->plan;
    size_t starts[CLASSES + 1] = {0};
    for (size_t i = 0; i < plan->partition_count; i++)
        starts[class_of(planner, &plan->partitions[i]) + 1]++;
    for (size_t c = 1; c < CLASSES; c++)
        starts[c] += starts[c - 1];
    for (size_t i = 0; i < plan->partition_count; i++)
        planner->order[starts[class_of(planner, &plan->partitions[i])]++] = &plan->partitions[i];
}

/* Sets the amount by which the action lowers the imbalance. Returns whether it does, and also
 * narrows a difference that is above the threshold. */
static bool gain_set(const struct planner *planner, const struct repair_partition *p,
                     bool is_election, struct choice *choice)
{
    double threshold = (double)planner->plan->settings.imbalance_percent / 100;
    enum repair_measure end = is_election ? REPAIR_MEASURE_COUNT : REPAIR_LED;
    const struct repair_node *from = &planner->nodes[choice->from],
                             *to = &planner->nodes[choice->to];
    bool is_needed = false;
    for (enum repair_measure m = is_election ? REPAIR_LED : REPAIR_REPLICAS; m < end; m++) {
        int64_t weight = weight_of(p, m);
        int64_t gap = from->after[m] - to->after[m];
        double mean = planner->means[m];
        choice->gain += (double)weight / mean * (double)(gap - weight) / mean;
        bool crosses = (double)from->after[m] > mean && (double)to->after[m] < mean;
        is_needed |= weight > 0 && gap > weight && (double)gap > threshold * mean &&
                     (crosses || !planner->is_strict);
    }
    return is_needed && choice->gain > 0;
}

/* --- where a replica may go ------------------------------------------------------------------- */

bool repair_plan_is_dead(const struct repair_plan *plan, const struct repair_node *node)
{
    return node->is_fenced && node->state_ms >= plan->settings.dead_ms;
}

static bool is_settled(const struct planner *planner, const struct repair_node *node)
{
    return planner->plan->is_requested || node->state_ms >= planner->plan->settings.settle_ms;
}

static bool is_above(const struct repair_node *node, int64_t more, int64_t percent)
{
    return node->disk_size > 0 &&
           (double)(node->disk_used + more) * 100 > (double)node->disk_size * (double)percent;
}

/* Replicas that are about to leave the target do not count as free space, so the moves of a plan
 * are safe in any order. */
static bool accepts(const struct planner *planner, const struct repair_partition *p, int32_t to,
                    enum repair_reason reason)
{
    const struct repair_node *node = &planner->nodes[to];
    int64_t percent = planner->plan->settings.disk_percent_max;
    if (reason > REPAIR_EVACUATE && percent < 100)
        percent -= MARGIN_PERCENT;
    for (size_t i = 0; i < p->replica_count; i++)
        if (p->replicas[i].node == to)
            return false;
    return is_serving(node) && !node->is_closed && (!p->allowed || p->allowed[to]) &&
           to != p->avoided && p->reserved <= node->reservable[p->storage] &&
           !is_above(node, node->incoming + p->size, percent);
}

static bool has_free_zone(const struct planner *planner, const struct repair_partition *p,
                          struct choice choice)
{
    int32_t zone = planner->nodes[choice.to].zone;
    for (size_t i = 0; i < p->replica_count; i++)
        if (p->replicas[i].node != choice.from && planner->nodes[p->replicas[i].node].zone == zone)
            return false;
    return zone != 0;
}

/* Counts the replicas in the rack of a node, except on `from` and on dead or leaving nodes. */
static int rack_count(const struct planner *planner, const struct repair_partition *p, int32_t node,
                      int32_t from)
{
    int count = 0;
    for (size_t i = 0; i < p->replica_count; i++) {
        const struct repair_node *other = &planner->nodes[p->replicas[i].node];
        count += p->replicas[i].node != from && !other->is_leaving &&
                 !repair_plan_is_dead(planner->plan, other) &&
                 other->rack_index == planner->nodes[node].rack_index;
    }
    return count;
}

/* Replaces *best if the replica on `from` has a better target. Only a replica that must go may end
 * up in a more crowded rack. */
static void target_find(const struct planner *planner, const struct repair_partition *p,
                        int32_t from, enum repair_reason reason, struct choice *best)
{
    int crowd = rack_count(planner, p, from, from);
    int rack_gain_min = reason <= REPAIR_EVACUATE ? -INT16_MAX : reason == REPAIR_RACK;
    for (int32_t to = 0; to < planner->node_count; to++) {
        struct choice choice = {from, to, 0, 0};
        bool balances = gain_set(planner, p, false, &choice);
        if ((reason == REPAIR_BALANCE && !balances) || !accepts(planner, p, to, reason) ||
            (p->needs_zones && !has_free_zone(planner, p, choice)))
            continue;
        choice.rack_gain = crowd - rack_count(planner, p, to, from);
        bool is_better = best->to == REPAIR_NONE || choice.rack_gain > best->rack_gain ||
                         (choice.rack_gain == best->rack_gain && choice.gain > best->gain);
        if (choice.rack_gain >= rack_gain_min && is_better)
            *best = choice;
    }
}

/* --- actions ---------------------------------------------------------------------------------- */

static bool wants(const struct planner *planner, enum repair_reason reason)
{
    return planner->plan->reasons & 1u << reason;
}

static bool is_free(const struct repair_partition *p)
{
    return !p->is_planned && !p->is_moving && !p->obstacle && p->leader != REPAIR_NONE;
}

/* Whether all replicas except the one on this node are in sync. */
static bool is_in_sync(const struct repair_partition *p, int32_t except)
{
    for (size_t i = 0; i < p->replica_count; i++)
        if (!p->replicas[i].is_in_sync && p->replicas[i].node != except)
            return false;
    return true;
}

static struct repair_action *action_add(struct planner *planner, struct repair_partition *p,
                                        enum repair_reason reason, struct choice choice)
{
    struct repair_plan *plan = planner->plan;
    struct repair_action *action = &plan->actions[plan->action_count++];
    *action = (struct repair_action){reason, p, choice.from, choice.to,
                                     .is_due = plan->executed & 1u << reason};
    plan->counts[reason]++;
    p->is_planned = true;
    return action;
}

static void leader_set(struct planner *planner, struct repair_partition *p, int32_t node)
{
    leader_count(planner->nodes[p->leader_next].after, p, -1);
    leader_count(planner->nodes[node].after, p, 1);
    p->leader_next = node;
}

/* The new replica takes the old one's place in the order of preference. The leader sends the
 * records, so a move occupies the leader and the targets. */
static struct repair_action *move_add(struct planner *planner, struct repair_partition *p,
                                      enum repair_reason reason, const struct repair_swap *swaps,
                                      size_t count)
{
    struct repair_action *action =
        action_add(planner, p, reason, (struct choice){swaps->from, swaps->to, 0, 0});
    struct repair_node *leader = &planner->nodes[p->leader];
    int64_t busiest = -1;
    for (const struct repair_swap *swap = swaps; swap < swaps + count; swap++) {
        replica_count(planner->nodes[swap->from].after, p, -1);
        if (swap->to == REPAIR_NONE)
            continue;
        struct repair_node *to = &planner->nodes[swap->to];
        replica_count(to->after, p, 1);
        to->incoming += p->size;
        to->reservable[p->storage] -= p->reserved;
        if (p->replicas[0].node == swap->from || p->leader == swap->from)
            leader_set(planner, p,
                       p->replicas[0].node == swap->from ? swap->to : p->replicas[0].node);
        busiest = MAX(busiest, MAX(to->moves, leader->moves));
    }
    if (busiest < 0)
        return action;
    planner->is_copying |= action->is_due;
    action->is_due &= busiest < planner->plan->settings.moves_max &&
                      !(reason == REPAIR_BALANCE && planner->is_waiting);
    planner->is_waiting |= !action->is_due;
    for (size_t i = 0; action->is_due && i < count; i++)
        if (swaps[i].to != REPAIR_NONE) {
            planner->nodes[swaps[i].to].moves++;
            leader->moves++;
        }
    return action;
}

/* --- repairs ---------------------------------------------------------------------------------- */

/* Returns the node whose replica must go first, or REPAIR_NONE. */
static int32_t lost_find(const struct planner *planner, const struct repair_partition *p,
                         enum repair_reason reason)
{
    int32_t found = REPAIR_NONE;
    for (size_t i = 0; i < p->replica_count; i++) {
        const struct repair_node *node = &planner->nodes[p->replicas[i].node];
        bool is_lost =
            reason == REPAIR_DEAD ? repair_plan_is_dead(planner->plan, node) : node->is_leaving;
        if (is_lost && (found == REPAIR_NONE || !p->replicas[i].is_in_sync))
            found = p->replicas[i].node;
    }
    return found;
}

/* The controllers refuse a replica set with an unregistered node, and complete a reassignment to
 * fewer replicas only when all of those are in sync. */
static bool must_go_too(const struct planner *planner, const struct repair_partition *p,
                        const struct repair_replica *replica, enum repair_reason reason)
{
    const struct repair_node *node = &planner->nodes[replica->node];
    return node->is_unregistered ||
           (p->is_registry && !replica->is_in_sync &&
            (node->is_leaving ||
             (reason == REPAIR_DEAD && repair_plan_is_dead(planner->plan, node))));
}

/* Finds a target for the replica on `from`, and then for each that must go with it. Applies the
 * swaps, for which there is room, to the copy of the partition, and returns their number. */
static size_t swaps_find(const struct planner *planner, struct repair_partition *copy,
                         enum repair_reason reason, int32_t from, struct repair_swap *swaps)
{
    size_t count = 0;
    swaps[count++].from = from;
    for (size_t i = 0; i < copy->replica_count; i++)
        if (copy->replicas[i].node != from &&
            must_go_too(planner, copy, &copy->replicas[i], reason))
            swaps[count++].from = copy->replicas[i].node;
    for (struct repair_swap *swap = swaps; swap < swaps + count; swap++) {
        struct choice choice = no_choice;
        size_t at = 0;
        target_find(planner, copy, swap->from, reason, &choice);
        swap->to = choice.to;
        while (copy->replicas[at].node != swap->from)
            at++;
        copy->replicas[at] = swap->to == REPAIR_NONE
                                 ? copy->replicas[--copy->replica_count]
                                 : (struct repair_replica){swap->to, .is_in_sync = true};
    }
    return count;
}

/* The registry falls below its minimum only to release a leaving node that has nothing else. */
static bool may_shrink(const struct planner *planner, const struct repair_partition *after,
                       int32_t from)
{
    const struct repair_node *node = &planner->nodes[from];
    bool is_last = node->is_leaving && node->before[REPAIR_REPLICAS] == 1;
    size_t count_min = is_last ? 1 : REGISTRY_REPLICAS_MIN;
    return after->is_registry && after->replica_count >= count_min &&
           is_in_sync(after, REPAIR_NONE);
}

/* Returns why the replica cannot be moved, or NULL. */
static const char *lost_move(struct planner *planner, struct repair_partition *p,
                             enum repair_reason reason, int32_t from)
{
    struct repair_partition after = *p;
    struct repair_swap *swaps = arena_alloc_array(planner->arena, p->replica_count, sizeof(*swaps));
    after.replicas = arena_alloc_array(planner->arena, p->replica_count, sizeof(*after.replicas));
    planner->has_failed |= !swaps || !after.replicas;
    if (!swaps || !after.replicas)
        return NULL;
    memcpy(after.replicas, p->replicas, p->replica_count * sizeof(*after.replicas));
    size_t count = swaps_find(planner, &after, reason, from, swaps);
    if (after.replica_count < p->replica_count && !may_shrink(planner, &after, from))
        return count == 1 ? "no other node can take the replica"
                          : "too few nodes can take the replicas that must move together";
    struct repair_action *action = move_add(planner, p, reason, swaps, count);
    action->also = swaps + 1;
    action->also_count = count - 1;
    return NULL;
}

static void lost_plan(struct planner *planner, struct repair_partition *p,
                      enum repair_reason reason, const char *stop)
{
    int32_t from = lost_find(planner, p, reason);
    if (from == REPAIR_NONE || p->is_planned || p->is_moving || p->blocked ||
        (p->is_stream && lost_find(planner, p, REPAIR_EVACUATE) != REPAIR_NONE))
        return;
    p->blocked = p->leader == REPAIR_NONE ? "it has no leader" : stop ? stop : p->obstacle;
    if (!p->blocked)
        p->blocked = lost_move(planner, p, reason, from);
    planner->plan->blocked_count += p->blocked != NULL;
}

static size_t in_sync_count(const struct repair_partition *p)
{
    size_t count = 0;
    for (size_t i = 0; i < p->replica_count; i++)
        count += p->replicas[i].is_in_sync;
    return count;
}

/* Partitions that are down to one copy come first. Those whose move has failed come last, so that a
 * lasting failure does not take the turns of the others. */
static void repairs_plan(struct planner *planner, enum repair_reason reason, const char *stop)
{
    for (int pass = 0; pass < 3 && wants(planner, reason); pass++)
        for (size_t i = 0; i < planner->plan->partition_count; i++) {
            struct repair_partition *p = planner->order[i];
            if (pass == (p->has_failed ? 2 : in_sync_count(p) != 1))
                lost_plan(planner, p, reason, stop);
        }
}

/* --- racks, disks and balance ----------------------------------------------------------------- */

static bool is_source(const struct planner *planner, const struct repair_partition *p, int32_t from,
                      enum repair_reason reason)
{
    const struct repair_node *node = &planner->nodes[from];
    if (reason == REPAIR_RACK)
        return rack_count(planner, p, from, from) > 0;
    int64_t change = node->after[REPAIR_BYTES] - node->before[REPAIR_BYTES];
    return reason == REPAIR_BALANCE ||
           (p->size > 0 && is_in_sync(p, from) &&
            is_above(node, change, planner->plan->settings.disk_percent_max));
}

static void moves_plan(struct planner *planner, enum repair_reason reason)
{
    for (size_t i = 0; wants(planner, reason) && i < planner->plan->partition_count; i++) {
        struct repair_partition *p = planner->order[i];
        struct choice best = no_choice;
        if (!is_free(p) || p->is_registry || (p->keeps_replicas && reason != REPAIR_RACK) ||
            (reason != REPAIR_DISK && !is_in_sync(p, REPAIR_NONE)) ||
            lost_find(planner, p, REPAIR_EVACUATE) != REPAIR_NONE)
            continue;
        for (size_t r = 0; r < p->replica_count; r++)
            if (is_source(planner, p, p->replicas[r].node, reason))
                target_find(planner, p, p->replicas[r].node, reason, &best);
        if (best.to != REPAIR_NONE)
            (void)move_add(planner, p, reason, &(struct repair_swap){best.from, best.to}, 1);
    }
}

/* A node without a rack may be anywhere, so racks are corrected only if every node has one. */
static bool has_racks(const struct planner *planner)
{
    for (int32_t n = 0; n < planner->node_count; n++)
        if (is_serving(&planner->nodes[n]) && planner->nodes[n].rack.size == 0)
            return false;
    return true;
}

/* --- leaders ---------------------------------------------------------------------------------- */

static bool may_lead(const struct planner *planner, const struct repair_partition *p,
                     const struct repair_replica *replica)
{
    const struct repair_node *node = &planner->nodes[replica->node];
    return is_free(p) && !p->is_registry && replica->is_in_sync && is_serving(node) &&
           replica->node != p->avoided;
}

/* After a start of all nodes, the first one leads everything. It has proven no more than the others
 * have, so they need not settle. A node that fails again has to. */
static bool has_started_with_leader(const struct planner *planner, const struct repair_partition *p)
{
    return !planner->nodes[p->replicas[0].node].has_returned &&
           (p->leader == REPAIR_NONE || !is_settled(planner, &planner->nodes[p->leader]));
}

static void leader_balance(struct planner *planner, struct repair_partition *p)
{
    struct choice best = no_choice;
    if (p->keeps_leader || !is_in_sync(p, REPAIR_NONE) || p->leader != p->replicas[0].node)
        return;
    for (size_t r = 1; r < p->replica_count; r++) {
        struct choice choice = {p->leader, p->replicas[r].node, 0, 0};
        if (may_lead(planner, p, &p->replicas[r]) &&
            is_settled(planner, &planner->nodes[choice.to]) &&
            gain_set(planner, p, true, &choice) && choice.gain > best.gain)
            best = choice;
    }
    if (best.to == REPAIR_NONE)
        return;
    struct repair_action *action = action_add(planner, p, REPAIR_LEADERS, best);
    action->is_due &= !planner->is_copying && !planner->plan->is_electing &&
                      planner->plan->counts[REPAIR_PREFERRED] == 0 &&
                      planner->elections++ < REPAIR_ELECTIONS_MAX;
    leader_set(planner, p, best.to);
}

static void preferred_elect(struct planner *planner, struct repair_partition *p)
{
    struct choice choice = {p->leader, p->replicas[0].node, 0, 0};
    if (choice.from == choice.to || p->is_registry)
        return;
    bool is_start = has_started_with_leader(planner, p);
    planner->plan->is_spreading |= is_start;
    if (!may_lead(planner, p, &p->replicas[0]) ||
        !(is_settled(planner, &planner->nodes[choice.to]) || (is_start && !planner->has_missed)))
        return;
    struct repair_action *action = action_add(planner, p, REPAIR_PREFERRED, choice);
    action->is_due &= !planner->plan->is_electing && planner->elections++ < REPAIR_ELECTIONS_MAX;
    leader_set(planner, p, choice.to);
}

/* --- the plan --------------------------------------------------------------------------------- */

/* A fenced node without replicas is ignored: it stays registered after its repair. */
static bool is_missed(const struct repair_node *node)
{
    return node->is_fenced && !node->is_leaving && node->before[REPAIR_REPLICAS] > 0;
}

/* Sets plan->hold and has_missed. Returns the reason why not even repairs are allowed, or NULL. */
static const char *hold_find(struct planner *planner)
{
    static const char stop[] = "more than 40% of the nodes are fenced";
    struct diag *hold = &planner->plan->hold;
    size_t missed = 0, serving = 0;
    for (int32_t n = 0; n < planner->node_count; n++) {
        const struct repair_node *node = &planner->nodes[n];
        missed += is_missed(node);
        serving += is_serving(node);
        if (is_missed(node))
            diag_set(hold, "node %d is fenced", node->id);
        else if (missed == 0 && is_serving(node) && !is_settled(planner, node))
            diag_set(hold, "node %d has not been live for leat.repair.settle.ms", node->id);
    }
    planner->has_missed = missed > 0;
    if (missed * 100 <= (missed + serving) * FENCED_PERCENT_MAX)
        return NULL;
    diag_set(hold, "%s", stop);
    return stop;
}

bool repair_plan_make(struct repair_plan *plan, struct arena *arena)
{
    size_t count = plan->partition_count;
    struct planner planner = {
        .plan = plan,
        .arena = arena,
        .nodes = plan->nodes,
        .node_count = (int32_t)plan->node_count,
        .order = arena_alloc_array(arena, count + 1, sizeof(struct repair_partition *))};
    plan->actions = arena_alloc_array(arena, count + 1, sizeof(*plan->actions));
    if (!planner.order || !plan->actions)
        return false;
    loads_count(&planner);
    order_fill(&planner);
    const char *stop = hold_find(&planner);
    bool may_balance = !plan->hold.text[0];
    repairs_plan(&planner, REPAIR_DEAD, stop);
    repairs_plan(&planner, REPAIR_EVACUATE, stop);
    if (stop || planner.has_failed)
        return !planner.has_failed;
    if (may_balance && has_racks(&planner))
        moves_plan(&planner, REPAIR_RACK);
    moves_plan(&planner, REPAIR_DISK);
    for (int pass = 0; may_balance && pass < PASSES; pass++) {
        planner.is_strict = pass < PASSES - 1;
        moves_plan(&planner, REPAIR_BALANCE);
    }
    for (size_t i = 0; wants(&planner, REPAIR_PREFERRED) && i < count; i++)
        preferred_elect(&planner, planner.order[i]);
    for (size_t i = 0; may_balance && wants(&planner, REPAIR_LEADERS) && i < PASSES * count; i++)
        leader_balance(&planner, planner.order[i % count]);
    return true;
}
