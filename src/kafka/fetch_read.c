// Reads the partitions of a fetch within its limits, and waits for records when there are too few.
// SPDX-License-Identifier: Apache-2.0
#include "broker/mask.h"
#include "broker/staleness.h"
#include "kafka/authorizer.h"
#include "kafka/error.h"
#include "kafka/fetch_state.h"
#include "kafka/state.h"
#include "lib/base/point.h"

#define HURRIED_WAIT_NS     UINT64_C(20000000)
#define LARGE_RESPONSE_SIZE ((size_t)4 << 20)

static void fetch_step(struct fetch *fetch);

static struct fetch *fetch_of(const struct fetch_part *part)
{
    return part->request->state;
}

static bool part_is_readable(const struct fetch_part *part)
{
    return (part->partition || part->is_followed) && !part->error;
}

static void part_leave(struct fetch_part *part)
{
    if (part->is_followed)
        broker_selector_release(part->partition);
    part->partition = NULL;
}

static int32_t part_epoch(const struct fetch_part *part)
{
    return part->want.leader_epoch < 0 ? BROKER_EPOCH_ANY : part->want.leader_epoch;
}

static size_t part_size_max(const struct fetch_part *part)
{
    return (size_t)MAX(part->want.size_max_bytes, 0);
}

/* Where this reader stops. */
static int64_t part_limit(const struct fetch *fetch, const struct fetch_part *part)
{
    return part->read.limit;
}

/* --- one read --------------------------------------------------------------------------------- */

/* A topic without a name was asked for by its id. */
static int16_t fetch_code(const struct fetch_part *part, enum err err)
{
    return err == ERR_NOT_FOUND && part->want.topic.size == 0 ? KAFKA_UNKNOWN_TOPIC_ID
                                                              : kafka_error_of_fetch(err);
}

/* Only the leader may report an offset as out of range, because the consumer then gives it up. */
static void part_fail(struct fetch *fetch, struct fetch_part *part, enum err err)
{
    part->error = fetch_code(part, part->is_followed && err == ERR_OUT_OF_RANGE ? ERR_MOVED : err);
    fetch->cut_short = true;
}

static void part_read_at(struct fetch *fetch, struct fetch_part *part, int64_t offset,
                         size_t size_max, bool want_one);

/* All that there is from the offset asked for up to the end has been lost. Without an answer the
 * client would ask for it for ever. */
static bool is_lost_alone(const struct fetch *fetch, const struct fetch_part *part)
{
    int64_t limit = part_limit(fetch, part);
    return part->read.store.size == 0 && part->read.offset >= limit && part->want.offset < limit;
}

/* Whole batches hardly ever fill a limit. Where more lies behind them the limit counts as reached:
 * a client whose minimum is as large would wait beside a full partition. */
static size_t part_counted(const struct fetch *fetch, const struct fetch_part *part)
{
    const struct store_read *read = &part->read.store;
    bool is_cut = read->size > 0 && read->offset_next < part_limit(fetch, part);
    return is_cut ? MAX(read->size, part->read.size_max) : read->size;
}

/* Whether the limit of the response has cut this read. A search for batches that fit into the rest
 * would read every lagging partition from the disk, for each response. A consumer gets that search
 * as from Kafka, unless its response is large enough already. */
static bool part_fills_response(const struct fetch *fetch, const struct fetch_part *part)
{
    bool is_enough = fetch->replica ? fetch->size > 0
                                    : fetch->size >= LARGE_RESPONSE_SIZE &&
                                          fetch->counted >= (size_t)MAX(fetch->asked.min_bytes, 0);
    return is_enough && part->size_max < part_size_max(part) &&
           MAX(part->read.offset, part->read.store.offset_next) < part_limit(fetch, part);
}

/* DeleteRecords waits until the replicas have followed a new log start. */
static bool part_has_new_start(const struct fetch *fetch, const struct fetch_part *part)
{
    return fetch->replica && part->cached && part->cached->log_start >= 0 &&
           part->cached->log_start != part->read.log_start;
}

/* The consumers of a follower see a record only when the follower knows that it is committed. */
static bool part_has_new_commit(const struct fetch *fetch, const struct fetch_part *part)
{
    return fetch->replica && part->cached && broker_selector_is_enabled(fetch->request->core) &&
           !part->topic->stream_config && part->cached->high_watermark != part->read.high_watermark;
}

/* Whether a mask has omitted every record that was read, and there is time to read further. Some
 * clients cannot advance over a response that has only empty batches. */
static bool part_is_emptied(const struct fetch *fetch, const struct fetch_part *part)
{
    const struct store_read *read = &part->read.store;
    struct batch_header header;
    if (!part->read.mask || read->size == 0 || read->offset_next >= part_limit(fetch, part) ||
        fetch->expired || core_now_ns(fetch->request->core) >= fetch->deadline_ns)
        return false;
    struct slice rest = buf_range_slice(read->chunks->bytes); /* a masked read has one chunk */
    while (batch_header_read(rest, &header) == ERR_OK && header.record_count == 0)
        rest = slice_make(rest.data + header.size, rest.size - header.size);
    return rest.size == 0;
}

/* The same for a single empty batch, which stands for compacted records or for the gap of an undone
 * trim. The first is passed even if the time is up. */
static bool part_is_gap(const struct fetch *fetch, const struct fetch_part *part)
{
    const struct store_read *read = &part->read.store;
    if (read->size != BATCH_HEADER_SIZE || fetch->replica || part->read.mask ||
        read->offset_next >= part_limit(fetch, part))
        return false;
    return part->read.offset == part->want.offset ||
           core_now_ns(fetch->request->core) < fetch->deadline_ns;
}

static void part_done(struct broker_call *call)
{
    struct fetch_part *part = CONTAINER_OF(call, struct fetch_part, read.call);
    struct fetch *fetch = fetch_of(part);
    fetch->reading--;
    if (call->err == ERR_CORRUPT && part->read.store.offset_next > part->read.offset) {
        /* The broker lets this reader skip the damage, so the records after it are served. */
        part_read_at(fetch, part, part->read.store.offset_next, part->read.size_max,
                     part->read.want_one);
        return;
    }
    if (!call->err && (part_is_emptied(fetch, part) || part_is_gap(fetch, part))) {
        int64_t offset = part->read.store.offset_next;
        broker_read_release(&part->read);
        part_read_at(fetch, part, offset, part->read.size_max, part->read.want_one);
        return;
    }
    if (!call->err && is_lost_alone(fetch, part)) {
        struct broker_span lost = {part->want.offset, part_limit(fetch, part)};
        call->err = broker_read_stand_in(fetch->request->core, part->partition, &part->read, lost);
    }
    if (call->err == ERR_LOADING && part->read.replica) {
        part_fail(fetch, part, call->err);
        part->error = KAFKA_OFFSET_MOVED_TO_TIERED_STORAGE;
    } else if (call->err == ERR_BUSY || call->err == ERR_LOADING) {
        fetch->cut_short =
            true; /* no memory to read into: nothing of it now, the client asks again */
    } else if (call->err) {
        part_fail(fetch, part, call->err);
    } else {
        part->chunks = (struct kafka_chunks){part->read.store.chunks, part->read.store.chunk_count};
        fetch->size += part->read.store.size;
        fetch->counted += part_counted(fetch, part);
        fetch->is_full |= part_fills_response(fetch, part);
        fetch->cut_short |= part_has_new_start(fetch, part) || part_has_new_commit(fetch, part) ||
                            kafka_fetch_has_round(part);
        SOMETIMES("fetch: a follower serves records", part->is_followed && part->chunks.count > 0);
    }
    if (fetch->reading == 0)
        fetch_step(fetch);
}

void kafka_fetch_read_drop(struct fetch_part *part)
{
    if (part->chunks.count)
        broker_read_release(&part->read);
    part->chunks = (struct kafka_chunks){NULL, 0};
}

/* After a change of the ACLs or masks, the response is authorized again before it is sent. */
static uint64_t part_mask(const struct fetch *fetch, const struct fetch_part *part)
{
    const struct kafka_request *request = fetch->request;
    if (fetch->replica || fetch->guard_generation == kafka_authorizer_generation(request))
        return part->mask;
    return broker_mask_find(request->core, &request->caller, part->topic->name);
}

static void part_read_at(struct fetch *fetch, struct fetch_part *part, int64_t offset,
                         size_t size_max, bool want_one)
{
    struct broker_read *read = &part->read;
    kafka_fetch_read_clear(read);
    read->call.done = part_done;
    read->offset = offset;
    read->epoch = part_epoch(part);
    read->size_max = size_max;
    read->want_one = want_one;
    read->read_committed = fetch->asked.isolation_level == 1;
    read->replica = part->diverging.epoch < 0 ? fetch->replica : NULL;
    read->replica_start = part->want.log_start;
    read->replica_round = part->want.round;
    read->mask = part_mask(fetch, part);
    fetch->reading++;
    if (fetch->replica) /* also a diverging one, whose read is otherwise like a client's */
        broker_read_own(fetch->request->core, part->partition, &part->read);
    else
        broker_read(fetch->request->core, part->partition, &part->read);
}

/* --- divergence: the log has changed below what a reader has ------------------------------------
 */

static void part_epoch_done(struct broker_call *call)
{
    struct fetch_part *part = CONTAINER_OF(call, struct fetch_part, epoch.call);
    struct fetch *fetch = fetch_of(part);
    bool diverges =
        part->epoch.out_epoch < part->want.last_epoch || part->epoch.out_end < part->want.offset;
    fetch->reading--;
    if (call->err) {
        part_fail(fetch, part, call->err);
    } else if (part->want.last_epoch > broker_partition_epoch(part->partition)) {
        part_fail(fetch, part, ERR_OUT_OF_RANGE); /* nothing is known of an epoch to come */
    } else if (diverges && part->is_followed) {
        part_fail(fetch, part, ERR_MOVED); /* this log may only be behind */
    } else if (diverges) {
        part->diverging.epoch = part->epoch.out_epoch;
        part->diverging.end_offset = part->epoch.out_end;
        fetch->cut_short = true;
        /* for the marks of the log alone; the offset asked for may lie beyond its end */
        part_read_at(fetch, part, part->epoch.out_end, 0, false);
        return;
    } else {
        part_read_at(fetch, part, part->want.offset, part->size_max, part->wants_one);
        return;
    }
    if (fetch->reading == 0)
        fetch_step(fetch);
}

static void part_read(struct fetch *fetch, struct fetch_part *part)
{
    if (part->want.last_epoch < 0 || part->diverging.epoch >= 0) {
        part_read_at(fetch, part, part->want.offset, part->size_max, part->wants_one);
        return;
    }
    part->epoch = (struct broker_epoch_end){
        .call.done = part_epoch_done,
        .current_epoch = part_epoch(part),
        .epoch = part->want.last_epoch,
    };
    fetch->reading++;
    broker_epoch_end(fetch->request->core, part->partition, &part->epoch);
}

/* --- the replica that serves a consumer (KIP-392) --------------------------------------------- */

static void part_chosen(struct broker_call *call)
{
    struct fetch_part *part = CONTAINER_OF(call, struct fetch_part, choice.call);
    struct fetch *fetch = fetch_of(part);
    fetch->reading--;
    if (part->choice.replica < 0) {
        part_read(fetch, part);
        return;
    }
    kafka_fetch_read_clear(&part->read);
    part->preferred = part->choice.replica;
    part->read.high_watermark = part->choice.high_watermark;
    part->read.last_stable = part->choice.last_stable;
    part->read.log_start = part->choice.log_start;
    fetch->cut_short = true;
    if (fetch->reading == 0)
        fetch_step(fetch);
}

/* A follower without the controllers still receives new records, but no revocation of a right. */
static void part_followed(struct broker_call *call)
{
    struct fetch_part *part = CONTAINER_OF(call, struct fetch_part, follower.call);
    struct fetch *fetch = fetch_of(part);
    fetch->reading--;
    part->partition = part->follower.partition;
    if (!call->err &&
        !broker_staleness_refuses(fetch->request->core, fetch->request->caller.principal)) {
        part_read(fetch, part);
        return;
    }
    part_fail(fetch, part, ERR_MOVED);
    if (fetch->reading == 0)
        fetch_step(fetch);
}

static void part_start(struct fetch *fetch, struct fetch_part *part, size_t size_max, bool want_one)
{
    struct core *core = fetch->request->core;
    part->size_max = size_max;
    part->wants_one = want_one;
    if (part->is_followed) {
        part_leave(part);
        part->follower = (struct broker_selector_follower){.call.done = part_followed,
                                                           .offset = part->want.offset};
        fetch->reading++;
        broker_selector_follow(core, part->topic, part->want.index, &part->follower);
    } else if (fetch->listener && !part->topic->stream_config &&
               kafka_redirects_allow(fetch->request, kafka_fetch_position(part))) {
        part->choice = (struct broker_selector_choice){.call.done = part_chosen,
                                                       .offset = part->want.offset,
                                                       .epoch = part_epoch(part),
                                                       .rack = fetch->asked.rack_id,
                                                       .listener = fetch->listener,
                                                       .is_masked = part_mask(fetch, part) != 0};
        fetch->reading++;
        broker_selector_choose(core, part->partition, &part->choice);
    } else {
        part_read(fetch, part);
    }
}

/* --- all reads -------------------------------------------------------------------------------- */

/* Starts as many reads as cannot exceed the limit together, one at least. */
static void fetch_wave(struct fetch *fetch)
{
    size_t left = fetch->is_full ? 0 : fetch->size_max - MIN(fetch->size, fetch->size_max);
    size_t planned = 0, started = 0;
    bool want_one = fetch->size == 0;
    for (; fetch->next < fetch->part_count && started < KAFKA_FETCH_READS_MAX; fetch->next++) {
        struct fetch_part *part = &fetch->parts[fetch->next];
        if (!part_is_readable(part) || part->is_current)
            continue;
        size_t size = MIN(part_size_max(part), left);
        if (started > 0 && planned + size > left)
            break;
        planned += size;
        started++;
        part_start(fetch, part, size, want_one);
        want_one = false;
    }
}

/* The first batch may exceed its partition's limit, which the other reads of its wave could not
 * know. If the response is then too large, they are repeated with the room that is left. */
static void fetch_rewind(struct fetch *fetch)
{
    if (fetch->size <= fetch->size_max || fetch->is_rewound)
        return;
    struct fetch_part *first = fetch->parts;
    while (first->chunks.count == 0)
        first++;
    if (first->read.store.size == fetch->size)
        return;
    for (struct fetch_part *part = first + 1; part < fetch->parts + fetch->next; part++)
        kafka_fetch_read_drop(part);
    fetch->size = first->read.store.size;
    fetch->counted = part_counted(fetch, first);
    fetch->next = (size_t)(first - fetch->parts) + 1;
    fetch->is_rewound = true;
}

/* Nothing fits the limits, but there is something: one batch comes whatever its size. */
static bool fetch_force(struct fetch *fetch)
{
    if (fetch->size > 0 || fetch->forced)
        return false;
    fetch->forced = true;
    for (size_t i = 0; i < fetch->part_count; i++) {
        struct fetch_part *part = &fetch->parts[i];
        if (!part_is_readable(part) || part->diverging.epoch >= 0 ||
            part->read.offset >= part_limit(fetch, part))
            continue;
        part_read_at(fetch, part, part->read.offset, MIN(part_size_max(part), fetch->size_max),
                     true);
        return true;
    }
    return false;
}

static bool fetch_has_readable(const struct fetch *fetch)
{
    for (size_t i = 0; i < fetch->part_count; i++)
        if (fetch->parts[i].partition)
            return true;
    return fetch->session && fetch->session->resting_count > 0 &&
           (!fetch->replica || fetch->part_count == 0);
}

static bool fetch_has_woken(const struct fetch *fetch)
{
    return fetch->session && fetch->session->has_woken;
}

static bool fetch_is_enough(const struct fetch *fetch)
{
    size_t wanted = MIN((size_t)MAX(fetch->asked.min_bytes, 0), fetch->size_max);
    return fetch->expired || fetch->cut_short || fetch->counted >= wanted ||
           !fetch_has_readable(fetch) || core_now_ns(fetch->request->core) >= fetch->deadline_ns;
}

static void fetch_reads_begin(struct fetch *fetch)
{
    for (size_t i = 0; i < fetch->part_count; i++)
        kafka_fetch_read_drop(&fetch->parts[i]);
    if (fetch->session)
        kafka_fetch_refill(fetch);
    fetch->size = fetch->counted = 0;
    fetch->next = 0;
    fetch->forced = fetch->is_rewound = fetch->is_full = false;
    fetch_step(fetch);
}

/* --- waiting ---------------------------------------------------------------------------------- */

/* One thing to wait for has come: the others are called off, then all is read again. */
static void fetch_wake(struct fetch *fetch)
{
    if (!fetch->waiting)
        return;
    fetch->waiting = false;
    core_timer_cancel(fetch->request->core, &fetch->timer);
    if (fetch->session)
        fetch->session->on_wake = NULL;
    if (fetch->watching == 0)
        core_task_post(fetch->request->core, &fetch->resume);
    for (size_t i = 0; i < fetch->part_count; i++)
        if (fetch->parts[i].watched)
            broker_watch_disarm(fetch->request->core, &fetch->watches[i].watch);
}

static void fetch_watched(struct broker_call *call)
{
    struct fetch_watch *watch = CONTAINER_OF(call, struct fetch_watch, watch.call);
    struct fetch *fetch = fetch_of(watch->part);
    watch->part->watched = false;
    watch->part->is_current = watch->watch.is_exact && call->err == ERR_CANCELLED;
    fetch_wake(fetch);
    if (--fetch->watching == 0)
        fetch_reads_begin(fetch);
}

static void fetch_resume(struct core *core, struct core_task *task)
{
    fetch_reads_begin(CONTAINER_OF(task, struct fetch, resume));
}

static void session_woken(void *arg)
{
    fetch_wake(arg);
}

static void fetch_timeout(struct core *core, struct core_timer *timer)
{
    struct fetch *fetch = CONTAINER_OF(timer, struct fetch, timer);
    fetch->expired = true;
    fetch_wake(fetch);
}

/* Whether the part is a consumer's, and has nothing that a response would have to include. */
static bool part_may_rest(const struct fetch *fetch, const struct fetch_part *part)
{
    return fetch->incremental && !fetch->replica && kafka_fetch_is_idle(fetch, part) &&
           part->cached->high_watermark == part->read.high_watermark &&
           part->cached->log_start == part->read.log_start;
}

/* Leaves the idle partitions to the session's watches. Returns whether others remain to watch. */
static bool parts_rest(struct fetch *fetch)
{
    bool has_others = false;
    for (size_t i = 0; i < fetch->part_count; i++) {
        struct fetch_part *part = &fetch->parts[i];
        if (part_is_readable(part) && part_may_rest(fetch, part) &&
            kafka_session_rest(fetch->session, part->cached, part->partition, &part->read)) {
            part_leave(part);
            part->is_followed = false;
            fetch->has_resting = true;
        }
        has_others |= part_is_readable(part);
    }
    return has_others;
}

static void part_watch(struct fetch *fetch, struct fetch_part *part, struct fetch_watch *watch)
{
    watch->part = part;
    watch->watch.call.done = fetch_watched;
    kafka_session_watch_init(&watch->watch, &part->read);
    if (fetch->replica || !kafka_fetch_is_idle(fetch, part)) {
        watch->watch.offset = MAX(part_limit(fetch, part), part->want.offset);
        watch->watch.read_committed = fetch->asked.isolation_level == 1;
        watch->watch.is_exact = false;
    }
    part->watched = true;
    fetch->watching++;
    broker_watch_arm(fetch->request->core, part->partition, &watch->watch);
}

static void fetch_wait(struct fetch *fetch)
{
    struct core *core = fetch->request->core;
    bool needs_watches = parts_rest(fetch);
    if (needs_watches && !fetch->watches) {
        fetch->watches = arena_alloc_array(&fetch->request->arena, fetch->part_capacity,
                                           sizeof(*fetch->watches));
        fetch->expired |= !fetch->watches;
    }
    if (fetch->expired || fetch_has_woken(fetch)) {
        core_task_post(core, &fetch->resume);
        return;
    }
    fetch->waiting = true;
    if (fetch->session) {
        fetch->session->on_wake = session_woken;
        fetch->session->wake_arg = fetch;
    }
    if (fetch->replica && core_now_ns(core) < kafka_core(core)->sessions.hurry_until_ns)
        fetch->deadline_ns = MIN(fetch->deadline_ns, core_now_ns(core) + HURRIED_WAIT_NS);
    core_timer_set(core, &fetch->timer, fetch->deadline_ns);
    for (size_t i = 0; i < fetch->part_count; i++)
        if (part_is_readable(&fetch->parts[i]))
            part_watch(fetch, &fetch->parts[i], &fetch->watches[i]);
}

/* --- the course of things --------------------------------------------------------------------- */

static void fetch_step(struct fetch *fetch)
{
    fetch_rewind(fetch);
    fetch_wave(fetch);
    if (fetch->reading > 0)
        return;
    if (fetch_force(fetch))
        return;
    if (fetch_is_enough(fetch))
        fetch->done(fetch->request);
    else
        fetch_wait(fetch);
}

void kafka_fetch_read_start(struct fetch *fetch)
{
    core_timer_init(&fetch->timer, fetch_timeout);
    core_task_init(&fetch->resume, fetch_resume);
    fetch_step(fetch);
}

void kafka_fetch_read_expire(struct fetch *fetch)
{
    fetch->expired = true;
    fetch_wake(fetch);
}

void kafka_fetch_read_release(struct fetch *fetch)
{
    for (size_t i = 0; i < fetch->part_count; i++) {
        kafka_fetch_read_drop(&fetch->parts[i]);
        part_leave(&fetch->parts[i]);
    }
}
