// Keeps the definitions of cluster streams, and moves their replicas from one role to the next.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/replica/replica.h"

#include <stdlib.h>

#include "broker/cluster.h"
#include "jetstream/copy/source_batch.h"
#include "jetstream/delivery/dispatcher.h"
#include "jetstream/delivery/dispatcher_record.h"
#include "jetstream/lifecycle/lifecycle.h"
#include "jetstream/lifecycle/reopen.h"
#include "jetstream/publish/publish.h"
#include "jetstream/replica/barrier.h"
#include "jetstream/replica/cut_writer.h"
#include "jetstream/replica/follow.h"
#include "jetstream/replica/replica_state.h"
#include "jetstream/retention/limits.h"
#include "jetstream/retention/retention_scan.h"
#include "jetstream/stream/account.h"
#include "jetstream/stream/state_store.h"
#include "jetstream/stream/stream.h"
#include "lib/base/point.h"
#include "lib/base/units.h"

#define QUIET_NS UINT64_C(5000000)   /* between checks whether a closed stream still writes */
#define RETRY_NS UINT64_C(100000000) /* without memory, or while the name is taken */
/* A follower that is behind may lack messages which only a later cut removes. */
#define DIFFERS_NS UINT64_C(5000000000)

/* The steps that have been tried, in this order, on a replica that differs from its cuts. */
enum repair { REPAIR_NONE, REPAIR_INDEX, REPAIR_COPY, REPAIR_FAILED };

struct jetstream_replicas {
    struct jetstream *js;
    struct broker_stream_listener terms;
    struct broker_topic_listener topics;
    struct map slots;      /* by topic id */
    struct list listeners; /* struct jetstream_replica_listener */
    bool is_loaded;        /* jetstream_replica_loaded() has been called */
    uint64_t started_ns;
};

/* The part of a replica that outlives its streams. */
struct jetstream_slot {
    struct uuid topic_id;
    struct jetstream_replicas *replicas;
    struct broker_stream *term;
    struct jetstream_stream *stream;
    struct jetstream_stream *closed; /* a reference, until its writes have ended */
    struct core_timer timer;
    uint64_t version; /* of the definition; 0 if there is none */
    struct text config;
    int64_t created_ns;
    uint64_t restore_seq;
    bool is_new;
    bool is_deleted;
    bool wants_rebuild; /* the next stream ignores the checkpoint */
    enum repair repair;
    uint64_t opened_version; /* reported in this term */
    uint64_t found_version;
};

#define NOTIFY(slot, event, ...)                                                                   \
    list_for_each_safe (node, following, &(slot)->replicas->listeners) {                           \
        struct jetstream_replica_listener *listener =                                              \
            LIST_ENTRY(node, struct jetstream_replica_listener, node);                             \
        if (listener->event)                                                                       \
            listener->event(listener, __VA_ARGS__);                                                \
    }

static void report(const struct jetstream_stream *stream, const char *text)
{
    log_error(core_logger(stream->js->core), "jetstream", "%s account=%.*s stream=%.*s", text,
              (int)stream->account->name.size, (const char *)stream->account->name.data,
              (int)stream->name.size, (const char *)stream->name.data);
}

/* --- streams ---------------------------------------------------------------------------------- */

static void slot_later(struct jetstream_slot *slot, uint64_t delay_ns)
{
    struct core *core = slot->replicas->js->core;
    core_timer_set(core, &slot->timer, core_now_ns(core) + delay_ns);
}

void jetstream_replica_closed(struct jetstream_stream *stream)
{
    struct jetstream_slot *slot = stream->replica->slot;
    stream->replica->slot = NULL;
    stream->replica->term = NULL;
    jetstream_follow_stop(stream);
    jetstream_cut_writer_stop(stream);
    jetstream_barrier_stop(stream);
    jetstream_publish_decline_all(stream);
    jetstream_state_store_forget(stream);
    slot->stream = NULL;
    slot->closed = jetstream_stream_ref(stream);
    slot->opened_version = 0;
    slot_later(slot, 0);
}

/* Nothing in a leader's memory is reused, because the next leader may truncate what it reflects. */
static void stream_close(struct jetstream_slot *slot, bool is_removed)
{
    struct jetstream_stream *stream = slot->stream;
    struct jetstream_dispatcher *dispatcher;
    if (!stream)
        return;
    bool was_leading = stream->is_listed;
    stream->is_deleted = is_removed;
    while (!slot->is_deleted && (dispatcher = jetstream_dispatcher_after(stream, SLICE_NULL)))
        jetstream_dispatcher_close(dispatcher, "409 Leadership Change");
    jetstream_lifecycle_close(stream);
    if (was_leading)
        NOTIFY(slot, stopped, &slot->topic_id)
}

void jetstream_replica_restart(struct jetstream_stream *stream)
{
    stream_close(stream->replica->slot, false);
}

/* Returns a configuration with only the name, which serves until the first cut is read. */
static struct jetstream_stream_config *config_named(const struct text *name)
{
    struct text json;
    text_init(&json);
    text_add_text(&json, "{\"name\":");
    json_quote(&json, text_slice(name), JSON_GO);
    text_add_text(&json, "}");
    struct jetstream_stream_config *config =
        name->failed || json.failed ? NULL : jetstream_stream_config_restore(text_slice(&json));
    text_deinit(&json);
    return config;
}

static struct jetstream_stream *stream_new(struct jetstream_slot *slot)
{
    struct jetstream *js = slot->replicas->js;
    const struct broker_topic *topic =
        broker_topic_find_id(js->core, BROKER_SCOPE_CLUSTER, &slot->topic_id);
    struct text name;
    text_init(&name);
    struct jetstream_account *account =
        topic ? jetstream_account_of_topic(js, topic->name, &name) : NULL;
    struct jetstream_replica *replica = account ? calloc(1, sizeof(*replica)) : NULL;
    struct jetstream_stream *stream =
        replica ? jetstream_lifecycle_new(account, topic, config_named(&name),
                                          &jetstream_replica_store_ops)
                : NULL;
    text_deinit(&name);
    if (!stream) {
        free(replica);
        return NULL;
    }
    stream->replica = replica;
    replica->stream = stream;
    replica->slot = slot;
    replica->term = slot->term;
    replica->is_following = true;
    (void)stream->store->bind(stream);
    jetstream_follow_init(stream);
    jetstream_cut_writer_init(stream);
    jetstream_barrier_init(stream);
    return stream;
}

/* Returns false if out of memory. */
static bool stream_start(struct jetstream_slot *slot)
{
    struct jetstream_stream *stream = slot->stream = stream_new(slot);
    if (!stream)
        return false;
    struct broker_stream_position log = broker_stream_position(slot->term, BROKER_STREAM_MESSAGES);
    bool ignores_checkpoint = slot->wants_rebuild;
    slot->wants_rebuild = false;
    stream->stage = JETSTREAM_STAGE_LOADING;
    stream->hook_set.start = log.start;
    stream->hook_set.next = log.end;
    if (slot->closed)
        jetstream_reopen_inherit(stream, slot->closed);
    jetstream_lifecycle_load_index(stream, ignores_checkpoint);
    return true;
}

/* --- slots ------------------------------------------------------------------------------------ */

static struct jetstream_slot *slot_find(const struct jetstream *js, const struct uuid *topic_id)
{
    return js->home.replicas
               ? map_get(&js->home.replicas->slots, slice_make(topic_id, sizeof(*topic_id)))
               : NULL;
}

static void slot_free(struct jetstream_slot *slot)
{
    core_timer_cancel(slot->replicas->js->core, &slot->timer);
    if (slot->closed)
        jetstream_stream_unref(slot->closed);
    (void)map_remove(&slot->replicas->slots, slice_make(&slot->topic_id, sizeof(slot->topic_id)));
    text_deinit(&slot->config);
    free(slot);
}

/* Starts the next stream once the previous one has released the logs and the checkpoint. */
static void slot_run(struct core *core, struct core_timer *timer)
{
    struct jetstream_slot *slot = CONTAINER_OF(timer, struct jetstream_slot, timer);
    struct jetstream_stream *closed = slot->closed;
    if (closed && (closed->checkpoint || closed->appends_in_flight > 0 ||
                   closed->limits->deletes.flushes > 0)) {
        slot_later(slot, QUIET_NS);
        return;
    }
    bool is_wanted = slot->term && !slot->is_deleted && !slot->replicas->js->is_draining;
    if (is_wanted && !slot->stream && !stream_start(slot))
        slot_later(slot, RETRY_NS);
    if (closed)
        jetstream_stream_unref(closed);
    slot->closed = NULL;
    if (!slot->term && !slot->stream && slot->version == 0)
        slot_free(slot);
}

/* Returns NULL if out of memory. */
static struct jetstream_slot *slot_get(struct jetstream *js, const struct uuid *topic_id)
{
    struct jetstream_slot *slot = slot_find(js, topic_id);
    if (slot || !(slot = calloc(1, sizeof(*slot))))
        return slot;
    slot->topic_id = *topic_id;
    slot->replicas = js->home.replicas;
    core_timer_init(&slot->timer, slot_run);
    if (map_put(&js->home.replicas->slots, slice_make(&slot->topic_id, sizeof(*topic_id)), slot,
                NULL))
        return slot;
    free(slot);
    return NULL;
}

/* --- leading ---------------------------------------------------------------------------------- */

/* Applies the definition if it is newer. Returns false if out of memory. */
static bool apply_definition(struct jetstream_slot *slot)
{
    struct jetstream_stream *stream = slot->stream;
    const struct jetstream_stream_config *before = stream->config;
    bool is_update = stream->replica->version > 0;
    if (slot->version <= stream->replica->version)
        return true;
    struct jetstream_stream_config *config =
        jetstream_stream_config_restore(text_slice(&slot->config));
    if (!config)
        return false;
    if (is_update && config->allow_rollup)
        config->rollup_after_seq =
            before->allow_rollup ? before->rollup_after_seq : stream->next_seq - 1;
    if (is_update && config->allow_ttl)
        config->ttl_after_seq = before->allow_ttl ? before->ttl_after_seq : stream->next_seq - 1;
    if (is_update)
        config->identity = before->identity;
    stream->replica->version = slot->version;
    stream->created_ns = is_update ? stream->created_ns : slot->created_ns;
    jetstream_lifecycle_reconfigure(stream, stream->topic, config);
    return true;
}

static void update_leader(struct jetstream_slot *slot)
{
    struct jetstream_stream *stream = slot->stream;
    if (!apply_definition(slot))
        jetstream_reopen_later(stream, ERR_NO_MEMORY);
    else if (stream->replica->version != stream->replica->committed_version)
        jetstream_cut_writer_configured(stream);
}

void jetstream_replica_committed(struct jetstream_stream *stream)
{
    const struct jetstream_replica *replica = stream->replica;
    struct jetstream_slot *slot = replica->slot;
    if (!slot || replica->committed_version <= slot->opened_version)
        return;
    slot->opened_version = replica->committed_version;
    NOTIFY(slot, opened, stream, slot->opened_version)
}

/* A consumer without stored state survives a hand-over only on a node that was running by then. */
static void resume_consumers(struct jetstream_stream *stream)
{
    struct core *core = stream->js->core;
    int64_t uptime_ns = (int64_t)(core_now_ns(core) - stream->js->home.replicas->started_ns);
    int64_t started_ms = core_wall_ms(core) - uptime_ns / NS_PER_MS_SIGNED;
    struct jetstream_dispatcher *next = jetstream_dispatcher_after(stream, SLICE_NULL);
    for (struct jetstream_dispatcher *at; (at = next);) {
        next = jetstream_dispatcher_next(at);
        if (at->restored_ms > 0 && at->restored_ms < started_ms &&
            !jetstream_dispatcher_record_persists(at) && !jetstream_dispatcher_record_is_lazy(at))
            jetstream_lifecycle_delete_consumer(at);
        else
            jetstream_consumer_resume(at->consumer, stream->next_seq - 1);
    }
}

void jetstream_replica_opened(struct jetstream_stream *stream)
{
    struct jetstream_replica *replica = stream->replica;
    struct jetstream_index_state state;
    jetstream_index_state(stream->index, &state);
    stream->lifecycle->hook.time_min_ms = state.last_ms;
    /* The sequences of lost messages are not used again, because consumers have passed them. */
    enum err err = jetstream_source_batch_skip_to(stream, replica->last_seq + 1);
    if (err) {
        jetstream_reopen_later(stream, err);
        return;
    }
    resume_consumers(stream);
    if (stream->next_seq - 1 > replica->last_seq)
        (void)jetstream_cut_writer_cover(stream);
    if (replica->writer.needs_full)
        jetstream_cut_writer_configured(stream);
    update_leader(replica->slot);
    broker_hook_retry(stream->js->core);
    jetstream_barrier_poll(stream);
    if (!replica->writer.needs_full)
        jetstream_replica_committed(stream);
}

static void ignore_result(void *arg, enum err err)
{
}

static void lead(struct jetstream_stream *stream)
{
    struct jetstream_replica *replica = stream->replica;
    struct jetstream_cut_writer *writer = &replica->writer;
    /* Invariant 14. */
    CHECK(replica->is_following && replica->term->is_leader && !replica->follow.has_cut);
    CHECK(replica->is_confirmed ||
          (!replica->follow.has_gap && (replica->number > 0 || replica->slot->is_new)));
    jetstream_follow_stop(stream);
    jetstream_replica_allow_deletes(stream, stream->limits->deletes.count, replica->first_seq);
    replica->is_following = false;
    if (replica->number > 0)
        jetstream_barrier_succeed(stream);
    writer->captured = replica->number;
    writer->head.last_seq = replica->last_seq;
    writer->needs_full = replica->number == 0 || replica->follow.has_gap ||
                         replica->follow.difference > JETSTREAM_DIFFERENCE_BYTES;
    jetstream_limits_flush(stream, NULL, NULL);
    /* The consumers that needed the messages may be lost. */
    if (replica->is_confirmed)
        jetstream_retention_scan_hold(
            stream, (uint64_t)broker_stream_position(replica->term, BROKER_STREAM_MESSAGES).end,
            ignore_result, NULL);
    stream->stage = JETSTREAM_STAGE_LOADING;
    jetstream_lifecycle_install_hook(stream);
}

void jetstream_replica_confirm(struct jetstream_stream *stream)
{
    if (!stream->replica->awaits_confirmation)
        return;
    log_warn(core_logger(stream->js->core), "jetstream",
             "stream is confirmed, and opens without its lost state account=%.*s stream=%.*s",
             (int)stream->account->name.size, (const char *)stream->account->name.data,
             (int)stream->name.size, (const char *)stream->name.data);
    stream->replica->awaits_confirmation = false;
    stream->replica->is_confirmed = true;
    lead(stream);
}

/* Called when a leader has applied all cuts. */
static void take_over(struct jetstream_slot *slot)
{
    struct jetstream_stream *stream = slot->stream;
    struct jetstream_replica *replica = stream->replica;
    const struct broker_topic *topic =
        broker_topic_find_id(stream->js->core, BROKER_SCOPE_CLUSTER, &slot->topic_id);
    if (replica->version == 0 && slot->version == 0)
        return; /* the definition will wake it */
    if (!slot->replicas->is_loaded && stream->config->retention != JETSTREAM_RETENTION_LIMITS)
        return; /* it would remove messages that an unknown mirror or source needs */
    if (!topic || broker_partition_at(topic, 0) != slot->term->logs[BROKER_STREAM_MESSAGES] ||
        (replica->version == 0 && !apply_definition(slot)) ||
        !jetstream_lifecycle_list(stream, topic)) {
        jetstream_follow_wake_after(stream, RETRY_NS);
        return;
    }
    replica->restore_seq = replica->number == 0 && slot->is_new ? slot->restore_seq : 0;
    bool is_lost = replica->follow.has_gap || (replica->number == 0 && !slot->is_new);
    if (!is_lost && !replica->follow.is_unsupported) {
        lead(stream);
        return;
    }
    jetstream_follow_stop(stream);
    stream->stage = JETSTREAM_STAGE_BROKEN;
    stream->failure = replica->follow.is_unsupported ? ERR_UNSUPPORTED : ERR_CORRUPT;
    replica->awaits_confirmation = !replica->follow.is_unsupported;
    if (replica->awaits_confirmation)
        report(stream, "stream is offline because its stored removals and consumers are missing or "
                       "damaged: start a node that has them, or accept the loss with nats req "
                       "'$JS.API.STREAM.CONFIRM.<stream>' ''");
}

/* --- following -------------------------------------------------------------------------------- */

static bool has_peer_in_sync(const struct broker_stream *term)
{
    struct broker_stream_peer peer;
    for (size_t i = 0; broker_stream_peer(term, i, &peer); i++)
        if (peer.is_in_sync)
            return true;
    return false;
}

/* Takes the next step for a replica that differs from its cuts. Returns false if it has to serve as
 * it is. A replica that has more than its cuts keeps it. */
static bool repair(struct jetstream_slot *slot)
{
    struct jetstream_stream *stream = slot->stream;
    const struct jetstream_follow *follow = &stream->replica->follow;
    bool lacks = follow->has_gap || follow->difference == JETSTREAM_DIFFERENCE_FEWER;
    if (slot->repair == REPAIR_NONE && !follow->has_gap) {
        report(stream, "the index of a replica differs from the leader's, and is built again");
        slot->repair = REPAIR_INDEX;
        slot->wants_rebuild = true;
        stream_close(slot, false);
        return true;
    }
    if (slot->repair < REPAIR_COPY && lacks &&
        (!slot->term->is_leader || has_peer_in_sync(slot->term))) {
        report(stream, "a replica lacks records that the leader had, and is copied again");
        slot->repair = REPAIR_COPY;
        slot->wants_rebuild = true;
        broker_stream_copy_again(slot->term);
        jetstream_follow_stop(stream);
        return true;
    }
    if (slot->repair != REPAIR_FAILED && follow->difference > JETSTREAM_DIFFERENCE_BYTES) {
        report(stream, "a replica has other messages than the leader had, and cannot be repaired");
        slot->repair = REPAIR_FAILED;
    }
    return false;
}

static void report_found(struct jetstream_slot *slot)
{
    const struct jetstream_stream *stream = slot->stream;
    uint64_t version = stream->replica->committed_version;
    struct text json;
    if (version <= MAX(slot->version, slot->found_version))
        return;
    text_init(&json);
    jetstream_stream_config_write(stream->config, JETSTREAM_METADATA_OWN, &json);
    const struct jetstream_definition definition = {
        .account = stream->account->name,
        .name = stream->name,
        .topic_id = slot->topic_id,
        .version = version,
        .config = text_slice(&json),
        .created_ns = stream->created_ns,
    };
    if (!json.failed) {
        slot->found_version = version;
        NOTIFY(slot, found, &definition)
    }
    text_deinit(&json);
}

void jetstream_replica_followed(struct jetstream_stream *stream)
{
    struct jetstream_slot *slot = stream->replica->slot;
    struct jetstream_follow *follow = &stream->replica->follow;
    bool is_final = jetstream_follow_is_final(stream);
    bool differs = (follow->difference || follow->has_gap) && !follow->is_unsupported;
    /* Without a leader, the commit position of this replica cannot advance past later cuts. */
    bool has_leader = broker_stream_is_following(slot->term);
    if (!has_leader || !follow->had_leader)
        follow->differs_ns = core_now_ns(stream->js->core);
    follow->had_leader = has_leader;
    uint64_t age_ns = core_now_ns(stream->js->core) - follow->differs_ns;
    int64_t end = broker_stream_position(slot->term, BROKER_STREAM_SIDE).end;
    if (differs && follow->awaited_end == 0 && follow->offset < end &&
        FAULT_POINT("jetstream: the cut after a difference commits late"))
        age_ns = DIFFERS_NS;
    report_found(slot);
    if (!differs && stream->replica->number > 0)
        slot->repair = REPAIR_NONE;
    if (jetstream_follow_awaits_cuts(stream, differs && !is_final && age_ns >= DIFFERS_NS))
        return;
    if (differs && !is_final && age_ns < DIFFERS_NS)
        jetstream_follow_wake_after(stream, DIFFERS_NS - age_ns);
    else if (!(differs && repair(slot)) && is_final)
        take_over(slot);
}

/* --- terms ------------------------------------------------------------------------------------ */

/* Whether the logs still have all that a follower has read from them in an earlier term. */
static bool is_continued(const struct jetstream_stream *stream, const struct broker_stream *term)
{
    const struct jetstream_follow *follow = &stream->replica->follow;
    int64_t offset = follow->has_records ? follow->read.store.offset_next : follow->offset;
    return stream->is_follower && !follow->has_gap &&
           broker_stream_position(term, BROKER_STREAM_SIDE).end >= offset &&
           (uint64_t)broker_stream_position(term, BROKER_STREAM_MESSAGES).end + 1 >=
               stream->next_seq;
}

static void term_begin(struct broker_stream_listener *terms, struct broker_stream *term)
{
    struct jetstream *js = CONTAINER_OF(terms, struct jetstream_replicas, terms)->js;
    struct jetstream_slot *slot = term->user = slot_get(js, &term->topic_id);
    if (!slot) {
        log_error(core_logger(js->core), "jetstream",
                  "out of memory; a stream is offline on this node until its leader changes");
        return;
    }
    slot->term = term;
    if (slot->stream && (slot->wants_rebuild || !is_continued(slot->stream, term)))
        stream_close(slot, false);
    if (!slot->stream) {
        slot_later(slot, 0);
        return;
    }
    CHECK(slot->stream->replica->is_following); /* invariant 13: no leader outlives its term */
    slot->stream->replica->term = term;
    jetstream_follow_wake(slot->stream);
}

static void term_moved(struct broker_stream_listener *terms, struct broker_stream *term)
{
    const struct jetstream_slot *slot = term->user;
    struct jetstream_stream *stream = slot ? slot->stream : NULL;
    if (stream && stream->stage == JETSTREAM_STAGE_OPEN)
        jetstream_barrier_poll(stream);
    else if (stream)
        jetstream_follow_wake(stream);
}

static void term_end(struct broker_stream_listener *terms, struct broker_stream *term,
                     bool is_removed)
{
    struct jetstream_slot *slot = term->user;
    if (!slot)
        return;
    if (term->is_leader || is_removed)
        stream_close(slot, is_removed);
    if (slot->stream)
        slot->stream->replica->term = NULL;
    slot->term = NULL;
    slot_later(slot, 0);
}

/* --- the interface ---------------------------------------------------------------------------- */

void jetstream_replica_listen(struct jetstream *js, struct jetstream_replica_listener *listener)
{
    list_init(&listener->node);
    list_push_back(&js->home.replicas->listeners, &listener->node);
}

static enum err slot_define(struct jetstream_slot *slot,
                            const struct jetstream_definition *definition)
{
    struct text json;
    if (definition->version <= slot->version)
        return ERR_OK;
    struct jetstream_stream_config *config = jetstream_stream_config_restore(definition->config);
    bool is_valid = config && slice_equal(config->name, definition->name);
    jetstream_stream_config_free(config);
    text_init(&json);
    text_add(&json, definition->config);
    if (!is_valid || json.failed) {
        text_deinit(&json);
        return is_valid ? ERR_NO_MEMORY : ERR_INVALID;
    }
    text_deinit(&slot->config);
    slot->config = json;
    slot->version = definition->version;
    slot->created_ns = definition->created_ns;
    return ERR_OK;
}

enum err jetstream_replica_define(struct jetstream *js,
                                  const struct jetstream_definition *definition)
{
    struct jetstream_slot *slot = slot_get(js, &definition->topic_id);
    if (!slot || !broker_stream_claim(js->core, &definition->topic_id))
        return ERR_NO_MEMORY;
    enum err err = slot_define(slot, definition);
    if (slot->is_new && !definition->is_new && slot->stream)
        js->upcalls->restore_ready(slot->stream);
    slot->is_new = definition->is_new;
    slot->restore_seq = definition->restore_seq;
    slot->is_deleted = false;
    if (!slot->stream)
        slot_later(slot, 0);
    else if (slot->stream->stage != JETSTREAM_STAGE_OPEN)
        jetstream_follow_wake(slot->stream);
    else if (slot->version > slot->stream->replica->version)
        update_leader(slot);
    return err;
}

void jetstream_replica_remove(struct jetstream *js, const struct uuid *topic_id, bool is_deleted)
{
    struct jetstream_slot *slot = slot_find(js, topic_id);
    if (!slot)
        return;
    slot->version = slot->found_version = 0;
    slot->is_new = false;
    slot->is_deleted |= is_deleted;
    text_deinit(&slot->config);
    if (is_deleted) {
        broker_stream_unclaim(js->core, topic_id);
        stream_close(slot, true);
    }
    slot_later(slot, 0);
}

void jetstream_replica_loaded(struct jetstream *js)
{
    struct jetstream_slot *slot;
    if (js->home.replicas->is_loaded)
        return;
    js->home.replicas->is_loaded = true;
    for (size_t at = 0; (slot = map_next(&js->home.replicas->slots, &at));)
        if (slot->stream)
            jetstream_follow_wake(slot->stream);
}

struct jetstream_stream *jetstream_replica_stream(const struct jetstream *js,
                                                  const struct uuid *topic_id)
{
    const struct jetstream_slot *slot = slot_find(js, topic_id);
    return slot && slot->stream && slot->stream->is_listed ? slot->stream : NULL;
}

struct broker_stream *jetstream_replica_term(const struct jetstream *js,
                                             const struct uuid *topic_id)
{
    const struct jetstream_slot *slot = slot_find(js, topic_id);
    return slot && slot->term && slot->term->is_leader ? slot->term : NULL;
}

bool jetstream_replica_publish(struct jetstream_stream *stream, struct bus_message *message)
{
    struct jetstream_subject_service subject = {.stream = stream};
    return !stream->replica->barrier.is_stalled &&
           jetstream_publish_receive(&subject.service, message);
}

/* A leader sizes its batches by the topic's settings. A version with another partition belongs to
 * another term. */
static void topic_changed(struct broker_topic_listener *listener, const struct broker_topic *before,
                          const struct broker_topic *after)
{
    const struct jetstream *js = CONTAINER_OF(listener, struct jetstream_replicas, topics)->js;
    struct jetstream_stream *stream = after ? jetstream_replica_stream(js, &after->id) : NULL;
    if (!stream || broker_partition_at(after, 0) != broker_partition_at(stream->topic, 0))
        return;
    const struct broker_topic *old = stream->topic;
    stream->topic = stream->place.topic = broker_topic_ref(after);
    broker_topic_unref(old);
}

enum err jetstream_replica_open(struct jetstream *js)
{
    struct jetstream_replicas *replicas = js->home.replicas = calloc(1, sizeof(*replicas));
    if (!replicas)
        return ERR_NO_MEMORY;
    replicas->js = js;
    replicas->started_ns = core_now_ns(js->core);
    replicas->terms = (struct broker_stream_listener){term_begin, term_moved, term_end};
    map_init(&replicas->slots, core_random(js->core));
    list_init(&replicas->listeners);
    broker_stream_listen(js->core, &replicas->terms);
    replicas->topics.changed = topic_changed;
    broker_cluster_listen(js->core, &replicas->topics);
    return ERR_OK;
}

void jetstream_replica_drain(struct jetstream *js)
{
    struct jetstream_slot *slot;
    for (size_t at = 0; js->home.replicas && (slot = map_next(&js->home.replicas->slots, &at));)
        if (jetstream_replica_stream(js, &slot->topic_id))
            jetstream_replica_hand_over(js, &slot->topic_id, ignore_result, NULL);
        else
            stream_close(slot, false);
}

void jetstream_replica_close(struct jetstream *js)
{
    struct jetstream_slot *slot;
    if (!js->home.replicas)
        return;
    while (list_pop_front(&js->home.replicas->listeners))
        continue;
    for (size_t at = 0; (slot = map_next(&js->home.replicas->slots, &at));) {
        stream_close(slot, false);
        slot_free(slot);
    }
    broker_stream_listen(js->core, NULL);
    list_remove(&js->home.replicas->topics.node);
    map_deinit(&js->home.replicas->slots);
    free(js->home.replicas);
    js->home.replicas = NULL;
}
