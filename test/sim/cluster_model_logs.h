// Flips bits in the logs of the model's nodes, and checks the logs after compaction.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "sim/cluster_model_clients.h"
#include "sim/cluster_model_node.h"

/* Returns NULL if the node is down or has no replica of the partition. */
static inline const struct cluster_replica *replica_of(const struct node *node, int32_t partition)
{
    const struct store_log_key key = {topic_id, (uint32_t)partition};
    const struct cluster_replica *replica =
        node->host.reactor
            ? cluster_replicas_find(
                  cluster_homes_at(node->homes, cluster_homes_find(node->homes, &key))->replicas,
                  &key)
            : NULL;
    return replica && replica->log ? replica : NULL;
}

/* Flips one bit in the batches below offset high in the log's first segment. The node must be down.
 * Returns false if there is no such batch. */
static inline bool bit_flip(struct node *node, int32_t partition, int64_t high)
{
    struct world *world = node->host.world;
    char id[UUID_TEXT_SIZE + 1], path[128];
    uint8_t bytes[BATCH_HEADER_SIZE];
    struct batch_header header;
    uint64_t size = 0;
    uuid_to_text(&topic_id, id);
    (void)snprintf(path, sizeof(path), "/data/logs/%s-%d/%020d.log", id, partition, 0);
    struct os *os = node->host.os;
    int fd = node->host.crypt ? os->ops->open(os, path, OS_OPEN_READ) : -1;
    while (os_fake_peek(node->host.fake, path, true, size, (struct iovec){bytes, sizeof(bytes)}) ==
               (ssize_t)sizeof(bytes) &&
           (fd < 0 || os->ops->pread(os, fd, bytes, sizeof(bytes), size) == sizeof(bytes)) &&
           batch_header_read(slice_make(bytes, sizeof(bytes)), &header) == ERR_OK &&
           batch_last_offset(&header) < high)
        size += header.size;
    if (fd >= 0)
        (void)os->ops->close(os, fd);
    return size > 0 &&
           os_fake_flip(node->host.fake, path, dice(world, size), (unsigned)dice(world, 8)) == 0;
}

struct batch_search {
    struct node *node;
    char dir[96];
    int64_t offset; /* of the wanted batch at least */
    int64_t found;
    char path[160];
    uint64_t position;
};

static inline void segment_search(void *arg, const char *name, bool is_directory)
{
    struct batch_search *search = arg;
    struct os *os = search->node->host.os;
    char path[sizeof(search->path)];
    uint8_t bytes[BATCH_HEADER_SIZE];
    struct batch_header header;
    (void)snprintf(path, sizeof(path), "%s/%.40s", search->dir, name);
    int fd = strstr(name, ".log") ? os->ops->open(os, path, OS_OPEN_READ) : -1;
    if (fd < 0)
        return;
    for (uint64_t at = 0; os->ops->pread(os, fd, bytes, sizeof(bytes), at) == sizeof(bytes) &&
                          batch_header_read(slice_make(bytes, sizeof(bytes)), &header) == ERR_OK;
         at += header.size)
        if (header.producer_id >= 0 && header.base_offset >= search->offset &&
            header.base_offset < search->found) {
            search->found = header.base_offset;
            search->position = at + BATCH_HEADER_SIZE;
            memcpy(search->path, path, sizeof(path));
        }
    (void)os->ops->close(os, fd);
}

/* Damages the first idempotent batch from the offset on. The node must have stopped gracefully. */
static inline bool batch_flip(struct node *node, int32_t partition, int64_t offset)
{
    struct batch_search search = {.node = node, .offset = offset, .found = INT64_MAX};
    struct os *os = node->host.os;
    char id[UUID_TEXT_SIZE + 1];
    uuid_to_text(&topic_id, id);
    (void)snprintf(search.dir, sizeof(search.dir), "/data/logs/%s-%d", id, partition);
    (void)os->ops->list(os, search.dir, segment_search, &search);
    return search.found < INT64_MAX &&
           os_fake_flip(node->host.fake, search.path, search.position, 0) == 0;
}

/* The records that remain in one replica of a compacted partition. */
struct survivors {
    struct clients *clients;
    int32_t partition;
    struct map last; /* by key: the highest offset with that key, plus 1 */
    uint64_t count;
};

static inline void survivor_note(void *arg, int64_t offset, uint64_t record)
{
    struct survivors *survivors = arg;
    record_known(survivors->clients, survivors->partition, offset, record);
    survivors->count++;
    ENSURE(survivors->clients->host.world,
           map_put_u64(&survivors->last, key_of(record), (void *)(uintptr_t)(offset + 1), NULL));
}

/* Checks that each record reported to a client is in the log, unless a later one has its key.
 * Returns the number of records in the log. */
static inline uint64_t survivors_check(struct clients *clients, int32_t partition, struct slice log)
{
    struct survivors survivors = {.clients = clients, .partition = partition};
    const struct model_log *known = &clients->logs[partition];
    map_init(&survivors.last, 1);
    int64_t end = records_walk(clients->host.world, log, 0, survivor_note, &survivors);
    ENSURE(clients->host.world, end > known->acked);
    for (size_t offset = 0; offset < MIN(known->count, (size_t)end); offset++)
        ENSURE(clients->host.world,
               !known->records[offset] ||
                   (uintptr_t)map_get_u64(&survivors.last, key_of(known->records[offset])) >
                       offset);
    map_deinit(&survivors.last);
    return survivors.count;
}
