// Serves one request at a time: catches up with the topic, and runs the route.
// SPDX-License-Identifier: Apache-2.0
#include "schema/schemas/schemas.h"

#include <stdlib.h>

#include "broker/tenant.h"
#include "schema/schemas/job.h"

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
    schemas->tracker.end = -1;
    schemas_job_follow(schemas);
}

/* --- applying records ------------------------------------------------------------------------- */

/* Runs on a worker thread. */
static enum err record_apply(struct broker_tracker *tracker,
                             const struct broker_tracker_record *record)
{
    struct schemas *schemas = CONTAINER_OF(tracker, struct schemas, tracker);
    struct proposal *proposal = &schemas->proposal;
    if (proposal->batch.buf && proposal->outcome == PROPOSAL_OPEN &&
        record->producer_id >= proposal->producer_id)
        proposal->outcome = record->producer_id == proposal->producer_id &&
                                    schemas_shared_digest(record->records) == proposal->digest
                                ? PROPOSAL_WON
                                : PROPOSAL_LOST;
    enum err err =
        schemas_state_apply(&schemas->state, record->key, record->value, record->timestamp_ms);
    /* The request fails then: if a schema were missed, its id would be assigned again. */
    if (err == ERR_NO_MEMORY)
        return err;
    schemas->skipped += err != ERR_OK;
    return ERR_OK;
}

static void records_skipped(struct broker_tracker *tracker, int64_t next)
{
    struct schemas *schemas = CONTAINER_OF(tracker, struct schemas, tracker);
    log_error(core_logger(schemas->core), "schemas",
              "skipped corrupt schema records first=%lld next=%lld", (long long)tracker->offset,
              (long long)next);
    schemas_state_lose(&schemas->state, next - tracker->offset);
}

static void count_schemas(struct schemas *schemas)
{
    const struct schemas_context *context;
    size_t position = 0;
    schemas->count = 0;
    while ((context = map_next(&schemas->state.contexts, &position)))
        schemas->count += context->ids.count;
}

static void records_account(struct schemas *schemas)
{
    struct core *core = schemas->core;
    struct budget *budget = reactor_budget(core_reactor(core));
    if (schemas->skipped > 0)
        log_warn(core_logger(core), "schemas", "skipped invalid schema records topic=%s count=%zu",
                 SCHEMAS_TOPIC, schemas->skipped);
    schemas->skipped = 0;
    budget_release(budget, schemas->charged);
    schemas->charged = schemas->state.size;
    budget_charge_always(budget, schemas->charged); /* bounded by the size of the topic */
    count_schemas(schemas);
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

static void response_start(struct schemas *schemas)
{
    schemas->work = (struct core_work){.run = response_build, .done = response_built};
    core_work_submit(schemas->core, CORE_LANE_COMPUTE, &schemas->work);
}

/* --- tracking the topic ----------------------------------------------------------------------- */

static void state_is_current(struct schemas *schemas)
{
    schemas->is_loaded = true;
    if (schemas->proposal.batch.buf)
        schemas_write_judge(schemas);
    else
        response_start(schemas);
}

/* Without the leader, a request can still find the schemas that this node has read. */
static void read_fail(struct schemas *schemas, enum err err)
{
    if (err == ERR_NO_MEMORY) {
        schemas_job_fail(schemas, 50301, "The server is out of memory");
    } else if (err != ERR_MOVED) {
        schemas_job_fail(schemas, 50001, err_text(err));
    } else if (schemas->proposal.batch.buf) {
        schemas_write_judge(schemas);
    } else if (schemas->is_loaded && !schemas->job->run) {
        schemas->is_stale = true;
        response_start(schemas);
    } else {
        schemas_job_fail(schemas, 50003, NO_LEADER);
    }
}

static void step_done(struct broker_tracker *tracker, enum err err)
{
    struct schemas *schemas = CONTAINER_OF(tracker, struct schemas, tracker);
    if (!tracker->is_empty)
        records_account(schemas);
    if (err)
        read_fail(schemas, err);
    else if (tracker->is_empty)
        state_is_current(schemas);
    else
        schemas_job_follow(schemas);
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
        broker_tracker_restart(&schemas->tracker);
        schemas->count = 0;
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
    struct broker_tracker *tracker = &schemas->tracker;
    if (!schemas->topic ||
        (schemas->is_shared && tracker->end >= 0 && tracker->offset >= tracker->end))
        state_is_current(schemas);
    else if (schemas->is_shared && tracker->end < 0)
        broker_tracker_find_end(tracker, schemas->topic);
    else
        broker_tracker_read(tracker, schemas->topic);
}

static void job_next(struct schemas *schemas)
{
    struct list *node = schemas->job ? NULL : list_pop_front(&schemas->waiting);
    if (!node)
        return;
    schemas->job = LIST_ENTRY(node, struct schemas_job, node);
    schemas_routes_response_init(&schemas->response);
    schemas->tracker.end = -1;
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
    static const struct broker_tracker_ops ops = {.record = record_apply,
                                                  .skipped = records_skipped,
                                                  .done = step_done,
                                                  .batch_size_max = DECOMPRESSED_MAX,
                                                  .uses_worker = true};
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
    broker_tracker_init(&schemas->tracker, &ops, core);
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
    broker_tracker_deinit(&schemas->tracker);
    schemas_state_deinit(&schemas->state);
    arena_deinit(&schemas->arena);
    free(schemas);
}
