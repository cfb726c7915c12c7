// Describes the tiered topics in the bucket, and moves deleted ones into the trash.
// SPDX-License-Identifier: Apache-2.0
//
// The description "topics/TOPICID.json" has the id under which the objects are stored. It is
// {"version": 1, "cluster", "name", "partitions", "settings": {}, "stamp": "WRITER-NUMBER"}; 0.4
// wrote no cluster id and no stamp. With a key it is encrypted, and ends in ".sealed". The
// catalogue has the key "tier/" and the topic id (16 bytes) for each such local topic, and for each
// deleted cluster topic that is not in the trash yet. Its value is a version byte, 1. An entry
// without a topic is a deletion.
#include <stdio.h>
#include <stdlib.h>

#include "broker/cluster.h"
#include "broker/tier.h"
#include "lib/base/backoff.h"
#include "lib/base/crc32c.h"
#include "lib/base/slice_prefix.h"
#include "lib/base/units.h"
#include "lib/json/json.h"
#include "ops/bucket/state.h"

#define FACT_PREFIX      "tier/"
#define FACT_PREFIX_SIZE (sizeof(FACT_PREFIX) - 1)
#define RETRY_NS         (NS_PER_S / 2)
#define RETRY_NS_MAX     (30 * NS_PER_S)

/* With a short trash, a copy in flight can arrive after the purge, which is therefore repeated. */
static const int64_t purge_pauses_ms[] = {2000, 10000, 300000};

struct bucket_topic {
    struct list node; /* in due */
    struct bucket *bucket;
    struct uuid id;
    struct uuid stored; /* see struct tier_topic; kept, because a purge deletes the mapping */
    int32_t *epochs;    /* likewise; known only if this process has deleted the local topic */
    uint32_t epoch_count;
    uint32_t image; /* the metadata image that last had the cluster topic */
    bool is_checked;
    bool is_local;
    bool is_deleted;
    bool is_recorded; /* in the catalogue */
    bool is_storing;
    bool is_described;
    uint32_t crc; /* of the description in the bucket */
    unsigned purge_count;
    uint64_t due_ns;
};

static struct slice map_key(const struct uuid *id)
{
    return slice_make(id->bytes, sizeof(id->bytes));
}

static void schedule(struct bucket_topic *topic, uint64_t delay_ns)
{
    struct bucket *bucket = topic->bucket;
    topic->due_ns = core_now_ns(bucket->core) + delay_ns;
    list_remove(&topic->node);
    if (delay_ns == 0)
        list_push_front(&bucket->topics.due, &topic->node);
    else
        list_push_back(&bucket->topics.due, &topic->node);
    if (bucket->topics.failures == 0 || !core_timer_is_set(&bucket->topics.timer))
        core_timer_set(bucket->core, &bucket->topics.timer, core_now_ns(bucket->core));
}

/* Returns NULL if out of memory. */
static struct bucket_topic *topic_get(struct bucket *bucket, const struct uuid *id)
{
    struct bucket_topic *topic = map_get(&bucket->topics.by_id, map_key(id));
    if (topic || !(topic = malloc(sizeof(*topic))))
        return topic;
    *topic = (struct bucket_topic){.bucket = bucket, .id = *id, .stored = *id};
    list_init(&topic->node);
    if (map_put(&bucket->topics.by_id, map_key(&topic->id), topic, NULL))
        return topic;
    free(topic);
    return NULL;
}

bool bucket_topics_is_deleted(const struct bucket *bucket, const struct uuid *id)
{
    const struct bucket_topic *topic = map_get(&bucket->topics.by_id, map_key(id));
    return topic && topic->is_deleted;
}

bool bucket_topics_is_used(const struct bucket *bucket, const struct uuid *stored)
{
    const struct bucket_topic *topic;
    for (size_t position = 0; (topic = map_next(&bucket->topics.by_id, &position));)
        if (!topic->is_deleted && uuid_equal(&topic->stored, stored))
            return true;
    return false;
}

/* --- the catalogue ---------------------------------------------------------------------------- */

static void fact_put(struct bucket_topic *topic, struct slice value, store_done_fn done)
{
    uint8_t key[FACT_PREFIX_SIZE + sizeof(topic->id.bytes)];
    memcpy(key, FACT_PREFIX, FACT_PREFIX_SIZE);
    memcpy(key + FACT_PREFIX_SIZE, topic->id.bytes, sizeof(topic->id.bytes));
    store_fact_put(topic->bucket->options.store, slice_make(key, sizeof(key)), value, done, topic);
}

static void fact_stored(void *arg, enum err err)
{
    struct bucket_topic *topic = arg;
    topic->is_storing = false;
    topic->is_recorded = !err;
    if (!tier_pool_is_stopped(topic->bucket->pool))
        schedule(topic, err ? RETRY_NS_MAX : 0);
}

static void record(struct bucket_topic *topic)
{
    if (topic->is_recorded || topic->is_storing)
        return;
    topic->is_storing = true;
    fact_put(topic, SLICE_LITERAL("\1"), fact_stored);
}

/* After an error, the next start records the deletion once more. */
static void fact_removed(void *arg, enum err err)
{
}

static void topic_forget(struct bucket_topic *topic)
{
    fact_put(topic, SLICE_NULL, fact_removed);
    list_remove(&topic->node);
    (void)map_remove(&topic->bucket->topics.by_id, map_key(&topic->id));
    free(topic->epochs);
    free(topic);
}

static void fact_found(void *arg, struct slice key, struct slice value)
{
    struct bucket *bucket = arg;
    struct uuid id;
    if (key.size != FACT_PREFIX_SIZE + sizeof(id.bytes) ||
        !slice_has_prefix_text(key, FACT_PREFIX) || !slice_equal_text(value, "\1"))
        return;
    memcpy(id.bytes, key.data + FACT_PREFIX_SIZE, sizeof(id.bytes));
    struct bucket_topic *topic = topic_get(bucket, &id);
    bucket->topics.lacks_memory |= !topic;
    if (topic)
        topic->is_recorded = topic->is_deleted = true; /* until the broker reports the topic */
}

/* --- jobs ------------------------------------------------------------------------------------- */

static enum err job_run(struct tier_job *job, struct s3_client *client)
{
    struct bucket *bucket = CONTAINER_OF(job, struct bucket, topics.job);
    struct bucket_topics *topics = &bucket->topics;
    const struct tier_key *key = &bucket->keys.key;
    struct text *text = &topics->description;
    struct os *os = bucket->options.s3.os;
    uint8_t salt[16];
    struct tier_topic *ids = &topics->ids;
    ids->has_ledger = job->stamp.number > 0 && !topics->deletes;
    enum err err = tier_keys_sync(&bucket->keys, client);
    if (!err && bucket->options.maps && uuid_equal(&ids->id, &ids->stored))
        err = tier_topic_find(client, ids, !topics->deletes, &job->diag);
    const struct bucket_key name =
        bucket_description_key((struct bucket_description){ids->stored, key->id != 0, false});
    if (!err)
        err = tier_topic_check(bucket->tier, client, ids, &job->diag);
    if (!err && topics->deletes)
        err = bucket_description_discard(client, &ids->stored);
    if (!err && topics->deletes && !uuid_equal(&ids->id, &ids->stored)) /* for its mappings */
        err = bucket_description_discard(client, &ids->id);
    if (topics->deletes)
        return err;
    os->ops->random(os, salt, sizeof(salt));
    bucket_description_stamp_add(text, job->stamp);
    if (!err && text->failed)
        err = ERR_NO_MEMORY;
    if (!err && text->size > 0 && key->id && !tier_seal_text(key, name.text, salt, text))
        err = ERR_NO_MEMORY;
    if (!err)
        err = text->size > 0 ? s3_put(client, name.text,
                                      &(struct s3_body){.size = text->size, .data = text->data})
                             : s3_delete(client, name.text);
    if (!err && key->id) /* deletes a description from before encryption was enabled */
        err = s3_delete(
            client, bucket_description_key((struct bucket_description){.id = ids->stored}).text);
    return err;
}

static void keep_report(const struct bucket_topic *topic, const char *why)
{
    char id[UUID_TEXT_SIZE + 1];
    uuid_to_text(&topic->stored, id);
    log_warn(core_logger(topic->bucket->core), "bucket",
             "the objects of the removed topic %s stay in the bucket, because %s", id, why);
}

static void job_done(struct tier_job *job)
{
    struct bucket *bucket = CONTAINER_OF(job, struct bucket, topics.job);
    struct bucket_topics *topics = &bucket->topics;
    struct bucket_topic *topic = topics->current;
    /* If another server has restored a topic, that server owns its objects. */
    bool has_failed = job->err && (job->err != ERR_FENCED || bucket->ledger.is_overtaken);
    topics->current = NULL;
    if (tier_pool_is_stopped(bucket->pool))
        return;
    topics->is_stamped &= !has_failed;
    topic->stored = topics->ids.stored;
    topic->is_checked = topics->ids.is_checked;
    if (has_failed && topics->failures == 0 && job->err != ERR_BUSY && job->err != ERR_FENCED)
        log_warn(core_logger(bucket->core), "bucket", "cannot %s a topic in the bucket: %s",
                 topics->deletes ? "delete" : "describe", job->diag.text);
    diag_set(&topics->problem, "%s", has_failed ? job->diag.text : "");
    uint64_t pause_ns = has_failed ? backoff_delay(RETRY_NS, RETRY_NS_MAX, topics->failures) : 0;
    topics->failures = has_failed ? topics->failures + 1 : 0;
    core_timer_set(bucket->core, &topics->timer, core_now_ns(bucket->core) + pause_ns);
    topic->is_described = !has_failed && !topics->deletes;
    topic->crc = topics->crc;
    if (topics->deletes && job->err == ERR_FENCED) {
        keep_report(topic, "another server may have restored it");
        topic->purge_count = COUNT_OF(purge_pauses_ms);
    }
    if (topics->deletes && !job->err)
        bucket_trash_note(bucket);
    while (topic->purge_count < COUNT_OF(purge_pauses_ms) &&
           purge_pauses_ms[topic->purge_count] <= bucket->options.s3.trash_ms)
        topic->purge_count++;
    if (has_failed)
        schedule(topic, 1);
    else if (topics->deletes && topic->purge_count < COUNT_OF(purge_pauses_ms))
        schedule(topic, (uint64_t)purge_pauses_ms[topic->purge_count++] * NS_PER_MS);
    else if (topics->deletes && topic->is_deleted && !topic->is_storing)
        topic_forget(topic);
}

/* The limits are always included: a restoring server with other defaults must not delete records.
 */
static void setting_add(void *arg, const struct config_entry *entry)
{
    if (entry->source == CONFIG_SOURCE_TOPIC || strcmp(entry->name, "cleanup.policy") == 0 ||
        strcmp(entry->name, "retention.ms") == 0 || strcmp(entry->name, "retention.bytes") == 0)
        json_text(arg, entry->name, entry->value);
}

static void describe(const struct bucket *bucket, const struct broker_topic *topic,
                     struct text *out)
{
    struct json_writer *w = JSON_WRITER(out, JSON_PLAIN);
    json_object(w, NULL);
    json_int(w, "version", 1);
    json_text(w, "cluster", bucket->cluster_id);
    json_string(w, "name", topic->name);
    json_uint(w, "partitions", topic->partition_count);
    json_object(w, "settings");
    broker_topic_config_each(bucket->core, topic, setting_add, w);
    json_end(w);
    json_end(w);
}

/* The number shows a restored backup that its settings are out of date, and the check keeps this
 * server from replacing the descriptions of a later history. Both serve many topics. */
static void job_submit(struct bucket *bucket)
{
    struct bucket_topics *topics = &bucket->topics;
    bool is_stamped = topics->is_stamped && !atomic_load(&bucket->ledger.names.is_doubted);
    topics->is_stamped = true;
    topics->job = (struct tier_job){.run = job_run,
                                    .done = job_done,
                                    .core = bucket->core,
                                    .lane = TIER_LANE_LIST,
                                    .stamp = topics->job.stamp};
    if (is_stamped)
        tier_pool_forward(bucket->pool, bucket->core, &topics->job);
    else
        bucket_ledger_submit(bucket, &topics->job, BUCKET_STAMP | BUCKET_CHECK);
}

static void job_start(struct bucket *bucket, struct bucket_topic *topic)
{
    struct bucket_topics *topics = &bucket->topics;
    const struct broker_topic *live =
        broker_topic_find_id(bucket->core, BROKER_SCOPE_BOTH, &topic->id);
    text_deinit(&topics->description);
    text_init(&topics->description);
    if (topic->is_deleted || topic->is_local) /* an earlier attempt may have failed */
        record(topic);
    if (topic->is_deleted ? !topic->is_recorded || live : !live) /* invariant 1 */
        return;
    if (live && live->config->remote_storage_enable && !live->stream_config)
        describe(bucket, live, &topics->description);
    topics->crc = crc32c(0, topics->description.data, topics->description.size);
    if (topics->description.failed) {
        schedule(topic, RETRY_NS);
    } else if (topic->is_deleted || !topic->is_described || topic->crc != topics->crc) {
        topics->current = topic;
        topics->ids = (struct tier_topic){.id = topic->id,
                                          .stored = topic->stored,
                                          .is_deleted = topic->is_deleted,
                                          .is_checked = topic->is_checked,
                                          .epochs = topic->epochs,
                                          .epoch_count = topic->epoch_count};
        topics->deletes = topic->is_deleted;
        /* Invariants 1 and 3: only a recorded deletion purges, and never during a restore. */
        DCHECK(!topics->deletes || (topic->is_recorded && !live && !bucket->options.restores));
        job_submit(bucket);
    }
}

static void timer_run(struct core *core, struct core_timer *timer)
{
    struct bucket *bucket = CONTAINER_OF(timer, struct bucket, topics.timer);
    uint64_t next_ns = UINT64_MAX;
    struct diag why;
    if (bucket->topics.current || bucket->options.restores)
        return;
    if (!list_empty(&bucket->topics.due) && broker_tier_is_halted(core, &why)) {
        core_timer_set(core, timer, core_now_ns(core) + RETRY_NS);
        return;
    }
    list_for_each (node, &bucket->topics.due) {
        struct bucket_topic *topic = LIST_ENTRY(node, struct bucket_topic, node);
        next_ns = MIN(next_ns, topic->due_ns);
        if (topic->due_ns <= core_now_ns(core)) {
            list_remove(node);
            job_start(bucket, topic);
            break;
        }
    }
    if (next_ns < UINT64_MAX && !bucket->topics.current)
        core_timer_set(core, timer, next_ns);
}

/* --- the broker's topics ---------------------------------------------------------------------- */

/* If memory runs out, the epochs stay unknown, and the objects of a restored topic are kept. */
static void epochs_note(struct bucket_topic *topic, const struct broker_topic *version)
{
    if (topic->epochs || !(topic->epochs = calloc(version->partition_count, sizeof(int32_t))))
        return;
    topic->epoch_count = version->partition_count;
    for (uint32_t i = 0; i < version->partition_count; i++)
        if (version->partitions[i])
            topic->epochs[i] = broker_partition_epoch(version->partitions[i]);
}

static void topic_changed(struct bucket *bucket, const struct broker_topic *version, bool is_local,
                          bool is_deleted)
{
    const struct broker_topic_config *config = version->config;
    if (!broker_settings_now(bucket->core)->has_tier ||
        (!config->remote_storage_enable && !config->remote_log_delete_on_disable &&
         !map_get(&bucket->topics.by_id, map_key(&version->id))))
        return;
    struct bucket_topic *topic = topic_get(bucket, &version->id);
    if (!topic) {
        log_error(core_logger(bucket->core), "bucket", "cannot track the topic %.*s: %s",
                  (int)version->name.size, (const char *)version->name.data,
                  err_text(ERR_NO_MEMORY));
        return;
    }
    if (!is_local && !is_deleted && topic->is_deleted) { /* its metadata has been restored */
        fact_put(topic, SLICE_NULL, fact_removed);
        topic->is_recorded = false;
    }
    bucket->topics.is_stamped = false;
    topic->is_local = is_local;
    topic->is_deleted = is_deleted;
    topic->image = broker_tier_image_serial(bucket->core);
    if (is_local && is_deleted)
        epochs_note(topic, version);
    if (is_local || is_deleted)
        record(topic);
    schedule(topic, 0);
}

static void local_changed(struct broker_topic_listener *listener, const struct broker_topic *before,
                          const struct broker_topic *after)
{
    topic_changed(CONTAINER_OF(listener, struct bucket, topics.local), after ? after : before, true,
                  !after);
}

/* A node that leaves its cluster no longer sees its topics, although they are not deleted. A new
 * image comes from a snapshot or another reading of the log, which may have been rolled back. */
static void cluster_changed(struct broker_topic_listener *listener,
                            const struct broker_topic *before, const struct broker_topic *after)
{
    struct bucket *bucket = CONTAINER_OF(listener, struct bucket, topics.cluster);
    if (after) {
        topic_changed(bucket, after, false, false);
        return;
    }
    const struct bucket_topic *topic = map_get(&bucket->topics.by_id, map_key(&before->id));
    if (!topic || !broker_tier_is_absent(bucket->core, &before->id))
        return;
    if (topic->image == broker_tier_image_serial(bucket->core))
        topic_changed(bucket, before, false, true);
    else
        keep_report(topic, "this node has not seen its deletion");
}

enum err bucket_topics_open(struct bucket *bucket)
{
    struct bucket_topics *topics = &bucket->topics;
    map_init(&topics->by_id, core_random(bucket->core));
    list_init(&topics->due);
    list_init(&topics->local.node);
    list_init(&topics->cluster.node);
    core_timer_init(&topics->timer, timer_run);
    store_fact_each(bucket->options.store, fact_found, bucket);
    return topics->lacks_memory ? ERR_NO_MEMORY : ERR_OK;
}

void bucket_topics_start(struct bucket *bucket)
{
    struct core *core = bucket->core;
    struct bucket_topic *topic;
    bucket->topics.local.changed = local_changed;
    bucket->topics.cluster.changed = cluster_changed;
    broker_topic_listen(core, &bucket->topics.local);
    broker_cluster_listen(core, &bucket->topics.cluster);
    for (size_t position = 0; (topic = map_next(&bucket->topics.by_id, &position));) {
        topic->is_deleted = !broker_topic_find_id(core, BROKER_SCOPE_LOCAL, &topic->id);
        schedule(topic, 0);
    }
    for (const struct broker_topic *each = broker_topic_after(core, BROKER_SCOPE_LOCAL, SLICE_NULL);
         each; each = broker_topic_after(core, BROKER_SCOPE_LOCAL, each->name))
        topic_changed(bucket, each, true, false);
}

void bucket_topics_stop(struct bucket *bucket)
{
    list_remove(&bucket->topics.local.node);
    list_remove(&bucket->topics.cluster.node);
    core_timer_cancel(bucket->core, &bucket->topics.timer);
}

void bucket_topics_close(struct bucket *bucket)
{
    struct bucket_topic *topic;
    for (size_t position = 0; (topic = map_next(&bucket->topics.by_id, &position));) {
        free(topic->epochs);
        free(topic);
    }
    map_deinit(&bucket->topics.by_id);
    text_deinit(&bucket->topics.description);
}
