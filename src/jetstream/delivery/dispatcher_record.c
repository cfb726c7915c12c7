// Encodes consumers as records of the state store, and restores them from those.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/delivery/dispatcher_record.h"

#include <stdlib.h>
#include <string.h>

#include "jetstream/gocompat/time.h"
#include "jetstream/stream/damage.h"
#include "jetstream/stream/state_store.h"
#include "lib/base/shrinkable.h"

/* A state with fewer messages is always stored whole. The default max_ack_pending is below it. */
#define LARGE_COUNT SHRINKABLE("jetstream/delivery: messages of a small record", (size_t)1024, 1)

/* A double acknowledgement whose reply waits for the state to be durable. */
struct acked {
    struct jetstream *js;
    uint32_t account;
    size_t size;
    uint64_t asker;
    uint8_t reply[] COUNTED_BY(size);
};

bool jetstream_dispatcher_record_persists(const struct jetstream_dispatcher *dispatcher)
{
    return jetstream_state_store_persists(dispatcher->stream,
                                          jetstream_consumer_config_of(dispatcher->consumer));
}

bool jetstream_dispatcher_record_is_outdated(const struct jetstream_dispatcher *dispatcher)
{
    return jetstream_dispatcher_record_persists(dispatcher) &&
           jetstream_consumer_version(dispatcher->consumer) != dispatcher->version_stored;
}

bool jetstream_dispatcher_record_is_lazy(const struct jetstream_dispatcher *dispatcher)
{
    const struct jetstream_consumer_config *config =
        jetstream_consumer_config_of(dispatcher->consumer);
    return config->ack == JETSTREAM_ACK_NONE && config->mem_storage && !config->is_direct &&
           (config->flow_control || config->deliver_subject.size == 0) &&
           dispatcher->stream->store->keeps_memory_storage &&
           !jetstream_dispatcher_record_persists(dispatcher);
}

bool jetstream_dispatcher_record_is_due(const struct jetstream_dispatcher *dispatcher)
{
    const struct jetstream_consumer *consumer = dispatcher->consumer;
    return jetstream_dispatcher_record_is_lazy(dispatcher) &&
           (!dispatcher->has_record ||
            (jetstream_consumer_config_of(consumer)->deliver_subject.size > 0 &&
             jetstream_consumer_version(consumer) != dispatcher->version_stored));
}

static void encode_head(const struct jetstream_dispatcher *dispatcher, bool may_lag,
                        struct text *out)
{
    struct text json;
    text_init(&json);
    jetstream_consumer_encode_config(dispatcher->consumer, may_lag, &json);
    jetstream_state_store_encode_head(dispatcher->created_ns, text_slice(&json), out);
    out->failed |= json.failed;
    text_deinit(&json);
}

void jetstream_dispatcher_record_encode(const struct jetstream_dispatcher *dispatcher, bool may_lag,
                                        struct text *out)
{
    encode_head(dispatcher, may_lag, out);
    if (may_lag)
        jetstream_consumer_encode_lagging(dispatcher->consumer, out);
    else
        jetstream_consumer_encode(dispatcher->consumer, out);
}

enum jetstream_capture jetstream_dispatcher_record_capture(struct jetstream_dispatcher *dispatcher,
                                                           bool needs_whole, struct text *out)
{
    struct jetstream_consumer *consumer = dispatcher->consumer;
    struct core *core = dispatcher->stream->js->core;
    bool had_changes = dispatcher->has_changes;
    CHECK(out->size == 0);
    encode_head(dispatcher, false, out);
    dispatcher->has_changes = !needs_whole && jetstream_consumer_encode_changes(consumer, out);
    if (!dispatcher->has_changes) {
        jetstream_consumer_encode(consumer, out);
        dispatcher->tag =
            jetstream_consumer_track(consumer, LARGE_COUNT) ? (uint32_t)core_random(core) | 1 : 0;
    }
    jetstream_state_store_set_tag(out, dispatcher->tag);
    if (dispatcher->has_changes)
        return JETSTREAM_CAPTURE_CHANGES;
    return had_changes ? JETSTREAM_CAPTURE_MERGED : JETSTREAM_CAPTURE_WHOLE;
}

void jetstream_dispatcher_record_write(struct jetstream_dispatcher *dispatcher,
                                       jetstream_state_done_fn done, void *arg)
{
    if (jetstream_dispatcher_record_persists(dispatcher) ||
        (dispatcher->has_record && jetstream_dispatcher_record_is_lazy(dispatcher)))
        dispatcher->stream->store->consumer_store(dispatcher, done, arg);
    else
        done(arg, ERR_OK);
}

void jetstream_dispatcher_record_review(struct jetstream_dispatcher *dispatcher)
{
    if (dispatcher->stream->store->consumer_review)
        dispatcher->stream->store->consumer_review(dispatcher);
}

static void reply_to_ack(void *arg, enum err err)
{
    struct acked *acked = arg;
    struct bus *bus = acked->js->bus;
    struct bus_outbound_message outbound = {.account = acked->account,
                                            .to = slice_make(acked->reply, acked->size),
                                            .payload = SLICE_LITERAL(""),
                                            .asker = acked->asker};
    if (!err) /* after an error, the client retries or the message is redelivered */
        (void)bus->ops->publish(bus, &outbound);
    free(acked);
}

void jetstream_dispatcher_record_acked(struct jetstream_dispatcher *dispatcher,
                                       struct bus_reply reply)
{
    struct acked *acked = malloc(sizeof(*acked) + reply.subject.size);
    if (!acked)
        return;
    *acked = (struct acked){dispatcher->stream->js, dispatcher->stream->account->number,
                            reply.subject.size, reply.asker};
    memcpy(acked->reply, reply.subject.data, reply.subject.size);
    const struct jetstream_stream_config *config = dispatcher->stream->config;
    /* For a consumer without a stored record, the ack is durable only once the message's removal
     * is. */
    bool is_removal = !jetstream_dispatcher_record_persists(dispatcher) &&
                      config->retention != JETSTREAM_RETENTION_LIMITS;
    if (is_removal)
        dispatcher->stream->store->commit(dispatcher->stream, reply_to_ack, acked);
    else
        jetstream_dispatcher_record_write(dispatcher, reply_to_ack, acked);
}

/* --- restoring -------------------------------------------------------------------------------- */

/* The two records of a consumer. */
struct stored {
    struct jetstream_state_value value;
    struct slice changes; /* null if none apply */
    bool has_changes;     /* their record exists, even if it is for an earlier state */
    int64_t written_ms;
};

static enum err stored_read(const struct jetstream_stream *stream,
                            const struct jetstream_state_entry *whole, struct stored *out)
{
    struct text name = {0};
    jetstream_state_store_changes_name(whole->name, &name);
    bool has_name = !name.failed;
    const struct jetstream_state_entry *changes =
        has_name ? jetstream_state_store_find(stream, text_slice(&name)) : NULL;
    text_deinit(&name);
    if (!has_name)
        return ERR_NO_MEMORY;
    struct stored stored = {.has_changes = changes != NULL, .written_ms = whole->written_ms};
    struct jetstream_state_value later;
    if (!jetstream_state_store_decode(whole->value, &stored.value))
        return ERR_CORRUPT;
    bool may_apply = changes && stored.value.tag != 0;
    if (may_apply && !jetstream_state_store_decode(changes->value, &later))
        return ERR_CORRUPT;
    if (may_apply && later.tag == stored.value.tag) {
        stored.value.config = later.config;
        stored.changes = later.state;
        stored.written_ms = changes->written_ms;
    }
    *out = stored;
    return ERR_OK;
}

static enum err restore_one(struct jetstream_stream *stream,
                            const struct jetstream_state_entry *loaded)
{
    struct jetstream *js = stream->js;
    struct stored stored;
    struct jetstream_consumer_config *config = NULL;
    enum err err = stored_read(stream, loaded, &stored);
    if (!err)
        err = jetstream_consumer_config_load(stored.value.config, SLICE_NULL, &config);
    if (err)
        return err;
    /* A record from the future is restored at its own time, and then moved to the present. */
    int64_t now_ns = jetstream_state_now_ns(js);
    int64_t then_ns = MAX(jetstream_time_ns(stored.written_ms), now_ns);
    struct jetstream_consumer_options options = {
        .take_config = config,
        .stream = stream->config,
        .index = stream->index,
        .budget = js->budget,
        .account = stream->account->name,
        .domain = stream->js->options.domain,
        .ack_scope = stream->account->ack_scope,
        .has_interest = jetstream_dispatcher_has_interest,
        .interest_arg = stream,
        .random = core_random(js->core),
        .now_ns = then_ns,
    };
    struct jetstream_consumer *consumer = jetstream_consumer_new(&options);
    err = consumer ? jetstream_consumer_restore_changed(consumer, stored.value.state,
                                                        stored.changes, then_ns)
                   : ERR_NO_MEMORY;
    if (err) {
        jetstream_consumer_free(consumer);
        return err;
    }
    jetstream_consumer_forget_removed(consumer);
    jetstream_consumer_shift(consumer, now_ns - then_ns);
    struct jetstream_dispatcher *dispatcher =
        jetstream_dispatcher_new(stream, consumer, stored.value.created_ns);
    if (!dispatcher)
        return ERR_NO_MEMORY;
    dispatcher->version_stored = jetstream_consumer_version(consumer);
    dispatcher->has_record = dispatcher->is_restored = true;
    dispatcher->restored_ms = stored.written_ms;
    dispatcher->has_changes = stored.has_changes;
    if (!jetstream_dispatcher_record_persists(dispatcher))
        jetstream_dispatcher_record_review(dispatcher); /* replaces the record of a hand-over */
    return ERR_OK;
}

/* A damaged record is kept, so that a reopened stream finds the damage again. */
static bool is_restored(struct jetstream_stream *stream, struct slice name)
{
    struct slice owner = jetstream_state_store_changes_owner(name);
    if (owner.data)
        return jetstream_dispatcher_find(stream, owner) ||
               !jetstream_state_store_has(stream, owner);
    return jetstream_stream_config_is_name(name) && jetstream_dispatcher_find(stream, name);
}

enum err jetstream_dispatcher_record_restore(struct jetstream_stream *stream)
{
    const struct jetstream_state_entry *loaded;
    struct jetstream_dispatcher *dispatcher;
    enum err err = ERR_OK;
    for (size_t at = 0;
         err != ERR_NO_MEMORY && (loaded = jetstream_state_store_next(stream, &at));) {
        err = jetstream_stream_config_is_name(loaded->name) ? restore_one(stream, loaded) : ERR_OK;
        if (!err || err == ERR_NO_MEMORY)
            continue;
        jetstream_damage_add(stream, loaded->name);
        log_error(core_logger(stream->js->core), "jetstream",
                  "a consumer cannot be restored stream=%.*s consumer=%.*s error=%s",
                  (int)stream->config->name.size, (const char *)stream->config->name.data,
                  (int)loaded->name.size, (const char *)loaded->name.data, err_name(err));
    }
    while (err == ERR_NO_MEMORY && (dispatcher = jetstream_dispatcher_after(stream, SLICE_NULL)))
        jetstream_dispatcher_close(dispatcher, NULL);
    if (err == ERR_NO_MEMORY)
        return err;
    jetstream_state_store_drop(stream, is_restored);
    return ERR_OK;
}

bool jetstream_dispatcher_record_stash(const struct jetstream_dispatcher *dispatcher)
{
    struct text value;
    text_init(&value);
    jetstream_dispatcher_record_encode(dispatcher, false, &value);
    bool is_kept =
        !value.failed && jetstream_state_store_remember(dispatcher->stream, dispatcher->name,
                                                        text_slice(&value), 0) == ERR_OK;
    /* The restored consumer must know that the record of changes exists. */
    text_clear(&value);
    jetstream_state_store_changes_name(dispatcher->name, &value);
    if (is_kept && dispatcher->has_changes && !value.failed)
        (void)!jetstream_state_store_remember(dispatcher->stream, text_slice(&value),
                                              SLICE_LITERAL(""), 0);
    text_deinit(&value);
    return is_kept;
}
