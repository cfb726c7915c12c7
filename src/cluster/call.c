// Carries a client's request to core 0, on to a controller if necessary, and back.
// SPDX-License-Identifier: Apache-2.0
#include "cluster/call.h"

#include "cluster/state.h"
#include "cluster/voters.h"
#include "lib/wire/kafka_apis.h"
#include "lib/wire/kafka_unregister_broker.h"

static void call_return(struct core *core, struct core_message *message)
{
    struct cluster_call *call = CONTAINER_OF(message, struct cluster_call, message);
    call->done(call);
}

void cluster_call_finish(struct cluster_call *call, enum err err)
{
    call->err = err;
    call->message.run = call_return;
    core_send(call->cluster->core, core_id(call->origin), &call->message);
}

/* Once the node has left the cluster, its components are freed and calls are cancelled. */
static void call_arrive(struct core *core, struct core_message *message)
{
    struct cluster_call *call = CONTAINER_OF(message, struct cluster_call, message);
    if (call->cluster->client)
        call->serve(call);
    else
        cluster_call_finish(call, ERR_CANCELLED);
}

void cluster_call_send(struct cluster *cluster, struct core *core, struct cluster_call *call,
                       void (*serve)(struct cluster_call *call))
{
    call->cluster = cluster;
    call->origin = core;
    call->serve = serve;
    call->message.run = call_arrive;
    core_send(core, 0, &call->message);
}

static void call_fail(struct cluster_call *call)
{
    bool is_leaving = call->rpc.err == ERR_TIMEOUT && call->cluster->is_leaving;
    cluster_call_finish(call, is_leaving ? ERR_CANCELLED : call->rpc.err);
}

static bool is_read(int16_t key)
{
    return key == KAFKA_API_DESCRIBE_CONFIGS || key == KAFKA_API_DESCRIBE_ACLS ||
           key == KAFKA_API_DESCRIBE_QUORUM || key == KAFKA_API_LIST_PARTITION_REASSIGNMENTS;
}

static void rpc_init(struct cluster_call *call, cluster_rpc_done_fn done)
{
    struct cluster_rpc_api api = {.request = call->request,
                                  .response = call->response,
                                  .code = call->code,
                                  .is_read = is_read(call->request->key)};
    cluster_rpc_init(&call->rpc, call->cluster, &api, done);
}

/* --- forwarded on behalf of the client -------------------------------------------------------- */

struct cluster_requester cluster_call_requester(const struct cluster_call *call)
{
    return (struct cluster_requester){call->user, call->has_token, call->address, call->client_id};
}

static void unregistration_note(const struct cluster_call *call,
                                const struct kafka_envelope_response *envelope)
{
    const struct kafka_unregister_broker_response *response = cluster_call_unwrap(
        envelope, &kafka_unregister_broker_response_codec, call->version, call->arena);
    if (response)
        cluster_voters_note_unregistration(call->cluster->voters, response->error_code);
}

static void forwarded(struct cluster_rpc *rpc, const void *message)
{
    struct cluster_call *call = CONTAINER_OF(rpc, struct cluster_call, rpc);
    const struct kafka_envelope_response *response = message;
    if (!response) {
        call_fail(call);
        return;
    }
    if (call->request->key == KAFKA_API_UNREGISTER_BROKER)
        unregistration_note(call, response);
    call->output = SLICE_NULL;
    enum err err = ERR_OK;
    if (response->error_code == KAFKA_NONE && response->response_data.size > 0) {
        call->output = arena_copy(call->arena, response->response_data);
        err = call->output.data ? ERR_OK : ERR_NO_MEMORY;
    } else if (response->error_code != KAFKA_UNSUPPORTED_VERSION) {
        log_warn(core_logger(call->cluster->core), "cluster",
                 "the controller rejected a forwarded %s: error %d", call->request->name,
                 response->error_code);
        err = ERR_ACCESS;
    }
    cluster_call_finish(call, err);
}

static void forward_serve(struct cluster_call *call)
{
    struct cluster_requester requester = cluster_call_requester(call);
    rpc_init(call, forwarded);
    cluster_rpc_forward(&call->rpc, &requester, call->bytes);
}

void cluster_call_forward(struct cluster *cluster, struct core *core, struct cluster_call *call)
{
    cluster_call_send(cluster, core, call, forward_serve);
}

/* --- sent as this node ------------------------------------------------------------------------ */

/* Encoding and decoding make a deep copy. */
enum err cluster_call_keep(struct cluster_call *call, const void *response)
{
    const struct kafka_codec *codec = call->response;
    struct wire_writer w;
    wire_writer_init_growing(&w);
    codec->encode(response, codec->version_max, &w);
    struct slice bytes = arena_copy(call->arena, wire_writer_output(&w));
    call->answer = arena_alloc(call->arena, codec->size);
    enum err err = w.error;
    if (!err && (!bytes.data || !call->answer))
        err = ERR_NO_MEMORY;
    if (!err)
        err = wire_kafka_codec_decode(codec, bytes, codec->version_max, call->arena, call->answer);
    wire_writer_deinit(&w);
    return err;
}

static void relayed(struct cluster_rpc *rpc, const void *response)
{
    struct cluster_call *call = CONTAINER_OF(rpc, struct cluster_call, rpc);
    if (response)
        cluster_call_finish(call, cluster_call_keep(call, response));
    else
        call_fail(call);
}

static void relay_serve(struct cluster_call *call)
{
    rpc_init(call, relayed);
    cluster_rpc_send(&call->rpc, cluster_routing_to_controller(), call->asked);
}

void cluster_call_relay(struct cluster *cluster, struct core *core, struct cluster_call *call)
{
    cluster_call_send(cluster, core, call, relay_serve);
}
