// Handles the account requests: INFO reports usage, and ACCOUNT.PURGE deletes all streams.
// SPDX-License-Identifier: Apache-2.0
#include <stdlib.h>

#include "jetstream/api_call.h"
#include "jetstream/delivery/dispatcher.h"
#include "jetstream/guests.h"
#include "jetstream/lifecycle/lifecycle.h"
#include "jetstream/stream/account.h"
#include "jetstream/stream/advisory.h"
#include "jetstream/stream/creator.h"
#include "jetstream/stream/drain.h"
#include "jetstream/stream/stream.h"

/* --- INFO ------------------------------------------------------------------------------------- */

/* The arrays are indexed by enum jetstream_storage. */
struct usage {
    uint64_t sizes[2];
    uint64_t reserved[2];
    uint64_t streams;
    uint64_t consumers;
    uint64_t requests, errors; /* of the API; requests includes the one that is being answered */
};

static void add_usage(struct usage *usage, const struct jetstream_stream_config *config,
                      uint64_t size, uint64_t consumer_count)
{
    usage->streams++;
    usage->consumers += consumer_count;
    usage->sizes[config->storage] += size;
    usage->reserved[config->storage] += (uint64_t)MAX(config->max_bytes, INT64_C(0));
}

static void add_tier(struct json_writer *w, const struct usage *usage,
                     const struct bus_account *limits)
{
    json_uint(w, "memory", usage->sizes[JETSTREAM_STORAGE_MEMORY]);
    json_uint(w, "storage", usage->sizes[JETSTREAM_STORAGE_FILE]);
    json_uint(w, "reserved_memory", usage->reserved[JETSTREAM_STORAGE_MEMORY]);
    json_uint(w, "reserved_storage", usage->reserved[JETSTREAM_STORAGE_FILE]);
    json_uint(w, "streams", usage->streams);
    json_uint(w, "consumers", usage->consumers);
    json_object(w, "limits");
    json_int(w, "max_memory", limits->memory_size_max);
    json_int(w, "max_storage", limits->storage_size_max);
    json_int(w, "max_streams", limits->streams_max);
    json_int(w, "max_consumers", limits->consumers_max);
    json_int(w, "max_ack_pending", limits->ack_pending_max);
    json_int(w, "memory_max_stream_bytes", limits->memory_stream_max);
    json_int(w, "storage_max_stream_bytes", limits->storage_stream_max);
    json_bool(w, "max_bytes_required", limits->needs_stream_max);
    json_end(w);
}

/* tiers has the usage of the streams with one replica, with two, and so on. */
static void send_usage(struct jetstream_request *request, const struct usage *total,
                       const struct usage *tiers, size_t tier_count)
{
    static const struct bus_account unset;
    const struct jetstream_account *account = request->account;
    bool has_tiers = account->limits.has_tiers;
    struct json_writer *w = jetstream_api_begin(request);
    add_tier(w, total, has_tiers ? &unset : &account->limits);
    json_string_nonnull(w, "domain", request->js->options.domain);
    json_object(w, "api");
    json_int(w, "level", JETSTREAM_API_LEVEL);
    json_uint(w, "total", MAX(total->requests, UINT64_C(1)) - 1);
    json_uint(w, "errors", total->errors);
    json_end(w);
    if (has_tiers)
        json_object(w, "tiers");
    for (size_t i = 0; has_tiers && i < tier_count; i++) {
        const struct bus_account *limits = jetstream_account_limits(account, (int64_t)i + 1);
        const char name[] = {'R', (char)('1' + i), 0};
        if (!limits->has_jetstream && tiers[i].streams == 0)
            continue;
        json_object(w, name);
        add_tier(w, &tiers[i], limits);
        json_end(w);
    }
    if (has_tiers)
        json_end(w);
    jetstream_api_send(request);
}

static void send_local_usage(struct jetstream_request *request, const struct map *guests)
{
    const struct jetstream_account *account = request->account;
    struct jetstream_stream *stream = jetstream_stream_after(account, SLICE_NULL);
    struct usage usage = {.requests = account->request_count, .errors = account->error_count};
    for (; stream; stream = jetstream_stream_after(account, stream->name)) {
        if (!jetstream_creator_may_describe(request, stream))
            continue;
        const struct jetstream_guest *guest = jetstream_guests_find(guests, stream);
        if (guest) {
            add_usage(&usage, stream->config, guest->size, guest->consumer_count);
            continue;
        }
        if (!jetstream_lifecycle_enter(stream, request))
            return;
        jetstream_account_count(stream);
        add_usage(&usage, stream->config, stream->size, jetstream_dispatcher_count(stream));
    }
    send_usage(request, &usage, &usage, 1);
}

void jetstream_api_account_info(struct jetstream_request *request, struct slice rest)
{
    jetstream_guests_collect(request, false, send_local_usage);
}

static void usage_collected(struct jetstream_call *call)
{
    struct usage total = {.requests = call->poll.request_count, .errors = call->poll.error_count};
    struct usage tiers[BUS_TIER_COUNT] = {0};
    const struct jetstream_directory_stream *at =
        jetstream_directory_first(call->meta->directory, call->account);
    for (; at; at = jetstream_directory_next(at, true)) {
        const struct jetstream_row *row = jetstream_state_row(at);
        const struct jetstream_stream_config *config = at->entry->config;
        uint64_t size = row->size * (uint64_t)config->replicas;
        if (at->entry->state != JETSTREAM_ENTRY_READY ||
            !jetstream_creator_may_describe_topic(call->request, at->entry->topic))
            continue;
        add_usage(&total, config, size, row->consumer_count);
        add_usage(&tiers[config->replicas - 1], config, size, row->consumer_count);
    }
    send_usage(jetstream_api_call_end(call), &total, tiers, COUNT_OF(tiers));
}

void jetstream_api_account_cluster_info(struct jetstream_request *request, struct slice rest)
{
    struct jetstream_call *call = jetstream_api_call_new(request, SLICE_NULL);
    if (call)
        jetstream_api_call_collect(call, usage_collected);
}

/* --- ACCOUNT.PURGE ---------------------------------------------------------------------------- */

/* State of an account purge, which deletes the streams one at a time. */
struct purge {
    struct broker_topic_delete delete;
    struct jetstream_request *request;
    struct jetstream_account *account;
};

static void purge_next(struct purge *purge);

static void purge_end(struct purge *purge, enum err err, const char *why)
{
    struct jetstream_request *request = purge->request;
    struct jetstream *js = request->js;
    struct jetstream_api_error api_error;
    if (err) {
        jetstream_api_error_format(&api_error, JETSTREAM_ERROR_STREAM_DELETE, "%s",
                                   why[0] ? why : err_text(err));
        jetstream_api_refuse(request, &api_error);
    } else {
        json_bool(jetstream_api_begin(request), "initiated", true);
        jetstream_api_send(request);
    }
    free(purge);
    jetstream_drain_release(js);
}

static void topic_deleted(struct broker_call *call)
{
    struct purge *purge = CONTAINER_OF(call, struct purge, delete.call);
    if (call->err && call->err != ERR_NOT_FOUND)
        purge_end(purge, call->err, call->diag.text);
    else
        purge_next(purge);
}

static void purge_next(struct purge *purge)
{
    struct jetstream_stream *stream = jetstream_stream_after(purge->account, SLICE_NULL);
    if (!stream) {
        purge_end(purge, ERR_OK, "");
        return;
    }
    if (uuid_equal(&purge->delete.id, &stream->topic->id)) {
        purge_end(purge, ERR_BUSY, "");
        return;
    }
    jetstream_advisory_stream(stream, JETSTREAM_ADVISORY_DELETED);
    purge->delete =
        (struct broker_topic_delete){.call.done = topic_deleted, .id = stream->topic->id};
    broker_topic_delete(purge->request->js->core, &purge->delete);
}

void jetstream_api_account_purge(struct jetstream_request *request, struct slice name)
{
    struct jetstream *js = request->js;
    struct jetstream_account *account = jetstream_account_find(js, name);
    struct purge *purge = calloc(1, sizeof(*purge));
    if (!purge) {
        jetstream_api_refuse_with(request, JETSTREAM_ERROR_INSUFFICIENT_RESOURCES);
        return;
    }
    purge->request = request;
    purge->account = account;
    jetstream_drain_hold(js);
    log_info(core_logger(js->core), "jetstream", "deleting all streams of an account account=%.*s",
             (int)name.size, (const char *)name.data);
    if (account)
        purge_next(purge);
    else
        purge_end(purge, ERR_OK, "");
}
