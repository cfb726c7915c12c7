// Tracks which partitions have damaged or missing records, for the server log and for callers.
// SPDX-License-Identifier: Apache-2.0
//
// Each damaged partition has a catalogue entry, so the damage is known after a restart before any
// read reaches it:
//   key "damage/" topic id (16) partition u32    value 1 (u8), first i64, next i64, big-endian
// At startup the first damaged offset of each is read once; if the file has been restored, the
// entry is removed.
#include <stdlib.h>

#include "broker/loss.h"
#include "broker/owner.h"
#include "lib/base/endian.h"
#include "lib/base/slice_prefix.h"

#define FACT_DAMAGE_PREFIX "damage/"
#define PREFIX_SIZE        (sizeof(FACT_DAMAGE_PREFIX) - 1)
#define KEY_SIZE           (PREFIX_SIZE + 16 + 4)
#define VALUE_SIZE         (1 + 8 + 8)
#define LINES_MAX          20 /* log lines per LINES_SPAN_NS */
#define LINES_SPAN_NS      UINT64_C(60000000000)

/* Used on core 0 only. */
struct broker_damage {
    struct broker *broker;
    struct store_log_key *keys; /* partitions listed in the catalogue */
    size_t count;
    size_t next;       /* index of the next key to recheck */
    uint64_t lines_ns; /* start of the current rate limit window */
    unsigned line_count;
    struct broker_read read;
};

/* --- one partition --- */

struct broker_span broker_damage_of(const struct broker_partition *partition)
{
    int64_t next = atomic_load_explicit(&partition->damage_next, memory_order_acquire);
    int64_t first = atomic_load_explicit(&partition->damage_first, memory_order_relaxed);
    int64_t start = atomic_load_explicit(&partition->log_start, memory_order_relaxed);
    return (struct broker_span){MAX(first, start), MAX(next, MAX(first, start))};
}

static bool is_damaged(struct broker_span span)
{
    return span.next > span.first;
}

static void damage_set(struct broker_partition *partition, struct broker_span span)
{
    atomic_store_explicit(&partition->damage_first, span.first, memory_order_relaxed);
    atomic_store_explicit(&partition->damage_next, span.next, memory_order_release);
}

static struct broker_partition *partition_find(const struct broker *broker,
                                               const struct store_log_key *key,
                                               const struct broker_topic **out_topic)
{
    const struct broker_topic *topic =
        broker_topic_find_id(reactor_core(broker->reactor, 0), BROKER_SCOPE_LOCAL, &key->topic);
    *out_topic = topic;
    return topic ? broker_partition_at(topic, (int32_t)key->partition) : NULL;
}

/* --- catalogue entries --- */

static struct slice entry_key(const struct store_log_key *key, uint8_t out[KEY_SIZE])
{
    memcpy(out, FACT_DAMAGE_PREFIX, PREFIX_SIZE);
    memcpy(out + PREFIX_SIZE, key->topic.bytes, 16);
    be32_put(out + PREFIX_SIZE + 16, key->partition);
    return slice_make(out, KEY_SIZE);
}

/* Errors are ignored: without the entry, the damage is found again by the first read. */
static void entry_store(const struct broker *broker, const struct store_log_key *key,
                        struct broker_span span)
{
    uint8_t name[KEY_SIZE], value[VALUE_SIZE] = {1};
    be64_put(value + 1, (uint64_t)span.first);
    be64_put(value + 9, (uint64_t)span.next);
    store_fact_put(broker->store, entry_key(key, name), slice_make(value, sizeof(value)), NULL,
                   NULL);
}

static void entry_delete(const struct broker *broker, const struct store_log_key *key)
{
    uint8_t name[KEY_SIZE];
    store_fact_put(broker->store, entry_key(key, name), SLICE_NULL, NULL, NULL);
}

/* --- damage reported by the store --- */

/* Rate limited, since a failed disk can affect thousands of partitions; metrics list them all. */
static void damage_log(struct broker *broker, const struct broker_topic *topic, uint32_t partition,
                       struct broker_span span)
{
    struct broker_damage *damage = broker->damage;
    uint64_t now_ns = core_now_ns(reactor_core(broker->reactor, 0));
    if (damage->line_count == 0 || now_ns - damage->lines_ns > LINES_SPAN_NS) {
        damage->lines_ns = now_ns;
        damage->line_count = 0;
    }
    if (damage->line_count > LINES_MAX)
        return;
    if (damage->line_count++ == LINES_MAX)
        log_error(broker->logger, "broker",
                  "more partitions have damaged or missing records: see leat_partition_damaged on "
                  "/metrics");
    else
        log_error(broker->logger, "broker",
                  "records are damaged or missing on disk topic=%.*s "
                  "partition=%u offsets=%lld..%lld",
                  (int)topic->name.size, (const char *)topic->name.data, partition,
                  (long long)span.first, (long long)span.next - 1);
}

/* Runs on core 0. A partition's damage is kept as one range from the first to the last damaged
 * offset. */
static void damage_found(void *arg, struct store_log_key key, int64_t first, int64_t next)
{
    struct broker *broker = arg;
    const struct broker_topic *topic;
    struct broker_partition *partition = partition_find(broker, &key, &topic);
    if (!partition)
        return; /* deleted meanwhile */
    struct broker_span before = broker_damage_of(partition), now = {first, next};
    if (is_damaged(before))
        now = (struct broker_span){MIN(first, before.first), MAX(next, before.next)};
    partition->is_damage_found = true;
    if (now.first != before.first || now.next != before.next) {
        damage_set(partition, now);
        entry_store(broker, &key, now);
    }
    const struct broker_loss loss = {key.topic, (int32_t)key.partition, {first, next}};
    if (!broker_loss_is_accepted(reactor_core(broker->reactor, 0), &loss))
        damage_log(broker, topic, key.partition, loss.span);
}

/* --- damage recorded before the restart --- */

static void entry_found(void *arg, struct slice key, struct slice value)
{
    struct broker_damage *damage = arg;
    if (!slice_has_prefix_text(key, FACT_DAMAGE_PREFIX) || key.size != KEY_SIZE ||
        value.size != VALUE_SIZE || value.data[0] != 1)
        return;
    struct store_log_key *grown =
        realloc(damage->keys, (damage->count + 1) * sizeof(*damage->keys));
    if (!grown)
        return; /* a later read finds the damage again */
    struct store_log_key *log = &grown[damage->count++];
    damage->keys = grown;
    *log = (struct store_log_key){.partition = be32_get(key.data + PREFIX_SIZE + 16)};
    memcpy(log->topic.bytes, key.data + PREFIX_SIZE, 16);
    const struct broker_topic *topic;
    struct broker_partition *partition = partition_find(damage->broker, log, &topic);
    if (partition)
        damage_set(partition, (struct broker_span){(int64_t)be64_get(value.data + 1),
                                                   (int64_t)be64_get(value.data + 9)});
}

static void check_next(struct core *core, struct broker_damage *damage);

static void check_done(struct broker_call *call)
{
    struct broker_damage *damage = CONTAINER_OF(call, struct broker_damage, read.call);
    struct broker *broker = damage->broker;
    const struct store_log_key *key = &damage->keys[damage->next++];
    const struct broker_topic *topic;
    struct broker_partition *partition = partition_find(broker, key, &topic);
    bool is_whole = !call->err && damage->read.store.size > 0;
    if (!call->err)
        broker_read_release(&damage->read);
    if (partition && (is_whole || call->err == ERR_OUT_OF_RANGE)) {
        damage_set(partition, (struct broker_span){0, 0});
        entry_delete(broker, key);
        log_info(broker->logger, "broker",
                 "damaged records are readable again topic=%.*s partition=%u",
                 (int)topic->name.size, (const char *)topic->name.data, key->partition);
    }
    check_next(reactor_core(broker->reactor, 0), damage);
}

/* Rechecks the partitions one at a time, skipping any that the store has already reported. */
static void check_next(struct core *core, struct broker_damage *damage)
{
    for (; damage->next < damage->count && !broker_core(core)->draining; damage->next++) {
        const struct store_log_key *key = &damage->keys[damage->next];
        const struct broker_topic *topic;
        struct broker_partition *partition = partition_find(damage->broker, key, &topic);
        struct broker_span span = partition ? broker_damage_of(partition) : (struct broker_span){0};
        if (!is_damaged(span)) { /* deleted, or below the log start offset */
            entry_delete(damage->broker, key);
            continue;
        }
        if (partition->is_damage_found)
            continue;
        damage->read = (struct broker_read){.call.done = check_done,
                                            .offset = span.first,
                                            .epoch = BROKER_EPOCH_ANY,
                                            .size_max = 1,
                                            .want_one = true,
                                            .want_memory = true};
        broker_read_own(core, partition, &damage->read);
        return;
    }
}

enum err broker_damage_open(struct broker *broker)
{
    struct broker_damage *damage = calloc(1, sizeof(*damage));
    if (!damage)
        return ERR_NO_MEMORY;
    damage->broker = broker;
    broker->damage = damage;
    store_fact_each(broker->store, entry_found, damage);
    store_damage_watch(broker->store, damage_found, broker);
    return ERR_OK;
}

void broker_damage_check(struct broker *broker)
{
    check_next(reactor_core(broker->reactor, 0), broker->damage);
}

void broker_damage_close(struct broker *broker)
{
    if (!broker->damage)
        return;
    store_damage_watch(broker->store, NULL, NULL);
    free(broker->damage->keys);
    free(broker->damage);
}
