// Finds the deleted topics in the trash, and describes them for an operator.
// SPDX-License-Identifier: Apache-2.0
#include "lib/json/json.h"
#include "ops/bucket/state.h"

struct search {
    struct bucket *bucket;
    struct s3_client *client;
    struct bucket_deleted *deleted;
};

/* Another node may purge or restore the topic meanwhile. A marker stays for a while after a server
 * from a backup has described its topic again. */
static enum err marker_found(void *arg, const struct s3_entry *entry)
{
    const struct search *search = arg;
    struct bucket_deleted *deleted = search->deleted;
    struct bucket_description marker;
    if (!bucket_description_parse(entry->key, &marker) || entry->size == 0)
        return ERR_OK;
    enum err err =
        bucket_description_find(search->client, &(struct bucket_description){.id = marker.id});
    if (err != ERR_NOT_FOUND)
        return err;
    err = bucket_description_read(search->bucket, search->client, marker, &deleted->description,
                                  NULL);
    if (err == ERR_CORRUPT)
        text_clear(&deleted->description);
    else if (err)
        return err == ERR_NOT_FOUND ? ERR_OK : err;
    deleted->id = marker.id;
    deleted->deleted_ms = entry->modified_ms;
    return ERR_CLOSED;
}

enum err bucket_deleted_find(struct bucket *bucket, struct s3_client *client,
                             struct bucket_deleted *deleted)
{
    /* The key of an encrypted description follows the other key of its id. */
    const struct bucket_key last =
        bucket_description_key((struct bucket_description){deleted->id, true, true});
    const struct s3_listing listing = {.prefix = BUCKET_TRASH_DIR,
                                       .after = uuid_is_zero(&deleted->id) ? NULL : last.text,
                                       .each = marker_found,
                                       .arg = &(struct search){bucket, client, deleted}};
    deleted->id = (struct uuid){0};
    enum err err = s3_list(client, &listing);
    return err == ERR_CLOSED ? tier_topic_measure(client, &deleted->id, &deleted->extent) : err;
}

void bucket_deleted_write(const struct bucket *bucket, const struct bucket_deleted *deleted,
                          struct json_writer *w)
{
    char id[UUID_TEXT_SIZE + 1];
    struct json_node *root;
    struct arena arena;
    if (uuid_is_zero(&deleted->id))
        return;
    uuid_to_text(&deleted->id, id);
    json_text(w, "id", id);
    json_uint(w, "size_bytes", deleted->extent.size_bytes);
    json_int(w, "deleted_ms", deleted->deleted_ms);
    json_int(w, "expires_ms", deleted->deleted_ms + bucket->options.s3.trash_ms);
    arena_init(&arena, 0);
    if (json_parse(text_slice(&deleted->description), JSON_TREE_UNIQUE, &arena, &root) ||
        !json_get_string(root, "name").data) {
        json_text(w, "problem",
                  "its description is damaged, or needs another key than bucket.key_file");
    } else {
        json_string(w, "topic", json_get_string(root, "name"));
        json_int(w, "partitions", json_get_int(root, "partitions"));
        json_string(w, "cluster", slice_or_empty(json_get_string(root, "cluster")));
    }
    arena_deinit(&arena);
}
