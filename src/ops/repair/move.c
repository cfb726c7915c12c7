// Executes one action: commits it, throttles it, reassigns or elects, and records its outcome.
// SPDX-License-Identifier: Apache-2.0
//
// The next step follows from the entry and the metadata, and each request may be repeated. A new
// meta leader can therefore continue from the entry alone.
#include <stdlib.h>

#include "lib/base/units.h"
#include "lib/json/json.h"
#include "ops/repair/state.h"
#include "state/audit/audit.h"

#define RETRY_MS     500
#define REFUSED_MS   5000  /* until a cancellation that was refused is repeated */
#define GROWTH_MS    5000  /* over which the growth of a moving partition is measured */
#define SHOWN_MS     5000  /* within this time current metadata shows an accepted request */
#define STALL_MS_MIN 60000 /* a move without progress lasts at least this long */
/* A partition that the rate copies within this part of a second is not throttled. */
#define SMALL_SHARE 50

enum stage { STAGE_BEFORE, STAGE_MOVING, STAGE_AFTER, STAGE_REVERTED, STAGE_FOREIGN };

static uint64_t now_of(const struct repair_move *move)
{
    return core_now_ns(move->repair->core);
}

static bool has_passed(const struct repair_move *move, uint64_t since_ns, int64_t time_ms)
{
    return now_of(move) - since_ns >= (uint64_t)time_ms * NS_PER_MS;
}

static bool is_copy(const struct repair_entry *entry)
{
    return repair_entry_copy_count(entry) > 0;
}

void repair_move_free(struct repair_move *move)
{
    list_remove(&move->node);
    arena_deinit(&move->arena);
    free(move);
}

/* Call when a request has completed. Returns false if the move's term is over; it is then freed. */
static bool move_resume(struct repair_move *move)
{
    struct repair *repair = move->repair;
    bool is_current = move->term == repair->term;
    move->is_busy = false;
    if (!is_current)
        repair_move_free(move);
    repair_wake(repair);
    return is_current;
}

/* --- the registry and the audit log ----------------------------------------------------------- */

static void state_report(const struct repair_move *move)
{
    const struct repair_entry *entry = &move->entry;
    struct core *core = move->repair->core;
    struct text text = {0};
    struct json_writer *w = JSON_WRITER(&text, JSON_PLAIN);
    text_add_format(
        &text, "%s the move of %s of %.*s partition %d from=%d to=%d reason=%s%s%s",
        entry->state == REPAIR_DONE ? "completed" : repair_entry_state_name(entry->state),
        repair_entry_is_election(entry) ? "the leader" : "a replica", (int)entry->topic.size,
        (const char *)entry->topic.data, entry->partition, entry->from, entry->to,
        repair_plan_reason_name(entry->reason), move->why.text[0] ? ": " : "", move->why.text);
    if (!text.failed && entry->state == REPAIR_FAILED)
        log_warn(core_logger(core), "repair", "%s", text.data);
    else if (!text.failed)
        log_info(core_logger(core), "repair", "%s", text.data);
    text_deinit(&text);
    text_init(&text);
    if (!audit_is_on(core))
        return;
    audit_begin(w, "repair",
                repair_entry_is_election(entry) ? "ElectLeaders" : "AlterPartitionReassignments",
                entry->user.size ? entry->user : SLICE_LITERAL("leat"));
    repair_entry_write(entry, w);
    audit_change(core, repair_entry_is_election(entry) ? AUDIT_LEADER_ELECT : AUDIT_REPLICAS_MOVE,
                 w);
}

static void state_stored(struct broker_registry_call *call)
{
    struct repair_move *move = CONTAINER_OF(call, struct repair_move, call);
    struct repair *repair = move->repair;
    bool has_ended = move->entry.state != REPAIR_STARTED;
    if (!call->err) {
        state_report(move);
        repair->reached[move->entry.state]++;
    }
    if (!move_resume(move))
        return;
    move->is_committed |= !call->err;
    move->wait_ns = call->err ? now_of(move) + RETRY_MS * NS_PER_MS : 0;
    /* A failed move would be planned again at once, and might fail again and again. */
    repair->is_changed |= has_ended && !call->err && move->entry.state != REPAIR_FAILED;
    if (call->err ? !has_ended : has_ended)
        repair_move_free(move);
}

/* Returns false if out of memory. */
static bool state_store(struct repair_move *move)
{
    struct repair_entry *entry = &move->entry;
    struct text key = {0}, started_key = {0}, value = {0};
    struct json_writer *w = JSON_WRITER(&value, JSON_PLAIN);
    entry->time_ms = core_wall_ms(move->repair->core);
    entry->why = slice_text(move->why.text);
    repair_entry_key(entry, entry->state, &key);
    repair_entry_key(entry, REPAIR_STARTED, &started_key);
    json_object(w, NULL);
    repair_entry_write(entry, w);
    json_end(w);
    const struct broker_registry_change changes[] = {{text_slice(&key), text_slice(&value)},
                                                     {text_slice(&started_key), SLICE_NULL}};
    move->call.done = state_stored;
    move->is_busy = !key.failed && !started_key.failed && !value.failed;
    if (move->is_busy)
        broker_registry_write(move->repair->registry, move->term, changes,
                              entry->state == REPAIR_STARTED ? 1 : 2, &move->call);
    text_deinit(&key);
    text_deinit(&started_key);
    text_deinit(&value);
    return move->is_busy;
}

/* --- the controller --------------------------------------------------------------------------- */

static void outcome_set(struct repair_move *move, enum repair_state state, const char *why)
{
    move->entry.state = state;
    diag_set(&move->why, "%s", why);
}

static void request_done(struct cluster_admin *admin)
{
    struct repair_move *move = CONTAINER_OF(admin, struct repair_move, admin);
    enum err err = admin->err;
    if (!move_resume(move))
        return;
    bool is_started = move->entry.state == REPAIR_STARTED;
    bool is_unknown = err == ERR_TIMEOUT || err == ERR_CANCELLED || err == ERR_NO_MEMORY;
    if (is_unknown || admin->kind == CLUSTER_ADMIN_CANCEL)
        move->wait_ns = now_of(move) + (err && !is_unknown ? REFUSED_MS : RETRY_MS) * NS_PER_MS;
    else if (!is_started)
        move->is_clean = true;
    else if (err)
        outcome_set(move, REPAIR_FAILED, admin->error.text);
    else if (admin->kind == CLUSTER_ADMIN_CONFIGURE)
        move->is_listed = true;
    else
        move->sent_ns = now_of(move);
    move->is_elected |= !err && admin->kind == CLUSTER_ADMIN_ELECT;
}

static void request_send(struct repair_move *move, const struct cluster_image *image,
                         enum cluster_admin_kind kind)
{
    const struct repair_entry *entry = &move->entry;
    move->admin =
        (struct cluster_admin){.done = request_done,
                               .kind = kind,
                               .topic = entry->topic,
                               .partition = entry->partition,
                               .replicas = move->target,
                               .replica_count = move->target_count,
                               .keeps_replica_count = move->target_count == entry->replica_count};
    move->is_busy = kind != CLUSTER_ADMIN_CONFIGURE ||
                    repair_throttle_list(move, image, entry->state == REPAIR_STARTED);
    if (move->is_busy)
        cluster_admin_send(move->repair->options.cluster, &move->admin);
}

/* --- steps ------------------------------------------------------------------------------------ */

static bool has_replicas(const struct kafka_partition_record *partition, const int32_t *ids,
                         size_t count, size_t more)
{
    for (size_t i = 0; i < count; i++)
        if (!repair_state_contains(partition->replicas, partition->replicas_count, ids[i]))
            return false;
    return partition->replicas_count == count + more;
}

/* Whether the reassignment in progress consists of the entry's swaps. */
static bool has_swaps(const struct kafka_partition_record *partition,
                      const struct repair_entry *entry)
{
    size_t adding = partition->adding_replicas_count, removing = partition->removing_replicas_count;
    for (size_t i = 0; i <= entry->also_count; i++) {
        struct repair_swap swap = repair_entry_swap(entry, i);
        if (!repair_state_contains(partition->removing_replicas, removing, swap.from) ||
            (swap.to >= 0 && !repair_state_contains(partition->adding_replicas, adding, swap.to)))
            return false;
    }
    return removing == 1 + entry->also_count && adding == repair_entry_copy_count(entry);
}

/* Whether a later request has dropped a target of the entry and has added no replica. Kafka then
 * lists the target as both adding and removing, and never completes the reassignment. */
static bool is_reverted(const struct kafka_partition_record *partition,
                        const struct repair_entry *entry)
{
    size_t adding = partition->adding_replicas_count, removing = partition->removing_replicas_count;
    for (size_t i = 0; i <= entry->also_count; i++) {
        int32_t to = repair_entry_swap(entry, i).to;
        if (repair_state_contains(partition->adding_replicas, adding, to) &&
            repair_state_contains(partition->removing_replicas, removing, to))
            return true;
    }
    return false;
}

/* A cancellation may change the order of the replicas, so they are compared as sets. */
static enum stage stage_of(const struct repair_move *move,
                           const struct kafka_partition_record *partition)
{
    const struct repair_entry *entry = &move->entry;
    size_t adding = partition->adding_replicas_count, removing = partition->removing_replicas_count;
    bool is_election = repair_entry_is_election(entry);
    if (adding + removing > 0) {
        if (is_election || !has_replicas(partition, entry->replicas, entry->replica_count, adding))
            return STAGE_FOREIGN;
        if (is_reverted(partition, entry))
            return STAGE_REVERTED;
        return has_swaps(partition, entry) ? STAGE_MOVING : STAGE_FOREIGN;
    }
    if (has_replicas(partition, move->target, move->target_count, 0) &&
        (!is_election || partition->replicas[0] == entry->to))
        return STAGE_AFTER;
    return has_replicas(partition, entry->replicas, entry->replica_count, 0) ? STAGE_BEFORE
                                                                             : STAGE_FOREIGN;
}

/* Ends a move that should not begin, or not go on. */
static void obstacles_check(struct repair_move *move,
                            const struct kafka_partition_record *partition, bool is_moving)
{
    const struct repair_entry *entry = &move->entry;
    struct repair *repair = move->repair;
    bool from_is_fenced, to_is_lost = false, to_is_leaving = false;
    (void)repair_node_state(repair, entry->from, &from_is_fenced);
    for (size_t i = 0; i <= entry->also_count; i++) {
        int32_t to = repair_entry_swap(entry, i).to;
        bool is_fenced = false;
        int64_t to_ms = to < 0 ? 0 : repair_node_state(repair, to, &is_fenced);
        to_is_lost |= is_fenced && (!is_moving || to_ms >= repair->settings.dead_ms);
        to_is_leaving |= to >= 0 && broker_registry_is_leaving(repair->registry, to);
    }
    bool is_early = !is_moving || (move->copied >= 0 && move->copied < entry->size / 2);
    if (entry->reason == REPAIR_DEAD && !from_is_fenced && is_early)
        outcome_set(move, REPAIR_CANCELLED, "the node has returned");
    else if (to_is_lost)
        outcome_set(move, REPAIR_CANCELLED, "the target is fenced");
    else if (to_is_leaving)
        outcome_set(move, REPAIR_CANCELLED, "the target is being evacuated");
    else if (!is_moving && partition->leader < 0)
        outcome_set(move, REPAIR_CANCELLED, "the partition has no leader");
    else if (has_passed(move, move->progress_ns, MAX(repair->settings.dead_ms, STALL_MS_MIN)))
        outcome_set(move, REPAIR_FAILED,
                    is_moving ? "the new replica makes no progress" : "the move did not begin");
}

static void started_step(struct repair_move *move, const struct cluster_image *image,
                         const struct kafka_partition_record *partition, enum stage stage)
{
    const struct repair_entry *entry = &move->entry;
    bool is_awaited = move->sent_ns && !has_passed(move, move->sent_ns, SHOWN_MS);
    move->was_seen |= stage == STAGE_MOVING;
    if (stage == STAGE_FOREIGN || stage == STAGE_REVERTED) {
        outcome_set(move, REPAIR_CANCELLED, "someone else has reassigned the partition");
    } else if (stage == STAGE_AFTER) {
        if (!repair_entry_is_election(entry) || partition->leader == entry->to)
            outcome_set(move, REPAIR_DONE, "");
        else if (!repair_state_contains(partition->isr, partition->isr_count, entry->to))
            outcome_set(move, REPAIR_CANCELLED, "the target is no longer in sync");
        else if (!move->is_elected)
            request_send(move, image, CLUSTER_ADMIN_ELECT);
        else if (!is_awaited)
            outcome_set(move, REPAIR_FAILED, "another node leads the partition");
    } else if (stage == STAGE_BEFORE && (move->was_seen || move->sent_ns)) {
        if (move->was_seen || !is_awaited)
            outcome_set(move, REPAIR_FAILED, "someone else has cancelled the move");
    } else {
        obstacles_check(move, partition, stage == STAGE_MOVING);
        if (stage == STAGE_MOVING || entry->state != REPAIR_STARTED)
            return;
        if (entry->is_throttled && !move->is_listed)
            request_send(move, image, CLUSTER_ADMIN_CONFIGURE);
        else if (!entry->is_throttled || repair_throttle_has_rate(image))
            request_send(move, image, CLUSTER_ADMIN_REASSIGN);
    }
}

/* The move may complete while it is being cancelled. */
static void ended_step(struct repair_move *move, const struct cluster_image *image,
                       enum stage stage)
{
    if (stage == STAGE_AFTER && !repair_entry_is_election(&move->entry))
        outcome_set(move, REPAIR_DONE, "");
    if (stage == STAGE_MOVING || stage == STAGE_REVERTED)
        request_send(move, image, CLUSTER_ADMIN_CANCEL);
    else if (move->entry.is_throttled && !move->is_clean)
        request_send(move, image, CLUSTER_ADMIN_CONFIGURE);
    else
        (void)state_store(move);
}

void repair_move_step(struct repair_move *move, const struct cluster_image *image)
{
    const struct repair_entry *entry = &move->entry;
    struct kafka_partition_record partition;
    struct arena arena;
    if (move->is_busy || now_of(move) < move->wait_ns)
        return;
    arena_init(&arena, 0);
    if (!cluster_image_partition_entry(image, &entry->topic_id, entry->partition)) {
        outcome_set(move, REPAIR_CANCELLED, "the topic has been deleted");
        (void)state_store(move);
    } else if (cluster_image_partition(image, &entry->topic_id, entry->partition, &arena,
                                       &partition)) {
        enum stage stage = stage_of(move, &partition);
        if (entry->state == REPAIR_STARTED)
            started_step(move, image, &partition, stage);
        if (entry->state != REPAIR_STARTED)
            ended_step(move, image, stage);
    }
    arena_deinit(&arena);
}

void repair_move_measure(struct repair_move *move, const struct repair_round *round)
{
    const struct repair_partition *p =
        repair_round_find(round, move->entry.topic, move->entry.partition);
    int64_t copied = 0, count = (int64_t)repair_entry_copy_count(&move->entry);
    if (!p || count == 0)
        return;
    for (size_t i = 0; i <= move->entry.also_count; i++) {
        int32_t to = repair_entry_swap(&move->entry, i).to;
        const struct repair_replica *replica = repair_round_replica(round, p, to);
        if (to >= 0 && (!replica || round->plan.nodes[replica->node].is_closed))
            return;
        copied += replica ? replica->size / count : 0;
    }
    if (copied != move->copied)
        move->progress_ns = now_of(move);
    move->copied = copied;
    if (p->size == 0 || !has_passed(move, move->measured_ns, GROWTH_MS))
        return;
    if (move->measured_ns && p->size >= move->size)
        move->growth = (int64_t)((double)(p->size - move->size) * 1e9 /
                                 (double)(now_of(move) - move->measured_ns));
    move->size = p->size;
    move->measured_ns = now_of(move);
}

/* --- new moves -------------------------------------------------------------------------------- */

static struct repair_move *move_new(struct repair *repair)
{
    struct repair_move *move = calloc(1, sizeof(*move));
    if (!move)
        return NULL;
    *move = (struct repair_move){.repair = repair,
                                 .term = repair->term,
                                 .progress_ns = core_now_ns(repair->core),
                                 .copied = -1};
    arena_init(&move->arena, 0);
    list_push_back(&repair->moves, &move->node);
    return move;
}

static bool target_fill(struct repair_move *move)
{
    move->target =
        arena_alloc_array(&move->arena, move->entry.replica_count, sizeof(*move->target));
    if (move->target)
        move->target_count = repair_entry_target(&move->entry, move->target);
    return move->target != NULL;
}

void repair_move_start(const struct repair_round *round, const struct repair_action *action)
{
    const struct repair_partition *p = action->partition;
    const struct repair_node *nodes = round->plan.nodes;
    struct repair_move *move = move_new(round->repair);
    if (!move)
        return;
    struct repair_entry *entry = &move->entry;
    *entry = (struct repair_entry){
        .topic_id = p->topic_id,
        .topic = arena_copy(&move->arena, p->topic),
        .partition = p->index,
        .reason = action->reason,
        .from = nodes[action->from].id,
        .to = action->to == REPAIR_NONE ? REPAIR_NONE : nodes[action->to].id,
        .replicas = arena_alloc_array(&move->arena, p->replica_count, sizeof(*entry->replicas)),
        .also = arena_alloc_array(&move->arena, action->also_count + 1, sizeof(*entry->also)),
        .size = p->size};
    for (size_t i = 0; entry->also && i < action->also_count; i++) {
        struct repair_swap swap = action->also[i];
        entry->also[entry->also_count++] = (struct repair_swap){
            nodes[swap.from].id, swap.to == REPAIR_NONE ? REPAIR_NONE : nodes[swap.to].id};
    }
    if (action->reason > REPAIR_EVACUATE)
        entry->user = arena_copy(&move->arena, round->user);
    entry->is_throttled = is_copy(entry) && p->size > round->plan.settings.rate / SMALL_SHARE;
    for (size_t i = 0; entry->replicas && i < p->replica_count; i++)
        if (p->replicas[i].role != REPAIR_ADDING)
            entry->replicas[entry->replica_count++] = nodes[p->replicas[i].node].id;
    if (!entry->topic.data || !entry->replicas || !entry->also || !target_fill(move) ||
        !state_store(move))
        repair_move_free(move);
}

void repair_move_reclaim(const struct repair_round *round, const struct repair_entry *ended)
{
    const struct repair_partition *p = repair_round_find(round, ended->topic, ended->partition);
    struct repair_action action = {.reason = REPAIR_DEAD, .partition = p};
    size_t adding = 0, removing = 0;
    if (!p || p->is_moving || repair_entry_is_election(ended) ||
        !uuid_equal(&p->topic_id, &ended->topic_id))
        return;
    for (size_t i = 0; i < p->replica_count; i++) {
        if (p->replicas[i].role == REPAIR_ADDING) {
            action.to = p->replicas[i].node;
            adding++;
        } else if (p->replicas[i].role == REPAIR_REMOVING) {
            action.from = p->replicas[i].node;
            removing++;
        }
    }
    const struct repair_node *to = &round->plan.nodes[action.to];
    if (adding == 1 && removing == 1 && (to->id == ended->from || to->id == ended->to) &&
        repair_plan_is_dead(&round->plan, to))
        repair_move_start(round, &action);
}

bool repair_move_adopt(struct repair *repair)
{
    const struct broker_registry_entry *each = NULL;
    while ((each = broker_registry_after(repair->registry, SLICE_LITERAL(REPAIR_ENTRY_MOVE),
                                         each ? each->key : SLICE_NULL))) {
        struct repair_move *move = move_new(repair);
        struct slice value = move ? arena_copy(&move->arena, each->value) : SLICE_NULL;
        if (!value.data)
            return false;
        move->is_committed = true;
        if (!repair_entry_parse(value, &move->arena, &move->entry))
            repair_move_free(move);
        else if (!target_fill(move))
            return false;
    }
    return true;
}
