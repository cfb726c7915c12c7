// The keys of the topics' descriptions, and their way into the trash and back.
// SPDX-License-Identifier: Apache-2.0
//
// A description in the trash is the marker of its topic's deletion. It keeps its bytes, so an
// encrypted one is still bound to its key below "topics/". An empty marker has no description.
#include <inttypes.h>
#include <stdio.h>

#include "lib/base/slice_prefix.h"
#include "lib/json/json.h"
#include "ops/bucket/state.h"
#include "store/tier/tier_object.h"

#define DESCRIPTION_SIZE_MAX ((size_t)1 << 20)

struct bucket_key bucket_description_key(struct bucket_description description)
{
    struct bucket_key key;
    char text[UUID_TEXT_SIZE + 1];
    uuid_to_text(&description.id, text);
    (void)snprintf(key.text, sizeof(key.text), "%s%s.%s",
                   description.is_trashed ? BUCKET_TRASH_DIR : BUCKET_TOPICS_DIR, text,
                   description.is_sealed ? "sealed" : "json");
    return key;
}

bool bucket_description_parse(struct slice key, struct bucket_description *out)
{
    out->is_trashed = slice_has_prefix_text(key, BUCKET_TRASH_DIR);
    size_t at = strlen(out->is_trashed ? BUCKET_TRASH_DIR : BUCKET_TOPICS_DIR);
    out->is_sealed = key.size == at + UUID_TEXT_SIZE + strlen(".sealed");
    return key.size > at + UUID_TEXT_SIZE &&
           uuid_from_text(slice_make(key.data + at, UUID_TEXT_SIZE), &out->id) &&
           slice_equal_text(key, bucket_description_key(*out).text);
}

enum err bucket_description_get(struct s3_client *client, struct bucket_description description,
                                struct text *out)
{
    return s3_get(client, bucket_description_key(description).text, DESCRIPTION_SIZE_MAX, out);
}

enum err bucket_description_read(struct bucket *bucket, struct s3_client *client,
                                 struct bucket_description description, struct text *out,
                                 struct diag *diag)
{
    const struct bucket_key name =
        bucket_description_key((struct bucket_description){description.id, true, false});
    enum err err = tier_keys_sync(&bucket->keys, client);
    if (!err)
        err = bucket_description_get(client, description, out);
    if (err || !description.is_sealed || tier_keys_text_open(&bucket->keys, name.text, out))
        return err;
    diag_set(diag, "it is damaged, or needs another key than bucket.key_file");
    return ERR_CORRUPT;
}

enum err bucket_description_find(struct s3_client *client, struct bucket_description *description)
{
    struct text bytes = {0};
    enum err err = ERR_NOT_FOUND;
    for (int is_sealed = 1; is_sealed >= 0 && err == ERR_NOT_FOUND; is_sealed--) {
        description->is_sealed = is_sealed;
        err = bucket_description_get(client, *description, &bytes);
        if (!err && bytes.size == 0)
            err = ERR_NOT_FOUND;
    }
    text_deinit(&bytes);
    return err;
}

void bucket_description_stamp_add(struct text *description, struct tier_stamp stamp)
{
    if (description->size == 0 || stamp.number == 0)
        return;
    description->size--; /* the closing brace */
    text_add_format(description, ",\"stamp\":\"%" PRIu64 "-%" PRIu64 "\"}", stamp.writer,
                    stamp.number);
}

struct tier_stamp bucket_description_stamp(struct slice description)
{
    uint64_t fields[2] = {0};
    struct json_node *root;
    struct arena arena;
    arena_init(&arena, 0);
    if (json_parse(description, JSON_TREE_UNIQUE, &arena, &root) == ERR_OK)
        (void)tier_object_numbers(json_get_string(root, "stamp"), 0, fields, COUNT_OF(fields));
    arena_deinit(&arena);
    return (struct tier_stamp){fields[0], fields[1]};
}

enum err bucket_description_move(struct s3_client *client, struct bucket_description from)
{
    struct bucket_description to = {from.id, from.is_sealed, !from.is_trashed};
    struct text bytes = {0};
    enum err err = bucket_description_get(client, from, &bytes);
    if (!err)
        err = s3_put(client, bucket_description_key(to).text,
                     &(struct s3_body){.size = bytes.size, .data = bytes.size ? bytes.data : ""});
    text_deinit(&bytes);
    return err ? err : s3_delete(client, bucket_description_key(from).text);
}

/* Another node may have moved the description, and its marker must not be replaced. */
enum err bucket_description_discard(struct s3_client *client, const struct uuid *stored)
{
    struct text bytes = {0};
    bool is_marked = false;
    enum err err = ERR_OK;
    for (int is_sealed = 0; is_sealed < 2 && !err; is_sealed++) {
        struct bucket_description description = {*stored, is_sealed, false};
        err = bucket_description_move(client, description);
        description.is_trashed = true;
        if (err == ERR_NOT_FOUND)
            err = bucket_description_get(client, description, &bytes);
        is_marked |= !err;
        err = err == ERR_NOT_FOUND ? ERR_OK : err;
    }
    text_deinit(&bytes);
    if (err || is_marked)
        return err;
    return s3_put(client,
                  bucket_description_key((struct bucket_description){*stored, false, true}).text,
                  &(struct s3_body){.data = ""});
}
