// A member of a share group, which accepts, releases, rejects, renews and forgets its records.
// SPDX-License-Identifier: Apache-2.0
#include <inttypes.h>

#include "lib/wire/kafka_share_acknowledge.h"
#include "lib/wire/kafka_share_fetch.h"
#include "lib/wire/kafka_share_group_heartbeat.h"
#include "sim/server/kafka_batches.h"
#include "sim/server/shares.h"

#define LOCKS_MAX     2000 /* group.share.partition.max.record.locks */
#define HEARTBEAT_MS  5000
#define WAIT_MS_MAX   400
#define EPOCH_FINAL   (-1)
#define POISON_ONE_IN 50 /* no member can process these messages */

struct lock {
    int64_t offset;
    int16_t count;
    int8_t verdict;
    bool is_shared; /* another member has got the offset before the verdict was sent */
};

struct sharer {
    struct caller caller;
    char name[16];
    struct shared_topic *topic;
    int32_t member_epoch;
    bool is_assigned;
    uint64_t heartbeat_ns;
    int32_t session_epoch;
    bool is_pending; /* a request of the session has had no response */
    bool is_fetching;
    bool is_renewing;
    uint64_t sent_at, sent_ns, sent_term; /* of that request */
    struct lock locks[LOCKS_MAX];
    size_t lock_count;
    uint64_t locked_at, locked_until_ns, locked_term;
};

static bool is_stopped;

#define SHARER_REQUIRE(sharer, condition, format, ...)                                             \
    REQUIRE(&(sharer)->caller.sim->site.world, condition, "%s " format, (sharer)->name, __VA_ARGS__)

static struct sharer *sharer_of(struct caller *caller)
{
    return CONTAINER_OF(caller, struct sharer, caller);
}

/* Locks exist only in memory, and this number changes whenever a running server may drop them. */
static uint64_t term_now(const struct shared_topic *topic)
{
    const struct controller *c = &topic->sim->site.controller;
    int32_t at = partition_named(c, slice_text(topic->reader.log->name), 0);
    return topic->reset_count + (at < 0 ? 0 : (uint64_t)c->partitions[at].leader_epoch);
}

/* --- the group -------------------------------------------------------------------------------- */

static int16_t heartbeat_done(struct caller *caller, const void *message)
{
    struct sharer *sharer = sharer_of(caller);
    const struct kafka_share_group_heartbeat_response *response = message;
    int16_t code = response->error_code;
    if (code && code != KAFKA_UNKNOWN_MEMBER_ID && code != KAFKA_FENCED_MEMBER_EPOCH)
        return code;
    sharer->member_epoch = code ? 0 : response->member_epoch;
    if (code || response->assignment)
        sharer->is_assigned = !code && response->assignment->topic_partitions_count > 0;
    caller->rests = !sharer->is_assigned;
    return KAFKA_NONE;
}

static void heartbeat_send(struct sharer *sharer)
{
    struct caller *caller = &sharer->caller;
    struct slice *topic = NEW(caller, slice, 0);
    *topic = slice_text(sharer->topic->reader.log->name);
    sharer->heartbeat_ns = sim_now_ns(caller->sim) + HEARTBEAT_MS * MS;
    void *request = NEW(caller, kafka_share_group_heartbeat_request, slice_text(caller->group),
                        slice_text(sharer->name), sharer->member_epoch, SLICE_NULL, topic, 1);
    caller_call(caller, (struct call){ROUTE_GROUP, API(share_group_heartbeat), 1, request,
                                      .take = heartbeat_done});
}

/* --- verdicts --------------------------------------------------------------------------------- */

static enum verdict verdict_choose(struct sim *sim, uint32_t id)
{
    uint64_t roll = sim_dice(sim, 20);
    if (id % POISON_ONE_IN == 0 || roll < 2)
        return VERDICT_RELEASE;
    return roll == 2 ? VERDICT_REJECT : VERDICT_ACCEPT;
}

/* Returns an acknowledgement for each range of consecutive offsets. */
static struct kafka_share_fetch_request_partition *verdicts_list(struct sharer *sharer)
{
    struct caller *caller = &sharer->caller;
    struct kafka_share_fetch_request_acknowledgement *ranges =
        arena_alloc_array(&caller->arena, sharer->lock_count + 1, sizeof(*ranges));
    int8_t *verdicts = arena_alloc(&caller->arena, sharer->lock_count + 1);
    size_t count = 0;
    for (size_t i = 0; i < sharer->lock_count; i++) {
        struct lock *lock = &sharer->locks[i];
        struct shared_offset *state = &sharer->topic->offsets[lock->offset];
        verdicts[i] = sharer->is_renewing ? VERDICT_RENEW : lock->verdict;
        state->verdict_counts[verdicts[i]]++;
        lock->is_shared = state->fetched_at > sharer->locked_at;
        TRACE(&caller->sim->clients, "%s sends the verdict %d for offset %" PRId64, sharer->name,
              verdicts[i], lock->offset);
        if (count == 0 || ranges[count - 1].last_offset + 1 != lock->offset)
            ranges[count++] = (typeof(*ranges)){lock->offset, .acknowledge_types = &verdicts[i]};
        ranges[count - 1].last_offset = lock->offset;
        ranges[count - 1].acknowledge_types_count++;
    }
    return NEW(caller, kafka_share_fetch_request_partition, 0, ranges, count);
}

static void verdict_confirm(struct sharer *sharer, const struct lock *lock)
{
    struct shared_offset *state = &sharer->topic->offsets[lock->offset];
    uint64_t now = ++sharer->caller.sim->ledger.clock;
    if (lock->verdict == VERDICT_RELEASE && lock->count < sharer->topic->count_limit) {
        state->released_at = now;
        state->released_count = lock->count;
        return;
    }
    SOMETIMES("shares: a record reaches the delivery limit", lock->verdict == VERDICT_RELEASE);
    state->finished_at = now;
    state->is_accepted |= lock->verdict == VERDICT_ACCEPT;
    state->needs_letter |= lock->verdict == VERDICT_RELEASE || lock->verdict == VERDICT_REJECT;
}

/* The session has lasted since the delivery. As in Kafka, a verdict for an offset below the group's
 * start succeeds without an effect, so a success counts only while the locks must have held. */
static void verdicts_done(struct sharer *sharer, int16_t code)
{
    struct sim *sim = sharer->caller.sim;
    bool is_held =
        sim_now_ns(sim) < sharer->locked_until_ns && sharer->locked_term == term_now(sharer->topic);
    bool is_refused = code == KAFKA_INVALID_RECORD_STATE;
    if (sharer->lock_count == 0)
        return;
    TRACE(&sim->clients, "%s has the result %d for its verdicts", sharer->name, code);
    SOMETIMES("shares: a verdict is refused after its lock has expired", is_refused);
    for (const struct lock *lock = sharer->locks; lock < sharer->locks + sharer->lock_count;
         lock++) {
        SHARER_REQUIRE(sharer, !is_held || !(is_refused || (!code && lock->is_shared)),
                       "has lost its lock of offset %" PRId64 " too early", lock->offset);
        if (is_refused && !sharer->is_renewing)
            sharer->topic->offsets[lock->offset].verdict_counts[lock->verdict]--;
        if (is_held && !code && !sharer->is_renewing)
            verdict_confirm(sharer, lock);
    }
    if (is_held && !code) {
        sharer->topic->served_at = sharer->sent_at;
        sharer->locked_until_ns = sharer->sent_ns + (SHARES_LOCK_MS - 1) * MS;
    }
    if (code || !sharer->is_renewing)
        sharer->lock_count = 0;
}

/* --- deliveries ------------------------------------------------------------------------------- */

/* A leader that is cut off does not know what the group has done under its successor. */
static bool is_from_former_leader(const struct sharer *sharer)
{
    const struct caller *caller = &sharer->caller;
    const struct controller *c = &caller->sim->site.controller;
    int32_t at = partition_named(c, slice_text(sharer->topic->reader.log->name), 0);
    if (at < 0)
        return false;
    int32_t id = c->partitions[at].leader;
    return id <= 0 || strcmp(caller->routes[caller->call.route].address.host,
                             FORMAT("10.0.0.%u", caller->sim->site.members[id].host.address)) != 0;
}

static void delivery_check(struct sharer *sharer, const struct lock *lock)
{
    struct shared_topic *topic = sharer->topic;
    struct shared_offset *state = &topic->offsets[lock->offset];
    TRACE(&topic->sim->clients, "%s acquires offset %" PRId64 " with the count %d", sharer->name,
          lock->offset, lock->count);
    SHARER_REQUIRE(sharer, lock->verdict != VERDICT_GAP || !topic->reader.log->ids[lock->offset],
                   "acquires offset %" PRId64 " without its record", lock->offset);
    bool is_stale = is_from_former_leader(sharer);
    SHARER_REQUIRE(sharer, is_stale || !state->finished_at || state->finished_at > sharer->sent_at,
                   "gets the finished offset %" PRId64 " again", lock->offset);
    bool knows_release = !is_stale && state->released_at < sharer->sent_at;
    int count_min = 1 + (knows_release ? state->released_count : 0);
    SHARER_REQUIRE(sharer, lock->count >= count_min && lock->count <= topic->count_limit,
                   "gets offset %" PRId64 " with the delivery count %d", lock->offset, lock->count);
    state->delivery_count++;
    state->count_max = MAX(state->count_max, lock->count);
    state->delivered_at = topic->sim->ledger.clock;
    if (!is_stale)
        state->fetched_at = MAX(state->fetched_at, sharer->sent_at);
}

static void records_take(struct sharer *sharer, struct slice bytes)
{
    struct sim *sim = sharer->caller.sim;
    struct lock *lock = sharer->locks, *end = lock + sharer->lock_count;
    struct batch_header header;
    struct slice records;
    struct record record;
    while (batches_next(sim, &bytes, &header, &records))
        while (!(header.attributes & BATCH_CONTROL) && record_next(&records, &record) == ERR_OK) {
            int64_t offset = header.base_offset + record.offset_delta;
            while (lock < end && lock->offset < offset)
                lock++;
            if (lock == end || lock->offset > offset)
                continue;
            uint32_t id = ledger_read(&sim->ledger, &sharer->topic->reader, offset, record.value);
            lock->verdict = (int8_t)verdict_choose(sim, id);
        }
}

static void locks_take(struct sharer *sharer,
                       const struct kafka_share_fetch_response_partition *from)
{
    int64_t next = 0;
    for (size_t i = 0; i < from->acquired_records_count; i++) {
        const struct kafka_share_fetch_response_acquired *range = &from->acquired_records[i];
        SHARER_REQUIRE(sharer, range->first_offset >= next,
                       "acquires offset %" PRId64 " out of order", range->first_offset);
        for (next = range->first_offset; next <= range->last_offset; next++) {
            CHECK(sharer->lock_count < LOCKS_MAX);
            sharer->locks[sharer->lock_count++] =
                (struct lock){next, range->delivery_count, .verdict = VERDICT_GAP};
        }
    }
    records_take(sharer, from->records.bytes);
    for (size_t i = 0; i < sharer->lock_count; i++)
        delivery_check(sharer, &sharer->locks[i]);
    sharer->locked_at = ++sharer->caller.sim->ledger.clock;
    sharer->locked_until_ns = sharer->sent_ns + (SHARES_LOCK_MS - 1) * MS;
    sharer->locked_term = sharer->sent_term;
}

/* --- the session ------------------------------------------------------------------------------ */

/* After an error, the next request may go to another node. Returns the error for the caller. */
static int16_t session_continue(struct sharer *sharer, int16_t code)
{
    sharer->is_pending = false;
    sharer->session_epoch = code ? 0 : sharer->session_epoch + 1;
    if (sharer->session_epoch == 0)
        sharer->lock_count = 0;
    if (code == KAFKA_SHARE_SESSION_NOT_FOUND || code == KAFKA_INVALID_SHARE_SESSION_EPOCH)
        return KAFKA_NONE;
    return code == KAFKA_UNKNOWN_TOPIC_ID ? KAFKA_UNKNOWN_TOPIC_OR_PARTITION : code;
}

static int16_t fetched(struct caller *caller, const void *message)
{
    struct sharer *sharer = sharer_of(caller);
    const struct kafka_share_fetch_response *response = message;
    int16_t code = response->error_code;
    if (!code && response->responses_count > 0) {
        verdicts_done(sharer, response->responses->partitions->acknowledge_error_code);
        locks_take(sharer, response->responses->partitions);
        code = response->responses->partitions->error_code;
    }
    /* With the least window, a member that rests with a lock stops the whole group. */
    caller->rests =
        sharer->lock_count == 0 || (sim_dice(caller->sim, 4) == 0 && !caller->sim->is_ending);
    return session_continue(sharer, code);
}

static int16_t acknowledged(struct caller *caller, const void *message)
{
    const struct kafka_share_acknowledge_response *response = message;
    if (response->error_code == KAFKA_NONE)
        verdicts_done(sharer_of(caller), response->responses->partitions->error_code);
    caller->rests = !caller->sim->is_ending;
    return session_continue(sharer_of(caller), response->error_code);
}

static void fetch(struct sharer *sharer)
{
    struct caller *caller = &sharer->caller;
    struct sim *sim = caller->sim;
    unsigned route = sharer->topic->route;
    void *topic = NEW(caller, kafka_share_fetch_request_topic, *callers_topic_id(route),
                      verdicts_list(sharer), 1);
    struct kafka_share_fetch_request *request =
        NEW(caller, kafka_share_fetch_request, slice_text(caller->group), slice_text(sharer->name),
            sharer->session_epoch, .min_bytes = 1, .topics = topic, 1);
    request->max_wait_ms = (int32_t)sim_dice(sim, WAIT_MS_MAX);
    request->max_bytes = 1 << (11 + sim_dice(sim, 10));
    request->max_records = request->batch_size = 2 << sim_dice(sim, 8);
    request->share_acquire_mode = (int8_t)sim_dice(sim, 2);
    caller_call(caller, (struct call){route, API(share_fetch), 2, request, .take = fetched});
}

static void acknowledge(struct sharer *sharer)
{
    struct caller *caller = &sharer->caller;
    unsigned route = sharer->topic->route;
    const struct kafka_share_fetch_request_partition *list = verdicts_list(sharer);
    size_t count = list->acknowledgement_batches_count;
    struct kafka_share_acknowledge_request_acknowledgement *ranges =
        arena_alloc_array(&caller->arena, count, sizeof(*ranges));
    _Static_assert(sizeof(*ranges) == sizeof(*list->acknowledgement_batches), "the same fields");
    memcpy(ranges, list->acknowledgement_batches, count * sizeof(*ranges));
    void *partition = NEW(caller, kafka_share_acknowledge_request_partition, 0, ranges, count);
    void *topic =
        NEW(caller, kafka_share_acknowledge_request_topic, *callers_topic_id(route), partition, 1);
    void *request =
        NEW(caller, kafka_share_acknowledge_request, slice_text(caller->group),
            slice_text(sharer->name), sharer->session_epoch, sharer->is_renewing, topic, 1);
    caller_call(caller,
                (struct call){route, API(share_acknowledge), 2, request, .take = acknowledged});
}

static void request_send(struct sharer *sharer)
{
    struct sim *sim = sharer->caller.sim;
    sharer->is_pending = true;
    sharer->sent_at = ++sim->ledger.clock;
    sharer->sent_ns = sim_now_ns(sim);
    sharer->sent_term = term_now(sharer->topic);
    sharer->is_fetching = sharer->lock_count == 0 || sim_dice(sim, 2);
    sharer->is_renewing = !sharer->is_fetching && sim_dice(sim, 5) == 0;
    if (!sharer->is_fetching && !sharer->is_renewing && !sim->is_ending && sim_dice(sim, 30) == 0)
        sharer->session_epoch = EPOCH_FINAL;
    (sharer->is_fetching ? fetch : acknowledge)(sharer);
}

/* Sometimes a member is slow, or forgets some of its records, whose locks must then expire. */
static void act(struct caller *caller)
{
    struct sharer *sharer = sharer_of(caller);
    struct sim *sim = caller->sim;
    if (sharer->is_pending && sharer->is_fetching) {
        CHECK(sharer->topic->lost_count < COUNT_OF(sharer->topic->lost_ats));
        sharer->topic->lost_ats[sharer->topic->lost_count++] = sharer->sent_at;
    }
    if (sharer->is_pending)
        (void)session_continue(sharer, KAFKA_REQUEST_TIMED_OUT);
    if (is_stopped || caller_looks_up(caller, sharer->topic->route))
        return;
    bool falters = sharer->lock_count > 0 && !sim->is_ending && sim_dice(sim, 8) == 0;
    if (!sharer->is_assigned || sim_now_ns(sim) >= sharer->heartbeat_ns) {
        heartbeat_send(sharer);
    } else if (falters && sim_dice(sim, 2)) {
        sim_wake_in(sim, &caller->timer, sim_dice(sim, 2 * SHARES_LOCK_MS));
    } else {
        sharer->lock_count = falters ? sim_dice(sim, sharer->lock_count) : sharer->lock_count;
        request_send(sharer);
    }
}

void shares_member_start(struct shared_topic *topic)
{
    static unsigned count;
    struct sharer *sharer = calloc(1, sizeof(*sharer));
    CHECK(sharer);
    (void)snprintf(sharer->name, sizeof(sharer->name), "share%s%u", topic->reader.log->name,
                   ++count);
    sharer->caller = (struct caller){topic->sim, sharer->name, SHARES_GROUP, .act = act};
    sharer->topic = topic;
    caller_start(&sharer->caller);
}

void shares_members_stop(void)
{
    is_stopped = true;
}
