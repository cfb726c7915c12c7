// Chooses the topics of a restore, which all belong to one server or cluster.
// SPDX-License-Identifier: Apache-2.0
//
// A restore takes topics over, so it must leave the topics of another installation on the same
// prefix.
#include <stdio.h>
#include <stdlib.h>

#include "lib/json/json.h"
#include "ops/bucket/state.h"

struct candidate {
    struct bucket_chosen topic;
    char cluster[UUID_TEXT_SIZE + 1]; /* empty if the description has none, or cannot be read */
};

struct choice {
    struct bucket *bucket;
    struct s3_client *client;
    struct bucket_choice *result;
    struct tier_branch *branches; /* all ledgers in the bucket */
    struct text candidates;
    struct map known; /* their ids, which are in the arena */
    struct arena arena;
    struct text ids;      /* of the counted clusters, each with its NUL */
    struct text clusters; /* "ID (topic NAME), ..."; a deleted topic counts only for this cluster */
    unsigned cluster_count;
    bool has_own;
};

static bool is_named(const struct bucket_options *options, const struct uuid *id)
{
    for (size_t i = 0; i < options->topic_count; i++)
        if (uuid_equal(&options->topics[i], id))
            return true;
    return false;
}

static bool is_undone(const struct bucket_options *options, const struct bucket_chosen *deleted)
{
    return options->topic_count > 0
               ? is_named(options, &deleted->description.id)
               : options->before_ms > 0 && deleted->deleted_ms >= options->before_ms;
}

/* --- on a thread of the pool ------------------------------------------------------------------ */

/* A restore gives a server a new id, and its descriptions get that id one after the other. */
static bool is_same(const struct choice *choice, const char *one, const char *other)
{
    const struct tier_branch *each = choice->branches;
    while (each && !(tier_ledger_has_cluster(&each->ledger, one) &&
                     tier_ledger_has_cluster(&each->ledger, other)))
        each = each->next;
    return each || strcmp(one, other) == 0;
}

/* A running cluster has its own topics already, unless it is to undo their deletion. */
static void cluster_note(struct choice *choice, const char *id, struct slice topic)
{
    const struct bucket_options *options = &choice->bucket->options;
    bool is_own = strcmp(id, choice->bucket->cluster_id) == 0;
    if (is_own && options->maps && !options->before_ms && options->topic_count == 0)
        return;
    choice->has_own |= is_same(choice, id, choice->bucket->cluster_id);
    for (size_t at = 0; at < choice->ids.size; at += strlen(choice->ids.data + at) + 1)
        if (is_same(choice, id, choice->ids.data + at))
            return;
    text_add(&choice->ids, slice_make(id, strlen(id) + 1));
    text_add_format(&choice->clusters, "%s%s (topic %.*s)", choice->cluster_count++ ? ", " : "", id,
                    (int)MIN(topic.size, (size_t)40), (const char *)slice_or_empty(topic).data);
}

/* Whether the bucket has a ledger of this server, and so is the right one. */
static bool has_own_ledger(const struct choice *choice)
{
    const struct tier_branch *each = choice->branches;
    while (each && !tier_ledger_has_cluster(&each->ledger, choice->bucket->cluster_id))
        each = each->next;
    return each != NULL;
}

static bool is_overtaken(const struct choice *choice)
{
    for (const struct tier_branch *each = choice->branches; each; each = each->next)
        if (tier_ledger_has_cluster(&each->ledger, choice->bucket->cluster_id) &&
            tier_ledger_standing(&choice->bucket->ledger.names, each->stamp) == TIER_UNKNOWN)
            return true;
    return false;
}

static bool is_known(const struct choice *choice, const struct uuid *id)
{
    return map_get(&choice->known, slice_make(id, sizeof(*id))) != NULL;
}

static enum err candidate_add(struct choice *choice, const struct candidate *found)
{
    const struct uuid *id = &found->topic.description.id;
    const struct slice key = arena_copy(&choice->arena, slice_make(id, sizeof(*id)));
    text_add(&choice->candidates, slice_make(found, sizeof(*found)));
    bool is_added = key.data && map_put(&choice->known, key, choice, NULL);
    return !is_added || choice->candidates.failed || choice->clusters.failed || choice->ids.failed
               ? ERR_NO_MEMORY
               : ERR_OK;
}

/* Without a choice, the restore later reports a description that cannot be read. */
static enum err candidate_read(struct choice *choice, struct bucket_chosen topic)
{
    struct candidate found = {.topic = topic, .cluster = ""};
    struct text bytes = {0};
    struct json_node *root = NULL;
    struct arena arena;
    arena_init(&arena, 0);
    enum err err =
        bucket_description_read(choice->bucket, choice->client, topic.description, &bytes, NULL);
    if (!err && json_parse(text_slice(&bytes), JSON_TREE_UNIQUE, &arena, &root) == ERR_OK) {
        struct slice id = slice_or_empty(json_get_string(root, "cluster"));
        (void)snprintf(found.cluster, sizeof(found.cluster), "%.*s", (int)id.size,
                       (const char *)id.data);
    }
    if (found.cluster[0] && (topic.deleted_ms == 0 || choice->bucket->options.topic_count > 0 ||
                             strcmp(found.cluster, choice->bucket->cluster_id) == 0))
        cluster_note(choice, found.cluster, json_get_string(root, "name"));
    arena_deinit(&arena);
    text_deinit(&bytes);
    return err && err != ERR_CORRUPT ? err : candidate_add(choice, &found);
}

static enum err description_found(void *choice, const struct s3_entry *entry)
{
    struct bucket_chosen topic = {0};
    return bucket_description_parse(entry->key, &topic.description) ? candidate_read(choice, topic)
                                                                    : ERR_OK;
}

/* A backup may have topics that were deleted later, or whose tiering was ended. Their logs must
 * continue after the bucket too, because the adopted ledger names their later objects. */
static enum err own_add(struct choice *choice, const struct uuid *id)
{
    struct candidate found = {.topic.description = {.id = *id, .is_trashed = true}};
    if (is_known(choice, id))
        return ERR_OK;
    enum err err = bucket_description_find(choice->client, &found.topic.description);
    if (err != ERR_NOT_FOUND)
        return err ? err : candidate_read(choice, found.topic);
    if (!has_own_ledger(choice))
        return ERR_OK;
    found.topic = (struct bucket_chosen){.description.id = *id, .is_undescribed = true};
    (void)snprintf(found.cluster, sizeof(found.cluster), "%s", choice->bucket->cluster_id);
    cluster_note(choice, found.cluster, SLICE_LITERAL("on this disk"));
    return candidate_add(choice, &found);
}

/* The marker of a topic that was described again has outdated settings. */
static enum err marker_found(void *arg, const struct s3_entry *entry)
{
    struct choice *choice = arg;
    struct bucket_chosen topic = {.deleted_ms = MAX(entry->modified_ms, 1)};
    struct tier_extent extent;
    if (!bucket_description_parse(entry->key, &topic.description) || entry->size == 0 ||
        !is_undone(&choice->bucket->options, &topic) || is_known(choice, &topic.description.id))
        return ERR_OK;
    enum err err = tier_topic_measure(choice->client, &topic.description.id, &extent);
    topic.oldest_ms = extent.oldest_ms;
    return err ? err : candidate_read(choice, topic);
}

static enum err candidates_find(struct choice *choice, struct diag *diag)
{
    const struct bucket_options *options = &choice->bucket->options;
    const struct uuid *own = (const void *)choice->result->own.data;
    const struct s3_listing described = {
        .prefix = BUCKET_TOPICS_DIR, .each = description_found, .arg = choice};
    const struct s3_listing deleted = {
        .prefix = BUCKET_TRASH_DIR, .each = marker_found, .arg = choice};
    enum err err = choice->result->own.failed ? ERR_NO_MEMORY : s3_list(choice->client, &described);
    for (size_t i = 0; !err && i < choice->result->own.size / sizeof(*own); i++)
        err = own_add(choice, &own[i]);
    if (!err && (options->before_ms > 0 || options->topic_count > 0))
        err = s3_list(choice->client, &deleted);
    for (size_t i = 0; !err && i < options->topic_count; i++) {
        char id[UUID_TEXT_SIZE + 1];
        if (is_known(choice, &options->topics[i]))
            continue;
        uuid_to_text(&options->topics[i], id);
        diag_set(diag,
                 "its trash has no topic with the id %s; start without the options, and run leat "
                 "bucket trash",
                 id);
        err = ERR_NOT_FOUND;
    }
    return err;
}

/* A later history is adopted even if it has no topic left. */
static enum err candidates_take(const struct choice *choice, struct diag *diag)
{
    struct text *out = &choice->result->topics;
    const char *from = choice->bucket->options.from;
    const struct slice clusters = slice_or_empty(text_slice(&choice->clusters));
    bool omits_named = false;
    if (!from && choice->cluster_count > 1 && choice->has_own)
        from = choice->bucket->cluster_id;
    for (size_t at = 0; at < choice->candidates.size; at += sizeof(struct candidate)) {
        struct candidate each;
        memcpy(&each, choice->candidates.data + at, sizeof(each));
        if (from && !each.cluster[0])
            log_error(core_logger(choice->bucket->core), "bucket",
                      "the restore omits %s, which cannot be read or names no cluster",
                      bucket_description_key(each.topic.description).text);
        if (from && !is_same(choice, each.cluster, from)) {
            omits_named |=
                each.cluster[0] && is_named(&choice->bucket->options, &each.topic.description.id);
            continue;
        }
        text_add(out, slice_make(&each.topic, sizeof(each.topic)));
        if (each.cluster[0])
            tier_ledger_add_cluster(&choice->result->seen, each.cluster);
    }
    if (out->failed)
        return ERR_NO_MEMORY;
    if (out->size > 0 && (from || choice->cluster_count <= 1) && !omits_named)
        return ERR_OK;
    if (choice->candidates.size == 0 && is_overtaken(choice))
        return ERR_OK;
    if (choice->cluster_count == 0)
        diag_set(diag, "it describes no topic; check the prefix in its URL, or choose deleted "
                       "topics with --topic or --before");
    else
        diag_set(diag, "choose one of its servers or clusters with --from ID: %.*s",
                 (int)clusters.size, (const char *)clusters.data);
    return ERR_NOT_FOUND;
}

enum err bucket_choice_make(struct bucket *bucket, struct s3_client *client,
                            struct bucket_choice *result, struct diag *diag)
{
    struct choice choice = {.bucket = bucket, .client = client, .result = result};
    map_init(&choice.known, bucket->ledger.stamp.writer);
    arena_init(&choice.arena, 0);
    enum err err = tier_branch_find(&(struct tier_ledger){0}, client, &choice.branches);
    if (!err)
        err = candidates_find(&choice, diag);
    if (!err)
        err = candidates_take(&choice, diag);
    const struct bucket_chosen *topics = (const void *)result->topics.data;
    for (size_t i = 0; !err && i < result->topics.size / sizeof(*topics); i++)
        err = tier_topic_stamps(client, &topics[i].description.id, &result->seen);
    text_deinit(&choice.candidates);
    map_deinit(&choice.known);
    arena_deinit(&choice.arena);
    text_deinit(&choice.clusters);
    text_deinit(&choice.ids);
    tier_branch_free(choice.branches);
    return err;
}

/* --- on core 0 -------------------------------------------------------------------------------- */

/* The leaders of a cluster continue after the bucket by themselves. */
void bucket_choice_init(const struct bucket *bucket, struct bucket_choice *out)
{
    struct core *core = bucket->core;
    *out = (struct bucket_choice){0};
    if (bucket->options.maps)
        return;
    for (const struct broker_topic *each = broker_topic_after(core, BROKER_SCOPE_LOCAL, SLICE_NULL);
         each; each = broker_topic_after(core, BROKER_SCOPE_LOCAL, each->name))
        if (each->config->remote_storage_enable && !each->stream_config)
            text_add(&out->own, slice_make(&each->id, sizeof(each->id)));
}

/* If topics share a name, the first deletion after a time is that of the topic that existed then.
 * The store's times are whole seconds, so the age of the records breaks a tie. */
static int chosen_compare(const void *left, const void *right)
{
    const struct bucket_chosen *one = left, *other = right;
    if (one->deleted_ms != other->deleted_ms)
        return one->deleted_ms < other->deleted_ms ? -1 : 1;
    if (one->oldest_ms != other->oldest_ms)
        return one->oldest_ms < other->oldest_ms ? -1 : 1;
    return strcmp(bucket_description_key(one->description).text,
                  bucket_description_key(other->description).text);
}

/* A deletion that has not reached the bucket yet counts as the latest. */
void bucket_choice_order(const struct bucket *bucket, struct bucket_choice *result)
{
    struct bucket_chosen *topics = (void *)result->topics.data;
    size_t count = 0;
    for (size_t i = 0; i < result->topics.size / sizeof(*topics); i++) {
        struct bucket_chosen each = topics[i];
        if (each.deleted_ms == 0 && bucket_topics_is_deleted(bucket, &each.description.id))
            each.deleted_ms = INT64_MAX;
        if (each.deleted_ms == 0 || is_undone(&bucket->options, &each))
            topics[count++] = each;
    }
    result->topics.size = count * sizeof(*topics);
    if (count > 1)
        qsort(topics, count, sizeof(*topics), chosen_compare);
}

void bucket_choice_deinit(struct bucket_choice *result)
{
    text_deinit(&result->own);
    text_deinit(&result->topics);
    tier_ledger_deinit(&result->seen);
}
