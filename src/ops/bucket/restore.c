// Restores the topics that are described in the bucket; their partitions resume after its records.
// SPDX-License-Identifier: Apache-2.0
//
// A standalone server gives each topic its earlier id, and restarts its logs. A node of a cluster
// has the controller create the topic, and writes a mapping for each partition, which the leader
// then finds. Before that it writes "restores/EARLIERID" with the cluster's id: empty leaders wait
// while such a key exists, and a repeated restore recognizes its own topic by it.
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "broker/registry/restored.h"
#include "broker/tier.h"
#include "lib/base/backoff.h"
#include "lib/base/slice_prefix.h"
#include "lib/base/units.h"
#include "lib/json/json.h"
#include "ops/bucket/state.h"

#define CLAIM_SIZE_MAX 4096
#define PARALLEL_COUNT 8 /* partitions */
#define RETRY_NS       (NS_PER_S / 4)
#define RETRY_NS_MAX   (30 * NS_PER_S)

struct slot {
    struct broker_tier_restore restore;
    struct bucket_restore *all;
    uint32_t index;
    struct tier_job job; /* this and the rest are used only in a cluster */
    struct tier_map map;
    struct broker_registry_call recorded;
};

struct bucket_restore {
    struct bucket *bucket;
    void (*done)(void *arg, const char *problem);
    void *arg;
    struct tier_job job;
    struct bucket_choice choice;
    size_t next;
    struct diag problem;
    bool has_changed; /* a log has continued after the bucket */
    size_t topic_count;
    uint64_t gap_count;
    struct broker_producer_id producer;
    const char *cluster_id; /* NULL on a standalone server */
    struct core_timer timer;
    unsigned failures;
    /* the current topic */
    const struct bucket_chosen *chosen;
    struct bucket_description topic;
    struct uuid id; /* on this server or cluster; zero if it does not exist */
    bool is_abandoned;
    struct text description;
    struct arena arena;
    struct broker_topic_create create;
    struct broker_topic_grow grow;
    struct broker_settings_alter alter;
    uint32_t left_count; /* the partitions below it have not begun */
    unsigned running_count;
    struct slot slots[PARALLEL_COUNT];
};

static void topic_next(struct bucket_restore *restore);

static bool is_stopped(const struct bucket_restore *restore)
{
    return tier_pool_is_stopped(restore->bucket->pool);
}

static void ledger_keep(struct bucket_restore *restore, void (*done)(struct tier_job *job))
{
    restore->bucket->ledger.is_kept = true;
    restore->job = (struct tier_job){.done = done, .core = restore->bucket->core};
    bucket_ledger_submit(restore->bucket, &restore->job, BUCKET_STAMP);
}

static void failure_report(struct tier_job *job)
{
    struct bucket_restore *restore = CONTAINER_OF(job, struct bucket_restore, job);
    if (!is_stopped(restore))
        restore->done(restore->arg, restore->problem.text);
}

/* A log that continues after the bucket needs the adopted ledger, even if the rest has failed. */
static void fail(struct bucket_restore *restore, const char *why)
{
    struct diag message;
    diag_set(&message, "cannot restore from the bucket: %s", why);
    struct bucket *bucket = restore->bucket;
    if (!restore->cluster_id) {
        restore->problem = message;
        if (restore->has_changed && !bucket->ledger.is_kept)
            ledger_keep(restore, failure_report);
        else
            failure_report(&restore->job);
        return;
    }
    if (strcmp(message.text, bucket->restore_problem.text) != 0)
        log_error(core_logger(bucket->core), "bucket", "%s; the restore will be repeated",
                  message.text);
    bucket->restore_problem = message;
    core_timer_set(bucket->core, &restore->timer,
                   core_now_ns(bucket->core) +
                       backoff_delay(RETRY_NS, RETRY_NS_MAX, restore->failures++));
}

static void topic_fail(struct bucket_restore *restore, const char *why)
{
    diag_set(&restore->problem, "%s: %s", bucket_description_key(restore->topic).text, why);
    fail(restore, restore->problem.text);
}

/* A deleted topic is often replaced by one with its name, which must not prevent the restore. */
static void name_refuse(struct bucket_restore *restore)
{
    const struct slice name = restore->create.name;
    if (restore->chosen->deleted_ms == 0) {
        topic_fail(restore, bucket_advice_name_taken(restore->bucket, name).text);
        return;
    }
    log_error(core_logger(restore->bucket->core), "bucket", "%s",
              bucket_advice_stays_deleted(restore->chosen, name).text);
    topic_next(restore);
}

/* --- partitions ------------------------------------------------------------------------------- */

static void partition_report(struct bucket_restore *restore, const struct slot *slot)
{
    struct logger *logger = core_logger(restore->bucket->core);
    const struct broker_tier_restore *result = &slot->restore;
    const struct slice name = restore->create.name;
    struct diag subject;
    diag_set(&subject, "%.*s partition %u", (int)name.size, (const char *)name.data, slot->index);
    if (result->call.err == ERR_EXISTS && !restore->cluster_id) {
        diag_set(&restore->problem, "%s: %s; %s", subject.text, result->call.diag.text,
                 bucket_advice_diverged(restore->chosen).text);
        return;
    }
    if (result->call.err) {
        diag_set(&restore->problem, "%s: %s", subject.text,
                 result->call.diag.text[0] ? result->call.diag.text : err_text(result->call.err));
        return;
    }
    if (!result->store.is_changed && result->end > 0)
        log_info(logger, "bucket", "%s is not behind the bucket", subject.text);
    else
        log_warn(logger, "bucket",
                 "restored %s: it starts at offset %" PRId64 "; any records from offset %" PRId64
                 " on had not been copied, and are lost",
                 subject.text, result->start, result->end);
    if (result->store.gap_count > 0)
        log_error(logger, "bucket",
                  "the bucket lacks %" PRIu64 " range%s of %s: offsets %s; readers wait there "
                  "until the objects are back, or you accept their loss "
                  "(docs/object-storage.md#missing-objects)",
                  result->store.gap_count, result->store.gap_count == 1 ? "" : "s", subject.text,
                  result->store.gaps.text);
    restore->has_changed |= result->store.is_changed;
    restore->gap_count += result->store.gap_count;
}

static void partition_done(struct broker_call *call);

static enum err map_run(struct tier_job *job, struct s3_client *client)
{
    struct slot *slot = CONTAINER_OF(job, struct slot, job);
    return tier_map(slot->all->bucket->tier, client, &slot->map, &job->diag);
}

static void map_recorded(struct broker_registry_call *call)
{
    struct slot *slot = CONTAINER_OF(call, struct slot, recorded);
    slot->restore.call.err = call->err;
    partition_done(&slot->restore.call);
}

static void map_done(struct tier_job *job)
{
    struct slot *slot = CONTAINER_OF(job, struct slot, job);
    const struct tier_map *map = &slot->map;
    slot->restore = (struct broker_tier_restore){
        .call = {.err = job->err, .diag = job->diag},
        .store = {.is_changed = map->is_new, .gap_count = map->gap_count, .gaps = map->gaps},
        .start = map->first,
        .end = map->end};
    const struct broker_registry_restored restored = {map->key.topic, slot->index, map->stored,
                                                      map->end};
    slot->recorded.done = map_recorded;
    if (job->err || is_stopped(slot->all))
        partition_done(&slot->restore.call);
    else
        broker_registry_restored_write(slot->all->bucket->core, &restored, &slot->recorded);
}

/* Partition 0 follows all others, because its mapping shows that the topic is complete. */
static void partition_next(struct bucket_restore *restore, struct slot *slot)
{
    struct bucket *bucket = restore->bucket;
    const struct broker_topic *topic =
        broker_topic_find_id(bucket->core, BROKER_SCOPE_BOTH, &restore->id);
    if (!topic || restore->problem.text[0] || restore->left_count == 0 ||
        (restore->left_count == 1 && restore->running_count > 0))
        return;
    uint32_t index = --restore->left_count;
    *slot = (struct slot){.restore = {.call.done = partition_done},
                          .all = restore,
                          .index = index,
                          .job = {.run = map_run, .done = map_done},
                          .map = {.key = {restore->id, index}, .stored = restore->topic.id}};
    restore->running_count++;
    if (restore->cluster_id)
        tier_pool_submit(bucket->pool, bucket->core, TIER_LANE_READ, &slot->job);
    else
        broker_tier_restore(bucket->core, topic->partitions[index], &slot->restore);
}

static enum err undo_run(struct tier_job *job, struct s3_client *client)
{
    return bucket_description_move(client, CONTAINER_OF(job, struct bucket_restore, job)->topic);
}

static void undo_done(struct tier_job *job)
{
    struct bucket_restore *restore = CONTAINER_OF(job, struct bucket_restore, job);
    if (is_stopped(restore))
        return;
    if (job->err)
        topic_fail(restore, job->diag.text);
    else
        topic_next(restore);
}

static void partitions_end(struct bucket_restore *restore)
{
    if (restore->running_count > 0)
        return;
    restore->job = (struct tier_job){.run = undo_run, .done = undo_done};
    if (restore->problem.text[0])
        fail(restore, restore->problem.text);
    else if (restore->topic.is_trashed)
        tier_pool_submit(restore->bucket->pool, restore->bucket->core, TIER_LANE_READ,
                         &restore->job);
    else
        topic_next(restore);
}

static void partition_done(struct broker_call *call)
{
    struct slot *slot = CONTAINER_OF(call, struct slot, restore.call);
    struct bucket_restore *restore = slot->all;
    if (is_stopped(restore))
        return;
    restore->running_count--;
    partition_report(restore, slot);
    partition_next(restore, slot);
    partitions_end(restore);
}

static void partitions_start(struct bucket_restore *restore, const struct broker_call *call)
{
    if (is_stopped(restore))
        return;
    if (call && call->err) {
        if (call->err == ERR_EXISTS)
            name_refuse(restore);
        else
            topic_fail(restore, call->diag.text[0] ? call->diag.text : err_text(call->err));
        return;
    }
    const struct broker_topic *topic =
        broker_topic_find(restore->bucket->core, BROKER_SCOPE_CLUSTER, restore->create.name);
    if (uuid_is_zero(&restore->id) && !topic) {
        topic_fail(restore, "the new topic is not in this node's metadata yet");
        return;
    }
    if (uuid_is_zero(&restore->id))
        restore->id = topic->id;
    restore->topic_count++;
    restore->left_count = (uint32_t)restore->create.partition_count;
    for (size_t i = 0; i < PARALLEL_COUNT; i++)
        partition_next(restore, &restore->slots[i]);
    partitions_end(restore);
}

/* --- topics ----------------------------------------------------------------------------------- */

static void created(struct broker_call *call)
{
    partitions_start(CONTAINER_OF(call, struct bucket_restore, create.call), call);
}

static void grown(struct broker_call *call)
{
    partitions_start(CONTAINER_OF(call, struct bucket_restore, grow.call), call);
}

static void altered(struct broker_call *call)
{
    struct bucket_restore *restore = CONTAINER_OF(call, struct bucket_restore, alter.call);
    struct core *core = restore->bucket->core;
    if (is_stopped(restore))
        return;
    const struct broker_topic *topic = broker_topic_find_id(core, BROKER_SCOPE_LOCAL, &restore->id);
    restore->grow = (struct broker_topic_grow){
        .call.done = grown, .id = restore->id, .partition_count = restore->create.partition_count};
    if (!call->err && topic && topic->partition_count < (uint32_t)restore->create.partition_count)
        broker_topic_grow(core, &restore->grow);
    else
        partitions_start(restore, call);
}

static void setting_compare(void *arg, const struct config_entry *entry)
{
    struct bucket_restore *restore = arg;
    struct broker_setting_change *changes = (void *)(uintptr_t)restore->alter.changes;
    for (size_t i = 0; i < restore->create.setting_count; i++) {
        const struct broker_setting_pair *pair = &restore->create.settings[i];
        if (slice_equal_text(pair->name, entry->name) &&
            !(entry->value && slice_equal_text(pair->value, entry->value)))
            changes[restore->alter.change_count++] =
                (struct broker_setting_change){pair->name, pair->value, BROKER_SETTING_SET};
    }
}

/* The settings of a backup are older than the description, and may have a shorter retention. */
static void settings_adopt(struct bucket_restore *restore, const struct broker_topic *topic)
{
    struct core *core = restore->bucket->core;
    restore->alter = (struct broker_settings_alter){
        .call.done = altered,
        .topic_id = topic->id,
        .changes = arena_alloc_array(&restore->arena, restore->create.setting_count + 1,
                                     sizeof(*restore->alter.changes))};
    if (restore->alter.changes)
        broker_topic_config_each(core, topic, setting_compare, restore);
    else
        restore->alter.call.err = ERR_NO_MEMORY;
    if (restore->alter.change_count > 0)
        broker_settings_alter(core, &restore->alter);
    else
        altered(&restore->alter.call);
}

/* Sets the partition count to 1 if the topic is complete: later partitions have no earlier records.
 */
static enum err claim_run(struct tier_job *job, struct s3_client *client)
{
    struct bucket_restore *restore = CONTAINER_OF(job, struct bucket_restore, job);
    char id[UUID_TEXT_SIZE + 1], key[sizeof(TIER_RESTORES_DIR) + UUID_TEXT_SIZE];
    const struct s3_body body = {.size = strlen(restore->cluster_id), .data = restore->cluster_id};
    struct tier_topic ids = {.id = restore->id, .stored = restore->id};
    struct text text = {0};
    uuid_to_text(&restore->topic.id, id);
    (void)snprintf(key, sizeof(key), TIER_RESTORES_DIR "%s", id);
    if (uuid_is_zero(&restore->id))
        return s3_put(client, key, &body);
    enum err err = s3_get(client, key, CLAIM_SIZE_MAX, &text);
    bool is_own = !err && slice_equal_text(text_slice(&text), restore->cluster_id);
    text_deinit(&text);
    if (!err || err == ERR_NOT_FOUND)
        err = tier_topic_find(client, &ids, false, &job->diag);
    if (!err && uuid_equal(&ids.stored, &restore->topic.id))
        restore->create.partition_count = 1;
    else if (!err && (!is_own || !uuid_equal(&ids.stored, &ids.id)))
        err = ERR_EXISTS;
    return err;
}

static void claim_done(struct tier_job *job)
{
    struct bucket_restore *restore = CONTAINER_OF(job, struct bucket_restore, job);
    struct core *core = restore->bucket->core;
    if (is_stopped(restore))
        return;
    const struct broker_topic *topic = broker_topic_find_id(core, BROKER_SCOPE_BOTH, &restore->id);
    if (job->err && job->err != ERR_EXISTS)
        topic_fail(restore, job->diag.text);
    else if (uuid_is_zero(&restore->id))
        broker_topic_create(core, &restore->create);
    else if (job->err || !topic || !topic->config->remote_storage_enable ||
             topic->partition_count < (uint32_t)restore->create.partition_count)
        name_refuse(restore);
    else
        partitions_start(restore, NULL);
}

static void claim(struct bucket_restore *restore)
{
    struct bucket *bucket = restore->bucket;
    const struct broker_topic *topic =
        broker_topic_find(bucket->core, BROKER_SCOPE_CLUSTER, restore->create.name);
    if (broker_topic_find_id(bucket->core, BROKER_SCOPE_BOTH, &restore->topic.id)) {
        topic_next(restore); /* the topic still exists under its original id */
        return;
    }
    restore->id = topic ? topic->id : (struct uuid){0};
    restore->create.scope = BROKER_SCOPE_CLUSTER;
    restore->create.internal = true; /* the controller authorizes the node */
    restore->job = (struct tier_job){.run = claim_run, .done = claim_done};
    tier_pool_submit(bucket->pool, bucket->core, TIER_LANE_READ, &restore->job);
}

/* A controller refuses a topic that has a setting specific to Leat. */
static bool is_left_out(const struct bucket_restore *restore, const struct json_node *setting)
{
    const struct slice name = restore->create.name;
    if (!restore->cluster_id || (!slice_has_prefix_text(setting->key, "leat.") &&
                                 !slice_has_prefix_text(setting->key, "nats.")))
        return false;
    log_warn(core_logger(restore->bucket->core), "bucket",
             "the setting %.*s=%.*s of %.*s is not restored in a cluster", (int)setting->key.size,
             (const char *)setting->key.data, (int)setting->text.size,
             (const char *)setting->text.data, (int)name.size, (const char *)name.data);
    return true;
}

static bool description_parse(struct bucket_restore *restore)
{
    struct json_node *root;
    arena_reset(&restore->arena);
    if (json_parse(text_slice(&restore->description), JSON_TREE_UNIQUE, &restore->arena, &root))
        return false;
    const struct json_node *settings = json_get(root, "settings");
    int64_t count = json_get_int(root, "partitions");
    if (json_get_int(root, "version") != 1 || !json_is(settings, JSON_OBJECT) || count < 1 ||
        count > INT32_MAX || !json_get_string(root, "name").data)
        return false;
    struct broker_setting_pair *pairs =
        arena_alloc_array(&restore->arena, settings->count + 1, sizeof(*pairs));
    restore->create = (struct broker_topic_create){.call.done = created,
                                                   .name = json_get_string(root, "name"),
                                                   .partition_count = (int32_t)count,
                                                   .replication_factor = -1,
                                                   .settings = pairs,
                                                   .id = &restore->topic.id};
    for (const struct json_node *each = settings->first; each && pairs; each = each->next)
        if (!is_left_out(restore, each))
            pairs[restore->create.setting_count++] =
                (struct broker_setting_pair){each->key, each->text};
    return pairs != NULL;
}

static enum err description_read(struct tier_job *job, struct s3_client *client)
{
    struct bucket_restore *restore = CONTAINER_OF(job, struct bucket_restore, job);
    struct bucket *bucket = restore->bucket;
    if (restore->chosen->is_undescribed)
        return ERR_OK;
    enum err err =
        bucket_description_read(bucket, client, restore->topic, &restore->description, &job->diag);
    restore->is_abandoned =
        !err && tier_ledger_standing(&bucket->ledger.names,
                                     bucket_description_stamp(text_slice(&restore->description))) ==
                    TIER_DISREGARDED;
    if (!restore->is_abandoned)
        return err;
    /* The other history may have replaced the description of a topic that both have. */
    err = tier_topic_find_named(&bucket->ledger.names, client, &restore->topic.id);
    restore->is_abandoned = err == ERR_NOT_FOUND;
    return restore->is_abandoned ? ERR_OK : err;
}

/* The topic keeps its settings and partitions. */
static void undescribed_start(struct bucket_restore *restore)
{
    const struct broker_topic *topic =
        broker_topic_find_id(restore->bucket->core, BROKER_SCOPE_LOCAL, &restore->topic.id);
    if (!topic) {
        topic_next(restore);
        return;
    }
    arena_reset(&restore->arena);
    restore->id = topic->id;
    restore->create =
        (struct broker_topic_create){.name = arena_copy(&restore->arena, topic->name),
                                     .partition_count = (int32_t)topic->partition_count};
    if (restore->create.name.data)
        partitions_start(restore, NULL);
    else
        fail(restore, err_text(ERR_NO_MEMORY));
}

static void description_done(struct tier_job *job)
{
    struct bucket_restore *restore = CONTAINER_OF(job, struct bucket_restore, job);
    struct core *core = restore->bucket->core;
    if (is_stopped(restore))
        return;
    if (!job->err && restore->chosen->is_undescribed) {
        undescribed_start(restore);
        return;
    }
    if (job->err || !description_parse(restore)) {
        topic_fail(restore, job->err ? job->diag.text : "it is damaged, or from a later release");
        return;
    }
    if (restore->is_abandoned &&
        !broker_topic_find_id(core, BROKER_SCOPE_BOTH, &restore->topic.id)) {
        log_warn(
            core_logger(core), "bucket",
            "the restore omits the topic %.*s, because only a history that was given up has it",
            (int)restore->create.name.size, (const char *)restore->create.name.data);
        topic_next(restore);
        return;
    }
    if (restore->cluster_id) {
        claim(restore);
        return;
    }
    const struct broker_topic *topic =
        broker_topic_find_id(core, BROKER_SCOPE_LOCAL, &restore->topic.id);
    restore->id = restore->topic.id;
    if (topic)
        settings_adopt(restore, topic);
    else
        broker_topic_create(core, &restore->create);
}

static void summary_report(const struct bucket_restore *restore)
{
    log_warn(core_logger(restore->bucket->core), "bucket",
             "restored %zu topic%s from the bucket, with %" PRIu64 " missing range%s; the bucket "
             "has no other topics, group offsets, users, ACLs, masks, schemas or queries",
             restore->topic_count, restore->topic_count == 1 ? "" : "s", restore->gap_count,
             restore->gap_count == 1 ? "" : "s");
    bucket_trash_wake(restore->bucket);
}

static enum err claim_delete(void *arg, const struct s3_entry *entry)
{
    struct text key = {0};
    text_add_format(&key, "%.*s", (int)entry->key.size, (const char *)entry->key.data);
    enum err err = key.failed ? ERR_NO_MEMORY : s3_delete(arg, key.data);
    text_deinit(&key);
    return err;
}

static enum err release_run(struct tier_job *job, struct s3_client *client)
{
    return s3_list(client, &(struct s3_listing){
                               .prefix = TIER_RESTORES_DIR, .each = claim_delete, .arg = client});
}

static void release_done(struct tier_job *job)
{
    struct bucket_restore *restore = CONTAINER_OF(job, struct bucket_restore, job);
    if (is_stopped(restore))
        return;
    restore->bucket->restore_problem.text[0] = 0;
    if (job->err)
        fail(restore, job->diag.text);
    else
        summary_report(restore);
}

static void ledger_stored(struct tier_job *job)
{
    struct bucket_restore *restore = CONTAINER_OF(job, struct bucket_restore, job);
    struct bucket *bucket = restore->bucket;
    if (is_stopped(restore))
        return;
    if (job->err) {
        fail(restore, job->diag.text);
        return;
    }
    bucket->options.restores = false;
    bucket_gate_decide(bucket);
    summary_report(restore);
    tier_pause(bucket->tier, false);
    core_timer_set(bucket->core, &bucket->topics.timer, core_now_ns(bucket->core));
    restore->done(restore->arg, NULL);
}

static void producer_ids_stored(struct broker_call *call)
{
    struct bucket_restore *restore = CONTAINER_OF(call, struct bucket_restore, producer.call);
    struct bucket *bucket = restore->bucket;
    if (is_stopped(restore))
        return;
    if (call->err) {
        fail(restore, err_text(call->err));
        return;
    }
    bucket_key_record(bucket); /* or the next start would list all objects for another key */
    ledger_keep(restore, ledger_stored);
}

static void topic_next(struct bucket_restore *restore)
{
    struct bucket *bucket = restore->bucket;
    const struct bucket_chosen *topics = (const void *)restore->choice.topics.data;
    if (restore->next < restore->choice.topics.size / sizeof(*topics)) {
        restore->chosen = &topics[restore->next++];
        restore->topic = restore->chosen->description;
        restore->job = (struct tier_job){.run = description_read, .done = description_done};
        tier_pool_submit(bucket->pool, bucket->core, TIER_LANE_READ, &restore->job);
        return;
    }
    if (restore->cluster_id) {
        restore->job = (struct tier_job){.run = release_run, .done = release_done};
        tier_pool_submit(bucket->pool, bucket->core, TIER_LANE_READ, &restore->job);
        return;
    }
    /* The lost server's producers may still run. It allocated less than one id per microsecond. */
    broker_tier_producer_ids_skip(bucket->core, core_wall_ms(bucket->core) * 1000);
    restore->producer = (struct broker_producer_id){.call.done = producer_ids_stored};
    broker_producer_id_get(bucket->core, &restore->producer);
}

static enum err list_run(struct tier_job *job, struct s3_client *client)
{
    struct bucket_restore *restore = CONTAINER_OF(job, struct bucket_restore, job);
    return bucket_choice_make(restore->bucket, client, &restore->choice, &job->diag);
}

static void adopted(struct tier_job *job)
{
    struct bucket_restore *restore = CONTAINER_OF(job, struct bucket_restore, job);
    restore->bucket->ledger.seen = NULL;
    if (is_stopped(restore))
        return;
    if (job->err)
        fail(restore, job->diag.text);
    else
        topic_next(restore);
}

/* The adoption holds the bucket, which also stops the deletions of the earlier server. */
static void list_done(struct tier_job *job)
{
    struct bucket_restore *restore = CONTAINER_OF(job, struct bucket_restore, job);
    if (is_stopped(restore))
        return;
    if (job->err) {
        fail(restore, job->diag.text);
        return;
    }
    bucket_choice_order(restore->bucket, &restore->choice);
    *job = (struct tier_job){.done = adopted, .core = restore->bucket->core};
    restore->bucket->ledger.seen = &restore->choice.seen;
    bucket_ledger_submit(restore->bucket, job, BUCKET_ADOPT);
}

static void attempt(struct bucket_restore *restore)
{
    struct bucket *bucket = restore->bucket;
    bucket_choice_deinit(&restore->choice);
    bucket_choice_init(bucket, &restore->choice);
    restore->next = restore->topic_count = restore->gap_count = 0;
    restore->problem.text[0] = 0;
    restore->job = (struct tier_job){.run = list_run, .done = list_done};
    tier_pool_submit(bucket->pool, bucket->core, TIER_LANE_READ, &restore->job);
}

/* The registration precedes the new topics in the metadata, so their leaders check the bucket. */
static void timer_run(struct core *core, struct core_timer *timer)
{
    struct bucket_restore *restore = CONTAINER_OF(timer, struct bucket_restore, timer);
    struct diag why;
    if (broker_tier_is_restoring(core) && !broker_tier_is_halted(core, &why))
        attempt(restore);
    else
        core_timer_set(core, timer, core_now_ns(core) + RETRY_NS);
}

void bucket_restore(struct bucket *bucket, void (*done)(void *arg, const char *problem), void *arg)
{
    struct bucket_restore *restore = bucket->restore;
    CHECK(restore && !restore->done && !bucket->options.maps);
    restore->done = done;
    restore->arg = arg;
    attempt(restore);
}

void bucket_restore_cluster(struct bucket *bucket)
{
    CHECK(bucket->restore && bucket->options.maps);
    bucket->restore->cluster_id = bucket->cluster_id;
    core_timer_set(bucket->core, &bucket->restore->timer, core_now_ns(bucket->core));
}

enum err bucket_restore_open(struct bucket *bucket)
{
    struct bucket_restore *restore = bucket->restore = calloc(1, sizeof(*restore));
    if (!restore)
        return ERR_NO_MEMORY;
    restore->bucket = bucket;
    arena_init(&restore->arena, 0);
    core_timer_init(&restore->timer, timer_run);
    return ERR_OK;
}

void bucket_restore_stop(struct bucket *bucket)
{
    if (bucket->restore)
        core_timer_cancel(bucket->core, &bucket->restore->timer);
}

void bucket_restore_close(struct bucket *bucket)
{
    struct bucket_restore *restore = bucket->restore;
    if (restore) {
        bucket_choice_deinit(&restore->choice);
        text_deinit(&restore->description);
        arena_deinit(&restore->arena);
    }
    free(restore);
}
