// Sends Fetch and ListOffsets to partition leaders, as a consumer would.
// SPDX-License-Identifier: Apache-2.0
#include "cluster/reads.h"

#include <stdlib.h>

#include "cluster/state.h"
#include "lib/base/shrinkable.h"
#include "lib/wire/kafka_fetch.h"
#include "lib/wire/kafka_list_offsets.h"

#define WAIT_MS            500 /* how long the leader waits for the first record */
#define SIZE_MAX_FETCH     SHRINKABLE("cluster: bytes of a forwarded fetch", 10 << 20, 256)
#define FETCH_MIN          13 /* the first version with topic ids */
#define OFFSETS_MIN        7  /* the first version with the max timestamp lookup */
#define REQUEST_TIMEOUT_MS 10000
#define PROMPT_MS          5000
#define GATHER_MS          1
#define ENDS_MAX           SHRINKABLE("cluster: offsets listed in a request", 1000u, 1)
#define READ_COMMITTED     1
#define LATEST             (-1)
#define EARLIEST           (-2)
#define NEWEST             (-3)

CLUSTER_RPC_OPERATION(read, cluster_read)

static const struct cluster_rpc_error errors[] = {
    {KAFKA_OFFSET_OUT_OF_RANGE, ERR_OUT_OF_RANGE},
    {KAFKA_TOPIC_AUTHORIZATION_FAILED, ERR_ACCESS},
    {CLUSTER_RPC_OTHER, ERR_MOVED},
};

/* Responses are roughly in request order, so a search from the front is short. */
static struct cluster_read *read_find(struct list *in_flight, const struct uuid *topic,
                                      int32_t partition)
{
    list_for_each (node, in_flight) {
        struct cluster_read *read = read_of(node);
        if (read->partition == partition && uuid_equal(&read->topic, topic))
            return read;
    }
    return NULL;
}

/* --- records ---------------------------------------------------------------------------------- */

static int compare_aborted(const void *a, const void *b)
{
    const struct store_aborted *left = a, *right = b;
    return left->first_offset < right->first_offset ? -1 : left->first_offset > right->first_offset;
}

/* The response gives only the first offset of an aborted transaction. It ends at its producer's
 * next marker, or beyond these records. */
static int64_t aborted_end(struct slice records, const struct store_aborted *aborted)
{
    struct batch_header header;
    while (batch_header_read(records, &header) == ERR_OK && header.size <= records.size) {
        if ((header.attributes & BATCH_CONTROL) && header.producer_id == aborted->producer_id &&
            header.base_offset >= aborted->first_offset)
            return header.base_offset;
        records = slice_make(records.data + header.size, records.size - header.size);
    }
    return INT64_MAX;
}

static enum err aborted_take(struct cluster_read *read,
                             const struct kafka_fetch_response_partition *partition)
{
    size_t count = partition->aborted_transactions_count;
    struct store_aborted *aborted = count ? calloc(count, sizeof(*aborted)) : NULL;
    if (count > 0 && !aborted)
        return ERR_NO_MEMORY;
    for (size_t i = 0; i < count; i++) {
        aborted[i].producer_id = partition->aborted_transactions[i].producer_id;
        aborted[i].first_offset = partition->aborted_transactions[i].first_offset;
        aborted[i].last_offset = aborted_end(buf_range_slice(read->records), &aborted[i]);
    }
    if (aborted)
        qsort(aborted, count, sizeof(*aborted), compare_aborted);
    read->aborted = aborted;
    read->aborted_count = (uint32_t)count;
    return ERR_OK;
}

/* Copies the complete batches; a partial batch at the end is fetched again. */
static enum err batches_take(struct cluster_read *read, struct slice records)
{
    struct core *core = read->operation.cluster->core;
    struct batch_header header;
    enum err err = ERR_OK;
    uint32_t size = 0;
    while (!err && records.size - size >= BATCH_HEADER_SIZE) {
        struct slice rest = slice_make(records.data + size, records.size - size);
        err = batch_header_read(rest, &header);
        if (!err && header.size > rest.size)
            break;
        if (!err)
            err = batch_check(rest, &header);
        if (err)
            break;
        size += header.size;
        read->offset_next = batch_last_offset(&header) + 1;
    }
    if (size == 0)
        return err;
    struct buf *buf = buf_pool_get(core_buffers(core), size);
    if (!buf)
        return ERR_NO_MEMORY;
    memcpy(buf->data, records.data, size);
    read->records = (struct buf_range){buf, 0, size};
    return ERR_OK; /* the next read reports any damage after these batches */
}

static enum err partition_take(struct cluster_read *read,
                               const struct kafka_fetch_response_partition *partition)
{
    read->high_watermark = partition->high_watermark;
    read->last_stable = partition->last_stable_offset;
    read->log_start = partition->log_start_offset;
    read->compacted_end = partition->compacted_end;
    enum err err = cluster_rpc_err(errors, partition->error_code);
    if (partition->damage_next > 0) {
        err = ERR_CORRUPT;
        read->offset_next = partition->damage_next;
    }
    if (!err && partition->records.bytes.size > 0)
        err = batches_take(read, partition->records.bytes);
    if (!err && read->records.buf)
        err = aborted_take(read, partition);
    if (err) {
        buf_unref(read->records.buf);
        read->records.buf = NULL;
    }
    return err;
}

/* Completes the reads that got no records first, so that they are resubmitted first and are at the
 * front of the next request. Only the first partition of a response may exceed the size limit, so a
 * large batch would otherwise never be returned. */
static void fetch_take(const void *message, struct list *in_flight)
{
    const struct kafka_fetch_response *response = message;
    for (size_t i = 0; i < response->responses_count; i++) {
        const struct kafka_fetch_response_topic *topic = &response->responses[i];
        for (size_t j = 0; j < topic->partitions_count; j++) {
            struct cluster_read *read =
                read_find(in_flight, &topic->topic_id, topic->partitions[j].partition_index);
            if (!read || read->records.buf)
                continue;
            read->err = partition_take(read, &topic->partitions[j]);
            struct list *node = &read->operation.node;
            list_remove(node);
            if (read->records.buf)
                list_push_back(in_flight, node);
            else
                cluster_rpc_operation_end(node);
        }
    }
    list_for_each_safe (node, following, in_flight) {
        if (read_of(node)->records.buf)
            cluster_rpc_operation_end(node);
    }
}

static void fetch_begin(struct kafka_fetch_request *request, struct arena *arena, size_t count)
{
    request->topics = arena_alloc_array(arena, count, sizeof(*request->topics));
    request->min_bytes = 1;
    request->max_bytes = SIZE_MAX_FETCH;
    request->isolation_level = READ_COMMITTED;
}

static void fetch_add(struct kafka_fetch_request *request,
                      struct kafka_fetch_request_partition *partition, struct list *node)
{
    const struct cluster_read *read = read_of(node);
    struct kafka_fetch_request_topic *topic = &request->topics[request->topics_count++];
    kafka_fetch_request_topic_init(topic);
    kafka_fetch_request_partition_init(partition);
    topic->topic_id = read->topic;
    topic->partitions = partition;
    topic->partitions_count = 1;
    partition->partition = read->partition;
    partition->fetch_offset = read->offset;
    partition->partition_max_bytes = (int32_t)read->size_max;
}

static void fetch_fill(void *message, struct arena *arena, struct list *waiting,
                       struct list *in_flight)
{
    struct kafka_fetch_request *request = message;
    size_t count = 0;
    list_for_each (node, waiting)
        count++;
    fetch_begin(request, arena, count);
    struct kafka_fetch_request_partition *partitions =
        arena_alloc_array(arena, count, sizeof(*partitions));
    if (!request->topics || !partitions)
        return;
    request->max_wait_ms = WAIT_MS;
    while (!list_empty(waiting)) {
        struct list *node = list_pop_front(waiting);
        fetch_add(request, &partitions[request->topics_count], node);
        list_push_back(in_flight, node);
    }
}

/* Sends one read per request, so that the read can use the whole size limit, and because other
 * reads may be for the same partition. */
static void prompt_fill(void *message, struct arena *arena, struct list *waiting,
                        struct list *in_flight)
{
    struct kafka_fetch_request *request = message;
    fetch_begin(request, arena, 1);
    request->wants_compacted_end = true;
    struct kafka_fetch_request_partition *partition =
        arena_alloc_array(arena, 1, sizeof(*partition));
    if (!request->topics || !partition)
        return;
    struct list *node = list_pop_front(waiting);
    fetch_add(request, partition, node);
    list_push_back(in_flight, node);
}

static const struct cluster_batch_ops fetch_ops = {
    CLUSTER_RPC_BATCH(fetch), .version_min = FETCH_MIN, .timeout_ms = REQUEST_TIMEOUT_MS,
    .gather_ms = GATHER_MS,   .fill = fetch_fill,       .take = fetch_take,
};

/* Its short timeout ends the wait for a leader that has stopped responding. */
static const struct cluster_batch_ops registry_ops = {
    CLUSTER_RPC_BATCH(fetch), .version_min = FETCH_MIN, .timeout_ms = 4 * WAIT_MS,
    .fill = fetch_fill,       .take = fetch_take,
};

static const struct cluster_batch_ops prompt_ops = {
    CLUSTER_RPC_BATCH(fetch), .version_min = FETCH_MIN, .timeout_ms = PROMPT_MS,
    .fill = prompt_fill,      .take = fetch_take,
};

/* --- offset lookups --------------------------------------------------------------------------- */

static void end_take(const void *message, struct list *in_flight)
{
    const struct kafka_list_offsets_response *response = message;
    for (size_t i = 0; i < response->topics_count; i++)
        for (size_t j = 0; j < response->topics[i].partitions_count; j++) {
            const struct kafka_list_offsets_response_partition *partition =
                &response->topics[i].partitions[j];
            list_for_each_safe (node, following, in_flight) {
                struct cluster_read *read = read_of(node);
                if (read->partition != partition->partition_index ||
                    !slice_equal(read->name, response->topics[i].name))
                    continue;
                read->high_watermark = partition->offset;
                read->err = cluster_rpc_err(errors, partition->error_code);
                cluster_rpc_operation_end(node);
                break;
            }
        }
}

static bool is_in_request(const struct list *in_flight, const struct cluster_read *read)
{
    list_for_each (node, in_flight) {
        const struct cluster_read *other = read_of(node);
        if (other->partition == read->partition && uuid_equal(&other->topic, &read->topic))
            return true;
    }
    return false;
}

static int64_t timestamp_of(const struct cluster_read *read)
{
    return read->lookup == CLUSTER_READ_END      ? LATEST
           : read->lookup == CLUSTER_READ_START  ? EARLIEST
           : read->lookup == CLUSTER_READ_NEWEST ? NEWEST
                                                 : MAX(read->time_ms, (int64_t)0);
}

/* A request has one isolation level and lists each partition once; other lookups wait for the
 * next. */
static void end_fill(void *message, struct arena *arena, struct list *waiting,
                     struct list *in_flight)
{
    struct kafka_list_offsets_request *request = message;
    bool read_committed = read_of(waiting->next)->read_committed;
    size_t count = 0;
    list_for_each (node, waiting)
        count++;
    count = MIN(count, (size_t)ENDS_MAX);
    request->topics = arena_alloc_array(arena, count, sizeof(*request->topics));
    struct kafka_list_offsets_request_partition *partitions =
        arena_alloc_array(arena, count, sizeof(*partitions));
    if (!request->topics || !partitions)
        return;
    request->replica_id = -1;
    request->isolation_level = read_committed ? READ_COMMITTED : 0;
    list_for_each_safe (node, following, waiting) {
        const struct cluster_read *read = read_of(node);
        if (request->topics_count == count)
            break;
        if (read->read_committed != read_committed || is_in_request(in_flight, read))
            continue;
        struct kafka_list_offsets_request_partition *partition = &partitions[request->topics_count];
        kafka_list_offsets_request_partition_init(partition);
        partition->partition_index = read->partition;
        partition->timestamp = timestamp_of(read);
        request->topics[request->topics_count++] = (struct kafka_list_offsets_request_topic){
            .name = read->name, .partitions = partition, .partitions_count = 1};
        list_remove(node);
        list_push_back(in_flight, node);
    }
}

static const struct cluster_batch_ops end_ops = {
    CLUSTER_RPC_BATCH(list_offsets),
    .version_min = OFFSETS_MIN,
    .timeout_ms = REQUEST_TIMEOUT_MS,
    .fill = end_fill,
    .take = end_take,
};

/* --- entry point ------------------------------------------------------------------------------ */

/* Copies the topic's name, since the topic may be deleted while the request is pending. */
static bool name_take(struct cluster_read *read, const struct cluster_image *image)
{
    if (!cluster_image_topic_name(image, &read->topic, &read->name) ||
        read->name.size > sizeof(read->name_bytes))
        return false;
    memcpy(read->name_bytes, read->name.data, read->name.size);
    read->name.data = read->name_bytes;
    return true;
}

static void read_send(struct cluster *cluster, struct cluster_read *read,
                      const struct cluster_batch_ops *ops,
                      void (*run)(struct core *core, struct core_message *message))
{
    const struct cluster_image *image = cluster_state_image(cluster);
    read->err = ERR_MOVED;
    read->high_watermark = read->last_stable = read->log_start = -1;
    read->offset_next = read->offset;
    read->records = (struct buf_range){0};
    read->aborted = NULL;
    read->aborted_count = 0;
    cluster_rpc_operation_init(&read->operation, cluster, run);
    if (image && name_take(read, image))
        cluster_rpc_operation_add(&read->operation,
                                  cluster_routing_to_leader(&read->topic, read->partition), ops);
    else
        cluster_rpc_operation_end(&read->operation.node);
}

static void start_return(struct core *core, struct core_message *message)
{
    struct cluster_read *read = CONTAINER_OF(message, struct cluster_read, operation.message);
    if (!read->err) {
        read->log_start = read->high_watermark;
        read->err = ERR_OUT_OF_RANGE;
    }
    read->high_watermark = -1;
    read->done(read);
}

/* A leader's error has no log start offset, but the reader needs it to continue. */
static void fetch_return(struct core *core, struct core_message *message)
{
    struct cluster_read *read = CONTAINER_OF(message, struct cluster_read, operation.message);
    if (read->err != ERR_OUT_OF_RANGE) {
        read->done(read);
        return;
    }
    read->lookup = CLUSTER_READ_START;
    read_send(read->operation.cluster, read, &end_ops, start_return);
}

void cluster_reads_send(struct cluster *cluster, struct cluster_read *read)
{
    const struct cluster_batch_ops *records = read->is_of_registry ? &registry_ops
                                              : read->is_prompt    ? &prompt_ops
                                                                   : &fetch_ops;
    if (read->offset < 0)
        read_send(cluster, read, &end_ops, read_return);
    else
        read_send(cluster, read, records, fetch_return);
}
