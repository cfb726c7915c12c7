// Assigns each schema resource its URI, and finds the resource that a reference names.
// SPDX-License-Identifier: Apache-2.0
#include "schema/schemas/jsonschema_ids.h"

/* --- URIs ------------------------------------------------------------------------------------- */

/* Each part includes its delimiter, and is empty if the URI lacks it. */
struct uri {
    struct slice scheme;
    struct slice authority;
    struct slice path;
    struct slice query;
    struct slice fragment;
};

/* Consumes the bytes before the first stop character at or after `start`. */
static struct slice part_take(struct slice *text, size_t start, const char *stops)
{
    size_t size = start;
    while (size < text->size && !(text->data[size] && strchr(stops, text->data[size])))
        size++;
    *text = slice_make(text->data + size, text->size - size);
    return slice_make(text->data - size, size);
}

static struct uri uri_split(struct slice text)
{
    struct uri uri = {0};
    struct slice rest = text = slice_or_empty(text);
    size_t size = part_take(&rest, 0, ":/?#").size;
    if (size > 0 && rest.size > 0 && rest.data[0] == ':') {
        uri.scheme = slice_make(text.data, size + 1);
        text = slice_make(rest.data + 1, rest.size - 1);
    }
    if (text.size >= 2 && text.data[0] == '/' && text.data[1] == '/')
        uri.authority = part_take(&text, 2, "/?#");
    uri.path = part_take(&text, 0, "?#");
    uri.query = part_take(&text, 0, "#");
    uri.fragment = text;
    return uri;
}

/* Appends a path, resolving its "." and ".." segments. The path in `out` begins at `root`. */
static void path_add(struct text *out, size_t root, struct slice path)
{
    while (path.size > 0 && !out->failed) {
        struct slice segment = part_take(&path, 0, "/");
        size_t slash = path.size > 0;
        path = slice_make(path.data + slash, path.size - slash);
        if (slice_equal_text(segment, "..")) {
            out->size -= out->size > root && !(out->size == root + 1 && out->data[root] == '/');
            while (out->size > root && out->data[out->size - 1] != '/')
                out->size--;
        } else if (!slice_equal_text(segment, ".")) {
            text_add(out, slice_make(segment.data, segment.size + slash));
        }
    }
}

/* Sets `out` to the target URI, without a fragment. The base may itself be relative. */
static void uri_resolve(struct text *out, struct slice base_text, const struct uri *reference)
{
    struct uri base = uri_split(base_text);
    bool is_absolute = reference->scheme.size > 0 || reference->authority.size > 0;
    bool is_same = !is_absolute && reference->path.size == 0;
    text_clear(out);
    text_add(out, slice_or_empty(reference->scheme.size > 0 ? reference->scheme : base.scheme));
    text_add(out, slice_or_empty(is_absolute ? reference->authority : base.authority));
    size_t root = out->size;
    if (!is_absolute && (is_same || reference->path.data[0] != '/')) {
        while (!is_same && base.path.size > 0 && base.path.data[base.path.size - 1] != '/')
            base.path.size--;
        text_add(out, base.path);
        text_add_text(out, !is_same && base.path.size == 0 && base.authority.size > 0 ? "/" : "");
    }
    path_add(out, root, reference->path);
    text_add(out, is_same && reference->query.size == 0 ? base.query : reference->query);
}

/* --- resources -------------------------------------------------------------------------------- */

void schemas_jsonschema_ids_init(struct schemas_jsonschema_ids *ids, struct arena *arena,
                                 uint64_t seed)
{
    *ids = (struct schemas_jsonschema_ids){.arena = arena};
    map_init(&ids->resources, seed);
    map_init(&ids->owners, seed + 1);
    text_init(&ids->uri);
}

void schemas_jsonschema_ids_deinit(struct schemas_jsonschema_ids *ids)
{
    map_deinit(&ids->resources);
    map_deinit(&ids->owners);
    text_deinit(&ids->uri);
}

/* Registers `json` under ids->uri, unless that URI is taken. *resource supplies the document and is
 * set to the new resource. */
static enum err resource_add(struct schemas_jsonschema_ids *ids, const struct json_node *json,
                             struct schemas_jsonschema_resource **resource)
{
    ids->size += ids->uri.size;
    if (ids->size > SCHEMAS_JSONSCHEMA_IDS_SIZE_MAX)
        return ERR_TOO_LARGE;
    struct schemas_jsonschema_resource *added = arena_alloc(ids->arena, sizeof(*added));
    struct slice uri = arena_copy(ids->arena, slice_or_empty(text_slice(&ids->uri)));
    if (!added || !uri.data || ids->uri.failed)
        return ERR_NO_MEMORY;
    *added = (struct schemas_jsonschema_resource){uri, json, (*resource)->document};
    *resource = added;
    return map_get(&ids->resources, uri) || map_put(&ids->resources, uri, added, NULL)
               ? ERR_OK
               : ERR_NO_MEMORY;
}

static enum err anchor_add(struct schemas_jsonschema_ids *ids, const struct json_node *json,
                           struct schemas_jsonschema_resource *owner, struct slice name)
{
    if (name.size == 0)
        return ERR_OK;
    text_clear(&ids->uri);
    text_add(&ids->uri, owner->uri);
    text_add_text(&ids->uri, "#");
    text_add(&ids->uri, name);
    return resource_add(ids, json, &owner);
}

/* `keyword` is "$id", or "id" in draft 4. */
static enum err part_add(struct schemas_jsonschema_ids *ids, const struct json_node *json,
                         struct schemas_jsonschema_resource *owner, const char *keyword)
{
    struct uri id = uri_split(json_get_string(json, keyword));
    enum err err = ERR_OK;
    if (id.scheme.size + id.authority.size + id.path.size + id.query.size > 0) {
        uri_resolve(&ids->uri, owner->uri, &id);
        ids->size += owner->uri.size;
        err = resource_add(ids, json, &owner);
    }
    if (!ids->base.data)
        ids->base = owner->uri;
    if (!err && id.fragment.size > 0)
        err = anchor_add(ids, json, owner, slice_make(id.fragment.data + 1, id.fragment.size - 1));
    if (!err)
        err = anchor_add(ids, json, owner, json_get_string(json, "$anchor"));
    if (!err && json_get(json, "$ref") && !map_put_u64(&ids->owners, (uintptr_t)json, owner, NULL))
        err = ERR_NO_MEMORY;
    for (const struct json_node *child = json->first; child && !err; child = child->next)
        if (child->first)
            err = part_add(ids, child, owner, keyword);
    return err;
}

enum err schemas_jsonschema_ids_add(struct schemas_jsonschema_ids *ids, struct json_node *document,
                                    struct slice name)
{
    struct schemas_jsonschema_resource whole = {.document = document};
    struct schemas_jsonschema_resource *resource = &whole;
    struct slice draft = slice_or_empty(json_get_string(document, "$schema"));
    struct uri uri = uri_split(name);
    uri_resolve(&ids->uri, ids->base, &uri);
    text_add(&ids->uri, uri.fragment); /* a name with a fragment still means the whole document */
    enum err err = resource_add(ids, document, &resource);
    bool is_draft_4 = memmem(draft.data, draft.size, "draft-04", 8) != NULL;
    return err ? err : part_add(ids, document, resource, is_draft_4 ? "id" : "$id");
}

const struct schemas_jsonschema_resource *
schemas_jsonschema_ids_find(struct schemas_jsonschema_ids *ids, const struct json_node *object,
                            struct slice *out_pointer)
{
    const struct schemas_jsonschema_resource *owner = map_get_u64(&ids->owners, (uintptr_t)object);
    struct uri uri = uri_split(json_get_string(object, "$ref"));
    bool is_anchor = uri.fragment.size > 1 && uri.fragment.data[1] != '/';
    if (!owner)
        return NULL;
    *out_pointer = is_anchor || uri.fragment.size == 0
                       ? SLICE_NULL
                       : slice_make(uri.fragment.data + 1, uri.fragment.size - 1);
    if (!is_anchor && uri.scheme.size + uri.authority.size + uri.path.size + uri.query.size == 0)
        return owner;
    ids->step_count += owner->uri.size;
    uri_resolve(&ids->uri, owner->uri, &uri);
    if (is_anchor)
        text_add(&ids->uri, uri.fragment);
    return ids->uri.failed ? NULL : map_get(&ids->resources, slice_or_empty(text_slice(&ids->uri)));
}
