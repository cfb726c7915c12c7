// Reads the metadata log with Fetch, as a Kafka broker does, and its snapshots with FetchSnapshot.
// SPDX-License-Identifier: Apache-2.0
//
// An observer acknowledges nothing, so the log is not stored on disk: each start reads a snapshot
// and the log after it. Controllers also send uncommitted records. These wait in `held` until the
// high watermark passes them, and are dropped if a new controller's log diverges (KIP-595).
#include "cluster/control/observer.h"

#include <stdlib.h>

#include "cluster/control/observer_watermark.h"
#include "cluster/metadata/image_loader.h"
#include "lib/base/backoff.h"
#include "lib/base/shrinkable.h"
#include "lib/base/units.h"
#include "lib/wire/kafka_fetch.h"
#include "lib/wire/kafka_fetch_snapshot.h"

#define FETCH_SIZE_MAX     SHRINKABLE("cluster: bytes of a metadata fetch", 1 << 20, 1024)
#define FETCH_WAIT_MS      500
#define REQUEST_TIMEOUT_MS 2000 /* default of controller.quorum.fetch.timeout.ms */
#define PROBE_TIMEOUT_MS   500  /* for an active controller that has timed out once; it doubles */
#define RETRY_MS_MIN       20
#define RETRY_MS_MAX       1000
#define RETRY_DOUBLE_MAX   6 /* this many failures give RETRY_MS_MAX */
/* Controllers that start with this node need some seconds, and it is useless until they respond. */
#define START_RETRY_MS            100
#define START_RETRIES             200
#define START_RETRIES_PER_FAILURE 4                   /* so that the warning comes no earlier */
#define FAILURES_WARN             8                   /* in a row; an election causes fewer */
#define PART_SIZE_MAX             ((size_t)256 << 20) /* limit on a partial snapshot batch */
#define TOPIC_NAME                "__cluster_metadata"

static const struct uuid topic_id = {{[15] = 1}};

struct held {
    struct list node;
    int64_t offset_last;
    int32_t epoch;
    size_t size;
    uint8_t bytes[] COUNTED_BY(size);
};

struct snapshot {
    bool is_wanted;
    int64_t offset; /* the snapshot covers the log below this offset */
    int32_t epoch;
    int64_t position;
    struct cluster_image_loader loader;
    struct codec_output part; /* bytes of an incomplete batch */
};

struct cluster_observer {
    struct cluster_observer_options options;
    struct budget *budget;
    struct cluster_channel *channel;
    struct slice cluster_id;
    struct cluster_image_loader loader;
    bool has_image;
    uint32_t image_count; /* images created so far */
    bool is_stopped;
    struct list held;
    int64_t high_watermark; /* -1 if unknown */
    uint64_t sent_ns;       /* send time of the current Fetch */
    uint64_t fresh_ns;      /* see cluster_observer_fresh_ns() */
    unsigned timeout_ms;    /* of that Fetch */
    int32_t silent_epoch;   /* in which the active controller has timed out */
    unsigned probe_ms;      /* the timeout for it, or 0 once it has responded */
    struct snapshot snapshot;
    struct arena arena; /* for the request in flight */
    union {
        struct kafka_fetch_request fetch;
        struct kafka_fetch_snapshot_request fetch_snapshot;
    } request;
    unsigned failures;      /* consecutive failures */
    unsigned start_retries; /* remaining quick retries; 0 once a controller has responded */
    struct core_timer timer;
    struct diag why;
};

static void fetch_next(struct cluster_observer *observer);

static enum err loader_init(struct cluster_observer *observer, struct cluster_image_loader *loader,
                            bool is_snapshot)
{
    enum err err = cluster_image_loader_init(loader, observer->budget, is_snapshot);
    if (!err)
        cluster_image_watch(loader->image, observer->options.node_id, ++observer->image_count);
    return err;
}

static void fetch_later(struct cluster_observer *observer)
{
    uint64_t wait_ms = backoff_delay(RETRY_MS_MIN, RETRY_MS_MAX, observer->failures);
    bool is_counted = observer->start_retries % START_RETRIES_PER_FAILURE == 0;
    if (observer->start_retries > 0) {
        observer->start_retries--;
        wait_ms = MIN(wait_ms, (uint64_t)START_RETRY_MS);
    }
    if (is_counted && observer->failures++ == FAILURES_WARN)
        log_warn(core_logger(observer->options.core), "cluster",
                 "no active controller responds: %s",
                 cluster_observer_image(observer)
                     ? "the cluster's metadata is becoming stale"
                     : "waiting for the controllers to start and elect a leader");
    core_timer_set(observer->options.core, &observer->timer,
                   core_now_ns(observer->options.core) + wait_ms * NS_PER_MS);
}

static void stop(struct cluster_observer *observer, enum err err)
{
    struct diag why;
    diag_set(&why, "%s; %s", observer->why.text,
             err == ERR_UNSUPPORTED ? "upgrade Leat on this node"
                                    : "correct the cause, and restart this node");
    observer->is_stopped = true;
    observer->options.on_stop(observer->options.arg, why.text);
}

/* --- uncommitted records ---------------------------------------------------------------------- */

static void held_free(struct cluster_observer *observer, struct list *node)
{
    struct held *held = LIST_ENTRY(node, struct held, node);
    list_remove(node);
    budget_release(observer->budget, sizeof(*held) + held->size);
    free(held);
}

static void held_drop(struct cluster_observer *observer)
{
    while (!list_empty(&observer->held))
        held_free(observer, observer->held.next);
}

static const struct held *held_last(const struct cluster_observer *observer)
{
    return list_empty(&observer->held) ? NULL : LIST_ENTRY(observer->held.prev, struct held, node);
}

static enum err held_add(struct cluster_observer *observer, const struct batch_header *header,
                         struct slice batch)
{
    size_t size = sizeof(struct held) + header->size;
    if (!budget_charge_passing(observer->budget, size))
        return ERR_NO_MEMORY;
    struct held *held = malloc(size);
    if (!held) {
        budget_release(observer->budget, size);
        return ERR_NO_MEMORY;
    }
    held->offset_last = batch_last_offset(header);
    held->epoch = header->leader_epoch;
    held->size = header->size;
    memcpy(held->bytes, batch.data, header->size);
    list_push_back(&observer->held, &held->node);
    return ERR_OK;
}

/* Drops held batches after the point where the controller's log diverges. */
static enum err held_truncate(struct cluster_observer *observer, int32_t epoch, int64_t offset)
{
    const struct held *last;
    while ((last = held_last(observer)) && (last->epoch > epoch || last->offset_last >= offset))
        held_free(observer, observer->held.prev);
    if (!list_empty(&observer->held) || observer->loader.offset_next <= offset)
        return ERR_OK;
    diag_set(&observer->why,
             "the controllers have lost committed metadata: their log ends at offset %lld in epoch "
             "%d, this node has read up to %lld",
             (long long)offset, epoch, (long long)observer->loader.offset_next);
    return ERR_CORRUPT;
}

/* --- the log ---------------------------------------------------------------------------------- */

static enum err batch_load(struct cluster_observer *observer, struct slice batch,
                           int64_t offset_last)
{
    CHECK(offset_last < observer->high_watermark); /* invariant 1 */
    return cluster_image_loader_batch(&observer->loader, batch, &observer->why);
}

static enum err batches_take(struct cluster_observer *observer, struct slice bytes)
{
    struct batch_header header;
    enum err err = ERR_OK;
    while (!err && bytes.size >= BATCH_HEADER_SIZE) {
        err = batch_header_read(bytes, &header);
        if (err || header.size > bytes.size)
            break; /* the next Fetch returns this partial batch again */
        if (list_empty(&observer->held) && batch_last_offset(&header) < observer->high_watermark)
            err = batch_load(observer, bytes, batch_last_offset(&header));
        else
            err = held_add(observer, &header, bytes);
        bytes = slice_make(bytes.data + header.size, bytes.size - header.size);
    }
    return err;
}

static enum err committed_apply(struct cluster_observer *observer)
{
    enum err err = ERR_OK;
    while (!err && !list_empty(&observer->held)) {
        const struct held *first = LIST_ENTRY(observer->held.next, struct held, node);
        if (first->offset_last >= observer->high_watermark)
            break;
        err = batch_load(observer, slice_make(first->bytes, first->size), first->offset_last);
        held_free(observer, observer->held.next);
    }
    return err;
}

/* If memory ran out, rebuilds the image after a delay. Any other error stops the observer. */
static void read_failed(struct cluster_observer *observer, enum err err)
{
    if (err != ERR_NO_MEMORY) {
        stop(observer, err);
        return;
    }
    log_warn(core_logger(observer->options.core), "cluster",
             "out of memory for the cluster's metadata: reading it again");
    held_drop(observer);
    cluster_image_loader_deinit(&observer->loader);
    if (loader_init(observer, &observer->loader, false) != ERR_OK) {
        diag_set(&observer->why, "%s", err_text(ERR_NO_MEMORY));
        stop(observer, ERR_NO_MEMORY);
        return;
    }
    observer->has_image = false;
    observer->failures = RETRY_DOUBLE_MAX;
    fetch_later(observer);
}

static void partition_take(struct cluster_observer *observer,
                           const struct kafka_fetch_response_partition *partition)
{
    int64_t offset = observer->loader.offset_next;
    if (partition->snapshot_id.end_offset >= 0) {
        observer->snapshot.is_wanted = true;
        observer->snapshot.offset = partition->snapshot_id.end_offset;
        observer->snapshot.epoch = partition->snapshot_id.epoch;
        observer->snapshot.position = 0;
        fetch_next(observer);
        return;
    }
    enum err err = ERR_OK;
    if (partition->diverging_epoch.epoch >= 0) {
        err = held_truncate(observer, partition->diverging_epoch.epoch,
                            partition->diverging_epoch.end_offset);
    } else {
        observer->high_watermark = MAX(observer->high_watermark, partition->high_watermark);
        err = committed_apply(observer);
        if (!err)
            err = batches_take(observer, partition->records.bytes);
    }
    /* A controller that was just elected does not know the high watermark yet. */
    bool is_current = partition->diverging_epoch.epoch < 0 && partition->high_watermark > 0 &&
                      observer->loader.offset_next >= observer->high_watermark;
    if (!err && (is_current || observer->has_image))
        err = cluster_image_loader_check(&observer->loader, &observer->why);
    if (err) {
        read_failed(observer, err);
        return;
    }
    bool is_first = is_current && !observer->has_image;
    if (is_current)
        observer->fresh_ns = observer->sent_ns;
    observer->has_image |= is_current;
    if (is_first || observer->loader.offset_next > offset)
        observer->options.on_change(observer->options.arg);
    else if (is_current && observer->options.on_fresh)
        observer->options.on_fresh(observer->options.arg);
    fetch_next(observer);
}

/* --- finding the active controller ------------------------------------------------------------ */

struct leader_info {
    int16_t error_code;
    int32_t leader_id;
    int32_t leader_epoch;
    struct slice host;
    uint16_t port;
};

/* Returns true if the response came from the active controller. Otherwise it schedules a retry,
 * possibly with another controller. */
static bool is_from_leader(struct cluster_observer *observer, const struct leader_info *leader_info)
{
    struct cluster_quorum *quorum = observer->options.quorum;
    switch (leader_info->error_code) {
    case KAFKA_NONE:
        if (leader_info->host.size > 0 &&
            (quorum->leader_id < 0 || leader_info->leader_epoch > quorum->epoch))
            cluster_quorum_learn(quorum, leader_info->leader_epoch, leader_info->leader_id,
                                 leader_info->host, leader_info->port);
        if (observer->failures > FAILURES_WARN)
            log_info(core_logger(observer->options.core), "cluster",
                     "reading the metadata from controller %d", quorum->leader_id);
        observer->failures = observer->start_retries = 0;
        observer->probe_ms = 0;
        return true;
    case KAFKA_NOT_LEADER_OR_FOLLOWER:
    case KAFKA_FENCED_LEADER_EPOCH:
    case KAFKA_UNKNOWN_LEADER_EPOCH:
        if (leader_info->leader_epoch < quorum->epoch) /* it has missed an election */
            cluster_quorum_lose(quorum);
        else
            cluster_quorum_learn(quorum, leader_info->leader_epoch, leader_info->leader_id,
                                 leader_info->host, leader_info->port);
        break;
    default:
        observer->start_retries = 0;
        if (observer->failures == 0)
            log_warn(core_logger(observer->options.core), "cluster",
                     "the controller refuses to send its metadata log: error %d%s",
                     leader_info->error_code,
                     leader_info->error_code == KAFKA_INCONSISTENT_CLUSTER_ID
                         ? " (it belongs to another cluster)"
                     : leader_info->error_code == KAFKA_CLUSTER_AUTHORIZATION_FAILED
                         ? " (this node needs ClusterAction on the cluster)"
                         : "");
        cluster_quorum_lose(quorum);
    }
    fetch_later(observer);
    return false;
}

/* Until they have elected a new one, the other controllers name an active controller that has died.
 * It is then asked with a short timeout, so that its successor is found within a session. */
static void fetch_failed(struct cluster_observer *observer)
{
    struct cluster_quorum *quorum = observer->options.quorum;
    uint64_t waited_ns = core_now_ns(observer->options.core) - observer->sent_ns;
    if (waited_ns < observer->timeout_ms * NS_PER_MS) {
        cluster_quorum_lose(quorum);
        return;
    }
    if (quorum->leader_id >= 0) {
        bool is_again = observer->probe_ms > 0 && observer->silent_epoch == quorum->epoch;
        observer->probe_ms =
            is_again ? MIN(2 * observer->probe_ms, (unsigned)REQUEST_TIMEOUT_MS) : PROBE_TIMEOUT_MS;
        observer->silent_epoch = quorum->epoch;
    }
    cluster_quorum_time_out(quorum);
}

static void fetched(void *arg, const void *message, const char *why)
{
    struct cluster_observer *observer = arg;
    const struct kafka_fetch_response *response = message;
    if (!response) {
        log_debug(core_logger(observer->options.core), "cluster", "cannot fetch the metadata: %s",
                  why);
        fetch_failed(observer);
        fetch_later(observer);
        return;
    }
    const struct kafka_fetch_response_partition *partition =
        response->responses_count == 1 && response->responses[0].partitions_count == 1
            ? &response->responses[0].partitions[0]
            : NULL;
    struct leader_info leader_info = {.error_code = response->error_code, .leader_id = -1};
    if (partition) {
        leader_info.leader_id = partition->current_leader.leader_id;
        leader_info.leader_epoch = partition->current_leader.leader_epoch;
        if (leader_info.error_code == KAFKA_NONE)
            leader_info.error_code = partition->error_code;
    } else if (leader_info.error_code == KAFKA_NONE) {
        leader_info.error_code = KAFKA_NOT_LEADER_OR_FOLLOWER;
    }
    for (size_t i = 0; i < response->node_endpoints_count; i++) {
        if (response->node_endpoints[i].node_id == leader_info.leader_id) {
            leader_info.host = response->node_endpoints[i].host;
            leader_info.port = (uint16_t)response->node_endpoints[i].port;
        }
    }
    if (is_from_leader(observer, &leader_info))
        partition_take(observer, partition);
}

/* Builds a Fetch for the next records. Returns false if out of memory. */
static bool fetch_build(const struct cluster_observer *observer, struct arena *arena,
                        struct kafka_fetch_request *request)
{
    struct kafka_fetch_request_topic *topic = arena_alloc(arena, sizeof(*topic));
    struct kafka_fetch_request_partition *partition = arena_alloc(arena, sizeof(*partition));
    const struct held *last = held_last(observer);
    if (!topic || !partition)
        return false;
    kafka_fetch_request_init(request);
    kafka_fetch_request_topic_init(topic);
    kafka_fetch_request_partition_init(partition);
    request->cluster_id = observer->cluster_id;
    request->max_bytes = FETCH_SIZE_MAX;
    request->topics = topic;
    request->topics_count = 1;
    topic->topic_id = topic_id;
    topic->partitions = partition;
    topic->partitions_count = 1;
    partition->current_leader_epoch = observer->options.quorum->epoch;
    partition->fetch_offset = last ? last->offset_last + 1 : observer->loader.offset_next;
    partition->last_fetched_epoch = last ? last->epoch : observer->loader.epoch;
    partition->high_watermark = observer->high_watermark;
    return true;
}

/* The request has no replica id, so that the controller does not record it as this node's progress.
 */
struct kafka_fetch_request *
cluster_observer_watermark_fetch(const struct cluster_observer *observer, struct arena *arena)
{
    struct kafka_fetch_request *request = arena_alloc(arena, sizeof(*request));
    return request && fetch_build(observer, arena, request) ? request : NULL;
}

int64_t cluster_observer_watermark_of(const struct kafka_fetch_response *response)
{
    if (response->error_code != KAFKA_NONE || response->responses_count != 1 ||
        response->responses[0].partitions_count != 1)
        return -1;
    const struct kafka_fetch_response_partition *partition = response->responses[0].partitions;
    return partition->error_code == KAFKA_NONE && partition->high_watermark > 0
               ? partition->high_watermark
               : -1;
}

static void fetch(struct cluster_observer *observer)
{
    struct kafka_fetch_request *request = &observer->request.fetch;
    if (!fetch_build(observer, &observer->arena, request)) {
        fetch_later(observer);
        return;
    }
    request->replica_state.replica_id = observer->options.node_id;
    request->topics->partitions->replica_directory_id = observer->options.directory_id;
    const struct cluster_quorum *quorum = observer->options.quorum;
    bool is_probe =
        observer->probe_ms > 0 && quorum->leader_id >= 0 && quorum->epoch == observer->silent_epoch;
    observer->timeout_ms = is_probe ? observer->probe_ms : REQUEST_TIMEOUT_MS;
    request->max_wait_ms = is_probe ? 0 : FETCH_WAIT_MS;
    struct cluster_request outgoing = {
        .request = &kafka_fetch_request_codec,
        .message = request,
        .response = &kafka_fetch_response_codec,
        .version_min = CLUSTER_OBSERVER_FETCH_VERSION,
        .timeout_ms = observer->timeout_ms,
        .done = fetched,
        .arg = observer,
    };
    observer->sent_ns = core_now_ns(observer->options.core);
    cluster_channel_send(observer->channel, cluster_quorum_target(observer->options.quorum),
                         &outgoing);
}

/* --- snapshots -------------------------------------------------------------------------------- */

static void snapshot_drop(struct cluster_observer *observer)
{
    struct snapshot *snapshot = &observer->snapshot;
    if (snapshot->loader.image)
        cluster_image_loader_deinit(&snapshot->loader);
    codec_output_deinit(&snapshot->part);
    *snapshot = (struct snapshot){0};
}

/* Adds the bytes to the buffer and loads all complete batches from it. */
static enum err snapshot_take(struct cluster_observer *observer, struct slice bytes)
{
    struct snapshot *snapshot = &observer->snapshot;
    enum err err = codec_output_add(&snapshot->part, bytes);
    struct slice rest = slice_make(snapshot->part.data, snapshot->part.size);
    struct batch_header header;
    while (!err && rest.size >= BATCH_HEADER_SIZE) {
        err = batch_header_read(rest, &header);
        if (err || header.size > rest.size)
            break;
        err = cluster_image_loader_batch(&snapshot->loader, rest, &observer->why);
        rest = slice_make(rest.data + header.size, rest.size - header.size);
    }
    if (rest.size > 0)
        memmove(snapshot->part.data, rest.data, rest.size);
    snapshot->part.size = rest.size;
    return err;
}

static enum err snapshot_end(struct cluster_observer *observer)
{
    struct snapshot *snapshot = &observer->snapshot;
    enum err err = cluster_image_loader_end(&snapshot->loader, snapshot->offset, snapshot->epoch,
                                            &observer->why);
    if (!err && observer->has_image)
        err = cluster_image_loader_check(&snapshot->loader, &observer->why);
    if (err)
        return err;
    CHECK(list_empty(&snapshot->loader.waiting)); /* invariant 1: its transactions have ended */
    held_drop(observer);
    cluster_image_loader_deinit(&observer->loader);
    observer->loader = snapshot->loader;
    /* a list head cannot be copied; the list is empty after a snapshot */
    list_init(&observer->loader.waiting);
    snapshot->loader.image = NULL;
    snapshot_drop(observer);
    /* A snapshot can be hours old, so has_image is not set here: the first image is published only
     * after the log that follows the snapshot has been read. */
    observer->options.on_change(observer->options.arg);
    return ERR_OK;
}

static void snapshot_fetched(void *arg, const void *message, const char *why)
{
    struct cluster_observer *observer = arg;
    struct snapshot *snapshot = &observer->snapshot;
    const struct kafka_fetch_snapshot_response *response = message;
    const struct kafka_fetch_snapshot_response_partition_snapshot *partition =
        response && response->topics_count == 1 && response->topics[0].partitions_count == 1
            ? &response->topics[0].partitions[0]
            : NULL;
    if (!partition || partition->error_code != KAFKA_NONE ||
        partition->position != snapshot->position) {
        /* The leader has changed or the snapshot is gone; the next Fetch shows how to continue. */
        log_debug(core_logger(observer->options.core), "cluster",
                  "abandoned a snapshot download: %s error=%d", response ? "refused" : why,
                  partition ? partition->error_code : 0);
        if (!response)
            cluster_quorum_lose(observer->options.quorum);
        snapshot_drop(observer);
        fetch_later(observer);
        return;
    }
    struct slice bytes = partition->unaligned_records.bytes;
    enum err err = snapshot_take(observer, bytes);
    snapshot->position += (int64_t)bytes.size;
    bool is_whole = snapshot->position >= partition->size;
    if (!err && !is_whole && bytes.size == 0) {
        diag_set(&observer->why, "a snapshot of the metadata log ends too early");
        err = ERR_CORRUPT;
    }
    if (!err && is_whole)
        err = snapshot_end(observer);
    if (err) {
        snapshot_drop(observer);
        read_failed(observer, err);
        return;
    }
    observer->failures = 0;
    fetch_next(observer);
}

static void fetch_snapshot(struct cluster_observer *observer)
{
    struct snapshot *snapshot = &observer->snapshot;
    struct kafka_fetch_snapshot_request *request = &observer->request.fetch_snapshot;
    struct kafka_fetch_snapshot_request_topic_snapshot *topic =
        arena_alloc(&observer->arena, sizeof(*topic));
    struct kafka_fetch_snapshot_request_partition_snapshot *partition =
        arena_alloc(&observer->arena, sizeof(*partition));
    if (!snapshot->loader.image) {
        codec_output_init(&snapshot->part, PART_SIZE_MAX);
        if (loader_init(observer, &snapshot->loader, true) != ERR_OK)
            topic = NULL;
    }
    if (!topic || !partition) {
        snapshot_drop(observer);
        fetch_later(observer);
        return;
    }
    kafka_fetch_snapshot_request_init(request);
    kafka_fetch_snapshot_request_topic_snapshot_init(topic);
    kafka_fetch_snapshot_request_partition_snapshot_init(partition);
    request->cluster_id = observer->cluster_id;
    request->replica_id = observer->options.node_id;
    request->max_bytes = FETCH_SIZE_MAX;
    request->topics = topic;
    request->topics_count = 1;
    topic->name = slice_text(TOPIC_NAME);
    topic->partitions = partition;
    topic->partitions_count = 1;
    partition->current_leader_epoch = observer->options.quorum->epoch;
    partition->snapshot_id.end_offset = snapshot->offset;
    partition->snapshot_id.epoch = snapshot->epoch;
    partition->position = snapshot->position;
    partition->replica_directory_id = observer->options.directory_id;
    struct cluster_request outgoing = {
        .request = &kafka_fetch_snapshot_request_codec,
        .message = request,
        .response = &kafka_fetch_snapshot_response_codec,
        .version_min = 1,
        .timeout_ms = REQUEST_TIMEOUT_MS,
        .done = snapshot_fetched,
        .arg = observer,
    };
    cluster_channel_send(observer->channel, cluster_quorum_target(observer->options.quorum),
                         &outgoing);
}

/* --- the observer ----------------------------------------------------------------------------- */

static void fetch_next(struct cluster_observer *observer)
{
    CHECK(!observer->is_stopped); /* invariant 3: nothing is read after an error */
    arena_reset(&observer->arena);
    if (observer->snapshot.is_wanted)
        fetch_snapshot(observer);
    else
        fetch(observer);
}

static void timer_run(struct core *core, struct core_timer *timer)
{
    fetch_next(CONTAINER_OF(timer, struct cluster_observer, timer));
}

struct cluster_observer *cluster_observer_new(const struct cluster_observer_options *options)
{
    struct cluster_observer *observer = calloc(1, sizeof(*observer));
    if (!observer)
        return NULL;
    observer->options = *options;
    observer->budget = reactor_budget(core_reactor(options->core));
    observer->high_watermark = -1;
    observer->start_retries = START_RETRIES;
    list_init(&observer->held);
    arena_init(&observer->arena, 0);
    core_timer_init(&observer->timer, timer_run);
    observer->channel =
        cluster_channel_new(options->core, options->client_id, options->quorum->secure);
    if (observer->channel && loader_init(observer, &observer->loader, false) == ERR_OK)
        return observer;
    cluster_channel_free(observer->channel);
    free(observer);
    return NULL;
}

void cluster_observer_free(struct cluster_observer *observer)
{
    if (!observer)
        return;
    cluster_channel_free(observer->channel);
    core_timer_cancel(observer->options.core, &observer->timer);
    held_drop(observer);
    snapshot_drop(observer);
    cluster_image_loader_deinit(&observer->loader);
    arena_deinit(&observer->arena);
    free(observer);
}

void cluster_observer_start(struct cluster_observer *observer, struct slice cluster_id)
{
    observer->cluster_id = cluster_id;
    fetch_next(observer);
}

const struct cluster_image *cluster_observer_image(const struct cluster_observer *observer)
{
    return observer->has_image ? observer->loader.image : NULL;
}

uint64_t cluster_observer_fresh_ns(const struct cluster_observer *observer)
{
    return observer->fresh_ns;
}

int64_t cluster_observer_offset(const struct cluster_observer *observer)
{
    return observer->loader.offset_next;
}

struct cluster_traffic cluster_observer_traffic(const struct cluster_observer *observer)
{
    return cluster_channel_traffic(observer->channel);
}
