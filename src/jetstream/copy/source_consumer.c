// Connects a mirror or source with the consumer that its configuration names.
// SPDX-License-Identifier: Apache-2.0
//
// No message travels to the deliver subject. The source reads the origin like any other, but the
// consumer selects the messages, and gets an acknowledgement when their copies are durable.
#include "jetstream/copy/source_consumer.h"

#include "broker/run_as.h"
#include "jetstream/copy/copy.h"
#include "jetstream/source/source_position.h"
#include "jetstream/stream/sharing.h"
#include "jetstream/stream/stream.h"
#include "lib/base/base62.h"
#include "lib/base/units.h"

static struct jetstream_dispatcher *dispatcher_of(const struct jetstream_source *source)
{
    return source->origin && source->config->has_consumer
               ? jetstream_dispatcher_find(source->origin, source->config->consumer_name)
               : NULL;
}

/* Another account may have been given only the deliveries of this consumer, so the source must not
 * get more than they would contain. */
static enum err check(const struct jetstream_source *source,
                      struct jetstream_dispatcher *dispatcher)
{
    if (!dispatcher)
        return JETSTREAM_SOURCE_NO_CONSUMER;
    const struct jetstream_consumer_config *config =
        jetstream_consumer_config_of(dispatcher->consumer);
    if (config->ack != JETSTREAM_ACK_FLOW_CONTROL)
        return JETSTREAM_SOURCE_ACK_POLICY;
    if (!slice_equal(config->deliver_subject, source->config->consumer_deliver))
        return JETSTREAM_SOURCE_OTHER_SUBJECT;
    jetstream_dispatcher_authorize(dispatcher);
    return config->headers_only || dispatcher->mask || dispatcher->is_denied
               ? JETSTREAM_SOURCE_RESTRICTED
               : ERR_OK;
}

/* An acknowledgement covers all earlier messages, so a mirror cannot leave any in the origin. */
static bool is_behind(const struct jetstream_source *source, struct jetstream_consumer *consumer)
{
    if (source->skipped_seq == 0 || source->origin->config->retention == JETSTREAM_RETENTION_LIMITS)
        return false;
    uint64_t first = jetstream_consumer_copy_first(consumer);
    return first > 0 && first <= source->skipped_seq;
}

void jetstream_source_consumer_identify(const struct jetstream_dispatcher *dispatcher,
                                        char out[JETSTREAM_IDENTITY_SIZE])
{
    jetstream_source_position_identify(dispatcher->stream, out);
    if (dispatcher->stream->config->retention != JETSTREAM_RETENTION_WORKQUEUE)
        return;
    /* A new consumer of a work queue counts as a new origin. Its filters may match messages below
     * the position of the copy, which would otherwise be acknowledged without being copied.
     * So does a restored consumer, because a restored queue uses its later sequences again. */
    uint64_t created_ms = (uint64_t)(dispatcher->created_ns / NS_PER_MS_SIGNED);
    for (size_t i = 0; i < JETSTREAM_IDENTITY_SIZE; i++, created_ms /= BASE62_COUNT)
        out[i] = base62_digit((uint8_t)out[i] + created_ms);
}

enum err jetstream_source_consumer_describe(const struct jetstream_source *source,
                                            struct jetstream_source_start *out)
{
    struct jetstream_dispatcher *dispatcher = dispatcher_of(source);
    enum err err = check(source, dispatcher);
    if (err)
        return err;
    out->first_seq = MAX(out->first_seq, jetstream_consumer_floor_seq(dispatcher->consumer) + 1);
    out->is_restored &= source->origin->config->retention != JETSTREAM_RETENTION_WORKQUEUE;
    jetstream_source_consumer_identify(dispatcher, out->identity);
    return ERR_OK;
}

/* A copy whose creator may not read the origin must not keep the consumer from serving others. In
 * another account, the export is the permission. */
static bool may_read(const struct jetstream_source *source,
                     const struct jetstream_dispatcher *dispatcher)
{
    const struct jetstream_stream *origin = source->origin;
    struct slice run_as = source->stream ? source->stream->config->run_as : source->run_as;
    return run_as.size == 0 || source->account != origin->account ||
           (broker_run_as_may_read(origin->js->core, run_as, origin->account->name,
                                   origin->topic->name) &&
            jetstream_sharing_may_consume(
                origin, jetstream_consumer_config_of(dispatcher->consumer)->run_as, run_as));
}

enum err jetstream_source_consumer_next(struct jetstream_source *source, uint64_t *seq)
{
    struct jetstream_dispatcher *dispatcher = dispatcher_of(source);
    enum err err = check(source, dispatcher);
    if (err)
        return err;
    /* In a cluster, the copy's poll may have been waiting here since before it lost the right. */
    if (!may_read(source, dispatcher))
        return ERR_ACCESS;
    struct jetstream_consumer *consumer = dispatcher->consumer;
    if (!jetstream_stream_is_available(source->origin))
        return ERR_AGAIN;
    if (!jetstream_dispatcher_is_counted(dispatcher)) {
        jetstream_dispatcher_wake(dispatcher);
        return ERR_AGAIN;
    }
    if (is_behind(source, consumer))
        return JETSTREAM_SOURCE_BEHIND;
    uint64_t version = jetstream_consumer_version(consumer);
    err = jetstream_consumer_copy_next(consumer, source->origin->durable_seq,
                                       jetstream_dispatcher_now_ns(dispatcher), seq);
    if (jetstream_consumer_version(consumer) != version)
        jetstream_dispatcher_wake(dispatcher);
    return err;
}

uint64_t jetstream_source_consumer_lag(const struct jetstream_source *source, uint64_t seq)
{
    struct jetstream_dispatcher *dispatcher = dispatcher_of(source);
    return !check(source, dispatcher) && jetstream_dispatcher_is_counted(dispatcher)
               ? jetstream_consumer_copy_lag(dispatcher->consumer, seq)
               : 0;
}

void jetstream_source_consumer_wake(const struct jetstream_source *source)
{
    struct jetstream_dispatcher *dispatcher = dispatcher_of(source);
    if (dispatcher)
        jetstream_dispatcher_wake(dispatcher);
}

/* If several streams name the consumer, the slowest one decides what is acknowledged. */
void jetstream_source_consumer_run(struct jetstream_dispatcher *dispatcher)
{
    struct jetstream_consumer *consumer = dispatcher->consumer;
    uint64_t kept_seq = UINT64_MAX;
    bool is_copied = false;
    list_for_each (node, &dispatcher->stream->sources->copiers) {
        struct jetstream_source *source = jetstream_source_copier_at(node);
        if (dispatcher_of(source) != dispatcher || check(source, dispatcher) != ERR_OK ||
            !may_read(source, dispatcher))
            continue;
        is_copied = true;
        kept_seq = is_behind(source, consumer) ? 0 : MIN(kept_seq, source->released_seq);
        jetstream_source_wake(source);
    }
    int64_t now_ns = jetstream_dispatcher_now_ns(dispatcher);
    jetstream_consumer_copy_bind(consumer, is_copied, now_ns);
    if (is_copied)
        jetstream_consumer_copy_ack(consumer, kept_seq, now_ns);
}

void jetstream_source_consumer_deleted(const struct jetstream_dispatcher *dispatcher)
{
    list_for_each (node, &dispatcher->stream->sources->copiers)
        if (dispatcher_of(jetstream_source_copier_at(node)) == dispatcher)
            jetstream_copy_restart(jetstream_source_copier_at(node));
}

bool jetstream_source_consumer_explain(const struct jetstream_source *source,
                                       struct jetstream_api_error *out)
{
    enum jetstream_error failed = source->is_mirror ? JETSTREAM_ERROR_MIRROR_CONSUMER_SETUP_FAILED
                                                    : JETSTREAM_ERROR_SOURCE_CONSUMER_SETUP_FAILED;
    if (!source->config->has_consumer)
        return false;
    if (source->err == JETSTREAM_SOURCE_NO_CONSUMER)
        jetstream_api_error_set(out, JETSTREAM_ERROR_CONSUMER_NOT_FOUND);
    else if (source->err == JETSTREAM_SOURCE_ACK_POLICY)
        jetstream_api_error_set(out, source->is_mirror
                                         ? JETSTREAM_ERROR_MIRROR_CONSUMER_REQUIRES_ACK_FC
                                         : JETSTREAM_ERROR_SOURCE_CONSUMER_REQUIRES_ACK_FC);
    else if (source->err == JETSTREAM_SOURCE_OTHER_SUBJECT)
        jetstream_api_error_format(out, failed, "the consumer has another deliver subject");
    else if (source->err == JETSTREAM_SOURCE_RESTRICTED)
        jetstream_api_error_format(
            out, failed,
            "the consumer is headers-only, or its creator may not read whole messages");
    else if (source->err == JETSTREAM_SOURCE_BEHIND)
        jetstream_api_error_format(out, failed,
                                   "the consumer has messages below the mirror's last sequence; "
                                   "reset it beyond them, or create the mirror again");
    else
        return false;
    return true;
}
