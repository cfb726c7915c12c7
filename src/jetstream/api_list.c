// Handles STREAM.NAMES and STREAM.LIST, for local streams and for cluster streams.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/api_call.h"
#include "jetstream/config/request.h"
#include "jetstream/guests.h"
#include "jetstream/lifecycle/info.h"
#include "jetstream/lifecycle/lifecycle.h"
#include "jetstream/meta/home.h"
#include "jetstream/stream/creator.h"
#include "jetstream/stream/stream.h"
#include "lib/base/subject.h"

#define LIST_MS 4000 /* a stream whose leader is silent for this long is reported as missing */

/* A position among the streams that a request selects and may see. */
struct cursor {
    const struct jetstream_request *request;
    struct jetstream_request_page asked;
    uint64_t total;
    uint64_t offset;
    size_t count;                                    /* of the streams on the page */
    struct slice name;                               /* of the current stream */
    struct jetstream_stream *local;                  /* that stream, if it is local */
    const struct jetstream_directory_stream *listed; /* that stream, if it is in the directory */
};

static bool is_selected(const struct jetstream_stream_config *config, struct slice filter)
{
    for (size_t i = 0; filter.size > 0 && i < config->subject_count; i++)
        if (subject_collide(config->subjects[i], filter))
            return true;
    return filter.size == 0;
}

/* Moves to the next stream. After the last, it returns false and starts again. */
static bool cursor_next(struct cursor *at)
{
    const struct jetstream_request *request = at->request;
    for (;;) {
        const struct jetstream_stream_config *config;
        struct slice topic;
        if (request->is_cluster) {
            at->listed = at->listed ? jetstream_directory_next(at->listed, true)
                                    : jetstream_directory_first(request->js->front->directory,
                                                                request->account->name);
            if (!at->listed)
                return false;
            if (at->listed->entry->state != JETSTREAM_ENTRY_READY)
                continue;
            at->name = at->listed->entry->name;
            config = at->listed->entry->config;
            topic = at->listed->entry->topic;
        } else {
            at->local = jetstream_stream_after(request->account, at->local ? at->name : SLICE_NULL);
            if (!at->local)
                return false;
            at->name = at->local->name;
            config = at->local->config;
            topic = at->local->topic->name;
        }
        if (jetstream_creator_may_describe_topic(request, topic) &&
            is_selected(config, at->asked.subject))
            return true;
    }
}

/* Returns false if the request is not valid. */
static bool cursor_init(struct cursor *at, struct jetstream_request *request,
                        struct jetstream_api_error *api_error)
{
    *at = (struct cursor){.request = request};
    return jetstream_request_streams(request->body, &request->arena, &at->asked, api_error);
}

/* Counts the streams, and stops before the first of the requested page. */
static void cursor_seek(struct cursor *at, size_t max)
{
    while (cursor_next(at))
        at->total++;
    at->offset = MIN(at->asked.offset, at->total);
    at->count = (size_t)MIN(at->total - at->offset, (uint64_t)max);
    for (uint64_t i = 0; i < at->offset; i++)
        (void)cursor_next(at);
}

/* --- STREAM.NAMES ----------------------------------------------------------------------------- */

void jetstream_api_list_names(struct jetstream_request *request, struct slice rest)
{
    struct jetstream_api_error api_error;
    struct cursor at;
    if (!cursor_init(&at, request, &api_error)) {
        jetstream_api_refuse(request, &api_error);
        return;
    }
    cursor_seek(&at, JETSTREAM_API_NAMES_MAX);
    struct json_writer *w = jetstream_api_begin(request);
    jetstream_api_page(w, at.total, at.offset, JETSTREAM_API_NAMES_MAX);
    if (at.count == 0) {
        json_null(w, "streams");
    } else {
        json_array(w, "streams");
        for (size_t i = 0; i < at.count && cursor_next(&at); i++)
            json_string(w, NULL, at.name);
        json_end(w);
    }
    jetstream_api_send(request);
}

/* Only the meta leader's directory is known to be complete. */
void jetstream_api_list_cluster_names(struct jetstream_request *request, struct slice rest)
{
    struct jetstream_call *call = jetstream_api_call_new(request, SLICE_NULL);
    if (call)
        jetstream_api_list_names(jetstream_api_call_end(call), rest);
}

/* --- STREAM.LIST ------------------------------------------------------------------------------ */

/* Every listed stream must be open to report its state. */
static void send_local_list(struct jetstream_request *request, const struct map *guests)
{
    struct jetstream_api_error api_error;
    struct cursor at;
    if (!cursor_init(&at, request, &api_error)) {
        jetstream_api_refuse(request, &api_error);
        return;
    }
    while (cursor_next(&at))
        if (!jetstream_guests_find(guests, at.local) &&
            !jetstream_lifecycle_enter(at.local, request))
            return;
    cursor_seek(&at, JETSTREAM_API_LIST_MAX);
    struct json_writer *w = jetstream_api_begin(request);
    jetstream_api_page(w, at.total, at.offset, JETSTREAM_API_LIST_MAX);
    json_array(w, "streams");
    for (size_t i = 0; i < at.count && cursor_next(&at); i++) {
        const struct jetstream_guest *guest = jetstream_guests_find(guests, at.local);
        if (guest) {
            json_raw(w, NULL, guest->info);
            continue;
        }
        json_object(w, NULL);
        jetstream_info_stream(w, at.local, JETSTREAM_INFO_LISTED, NULL);
        json_end(w);
    }
    json_end(w);
    jetstream_api_send(request);
}

void jetstream_api_list_streams(struct jetstream_request *request, struct slice rest)
{
    jetstream_guests_collect(request, true, send_local_list);
}

/* One page of a cluster's streams, while their leaders are asked for the infos. */
struct page {
    uint64_t total;
    uint64_t offset;
    size_t count;
    struct item {
        struct slice name;
        char id[UUID_TEXT_SIZE + 1];
        int32_t leader;
        struct slice info; /* null until its leader has answered */
    } items[];
};

/* Returns the cursor's page in the arena, or NULL if out of memory. */
static struct page *page_new(struct cursor *at, struct arena *arena)
{
    struct page *page =
        arena_alloc_array(arena, 1, sizeof(*page) + at->count * sizeof(page->items[0]));
    if (!page)
        return NULL;
    page->total = at->total;
    page->offset = at->offset;
    while (page->count < at->count && cursor_next(at) && at->listed) {
        struct item *item = &page->items[page->count++];
        item->name = arena_copy(arena, at->name);
        item->leader = at->listed->leader;
        uuid_to_text(&at->listed->entry->topic_id, item->id);
        if (!item->name.data)
            return NULL;
    }
    return page;
}

/* The infos are in the order of the question. That of a deposed leader is only a fallback. */
static void list_answered(struct jetstream_poll *poll, const struct jetstream_answer *answer)
{
    struct jetstream_call *call = CONTAINER_OF(poll, struct jetstream_call, poll);
    struct page *page = call->state;
    struct item *item = page->items, *end = page->items + page->count;
    struct json_reader reader;
    struct json_token key, value;
    json_reader_init(&reader, answer->text);
    if (answer->err || !json_next(&reader, &value))
        return;
    while (json_next_member(&reader, &key, &value)) {
        while (item < end && !slice_equal_text(key.raw, item->id))
            item++;
        if (item < end && (!item->info.data || item->leader == answer->node))
            item->info = arena_copy(&call->request->arena, value.source);
    }
}

static void send_list(struct jetstream_call *call)
{
    const struct page *page = call->state;
    struct jetstream_request *request = jetstream_api_call_end(call);
    struct json_writer *w = jetstream_api_begin(request);
    bool is_complete = true;
    jetstream_api_page(w, page->total, page->offset, JETSTREAM_API_LIST_MAX);
    json_array(w, "streams");
    for (size_t i = 0; i < page->count; i++) {
        json_raw(w, NULL, page->items[i].info);
        is_complete &= page->items[i].info.data != NULL;
    }
    json_end(w);
    if (!is_complete) {
        json_array(w, "missing");
        for (size_t i = 0; i < page->count; i++)
            if (!page->items[i].info.data)
                json_string(w, NULL, page->items[i].name);
        json_end(w);
    }
    jetstream_api_send(request);
}

void jetstream_api_list_cluster_streams(struct jetstream_request *request, struct slice rest)
{
    struct jetstream_call *call = jetstream_api_call_new(request, SLICE_NULL);
    char ids[JETSTREAM_API_LIST_MAX * UUID_TEXT_SIZE];
    struct cursor at;
    if (!call)
        return;
    if (!cursor_init(&at, request, &call->error)) {
        jetstream_api_call_refuse(call);
        return;
    }
    cursor_seek(&at, JETSTREAM_API_LIST_MAX);
    struct page *page = page_new(&at, &request->arena);
    if (!page) {
        jetstream_api_call_refuse_with(call, JETSTREAM_ERROR_INSUFFICIENT_RESOURCES);
        return;
    }
    for (size_t i = 0; i < page->count; i++)
        memcpy(ids + i * UUID_TEXT_SIZE, page->items[i].id, UUID_TEXT_SIZE);
    struct jetstream_ask ask = {.name = JETSTREAM_HOME_LIST,
                                .node = JETSTREAM_ASK_ALL_NODES,
                                .target = JETSTREAM_ASK_HOMES,
                                .body = slice_make(ids, page->count * UUID_TEXT_SIZE),
                                .timeout_ms = LIST_MS};
    call->state = page;
    jetstream_api_call_ask(call, &ask, list_answered, send_list);
}
