// Creates the topics that the bucket describes, and lets their partitions continue its records.
// SPDX-License-Identifier: Apache-2.0
#include <inttypes.h>
#include <stdlib.h>

#include "broker/tier.h"
#include "lib/json/json.h"
#include "service/bucket/state.h"

#define DESCRIPTION_SIZE_MAX ((size_t)1 << 20)
#define PARALLEL_COUNT       8 /* partitions */

struct found {
    struct uuid id;
    bool is_sealed;
};

struct slot {
    struct broker_tier_restore restore;
    struct bucket_restore *all;
    uint32_t index;
};

struct bucket_restore {
    struct bucket *bucket;
    void (*done)(void *arg, const char *problem);
    void *arg;
    struct tier_job job;
    struct text found; /* of struct found */
    size_t next;
    struct diag problem;
    size_t topic_count;
    uint64_t gap_count;
    struct broker_producer_id producer;
    /* the current topic */
    struct found topic;
    struct text description;
    struct arena arena;
    struct broker_topic_create create;
    struct broker_topic_grow grow;
    uint32_t next_partition;
    unsigned running_count;
    struct slot slots[PARALLEL_COUNT];
};

static void topic_next(struct bucket_restore *restore);

static bool is_stopped(const struct bucket_restore *restore)
{
    return tier_pool_is_stopped(restore->bucket->pool);
}

static void fail(struct bucket_restore *restore, const char *why)
{
    struct diag message;
    diag_set(&message, "cannot restore from the bucket: %s", why);
    restore->done(restore->arg, message.text);
}

static void topic_fail(struct bucket_restore *restore, const char *why)
{
    diag_set(&restore->problem, "%s: %s",
             bucket_topics_key(&restore->topic.id, restore->topic.is_sealed).text, why);
    fail(restore, restore->problem.text);
}

/* --- partitions ------------------------------------------------------------------------------- */

static void partition_report(struct bucket_restore *restore, const struct slot *slot)
{
    struct logger *logger = core_logger(restore->bucket->core);
    const struct broker_tier_restore *result = &slot->restore;
    const struct slice name = restore->create.name;
    struct diag subject;
    diag_set(&subject, "%.*s partition %u", (int)name.size, (const char *)name.data, slot->index);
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
                  "until the objects are back, or the partition is trimmed",
                  result->store.gap_count, result->store.gap_count == 1 ? "" : "s", subject.text,
                  result->store.gaps.text);
    restore->gap_count += result->store.gap_count;
}

static void partition_done(struct broker_call *call);

static void partition_next(struct bucket_restore *restore, struct slot *slot)
{
    struct core *core = restore->bucket->core;
    const struct broker_topic *topic =
        broker_topic_find_id(core, BROKER_SCOPE_LOCAL, &restore->topic.id);
    if (!topic || restore->problem.text[0] ||
        restore->next_partition >= (uint32_t)restore->create.partition_count)
        return;
    *slot = (struct slot){{.call.done = partition_done}, restore, restore->next_partition++};
    restore->running_count++;
    broker_tier_restore(core, topic->partitions[slot->index], &slot->restore);
}

static void partitions_end(struct bucket_restore *restore)
{
    if (restore->running_count > 0)
        return;
    if (restore->problem.text[0])
        fail(restore, restore->problem.text);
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
        topic_fail(restore, call->err == ERR_EXISTS ? "another topic has its name; move the "
                                                      "description of the unwanted one away"
                            : call->diag.text[0]    ? call->diag.text
                                                    : err_text(call->err));
        return;
    }
    restore->topic_count++;
    restore->next_partition = 0;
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
        pairs[restore->create.setting_count++] =
            (struct broker_setting_pair){each->key, each->text};
    return pairs != NULL;
}

static enum err description_read(struct tier_job *job, struct s3_client *client)
{
    struct bucket_restore *restore = CONTAINER_OF(job, struct bucket_restore, job);
    const struct bucket_key name = bucket_topics_key(&restore->topic.id, restore->topic.is_sealed);
    const struct tier_key *key = tier_key(restore->bucket->tier);
    enum err err = s3_get(client, name.text, DESCRIPTION_SIZE_MAX, &restore->description);
    if (err || !restore->topic.is_sealed ||
        (key->id && tier_seal_text_open(key, name.text, &restore->description)))
        return err;
    diag_set(&job->diag, "it is damaged, or needs another key than bucket.key_file");
    return ERR_CORRUPT;
}

static void description_done(struct tier_job *job)
{
    struct bucket_restore *restore = CONTAINER_OF(job, struct bucket_restore, job);
    struct core *core = restore->bucket->core;
    if (is_stopped(restore))
        return;
    if (job->err || !description_parse(restore)) {
        topic_fail(restore, job->err ? job->diag.text : "it is damaged, or from a later release");
        return;
    }
    const struct broker_topic *topic =
        broker_topic_find_id(core, BROKER_SCOPE_LOCAL, &restore->topic.id);
    restore->grow = (struct broker_topic_grow){.call.done = grown,
                                               .id = restore->topic.id,
                                               .partition_count = restore->create.partition_count};
    if (!topic)
        broker_topic_create(core, &restore->create);
    else if (topic->partition_count < (uint32_t)restore->create.partition_count)
        broker_topic_grow(core, &restore->grow);
    else
        partitions_start(restore, NULL);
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
    log_warn(core_logger(bucket->core), "bucket",
             "restored %zu topic%s from the bucket, with %" PRIu64 " missing range%s; the bucket "
             "has no other topics, group offsets, users, ACLs, masks, schemas or queries",
             restore->topic_count, restore->topic_count == 1 ? "" : "s", restore->gap_count,
             restore->gap_count == 1 ? "" : "s");
    bucket->options.restores = false;
    tier_pause(bucket->tier, false);
    core_timer_set(bucket->core, &bucket->topics.timer, core_now_ns(bucket->core));
    restore->done(restore->arg, NULL);
}

static void topic_next(struct bucket_restore *restore)
{
    struct bucket *bucket = restore->bucket;
    while (restore->next < restore->found.size / sizeof(struct found)) {
        memcpy(&restore->topic, restore->found.data + restore->next++ * sizeof(struct found),
               sizeof(struct found));
        if (bucket_topics_is_deleted(bucket, &restore->topic.id))
            continue;
        restore->job = (struct tier_job){.run = description_read, .done = description_done};
        tier_pool_submit(bucket->pool, bucket->core, TIER_LANE_READ, &restore->job);
        return;
    }
    /* Producers of the lost server may still run. No server has given out an id per microsecond. */
    broker_tier_producer_ids_skip(bucket->core, core_wall_ms(bucket->core) * 1000);
    restore->producer = (struct broker_producer_id){.call.done = producer_ids_stored};
    broker_producer_id_get(bucket->core, &restore->producer);
}

static enum err description_found(void *arg, const struct s3_entry *entry)
{
    struct text *list = arg;
    struct found found = {0};
    if (entry->key.size < strlen(BUCKET_TOPICS_DIR) + UUID_TEXT_SIZE ||
        !uuid_from_text(slice_make(entry->key.data + strlen(BUCKET_TOPICS_DIR), UUID_TEXT_SIZE),
                        &found.id))
        return ERR_OK;
    found.is_sealed = slice_equal_text(entry->key, bucket_topics_key(&found.id, true).text);
    if (found.is_sealed || slice_equal_text(entry->key, bucket_topics_key(&found.id, false).text))
        text_add(list, slice_make(&found, sizeof(found)));
    return list->failed ? ERR_NO_MEMORY : ERR_OK;
}

static enum err list_run(struct tier_job *job, struct s3_client *client)
{
    struct bucket_restore *restore = CONTAINER_OF(job, struct bucket_restore, job);
    return s3_list(client, &(struct s3_listing){.prefix = BUCKET_TOPICS_DIR,
                                                .each = description_found,
                                                .arg = &restore->found});
}

static void list_done(struct tier_job *job)
{
    struct bucket_restore *restore = CONTAINER_OF(job, struct bucket_restore, job);
    if (is_stopped(restore))
        return;
    if (job->err)
        fail(restore, job->diag.text);
    else if (restore->found.size == 0)
        fail(restore, "it describes no topic; check the prefix in its URL");
    else
        topic_next(restore);
}

void bucket_restore(struct bucket *bucket, void (*done)(void *arg, const char *problem), void *arg)
{
    struct bucket_restore *restore = bucket->restore;
    CHECK(restore && !restore->done);
    *restore = (struct bucket_restore){
        .bucket = bucket, .done = done, .arg = arg, .job = {.run = list_run, .done = list_done}};
    arena_init(&restore->arena, 0);
    tier_pool_submit(bucket->pool, bucket->core, TIER_LANE_READ, &restore->job);
}

enum err bucket_restore_open(struct bucket *bucket)
{
    bucket->restore = calloc(1, sizeof(*bucket->restore));
    return bucket->restore ? ERR_OK : ERR_NO_MEMORY;
}

void bucket_restore_close(struct bucket *bucket)
{
    struct bucket_restore *restore = bucket->restore;
    if (restore && restore->done) {
        text_deinit(&restore->found);
        text_deinit(&restore->description);
        arena_deinit(&restore->arena);
    }
    free(restore);
}
