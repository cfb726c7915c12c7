// Reads and writes the JSON value of a stream's registry entry.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/meta/entry.h"

#include <stdatomic.h>
#include <stdlib.h>

#define FORMAT 1 /* rises only if an older version must not use the entry */

struct parsed {
    _Atomic uint32_t refs; /* outside the entry, which core 0 copies while other cores count */
    struct jetstream_entry entry;
    uint8_t bytes[]; /* the value, and then the decoded names */
};

static const char *const states[] = {
    [JETSTREAM_ENTRY_CREATING] = "creating",
    [JETSTREAM_ENTRY_READY] = "ready",
    [JETSTREAM_ENTRY_DELETING] = "deleting",
};
static const char *const known[] = {"format",   "state",         "account", "name",    "topic",
                                    "topic_id", "created",       "version", "desired", "origin",
                                    "config",   "origin_config", "restore"};

void jetstream_entry_key(struct slice account, struct slice name, struct text *out)
{
    text_add_text(out, JETSTREAM_ENTRY_PREFIX);
    text_add(out, account);
    text_add_text(out, "/"); /* a stream's name has no slash */
    text_add(out, name);
}

bool jetstream_entry_nodes_has(const struct jetstream_entry_nodes *nodes, int32_t id)
{
    for (size_t i = 0; i < nodes->count; i++)
        if (nodes->ids[i] == id)
            return true;
    return false;
}

/* --- reading ---------------------------------------------------------------------------------- */

static bool read_nodes(const struct json_node *list, struct jetstream_entry_nodes *out)
{
    for (const struct json_node *at = list ? list->first : NULL; at; at = at->next) {
        int64_t id;
        if (out->count == JETSTREAM_REPLICAS_MAX || !json_to_int(at, &id) || id < 0 ||
            id > INT32_MAX)
            return false;
        out->ids[out->count++] = (int32_t)id;
    }
    return true;
}

static struct slice object_of(struct slice value, const char *key)
{
    struct json_token token;
    return json_find(value, key, &token) && token.kind == JSON_OBJECT ? token.source : SLICE_NULL;
}

static struct slice keep(uint8_t **at, struct slice text)
{
    struct slice copy = slice_make(*at, text.size);
    *at = slice_put(*at, text);
    return copy;
}

static enum err read_members(const struct json_node *root, struct jetstream_entry *entry)
{
    struct slice id = json_get_string(root, "topic_id");
    size_t state = 0;
    while (state < COUNT_OF(states) &&
           !slice_equal_text(json_get_string(root, "state"), states[state]))
        state++;
    entry->state = (enum jetstream_entry_state)state;
    entry->created_ns = json_get_int(root, "created");
    entry->version = (uint64_t)json_get_int(root, "version");
    entry->restore_seq = (uint64_t)MAX(json_get_int(root, "restore"), INT64_C(0));
    entry->config_json = object_of(entry->json, "config");
    entry->origin_json = object_of(entry->json, "origin_config");
    if (state == COUNT_OF(states) || !entry->config_json.data ||
        (id.data && !uuid_from_text(id, &entry->topic_id)) ||
        !read_nodes(json_get(root, "desired"), &entry->desired) ||
        !read_nodes(json_get(root, "origin"), &entry->origin))
        return ERR_CORRUPT;
    if (uuid_is_zero(&entry->topic_id) &&
        (entry->state != JETSTREAM_ENTRY_CREATING || entry->desired.count == 0))
        return ERR_CORRUPT;
    entry->config = jetstream_stream_config_restore(entry->config_json);
    return entry->config && slice_equal(entry->config->name, entry->name) &&
                   entry->config->replicas >= 1 && entry->config->replicas <= JETSTREAM_REPLICAS_MAX
               ? ERR_OK
               : ERR_CORRUPT;
}

static enum err read_entry(struct slice value, const struct json_node *root,
                           const struct jetstream_entry **out)
{
    struct slice account = json_get_string(root, "account");
    struct slice name = json_get_string(root, "name");
    struct slice topic = json_get_string(root, "topic");
    if (json_get_int(root, "format") > FORMAT)
        return ERR_UNSUPPORTED;
    if (account.size == 0 || name.size == 0 || topic.size == 0)
        return ERR_CORRUPT;
    struct parsed *parsed =
        calloc(1, sizeof(*parsed) + value.size + account.size + name.size + topic.size);
    if (!parsed)
        return ERR_NO_MEMORY;
    struct jetstream_entry *entry = &parsed->entry;
    uint8_t *at = parsed->bytes;
    atomic_init(&parsed->refs, 1);
    entry->json = keep(&at, value);
    entry->account = keep(&at, account);
    entry->name = keep(&at, name);
    entry->topic = keep(&at, topic);
    enum err err = read_members(root, entry);
    if (err) {
        jetstream_stream_config_free(entry->config);
        free(parsed);
    } else {
        *out = entry;
    }
    return err;
}

enum err jetstream_entry_parse(struct slice value, const struct jetstream_entry **out)
{
    struct json_node *root;
    struct arena arena;
    arena_init(&arena, 0);
    enum err err = json_parse(value, JSON_TREE_UNIQUE, &arena, &root);
    if (!err)
        err = read_entry(value, root, out);
    arena_deinit(&arena);
    return err == ERR_INVALID ? ERR_CORRUPT : err;
}

static struct parsed *parsed_of(const struct jetstream_entry *entry)
{
    return CONTAINER_OF((struct jetstream_entry *)(uintptr_t)entry, struct parsed, entry);
}

const struct jetstream_entry *jetstream_entry_ref(const struct jetstream_entry *entry)
{
    if (entry)
        atomic_fetch_add_explicit(&parsed_of(entry)->refs, 1, memory_order_relaxed);
    return entry;
}

void jetstream_entry_unref(const struct jetstream_entry *entry)
{
    struct parsed *own = entry ? parsed_of(entry) : NULL;
    if (!own || atomic_fetch_sub_explicit(&own->refs, 1, memory_order_acq_rel) > 1)
        return;
    jetstream_stream_config_free(entry->config);
    free(own);
}

/* --- writing ---------------------------------------------------------------------------------- */

static void write_nodes(struct json_writer *w, const char *key,
                        const struct jetstream_entry_nodes *nodes)
{
    if (nodes->count == 0)
        return;
    json_array(w, key);
    for (size_t i = 0; i < nodes->count; i++)
        json_int(w, NULL, nodes->ids[i]);
    json_end(w);
}

static void write_unknown(struct json_writer *w, struct slice json)
{
    struct json_reader reader;
    struct json_token key, value;
    json_reader_init(&reader, json);
    if (!json_next(&reader, &value))
        return;
    while (json_next_member(&reader, &key, &value)) {
        size_t i = 0;
        while (i < COUNT_OF(known) && !slice_equal_text(key.raw, known[i]))
            i++;
        const uint8_t *end = value.source.data + value.source.size;
        if (i == COUNT_OF(known))
            json_raw(w, NULL, slice_make(key.source.data, (size_t)(end - key.source.data)));
    }
}

void jetstream_entry_write(const struct jetstream_entry *entry, struct text *out)
{
    struct json_writer *w = JSON_WRITER(out, JSON_PLAIN);
    char id[UUID_TEXT_SIZE + 1];
    uuid_to_text(&entry->topic_id, id);
    json_object(w, NULL);
    json_int(w, "format", FORMAT);
    json_text(w, "state", states[entry->state]);
    json_string(w, "account", entry->account);
    json_string(w, "name", entry->name);
    json_string(w, "topic", entry->topic);
    if (!uuid_is_zero(&entry->topic_id))
        json_text(w, "topic_id", id);
    json_int(w, "created", entry->created_ns);
    json_uint(w, "version", entry->version);
    if (entry->restore_seq > 0 && entry->state == JETSTREAM_ENTRY_CREATING)
        json_uint(w, "restore", entry->restore_seq);
    write_nodes(w, "desired", &entry->desired);
    write_nodes(w, "origin", &entry->origin);
    json_raw(w, "config", entry->config_json);
    json_raw(w, "origin_config", entry->origin_json);
    if (entry->json.size > 0)
        write_unknown(w, entry->json);
    json_end(w);
}
