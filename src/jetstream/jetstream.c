// Starts and stops JetStream, and tracks which topics are streams.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/jetstream.h"

#include <stdlib.h>

#include "broker/cluster.h"
#include "jetstream/address/address.h"
#include "jetstream/address/frame.h"
#include "jetstream/api.h"
#include "jetstream/checkpoint/checkpoint.h"
#include "jetstream/delivery/acks.h"
#include "jetstream/delivery/dispatcher.h"
#include "jetstream/feed/feed.h"
#include "jetstream/gateway/gateway.h"
#include "jetstream/guests.h"
#include "jetstream/join.h"
#include "jetstream/lifecycle/accounts.h"
#include "jetstream/lifecycle/lifecycle.h"
#include "jetstream/local/local_store.h"
#include "jetstream/local/state_topic.h"
#include "jetstream/meta/home.h"
#include "jetstream/meta/meta.h"
#include "jetstream/node/ask.h"
#include "jetstream/region_mode.h"
#include "jetstream/replica/replica.h"
#include "jetstream/restore.h"
#include "jetstream/restore_mark.h"
#include "jetstream/snapshot.h"
#include "jetstream/source/source_position.h"
#include "jetstream/spread/spread.h"
#include "jetstream/state.h"
#include "jetstream/stream/account.h"
#include "jetstream/stream/drain.h"
#include "jetstream/stream/read.h"
#include "jetstream/stream/state_store.h"
#include "jetstream/stream/stream.h"
#include "jetstream/stream/window.h"
#include "jetstream/survey.h"
#include "jetstream/topic_limits.h"
#include "lib/base/point.h"
#include "lib/bus/peers.h"
#include "lib/bus/refusal.h"
#include "lib/os/zones.h"

#define LOAD_RETRY_NS UINT64_C(1000000000)

/* Returns the stream that is stored in this topic, or NULL. */
static struct jetstream_stream *stream_of(struct jetstream *js, const struct broker_topic *topic)
{
    struct jetstream_stream *stream = NULL;
    struct text name;
    text_init(&name);
    const struct jetstream_account *account = jetstream_account_of_topic(js, topic->name, &name);
    if (account && !name.failed)
        stream = jetstream_stream_find(account, text_slice(&name));
    text_deinit(&name);
    return stream;
}

static void topic_changed(struct broker_topic_listener *listener, const struct broker_topic *before,
                          const struct broker_topic *after)
{
    struct jetstream *js = &CONTAINER_OF(listener, struct jetstream_main, topics)->instance.js;
    struct jetstream_stream *stream =
        before && before->stream_config ? stream_of(js, before) : NULL;
    if (stream && after) {
        jetstream_local_store_changed(stream, after);
    } else if (stream) {
        if (js->spread)
            jetstream_spread_remove(stream);
        stream->is_deleted = true;
        jetstream_lifecycle_close(stream);
    } else if (after && after->stream_config) {
        jetstream_local_store_start(js, after);
        if ((stream = stream_of(js, after)))
            stream->is_new = true;
    }
}

/* --- startup ---------------------------------------------------------------------------------- */

static void begin_end(struct jetstream *js)
{
    if (--jetstream_state_main(js)->begin_left > 0)
        return;
    js->is_ready = true;
    jetstream_lifecycle_load_next(js);
    core_task_post(js->core, &js->request_task);
}

struct deletion {
    struct broker_topic_delete delete;
    struct jetstream *js;
};

static void topic_deleted(struct broker_call *call)
{
    struct deletion *deletion = CONTAINER_OF(call, struct deletion, delete.call);
    struct jetstream *js = deletion->js;
    free(deletion);
    begin_end(js);
}

static void delete_topic(struct jetstream *js, const struct broker_topic *topic)
{
    struct deletion *deletion = calloc(1, sizeof(*deletion));
    if (!deletion)
        return;
    deletion->js = js;
    deletion->delete.call.done = topic_deleted;
    deletion->delete.id = topic->id;
    jetstream_state_main(js)->begin_left++;
    broker_topic_delete(js->core, &deletion->delete);
}

/* Deletes the previous run's memory streams and unfinished restores. */
static void delete_leftovers(struct jetstream *js)
{
    struct jetstream_account *account = jetstream_account_after(js, NULL);
    for (; account; account = jetstream_account_after(js, account)) {
        struct jetstream_stream *stream = jetstream_stream_after(account, SLICE_NULL);
        for (; stream; stream = jetstream_stream_after(account, stream->name))
            if (stream->config->storage == JETSTREAM_STORAGE_MEMORY ||
                jetstream_restore_mark_review(stream))
                delete_topic(js, stream->topic);
    }
}

/* Deletes the topic that earlier releases used instead of checkpoints. */
static void delete_legacy_topic(struct jetstream *js)
{
    struct slice name = SLICE_LITERAL(JETSTREAM_CHECKPOINT_LEGACY_TOPIC);
    const struct broker_topic *topic = broker_topic_find(js->core, BROKER_SCOPE_LOCAL, name);
    if (topic)
        delete_topic(js, topic);
}

static void begin(struct core *core, struct core_task *task)
{
    struct jetstream *js = &CONTAINER_OF(task, struct jetstream_main, begin_task)->instance.js;
    jetstream_state_main(js)->begin_left = 1;
    delete_legacy_topic(js);
    jetstream_state_topic_load(js);
}

static void load_again(struct core *core, struct core_timer *timer)
{
    struct jetstream *js = &CONTAINER_OF(timer, struct jetstream_main, load_timer)->instance.js;
    if (!js->is_draining)
        jetstream_state_topic_load(js);
}

static void state_loaded(struct jetstream *js, enum err err)
{
    struct jetstream_main *own = jetstream_state_main(js);
    struct core *core = js->core;
    if (err && err != ERR_NOT_FOUND && err != ERR_CORRUPT) {
        SOMETIMES("jetstream: a start waits for its stored state", err == ERR_IO);
        own->load_err = err;
        core_timer_set(core, &own->load_timer, core_now_ns(core) + LOAD_RETRY_NS);
        return;
    }
    own->load_err = ERR_OK;
    if (err == ERR_CORRUPT) { /* ERR_NOT_FOUND: the topic does not exist yet */
        log_error(core_logger(core), "jetstream",
                  "cannot read the stored state of consumers; starting without it error=%s",
                  err_text(err));
        /* The extent of the damage is unknown, so a random fingerprint voids every earlier
         * confirmation. */
        js->damage = core_random(core) | 1;
    }
    js->damage ^= js->options.journal_loss; /* the journal may have lost a consumer's record */
    delete_leftovers(js);
    begin_end(js);
}

static const struct jetstream_stream_config *cluster_config(const struct jetstream_account *account,
                                                            struct slice name)
{
    /* The directory is closed before the local streams. */
    const struct jetstream_directory *directory = account->js->front->directory;
    const struct jetstream_directory_stream *stream =
        directory ? jetstream_directory_find(directory, account->name, name) : NULL;
    return stream ? stream->entry->config : NULL;
}

static bool ack_forward(const struct jetstream_account *account, bool is_flow,
                        struct bus_message *message)
{
    enum jetstream_frame_kind kind = is_flow ? JETSTREAM_FRAME_FLOW : JETSTREAM_FRAME_ACK;
    return jetstream_distant_forward(account, jetstream_frame_names(kind, message->subject).stream,
                                     message);
}

static const struct jetstream_upcall_ops upcalls = {
    .api_receive = jetstream_api_receive,
    .api_enqueue = jetstream_api_enqueue,
    .account_enable = jetstream_subscribe_enable,
    .api_refuse = jetstream_api_refuse,
    .api_lend = jetstream_guests_lend,
    .restore_attach = jetstream_restore_attach,
    .restore_first_offset = jetstream_restore_first_offset,
    .restore_detach = jetstream_restore_detach,
    .restore_ready = jetstream_restore_ready,
    .cluster_config = cluster_config,
    .ack_forward = ack_forward,
    .cluster_write = jetstream_home_write_cluster,
    .state_loaded = state_loaded,
};

static void instance_init(struct jetstream_instance *instance,
                          const struct jetstream_options *options, struct core *core)
{
    struct jetstream *js = &instance->js;
    js->options = *options;
    js->upcalls = &upcalls;
    js->counted = js;
    js->core = core;
    js->bus = options->bus;
    js->budget = reactor_budget(options->reactor);
    list_init(&instance->restores);
    list_init(&instance->snapshots);
    list_init(&js->accounts);
    list_init(&js->requests);
    list_init(&js->unanswered);
    list_init(&js->orphans);
    list_init(&js->externals);
    list_init(&js->unread);
    text_init(&js->scratch);
    map_init(&js->zones, core_random(core));
    jetstream_ack_subject_init(&js->ack_subject);
    build_init(&js->build, 0);
    core_task_init(&js->request_task, jetstream_api_run);
    core_task_init(&js->account_task, NULL);
    jetstream_state_topic_open(js);
}

static void instance_deinit(struct jetstream *js)
{
    struct list *node;
    jetstream_snapshot_close(js);
    jetstream_replica_close(js);
    js->bus->accounts_changed = NULL;
    js->bus->receiver = NULL;
    jetstream_accounts_close(js);
    while ((node = list_first(&js->requests)))
        jetstream_api_drop(LIST_ENTRY(node, struct jetstream_request, node));
    jetstream_read_close(js);
    jetstream_state_topic_close(js);
    os_zones_deinit(&js->zones);
    core_task_cancel(&js->request_task);
    text_deinit(&js->scratch);
    jetstream_ack_subject_deinit(&js->ack_subject);
    build_deinit(&js->build);
}

static void accounts_changed(void *arg)
{
    jetstream_account_changed(arg);
}

static enum err accounts_open(struct jetstream *js, void (*changed)(void *arg))
{
    js->bus->arg = js;
    js->bus->accounts_changed = changed;
    return jetstream_accounts_open(js);
}

/* Adds the instance of the next core to the node. Returns NULL if out of memory. */
static struct jetstream *home_new(struct jetstream *js, enum jetstream_role role, struct bus *bus)
{
    struct jetstream_options options = js->options;
    struct jetstream_instance *home = calloc(1, sizeof(*home));
    if (!home || !jetstream_window_share(&home->js, js)) {
        free(home);
        return NULL;
    }
    options.bus = bus;
    instance_init(home, &options, reactor_core(options.reactor, jetstream_node_home_count(js)));
    home->js.role = role;
    home->js.distant = jetstream_gateway_table(js->gateway, core_id(home->js.core));
    home->js.is_ready = true;
    jetstream_node_add_home(js, &home->js);
    return &home->js;
}

/* --- shutdown --------------------------------------------------------------------------------- */

static void all_handed_over(struct jetstream *js)
{
    const struct jetstream_instance *instance = jetstream_state_instance(js);
    instance->handed_over(instance->handed_over_arg);
}

static void dismiss_pulls(struct jetstream *js)
{
    struct jetstream_account *account = jetstream_account_after(js, NULL);
    for (; account; account = jetstream_account_after(js, account)) {
        struct jetstream_stream *stream = jetstream_stream_after(account, SLICE_NULL);
        for (; stream; stream = jetstream_stream_after(account, stream->name))
            jetstream_dispatcher_dismiss(stream, "409 Server Shutdown");
    }
    js->bus->ops->flush(js->bus); /* before the connections are closed */
}

static void all_is_stored(struct jetstream *js)
{
    const struct jetstream_instance *instance = jetstream_state_instance(js);
    instance->drained(instance->drained_arg);
}

static void positions_are_stored(struct jetstream *js)
{
    jetstream_checkpoint_save(js, all_is_stored);
}

static void consumers_are_stored(struct jetstream *js)
{
    jetstream_source_position_store_all(js, positions_are_stored);
}

static void streams_drain(struct jetstream *js, void (*store)(struct jetstream *js))
{
    js->holds_released = consumers_are_stored;
    jetstream_drain_hold(js); /* until all writes are started */
    store(js);
    jetstream_drain_release(js);
}

static void local_streams_drain(struct jetstream *js)
{
    streams_drain(js, jetstream_state_topic_drain);
}

static void drain_begin(struct jetstream *js, void (*done)(void *arg), void *arg)
{
    struct jetstream_instance *instance = jetstream_state_instance(js);
    js->is_draining = true;
    instance->drained = done;
    instance->drained_arg = arg;
}

static void instances_close(struct jetstream *js)
{
    for (unsigned i = 0; i < jetstream_node_home_count(js); i++) {
        struct jetstream *home = jetstream_node_home_at(js, i);
        if (home == js)
            continue;
        instance_deinit(home);
        free(jetstream_state_instance(home));
    }
    list_remove(&jetstream_state_main(js)->topics.node);
    jetstream_join_close(js);
    instance_deinit(js);
}

/* --- a single server -------------------------------------------------------------------------- */

/* A stream that follows its clients moves only to a core that has had one. */
static enum err single_open(struct jetstream *js)
{
    unsigned count = reactor_core_count(js->options.reactor);
    struct bus *(*of_core)(struct bus * bus, unsigned core) =
        js->options.spreads_at_once ? js->bus->ops->of_core : js->bus->ops->of_core_lazily;
    jetstream_node_add_home(js, js);
    for (unsigned i = 1; i < count; i++) {
        struct jetstream *guests = home_new(js, JETSTREAM_ROLE_GUESTS, of_core(js->bus, i));
        if (!guests)
            return ERR_NO_MEMORY;
        guests->counted = js;
    }
    enum err err = count > 1 ? jetstream_spread_open(js) : ERR_OK;
    for (unsigned i = 0; !err && i < count; i++)
        err = accounts_open(jetstream_node_home_at(js, i), accounts_changed);
    return err;
}

static enum err single_start(struct jetstream *js)
{
    if (js->spread)
        jetstream_spread_start(js);
    return ERR_OK;
}

/* The shutdown does not wait for the later notice, which could reach a closed connection. */
static void guests_hand_over(struct jetstream *js, void (*done)(void *arg), void *arg)
{
    dismiss_pulls(js);
    done(arg);
}

static void single_hand_over(struct jetstream *js)
{
    if (jetstream_spread_has_guests(js))
        jetstream_node_each(js, guests_hand_over, all_handed_over);
    else
        all_handed_over(js);
}

static void guests_drain(struct jetstream *js, void (*done)(void *arg), void *arg)
{
    drain_begin(js, done, arg);
    local_streams_drain(js);
}

/* The other cores write their records through core 0, so they come first. */
static void moves_have_ended(struct jetstream *js)
{
    jetstream_node_each(js, guests_drain, local_streams_drain);
}

static void single_drain(struct jetstream *js)
{
    if (js->spread)
        jetstream_spread_drain(js, moves_have_ended);
    else
        local_streams_drain(js);
}

static void single_close(struct jetstream *js)
{
    if (js->spread)
        jetstream_spread_close(js);
    instances_close(js);
}

static const struct jetstream_mode_ops single_ops = {
    .open = single_open,
    .start = single_start,
    .hand_over = single_hand_over,
    .drain = single_drain,
    .close = single_close,
    .region = &jetstream_region_mode_single,
};

/* --- a node of a cluster ---------------------------------------------------------------------- */

/* The front shares the bus of core 0 with a home. */
static void front_accounts_changed(void *arg)
{
    jetstream_account_changed(arg);
    jetstream_account_changed(jetstream_node_home_at(arg, 0));
}

static void refusal_take(struct jetstream *js, const struct bus_message *message)
{
    struct slice name = jetstream_frame_names(JETSTREAM_FRAME_ACK, message->subject).stream;
    const struct jetstream_account *account = jetstream_accounts_numbered(js, message->account);
    if (account && name.data)
        jetstream_acks_receive_refusal(jetstream_stream_find(account, name), message);
}

/* Another core of this node has refused a delivery of the home or, on core 0, of the front. */
static bool refusal_arrives(struct bus_service *service, struct bus_message *message)
{
    struct jetstream *home = &CONTAINER_OF(service, struct jetstream_instance, refusals)->js;
    CHECK(message->pass_tag == BUS_REFUSAL_TAG);
    refusal_take(home, message);
    if (core_id(home->core) == 0)
        refusal_take(jetstream_node_main(home), message);
    return true;
}

static enum err home_open(struct jetstream *js, unsigned core)
{
    struct jetstream *home =
        home_new(js, JETSTREAM_ROLE_HOME, js->bus->ops->of_core(js->bus, core));
    if (!home)
        return ERR_NO_MEMORY;
    home->bus->receiver = &jetstream_state_instance(home)->refusals;
    home->bus->receiver->receive = refusal_arrives;
    enum err err = accounts_open(home, accounts_changed);
    return err ? err : jetstream_replica_open(home);
}

static enum err front_open(struct jetstream *js)
{
    enum err err = ERR_OK;
    jetstream_node_open_front(js);
    for (unsigned i = 0; !err && i < reactor_core_count(js->options.reactor); i++)
        err = home_open(js, i);
    if (!err)
        err = jetstream_meta_open(js);
    if (!err)
        err = jetstream_feed_open(js);
    if (!err)
        err = accounts_open(js, front_accounts_changed);
    if (err)
        return err;
    jetstream_restore_cluster_open(js);
    jetstream_survey_open(js);
    jetstream_topic_limits_open(js);
    return ERR_OK;
}

/* After an error, the next leader continues from an earlier cut, as after a crash. */
static void stream_handed_over(void *arg, enum err err)
{
    struct jetstream_instance *home = arg;
    if (--home->hand_overs_left == 0)
        all_handed_over(&home->js);
}

static void home_hand_over(struct jetstream *js, void (*done)(void *arg), void *arg)
{
    struct jetstream_instance *home = jetstream_state_instance(js);
    home->handed_over = done;
    home->handed_over_arg = arg;
    home->hand_overs_left = 1;
    struct jetstream_account *account = jetstream_account_after(js, NULL);
    for (; account; account = jetstream_account_after(js, account)) {
        struct jetstream_stream *stream = jetstream_stream_after(account, SLICE_NULL);
        for (; stream; stream = jetstream_stream_after(account, stream->name)) {
            home->hand_overs_left++;
            jetstream_replica_hand_over(js, &stream->topic->id, stream_handed_over, home);
        }
    }
    stream_handed_over(home, ERR_OK);
}

static void front_hand_over(struct jetstream *js)
{
    jetstream_node_each(js, home_hand_over, all_handed_over);
}

static void home_drain(struct jetstream *js, void (*done)(void *arg), void *arg)
{
    drain_begin(js, done, arg);
    streams_drain(js, jetstream_replica_drain);
}

static void homes_drain(struct jetstream *js)
{
    jetstream_node_drain(js, home_drain, local_streams_drain);
}

static void front_drain(struct jetstream *js)
{
    jetstream_address_drain(js, homes_drain);
    jetstream_meta_stop(js->front->meta);
}

/* The local streams can ask questions until they are closed. */
static void front_close(struct jetstream *js)
{
    jetstream_address_close(js);
    jetstream_feed_close(js);
    jetstream_meta_close(js->front->meta);
    instances_close(js);
    jetstream_node_close_front(js);
}

static const struct jetstream_mode_ops front_ops = {
    .open = front_open,
    .start = jetstream_address_open,
    .hand_over = front_hand_over,
    .drain = front_drain,
    .close = front_close,
    .region = &jetstream_region_mode_cluster,
};

/* --- the interface ---------------------------------------------------------------------------- */

enum err jetstream_open(const struct jetstream_options *options, struct jetstream **out)
{
    struct core *core = reactor_core(options->reactor, 0);
    struct jetstream_main *own = calloc(1, sizeof(*own));
    if (!own)
        return ERR_NO_MEMORY;
    struct jetstream *js = &own->instance.js;
    instance_init(&own->instance, options, core);
    if (jetstream_node_open(js) != ERR_OK) {
        instance_deinit(js);
        free(own);
        return ERR_NO_MEMORY;
    }
    own->mode = js->bus->peers && broker_cluster_is_on(core) ? &front_ops : &single_ops;
    list_init(&own->joins);
    list_init(&own->changes);
    list_init(&own->topics.node);
    core_task_init(&own->begin_task, begin);
    core_timer_init(&own->load_timer, load_again);
    own->topics.changed = topic_changed;
    broker_topic_listen(core, &own->topics);
    own->guard.check_size = jetstream_topic_limits_check_local;
    broker_stream_config_guard_set(core, &own->guard);
    enum err err = jetstream_gateway_open(js, own->mode->region);
    err = err ? err : own->mode->open(js);
    const struct broker_topic *topic = broker_topic_after(core, BROKER_SCOPE_LOCAL, SLICE_NULL);
    for (; topic && !err; topic = broker_topic_after(core, BROKER_SCOPE_LOCAL, topic->name))
        if (topic->stream_config)
            jetstream_local_store_start(js, topic);
    if (!err)
        err = own->mode->start(js);
    if (err) {
        jetstream_close(js);
        return err;
    }
    jetstream_checkpoint_open(js);
    jetstream_gateway_start(js->gateway);
    core_task_post(core, &own->begin_task);
    *out = js;
    return ERR_OK;
}

void jetstream_hand_over(struct jetstream *js, void (*done)(void *arg), void *arg)
{
    struct jetstream_main *own = jetstream_state_main(js);
    own->instance.handed_over = done;
    own->instance.handed_over_arg = arg;
    own->mode->hand_over(js);
}

void jetstream_notify_shutdown(struct jetstream *js)
{
    jetstream_node_notify(js, dismiss_pulls);
}

void jetstream_drain(struct jetstream *js, void (*done)(void *arg), void *arg)
{
    drain_begin(js, done, arg);
    jetstream_gateway_stop(js->gateway);
    jetstream_state_main(js)->mode->drain(js);
}

void jetstream_close(struct jetstream *js)
{
    struct jetstream_main *own = jetstream_state_main(js);
    broker_stream_config_guard_set(js->core, NULL);
    jetstream_gateway_close(js->gateway);
    own->mode->close(js);
    jetstream_node_close(js);
    core_task_cancel(&own->begin_task);
    core_timer_cancel(js->core, &own->load_timer);
    free(own);
}
