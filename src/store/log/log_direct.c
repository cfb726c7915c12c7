// Decides which batches of a commit go directly to their segment instead of the journal.
// SPDX-License-Identifier: Apache-2.0
#include "store/log/log.h"

/* A direct commit has two syncs instead of one, but its bytes are written once instead of twice.
 * That pays from rule->bytes_min on, in batches of rule->batch_min or more, and only where the disk
 * needs at least DIRECT_NS for the bytes: a quick disk takes small commits sooner through the
 * journal. The sizes lie below what clients send: a batch of "64 KiB" is a little smaller.
 * In a commit of many logs, all wait for the sync of each segment, so that must save more time. */
#define DIRECT_NS      200000u
#define DIRECT_MANY_NS 1000000u
#define MANY_LOGS      4
static const struct rule {
    uint32_t bytes_min;
    uint32_t batch_min;
} rules[] = {
    {192u << 10, LOG_DIRECT_BATCH_MIN},
    {48u << 10, 32u << 10},
};

bool log_direct_is_large(const struct log_entry *entry, uint32_t batch_min)
{
    return entry->kind == LOG_ENTRY_DATA && entry->size >= batch_min;
}

/* Bytes of the queue in batches of at least batch_min. */
static uint64_t large_bytes(const struct store_log *log, uint32_t batch_min)
{
    uint64_t bytes = 0;
    list_for_each (node, &log->commit.queue) {
        const struct log_entry *entry = LIST_ENTRY(node, struct log_entry, node);
        bytes += log_direct_is_large(entry, batch_min) ? entry->size : 0;
    }
    return bytes;
}

uint32_t log_direct_batch_min(const struct store_log *log, bool is_among_many)
{
    uint64_t saved_ns_min = is_among_many ? DIRECT_MANY_NS : DIRECT_NS;
    size_t bytes_min = log->store->options.direct_size_min_bytes;
    if (bytes_min > 0)
        return log->commit.queue_bytes >= bytes_min ? LOG_DIRECT_BATCH_MIN : UINT32_MAX;
    const struct disk_speed *speed = journal_speed(log->home->journal);
    for (const struct rule *rule = rules; rule < rules + COUNT_OF(rules); rule++) {
        if (log->commit.queue_bytes < rule->bytes_min ||
            disk_speed_time_ns(speed, log->commit.queue_bytes) < saved_ns_min)
            continue;
        uint64_t bytes = large_bytes(log, rule->batch_min);
        if (bytes >= rule->bytes_min && disk_speed_time_ns(speed, bytes) >= saved_ns_min)
            return rule->batch_min;
    }
    return UINT32_MAX;
}

bool log_direct_has_many(const struct list *dirty)
{
    unsigned count = 0;
    list_for_each (node, dirty) {
        count += LIST_ENTRY(node, struct store_log, commit.dirty_node)->commit.queue_bytes > 0;
        if (count == MANY_LOGS)
            return true;
    }
    return false;
}
