// Finds schemas by id and GUID, and lists schemas and contexts.
// SPDX-License-Identifier: Apache-2.0
#include "lib/base/hex.h"
#include "schema/schemas/candidate.h"
#include "schema/schemas/decode.h"

/* --- schema objects --------------------------------------------------------------------------- */

/* Writes the schema in another format: a base64 descriptor, or Avro with its references inlined. */
static bool form_write(struct schemas_call *call, const struct schemas_schema *schema,
                       struct slice format, struct text *out)
{
    bool is_serialized = schema->type == SCHEMAS_PROTOBUF && slice_equal_text(format, "serialized");
    bool is_resolved = schema->type == SCHEMAS_AVRO && slice_equal_text(format, "resolved");
    struct schemas_source source = {
        .type = schema->type, .text = schema->text, .seed = call->state->seed};
    struct schemas_parsed *parsed;
    if (!is_serialized && !is_resolved)
        return false;
    if (schemas_candidate_imports(call->state, schema->references, call->arena, &source, NULL) ||
        schemas_parsed_create(&source, true, call->arena, &parsed, NULL))
        return false;
    schemas_parsed_write(parsed, is_resolved ? SCHEMAS_FORM_RESOLVED : SCHEMAS_FORM_DESCRIPTOR,
                         call->arena, out);
    return true;
}

void schemas_routes_schema_write(struct schemas_call *call, const struct schemas_schema *schema)
{
    struct slice format = schemas_call_query(call, "format");
    struct text text;
    if (!format.data && call->has_descriptor)
        format = SLICE_LITERAL("serialized");
    json_key(call->json, "guid");
    text_add_text(call->out, "\"");
    hex_add_uuid(call->out, schema->guid);
    text_add_text(call->out, "\"");
    json_text(call->json, "schemaType", schemas_parsed_type_name(schema->type));
    json_raw(call->json, "references", schema->references);
    json_raw(call->json, "metadata", schema->metadata);
    json_raw(call->json, "ruleSet", schema->rules);
    text_init(&text);
    bool is_other = format.data && form_write(call, schema, format, &text);
    json_string(call->json, "schema", is_other ? text_slice(&text) : schema->text);
    call->out->failed |= text.failed;
    text_deinit(&text);
}

void schemas_routes_version_write(struct schemas_call *call, const struct schemas_subject *subject,
                                  const struct schemas_version *version)
{
    json_object(call->json, NULL);
    json_string(call->json, "subject", subject->name);
    json_int(call->json, "version", version->number);
    json_int(call->json, "id", version->schema->id);
    schemas_routes_schema_write(call, version->schema);
    json_int(call->json, "ts", version->timestamp_ms);
    json_bool(call->json, "deleted", version->is_deleted);
    json_end(call->json);
}

/* --- ids -------------------------------------------------------------------------------------- */

/* Returns the request's context, or the context of the subject in the query. */
static const struct schemas_context *context_find(struct schemas_call *call)
{
    struct slice subject =
        schemas_call_qualify(call, slice_or_empty(schemas_call_query(call, "subject")));
    return schemas_state_context(call->state, schemas_state_context_name(subject));
}

/* Returns NULL after failing the call. */
static const struct schemas_schema *schema_find(struct schemas_call *call)
{
    const struct schemas_context *context = context_find(call);
    uint64_t id;
    if (!text_parse_u64(call->args[0], &id)) {
        schemas_call_fail(call, SCHEMAS_CODE_NOT_FOUND, "HTTP 404 Not Found", SLICE_NULL);
        return NULL;
    }
    const struct schemas_schema *schema = context ? map_get_u64(&context->ids, id) : NULL;
    if (!schema)
        schemas_call_fail(call, SCHEMAS_CODE_SCHEMA, "Schema % not found", call->args[0]);
    return schema;
}

void schemas_routes_id(struct schemas_call *call)
{
    const struct schemas_schema *schema = schema_find(call);
    if (!schema)
        return;
    json_object(call->json, NULL);
    if (schemas_call_flag(call, "fetchMaxId"))
        json_int(call->json, "maxId", schema->context->id_max);
    schemas_routes_schema_write(call, schema);
    json_end(call->json);
}

void schemas_routes_id_text(struct schemas_call *call)
{
    const struct schemas_schema *schema = schema_find(call);
    if (schema && !form_write(call, schema, schemas_call_query(call, "format"), call->out))
        text_add(call->out, schema->text);
}

/* Lists the subjects or versions that use the schema, sorted by subject. */
static void users_write(struct schemas_call *call, bool with_versions)
{
    const struct schemas_schema *schema = schema_find(call);
    bool with_deleted = schemas_call_flag(call, "deleted");
    struct schemas_names names;
    if (!schema || !schemas_routes_subjects_sort(call, &names))
        return;
    json_array(call->json, NULL);
    for (size_t i = 0; i < names.count; i++) {
        const struct schemas_subject *subject = names.list[i].value;
        for (size_t j = 0; j < subject->count; j++) {
            const struct schemas_version *version = &subject->versions[j];
            if (version->schema != schema || (version->is_deleted && !with_deleted))
                continue;
            if (!with_versions) {
                json_string(call->json, NULL, subject->name);
                break;
            }
            json_object(call->json, NULL);
            json_string(call->json, "subject", subject->name);
            json_int(call->json, "version", version->number);
            json_end(call->json);
        }
    }
    json_end(call->json);
}

void schemas_routes_id_subjects(struct schemas_call *call)
{
    users_write(call, false);
}

void schemas_routes_id_versions(struct schemas_call *call)
{
    users_write(call, true);
}

/* --- GUIDs ------------------------------------------------------------------------------------ */

static bool guid_read(struct slice text, uint8_t out[SCHEMAS_DIGEST_SIZE])
{
    uint8_t digits[2 * SCHEMAS_DIGEST_SIZE];
    size_t count = 0;
    for (size_t i = 0; i < text.size; i++) {
        if (text.data[i] == '-')
            continue;
        if (count == sizeof(digits))
            return false;
        digits[count++] = text.data[i];
    }
    return count == sizeof(digits) && hex_read(slice_make(digits, count), HEX_ANY, out);
}

static const struct schemas_schema *guid_find(struct schemas_call *call, bool with_ids)
{
    const struct schemas_context *context;
    const struct schemas_schema *found = NULL;
    uint8_t guid[SCHEMAS_DIGEST_SIZE];
    size_t position = 0;
    bool is_guid = guid_read(call->args[0], guid);
    while (is_guid && (context = map_next(&call->state->contexts, &position)) != NULL) {
        const struct schemas_schema *schema =
            map_get(&context->guids, slice_make(guid, sizeof(guid)));
        if (!schema)
            continue;
        if (with_ids) {
            json_object(call->json, NULL);
            json_string(call->json, "context", context->name);
            json_int(call->json, "id", schema->id);
            json_end(call->json);
        }
        found = schema;
    }
    if (!found)
        schemas_call_fail(call, SCHEMAS_CODE_SCHEMA, "Schema % not found", call->args[0]);
    return found;
}

void schemas_routes_guid(struct schemas_call *call)
{
    const struct schemas_schema *schema = guid_find(call, false);
    if (!schema)
        return;
    json_object(call->json, NULL);
    schemas_routes_schema_write(call, schema);
    json_end(call->json);
}

void schemas_routes_guid_ids(struct schemas_call *call)
{
    json_array(call->json, NULL);
    if (guid_find(call, true))
        json_end(call->json);
}

/* --- lists ------------------------------------------------------------------------------------ */

void schemas_routes_types(struct schemas_call *call)
{
    text_add_text(call->out, "[\"JSON\",\"PROTOBUF\",\"AVRO\"]");
}

void schemas_routes_schemas(struct schemas_call *call)
{
    struct slice prefix =
        schemas_call_qualify(call, slice_or_empty(schemas_call_query(call, "subjectPrefix")));
    bool with_deleted = schemas_call_flag(call, "deleted");
    bool is_latest = schemas_call_flag(call, "latestOnly");
    uint64_t offset = 0;
    uint64_t limit = UINT64_MAX;
    struct schemas_names names;
    (void)!text_parse_u64(schemas_call_query(call, "offset"), &offset);
    (void)!text_parse_u64(schemas_call_query(call, "limit"), &limit);
    if (!schemas_routes_subjects_sort(call, &names))
        return;
    json_array(call->json, NULL);
    uint64_t place = 0;
    for (size_t i = 0; i < names.count; i++) {
        const struct schemas_subject *subject = names.list[i].value;
        if (subject->name.size < prefix.size ||
            memcmp(subject->name.data, prefix.data, prefix.size) != 0)
            continue;
        for (size_t j = 0; j < subject->count; j++) {
            const struct schemas_version *version = &subject->versions[j];
            if ((version->is_deleted && !with_deleted) ||
                (is_latest && version != schemas_state_latest(subject)))
                continue;
            if (place++ < offset || place - offset > limit)
                continue;
            schemas_routes_version_write(call, subject, version);
        }
    }
    json_end(call->json);
}

void schemas_routes_contexts(struct schemas_call *call)
{
    const struct schemas_context *context;
    struct schemas_names names;
    size_t position = 0;
    if (!schemas_names_init(&names, call->arena, call->state->contexts.count + 1)) {
        call->out->failed = true;
        return;
    }
    schemas_names_add(&names, SLICE_LITERAL("."), NULL);
    while ((context = map_next(&call->state->contexts, &position)) != NULL)
        if (!slice_equal_text(context->name, "."))
            schemas_names_add(&names, context->name, NULL);
    schemas_names_sort(&names);
    json_array(call->json, NULL);
    for (size_t i = 0; i < names.count; i++) {
        json_string(call->json, NULL, names.list[i].name);
    }
    json_end(call->json);
}

void schemas_routes_context_delete(struct schemas_call *call)
{
    const struct schemas_subject *subject;
    size_t position = 0;
    while ((subject = map_next(&call->state->subjects, &position)) != NULL)
        if (subject->count > 0 &&
            slice_equal(schemas_state_context_name(subject->name), call->args[0])) {
            schemas_call_fail(call, SCHEMAS_CODE_CONTEXT_NOT_EMPTY, "The context '%' is not empty",
                              call->args[0]);
            return;
        }
    schemas_call_write_context(call, call->args[0], SLICE_NULL);
    call->response->status = 204;
}
