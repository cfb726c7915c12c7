// ApiVersions: what is answered here, and in which versions. KIP-35, KIP-511, KIP-584, KIP-1242.
// SPDX-License-Identifier: Apache-2.0
#include "lib/wire/kafka_api_versions.h"

#include "kafka/error.h"
#include "kafka/handlers.h"
#include "kafka/listing.h"
#include "kafka/routing.h"
#include "kafka/state.h"
#include "state/telemetry/telemetry.h"

/* Letters, digits, '-' and '.', beginning and ending with a letter or digit, as Kafka demands. */
static bool software_text_ok(struct slice text)
{
    if (text.size == 0)
        return false;
    for (size_t i = 0; i < text.size; i++) {
        uint8_t c = text.data[i];
        bool plain = (c >= '0' && c <= '9') || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z');
        bool inner = i > 0 && i + 1 < text.size && (c == '-' || c == '.');
        if (!plain && !inner)
            return false;
    }
    return true;
}

/* What clients switch on: name, lowest and highest level supported, level in force. */
static const struct broker_listing_feature api_features[] = {
#define KAFKA_FEATURE(name, min, max, level) {SLICE_LITERAL(name), min, max, level},
#include "kafka/features.def"
#undef KAFKA_FEATURE
};

struct versions {
    struct kafka_listing listing;
    struct kafka_api_versions_request asked;
    struct kafka_api_versions_response response;
};

/* Level 0 is a level only since version 4: before, a feature begins with 1. */
static void api_features_fill(struct kafka_listing *listing)
{
    struct kafka_api_versions_response *response =
        &CONTAINER_OF(listing, struct versions, listing)->response;
    struct broker_listing_features features = {api_features, COUNT_OF(api_features), 0};
    broker_listing_features(&listing->data, &features);
    response->supported_features =
        broker_listing_alloc(&listing->data, features.count, sizeof(*response->supported_features));
    response->finalized_features =
        broker_listing_alloc(&listing->data, features.count, sizeof(*response->finalized_features));
    if (listing->data.has_failed)
        return;
    response->finalized_features_epoch = features.epoch;
    for (size_t i = 0; i < features.count; i++) {
        const struct broker_listing_feature *one = &features.items[i];
        int16_t min = listing->request->version < 4 ? MAX(one->min, (int16_t)1) : one->min;
        response->supported_features[response->supported_features_count++] =
            (struct kafka_api_versions_response_supported_feature){
                .name = one->name, .min_version = min, .max_version = one->max};
        if (one->level > 0)
            response->finalized_features[response->finalized_features_count++] =
                (struct kafka_api_versions_response_finalized_feature){
                    .name = one->name,
                    .max_version_level = one->level,
                    .min_version_level = one->level};
    }
}

static void software_keep(char out[KAFKA_SOFTWARE_SIZE_MAX + 1], struct slice text)
{
    if (text.size == 0 || text.size > KAFKA_SOFTWARE_SIZE_MAX)
        return;
    memcpy(out, text.data, text.size);
    out[text.size] = '\0';
}

/* Clients ask for subscriptions as soon as they may: where there are none, nobody is bothered. */
static bool is_told(struct kafka_request *request, int16_t key)
{
    size_t position = 0;
    if (!kafka_routing_advertises(request, key))
        return false;
    return (key != KAFKA_API_GET_TELEMETRY_SUBSCRIPTIONS && key != KAFKA_API_PUSH_TELEMETRY) ||
           telemetry_next(request->core, &position);
}

/* Those that are there; with only, that one. */
static bool api_versions_fill(struct kafka_request *request,
                              struct kafka_api_versions_response *response, const int16_t *only)
{
    size_t count;
    const struct kafka_handler *handlers = kafka_handlers_all(&count);
    response->api_keys = kafka_request_alloc(request, count, sizeof(*response->api_keys));
    if (!response->api_keys)
        return false;
    for (size_t i = 0; i < count; i++) {
        const struct kafka_api *api = kafka_api_find(handlers[i].key);
        if ((only && *only != api->key) || !is_told(request, api->key))
            continue;
        response->api_keys[response->api_keys_count++] =
            (struct kafka_api_versions_response_api_version){.api_key = api->key,
                                                             .min_version = api->advertise_min,
                                                             .max_version = api->advertise_max};
    }
    return true;
}

/* A follower's fetcher n, "broker-<id>-fetcher-<n>", copies the partitions of its core n. They have
 * the same core here if both nodes have as many cores. Returns 0 for any other client. */
static unsigned fetcher_core(const struct kafka_request *request)
{
    const struct slice infix = SLICE_LITERAL("-fetcher-"), id = request->frame.header.client_id;
    size_t digits = id.size;
    uint64_t number;
    while (digits > 0 && id.data[digits - 1] != '-')
        digits--;
    if (!kafka_core(request->core)->kafka->cluster || digits < infix.size ||
        !slice_equal(slice_make(id.data + digits - infix.size, infix.size), infix) ||
        !text_parse_u64(slice_make(id.data + digits, id.size - digits), &number))
        return 0;
    return (unsigned)(number % reactor_core_count(core_reactor(request->core)));
}

/* Whether the client expects another node at this address. A member that has no metadata yet
 * compares only its node id. */
static bool is_misrouted(const struct kafka_request *request, const struct versions *state)
{
    struct slice expected = state->asked.cluster_id, here = state->listing.data.cluster_id;
    return expected.data && (state->asked.node_id != broker_node_id(broker_of(request->core)) ||
                             (here.data && !slice_equal(expected, here)));
}

static bool is_valid(const struct kafka_api_versions_request *asked, int16_t version)
{
    return version < 3 || (software_text_ok(asked->client_software_name) &&
                           software_text_ok(asked->client_software_version) &&
                           !asked->cluster_id.data == (asked->node_id == -1));
}

static void api_versions_answer(struct kafka_request *request)
{
    struct versions *state = request->state;
    if (!state->response.error_code && is_misrouted(request, state)) {
        kafka_api_versions_response_init(&state->response);
        state->response.error_code = KAFKA_REBOOTSTRAP_REQUIRED;
    }
    if (!state->response.error_code && request->version >= 3 && request->conn) {
        struct kafka_software *software = kafka_conn_software(request->conn);
        software_keep(software->name, state->asked.client_software_name);
        software_keep(software->version, state->asked.client_software_version);
        kafka_conn_place(request->conn, fetcher_core(request));
    }
    kafka_request_answer(request, &kafka_api_versions_response_codec, &state->response);
}

void kafka_api_versions_handle(struct kafka_request *request)
{
    struct versions *state = kafka_request_alloc(request, 1, sizeof(*state));
    request->state = state;
    if (!state)
        return;
    struct kafka_api_versions_response *response = &state->response;
    kafka_api_versions_response_init(response);
    if (!wire_kafka_frame_is_supported(&request->frame)) {
        /* A client from the future reads version 0 and comes again with a version that is told. */
        static const int16_t only = KAFKA_API_API_VERSIONS;
        response->error_code = KAFKA_UNSUPPORTED_VERSION;
        if (api_versions_fill(request, response, &only))
            kafka_request_answer_version(request, &kafka_api_versions_response_codec, response, 0);
        return;
    }
    if (!kafka_request_decode(request, &kafka_api_versions_request_codec, &state->asked))
        return;
    if (!is_valid(&state->asked, request->version)) {
        response->error_code = KAFKA_INVALID_REQUEST;
        api_versions_answer(request);
    } else if (api_versions_fill(request, response, NULL)) {
        /* A member responds even before it has the metadata, but then without features. */
        state->listing = (struct kafka_listing){
            .fill = api_features_fill, .done = api_versions_answer, .is_optional = true};
        kafka_listing_run(request, &state->listing);
    }
}
