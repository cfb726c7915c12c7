// Reads and writes the column "refused" of a sink's progress.
// SPDX-License-Identifier: Apache-2.0
//
// The column is a JSON array with three kinds of elements:
//
//   {"row":INDEX, "message":TEXT}    a row of the last batch that is a dead letter
//   {"state":NAME, "key":BASE64, "value":BASE64, "time":MS, "delete":true, "message":TEXT}
//   {"streak":COUNT}
//
// Rows are in base64, because the database's encoding may lack their characters. Anyone with the
// right can change the column, so nothing in it is trusted.
#include "lib/database/entries.h"

#include "lib/base/base64.h"
#include "lib/json/json.h"

static const char *const state_names[DATABASE_ENTRY_GONE] = {"untried", "waiting", "doomed",
                                                             "reported", "repeated"};

static enum err bytes_decode(struct slice text, struct arena *arena, struct slice *out)
{
    uint8_t *memory = arena_alloc(arena, text.size / 4 * 3 + 2);
    *out = (struct slice){.data = text.data ? memory : NULL};
    if (!memory)
        return ERR_NO_MEMORY;
    return !text.data || base64_read(text, BASE64_PADDED, memory, &out->size) ? ERR_OK
                                                                              : ERR_CORRUPT;
}

static enum err entry_decode(const struct json_node *node, struct arena *arena,
                             struct database_entry *out)
{
    struct slice state = json_get_string(node, "state");
    int64_t index;
    *out = (struct database_entry){
        .row = {.timestamp_ms = MAX(json_get_int(node, "time"), (int64_t)-1),
                .is_deletion = json_is(json_get(node, "delete"), JSON_TRUE)},
        .message = json_get_string(node, "message"),
        .index = SIZE_MAX};
    if (json_to_int(json_get(node, "row"), &index)) {
        out->state = DATABASE_ENTRY_REPORTED;
        out->index = (size_t)index;
        return index >= 0 ? ERR_OK : ERR_CORRUPT;
    }
    while (out->state < DATABASE_ENTRY_GONE && !slice_equal_text(state, state_names[out->state]))
        out->state++;
    enum err err = bytes_decode(json_get_string(node, "key"), arena, &out->row.key);
    if (!err)
        err = bytes_decode(json_get_string(node, "value"), arena, &out->row.value);
    return !err && (out->state == DATABASE_ENTRY_GONE || !out->row.value.data) ? ERR_CORRUPT : err;
}

enum err database_entries_decode(struct slice json, size_t spare_count, struct arena *arena,
                                 struct database_entries *out)
{
    struct json_node *root;
    enum err err = json_parse(json, JSON_TREE_UNIQUE, arena, &root);
    if (err || root->kind != JSON_ARRAY)
        return err == ERR_NO_MEMORY ? err : ERR_CORRUPT;
    *out = (struct database_entries){
        .list = arena_alloc_array(arena, root->count + spare_count, sizeof(*out->list))};
    err = out->list ? ERR_OK : ERR_NO_MEMORY;
    for (const struct json_node *node = root->first; node && !err; node = node->next) {
        if (json_get(node, "streak"))
            out->streak = MIN(MAX(json_get_int(node, "streak"), (int64_t)0), (int64_t)INT32_MAX);
        else
            err = entry_decode(node, arena, &out->list[out->count++]);
    }
    return err;
}

static void entry_encode(const struct database_entry *entry, struct json_writer *w)
{
    json_object(w, NULL);
    if (entry->state == DATABASE_ENTRY_REPORTED && entry->index != SIZE_MAX) {
        json_uint(w, "row", entry->index);
    } else {
        json_text(w, "state", state_names[entry->state]);
        if (entry->row.key.data)
            json_base64(w, "key", entry->row.key);
        json_base64(w, "value", entry->row.value);
        json_int(w, "time", entry->row.timestamp_ms);
        json_flag(w, "delete", entry->row.is_deletion);
    }
    json_string_nonnull(w, "message", entry->message);
    json_end(w);
}

/* The rows that this transaction has tried come last, so that all get their turn. They also rotate,
 * so that halving does not always separate the same rows, which may be valid only together. */
void database_entries_encode(const struct database_entries *entries, struct text *out)
{
    struct json_writer *w = JSON_WRITER(out, JSON_PLAIN);
    const struct database_entry *first = NULL;
    json_array(w, NULL);
    for (int is_last = 0; is_last < 2; is_last++) {
        for (size_t i = 0; i < entries->count; i++) {
            const struct database_entry *entry = &entries->list[i];
            if (entry->state == DATABASE_ENTRY_GONE ||
                (entry->state == DATABASE_ENTRY_WAITING && entry->refusal) != is_last)
                continue;
            if (is_last && !first)
                first = entry;
            else
                entry_encode(entry, w);
        }
    }
    if (first)
        entry_encode(first, w);
    if (entries->streak > 0) {
        json_object(w, NULL);
        json_int(w, "streak", entries->streak);
        json_end(w);
    }
    json_end(w);
}
