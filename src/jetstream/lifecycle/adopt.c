// Checks that the caller may turn a topic into a stream, and has asked for that.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/lifecycle/adopt.h"

#include <stdlib.h>

#include "broker/run_as.h"

#define NAME_SHOWN_MAX 64

/* The read that finds the ends of the topic's log. */
struct probe {
    struct jetstream_adopt_options options; /* holds a reference to the topic */
    struct broker_read read;
};

static bool may_adopt(const struct jetstream_adopt_options *options)
{
    static const enum security_acl_operation needed[] = {
        SECURITY_ACL_READ, SECURITY_ACL_ALTER_CONFIGS, SECURITY_ACL_DELETE};
    const struct jetstream_request *request = options->request;
    struct bus *bus = request->js->bus;
    struct slice account = request->account->name;
    for (size_t i = 0; i < COUNT_OF(needed); i++)
        if (!broker_run_as_authorize(request->js->core, request->run_as, account, needed[i],
                                     options->topic->name))
            return false;
    return bus->ops->may_adopt(bus, account, request->run_as, options->topic->name);
}

static bool is_asked_for(const struct jetstream_stream_config *config)
{
    for (size_t i = 0; i < config->metadata_count; i++)
        if (slice_equal_text(config->metadata[i].name, JETSTREAM_ADOPT_METADATA))
            return slice_equal_text(config->metadata[i].value, "true");
    return false;
}

static bool sets_sequences(const struct jetstream_stream_config *config)
{
    return config->mirror || config->first_seq > 1;
}

static void refuse(const struct jetstream_adopt_options *options, const char *why,
                   const char *remedy)
{
    struct jetstream_api_error api_error;
    struct slice name = options->config->name;
    jetstream_api_error_format(
        &api_error, JETSTREAM_ERROR_STREAM_INVALID_CONFIG, "topic %.*s already exists, and %s; %s",
        (int)MIN(name.size, (size_t)NAME_SHOWN_MAX), (const char *)name.data, why, remedy);
    options->done(options->arg, &api_error);
}

static void probe_read(struct probe *probe, int64_t offset);

/* The metadata is the last condition, so that its error is not advice that cannot work. */
static void probe_done(struct broker_call *call)
{
    struct probe *probe = CONTAINER_OF(call, struct probe, read.call);
    const struct jetstream_adopt_options *options = &probe->options;
    struct broker_read *read = &probe->read;
    if (call->err == ERR_OUT_OF_RANGE && read->offset < read->log_start) {
        probe_read(probe, read->log_start);
        return;
    }
    bool has_offsets = !call->err && read->high_watermark > 0;
    bool has_transaction = !call->err && read->last_stable < read->high_watermark;
    broker_read_release(read);
    if (has_offsets && sets_sequences(options->config))
        refuse(options, "it has offsets of its own",
               "a mirror or a stream with first_seq needs a new name");
    else if (has_transaction) /* it would keep the stream from loading */
        refuse(options, "it has an open transaction", "try again after the transaction ends");
    else if (!is_asked_for(options->config))
        refuse(options, "a stream of that name would limit and delete its records",
               "choose another name, or adopt the topic with the stream metadata "
               "\"" JETSTREAM_ADOPT_METADATA "\" set to \"true\"");
    else
        options->done(options->arg, NULL);
    broker_topic_unref(options->topic);
    free(probe);
}

static void probe_read(struct probe *probe, int64_t offset)
{
    probe->read = (struct broker_read){
        .call.done = probe_done,
        .offset = offset,
        .epoch = BROKER_EPOCH_ANY,
        .size_max = 1,
        .want_one = true,
        .want_memory = true,
        .read_committed = true,
    };
    broker_topic_read(probe->options.request->js->core, probe->options.topic, 0, &probe->read);
}

void jetstream_adopt_check(const struct jetstream_adopt_options *options)
{
    if (!may_adopt(options)) {
        refuse(options, "the caller may not adopt it as a stream",
               "that requires the rights to read, alter and delete the topic");
        return;
    }
    if (options->topic->config->remote_storage_enable) {
        refuse(options, "it uses tiered storage", "a stream needs all its messages on disk");
        return;
    }
    struct probe *probe = calloc(1, sizeof(*probe));
    if (!probe) {
        struct jetstream_api_error api_error;
        jetstream_api_error_set(&api_error, JETSTREAM_ERROR_INSUFFICIENT_RESOURCES);
        options->done(options->arg, &api_error);
        return;
    }
    probe->options = *options;
    probe->options.topic = broker_topic_ref(options->topic);
    probe_read(probe, 0);
}
