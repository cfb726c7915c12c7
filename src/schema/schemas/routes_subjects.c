// Lists, shows and deletes subjects and versions.
// SPDX-License-Identifier: Apache-2.0
#include <stdlib.h>

#include "lib/base/slice_prefix.h"
#include "schema/schemas/candidate.h"
#include "schema/schemas/decode.h"
#include "schema/schemas/masked.h"

#define ENCODE_RECORDS_MAX 100

/* --- lists ------------------------------------------------------------------------------------ */

struct window {
    uint64_t offset;
    uint64_t limit;
    size_t written;
};

static struct window window_read(struct schemas_call *call)
{
    struct window window = {.limit = UINT64_MAX};
    (void)!text_parse_u64(schemas_call_query(call, "offset"), &window.offset);
    (void)!text_parse_u64(schemas_call_query(call, "limit"), &window.limit);
    return window;
}

/* Applies offset and limit. Returns true if the next element is to be written. */
static bool window_take(struct window *window)
{
    if (window->offset > 0) {
        window->offset--;
        return false;
    }
    return window->written++ < window->limit;
}

/* Which versions the query selects: live ones, soft-deleted ones too, or only soft-deleted ones. */
struct choice {
    bool with_deleted;
    bool only_deleted;
};

static struct choice choice_read(struct schemas_call *call)
{
    bool only = schemas_call_flag(call, "deletedOnly");
    return (struct choice){.with_deleted = only || schemas_call_flag(call, "deleted"),
                           .only_deleted = only};
}

static bool is_chosen(const struct choice *choice, const struct schemas_version *version)
{
    return version->is_deleted ? choice->with_deleted : !choice->only_deleted;
}

static bool has_chosen(const struct choice *choice, const struct schemas_subject *subject)
{
    for (size_t i = 0; i < subject->count; i++)
        if (is_chosen(choice, &subject->versions[i]))
            return true;
    return false;
}

bool schemas_routes_subjects_sort(struct schemas_call *call, struct schemas_names *out)
{
    size_t position = 0;
    struct schemas_subject *subject;
    if (!schemas_names_init(out, call->arena, call->state->subjects.count)) {
        call->out->failed = true;
        return false;
    }
    while ((subject = map_next(&call->state->subjects, &position)) != NULL)
        schemas_names_add(out, subject->name, subject);
    schemas_names_sort(out);
    return true;
}

void schemas_routes_subjects(struct schemas_call *call)
{
    struct choice choice = choice_read(call);
    struct window window = window_read(call);
    struct slice prefix = schemas_call_query(call, "subjectPrefix");
    struct schemas_names names;
    bool is_all = !prefix.data || slice_equal_text(prefix, ":*:");
    prefix = schemas_call_qualify(call, slice_or_empty(prefix));
    if (!schemas_routes_subjects_sort(call, &names))
        return;
    json_array(call->json, NULL);
    for (size_t i = 0; i < names.count; i++) {
        struct slice name = names.list[i].name;
        if ((is_all && !call->context.data) || slice_has_prefix(name, prefix))
            if (has_chosen(&choice, names.list[i].value) && window_take(&window))
                json_string(call->json, NULL, name);
    }
    json_end(call->json);
}

/* --- one subject ------------------------------------------------------------------------------ */

static void subject_is_missing(struct schemas_call *call, struct slice name)
{
    schemas_call_fail(call, SCHEMAS_CODE_SUBJECT, "Subject '%' not found.", name);
}

const struct schemas_subject *schemas_routes_subject_find(struct schemas_call *call,
                                                          bool with_deleted)
{
    struct slice name = schemas_call_subject(call);
    const struct schemas_subject *subject =
        name.data ? schemas_state_subject(call->state, name) : NULL;
    if (!name.data)
        return NULL;
    if (subject && subject->count > 0 && (with_deleted || schemas_state_latest(subject)))
        return subject;
    subject_is_missing(call, name);
    return NULL;
}

void schemas_routes_versions(struct schemas_call *call)
{
    struct choice choice = choice_read(call);
    struct window window = window_read(call);
    const struct schemas_subject *subject = schemas_routes_subject_find(call, choice.with_deleted);
    if (!subject)
        return;
    json_array(call->json, NULL);
    for (size_t i = 0; i < subject->count; i++)
        if (is_chosen(&choice, &subject->versions[i]) && window_take(&window))
            json_int(call->json, NULL, subject->versions[i].number);
    json_end(call->json);
}

/* Returns the version named in the path, or NULL after failing the call. */
static const struct schemas_version *version_find(struct schemas_call *call, bool with_deleted,
                                                  const struct schemas_subject **out_subject)
{
    int32_t number;
    if (!schemas_call_version(call, call->args[1], &number))
        return NULL;
    const struct schemas_subject *subject = schemas_routes_subject_find(call, with_deleted);
    if (!subject)
        return NULL;
    const struct schemas_version *version =
        number < 0 ? schemas_state_latest(subject) : schemas_state_version(subject, number);
    if (!version && number < 0 && with_deleted)
        version = &subject->versions[subject->count - 1];
    *out_subject = subject;
    if (version && (with_deleted || !version->is_deleted))
        return version;
    schemas_call_fail(call, SCHEMAS_CODE_VERSION, "Version % not found.", call->args[1]);
    return NULL;
}

void schemas_routes_version(struct schemas_call *call)
{
    const struct schemas_subject *subject;
    const struct schemas_version *version =
        version_find(call, schemas_call_flag(call, "deleted"), &subject);
    if (version)
        schemas_routes_version_write(call, subject, version);
}

/* Returns true if the schema's metadata has every key and value pair in the query. Confluent's
 * Python client percent-encodes both twice, so a second decoding is tried too. */
static bool has_properties(struct schemas_call *call, const struct schemas_schema *schema)
{
    struct json_node *metadata = NULL;
    struct slice keys = call->request->query;
    struct slice values = keys;
    struct slice key;
    if (schema->metadata.data &&
        json_parse(schema->metadata, JSON_TREE_UNIQUE, call->arena, &metadata) == ERR_NO_MEMORY)
        call->out->failed = true;
    const struct json_node *properties = json_get(metadata, "properties");
    if (!json_is(properties, JSON_OBJECT))
        return false;
    while ((key = schemas_call_query_next(call, &keys, "key")).data) {
        struct slice value = schemas_call_query_next(call, &values, "value");
        struct slice plain_key = schemas_call_decode(call, key);
        struct slice plain_value = schemas_call_decode(call, value);
        const struct json_node *one = value.data ? properties->first : NULL;
        while (one && !(slice_equal(one->key, key) && slice_equal(one->text, value)) &&
               !(slice_equal(one->key, plain_key) && slice_equal(one->text, plain_value)))
            one = one->next;
        if (!one)
            return false;
    }
    return true;
}

void schemas_routes_version_with_metadata(struct schemas_call *call)
{
    bool with_deleted = schemas_call_flag(call, "deleted");
    const struct schemas_subject *subject = schemas_routes_subject_find(call, with_deleted);
    if (!subject)
        return;
    for (size_t i = subject->count; i > 0; i--) {
        const struct schemas_version *version = &subject->versions[i - 1];
        struct schemas_call inner = *call;
        struct arena arena; /* freed after each version, as there may be many */
        arena_init(&arena, 0);
        inner.arena = &arena;
        bool is_found =
            (with_deleted || !version->is_deleted) && has_properties(&inner, version->schema);
        arena_deinit(&arena);
        if (is_found) {
            schemas_routes_version_write(call, subject, version);
            return;
        }
    }
    schemas_call_fail(call, SCHEMAS_CODE_SCHEMA, "Schema not found", SLICE_NULL);
}

void schemas_routes_version_text(struct schemas_call *call)
{
    const struct schemas_subject *subject;
    const struct schemas_version *version =
        version_find(call, schemas_call_flag(call, "deleted"), &subject);
    if (version)
        text_add(call->out, version->schema->text);
}

/* --- encoding --------------------------------------------------------------------------------- */

/* Stops at the first record that does not match the schema, and adds the reason. */
static void records_encode(struct schemas_call *call, const struct schemas_parsed *parsed,
                           int32_t id, const struct json_node *record)
{
    struct schemas_encode_input input = {.id = id, .message = schemas_call_query(call, "message")};
    struct diag diag = {""};
    struct text bytes;
    text_init(&bytes);
    json_object(call->json, NULL);
    json_int(call->json, "id", id);
    json_array(call->json, "records");
    for (; record; record = record->next) {
        input.json = slice_or_empty(record->text);
        text_clear(&bytes);
        diag_set(&diag, record->kind != JSON_STRING ? "a record must be a string that holds JSON"
                                                    : "the encoded records are too large");
        if (record->kind != JSON_STRING || call->out->size > SCHEMAS_DECODE_SIZE_MAX ||
            !schemas_parsed_encode(parsed, &input, &bytes, &diag))
            break;
        json_base64(call->json, NULL, text_slice(&bytes));
    }
    json_end(call->json);
    if (record) /* this style repairs a character that the size of the message has cut */
        json_text(JSON_WRITER(call->out, JSON_PLAIN), "error", diag.text);
    json_end(call->json);
    text_deinit(&bytes);
}

void schemas_routes_version_encode(struct schemas_call *call)
{
    const struct schemas_subject *subject;
    const struct schemas_version *version = version_find(call, false, &subject);
    const struct json_node *body = version ? schemas_call_body(call) : NULL;
    if (!body)
        return;
    const struct json_node *records = json_get(body, "records");
    const struct schemas_schema *schema = version->schema;
    struct schemas_source source = {
        .type = schema->type, .text = schema->text, .seed = call->state->seed};
    struct schemas_parsed *parsed;
    if (!json_is(records, JSON_ARRAY) || records->count > ENCODE_RECORDS_MAX)
        schemas_call_fail(call, SCHEMAS_CODE_BAD_REQUEST,
                          "The body must have \"records\", an array of at most 100 strings",
                          SLICE_NULL);
    else if (schemas_candidate_imports(call->state, schema->references, call->arena, &source,
                                       NULL) ||
             schemas_parsed_create(&source, true, call->arena, &parsed, NULL))
        schemas_call_fail(call, SCHEMAS_CODE_INVALID_SCHEMA, "The schema of '%' cannot be parsed",
                          subject->name);
    else
        records_encode(call, parsed, schema->id, records->first);
}

/* --- references ------------------------------------------------------------------------------- */

static bool refers_to(struct schemas_call *call, const struct schemas_schema *schema,
                      struct slice subject, int32_t version)
{
    struct arena arena;
    struct json_node *list;
    bool is_found = false;
    if (!schema->references.data ||
        !memmem(schema->references.data, schema->references.size, subject.data, subject.size))
        return false;
    arena_init(&arena, 0);
    if (json_parse(schema->references, JSON_TREE_UNIQUE, &arena, &list) != ERR_OK)
        list = NULL;
    for (const struct json_node *one = list ? list->first : NULL; one; one = one->next) {
        int64_t number = 0;
        (void)!json_to_int(json_get(one, "version"), &number);
        is_found |= slice_equal(slice_or_empty(json_get_string(one, "subject")), subject) &&
                    (version < 0 || number == version);
    }
    arena_deinit(&arena);
    return is_found;
}

/* Counts the live versions that refer to this version (-1: any version of the subject). Writes
 * their schema ids to `out` unless it is NULL. */
static size_t users_find(struct schemas_call *call, struct slice subject, int32_t version,
                         struct json_writer *out)
{
    const struct schemas_subject *one;
    size_t position = 0;
    size_t count = 0;
    while ((one = map_next(&call->state->subjects, &position)) != NULL)
        for (size_t i = 0; i < one->count; i++) {
            const struct schemas_schema *schema = one->versions[i].schema;
            if (one->versions[i].is_deleted || !refers_to(call, schema, subject, version))
                continue;
            if (out)
                json_int(out, NULL, schema->id);
            count++;
        }
    return count;
}

void schemas_routes_version_referenced_by(struct schemas_call *call)
{
    const struct schemas_subject *subject;
    const struct schemas_version *version = version_find(call, true, &subject);
    if (!version)
        return;
    json_array(call->json, NULL);
    (void)users_find(call, subject->name, version->number, call->json);
    json_end(call->json);
}

/* --- deletion --------------------------------------------------------------------------------- */

static bool may_delete(struct schemas_call *call, struct slice subject, int32_t version)
{
    enum schemas_mode mode = schemas_state_mode(call->state, subject);
    if (mode == SCHEMAS_MODE_READONLY || mode == SCHEMAS_MODE_READONLY_OVERRIDE) {
        schemas_call_fail(call, SCHEMAS_CODE_NOT_PERMITTED, "Subject % is in read-only mode",
                          subject);
        return false;
    }
    if (users_find(call, subject, version, NULL) == 0)
        return true;
    schemas_call_fail(call, SCHEMAS_CODE_REFERENCED,
                      "One or more references exist to the schema of subject %", subject);
    return false;
}

static void subject_delete_softly(struct schemas_call *call, const struct schemas_subject *subject)
{
    struct text value;
    struct json_writer *w = JSON_WRITER(&value, JSON_JAVA);
    text_init(&value);
    json_object(w, NULL);
    json_string(w, "subject", subject->name);
    json_int(w, "version", schemas_state_latest(subject)->number);
    json_end(w);
    call->out->failed |= value.failed;
    schemas_call_write_key(call, "DELETE_SUBJECT", subject->name, text_slice(&value));
    text_deinit(&value);
}

void schemas_routes_subject_delete(struct schemas_call *call)
{
    bool is_permanent = schemas_call_flag(call, "permanent");
    const struct schemas_subject *subject = schemas_routes_subject_find(call, true);
    if (!subject)
        return;
    bool is_there = schemas_state_latest(subject) != NULL;
    if (is_permanent && is_there) {
        schemas_call_fail(call, SCHEMAS_CODE_SUBJECT_NOT_DELETED,
                          "Subject '%' was not deleted first before being permanently deleted",
                          subject->name);
        return;
    }
    if (!is_permanent && !is_there) {
        schemas_call_fail(call, SCHEMAS_CODE_SUBJECT_DELETED,
                          "Subject '%' was soft deleted. Set permanent=true to delete permanently",
                          subject->name);
        return;
    }
    if (!may_delete(call, subject->name, -1))
        return;
    for (size_t i = 0; is_permanent && i < subject->count; i++)
        if (!schemas_masked_may_remove(call, subject->name, subject->versions[i].number))
            return;
    json_array(call->json, NULL);
    for (size_t i = 0; i < subject->count; i++) {
        if (!is_permanent && subject->versions[i].is_deleted)
            continue;
        json_int(call->json, NULL, subject->versions[i].number);
        if (is_permanent)
            schemas_call_tombstone_version(call, subject->name, &subject->versions[i]);
    }
    json_end(call->json);
    if (!is_permanent)
        subject_delete_softly(call, subject);
}

void schemas_routes_version_delete(struct schemas_call *call)
{
    bool is_permanent = schemas_call_flag(call, "permanent");
    const struct schemas_subject *subject;
    const struct schemas_version *version = version_find(call, true, &subject);
    if (!version)
        return;
    if (is_permanent && !version->is_deleted) {
        schemas_call_fail(call, SCHEMAS_CODE_VERSION_NOT_DELETED,
                          "Version % was not deleted first before being permanently deleted",
                          call->args[1]);
        return;
    }
    if (!is_permanent && version->is_deleted) {
        schemas_call_fail(call, SCHEMAS_CODE_VERSION_DELETED,
                          "Version % was soft deleted. Set permanent=true to delete permanently",
                          call->args[1]);
        return;
    }
    if (!may_delete(call, subject->name, version->number) ||
        (is_permanent && !schemas_masked_may_remove(call, subject->name, version->number)))
        return;
    text_add_format(call->out, "%d", version->number);
    if (is_permanent) {
        schemas_call_tombstone_version(call, subject->name, version);
        return;
    }
    const struct schemas_schema *schema = version->schema;
    const struct schemas_entry entry = {
        .subject = subject->name,
        .version = version->number,
        .id = schema->id,
        .is_deleted = true,
        .content = {.type = schema->type,
                    .text = schema->text,
                    .references = schema->references,
                    .metadata = schema->metadata,
                    .rules = schema->rules},
    };
    schemas_call_write_version(call, &entry);
}
