// Each core's fetchers, leaders and repairs, and the messages between them and core 0.
// SPDX-License-Identifier: Apache-2.0
//
// Replication must keep an acknowledged record when its leader is lost. Leat uses Kafka's protocol
// instead of a consensus group for each partition, because its nodes share partitions with Kafka's
// brokers, and because an idle partition then needs no heartbeats and no elections of its own. The
// controllers decide who leads and which replicas are in sync (the ISR). Followers pull with Fetch,
// and the offset of each Fetch acknowledges the records before it.
//
// A record is committed when every replica that the controllers could elect has it on disk. The
// high watermark marks that point, and producers with acks=all and all consumers wait for it. The
// price is that one slow follower delays every write until it has left the ISR, and only the
// controllers can remove it. While such a request is pending, the leader does not know which ISR is
// in effect, so it waits for the members of both (isr.c).
//
// Kafka's followers acknowledge from the page cache. Here a follower fetches from its durable end
// (fetcher.c), and syncs a batch at the same time as its leader (offer.c). A commit thus survives a
// power failure of all nodes, and a node that has crashed remains electable. A disk can still lose
// data, so an elected replica first compares itself with the others (recovery.c).
//
// A deposed leader may have records that were never committed. Each batch carries its leader's
// epoch, and a follower truncates where its epochs differ from the leader's. Truncating to the
// high watermark instead would lose committed records, because a follower learns that mark one
// Fetch late. If a truncated record may have been committed, a copy is kept (tails.c).
//
// A deposed leader cannot commit, since its followers stop fetching from it. It could still
// acknowledge writes with acks=1. These need the lease, which ends before the controllers may fence
// this node and elect another.
//
// Core 0 has the metadata image and the connections to the controllers, but each replica lives on
// its home core, so that appends and fetches take no lock. Each core therefore works from its own
// excerpt of the image, which is always a little late. The lease travels in the same messages as
// the excerpt's changes, so that it never covers metadata which the core has not applied. Within a
// core, a log is either followed or served, and changes owner only with no I/O in flight.
#include "cluster/replication/replication.h"

#include <stdatomic.h>
#include <stdlib.h>

#include "cluster/metadata/excerpt.h"
#include "cluster/replication/fetcher.h"
#include "cluster/replication/joining.h"
#include "cluster/replication/leaders.h"
#include "cluster/replication/log_dirs.h"
#include "cluster/replication/recovery.h"
#include "lib/base/units.h"

/* Space must be available this long before the disk counts as healthy. */
#define SPACE_NS   UINT64_C(5000000000)
#define FETCHED_MS 100 /* the precision of fetched_ns, so that the cores seldom write it */

/* The components of one core. They are NULL after it has stopped. */
struct part {
    struct cluster_home *home;
    struct cluster_fetcher *fetcher;
    struct cluster_repairs *repairs;
    struct cluster_leaders *leaders; /* this and the next two are NULL if this node cannot lead */
    struct cluster_log_dirs *log_dirs;
    struct cluster_recovery *recovery;
    struct cluster_load_sampler sampler;
    uint64_t here_changes; /* cluster_image_here_changes() of the excerpt at the last update */
    uint32_t serial;       /* of the excerpt */
    struct core_message stop;
    _Atomic bool needs_all; /* memory ran out, so the next update replaces the excerpt */
    /* core 0 */
    struct cluster_standing told;
    struct cluster_excerpt_changes changes; /* while an update is written */
};

struct cluster_replication {
    struct cluster_replication_options options;
    uint64_t here_changes;          /* cluster_image_here_changes() at the last update */
    struct list asks;               /* requests that the client has */
    _Atomic uint64_t full_until_ns; /* the disk counts as full until then, on every core */
    _Atomic uint64_t fetched_ns;    /* about when a follower last fetched, on any core */
    bool is_stopping;
    unsigned running; /* cores that have not stopped yet */
    void (*stopped)(void *arg);
    void *stopped_arg;
    unsigned count;
    struct part parts[] COUNTED_BY(count);
};

static struct part *part_of(const struct cluster_home *home)
{
    return &home->replication->parts[core_id(home->core)];
}

static bool is_running(const struct cluster_home *home)
{
    return home->replication && part_of(home)->fetcher;
}

/* --- updates, on a home core ------------------------------------------------------------------ */

/* Its bytes are the changes of the excerpt, and then the ids of the held topics. */
struct update {
    struct cluster_message message;
    struct cluster_standing standing;
    size_t changes_size;
    bool is_all;
};

/* Applies the changes of the metadata and of the replicas: additions, leaders and removals. */
static void replicas_follow(void *arg)
{
    struct cluster_home *home = arg;
    struct part *part = part_of(home);
    const struct cluster_image *image = home->image;
    struct cluster_dirty dirty = {0};
    if (!image)
        return;
    cluster_dirty_add_changes(&dirty, image, part->here_changes);
    part->here_changes = cluster_image_here_changes(image);
    cluster_replicas_update(home->replicas, image, home->standing.may_end, &dirty);
    cluster_throttle_all_update(home->replication->options.throttles, home, &dirty);
    if (part->leaders) {
        cluster_recovery_update(part->recovery, &dirty);
        cluster_leaders_update(part->leaders, image, &dirty);
        cluster_log_dirs_update(part->log_dirs, image, &dirty);
    }
    cluster_fetcher_update(part->fetcher, &dirty);
    cluster_dirty_deinit(&dirty);
}

/* Returns false if out of memory. The home then has no excerpt. */
static bool excerpt_update(struct cluster_home *home, struct slice changes, bool is_all)
{
    struct cluster_image *before = is_all ? home->image : NULL;
    if (is_all)
        home->image = cluster_image_new(reactor_budget(core_reactor(home->core)));
    if (is_all && home->image)
        cluster_image_watch(home->image, home->replication->options.node_id,
                            ++part_of(home)->serial);
    bool is_fine = home->image && cluster_excerpt_apply(home->image, before, changes) == ERR_OK;
    cluster_image_free(before);
    return is_fine;
}

static void update_take(struct cluster_home *home, const struct update *update)
{
    struct slice bytes = slice_or_empty(text_slice(&update->message.bytes));
    struct slice changes = slice_make(bytes.data, update->changes_size);
    bool has_changes = update->is_all || changes.size > 0;
    home->standing = update->standing;
    text_deinit(&home->held);
    text_init(&home->held);
    text_add(&home->held, slice_make(bytes.data + changes.size, bytes.size - changes.size));
    if (home->held.failed || (has_changes && !excerpt_update(home, changes, update->is_all))) {
        cluster_image_free(home->image);
        home->image = NULL;
        part_of(home)->needs_all = true;
    }
    if (!home->image)
        home->standing.lease_until_ns = 0;
    if (update->is_all)
        cluster_fetcher_renew(part_of(home)->fetcher);
    if (has_changes)
        replicas_follow(home);
}

static void update_arrive(struct cluster_home *home, struct cluster_message *take_message)
{
    if (is_running(home))
        update_take(home, CONTAINER_OF(take_message, struct update, message));
    cluster_homes_message_free(take_message);
}

/* --- updates, on core 0 ----------------------------------------------------------------------- */

static struct cluster_joining *joining_of(const struct cluster_replication *replication)
{
    return cluster_replicas_joining(replication->parts[0].home->replicas);
}

static bool has_new_disk(const struct cluster_replication_options *options,
                         const struct cluster_image *image)
{
    struct kafka_register_broker_record broker;
    struct arena arena;
    arena_init(&arena, 0);
    size_t count =
        cluster_image_broker(image, options->node_id, &arena, &broker) ? broker.log_dirs_count : 0;
    bool is_new = count > 0;
    for (size_t i = 0; i < count; i++)
        is_new &= !uuid_equal(&broker.log_dirs[i], &options->directory_id);
    arena_deinit(&arena);
    return is_new;
}

static struct cluster_standing standing_of(const struct cluster_replication_options *options,
                                           const struct cluster_image *image)
{
    return (struct cluster_standing){
        .broker_epoch = cluster_lifecycle_epoch(options->lifecycle),
        .lease_until_ns = cluster_lease_until_ns(cluster_lifecycle_lease(options->lifecycle),
                                                 cluster_observer_fresh_ns(options->observer)),
        .session_ms = cluster_lifecycle_session_ms(options->lifecycle),
        .is_live = cluster_lifecycle_state(options->lifecycle) == CLUSTER_STATE_RUNNING,
        .may_end = cluster_lifecycle_is_in_image(options->lifecycle, image),
        .has_new_disk = has_new_disk(options, image),
    };
}

static bool is_same(const struct cluster_standing *a, const struct cluster_standing *b)
{
    return a->broker_epoch == b->broker_epoch && a->lease_until_ns == b->lease_until_ns &&
           a->is_live == b->is_live && a->may_end == b->may_end;
}

/* Adds a partition to the changes of its home. A deleted topic may have been pinned or not. */
static void partition_route(struct cluster_replication *replication,
                            const struct cluster_image *image, const struct store_log_key *key)
{
    struct slice name;
    unsigned id = cluster_homes_find(replication->options.homes, key);
    bool is_known = cluster_image_topic_name(image, &key->topic, &name);
    if (is_known && cluster_homes_is_pinned(name))
        id = 0;
    cluster_excerpt_add(&replication->parts[id].changes, image, &key->topic,
                        (int32_t)key->partition);
    if (!is_known && id != 0)
        cluster_excerpt_add(&replication->parts[0].changes, image, &key->topic,
                            (int32_t)key->partition);
}

/* Returns false if out of memory. */
static bool changes_write(struct cluster_replication *replication,
                          const struct cluster_image *image, const struct cluster_dirty *dirty)
{
    const struct kafka_partition_record *partition;
    struct cluster_dirty_walk walk;
    for (unsigned i = 0; dirty->is_all && i < replication->count; i++)
        cluster_excerpt_restart(&replication->parts[i].changes, image);
    for (size_t i = 0; !dirty->is_all && i < dirty->count; i++)
        partition_route(replication, image, &dirty->keys[i]);
    cluster_dirty_walk_begin(dirty, image, &walk);
    while ((partition = cluster_dirty_walk_next(&walk))) {
        struct store_log_key key = {partition->topic_id, (uint32_t)partition->partition_id};
        if (dirty->is_all)
            partition_route(replication, image, &key);
        if (partition->leader == replication->options.node_id)
            cluster_joining_link(joining_of(replication), &key.topic, image);
    }
    return !walk.all.has_failed;
}

/* Sends the part's changes, which are empty afterwards. Returns false if out of memory. */
static bool update_send(struct cluster_replication *replication, struct part *part,
                        const struct cluster_standing *standing, bool is_all)
{
    struct cluster_home *here = replication->parts[0].home;
    struct text bytes = part->changes.bytes;
    part->changes = (struct cluster_excerpt_changes){0};
    if (!is_all && bytes.size == 0 && !bytes.failed && is_same(&part->told, standing))
        return true;
    size_t changes_size = bytes.size;
    cluster_joining_held(joining_of(replication), &bytes);
    struct update *update = bytes.failed ? NULL : malloc(sizeof(*update));
    if (!update) {
        text_deinit(&bytes);
        return false;
    }
    *update = (struct update){{.bytes = bytes}, *standing, changes_size, is_all};
    part->told = *standing;
    if (part->home == here)
        update_arrive(here, &update->message);
    else
        cluster_homes_send(here, core_id(part->home->core), &update->message, update_arrive);
    return true;
}

/* A node without an image asks to be fenced, and cannot learn who has taken over its partitions.
 * If memory is short, the response to the next heartbeat repeats the attempt. */
static void leases_withdraw(struct cluster_replication *replication)
{
    for (unsigned i = 0; i < replication->count; i++) {
        struct cluster_standing standing = replication->parts[i].told;
        standing.lease_until_ns = 0;
        (void)update_send(replication, &replication->parts[i], &standing, false);
    }
}

void cluster_replication_update(struct cluster_replication *replication, bool is_all)
{
    if (replication->is_stopping)
        return;
    const struct cluster_image *image = cluster_observer_image(replication->options.observer);
    if (!image) {
        leases_withdraw(replication);
        return;
    }
    struct cluster_standing standing = standing_of(&replication->options, image);
    struct cluster_dirty dirty = {.is_all = is_all};
    dirty.is_all |= standing.has_new_disk != replication->parts[0].told.has_new_disk ||
                    standing.may_end != replication->parts[0].told.may_end;
    for (unsigned i = 0; i < replication->count; i++)
        dirty.is_all |= atomic_exchange(&replication->parts[i].needs_all, false);
    cluster_dirty_add_changes(&dirty, image, replication->here_changes);
    replication->here_changes = cluster_image_here_changes(image);
    bool is_whole = changes_write(replication, image, &dirty);
    for (unsigned i = replication->count; i-- > 0;) {
        struct part *part = &replication->parts[i];
        part->changes.bytes.failed |= !is_whole;
        if (!update_send(replication, part, &standing, dirty.is_all))
            part->needs_all = true;
    }
    cluster_dirty_deinit(&dirty);
}

/* --- requests to the controller --------------------------------------------------------------- */

/* Its bytes are the encoded response. The request's message belongs to core 0 until the return, or
 * until core 0 stops, which it does before any other core. */
struct ask {
    struct cluster_message message;
    struct cluster_client_request request; /* a copy, for the client */
    struct cluster_client_request *original;
    struct cluster_home *origin;
    struct list node; /* in cluster_replication.asks */
    struct diag why;  /* set if there is no response */
};

static void ask_return(struct cluster_home *home, struct cluster_message *take_message)
{
    struct ask *ask = CONTAINER_OF(take_message, struct ask, message);
    const struct kafka_codec *codec = ask->request.response;
    struct arena arena;
    arena_init(&arena, 0);
    void *response = ask->why.text[0] ? NULL : arena_alloc(&arena, codec->size);
    if (response && wire_kafka_codec_decode(codec, text_slice(&take_message->bytes),
                                            codec->version_max, &arena, response) != ERR_OK)
        response = NULL;
    if (is_running(home))
        ask->original->done(ask->original, response,
                            ask->why.text[0] ? ask->why.text : err_text(ERR_NO_MEMORY));
    arena_deinit(&arena);
    cluster_homes_message_free(take_message);
}

static void ask_done(struct cluster_client_request *request, const void *response, const char *why)
{
    struct ask *ask = CONTAINER_OF(request, struct ask, request);
    struct wire_writer w;
    wire_writer_init_growing(&w);
    if (response) {
        request->response->encode(response, request->response->version_max, &w);
        text_add(&ask->message.bytes, wire_writer_output(&w));
    }
    if (!response || w.error != ERR_OK || ask->message.bytes.failed)
        diag_set(&ask->why, "no response: %s", response ? err_text(ERR_NO_MEMORY) : why);
    wire_writer_deinit(&w);
    list_remove(&ask->node);
    cluster_homes_send(cluster_homes_at(ask->message.homes, 0), core_id(ask->origin->core),
                       &ask->message, ask_return);
}

static void ask_serve(struct cluster_home *home, struct cluster_message *take_message)
{
    struct ask *ask = CONTAINER_OF(take_message, struct ask, message);
    if (!is_running(home)) {
        cluster_homes_message_free(take_message);
        return;
    }
    list_push_back(&home->replication->asks, &ask->node);
    cluster_client_send_urgent(home->replication->options.client, &ask->request);
}

bool cluster_replication_ask(struct cluster_home *home, struct cluster_client_request *request)
{
    struct ask *ask = malloc(sizeof(*ask));
    if (!ask)
        return false;
    *ask = (struct ask){.request = *request, .original = request, .origin = home};
    ask->request.done = ask_done;
    cluster_homes_send(home, 0, &ask->message, ask_serve);
    return true;
}

/* --- a node that is cut off ------------------------------------------------------------------- */

void cluster_replication_fetched(const struct cluster_home *home)
{
    uint64_t now_ns = core_now_ns(home->core);
    if (is_running(home) && home->replication->fetched_ns + FETCHED_MS * NS_PER_MS < now_ns)
        home->replication->fetched_ns = now_ns;
}

bool cluster_replication_is_deserted(const struct cluster_home *home)
{
    uint64_t now_ns = core_now_ns(home->core);
    return is_running(home) && home->standing.is_live && now_ns >= home->standing.lease_until_ns &&
           now_ns > home->replication->fetched_ns + home->standing.session_ms * NS_PER_MS;
}

/* --- disks ------------------------------------------------------------------------------------ */

static void offline_arrive(struct cluster_home *home, struct cluster_message *take_message)
{
    if (is_running(home))
        home->replication->options.on_offline(home->replication->options.arg);
    cluster_homes_message_free(take_message);
}

/* Without memory, the leaders' next check reports it again. */
void cluster_replication_offline(struct cluster_home *home)
{
    struct cluster_message *message = calloc(1, sizeof(*message));
    if (message)
        cluster_homes_send(home, 0, message, offline_arrive);
}

bool cluster_replication_is_disk_full(const struct cluster_home *home)
{
    struct cluster_replication *replication = home->replication;
    uint64_t now_ns = core_now_ns(home->core);
    if (cluster_replicas_lack_space(home->replicas))
        replication->full_until_ns = now_ns + SPACE_NS;
    return replication->options.leaders && now_ns < replication->full_until_ns;
}

/* --- starting and stopping -------------------------------------------------------------------- */

static void part_close(struct part *part)
{
    struct cluster_home *home = part->home;
    cluster_replicas_watch(home->replicas, NULL, NULL);
    cluster_load_stop(&part->sampler, home->core);
    cluster_repairs_free(part->repairs);
    cluster_fetcher_free(part->fetcher);
    cluster_log_dirs_free(part->log_dirs);
    cluster_recovery_free(part->recovery);
    cluster_leaders_free(part->leaders);
    cluster_image_free(home->image);
    text_deinit(&home->held);
    text_init(&home->held);
    home->image = NULL;
    part->repairs = NULL;
    part->fetcher = NULL;
    part->log_dirs = NULL;
    part->recovery = NULL;
    part->leaders = NULL;
}

static void stop_return(struct core *core, struct core_message *message)
{
    struct cluster_replication *replication =
        CONTAINER_OF(message, struct part, stop)->home->replication;
    if (--replication->running == 0)
        replication->stopped(replication->stopped_arg);
}

static void marks_saved(void *arg, enum err err)
{
    struct part *part = arg;
    part->stop.run = stop_return;
    core_send(part->home->core, 0, &part->stop);
}

static void stop_serve(struct core *core, struct core_message *message)
{
    struct part *part = CONTAINER_OF(message, struct part, stop);
    if (part->leaders)
        cluster_leaders_end(part->leaders);
    part_close(part);
    if (!cluster_marks_flush(cluster_replicas_marks(part->home->replicas), marks_saved, part))
        marks_saved(part, ERR_OK);
}

void cluster_replication_stop(struct cluster_replication *replication, void (*done)(void *arg),
                              void *arg)
{
    struct core *core = replication->parts[0].home->core;
    replication->is_stopping = true;
    replication->running = replication->count;
    replication->stopped = done;
    replication->stopped_arg = arg;
    stop_serve(core, &replication->parts[0].stop);
    for (unsigned i = 1; i < replication->count; i++) {
        replication->parts[i].stop.run = stop_serve;
        core_send(core, i, &replication->parts[i].stop);
    }
}

/* Returns false if out of memory. */
static bool part_open(struct part *part, const struct cluster_replication_options *options)
{
    struct cluster_home *home = part->home;
    struct cluster_fetcher_options fetcher = {home, options->between, options->node_id};
    part->fetcher = cluster_fetcher_new(&fetcher);
    struct cluster_repairs_options repairs = {home, part->fetcher, options->node_id,
                                              options->leaders != NULL};
    part->repairs = cluster_repairs_new(&repairs);
    cluster_load_start(&part->sampler, home->core, home->replicas);
    cluster_replicas_configure(home->replicas, options->log_config);
    cluster_replicas_watch(home->replicas, replicas_follow, home);
    if (options->leaders) {
        struct cluster_leaders_options leaders = {
            .home = home,
            .node_id = options->node_id,
            .lag_ms = options->lag_ms,
            .stall_ms = options->stall_ms,
            .in_sync_min = options->in_sync_min,
            .ops = options->leaders,
        };
        struct cluster_log_dirs_options log_dirs = {home, options->node_id, options->directory_id,
                                                    options->in_sync_min};
        struct cluster_recovery_options recovery = {home, options->between, options->node_id};
        part->recovery = cluster_recovery_new(&recovery);
        part->leaders = cluster_leaders_new(&leaders);
        part->log_dirs = cluster_log_dirs_new(&log_dirs);
    }
    return part->fetcher && part->repairs &&
           (!options->leaders || (part->leaders && part->log_dirs && part->recovery));
}

struct cluster_replication *
cluster_replication_new(const struct cluster_replication_options *options)
{
    unsigned count = reactor_core_count(core_reactor(cluster_homes_at(options->homes, 0)->core));
    struct cluster_replication *replication =
        calloc(1, sizeof(*replication) + count * sizeof(*replication->parts));
    bool is_fine = true;
    if (!replication)
        return NULL;
    replication->options = *options;
    replication->count = count;
    list_init(&replication->asks);
    for (unsigned i = 0; i < count; i++) {
        struct part *part = &replication->parts[i];
        part->home = cluster_homes_at(options->homes, i);
        part->home->replication = replication;
        part->home->node_id = options->node_id;
        part->home->data_dir = options->data_dir;
        part->needs_all = true;
        is_fine &= part_open(part, options);
    }
    if (is_fine)
        return replication;
    cluster_replication_free(replication);
    return NULL;
}

void cluster_replication_free(struct cluster_replication *replication)
{
    struct list *node;
    if (!replication)
        return;
    for (unsigned i = 0; i < replication->count; i++) {
        part_close(&replication->parts[i]);
        replication->parts[i].home->replication = NULL;
    }
    while ((node = list_pop_front(&replication->asks)))
        cluster_homes_message_free(&LIST_ENTRY(node, struct ask, node)->message);
    free(replication);
}
