// Tests a mask on the newest records of a topic, and counts the records that each rule matches.
// SPDX-License-Identifier: Apache-2.0
#include "schema/mask/state.h"

#define RECORDS_OF_TEST 100
#define RECORDS_OF_ALL  1000
#define READ_SIZE       ((size_t)1 << 20)

static void trial_end(struct mask_trial *trial, enum err err)
{
    struct mask_entry *entry = trial->entry;
    const struct broker_topic *topic = trial->topic;
    trial->done(trial, err);
    broker_table_entry_unref(&entry->mask.entry);
    if (topic)
        broker_topic_unref(topic);
}

static void trial_continue(struct mask_trial *trial, int64_t offset)
{
    trial->offset = offset;
    core_task_post(trial->request->masks->core, &trial->task);
}

static void look_fail(struct mask_trial *trial)
{
    struct diag why;
    broker_routed_explain(&trial->look, &why);
    diag_set(&trial->request->diag,
             "The rules cannot be tested, because partition %d cannot be read: %s.",
             trial->partition, why.text);
    trial_end(trial, ERR_IO);
}

static void records_are_masked(struct mask_job *job, enum err err)
{
    struct mask_trial *trial = CONTAINER_OF(job, struct mask_trial, job);
    if (err) {
        trial_end(trial, err);
        return;
    }
    trial->record_count += job->rewrite.record_count + job->rewrite.omitted_count;
    trial->omitted_count += job->rewrite.omitted_count;
    trial->repeat_count += job->rewrite.repeat_count;
    broker_read_release(job->read);
    trial_continue(trial, job->read->store.offset_next);
}

static void records_are_read(struct broker_routed_call *look)
{
    struct mask_trial *trial = CONTAINER_OF(look, struct mask_trial, look);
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
    struct mask_trial *trial = CONTAINER_OF(look, struct mask_trial, look);
    trial->end = look->end;
    if (look->err)
        look_fail(trial);
    else
        trial_continue(trial, MAX(MAX(look->log_start, 0), look->end - trial->records_max));
}

static bool has_all_matched(const struct mask_trial *trial)
{
    for (size_t i = 0; i < trial->entry->definition.rule_count; i++)
        if (trial->hits[i] == 0)
            return false;
    return trial->record_count > 0;
}

/* Returns false if there is no further topic. */
static bool topic_advance(struct mask_trial *trial)
{
    const struct broker_topic *next =
        trial->is_for_all ? mask_check_next_topic(trial->request, &trial->entry->mask, trial->topic)
                          : NULL;
    if (!next)
        return false;
    if (trial->topic)
        broker_topic_unref(trial->topic);
    trial->topic = broker_topic_ref(next);
    trial->partition = 0;
    return true;
}

static void trial_step(struct core *core, struct core_task *task)
{
    struct mask_trial *trial = CONTAINER_OF(task, struct mask_trial, task);
    if (trial->offset >= 0 && trial->offset >= trial->end) {
        trial->partition++;
        trial->offset = -1;
    }
    bool is_topic_read =
        !trial->topic || (uint32_t)trial->partition == trial->topic->partition_count;
    if ((trial->is_for_all && has_all_matched(trial)) || (is_topic_read && !topic_advance(trial))) {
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

enum err mask_trial_run(struct mask_trial *trial, const struct mask_entry *entry,
                        const struct broker_topic *topic)
{
    struct mask_request *request = trial->request;
    const struct json_node *records = json_get(request->body, "records");
    *trial = (struct mask_trial){.done = trial->done,
                                 .request = request,
                                 .is_for_all = !topic,
                                 .records_max = topic ? RECORDS_OF_TEST : RECORDS_OF_ALL,
                                 .offset = -1};
    if (records && (!json_to_int(records, &trial->records_max) || trial->records_max < 1 ||
                    trial->records_max > MASK_DEFINITION_RECORDS_MAX)) {
        diag_set(&request->diag, "The number of records must be between 1 and %d.",
                 MASK_DEFINITION_RECORDS_MAX);
        return ERR_INVALID;
    }
    trial->hits =
        arena_alloc_array(&request->arena, entry->definition.rule_count + 1, sizeof(*trial->hits));
    if (trial->hits)
        trial->entry = mask_table_entry_new(request->masks->core, request->key, entry->json);
    if (!trial->entry)
        return ERR_NO_MEMORY;
    trial->entry->definition.stops = false;
    trial->topic = topic ? broker_topic_ref(topic) : NULL;
    core_task_init(&trial->task, trial_step);
    core_task_post(request->masks->core, &trial->task);
    return ERR_OK;
}

/* --- the endpoint ----------------------------------------------------------------------------- */

static void test_respond(struct mask_trial *trial, enum err err)
{
    const struct mask_definition *definition = &trial->entry->definition;
    uint8_t memory[BROKER_TOPIC_NAME_SIZE_MAX];
    if (err) {
        mask_request_fail(trial->request, err);
        return;
    }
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

static enum err test_run(struct mask_request *request)
{
    const struct mask_entry *entry = mask_request_entry(request);
    const struct broker_topic *topic = NULL;
    if (!entry)
        return ERR_NOT_FOUND;
    if (entry->problem) {
        diag_set(&request->diag, "%s", entry->problem);
        return ERR_INVALID;
    }
    struct mask_trial *trial = arena_alloc(&request->arena, sizeof(*trial));
    enum err err = trial ? topic_find(request, &entry->mask, &topic) : ERR_NO_MEMORY;
    if (err)
        return err;
    *trial = (struct mask_trial){.done = test_respond, .request = request};
    return mask_trial_run(trial, entry, topic);
}

void mask_trial_start(void *arg, struct slice query, struct admin_call *call)
{
    struct mask_request *request = mask_request_new_read(arg, call);
    if (!request || !mask_request_is_allowed(request, SECURITY_ACL_ALTER))
        return;
    enum err err = test_run(request);
    if (err)
        mask_request_fail(request, err);
}
