// Visits the other cores of a single server for the requests that core 0 serves.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/guests.h"

#include <stdlib.h>

#include "jetstream/address/frame.h"
#include "jetstream/api.h"
#include "jetstream/delivery/dispatcher.h"
#include "jetstream/lifecycle/info.h"
#include "jetstream/spread/spread.h"
#include "jetstream/state.h"
#include "jetstream/stream/account.h"
#include "jetstream/stream/stream.h"
#include "lib/base/slice_prefix.h"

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

/* --- requests for a stream that cannot move --------------------------------------------------- */

/* A request on its way between two cores. */
struct loan {
    struct jetstream_spread_visit visit; /* to the stream */
    struct core_message message;         /* back to core 0 */
    struct jetstream_request *request;   /* NULL once the stream's core has taken it */
    struct jetstream_account *account;   /* of core 0 */
};

/* Takes the request off its core. If out of memory, rejects it and returns NULL. */
static struct loan *loan_new(struct jetstream_request *request)
{
    struct loan *loan = malloc(sizeof(*loan));
    if (!loan) {
        jetstream_api_refuse_with(request, JETSTREAM_ERROR_INSUFFICIENT_RESOURCES);
        return NULL;
    }
    CHECK(!request->stream);
    *loan = (struct loan){.request = request, .account = request->account->counted};
    jetstream_state_instance(request->js)->waiting_count--;
    list_remove(&request->unanswered);
    return loan;
}

static void request_arrives(struct jetstream_request *request, struct jetstream_account *account)
{
    request->js = account->js;
    request->account = account;
    request->is_lent = account != account->counted;
    jetstream_state_instance(request->js)->waiting_count++;
    list_push_back(&request->js->unanswered, &request->unanswered);
    jetstream_stream_request_retry(request);
}

static void loan_offer(struct jetstream_spread_visit *visit, struct jetstream *js)
{
    struct loan *loan = CONTAINER_OF(visit, struct loan, visit);
    struct jetstream_account *account = jetstream_account_find(js, loan->account->name);
    if (!loan->request || !account)
        return;
    struct slice name = jetstream_frame_names(JETSTREAM_FRAME_API, loan->request->subject).stream;
    if (!jetstream_stream_find(account, name))
        return;
    request_arrives(loan->request, account);
    loan->request = NULL;
}

static void loan_end(struct loan *loan)
{
    if (loan->request)
        request_arrives(loan->request, loan->account);
    free(loan);
}

static void loan_offered(struct jetstream_spread_visit *visit)
{
    loan_end(CONTAINER_OF(visit, struct loan, visit));
}

static bool is_named(const struct jetstream_request *request, const char *prefix)
{
    return slice_has_prefix_text(request->subject, prefix);
}

void jetstream_guests_lend(struct jetstream_request *request)
{
    bool is_creation = is_named(request, JETSTREAM_FRAME_API_ROOT "STREAM.CREATE.");
    if (request->needs_origins ||
        !(is_creation || is_named(request, JETSTREAM_FRAME_API_ROOT "STREAM.UPDATE.") ||
          is_named(request, JETSTREAM_FRAME_API_ROOT "STREAM.SNAPSHOT."))) {
        jetstream_api_refuse_with(request, JETSTREAM_ERROR_STREAM_OFFLINE);
        return;
    }
    request->is_restored |= is_creation; /* core 0 has compared the configurations */
    struct jetstream *js = request->js;
    struct loan *loan = loan_new(request);
    if (!loan)
        return;
    loan->visit = (struct jetstream_spread_visit){.run = loan_offer, .done = loan_offered};
    jetstream_spread_visit(js, &loan->visit);
}

static void loan_returns(struct core *core, struct core_message *message)
{
    loan_end(CONTAINER_OF(message, struct loan, message));
}

/* Core 0 waits for the drain of this core, so it is still open for a message from before that. */
void jetstream_guests_return(struct jetstream_request *request)
{
    struct jetstream *js = request->js;
    if (js->is_draining) {
        jetstream_api_refuse_with(request, JETSTREAM_ERROR_STREAM_OFFLINE);
        return;
    }
    struct loan *loan = loan_new(request);
    if (!loan)
        return;
    loan->message.run = loan_returns;
    core_send(js->core, 0, &loan->message);
}
