// Appends the records of a change to the topic of the schemas, which it creates if necessary.
// SPDX-License-Identifier: Apache-2.0
#include "cluster/create.h"
#include "lib/record/build.h"
#include "schema/schemas/job.h"

#define BATCH_SIZE_MAX ((size_t)8 << 20)
#define RETRY_NS       UINT64_C(20000000)

static void records_appended(struct broker_call *call)
{
    struct schemas *schemas = CONTAINER_OF(call, struct schemas, append.call);
    buf_unref(schemas->append.batch.buf);
    if (call->err)
        schemas_job_fail(schemas, 50001,
                         call->diag.text[0] ? call->diag.text : err_text(call->err));
    else
        schemas_job_finish(schemas);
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
        if (schemas->is_shared) {
            build.header.producer_id = SCHEMAS_SHARED_PRODUCER + schemas->tracker.offset;
            build.header.producer_epoch = 0;
            build.header.base_sequence = 0;
        }
        build_write(&build, buf->data);
        *out = (struct buf_range){.buf = buf, .size = (uint32_t)build_size(&build)};
    }
    build_deinit(&build);
    return err || buf ? err : ERR_NO_MEMORY;
}

void schemas_write_retry(struct core *core, struct core_timer *timer)
{
    struct schemas *schemas = CONTAINER_OF(timer, struct schemas, proposal.timer);
    schemas_shared_append(core, schemas->topic, schemas->proposal.batch, &schemas->proposal.shared);
}

static void proposal_sent(struct schemas_shared *shared, enum err err, const char *why)
{
    struct schemas *schemas = CONTAINER_OF(shared, struct schemas, proposal.shared);
    schemas->tracker.end = -1;
    if (err)
        schemas_job_fail(schemas, 50001, why);
    else
        schemas_job_follow(schemas);
}

static void proposal_send(struct schemas *schemas)
{
    struct proposal *proposal = &schemas->proposal;
    enum err err = batch_build(schemas, &proposal->batch);
    if (err) {
        schemas_job_fail(schemas, 50001, err_text(err));
        return;
    }
    uint8_t *bytes = proposal->batch.buf->data;
    batch_seal(bytes, proposal->batch.size);
    proposal->digest = schemas_shared_digest(
        slice_make(bytes + BATCH_HEADER_SIZE, proposal->batch.size - BATCH_HEADER_SIZE));
    proposal->producer_id = SCHEMAS_SHARED_PRODUCER + schemas->tracker.offset;
    proposal->outcome = PROPOSAL_OPEN;
    proposal->shared.done = proposal_sent;
    schemas_write_retry(schemas->core, &proposal->timer);
}

void schemas_write_judge(struct schemas *schemas)
{
    uint64_t now_ns = core_now_ns(schemas->core);
    if (schemas->proposal.outcome == PROPOSAL_WON)
        schemas_job_finish(schemas);
    else if (now_ns >= schemas->deadline_ns || !schemas->topic)
        schemas_job_fail(schemas, 50002, "The change timed out, and may still be stored");
    else if (schemas->proposal.outcome == PROPOSAL_LOST)
        schemas_job_restart(schemas);
    else
        core_timer_set(schemas->core, &schemas->proposal.timer, now_ns + RETRY_NS);
}

static void records_append(struct schemas *schemas)
{
    if (strcmp(schemas->topic->config->cleanup_policy, "compact") != 0) {
        schemas_job_fail(
            schemas, 50001,
            "The topic _schemas would lose schemas because its cleanup.policy is not compact: set "
            "cleanup.policy=compact");
        return;
    }
    if (schemas->is_shared) {
        proposal_send(schemas);
        return;
    }
    schemas->append = (struct broker_append){
        .call.done = records_appended, .origin = BROKER_ORIGIN_SERVER, .is_open = true};
    enum err err = batch_build(schemas, &schemas->append.batch);
    if (err)
        broker_call_fail(schemas->core, &schemas->append.call, err);
    else
        broker_append(schemas->core, schemas->topic, 0, &schemas->append);
}

static void topic_created(struct broker_call *call)
{
    struct schemas *schemas = CONTAINER_OF(call, struct schemas, create.call);
    if (schemas_job_topic(schemas))
        schemas_job_restart(schemas); /* another node may have created and written it */
    else
        schemas_job_fail(schemas, 50001,
                         call->diag.text[0] ? call->diag.text : err_text(call->err));
}

static void topic_create(struct schemas *schemas)
{
    static const struct broker_setting_pair settings[] = {
        {SLICE_LITERAL("cleanup.policy"), SLICE_LITERAL("compact")}};
    bool is_member = broker_cluster_is_on(schemas->core);
    schemas->create = (struct broker_topic_create){
        .call.done = topic_created,
        .scope = BROKER_SCOPE_CLUSTER,
        .internal = is_member,
        .name = schemas->name,
        .partition_count = 1,
        .replication_factor = is_member ? CLUSTER_CREATE_ON_QUERY_NODES : -1,
        .settings = settings,
        .setting_count = COUNT_OF(settings)};
    broker_topic_create(schemas->core, &schemas->create);
}

/* Refuses to write while a Confluent registry is running, because two writers would assign the same
 * id twice. */
static void write_unless(struct schemas *schemas, bool is_there)
{
    if (is_there)
        schemas_job_fail(
            schemas, 50004,
            "Another schema registry is running (consumer group schema-registry) and is the only "
            "writer: send the request to it, or stop it");
    else if (schemas->topic)
        records_append(schemas);
    else
        topic_create(schemas);
}

static void groups_listed(struct cluster_groups *groups)
{
    struct schemas *schemas = CONTAINER_OF(groups, struct schemas, groups);
    bool is_there = schemas_shared_has_members(groups, schemas->confluent_group);
    text_deinit(&groups->fault);
    arena_deinit(&groups->arena);
    write_unless(schemas, is_there);
}

static void confluent_described(struct broker_call *call)
{
    struct schemas *schemas = CONTAINER_OF(call, struct schemas, confluent.call);
    bool is_there = !call->err && schemas->confluent.member_count > 0;
    arena_deinit(&schemas->confluent.arena);
    if (call->err != ERR_MOVED || !schemas->is_shared) {
        write_unless(schemas, is_there);
        return;
    }
    schemas->groups =
        (struct cluster_groups){.done = groups_listed, .only = schemas->confluent_group};
    arena_init(&schemas->groups.arena, 0);
    (void)broker_cluster_groups_list(schemas->core, &schemas->groups);
}

void schemas_write_start(struct schemas *schemas)
{
    schemas->confluent = (struct group_describe){.call.done = confluent_described,
                                                 .group_id = schemas->confluent_group};
    arena_init(&schemas->confluent.arena, 0);
    group_describe(schemas->core, &schemas->confluent);
}
