// Keeps the high watermark and the known damage of each replica in the catalogue.
// SPDX-License-Identifier: Apache-2.0
//
// Key: "replica/marks/", topic id (16 bytes), partition u32. Value, big-endian, by byte offset:
//    0 version u8 = 1      6 high watermark i64
//    1 is_truncated u8    14 damage first i64
//    2 epoch i32          22 damage next i64
// epoch is the leader epoch of the record below the high watermark. The log may be truncated and
// rewritten before the entry is replaced; the mark is therefore trusted only within that epoch.
#include "cluster/replication/marks.h"

#include "cluster/replication/homes.h"
#include "store/replica.h"

#define PREFIX      "replica/marks/"
#define PREFIX_SIZE (sizeof(PREFIX) - 1)
#define KEY_SIZE    (PREFIX_SIZE + 16 + 4)
#define VERSION     1
#define VALUE_SIZE  30
#define SAVE_NS     UINT64_C(5000000000) /* Kafka's replica.high.watermark.checkpoint.interval.ms */

static struct cluster_marks *marks_of(const struct cluster_replica *replica)
{
    return cluster_replicas_marks(replica->set);
}

/* Tells core 0 if the damage has changed, or the log's records have been replaced. */
static void damage_copy(struct cluster_replica *replica, bool is_replaced)
{
    struct cluster_span span = cluster_marks_damage(replica), *copied = &replica->mark.copied;
    if ((is_replaced || span.first != copied->first || span.next != copied->next) &&
        cluster_homes_damage_set(marks_of(replica)->home,
                                 (struct cluster_damage){replica->key, span}, is_replaced))
        *copied = span;
}

/* --- storing ---------------------------------------------------------------------------------- */

static void entry_put(struct cluster_replica *replica, struct slice value, store_done_fn done,
                      void *arg)
{
    uint8_t key[KEY_SIZE];
    memcpy(key, PREFIX, PREFIX_SIZE);
    memcpy(key + PREFIX_SIZE, replica->bytes, sizeof(replica->bytes));
    list_remove(&replica->mark.unsaved_node);
    cluster_homes_put(marks_of(replica)->home, slice_make(key, sizeof(key)), value, done, arg);
}

void cluster_marks_save(struct cluster_replica *replica, store_done_fn done, void *arg)
{
    const struct cluster_mark *mark = &replica->mark;
    uint8_t value[VALUE_SIZE] = {VERSION, mark->is_truncated};
    be32_put(value + 2, (uint32_t)store_log_epoch_at(replica->log, mark->high_watermark - 1));
    be64_put(value + 6, (uint64_t)mark->high_watermark);
    be64_put(value + 14, (uint64_t)mark->damage.first);
    be64_put(value + 22, (uint64_t)mark->damage.next);
    entry_put(replica, slice_make(value, sizeof(value)), done, arg);
}

void cluster_marks_forget(struct cluster_replica *replica)
{
    damage_copy(replica, false);
    entry_put(replica, SLICE_NULL, NULL, NULL);
    cluster_purges_forget(replica);
}

/* Catalogue writes become durable in order, so the completion of the last one covers all. */
bool cluster_marks_flush(struct cluster_marks *marks, store_done_fn done, void *arg)
{
    struct cluster_replica *last = NULL;
    struct list *node;
    while (!store_lacks_space(marks->store) && (node = list_pop_front(&marks->unsaved))) {
        struct cluster_replica *each = LIST_ENTRY(node, struct cluster_replica, mark.unsaved_node);
        if (!each->log)
            continue;
        if (last)
            cluster_marks_save(last, NULL, NULL);
        last = each;
    }
    core_timer_cancel(marks->core, &marks->timer);
    if (last)
        cluster_marks_save(last, done, arg);
    return last != NULL;
}

static void save_later(struct cluster_marks *marks)
{
    if (!core_timer_is_set(&marks->timer))
        core_timer_set(marks->core, &marks->timer, core_now_ns(marks->core) + SAVE_NS);
}

static void timer_run(struct core *core, struct core_timer *timer)
{
    struct cluster_marks *marks = CONTAINER_OF(timer, struct cluster_marks, timer);
    (void)cluster_marks_flush(marks, NULL, NULL);
    if (!list_empty(&marks->unsaved)) /* the disk is full */
        save_later(marks);
}

static void changed(struct cluster_replica *replica)
{
    struct cluster_marks *marks = marks_of(replica);
    if (list_empty(&replica->mark.unsaved_node))
        list_push_back(&marks->unsaved, &replica->mark.unsaved_node);
    save_later(marks);
    damage_copy(replica, false);
    cluster_replicas_stream_changed(replica);
}

/* --- the high watermark ----------------------------------------------------------------------- */

static void high_set(struct cluster_replica *replica, int64_t high_watermark)
{
    replica->mark.high_watermark = high_watermark;
    store_replica_high_watermark_set(replica->log, high_watermark);
}

void cluster_marks_high_raise(struct cluster_replica *replica, int64_t high_watermark)
{
    if (high_watermark <= replica->mark.high_watermark)
        return;
    CHECK(high_watermark <= store_log_end(replica->log)); /* invariant 13: it limits the cleaner */
    bool is_first = replica->mark.high_watermark == 0;
    high_set(replica, high_watermark);
    changed(replica);
    /* This mark protects a stream from a leader that has lost it. */
    if (is_first && cluster_replicas_is_side(replica))
        cluster_marks_save(replica, NULL, NULL);
}

void cluster_marks_truncated(struct cluster_replica *replica)
{
    struct cluster_mark *mark = &replica->mark;
    int64_t end = store_log_end(replica->log);
    high_set(replica, MIN(mark->high_watermark, end));
    mark->damage.next = MIN(mark->damage.next, end);
    mark->kept = (struct cluster_span){0, 0};
    damage_copy(replica, true);
    changed(replica);
}

/* --- damage ----------------------------------------------------------------------------------- */

struct cluster_span cluster_marks_damage(const struct cluster_replica *replica)
{
    struct cluster_span span = replica->mark.damage;
    if (!replica->log || span.next <= span.first)
        return (struct cluster_span){0, 0};
    span.first = MAX(span.first, store_remote_local_start(replica->log));
    span.next = MIN(span.next, store_log_end(replica->log));
    return span.next > span.first ? span : (struct cluster_span){0, 0};
}

void cluster_marks_damage_clear(struct cluster_replica *replica)
{
    replica->mark.damage = replica->mark.kept = (struct cluster_span){0, 0};
    damage_copy(replica, true);
    changed(replica);
}

static void damaged_add(struct cluster_marks *marks, struct cluster_replica *replica)
{
    if (list_empty(&replica->mark.damaged_node))
        list_push_back(&marks->damaged, &replica->mark.damaged_node);
    if (marks->on_damage)
        marks->on_damage(marks->damage_arg);
}

void cluster_marks_repair_request(struct cluster_replica *replica)
{
    damaged_add(marks_of(replica), replica);
}

void cluster_marks_damage_add(struct cluster_replica *replica, struct cluster_span span)
{
    struct cluster_span known = cluster_marks_damage(replica);
    bool is_unreadable = span.next == span.first, is_known = known.next > known.first;
    replica->mark.is_unreadable = is_unreadable && (!is_known || replica->mark.is_unreadable);
    span.next += is_unreadable;
    if (is_known)
        span = (struct cluster_span){MIN(span.first, known.first), MAX(span.next, known.next)};
    replica->mark.damage = span;
    replica->mark.is_damage_found = true;
    if (span.first == known.first && span.next == known.next)
        return;
    replica->mark.is_damage_reported = false;
    changed(replica);
    damaged_add(marks_of(replica), replica);
}

static void damage_kept(void *arg, enum err err)
{
    struct cluster_replica *replica = arg;
    replica->mark.is_keeping = false;
    if (err)
        replica->mark.kept = (struct cluster_span){0, 0};
    replica->in_flight--;
    cluster_replicas_rest(replica);
}

bool cluster_marks_damage_keep(struct cluster_replica *replica, struct cluster_span span)
{
    struct cluster_mark *mark = &replica->mark;
    if (mark->is_keeping)
        return false;
    if (mark->kept.first <= span.first && span.next <= mark->kept.next)
        return true;
    cluster_marks_damage_add(replica, span);
    mark->kept = mark->damage;
    mark->is_keeping = true;
    replica->in_flight++;
    cluster_marks_save(replica, damage_kept, replica);
    return false;
}

void cluster_marks_distrust(struct cluster_replica *replica)
{
    int64_t start = store_remote_local_start(replica->log), end = store_log_end(replica->log);
    if (start < end)
        cluster_marks_damage_add(replica, (struct cluster_span){start, end});
}

/* --- opening and closing ---------------------------------------------------------------------- */

static void entry_found(void *arg, struct slice key, struct slice value)
{
    struct cluster_marks *marks = arg;
    cluster_purges_entry_found(marks->replicas, key, value);
    if (key.size != KEY_SIZE || memcmp(key.data, PREFIX, PREFIX_SIZE) != 0 ||
        value.size != VALUE_SIZE || value.data[0] != VERSION)
        return;
    struct store_log_key log = {.partition = be32_get(key.data + PREFIX_SIZE + 16)};
    memcpy(log.topic.bytes, key.data + PREFIX_SIZE, sizeof(log.topic.bytes));
    struct cluster_replica *replica = cluster_replicas_find(marks->replicas, &log);
    if (!replica || !replica->log)
        return;
    int32_t epoch = (int32_t)be32_get(value.data + 2), found;
    int64_t end;
    if (epoch >= 0 && store_log_epoch_end(replica->log, epoch, &found, &end) && found == epoch)
        high_set(replica, MIN((int64_t)be64_get(value.data + 6), end));
    struct cluster_mark *mark = &replica->mark;
    mark->is_truncated = value.data[1] != 0;
    mark->damage.first = (int64_t)be64_get(value.data + 14);
    mark->damage.next = MIN((int64_t)be64_get(value.data + 22), store_log_end(replica->log));
    replica->repair.is_out = mark->is_truncated;
    damage_copy(replica, false);
    if (mark->is_truncated || mark->damage.next > mark->damage.first)
        damaged_add(marks, replica);
}

void cluster_marks_open(struct cluster_marks *marks, struct cluster_home *home, struct store *store,
                        struct cluster_replicas *replicas)
{
    *marks = (struct cluster_marks){
        .home = home, .core = home->core, .store = store, .replicas = replicas};
    list_init(&marks->unsaved);
    list_init(&marks->damaged);
    core_timer_init(&marks->timer, timer_run);
    store_fact_each(store, entry_found, marks);
}

void cluster_marks_close(struct cluster_marks *marks)
{
    core_timer_cancel(marks->core, &marks->timer);
}

void cluster_marks_init(struct cluster_mark *mark)
{
    list_init(&mark->unsaved_node);
    list_init(&mark->damaged_node);
}

void cluster_marks_deinit(struct cluster_mark *mark)
{
    list_remove(&mark->unsaved_node);
    list_remove(&mark->damaged_node);
}
