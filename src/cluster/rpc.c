// Routes requests to other nodes, and turns every outcome into one later completion.
// SPDX-License-Identifier: Apache-2.0
//
// Every request that this node sends for a client or a module needs the same steps: find the node
// in the metadata, keep the request in memory until the response arrives, and report each failure.
// They are done here, so that a sender only builds its request and interprets the response.
//
// The target is looked up once, when the request is queued. If the leader or the coordinator moves
// afterwards, the old one refuses the request or does not respond, and the sender reports an error.
// The request is not repeated at the new broker, because only the caller knows whether that is
// safe: an append without a producer id, or the end of a transaction, may already have had its
// effect. A caller that retries sends a new request, which is routed by the newest metadata.
//
// Requests to the controller are different. The client repeats them for 30 s across elections, as
// Kafka's brokers do, since administrative changes would otherwise fail at every failover. Their
// callers therefore accept a result such as "already exists" for their own first delivery.
//
// A failure that is known at once still completes later. A callback inside the send would find its
// caller in the middle of an update, on a path that is taken only when memory is short or the node
// is leaving, and that tests therefore rarely reach. The struct is embedded in the caller's, so the
// later completion needs no allocation.
#include "cluster/rpc.h"

#include "cluster/state.h"

/* --- completion ------------------------------------------------------------------------------- */

/* The callback may free the RPC or send it again, so the arena is moved out of it first. */
static void rpc_end(struct cluster_rpc *rpc, const void *response)
{
    CHECK(!list_empty(&rpc->node)); /* invariant 23: it has not completed yet */
    CHECK(!response == (rpc->err != ERR_OK));
    struct arena arena = rpc->arena;
    list_remove(&rpc->node);
    rpc->done(rpc, response);
    arena_deinit(&arena);
}

static void failure_run(struct core *core, struct core_task *task)
{
    rpc_end(CONTAINER_OF(task, struct cluster_rpc, failure), NULL);
}

static void failure_post(struct cluster_rpc *rpc, enum err err)
{
    rpc->err = err;
    core_task_post(rpc->cluster->core, &rpc->failure);
}

static void responded(struct cluster_client_request *pending, const void *response, const char *why)
{
    struct cluster_rpc *rpc = CONTAINER_OF(pending, struct cluster_rpc, pending);
    enum err err = response ? ERR_INVALID : ERR_TIMEOUT;
    if (response && rpc->is_wrapped) {
        response =
            cluster_call_unwrap(response, rpc->api.response, rpc->api.version_min, &rpc->arena);
        why = CLUSTER_RPC_UNDECODABLE;
    }
    if (!response) {
        rpc->err = err;
        rpc->why = why;
    }
    rpc_end(rpc, response);
}

void cluster_rpc_close(struct cluster *cluster)
{
    list_for_each_safe (node, following, &cluster->rpcs) {
        struct cluster_rpc *rpc = LIST_ENTRY(node, struct cluster_rpc, node);
        if (cluster->is_closed) {
            list_remove(node);
            core_task_cancel(&rpc->failure);
            arena_deinit(&rpc->arena);
        } else if (!rpc->err) {
            failure_post(rpc, ERR_CANCELLED);
        }
    }
}

enum err cluster_rpc_err(const struct cluster_rpc_error *errors, int16_t code)
{
    while (errors->code != code && errors->code != CLUSTER_RPC_OTHER)
        errors++;
    return code == KAFKA_NONE ? ERR_OK : errors->err;
}

/* --- building --------------------------------------------------------------------------------- */

void cluster_rpc_init(struct cluster_rpc *rpc, struct cluster *cluster,
                      const struct cluster_rpc_api *api, cluster_rpc_done_fn done)
{
    *rpc = (struct cluster_rpc){.cluster = cluster, .api = *api, .why = "", .done = done};
    arena_init(&rpc->arena, 0);
    list_init(&rpc->node);
    core_task_init(&rpc->failure, failure_run);
}

void *cluster_rpc_alloc(struct cluster_rpc *rpc, size_t count, size_t size)
{
    void *memory = arena_alloc_array(&rpc->arena, count, size);
    if (!memory)
        rpc->err = ERR_NO_MEMORY;
    return memory;
}

void *cluster_rpc_copy(struct cluster_rpc *rpc, const void *from, size_t size)
{
    void *copy = cluster_rpc_alloc(rpc, 1, size);
    return copy ? memcpy(copy, from, size) : NULL;
}

/* --- sending ---------------------------------------------------------------------------------- */

static void rpc_begin(struct cluster_rpc *rpc)
{
    CHECK(list_empty(&rpc->node)); /* invariant 24: it has not been sent yet */
    list_push_back(&rpc->cluster->rpcs, &rpc->node);
}

void cluster_rpc_fail(struct cluster_rpc *rpc, enum err err)
{
    rpc_begin(rpc);
    failure_post(rpc, err);
}

/* Hands rpc->pending to the client. */
static enum err rpc_queue(struct cluster_rpc *rpc, struct cluster_target target)
{
    struct cluster_client *client = rpc->cluster->client;
    int32_t broker = -1;
    if (!client || rpc->err)
        return client ? rpc->err : ERR_CANCELLED;
    if (target.kind == CLUSTER_TARGET_CONTROLLER) {
        if (rpc->api.is_read)
            cluster_client_send_read(client, &rpc->pending);
        else
            cluster_client_send_controller(client, &rpc->pending);
        return ERR_OK;
    }
    enum err err = cluster_routing_find(rpc->cluster, target, &broker);
    return err ? err : cluster_client_send(client, broker, &rpc->pending);
}

static void rpc_send(struct cluster_rpc *rpc, struct cluster_target target,
                     const struct cluster_rpc_api *api, const void *request)
{
    rpc_begin(rpc);
    rpc->pending = (struct cluster_client_request){.request = api->request,
                                                   .message = request,
                                                   .response = api->response,
                                                   .version_min = api->version_min,
                                                   .code = api->code,
                                                   .timeout_ms = api->timeout_ms,
                                                   .done = responded};
    enum err err = rpc_queue(rpc, target);
    if (err)
        failure_post(rpc, err);
}

void cluster_rpc_send(struct cluster_rpc *rpc, struct cluster_target target, const void *request)
{
    rpc_send(rpc, target, &rpc->api, request);
}

static int16_t envelope_code(const void *response)
{
    return ((const struct kafka_envelope_response *)response)->error_code;
}

void cluster_rpc_forward(struct cluster_rpc *rpc, const struct cluster_requester *requester,
                         struct slice request)
{
    static const struct cluster_rpc_api api = {CLUSTER_RPC_CODECS(envelope), .code = envelope_code};
    const void *envelope = cluster_call_wrap(requester, request, &rpc->arena);
    if (!envelope)
        rpc->err = ERR_NO_MEMORY;
    rpc_send(rpc, cluster_routing_to_controller(), &api, envelope);
}

void cluster_rpc_send_as(struct cluster_rpc *rpc, const struct cluster_requester *requester,
                         const void *request)
{
    struct slice bytes = SLICE_NULL;
    if (!rpc->err)
        bytes = cluster_call_write(rpc->api.request, request, rpc->api.version_min,
                                   requester->client_id, &rpc->arena);
    if (!bytes.data)
        rpc->err = ERR_NO_MEMORY;
    rpc->is_wrapped = true;
    cluster_rpc_forward(rpc, requester, bytes);
}

/* --- operations ------------------------------------------------------------------------------- */

void cluster_rpc_operation_init(struct cluster_operation *operation, struct cluster *cluster,
                                void (*run)(struct core *core, struct core_message *message))
{
    *operation =
        (struct cluster_operation){.cluster = cluster, .message.run = run, .is_pending = true};
    list_init(&operation->node);
}

/* After cluster_close(), the owner of the operation is about to be freed. */
void cluster_rpc_operation_end(struct list *node)
{
    struct cluster_operation *operation = LIST_ENTRY(node, struct cluster_operation, node);
    CHECK(operation->is_pending); /* invariant 23 */
    operation->is_pending = false;
    list_remove(node);
    if (!operation->cluster->is_closed)
        core_send(operation->cluster->core, operation->core_id, &operation->message);
}

enum err cluster_rpc_operation_try(struct cluster_operation *operation,
                                   struct cluster_target target,
                                   const struct cluster_batch_ops *ops)
{
    int32_t broker = -1;
    CHECK(operation->is_pending && list_empty(&operation->node)); /* invariant 24 */
    enum err err = cluster_routing_find(operation->cluster, target, &broker);
    if (err)
        cluster_rpc_operation_end(&operation->node);
    else
        cluster_client_add(operation->cluster->client, broker, ops, &operation->node);
    return err;
}

void cluster_rpc_operation_add(struct cluster_operation *operation, struct cluster_target target,
                               const struct cluster_batch_ops *ops)
{
    (void)cluster_rpc_operation_try(operation, target, ops);
}
