// Chooses the topics of a restore, which all belong to one server or cluster.
// SPDX-License-Identifier: Apache-2.0
//
// A restore takes topics over, so it must leave the topics of another installation on the same
// prefix.
#include <stdio.h>

#include "lib/json/json.h"
#include "ops/bucket/state.h"

struct candidate {
    struct bucket_description description;
    char cluster[UUID_TEXT_SIZE + 1]; /* empty if the description has none, or cannot be read */
};

struct choice {
    struct bucket *bucket;
    struct s3_client *client;
    struct tier_ledger *seen;
    struct tier_branch *branches; /* all ledgers in the bucket */
    struct text candidates;
    struct text ids;      /* of the counted clusters, each with its NUL */
    struct text clusters; /* "ID (topic NAME), ..."; a deleted topic counts only for this cluster */
    unsigned cluster_count;
    bool has_own;
};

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
    if (is_own && options->maps && !options->before_ms)
        return;
    choice->has_own |= is_same(choice, id, choice->bucket->cluster_id);
    for (size_t at = 0; at < choice->ids.size; at += strlen(choice->ids.data + at) + 1)
        if (is_same(choice, id, choice->ids.data + at))
            return;
    text_add(&choice->ids, slice_make(id, strlen(id) + 1));
    text_add_format(&choice->clusters, "%s%s (topic %.*s)", choice->cluster_count++ ? ", " : "", id,
                    (int)MIN(topic.size, (size_t)40), (const char *)slice_or_empty(topic).data);
}

/* Without a choice, the restore later reports a description that cannot be read. */
static enum err description_found(void *arg, const struct s3_entry *entry)
{
    struct choice *choice = arg;
    struct candidate found = {.cluster = ""};
    struct text bytes = {0};
    struct json_node *root = NULL;
    struct arena arena;
    struct diag ignored;
    if (!bucket_description_parse(entry->key, &found.description) ||
        (found.description.is_trashed &&
         (entry->size == 0 || entry->modified_ms < choice->bucket->options.before_ms)))
        return ERR_OK;
    arena_init(&arena, 0);
    enum err err = bucket_description_read(choice->bucket, choice->client, found.description,
                                           &bytes, &ignored);
    if (!err && json_parse(text_slice(&bytes), JSON_TREE_UNIQUE, &arena, &root) == ERR_OK) {
        struct slice id = slice_or_empty(json_get_string(root, "cluster"));
        (void)snprintf(found.cluster, sizeof(found.cluster), "%.*s", (int)id.size,
                       (const char *)id.data);
    }
    if (found.cluster[0] &&
        (!found.description.is_trashed || strcmp(found.cluster, choice->bucket->cluster_id) == 0))
        cluster_note(choice, found.cluster, json_get_string(root, "name"));
    arena_deinit(&arena);
    text_deinit(&bytes);
    text_add(&choice->candidates, slice_make(&found, sizeof(found)));
    return choice->candidates.failed || choice->clusters.failed || choice->ids.failed
               ? ERR_NO_MEMORY
           : err == ERR_CORRUPT ? ERR_OK
                                : err;
}

static enum err candidates_take(const struct choice *choice, struct text *out, struct diag *diag)
{
    const char *from = choice->bucket->options.from;
    const struct slice clusters = slice_or_empty(text_slice(&choice->clusters));
    if (!from && choice->cluster_count > 1 && choice->has_own)
        from = choice->bucket->cluster_id;
    for (size_t at = 0; at < choice->candidates.size; at += sizeof(struct candidate)) {
        struct candidate each;
        memcpy(&each, choice->candidates.data + at, sizeof(each));
        if (from && !each.cluster[0])
            log_error(core_logger(choice->bucket->core), "bucket",
                      "the restore omits %s, which cannot be read or names no cluster",
                      bucket_description_key(each.description).text);
        if (from && !is_same(choice, each.cluster, from))
            continue;
        text_add(out, slice_make(&each.description, sizeof(each.description)));
        if (each.cluster[0])
            tier_ledger_add_cluster(choice->seen, each.cluster);
    }
    if (out->failed)
        return ERR_NO_MEMORY;
    if (out->size > 0 && (from || choice->cluster_count <= 1))
        return ERR_OK;
    if (choice->cluster_count == 0)
        diag_set(diag, "it describes no topic; check the prefix in its URL");
    else
        diag_set(diag, "choose one of its servers or clusters with --from ID: %.*s",
                 (int)clusters.size, (const char *)clusters.data);
    return ERR_NOT_FOUND;
}

enum err bucket_choice_make(struct bucket *bucket, struct s3_client *client, struct text *out,
                            struct tier_ledger *seen, struct diag *diag)
{
    struct choice choice = {.bucket = bucket, .client = client, .seen = seen};
    struct s3_listing listing = {
        .prefix = BUCKET_TOPICS_DIR, .each = description_found, .arg = &choice};
    enum err err = tier_branch_find(&(struct tier_ledger){0}, client, &choice.branches);
    if (!err)
        err = s3_list(client, &listing);
    listing.prefix = BUCKET_TRASH_DIR;
    if (!err && bucket->options.before_ms > 0)
        err = s3_list(client, &listing);
    if (!err)
        err = candidates_take(&choice, out, diag);
    for (size_t at = 0; !err && at < out->size; at += sizeof(struct bucket_description)) {
        struct bucket_description each;
        memcpy(&each, out->data + at, sizeof(each));
        err = tier_topic_stamps(client, &each.id, seen);
    }
    text_deinit(&choice.candidates);
    text_deinit(&choice.clusters);
    text_deinit(&choice.ids);
    tier_branch_free(choice.branches);
    return err;
}
