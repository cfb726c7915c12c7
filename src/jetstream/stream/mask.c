// Looks up the masks of requests and consumers with the broker.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/stream/mask.h"

#include "broker/derived.h"
#include "broker/mask.h"
#include "broker/run_as.h"
#include "jetstream/stream/account.h"

static bool may_read(const struct jetstream_stream *stream, struct slice run_as, uint64_t *out_mask)
{
    const struct core *core = stream->js->core;
    *out_mask = broker_run_as_mask(core, run_as, stream->account->name, stream->topic->name);
    return *out_mask ||
           broker_run_as_may_read(core, run_as, stream->account->name, stream->topic->name);
}

bool jetstream_mask_may_get(struct jetstream_request *request, struct jetstream_stream *stream)
{
    uint64_t mask = 0;
    if (request->run_as.data && !may_read(stream, request->run_as, &mask))
        return false;
    request->origin = jetstream_mask_origin(stream, mask);
    return true;
}

bool jetstream_mask_may_use(const struct jetstream_stream *stream,
                            const struct jetstream_consumer *consumer, struct slice run_as)
{
    uint64_t mask;
    if (!run_as.data)
        return true;
    if (!may_read(stream, run_as, &mask))
        return false;
    struct slice creator = jetstream_consumer_config_of(consumer)->run_as;
    return !mask || mask == broker_run_as_mask(stream->js->core, creator, stream->account->name,
                                               stream->topic->name);
}

struct bus_origin jetstream_mask_origin(struct jetstream_stream *stream, uint64_t mask)
{
    const struct core *core = stream->js->core;
    uint64_t generation = broker_derived_generation(core);
    if (generation == 0)
        return (struct bus_origin){.is_set = false};
    if (stream->mask_generation != generation) {
        stream->mask_generation = generation;
        stream->is_masked = broker_derived_is_protected(core, stream->topic->name);
    }
    return (struct bus_origin){
        .is_set = stream->is_masked, .mask = mask, .topic = stream->topic->id};
}

struct bus_origin jetstream_mask_status(const struct jetstream_stream *stream, uint64_t mask)
{
    bool is_set = broker_authorizer_is_enabled(stream->js->core);
    return (struct bus_origin){.is_set = is_set, .mask = mask, .topic = stream->topic->id};
}

bool jetstream_mask_admits(const struct jetstream_account *account, struct slice name,
                           struct jetstream_api_error *api_error)
{
    struct text topic;
    text_init(&topic);
    const struct broker_mask *mask =
        jetstream_account_topic(account, name, &topic)
            ? broker_mask_any(account->js->core, text_slice(&topic), true)
            : NULL;
    bool has_failed = topic.failed;
    text_deinit(&topic);
    if (has_failed)
        jetstream_api_error_set(api_error, JETSTREAM_ERROR_INSUFFICIENT_RESOURCES);
    else if (mask)
        jetstream_api_error_format(api_error, JETSTREAM_ERROR_STREAM_INVALID_CONFIG,
                                   "the mask %.*s has a key rule for this name, but a stream shows "
                                   "its keys as subjects; give the mask the rule key=keep",
                                   (int)mask->name.size, (const char *)mask->name.data);
    return !has_failed && !mask;
}
