// Adds the streams of other regions to the responses of STREAM.NAMES and STREAM.LIST.
// SPDX-License-Identifier: Apache-2.0
//
// A client expects one list of all its streams. This region has a copy of the names and subjects of
// the other regions' streams, but neither their current state nor the ACLs that hide them. So the
// request waits while this file asks the owning regions, and then runs again with their answers.
//
// The questions are ordinary API requests on behalf of the user, so the owner applies its own ACLs.
#include "jetstream/roster.h"

#include <stdlib.h>

#include "jetstream/gateway/gateway.h"
#include "jetstream/stream/account.h"
#include "jetstream/stream/creator.h"
#include "jetstream/stream/drain.h"
#include "jetstream/stream/stream.h"
#include "lib/base/base62.h"
#include "lib/base/subject.h"

#define TIMEOUT_NS (2 * NS_PER_S) /* twice this is less than the 5 s that clients wait */

struct jetstream_roster {
    struct jetstream_request *request;
    struct map answers; /* struct slice, by name: the info, or empty after STREAM.NAMES */
    struct list calls;
    struct slice filter;
    bool has_asked_infos;
};

/* The requests to one region. It lives in the request's arena. */
struct call {
    struct list node;
    struct jetstream_roster *roster;
    struct slice region;
    uint64_t offset;
    struct bus_service service;
    struct core_timer timer;
    struct slice response; /* null until it has arrived */
};

/* --- the copies ------------------------------------------------------------------------------- */

bool jetstream_roster_selects(const struct jetstream_stream_config *config, struct slice filter)
{
    for (size_t i = 0; filter.size > 0 && i < config->subject_count; i++)
        if (subject_collide(config->subjects[i], filter))
            return true;
    return filter.size == 0;
}

static const struct jetstream_shard_stream *next_selected(const struct jetstream_request *request,
                                                          struct slice filter,
                                                          struct jetstream_distant_walk *walk)
{
    const struct jetstream *js = request->js;
    const struct jetstream_shard_stream *stream;
    if (!js->gateway || request->is_placed ||
        !jetstream_gateway_mode(js->gateway)->is_regional(request))
        return NULL;
    while ((stream = jetstream_distant_next(js->distant, walk)))
        if (stream->is_ready && slice_equal(stream->account, request->account->name) &&
            jetstream_roster_selects(stream->config, filter) &&
            jetstream_distant_find(request->account, stream->config->name) == stream)
            return stream;
    return NULL;
}

/* The ACLs of both regions must allow it. */
static bool may_see(const struct jetstream_request *request,
                    const struct jetstream_shard_stream *stream)
{
    struct slice name = stream->config->name;
    struct text topic = {0};
    if (!stream->is_public && !(request->roster && map_get(&request->roster->answers, name)))
        return false;
    bool may = !request->run_as.data ||
               (jetstream_account_topic(request->account, name, &topic) && !topic.failed &&
                jetstream_creator_may_describe_topic(request, text_slice(&topic)));
    text_deinit(&topic);
    return may;
}

static int compare_names(const void *a, const void *b)
{
    const struct jetstream_shard_stream *const *left = a, *const *right = b;
    return slice_compare((*left)->config->name, (*right)->config->name);
}

bool jetstream_roster_list(struct jetstream_request *request, struct slice filter,
                           struct jetstream_roster_streams *out)
{
    const size_t size = sizeof(const struct jetstream_shard_stream *);
    struct jetstream_distant_walk walk = {0};
    const struct jetstream_shard_stream *stream;
    size_t count = 0;
    *out = (struct jetstream_roster_streams){0};
    while (next_selected(request, filter, &walk))
        count++;
    if (count == 0 || !(out->items = arena_alloc_array(&request->arena, count, size)))
        return count == 0;
    for (walk = (struct jetstream_distant_walk){0};
         (stream = next_selected(request, filter, &walk));)
        if (may_see(request, stream))
            out->items[out->count++] = stream;
    qsort(out->items, out->count, size, compare_names);
    return true;
}

/* --- the owners ------------------------------------------------------------------------------- */

static bool receive(struct bus_service *service, struct bus_message *message)
{
    struct call *call = CONTAINER_OF(service, struct call, service);
    struct jetstream_request *request = call->roster->request;
    struct slice payload = buf_range_slice(message->payload);
    if (!call->response.data)
        call->response =
            arena_copy(&request->arena, slice_make(payload.data + message->header_size,
                                                   payload.size - message->header_size));
    core_timer_set(request->js->core, &call->timer, 0);
    return true;
}

static void call_send(struct call *call)
{
    const struct jetstream_roster *roster = call->roster;
    const struct jetstream_request *request = roster->request;
    struct jetstream *js = request->js;
    char reply[sizeof("$JSC.R.") + BASE62_RANDOM_MAX] = "$JSC.R.";
    struct text body = {0};
    struct json_writer *w = JSON_WRITER(&body, JSON_PLAIN);
    base62_put(reply + strlen(reply), BASE62_RANDOM_MAX, core_random(js->core));
    json_object(w, NULL);
    json_uint(w, "offset", call->offset);
    json_string_nonempty(w, "subject", roster->filter);
    json_end(w);
    const struct bus_outbound_message outbound = {
        .to = slice_text(roster->has_asked_infos ? "$JS.API.STREAM.LIST" : "$JS.API.STREAM.NAMES"),
        .reply = slice_text(reply),
        .payload = text_slice(&body)};
    call->response = SLICE_NULL;
    bool is_sent = !body.failed && !js->is_draining &&
                   js->bus->ops->subscribe(js->bus, outbound.reply, &call->service) == ERR_OK;
    js->bus->ops->flush(js->bus); /* the other cores must know the subscription first */
    is_sent = is_sent &&
              jetstream_distant_request(request->account, call->region, request->run_as, &outbound);
    core_timer_set(js->core, &call->timer, is_sent ? core_now_ns(js->core) + TIMEOUT_NS : 0);
    text_deinit(&body);
}

/* Keeps a name or an info, if the copy of the called region has that stream. */
static void keep(const struct call *call, const struct json_token *element)
{
    struct jetstream_request *request = call->roster->request;
    struct json_token config, named = *element;
    struct slice name, *info = arena_alloc(&request->arena, sizeof(*info));
    if (!info || (element->kind == JSON_OBJECT && !(json_find(element->source, "config", &config) &&
                                                    json_find(config.source, "name", &named))))
        return;
    if (named.kind != JSON_STRING || json_unescape(&named, &request->arena, &name) != ERR_OK)
        return;
    const struct jetstream_shard_stream *stream = jetstream_distant_find(request->account, name);
    *info = element->kind == JSON_OBJECT ? element->source : SLICE_NULL;
    if (stream && slice_equal(stream->region, call->region))
        (void)!map_put(&call->roster->answers, name, info, NULL); /* it is then missing */
}

/* Returns whether the region has further pages. */
static bool read_response(struct call *call)
{
    struct json_token list, total, element;
    struct json_reader reader;
    uint64_t first = call->offset, count = 0;
    if (!call->response.data || !json_find(call->response, "streams", &list) ||
        list.kind != JSON_ARRAY)
        return false;
    json_reader_init(&reader, list.source);
    bool is_open = json_next(&reader, &element);
    while (is_open && json_next(&reader, &element) && element.kind != JSON_END &&
           json_skip(&reader, &element) == ERR_OK) {
        keep(call, &element);
        call->offset++;
    }
    return call->offset > first && json_find(call->response, "total", &total) &&
           text_parse_u64(total.raw, &count) && call->offset < count;
}

static void call_ends(struct core *core, struct core_timer *timer)
{
    struct call *call = CONTAINER_OF(timer, struct call, timer);
    struct jetstream_roster *roster = call->roster;
    struct jetstream *js = roster->request->js;
    js->bus->ops->unsubscribe(js->bus, &call->service);
    if (read_response(call) && !roster->has_asked_infos) {
        call_send(call);
        return;
    }
    list_remove(&call->node);
    if (list_empty(&roster->calls))
        jetstream_stream_request_retry(roster->request);
    jetstream_drain_release(js);
}

static bool is_called(const struct jetstream_roster *roster, struct slice region)
{
    list_for_each (node, &roster->calls)
        if (slice_equal(LIST_ENTRY(node, struct call, node)->region, region))
            return true;
    return false;
}

/* Without memory, the region counts as silent. */
static void call_start(struct jetstream_roster *roster, struct slice name, uint64_t offset)
{
    struct jetstream_request *request = roster->request;
    const struct jetstream_gateway_region *region =
        jetstream_gateway_find(request->js->gateway, name);
    struct call *call = arena_alloc(&request->arena, sizeof(*call));
    name = arena_copy(&request->arena, name);
    if (!call || !name.data)
        return;
    *call = (struct call){.roster = roster,
                          .region = name,
                          .offset = offset,
                          .service = {.account = request->account->number,
                                      .receive = receive,
                                      .reach = BUS_REACH_CLUSTER}};
    core_timer_init(&call->timer, call_ends);
    list_push_back(&roster->calls, &call->node);
    jetstream_drain_hold(request->js);
    if (region && (roster->has_asked_infos || region->shares_users))
        call_send(call);
    else
        core_timer_set(request->js->core, &call->timer, 0);
}

/* Returns NULL if out of memory. */
static struct jetstream_roster *roster_of(struct jetstream_request *request, struct slice filter)
{
    struct jetstream_roster *roster = request->roster;
    if (roster || !(roster = request->roster = calloc(1, sizeof(*roster))))
        return roster;
    roster->request = request;
    roster->filter = filter;
    map_init(&roster->answers, core_random(request->js->core));
    list_init(&roster->calls);
    return roster;
}

bool jetstream_roster_ask_names(struct jetstream_request *request, struct slice filter)
{
    struct jetstream_distant_walk walk = {0};
    const struct jetstream_shard_stream *stream;
    if (request->roster || !request->run_as.data)
        return false;
    while ((stream = next_selected(request, filter, &walk)))
        if (!stream->is_public && roster_of(request, filter) &&
            !is_called(request->roster, stream->region))
            call_start(request->roster, stream->region, 0);
    return request->roster && !list_empty(&request->roster->calls);
}

bool jetstream_roster_ask_infos(struct jetstream_request *request, struct slice filter,
                                const struct jetstream_roster_streams *streams, size_t first,
                                size_t end)
{
    struct jetstream_roster *roster = first < end ? roster_of(request, filter) : NULL;
    if (!roster || roster->has_asked_infos)
        return false;
    roster->has_asked_infos = true;
    for (size_t i = first; i < end; i++) {
        struct slice region = streams->items[i]->region;
        uint64_t offset = 0;
        if (is_called(roster, region))
            continue;
        for (size_t earlier = 0; earlier < i; earlier++)
            offset += slice_equal(streams->items[earlier]->region, region);
        call_start(roster, region, offset);
    }
    return !list_empty(&roster->calls);
}

struct slice jetstream_roster_info(const struct jetstream_request *request, struct slice name)
{
    const struct slice *info = request->roster ? map_get(&request->roster->answers, name) : NULL;
    return info ? *info : SLICE_NULL;
}

void jetstream_roster_free(struct jetstream_roster *roster)
{
    if (!roster)
        return;
    map_deinit(&roster->answers);
    free(roster);
}
