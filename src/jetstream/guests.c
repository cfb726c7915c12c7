// Visits the other cores of a single server for STREAM.LIST and for an account's INFO.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/guests.h"

#include <stdlib.h>

#include "jetstream/api.h"
#include "jetstream/delivery/dispatcher.h"
#include "jetstream/lifecycle/info.h"
#include "jetstream/spread/spread.h"
#include "jetstream/stream/account.h"
#include "jetstream/stream/stream.h"

struct collection {
    struct jetstream_spread_visit visit;
    struct jetstream_request *request;
    jetstream_guests_fn respond;
    bool with_info;
    bool has_failed;
    struct map guests; /* by name */
    struct arena arena;
};

/* Returns false if out of memory. */
static bool add(struct collection *collection, struct jetstream_stream *stream)
{
    struct jetstream_guest *guest = arena_alloc_array(&collection->arena, 1, sizeof(*guest));
    struct slice name = arena_copy(&collection->arena, stream->name);
    if (!guest || !name.data)
        return false;
    jetstream_account_count(stream);
    *guest = (struct jetstream_guest){.size = stream->size,
                                      .consumer_count = jetstream_dispatcher_count(stream)};
    if (collection->with_info) {
        struct text text = {0};
        struct json_writer *w = JSON_WRITER(&text, JSON_GO);
        json_object(w, NULL);
        jetstream_info_stream(w, stream, JETSTREAM_INFO_LISTED, NULL);
        json_end(w);
        guest->info = text.failed ? SLICE_NULL : arena_copy(&collection->arena, text_slice(&text));
        text_deinit(&text);
    }
    return (!collection->with_info || guest->info.data) &&
           map_put(&collection->guests, name, guest, NULL);
}

/* The request waits for a stream that is left out here, until that is back on core 0. */
static void visit_run(struct jetstream_spread_visit *visit, struct jetstream *js)
{
    struct collection *collection = CONTAINER_OF(visit, struct collection, visit);
    const struct jetstream_account *account =
        jetstream_account_find(js, collection->request->account->name);
    struct jetstream_stream *stream = account ? jetstream_stream_after(account, SLICE_NULL) : NULL;
    for (; stream; stream = jetstream_stream_after(account, stream->name))
        if (jetstream_stream_is_available(stream) && !add(collection, stream))
            collection->has_failed = true;
}

static void visit_done(struct jetstream_spread_visit *visit)
{
    struct collection *collection = CONTAINER_OF(visit, struct collection, visit);
    if (collection->has_failed)
        jetstream_api_refuse_with(collection->request, JETSTREAM_ERROR_INSUFFICIENT_RESOURCES);
    else
        collection->respond(collection->request, &collection->guests);
    map_deinit(&collection->guests);
    arena_deinit(&collection->arena);
    free(collection);
}

void jetstream_guests_collect(struct jetstream_request *request, bool with_info,
                              jetstream_guests_fn respond)
{
    if (!jetstream_spread_has_guests(request->js)) {
        respond(request, NULL);
        return;
    }
    struct collection *collection = malloc(sizeof(*collection));
    if (!collection) {
        jetstream_api_refuse_with(request, JETSTREAM_ERROR_INSUFFICIENT_RESOURCES);
        return;
    }
    *collection = (struct collection){.visit = {.run = visit_run, .done = visit_done},
                                      .request = request,
                                      .respond = respond,
                                      .with_info = with_info};
    map_init(&collection->guests, core_random(request->js->core));
    arena_init(&collection->arena, 0);
    jetstream_spread_visit(request->js, &collection->visit);
}

const struct jetstream_guest *jetstream_guests_find(const struct map *guests,
                                                    const struct jetstream_stream *stream)
{
    return guests && stream->is_placeholder ? map_get(guests, stream->name) : NULL;
}
