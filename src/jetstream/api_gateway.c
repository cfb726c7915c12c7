// Finds the region that serves an API request, and claims and announces the streams of this one.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/api_gateway.h"

#include <stdio.h>
#include <stdlib.h>

#include "jetstream/address/frame.h"
#include "jetstream/api_call.h"
#include "jetstream/copy/copy.h"
#include "jetstream/gateway/gateway.h"
#include "jetstream/gocompat/json_read.h"
#include "jetstream/stream/account.h"
#include "jetstream/stream/drain.h"
#include "jetstream/stream/stream.h"
#include "lib/base/slice_prefix.h"
#include "lib/base/subject.h"
#include "lib/bus/peers.h"

#define DOUBT_NS (3 * NS_PER_S) /* the error must arrive within the 5 s that clients wait */
#define PAUSE_NS (50 * NS_PER_MS)

/* The state of a request that waits for other regions, or changes a stream. It belongs to core 0,
 * even while the request visits another core. */
struct jetstream_regional {
    struct jetstream_request *request;
    struct jetstream_gateway_claim *claim;
    bool fits_here;
    bool is_change;
    void (*then)(struct jetstream_request *request);
    uint64_t deadline_ns;
    struct core_timer timer;
    struct core_message message;
};

static bool is_named(const struct jetstream_request *request, const char *api)
{
    size_t size = strlen(JETSTREAM_FRAME_API_ROOT);
    return slice_has_prefix_text(
        slice_make(request->subject.data + size, request->subject.size - size), api);
}

static struct slice stream_of(const struct jetstream_request *request)
{
    return jetstream_frame_names(JETSTREAM_FRAME_API, request->subject).stream;
}

static void pause_ends(struct core *core, struct core_timer *timer)
{
    struct jetstream_request *request =
        CONTAINER_OF(timer, struct jetstream_regional, timer)->request;
    jetstream_stream_request_retry(request);
    jetstream_drain_release(request->js);
}

/* Returns NULL after rejecting the request. */
static struct jetstream_regional *regional_of(struct jetstream_request *request)
{
    if (!request->regional && (request->regional = calloc(1, sizeof(*request->regional)))) {
        request->regional->request = request;
        request->regional->deadline_ns = core_now_ns(request->js->core) + DOUBT_NS;
        core_timer_init(&request->regional->timer, pause_ends);
    }
    if (request->regional)
        return request->regional;
    jetstream_api_refuse_with(request, JETSTREAM_ERROR_INSUFFICIENT_RESOURCES);
    return NULL;
}

static void regional_free(struct core *core, struct core_message *message)
{
    struct jetstream_regional *regional = CONTAINER_OF(message, struct jetstream_regional, message);
    jetstream_gateway_claim_release(regional->claim);
    free(regional);
}

void jetstream_api_gateway_end(struct jetstream_request *request)
{
    struct jetstream_regional *regional = request->regional;
    request->regional = NULL;
    if (!regional)
        return;
    regional->message.run = regional_free;
    if (core_id(request->js->core) == 0)
        regional_free(request->js->core, &regional->message);
    else
        core_send(request->js->core, 0, &regional->message);
}

/* --- requests for other regions --------------------------------------------------------------- */

static void refuse_unavailable(struct jetstream_request *request, struct slice region,
                               const char *consequence)
{
    struct jetstream_api_error api_error;
    jetstream_api_error_set(&api_error, JETSTREAM_ERROR_CLUSTER_NOT_AVAIL);
    if (region.size > 0)
        (void)snprintf(api_error.description, sizeof(api_error.description),
                       "JetStream system temporarily unavailable: the region %.*s %s",
                       (int)MIN(region.size, (size_t)64), (const char *)region.data, consequence);
    jetstream_api_gateway_end(request);
    jetstream_api_refuse(request, &api_error);
}

/* Only a request under ACLs has an asker. The chunks are then private, and cross no gateway. */
static bool refuse_private_transfer(struct jetstream_request *request)
{
    struct jetstream_api_error api_error = {
        JETSTREAM_ERROR_BAD_REQUEST,
        "under ACLs, back up and restore a stream through a server of its own region"};
    if (request->asker == 0 ||
        !(is_named(request, "STREAM.SNAPSHOT.") || is_named(request, "STREAM.RESTORE.")))
        return false;
    jetstream_api_gateway_end(request);
    jetstream_api_refuse(request, &api_error);
    return true;
}

static void forward(struct jetstream_request *request, struct slice region)
{
    if (refuse_private_transfer(request))
        return;
    struct bus_message message = {
        .account = request->account->number,
        .subject = request->subject,
        .reply = request->reply,
        .header_size = (uint32_t)request->header.size,
        .client = request->client,
        .run_as = request->run_as,
        .asker = request->asker,
        .payload = {request->buf, (uint32_t)(request->header.data - request->buf->data),
                    (uint32_t)(request->header.size + request->body.size)},
        .is_forwarded = request->is_silent};
    if (jetstream_distant_send(request->js, region, &message))
        jetstream_api_drop(request);
    else
        refuse_unavailable(request, region, "has the stream, and cannot be reached");
}

/* Returns false if the request has to wait for a region that may have the stream. */
static bool is_known_missing(struct jetstream_request *request)
{
    struct jetstream *js = request->js;
    uint64_t since_ns =
        request->regional ? request->regional->deadline_ns - DOUBT_NS : core_now_ns(js->core);
    const struct jetstream_gateway_region *region =
        jetstream_gateway_doubted(js->gateway, since_ns);
    struct jetstream_regional *regional = region ? regional_of(request) : NULL;
    if (!regional)
        return !region;
    if (js->is_draining || core_now_ns(js->core) >= regional->deadline_ns) {
        refuse_unavailable(request, region->name, "does not answer, and may have the stream");
        return false;
    }
    request->is_located = false;
    jetstream_drain_hold(js);
    core_timer_set(js->core, &regional->timer, core_now_ns(js->core) + PAUSE_NS);
    return false;
}

/* For a request that names a stream which this region lacks. */
static bool locate_stream(struct jetstream_request *request, struct slice name)
{
    const struct jetstream_shard_stream *distant = jetstream_distant_find(request->account, name);
    if ((request->is_placed && !request->type[0]) ||
        (is_named(request, "DIRECT.GET.") && jetstream_copy_find_mirror(request->account, name)))
        return true;
    if (distant && request->is_placed) /* the sender's copy is out of date */
        refuse_unavailable(request, distant->region, "has the stream now");
    else if (distant)
        forward(request, distant->region);
    return !distant && (!request->type[0] || is_known_missing(request));
}

/* --- new names and subjects ------------------------------------------------------------------- */

static const struct jetstream_gateway_mode *mode_of(const struct jetstream_request *request)
{
    return jetstream_gateway_mode(request->js->gateway);
}

static bool is_covered(const struct jetstream_stream_config *config, struct slice subject)
{
    for (size_t i = 0; i < config->subject_count; i++)
        if (subject_is_subset(subject, config->subjects[i]))
            return true;
    return false;
}

static bool needs_claim(const struct jetstream_account *account,
                        const struct jetstream_stream_config *config)
{
    const struct jetstream_stream_config *before = jetstream_account_config(account, config->name);
    for (size_t i = 0; before && i < config->subject_count; i++) {
        /* Most updates keep the subjects in their order. */
        bool is_kept =
            i < before->subject_count && slice_equal(before->subjects[i], config->subjects[i]);
        if (!is_kept && !is_covered(before, config->subjects[i]))
            return true;
    }
    return !before;
}

static bool concerns_regions(const struct jetstream_request *request)
{
    return request->js->gateway && !request->question && mode_of(request)->is_regional(request);
}

bool jetstream_api_gateway_allows(const struct jetstream_request *request,
                                  const struct jetstream_stream_config *config)
{
    return !concerns_regions(request) || !needs_claim(request->account, config) ||
           (request->regional && jetstream_gateway_claim_holds(request->regional->claim));
}

static void refuse_placement(struct jetstream_request *request, const char *reason)
{
    struct jetstream_api_error api_error;
    jetstream_api_error_format(&api_error, JETSTREAM_ERROR_CLUSTER_NO_PEERS,
                               "no suitable peers for placement%s", reason);
    jetstream_api_gateway_end(request);
    jetstream_api_refuse(request, &api_error);
}

static void refuse_conflict(struct jetstream_request *request, enum jetstream_error error)
{
    jetstream_api_gateway_end(request);
    jetstream_api_refuse_with(request, error);
}

/* The owner of the name compares the configurations, so that equal creations both succeed. */
static void claimed(void *arg, enum jetstream_gateway_verdict verdict, struct slice region)
{
    struct jetstream_regional *regional = arg;
    struct jetstream_request *request = regional->request;
    bool is_restore = is_named(request, "STREAM.RESTORE.");
    bool is_elsewhere = verdict == JETSTREAM_GATEWAY_EXISTS
                            ? !is_restore
                            : verdict == JETSTREAM_GATEWAY_FITS && !regional->fits_here;
    if (is_elsewhere && !request->is_placed)
        forward(request, region);
    else if (verdict == JETSTREAM_GATEWAY_EXISTS)
        refuse_conflict(request, is_restore ? JETSTREAM_ERROR_STREAM_NAME_EXIST_RESTORE_FAILED
                                            : JETSTREAM_ERROR_STREAM_NAME_EXIST);
    else if (verdict == JETSTREAM_GATEWAY_OVERLAP)
        refuse_conflict(request, JETSTREAM_ERROR_STREAM_SUBJECT_OVERLAP);
    else if (verdict == JETSTREAM_GATEWAY_SILENT)
        refuse_unavailable(request, region,
                           "does not answer, and may have the name or a subject; see leat gateway "
                           "excuse");
    else if (verdict == JETSTREAM_GATEWAY_BUSY)
        refuse_unavailable(request, region, "is changing a stream with the name or a subject");
    else if (!regional->fits_here && !mode_of(request)->checks_placement)
        refuse_placement(request, ", no region has the tags, the servers and the storage");
    else
        jetstream_stream_request_retry(request);
}

static void place_elsewhere(struct jetstream_request *request, struct slice cluster, bool exists)
{
    const struct jetstream_gateway_region *region =
        jetstream_gateway_find(request->js->gateway, cluster);
    if (exists)
        refuse_placement(request, ", a stream cannot move to another region");
    else if (!region || request->is_placed ||
             (!region->has_jetstream && region->state == JETSTREAM_GATEWAY_ABSENT))
        refuse_placement(request, "");
    else if (region->has_jetstream)
        forward(request, cluster);
    else
        refuse_unavailable(request, cluster, "cannot be reached");
}

/* For a creation, a restore, or an update of a stream of this region. */
static bool locate_config(struct jetstream_request *request,
                          const struct jetstream_stream_config *config)
{
    const struct jetstream_account *account = request->account;
    const struct jetstream_stream_config *before = jetstream_account_config(account, config->name);
    struct slice cluster = config->placement_cluster;
    if (cluster.size > 0 && !slice_equal(cluster, request->js->bus->peers->cluster_name) &&
        !(before && slice_equal(cluster, before->placement_cluster))) {
        place_elsewhere(request, cluster, before != NULL);
        return false;
    }
    if (before && config->placement_tag_count > 0 && !mode_of(request)->checks_placement &&
        !mode_of(request)->fits(account, config) && mode_of(request)->fits(account, before)) {
        refuse_placement(request, ", a stream cannot move to another region");
        return false;
    }
    if (!needs_claim(account, config))
        return true;
    struct jetstream_regional *regional = request->regional;
    regional->fits_here = before || mode_of(request)->fits(account, config);
    if (!regional->fits_here && cluster.size > 0 && !mode_of(request)->checks_placement) {
        refuse_placement(request, ", the region lacks the tags, the servers or the storage");
        return false;
    }
    regional->fits_here |= cluster.size > 0; /* the handler then reports the cause */
    regional->claim = jetstream_gateway_claim(account, config, claimed, regional);
    if (!regional->claim)
        refuse_conflict(request, JETSTREAM_ERROR_INSUFFICIENT_RESOURCES);
    return false;
}

/* The handler reports a configuration that is not valid. */
static bool locate_change(struct jetstream_request *request, struct slice name,
                          enum jetstream_stream_action action)
{
    const struct jetstream_stream_limits limits = {.allows_replicas = true};
    struct slice json = action == JETSTREAM_STREAM_RESTORE
                            ? jetstream_json_member(request->body, "config")
                            : request->body;
    struct jetstream_api_error api_error;
    if (!regional_of(request))
        return false;
    request->regional->is_change = true;
    struct jetstream_stream_config *config =
        json.data ? jetstream_stream_config_read(json, name, action, &limits, &api_error) : NULL;
    bool is_here = !config || locate_config(request, config);
    jetstream_stream_config_free(config);
    return is_here;
}

/* After a name conflict, a client of another region may mean the stream that it has just deleted.
 */
static bool refuse_ambiguous_deletion(struct jetstream_request *request, struct slice name)
{
    struct jetstream_api_error api_error;
    struct slice own = request->js->bus->peers->cluster_name;
    struct slice rival =
        request->is_placed ? jetstream_gateway_conflict_rival(request->account, name) : SLICE_NULL;
    if (!rival.data)
        return false;
    jetstream_api_error_format(
        &api_error, JETSTREAM_ERROR_STREAM_DELETE,
        "this stream belongs to the region %.*s, and %.*s has or had another "
        "of the same name; delete it through a server of its own region",
        (int)MIN(own.size, (size_t)64), (const char *)own.data, (int)MIN(rival.size, (size_t)64),
        (const char *)rival.data);
    jetstream_api_refuse(request, &api_error);
    return true;
}

bool jetstream_api_gateway_locate(struct jetstream_request *request)
{
    if (!concerns_regions(request) || request->is_restored)
        return true;
    if (request->is_placed && refuse_private_transfer(request))
        return false;
    /* A single server may pass the request to another core for its response. A restore stays here,
     * and may respond at any moment from now on. */
    if (request->is_done)
        return request->restore ||
               !jetstream_api_gateway_announce(request, jetstream_stream_request_retry);
    struct slice name = request->is_located ? SLICE_NULL : stream_of(request);
    request->is_located = true;
    if (!name.data)
        return true;
    bool exists = jetstream_account_config(request->account, name) != NULL;
    if (is_named(request, "STREAM.CREATE."))
        return exists || locate_change(request, name, JETSTREAM_STREAM_CREATE);
    if (is_named(request, "STREAM.RESTORE."))
        return exists || locate_change(request, name, JETSTREAM_STREAM_RESTORE);
    if (!exists)
        return locate_stream(request, name);
    if (is_named(request, "STREAM.UPDATE."))
        return locate_change(request, name, JETSTREAM_STREAM_UPDATE);
    if (!is_named(request, "STREAM.DELETE."))
        return true;
    if (refuse_ambiguous_deletion(request, name))
        return false;
    struct jetstream_regional *regional = regional_of(request);
    if (regional)
        regional->is_change = true;
    return regional != NULL;
}

/* --- announcing ------------------------------------------------------------------------------- */

static void announced(void *arg, enum err err)
{
    struct jetstream_regional *regional = arg;
    regional->then(regional->request);
}

bool jetstream_api_gateway_announce(struct jetstream_request *request,
                                    void (*then)(struct jetstream_request *request))
{
    struct jetstream_regional *regional = request->js->gateway ? request->regional : NULL;
    if (!regional || !regional->is_change)
        return false;
    regional->is_change = false;
    regional->then = then;
    list_remove(&request->node); /* a restore may respond while its request is queued */
    return jetstream_gateway_push(request->account, stream_of(request), announced, regional) ==
           ERR_OK;
}
