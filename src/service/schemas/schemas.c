// Serves one request at a time: catches up with the topic, and runs the route.
// SPDX-License-Identifier: Apache-2.0
#include "service/schemas/schemas.h"

#include <stdlib.h>

#include "broker/tenant.h"
#include "lib/record/codec.h"
#include "service/schemas/job.h"

#define READ_SIZE        ((size_t)1 << 20)
#define DECOMPRESSED_MAX ((size_t)64 << 20) /* limit on one decompressed batch */
/* The group in which Confluent's registries elect their leader. */
#define CONFLUENT_GROUP "schema-registry"
#define NO_LEADER       "The leader of the topic _schemas does not respond"
#define PROPOSAL_NS     UINT64_C(20000000000) /* limit on the attempts to append in a cluster */

static void job_next(struct schemas *schemas);

/* --- completing a request --------------------------------------------------------------------- */

void schemas_job_finish(struct schemas *schemas)
{
    struct schemas_job *job = schemas->job;
    struct schemas_response response = schemas->response;
    struct core *core = schemas->core;
    buf_unref(schemas->proposal.batch.buf);
    schemas->proposal.batch.buf = NULL;
    schemas->job = NULL; /* done() may submit the next request */
    job->done(job, response.status, text_slice(&response.body));
    schemas_routes_response_deinit(&response);
    job_next(schemas);
    broker_release(core);
}

void schemas_job_fail(struct schemas *schemas, int code, const char *message)
{
    struct schemas_response *response = &schemas->response;
    schemas_json_write_error(&response->body, code, slice_text(message));
    response->status = code / 100;
    schemas_job_finish(schemas);
}

void schemas_job_restart(struct schemas *schemas)
{
    buf_unref(schemas->proposal.batch.buf);
    schemas->proposal.batch.buf = NULL;
    schemas_routes_response_deinit(&schemas->response);
    schemas_routes_response_init(&schemas->response);
    schemas->end = -1;
    schemas_job_follow(schemas);
}

/* --- applying records ------------------------------------------------------------------------- */

static void batch_apply(struct schemas *schemas, struct slice batch, struct codec_output *scratch)
{
    struct batch_header header;
    struct slice records;
    struct record record;
    enum err err = batch_check(batch, &header);
    if (!err)
        err = codec_batch_records(batch, scratch, &records);
    schemas->is_out_of_memory |= err == ERR_NO_MEMORY;
    schemas->skipped += err && err != ERR_NO_MEMORY;
    if (err || header.attributes & BATCH_CONTROL)
        return;
    struct proposal *proposal = &schemas->proposal;
    if (proposal->batch.buf && proposal->outcome == PROPOSAL_OPEN &&
        header.producer_id >= proposal->producer_id)
        proposal->outcome = header.producer_id == proposal->producer_id &&
                                    schemas_shared_digest(records) == proposal->digest
                                ? PROPOSAL_WON
                                : PROPOSAL_LOST;
    while (!schemas->is_out_of_memory && record_next(&records, &record) == ERR_OK) {
        err = schemas_state_apply(&schemas->state, record.key, record.value,
                                  header.base_timestamp_ms + record.timestamp_delta_ms);
        schemas->is_out_of_memory = err == ERR_NO_MEMORY;
        schemas->skipped += err && err != ERR_NO_MEMORY;
    }
}

/* Runs on a worker thread. */
static void batches_apply(struct core_work *work)
{
    struct schemas *schemas = CONTAINER_OF(work, struct schemas, work);
    struct slice rest = schemas->batches;
    struct batch_header header;
    struct codec_output scratch;
    codec_output_init(&scratch, DECOMPRESSED_MAX);
    while (!schemas->is_out_of_memory && rest.size >= BATCH_HEADER_SIZE &&
           batch_header_read(rest, &header) == ERR_OK && header.size <= rest.size) {
        batch_apply(schemas, slice_make(rest.data, header.size), &scratch);
        rest = slice_make(rest.data + header.size, rest.size - header.size);
    }
    codec_output_deinit(&scratch);
}

static void count_schemas(struct schemas *schemas)
{
    const struct schemas_context *context;
    size_t position = 0;
    schemas->count = 0;
    while ((context = map_next(&schemas->state.contexts, &position)))
        schemas->count += context->ids.count;
}

static void batches_applied(struct core *core, struct core_work *work)
{
    struct schemas *schemas = CONTAINER_OF(work, struct schemas, work);
    struct budget *budget = reactor_budget(core_reactor(core));
    free((void *)schemas->batches.data);
    schemas->batches = SLICE_NULL;
    if (schemas->skipped > 0)
        log_warn(core_logger(core), "schemas", "skipped invalid schema records topic=%s count=%zu",
                 SCHEMAS_TOPIC, schemas->skipped);
    schemas->skipped = 0;
    budget_release(budget, schemas->charged);
    schemas->charged = schemas->state.size;
    budget_charge_always(budget, schemas->charged); /* bounded by the size of the topic */
    count_schemas(schemas);
    if (!schemas->is_out_of_memory) {
        schemas_job_follow(schemas);
        return;
    }
    /* Fail the request: if a schema in the topic were missed, its id would be assigned again. */
    schemas->is_out_of_memory = false;
    schemas->offset = schemas->offset_before;
    schemas_job_fail(schemas, 50301, "The server is out of memory");
}

/* Copies the chunks into one buffer, because a batch may span two of them. */
static bool read_copy(struct schemas *schemas)
{
    const struct store_read *read = &schemas->routed.read.store;
    uint8_t *copy = malloc(read->size);
    size_t at = 0;
    for (unsigned i = 0; i < read->chunk_count && copy; i++) {
        struct slice piece = buf_range_slice(read->chunks[i].bytes);
        CHECK(piece.data && piece.size <= read->size - at);
        memcpy(copy + at, piece.data, piece.size);
        at += piece.size;
    }
    schemas->batches = slice_make(copy, at);
    return copy != NULL;
}

/* --- responding ------------------------------------------------------------------------------- */

static void response_built(struct core *core, struct core_work *work)
{
    struct schemas *schemas = CONTAINER_OF(work, struct schemas, work);
    if (schemas->is_stale && (schemas->response.records || schemas->response.status >= 400)) {
        schemas_job_fail(schemas, 50003, NO_LEADER);
        return;
    }
    if (!schemas->response.records) {
        schemas_job_finish(schemas);
        return;
    }
    if (budget_is_full(reactor_budget(core_reactor(core)))) {
        schemas_job_fail(schemas, 50301, "The server is out of memory");
        return;
    }
    schemas_write_start(schemas);
}

/* Runs on a worker thread. */
static void response_build(struct core_work *work)
{
    struct schemas *schemas = CONTAINER_OF(work, struct schemas, work);
    if (schemas->job->run)
        schemas->job->run(schemas->job, &schemas->state);
    else
        schemas_routes_serve(&schemas->state, &schemas->job->request, &schemas->response);
}

static void work_submit(struct schemas *schemas, void (*run)(struct core_work *work),
                        void (*done)(struct core *core, struct core_work *work))
{
    schemas->work = (struct core_work){.run = run, .done = done};
    core_work_submit(schemas->core, CORE_LANE_BULK, &schemas->work);
}

/* --- following the topic ---------------------------------------------------------------------- */

static void state_is_current(struct schemas *schemas)
{
    schemas->is_loaded = true;
    if (schemas->proposal.batch.buf)
        schemas_write_judge(schemas);
    else
        work_submit(schemas, response_build, response_built);
}

/* Without the leader, a request can still find the schemas that this node has read. */
static void read_fail(struct schemas *schemas, enum err err)
{
    if (err != ERR_MOVED) {
        schemas_job_fail(schemas, 50001, err_text(err));
    } else if (schemas->proposal.batch.buf) {
        schemas_write_judge(schemas);
    } else if (schemas->is_loaded && !schemas->job->run) {
        schemas->is_stale = true;
        work_submit(schemas, response_build, response_built);
    } else {
        schemas_job_fail(schemas, 50003, NO_LEADER);
    }
}

static void end_found(struct broker_routed_call *call)
{
    struct schemas *schemas = CONTAINER_OF(call, struct schemas, routed);
    if (call->err) {
        read_fail(schemas, call->err);
        return;
    }
    schemas->end = call->end;
    schemas_job_follow(schemas);
}

static void read_done(struct broker_routed_call *call)
{
    struct schemas *schemas = CONTAINER_OF(call, struct schemas, routed);
    struct broker_read *read = &call->read;
    if (call->err == ERR_OUT_OF_RANGE && schemas->offset < read->log_start) {
        schemas->offset = read->log_start;
        schemas_job_follow(schemas);
        return;
    }
    if (call->err == ERR_CORRUPT && read->store.offset_next > schemas->offset) {
        log_error(core_logger(schemas->core), "schemas",
                  "skipped corrupt schema records first=%lld next=%lld", (long long)schemas->offset,
                  (long long)read->store.offset_next);
        schemas_state_lose(&schemas->state, read->store.offset_next - schemas->offset);
        schemas->offset = read->store.offset_next;
        schemas_job_follow(schemas);
        return;
    }
    if (call->err) {
        read_fail(schemas, call->err);
        return;
    }
    if (read->store.offset_next <= schemas->offset) {
        broker_read_release(read);
        state_is_current(schemas);
        return;
    }
    bool is_copied = read->store.size == 0 || read_copy(schemas);
    schemas->offset_before = schemas->offset;
    if (is_copied)
        schemas->offset = read->store.offset_next;
    broker_read_release(read);
    if (is_copied)
        work_submit(schemas, batches_apply, batches_applied);
    else
        schemas_job_fail(schemas, 50301, "The server is out of memory");
}

static void local_read_done(struct broker_call *call)
{
    struct schemas *schemas = CONTAINER_OF(call, struct schemas, routed.read.call);
    schemas->routed.err = call->err;
    read_done(&schemas->routed);
}

/* A member keeps the topic that it had as a standalone server, until it is moved to the cluster. */
const struct broker_topic *schemas_job_topic(const struct schemas *schemas)
{
    const struct broker_topic *topic =
        broker_topic_find(schemas->core, BROKER_SCOPE_LOCAL, schemas->name);
    return topic ? topic : broker_topic_find(schemas->core, BROKER_SCOPE_CLUSTER, schemas->name);
}

/* Looks up the topic, which may have been deleted and recreated. */
static void topic_refresh(struct schemas *schemas)
{
    const struct broker_topic *topic = schemas_job_topic(schemas);
    schemas->is_shared = topic && broker_topic_is_in_cluster(schemas->core, topic);
    if (schemas->topic && (!topic || !uuid_equal(&topic->id, &schemas->topic->id))) {
        uint64_t seed = schemas->state.seed;
        schemas_state_deinit(&schemas->state);
        schemas_state_init(&schemas->state, seed);
        schemas->offset = 0;
        schemas->count = 0;
        schemas->end = -1;
        schemas->is_loaded = false;
        schemas->proposal.outcome = PROPOSAL_LOST;
    }
    if (topic == schemas->topic)
        return;
    if (schemas->topic)
        broker_topic_unref(schemas->topic);
    schemas->topic = topic ? broker_topic_ref(topic) : NULL;
}

void schemas_job_follow(struct schemas *schemas)
{
    if (schemas->is_stopping) {
        schemas_job_fail(schemas, 50301, "The server is stopping");
        return;
    }
    topic_refresh(schemas);
    if (!schemas->topic && !broker_cluster_is_known(schemas->core)) {
        schemas_job_fail(schemas, 50003, "The topics of the cluster are not known yet");
        return;
    }
    if (!schemas->topic ||
        (schemas->is_shared && schemas->end >= 0 && schemas->offset >= schemas->end)) {
        state_is_current(schemas);
        return;
    }
    struct broker_routed_call *routed = &schemas->routed;
    *routed = (struct broker_routed_call){.done = schemas->end < 0 ? end_found : read_done,
                                          .topic = schemas->topic,
                                          .is_committed = true,
                                          .may_retry = true};
    if (schemas->is_shared && schemas->end < 0) {
        broker_routed_ends(schemas->core, routed);
        return;
    }
    routed->read = (struct broker_read){.call.done = local_read_done,
                                        .offset = schemas->offset,
                                        .epoch = BROKER_EPOCH_ANY,
                                        .size_max = READ_SIZE,
                                        .want_one = true,
                                        .want_memory = true};
    if (schemas->is_shared)
        broker_routed_read(schemas->core, routed, schemas->end);
    else
        broker_read(schemas->core, broker_partition_at(schemas->topic, 0), &routed->read);
}

static void job_next(struct schemas *schemas)
{
    struct list *node = schemas->job ? NULL : list_pop_front(&schemas->waiting);
    if (!node)
        return;
    schemas->job = LIST_ENTRY(node, struct schemas_job, node);
    schemas_routes_response_init(&schemas->response);
    schemas->end = -1;
    schemas->is_stale = false;
    schemas->deadline_ns = core_now_ns(schemas->core) + PROPOSAL_NS;
    broker_hold(schemas->core);
    schemas_job_follow(schemas);
}

/* --- public functions ------------------------------------------------------------------------- */

static void loaded(struct schemas_job *job, int status, struct slice body)
{
}

size_t schemas_count(const struct schemas *schemas)
{
    return schemas->count;
}

void schemas_load(struct schemas *schemas)
{
    schemas->load = (struct schemas_job){
        .request = {.method = SLICE_LITERAL("GET"), .path = SLICE_LITERAL("/")}, .done = loaded};
    if (broker_topic_find(schemas->core, BROKER_SCOPE_LOCAL, schemas->name))
        schemas_serve(schemas, &schemas->load);
}

void schemas_stop(struct schemas *schemas)
{
    schemas->is_stopping = true;
}

void schemas_serve(struct schemas *schemas, struct schemas_job *job)
{
    list_push_back(&schemas->waiting, &job->node);
    job_next(schemas);
}

enum err schemas_open(struct core *core, struct slice account, struct schemas **out)
{
    const struct security_principal owner = {.login = SECURITY_LOGIN_PASSWORD, .account = account};
    struct schemas *schemas = calloc(1, sizeof(*schemas));
    if (!schemas)
        return ERR_NO_MEMORY;
    arena_init(&schemas->arena, 0);
    schemas->name = broker_tenant_topic(&owner, SLICE_LITERAL(SCHEMAS_TOPIC), &schemas->arena);
    schemas->confluent_group =
        broker_tenant_id(&owner, SLICE_LITERAL(CONFLUENT_GROUP), &schemas->arena);
    if (!schemas->name.data || !schemas->confluent_group.data) {
        arena_deinit(&schemas->arena);
        free(schemas);
        return ERR_NO_MEMORY;
    }
    schemas->core = core;
    list_init(&schemas->waiting);
    core_timer_init(&schemas->proposal.timer, schemas_write_retry);
    schemas_state_init(&schemas->state, core_random(core));
    *out = schemas;
    return ERR_OK;
}

void schemas_close(struct schemas *schemas)
{
    if (!schemas)
        return;
    if (schemas->job)
        schemas_routes_response_deinit(&schemas->response);
    if (schemas->topic)
        broker_topic_unref(schemas->topic);
    core_timer_cancel(schemas->core, &schemas->proposal.timer);
    buf_unref(schemas->proposal.batch.buf);
    free((void *)schemas->batches.data);
    schemas_state_deinit(&schemas->state);
    arena_deinit(&schemas->arena);
    free(schemas);
}
