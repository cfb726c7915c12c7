// Serves one request at a time: catches up with the topic, runs the route, appends its records.
// SPDX-License-Identifier: Apache-2.0
#include "service/schemas/schemas.h"

#include <stdlib.h>

#include "broker/tenant.h"
#include "lib/record/build.h"
#include "state/group/group.h"

#define READ_SIZE        ((size_t)1 << 20)
#define BATCH_SIZE_MAX   ((size_t)8 << 20)
#define DECOMPRESSED_MAX ((size_t)64 << 20) /* limit on one decompressed batch */
/* The group in which Confluent's registries elect their leader. */
#define CONFLUENT_GROUP "schema-registry"

struct schemas {
    struct core *core;
    struct arena arena;
    struct slice name; /* stored name of the topic; confluent_group is a stored name too */
    struct slice confluent_group;
    struct schemas_state state; /* owned by the worker thread while it runs, else by core 0 */
    size_t charged;             /* bytes charged to the budget for the state */
    size_t count;               /* number of schemas, as last counted on core 0 */
    struct list waiting;
    struct schemas_job *job; /* the request being served, or NULL */
    struct schemas_response response;
    const struct broker_topic *topic; /* a reference; NULL until the topic exists */
    int64_t offset;                   /* offset of the next record to read */
    int64_t offset_before; /* value of offset before the batches that are being applied */
    struct broker_read read;
    struct core_work work;
    struct slice batches;  /* owned; the worker thread applies them */
    size_t skipped;        /* invalid records that the worker skipped */
    bool is_out_of_memory; /* the worker ran out of memory; the batches must be applied again */
    struct group_describe confluent;
    struct broker_topic_create create;
    struct broker_append append;
    struct schemas_job load; /* a no-op request that preloads the topic for the first client */
    bool is_stopping;
};

static void follow(struct schemas *schemas);
static void job_next(struct schemas *schemas);

/* --- completing a request --------------------------------------------------------------------- */

static void finish(struct schemas *schemas)
{
    struct schemas_job *job = schemas->job;
    struct schemas_response response = schemas->response;
    struct core *core = schemas->core;
    schemas->job = NULL; /* done() may submit the next request */
    job->done(job, response.status, text_slice(&response.body));
    schemas_routes_response_deinit(&response);
    job_next(schemas);
    broker_release(core);
}

static void fail(struct schemas *schemas, int code, const char *message)
{
    struct schemas_response *response = &schemas->response;
    schemas_json_write_error(&response->body, code, slice_text(message));
    response->status = code / 100;
    finish(schemas);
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
        follow(schemas);
        return;
    }
    /* Fail the request: if a schema in the topic were missed, its id would be assigned again. */
    schemas->is_out_of_memory = false;
    schemas->offset = schemas->offset_before;
    fail(schemas, 50301, "The server is out of memory");
}

/* Copies the chunks into one buffer, because a batch may span two of them. */
static bool read_copy(struct schemas *schemas)
{
    const struct store_read *read = &schemas->read.store;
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

static void records_appended(struct broker_call *call)
{
    struct schemas *schemas = CONTAINER_OF(call, struct schemas, append.call);
    buf_unref(schemas->append.batch.buf);
    if (call->err)
        fail(schemas, 50001, call->diag.text[0] ? call->diag.text : err_text(call->err));
    else
        finish(schemas);
}

static enum err batch_build(struct schemas *schemas, struct buf_range *out)
{
    struct build build;
    build_init(&build, BATCH_SIZE_MAX);
    enum err err = ERR_OK;
    for (const struct schemas_record *one = schemas->response.records; one && !err;
         one = one->next) {
        const struct build_record record = {
            .timestamp_ms = core_wall_ms(schemas->core), .key = one->key, .value = one->value};
        err = build_add(&build, &record);
    }
    struct buf *buf = err ? NULL : buf_pool_get(core_buffers(schemas->core), build_size(&build));
    if (buf) {
        build_write(&build, buf->data);
        *out = (struct buf_range){.buf = buf, .size = (uint32_t)build_size(&build)};
    }
    build_deinit(&build);
    return err || buf ? err : ERR_NO_MEMORY;
}

static void records_append(struct schemas *schemas)
{
    if (strcmp(schemas->topic->config->cleanup_policy, "compact") != 0) {
        fail(schemas, 50001,
             "The topic _schemas would lose schemas because its cleanup.policy is not compact: set "
             "cleanup.policy=compact");
        return;
    }
    schemas->append =
        (struct broker_append){.call.done = records_appended, .internal = true, .is_open = true};
    enum err err = batch_build(schemas, &schemas->append.batch);
    if (err)
        broker_call_fail(schemas->core, &schemas->append.call, err);
    else
        broker_append(schemas->core, schemas->topic, 0, &schemas->append);
}

static void topic_created(struct broker_call *call)
{
    struct schemas *schemas = CONTAINER_OF(call, struct schemas, create.call);
    const struct broker_topic *topic =
        broker_topic_find(schemas->core, BROKER_SCOPE_LOCAL, schemas->name);
    if (!topic) {
        fail(schemas, 50001, call->diag.text[0] ? call->diag.text : err_text(call->err));
        return;
    }
    schemas->topic = broker_topic_ref(topic);
    schemas->offset = 0;
    records_append(schemas);
}

static void topic_create(struct schemas *schemas)
{
    static const struct broker_setting_pair settings[] = {
        {SLICE_LITERAL("cleanup.policy"), SLICE_LITERAL("compact")}};
    schemas->create = (struct broker_topic_create){.call.done = topic_created,
                                                   .name = schemas->name,
                                                   .partition_count = 1,
                                                   .replication_factor = -1,
                                                   .settings = settings,
                                                   .setting_count = COUNT_OF(settings)};
    broker_topic_create(schemas->core, &schemas->create);
}

/* Refuses to write while a Confluent registry is running, because two writers would assign the same
 * id twice. */
static void confluent_described(struct broker_call *call)
{
    struct schemas *schemas = CONTAINER_OF(call, struct schemas, confluent.call);
    bool is_there = !call->err && schemas->confluent.member_count > 0;
    arena_deinit(&schemas->confluent.arena);
    if (is_there)
        fail(schemas, 50004,
             "Another schema registry is running (consumer group schema-registry) and is the only "
             "writer: send the request to it, or stop it");
    else if (schemas->topic)
        records_append(schemas);
    else
        topic_create(schemas);
}

static void response_built(struct core *core, struct core_work *work)
{
    struct schemas *schemas = CONTAINER_OF(work, struct schemas, work);
    if (!schemas->response.records) {
        finish(schemas);
        return;
    }
    if (budget_is_full(reactor_budget(core_reactor(core)))) {
        fail(schemas, 50301, "The server is out of memory");
        return;
    }
    schemas->confluent = (struct group_describe){.call.done = confluent_described,
                                                 .group_id = schemas->confluent_group};
    arena_init(&schemas->confluent.arena, 0);
    group_describe(core, &schemas->confluent);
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

static void read_done(struct broker_call *call)
{
    struct schemas *schemas = CONTAINER_OF(call, struct schemas, read.call);
    struct broker_read *read = &schemas->read;
    if (call->err == ERR_OUT_OF_RANGE && schemas->offset < read->log_start) {
        schemas->offset = read->log_start;
        follow(schemas);
        return;
    }
    if (call->err == ERR_CORRUPT && read->store.offset_next > schemas->offset) {
        log_error(core_logger(schemas->core), "schemas",
                  "skipped corrupt schema records first=%lld next=%lld", (long long)schemas->offset,
                  (long long)read->store.offset_next);
        schemas_state_lose(&schemas->state, read->store.offset_next - schemas->offset);
        schemas->offset = read->store.offset_next;
        follow(schemas);
        return;
    }
    if (call->err) {
        fail(schemas, 50001, call->diag.text[0] ? call->diag.text : err_text(call->err));
        return;
    }
    if (read->store.offset_next <= schemas->offset) {
        broker_read_release(read);
        work_submit(schemas, response_build, response_built);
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
        fail(schemas, 50301, "The server is out of memory");
}

/* Looks up the topic, which may have been deleted and recreated. */
static void topic_refresh(struct schemas *schemas)
{
    const struct broker_topic *topic =
        broker_topic_find(schemas->core, BROKER_SCOPE_LOCAL, schemas->name);
    if (schemas->topic && (!topic || !uuid_equal(&topic->id, &schemas->topic->id))) {
        uint64_t seed = schemas->state.seed;
        schemas_state_deinit(&schemas->state);
        schemas_state_init(&schemas->state, seed);
        schemas->offset = 0;
        schemas->count = 0;
    }
    if (topic == schemas->topic)
        return;
    if (schemas->topic)
        broker_topic_unref(schemas->topic);
    schemas->topic = topic ? broker_topic_ref(topic) : NULL;
}

/* Reads to the end of the topic, then serves the request. */
static void follow(struct schemas *schemas)
{
    if (schemas->is_stopping) {
        fail(schemas, 50301, "The server is stopping");
        return;
    }
    topic_refresh(schemas);
    if (!schemas->topic) {
        work_submit(schemas, response_build, response_built);
        return;
    }
    schemas->read = (struct broker_read){.call.done = read_done,
                                         .offset = schemas->offset,
                                         .epoch = BROKER_EPOCH_ANY,
                                         .size_max = READ_SIZE,
                                         .want_one = true,
                                         .want_memory = true};
    broker_read(schemas->core, broker_partition_at(schemas->topic, 0), &schemas->read);
}

static void job_next(struct schemas *schemas)
{
    struct list *node = schemas->job ? NULL : list_pop_front(&schemas->waiting);
    if (!node)
        return;
    schemas->job = LIST_ENTRY(node, struct schemas_job, node);
    schemas_routes_response_init(&schemas->response);
    broker_hold(schemas->core);
    follow(schemas);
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
    free((void *)schemas->batches.data);
    schemas_state_deinit(&schemas->state);
    arena_deinit(&schemas->arena);
    free(schemas);
}
