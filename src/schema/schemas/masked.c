// Finds the versions on which masks depend: the schemas of masked topics, and their references.
// SPDX-License-Identifier: Apache-2.0
#include "schema/schemas/masked.h"

/* Returns the subject without its context. */
static struct slice unqualified(struct slice subject)
{
    struct slice context = schemas_state_context_name(subject);
    size_t size = context.data == subject.data + 1 ? context.size + 2 : 0;
    return slice_make(subject.data + size, subject.size - size);
}

static bool suffix_take(struct slice *name, struct slice suffix)
{
    if (name->size < suffix.size ||
        memcmp(name->data + name->size - suffix.size, suffix.data, suffix.size) != 0)
        return false;
    name->size -= suffix.size;
    return true;
}

static bool is_masked(const struct schemas_call *call, struct slice subject)
{
    struct slice topic = unqualified(subject);
    if (!suffix_take(&topic, SLICE_LITERAL("-value")) &&
        !suffix_take(&topic, SLICE_LITERAL("-key")))
        return false;
    for (size_t i = 0; i < call->request->masked_count; i++) {
        const struct schemas_masked *masked = &call->request->masked[i];
        size_t size = masked->is_prefix ? MIN(topic.size, masked->topic.size) : topic.size;
        if (slice_equal(slice_make(topic.data, size), masked->topic))
            return true;
    }
    return false;
}

/* --- references ------------------------------------------------------------------------------- */

/* A visit of each schema that a masked topic depends on. */
struct search {
    struct schemas_call *call;
    struct map seen;
    struct pending {
        const struct schemas_schema *schema;
        struct pending *next;
    } * pending;
};

static void search_add(struct search *search, const struct schemas_schema *schema)
{
    if (!schema->references.data || map_get_u64(&search->seen, (uintptr_t)schema))
        return;
    struct pending *pending = arena_alloc(search->call->arena, sizeof(*pending));
    if (!pending || !map_put_u64(&search->seen, (uintptr_t)schema, pending, NULL)) {
        search->call->out->failed = true;
        return;
    }
    *pending = (struct pending){schema, search->pending};
    search->pending = pending;
}

/* Returns true if the next schema refers to the version, and adds its other references. */
static bool search_step(struct search *search, struct slice wanted, int32_t wanted_number)
{
    struct slice references = search->pending->schema->references;
    struct json_node *list = NULL;
    bool is_found = false;
    search->pending = search->pending->next;
    if (json_parse(references, JSON_TREE_UNIQUE, search->call->arena, &list) != ERR_OK) {
        search->call->out->failed = true;
        return false;
    }
    for (const struct json_node *one = list->first; one; one = one->next) {
        struct slice name = slice_or_empty(json_get_string(one, "subject"));
        const struct schemas_subject *subject = schemas_state_subject(search->call->state, name);
        int64_t number = json_get_int(one, "version");
        /* Another registry may have stored -1, which means the latest version. */
        is_found |= slice_equal(name, wanted) && (number == wanted_number || number == -1);
        const struct schemas_version *version =
            !subject       ? NULL
            : number == -1 ? schemas_state_latest(subject)
                           : schemas_state_version(subject, (int32_t)number);
        if (version)
            search_add(search, version->schema);
    }
    return is_found;
}

bool schemas_masked_is_imported(struct schemas_call *call, struct slice subject, int32_t version)
{
    struct search search = {.call = call};
    const struct schemas_subject *one;
    bool is_found = false;
    if (call->request->masked_count == 0)
        return false;
    map_init(&search.seen, call->state->seed);
    for (size_t at = 0; (one = map_next(&call->state->subjects, &at)) != NULL;)
        for (size_t i = is_masked(call, one->name) ? one->count : 0; i > 0; i--)
            search_add(&search, one->versions[i - 1].schema);
    while (search.pending && !is_found)
        is_found = search_step(&search, subject, version);
    map_deinit(&search.seen);
    return is_found;
}

/* --- decisions -------------------------------------------------------------------------------- */

static bool refuse(struct schemas_call *call, struct slice subject)
{
    schemas_call_fail(call, SCHEMAS_CODE_NOT_PERMITTED,
                      "A mask depends on the schemas of subject %; delete the mask first", subject);
    return false;
}

bool schemas_masked_may_remove(struct schemas_call *call, struct slice subject, int32_t version)
{
    if (is_masked(call, subject) || schemas_masked_is_imported(call, subject, version))
        return refuse(call, subject);
    return true;
}

bool schemas_masked_needs_deleted(struct schemas_call *call, struct slice subject)
{
    const struct schemas_subject *found = schemas_state_subject(call->state, subject);
    for (size_t i = 0; found && i < found->count; i++)
        if (found->versions[i].is_deleted &&
            (is_masked(call, subject) ||
             schemas_masked_is_imported(call, subject, found->versions[i].number)))
            return true;
    return false;
}

/* Each context has its own ids, and a reader prefers the default context. */
static bool hides_context(const struct schemas_call *call, const struct schemas_entry *entry,
                          const uint8_t *guid)
{
    const struct schemas_subject *one;
    for (size_t at = 0; (one = map_next(&call->state->subjects, &at)) != NULL;) {
        if (!slice_equal(unqualified(one->name), entry->subject))
            continue;
        for (size_t i = 0; i < one->count; i++) {
            const struct schemas_schema *schema = one->versions[i].schema;
            if (schema->id == entry->id && memcmp(schema->guid, guid, SCHEMAS_DIGEST_SIZE) != 0)
                return true;
        }
    }
    return false;
}

/* The id may have belonged to a deleted schema, and still be in the records of a masked topic. */
static bool revives_id(const struct schemas_call *call, const struct schemas_entry *entry)
{
    const struct schemas_context *context =
        schemas_state_context(call->state, schemas_state_context_name(entry->subject));
    return context && entry->id <= context->id_max &&
           !map_get_u64(&context->ids, (uint64_t)(uint32_t)entry->id);
}

bool schemas_masked_may_add(struct schemas_call *call, const struct schemas_entry *entry)
{
    uint8_t guid[SCHEMAS_DIGEST_SIZE];
    if (call->request->masked_count == 0)
        return true;
    const struct schemas_subject *subject = schemas_state_subject(call->state, entry->subject);
    const struct schemas_version *old =
        subject ? schemas_state_version(subject, entry->version) : NULL;
    if (old && old->schema->id == entry->id)
        return true;
    call->out->failed |= !schemas_state_digest(&entry->content, guid);
    if (is_masked(call, entry->subject) && (old || hides_context(call, entry, guid)))
        return refuse(call, entry->subject);
    /* A user who may change masks can restore lost schemas, or import a registry in any order. */
    bool may_fill = call->request->may_alter_masks;
    if ((old || !may_fill) && schemas_masked_is_imported(call, entry->subject, entry->version))
        return refuse(call, entry->subject);
    if (may_fill || !revives_id(call, entry))
        return true;
    schemas_call_fail(call, SCHEMAS_CODE_NOT_PERMITTED,
                      "The id given for subject % may have been in use; while masks exist, this "
                      "requires ALTER on the cluster",
                      entry->subject);
    return false;
}
