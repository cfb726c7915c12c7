// Registers schemas, looks them up, and checks them against older versions.
// SPDX-License-Identifier: Apache-2.0
#include "schema/schemas/candidate.h"
#include "schema/schemas/masked.h"

/* --- compatibility checks --------------------------------------------------------------------- */

struct verdict {
    struct schemas_diffs diffs;
    const struct schemas_version *version; /* the incompatible version */
    struct schemas_config config;
};

static struct slice group_of(struct schemas_call *call, struct slice metadata, struct slice name)
{
    struct json_node *json;
    char key[256];
    if (!metadata.data || name.size >= sizeof(key) ||
        json_parse(metadata, JSON_TREE_UNIQUE, call->arena, &json) != ERR_OK)
        return SLICE_NULL;
    memcpy(key, name.data, name.size);
    key[name.size] = 0;
    return json_get_string(json_get(json, "properties"), key);
}

/* Versions in a different compatibilityGroup are ignored. */
static bool is_of_group(struct schemas_call *call, const struct schemas_config *config,
                        const struct schemas_candidate *candidate,
                        const struct schemas_schema *schema)
{
    struct json_node *json;
    if (!config->json.data ||
        json_parse(config->json, JSON_TREE_UNIQUE, call->arena, &json) != ERR_OK)
        return true;
    struct slice name = json_get_string(json, "compatibilityGroup");
    return name.size == 0 || slice_equal(group_of(call, candidate->content.metadata, name),
                                         group_of(call, schema->metadata, name));
}

static void version_check(struct schemas_call *call, const struct schemas_candidate *candidate,
                          const struct schemas_version *version, struct verdict *verdict)
{
    const struct schemas_check check = {
        .level = verdict->config.level,
        .allows_properties = verdict->config.allows_properties,
        .type = candidate->content.type,
        .parsed = candidate->parsed,
    };
    struct schemas_source source = {
        .type = version->schema->type, .text = version->schema->text, .seed = call->state->seed};
    struct arena arena;
    arena_init(&arena, 0);
    if (schemas_candidate_imports(call->state, version->schema->references, &arena, &source,
                                  NULL) == ERR_NO_MEMORY)
        call->out->failed = true;
    schemas_diffs_init(&verdict->diffs, &arena);
    schemas_rules_check(&check, &source, &verdict->diffs);
    struct schemas_diff *diffs = verdict->diffs.first;
    const size_t count = verdict->diffs.count;
    call->out->failed |= verdict->diffs.failed;
    schemas_diffs_init(&verdict->diffs, call->arena);
    for (; diffs; diffs = diffs->next)
        schemas_diffs_add(&verdict->diffs, diffs->kind, diffs->path);
    verdict->diffs.count = count;
    if (count > 0)
        verdict->version = version;
    arena_deinit(&arena);
}

/* Checks from the newest version back, as far as the level requires, until one is incompatible. */
static void subject_check(struct schemas_call *call, const struct schemas_candidate *candidate,
                          const struct schemas_subject *subject, struct verdict *verdict)
{
    verdict->config = schemas_state_config(call->state, candidate->subject);
    schemas_diffs_init(&verdict->diffs, call->arena);
    if (verdict->config.level == SCHEMAS_LEVEL_NONE)
        return;
    for (size_t i = subject ? subject->count : 0; i > 0 && !verdict->version; i--) {
        const struct schemas_version *version = &subject->versions[i - 1];
        if (version->is_deleted || !is_of_group(call, &verdict->config, candidate, version->schema))
            continue;
        version_check(call, candidate, version, verdict);
        if (!schemas_rules_is_transitive(verdict->config.level))
            return;
    }
}

/* Writes one string per incompatibility, then the version, its schema and the level. */
static void verdict_write(struct json_writer *w, const struct verdict *verdict)
{
    struct text one;
    text_init(&one);
    json_array(w, NULL);
    for (const struct schemas_diff *diff = verdict->diffs.first; diff; diff = diff->next) {
        text_clear(&one);
        text_add_format(&one, "{errorType:'%s', description:'%s at %.*s'}",
                        schemas_diffs_name(diff->kind), schemas_diffs_description(diff->kind),
                        (int)diff->path.size, (const char *)diff->path.data);
        json_string(w, NULL, text_slice(&one));
    }
    text_clear(&one);
    text_add_format(&one, "{oldSchemaVersion: %d}", verdict->version->number);
    json_string(w, NULL, text_slice(&one));
    text_clear(&one);
    text_add_text(&one, "{oldSchema: '");
    text_add(&one, verdict->version->schema->text);
    text_add_text(&one, "'}");
    json_string(w, NULL, text_slice(&one));
    text_clear(&one);
    text_add_format(&one, "{compatibility: '%s'}", schemas_rules_level_name(verdict->config.level));
    json_string(w, NULL, text_slice(&one));
    json_end(w);
    w->out->failed |= one.failed;
    text_deinit(&one);
}

static void check_respond(struct schemas_call *call, const struct verdict *verdict)
{
    json_object(call->json, NULL);
    json_bool(call->json, "is_compatible", !verdict->version);
    if (schemas_call_flag(call, "verbose")) {
        json_key(call->json, "messages");
        if (verdict->version)
            verdict_write(call->json, verdict);
        else
            text_add_text(call->out, "[]");
    }
    json_end(call->json);
}

void schemas_routes_check(struct schemas_call *call)
{
    struct slice name = schemas_call_subject(call);
    struct schemas_candidate candidate;
    struct verdict verdict = {0};
    if (!name.data || !schemas_candidate_read(call, name, &candidate))
        return;
    subject_check(call, &candidate, schemas_state_subject(call->state, name), &verdict);
    check_respond(call, &verdict);
}

void schemas_routes_check_version(struct schemas_call *call)
{
    struct slice name = schemas_call_subject(call);
    struct schemas_candidate candidate;
    struct verdict verdict = {0};
    int32_t number;
    if (!name.data || !schemas_call_version(call, call->args[1], &number) ||
        !schemas_candidate_read(call, name, &candidate))
        return;
    const struct schemas_subject *subject = schemas_state_subject(call->state, name);
    const struct schemas_version *version = NULL;
    if (subject)
        version =
            number < 0 ? schemas_state_latest(subject) : schemas_state_version(subject, number);
    if (number >= 0 && subject && subject->count > 0 && (!version || version->is_deleted)) {
        schemas_call_fail(call, SCHEMAS_CODE_VERSION, "Version % not found.", call->args[1]);
        return;
    }
    verdict.config = schemas_state_config(call->state, name);
    schemas_diffs_init(&verdict.diffs, call->arena);
    if (version && verdict.config.level != SCHEMAS_LEVEL_NONE)
        version_check(call, &candidate, version, &verdict);
    check_respond(call, &verdict);
}

/* --- lookup ----------------------------------------------------------------------------------- */

void schemas_routes_lookup(struct schemas_call *call)
{
    bool with_deleted = schemas_call_flag(call, "deleted");
    const struct schemas_subject *subject = schemas_routes_subject_find(call, with_deleted);
    struct schemas_candidate candidate;
    if (!subject || !schemas_candidate_read(call, subject->name, &candidate))
        return;
    const struct schemas_version *version =
        schemas_candidate_find(call, &candidate, subject, with_deleted);
    if (!version && call->has_descriptor) {
        if (!schemas_candidate_fold(call, &candidate))
            return;
        version = schemas_candidate_find(call, &candidate, subject, with_deleted);
    }
    if (version)
        schemas_routes_version_write(call, subject, version);
    else
        schemas_call_fail(call, SCHEMAS_CODE_SCHEMA, "Schema not found", SLICE_NULL);
}

/* --- registration ----------------------------------------------------------------------------- */

static void registered_write(struct schemas_call *call, const struct schemas_entry *entry)
{
    const struct schemas_schema view = {
        .type = entry->content.type,
        .text = entry->content.text,
        .references = entry->content.references,
        .metadata = entry->content.metadata,
        .rules = entry->content.rules,
    };
    struct schemas_schema schema = view;
    call->out->failed |= !schemas_state_digest(&entry->content, schema.guid);
    json_object(call->json, NULL);
    json_int(call->json, "id", entry->id);
    json_int(call->json, "version", entry->version);
    schemas_routes_schema_write(call, &schema);
    json_end(call->json);
}

/* Reads the id and version from the body. Returns false after failing the call. */
static bool place_read(struct schemas_call *call, const struct schemas_candidate *candidate,
                       enum schemas_mode mode, struct schemas_entry *entry)
{
    int64_t id = -1;
    int64_t version = -1;
    int32_t next = entry->version;
    (void)!json_to_int(json_get(candidate->body, "id"), &id);
    (void)!json_to_int(json_get(candidate->body, "version"), &version);
    if (id >= 0 && mode != SCHEMAS_MODE_IMPORT) {
        schemas_call_fail(call, SCHEMAS_CODE_NOT_PERMITTED, "Subject % is not in import mode",
                          candidate->subject);
        return false;
    }
    if (id > INT32_MAX || version > INT32_MAX ||
        (version > 0 && version != next && mode != SCHEMAS_MODE_IMPORT)) {
        schemas_call_fail(call, SCHEMAS_CODE_INVALID_SCHEMA,
                          "The version is not the next version of subject %", candidate->subject);
        return false;
    }
    entry->version = version > 0 ? (int32_t)version : next;
    entry->id = id >= 0 ? (int32_t)id : entry->id;
    return true;
}

/* Returns -1 on overflow. */
static int32_t number_after(int32_t number)
{
    return number < INT32_MAX ? number + 1 : -1;
}

/* Returns the id of an identical schema in the context, or else the next free id. */
static int32_t id_choose(struct schemas_call *call, const struct schemas_candidate *candidate)
{
    uint8_t guid[SCHEMAS_DIGEST_SIZE];
    const struct schemas_context *context =
        schemas_state_context(call->state, schemas_state_context_name(candidate->subject));
    if (!context)
        return number_after(call->state->lost_count);
    call->out->failed |= !schemas_state_digest(&candidate->content, guid);
    const struct schemas_schema *schema = map_get(&context->guids, slice_make(guid, sizeof(guid)));
    return schema ? schema->id : number_after(context->id_max);
}

static bool id_is_free(struct schemas_call *call, const struct schemas_entry *entry)
{
    uint8_t guid[SCHEMAS_DIGEST_SIZE];
    const struct schemas_context *context =
        schemas_state_context(call->state, schemas_state_context_name(entry->subject));
    const struct schemas_schema *schema =
        context ? map_get_u64(&context->ids, (uint64_t)(uint32_t)entry->id) : NULL;
    call->out->failed |= !schemas_state_digest(&entry->content, guid);
    return !schema || memcmp(schema->guid, guid, sizeof(guid)) == 0;
}

static void context_write(struct schemas_call *call, struct slice subject)
{
    struct slice context = schemas_state_context_name(subject);
    struct text value;
    struct json_writer *w = JSON_WRITER(&value, JSON_JAVA);
    if (slice_equal_text(context, ".") || schemas_state_context(call->state, context))
        return;
    text_init(&value);
    json_object(w, NULL);
    json_text(w, "tenant", "default");
    json_string(w, "context", context);
    json_end(w);
    call->out->failed |= value.failed;
    schemas_call_write_context(call, context, text_slice(&value));
    text_deinit(&value);
}

/* Permanently deletes soft-deleted versions that have the same id as the new one. */
static void deleted_purge(struct schemas_call *call, const struct schemas_subject *subject,
                          const struct schemas_entry *entry)
{
    for (size_t i = 0; subject && i < subject->count; i++)
        if (subject->versions[i].is_deleted && subject->versions[i].schema->id == entry->id &&
            !schemas_masked_is_imported(call, subject->name, subject->versions[i].number))
            schemas_call_tombstone_version(call, subject->name, &subject->versions[i]);
}

static void incompatible_respond(struct schemas_call *call, const struct verdict *verdict,
                                 struct slice subject)
{
    struct text text;
    text_init(&text);
    text_add_text(&text, "Schema being registered is incompatible with an earlier schema for "
                         "subject \"");
    text_add(&text, subject);
    text_add_text(&text, "\", details: ");
    verdict_write(JSON_WRITER(&text, JSON_JAVA), verdict);
    schemas_json_write_error(call->out, SCHEMAS_CODE_INCOMPATIBLE, text_slice(&text));
    call->out->failed |= text.failed;
    call->response->status = 409;
    text_deinit(&text);
}

static void version_add(struct schemas_call *call, const struct schemas_candidate *candidate,
                        const struct schemas_subject *subject, enum schemas_mode mode)
{
    struct schemas_entry entry = {
        .subject = candidate->subject,
        .version = number_after(schemas_state_version_max(call->state, subject)),
        .id = id_choose(call, candidate),
        .content = candidate->content,
    };
    if (!place_read(call, candidate, mode, &entry))
        return;
    if (entry.id < 0 || entry.version < 0) {
        schemas_call_fail(call, SCHEMAS_CODE_NOT_PERMITTED,
                          "Ids or versions are exhausted for subject %", entry.subject);
        return;
    }
    if (!id_is_free(call, &entry)) {
        schemas_call_fail(call, SCHEMAS_CODE_NOT_PERMITTED,
                          "The id given for subject % belongs to another schema", entry.subject);
        return;
    }
    if (!schemas_masked_may_add(call, &entry))
        return;
    context_write(call, entry.subject);
    deleted_purge(call, subject, &entry);
    schemas_call_write_version(call, &entry);
    registered_write(call, &entry);
}

void schemas_routes_register(struct schemas_call *call)
{
    struct slice name = schemas_call_subject(call);
    struct schemas_candidate candidate;
    struct verdict verdict = {0};
    if (!name.data || !schemas_candidate_read(call, name, &candidate))
        return;
    const struct schemas_subject *subject = schemas_state_subject(call->state, name);
    const struct schemas_version *version =
        subject ? schemas_candidate_find(call, &candidate, subject, false) : NULL;
    enum schemas_mode mode = schemas_state_mode(call->state, name);
    if (version && (mode != SCHEMAS_MODE_IMPORT || !json_get(candidate.body, "version"))) {
        json_object(call->json, NULL);
        json_int(call->json, "id", version->schema->id);
        json_int(call->json, "version", version->number);
        schemas_routes_schema_write(call, version->schema);
        json_end(call->json);
        return;
    }
    if (mode == SCHEMAS_MODE_READONLY || mode == SCHEMAS_MODE_READONLY_OVERRIDE) {
        schemas_call_fail(call, SCHEMAS_CODE_NOT_PERMITTED, "Subject % is in read-only mode", name);
        return;
    }
    if (!schemas_call_may_use(call, mode))
        return;
    if (mode != SCHEMAS_MODE_IMPORT)
        subject_check(call, &candidate, subject, &verdict);
    if (verdict.version)
        incompatible_respond(call, &verdict, name);
    else
        version_add(call, &candidate, subject, mode);
}
