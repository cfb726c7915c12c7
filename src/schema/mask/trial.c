// Tests a mask on the newest records of a topic, and counts the records that each rule matches.
// SPDX-License-Identifier: Apache-2.0
#include "broker/routed.h"
#include "schema/mask/state.h"

#define RECORDS_DEFAULT 100
#define RECORDS_MAX     100000 /* for each partition */
#define READ_SIZE       ((size_t)1 << 20)

/* Lives in the request's arena. */
struct trial {
    struct mask_request *request;
    struct mask_entry *entry;         /* a reference to a copy that omits unparsable records */
    const struct broker_topic *topic; /* a reference */
    int64_t records_max;
    int32_t partition;
    int64_t offset; /* of the next read; -1 until the end of the partition is known */
    int64_t end;
    struct core_task task;
    struct broker_routed_call look;
    struct mask_job job;
    uint64_t *hits;
    uint64_t record_count;
    uint64_t omitted_count;
};

static void trial_respond(const struct trial *trial)
{
    const struct mask_definition *definition = &trial->entry->definition;
    uint8_t memory[BROKER_TOPIC_NAME_SIZE_MAX];
    struct json_writer *w = JSON_WRITER(&(struct text){0}, JSON_PLAIN);
    json_object(w, NULL);
    json_string(w, "topic", broker_account_topic_plain(trial->topic->name, memory));
    json_uint(w, "records", trial->record_count);
    json_uint(w, "omitted", trial->omitted_count);
    json_array(w, "rules");
    for (size_t i = 0; i < definition->rule_count; i++) {
        json_object(w, NULL);
        json_string(w, "rule", definition->rule_texts[i]);
        json_uint(w, "matched", trial->hits[i]);
        json_end(w);
    }
    json_end(w);
    mask_request_respond(trial->request, w);
}

static void trial_end(struct trial *trial, enum err err)
{
    struct mask_entry *entry = trial->entry;
    const struct broker_topic *topic = trial->topic;
    if (err)
        mask_request_fail(trial->request, err);
    else
        trial_respond(trial);
    broker_table_entry_unref(&entry->mask.entry);
    broker_topic_unref(topic);
}

static void trial_continue(struct trial *trial, int64_t offset)
{
    trial->offset = offset;
    core_task_post(trial->request->masks->core, &trial->task);
}

static void look_fail(struct trial *trial)
{
    struct diag why;
    broker_routed_explain(&trial->look, &why);
    diag_set(&trial->request->diag, "Partition %d cannot be read: %s.", trial->partition, why.text);
    trial_end(trial, ERR_IO);
}

static void records_are_masked(struct mask_job *job, enum err err)
{
    struct trial *trial = CONTAINER_OF(job, struct trial, job);
    if (err) {
        trial_end(trial, err);
        return;
    }
    trial->record_count += job->rewrite.record_count + job->rewrite.omitted_count;
    trial->omitted_count += job->rewrite.omitted_count;
    broker_read_release(job->read);
    trial_continue(trial, job->read->store.offset_next);
}

static void records_are_read(struct broker_routed_call *look)
{
    struct trial *trial = CONTAINER_OF(look, struct trial, look);
    struct broker_read *read = &look->read;
    if (look->err == ERR_CORRUPT && read->store.offset_next > trial->offset) {
        trial_continue(trial, read->store.offset_next);
    } else if (look->err) {
        look_fail(trial);
    } else if (read->store.size == 0) {
        broker_read_release(read);
        trial_continue(trial, trial->end);
    } else {
        trial->job = (struct mask_job){.done = records_are_masked,
                                       .masks = trial->request->masks,
                                       .read = read,
                                       .rewrite.rule_hits = trial->hits};
        mask_read_apply(&trial->job, trial->entry, trial->topic);
    }
}

static void ends_are_known(struct broker_routed_call *look)
{
    struct trial *trial = CONTAINER_OF(look, struct trial, look);
    trial->end = look->end;
    if (look->err)
        look_fail(trial);
    else
        trial_continue(trial, MAX(MAX(look->log_start, 0), look->end - trial->records_max));
}

static void trial_run(struct core *core, struct core_task *task)
{
    struct trial *trial = CONTAINER_OF(task, struct trial, task);
    if (trial->offset >= 0 && trial->offset >= trial->end) {
        trial->partition++;
        trial->offset = -1;
    }
    if ((uint32_t)trial->partition == trial->topic->partition_count) {
        trial_end(trial, ERR_OK);
        return;
    }
    trial->look = (struct broker_routed_call){
        .done = trial->offset < 0 ? ends_are_known : records_are_read,
        .topic = trial->topic,
        .partition = trial->partition,
        .read_committed = true,
        .may_retry = true,
        .read = {.offset = trial->offset,
                 .size_max = READ_SIZE,
                 .want_one = true,
                 .want_memory = true},
    };
    if (trial->offset < 0)
        broker_routed_ends(core, &trial->look);
    else
        broker_routed_read(core, &trial->look, trial->end);
}

static enum err topic_find(struct mask_request *request, const struct broker_mask *mask,
                           const struct broker_topic **out)
{
    struct core *core = request->masks->core;
    struct slice name = json_get_string(request->body, "topic");
    if (name.size == 0 && mask->is_prefix) {
        diag_set(&request->diag, "The mask covers a prefix, so the test needs a topic.");
        return ERR_INVALID;
    }
    name = name.size > 0 ? name : mask->topic;
    struct slice stored = mask_request_topic(request, name);
    if (!stored.data)
        return ERR_NO_MEMORY;
    *out = broker_topic_find(core, BROKER_SCOPE_BOTH, stored);
    int size = (int)MIN(name.size, (size_t)BROKER_TOPIC_NAME_SIZE_MAX);
    if (!broker_authorizer_allows(core, &request->caller, SECURITY_ACL_TOPIC, SECURITY_ACL_READ,
                                  stored)) {
        diag_set(&request->diag, "The test requires READ on the topic %.*s.", size,
                 (const char *)name.data);
        return ERR_ACCESS;
    }
    if (*out && broker_mask_covers(mask, stored))
        return ERR_OK;
    diag_set(&request->diag, "The topic %.*s %s.", size, (const char *)name.data,
             *out ? "is not covered by the mask" : "does not exist");
    return *out ? ERR_INVALID : ERR_NOT_FOUND;
}

static enum err trial_init(struct mask_request *request, struct trial *trial)
{
    const struct mask_entry *entry = mask_request_entry(request);
    const struct json_node *records = json_get(request->body, "records");
    const struct broker_topic *topic = NULL;
    *trial = (struct trial){.request = request, .records_max = RECORDS_DEFAULT, .offset = -1};
    if (!entry)
        return ERR_NOT_FOUND;
    if (entry->problem) {
        diag_set(&request->diag, "%s", entry->problem);
        return ERR_INVALID;
    }
    if (records && (!json_to_int(records, &trial->records_max) || trial->records_max < 1 ||
                    trial->records_max > RECORDS_MAX)) {
        diag_set(&request->diag, "The number of records must be between 1 and %d.", RECORDS_MAX);
        return ERR_INVALID;
    }
    enum err err = topic_find(request, &entry->mask, &topic);
    if (err)
        return err;
    trial->hits =
        arena_alloc_array(&request->arena, entry->definition.rule_count + 1, sizeof(*trial->hits));
    if (trial->hits)
        trial->entry = mask_table_entry_new(request->masks->core, request->key, entry->json);
    if (!trial->entry)
        return ERR_NO_MEMORY;
    trial->entry->definition.stops = false;
    trial->topic = broker_topic_ref(topic);
    core_task_init(&trial->task, trial_run);
    return ERR_OK;
}

void mask_trial_start(void *arg, struct slice query, struct admin_call *call)
{
    struct mask_request *request = mask_request_new_read(arg, call);
    if (!request || !mask_request_is_allowed(request, SECURITY_ACL_ALTER))
        return;
    struct trial *trial = arena_alloc(&request->arena, sizeof(*trial));
    enum err err = trial ? trial_init(request, trial) : ERR_NO_MEMORY;
    if (err)
        mask_request_fail(request, err);
    else
        core_task_post(request->masks->core, &trial->task);
}
