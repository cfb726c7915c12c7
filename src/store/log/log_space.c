// Stops appends at the reserve of the disk, however fast they come.
// SPDX-License-Identifier: Apache-2.0
//
// Producers can write more than the reserve between two periodic measurements. Each batch is
// therefore charged with the most that it can need, and the disk is measured again as soon as the
// charges have taken a part of the remaining space.
#include "store/log/log_space.h"

#include "store/log/log.h"

#define COPIES            2 /* of a batch: in the journal and in its segment */
#define ROOM_MAX          (INT64_MAX / 2)
#define UNCHECKED_SHARE   16 /* of the reserve, for the charges of all cores between checks */
#define MEASURE_SHARE     4  /* of the space above the reserve */
#define PREALLOCATE_SHARE 16 /* likewise */

static int64_t reserve_of(const struct store *store)
{
    return (int64_t)store->options.free_space_min_bytes;
}

void log_space_init(struct log_space *space)
{
    atomic_init(&space->charged_max, ROOM_MAX);
    atomic_init(&space->measured_room, ROOM_MAX);
}

int64_t log_space_room(const struct store *store)
{
    int64_t room = atomic_load(&((struct store *)store)->space.charged_max);
    for (unsigned i = 0; i < store->core_count; i++)
        room -= (int64_t)atomic_load(&store->cores[i].space.charged_bytes);
    return room;
}

bool log_space_leaves(const struct store *store, uint64_t batch_size, unsigned eighths)
{
    return log_space_room(store) - (int64_t)batch_size * COPIES >= reserve_of(store) / 8 * eighths;
}

static void full_set(struct store *store, bool is_full)
{
    if (atomic_exchange(&store->is_full, is_full) != is_full)
        log_warn(store->logger, "store", "%s",
                 is_full ? "the disk is full: appends are refused"
                         : "the disk has space again: appends are accepted");
}

/* The counters are read first, so that a concurrent write counts twice rather than not at all. */
static void measure_run(struct core_work *work)
{
    struct store *store = CONTAINER_OF(work, struct store, space.work);
    struct os_space found;
    int64_t seen = 0;
    for (unsigned i = 0; i < store->core_count; i++) {
        seen += (int64_t)atomic_load(&store->cores[i].space.settled_bytes);
        /* Batches that are only in the journal still need room in the segments. */
        seen -= (int64_t)atomic_load(&store->cores[i].unwritten_bytes);
    }
    if (store->os->ops->space(store->os, store->dir, &found) == 0)
        atomic_store(&store->space.charged_max,
                     seen + (int64_t)MIN(found.free_bytes, (uint64_t)ROOM_MAX));
}

static void measure_done(struct core *core, struct core_work *work)
{
    struct store *store = CONTAINER_OF(work, struct store, space.work);
    int64_t room = log_space_room(store);
    atomic_store(&store->space.measured_room, room);
    full_set(store, room < reserve_of(store));
    atomic_store(&store->space.is_measuring, false);
    store->on_rest(&store->cores[core_id(core)]);
}

void log_space_measure(struct log_core *home)
{
    struct log_space *space = &home->store->space;
    if (home->store->is_closing || atomic_exchange(&space->is_measuring, true))
        return;
    space->work.run = measure_run;
    space->work.done = measure_done;
    core_work_submit(home->core, CORE_LANE_BULK, &space->work);
}

static void charge(struct log_core *home, uint64_t size)
{
    struct store *store = home->store;
    struct log_space_use *use = &home->space;
    uint64_t charged = atomic_load_explicit(&use->charged_bytes, memory_order_relaxed) + size;
    atomic_store_explicit(&use->charged_bytes, charged, memory_order_relaxed);
    if ((charged - use->checked_bytes) * store->core_count * UNCHECKED_SHARE <
        store->options.free_space_min_bytes)
        return;
    use->checked_bytes = charged;
    int64_t room = log_space_room(store), spare = room - reserve_of(store);
    if (spare < 0)
        full_set(store, true);
    /* Another program may have taken the spare space since the last measurement. */
    int64_t trusted = reserve_of(store) > 0 ? MIN(spare, reserve_of(store) / 2) : spare;
    if (atomic_load(&store->space.measured_room) - room > trusted / MEASURE_SHARE)
        log_space_measure(home);
}

void log_space_charge(struct log_core *home, uint64_t batch_size)
{
    charge(home, batch_size * COPIES);
}

bool log_space_preallocate(struct log_core *home, uint64_t size)
{
    if ((int64_t)size * PREALLOCATE_SHARE > log_space_room(home->store) - reserve_of(home->store))
        return false;
    charge(home, size);
    return true;
}

/* Their failure would cost a leader its leadership, because its followers may have them. */
bool log_space_covers_queue(const struct log_core *home)
{
    return journal_is_full(home->journal) &&
           log_space_leaves(home->store, 0, LOG_SPACE_KEPT_FROM_STATE);
}

void log_space_settle(struct log_core *home)
{
    if (journal_pending(home->journal) > 0)
        return;
    uint64_t charged = atomic_load_explicit(&home->space.charged_bytes, memory_order_relaxed);
    DCHECK(charged >= home->queue_bytes * COPIES);
    atomic_store_explicit(&home->space.settled_bytes, charged - home->queue_bytes * COPIES,
                          memory_order_release);
}
