// Parses schemas from requests, resolves their references, and compares them with stored ones.
// SPDX-License-Identifier: Apache-2.0
#include "schema/schemas/candidate.h"

/* --- references ------------------------------------------------------------------------------- */

struct collection {
    const struct schemas_state *state;
    struct arena *arena;
    struct schemas_import *imports;
    size_t count;
    const struct schemas_schema *open[SCHEMAS_IMPORTS_DEPTH_MAX]; /* the schemas being visited */
    size_t depth;
    struct slice *missing;
};

static const struct schemas_version *reference_find(const struct collection *collection,
                                                    const struct json_node *reference)
{
    int64_t number = -1;
    const struct schemas_subject *subject = schemas_state_subject(
        collection->state, slice_or_empty(json_get_string(reference, "subject")));
    if (!subject || !json_to_int(json_get(reference, "version"), &number))
        return NULL;
    return number == -1 ? schemas_state_latest(subject)
                        : schemas_state_version(subject, (int32_t)number);
}

static bool is_there(const struct collection *collection, struct slice name,
                     const struct schemas_schema *schema)
{
    for (size_t i = 0; i < collection->count; i++)
        if (slice_equal(collection->imports[i].name, name) &&
            collection->imports[i].text.data == schema->text.data)
            return true;
    return false;
}

static enum err collect(struct collection *collection, struct slice references, bool is_direct);

static enum err import_add(struct collection *collection, struct slice name,
                           const struct schemas_schema *schema, bool is_direct)
{
    if (is_there(collection, name, schema))
        return ERR_OK;
    for (size_t i = 0; i < collection->depth; i++)
        if (collection->open[i] == schema)
            return ERR_OK; /* a cycle, which another registry may have written */
    if (collection->depth == SCHEMAS_IMPORTS_DEPTH_MAX)
        return ERR_TOO_LARGE;
    collection->open[collection->depth++] = schema;
    enum err err = collect(collection, schema->references, false);
    collection->depth--;
    if (!err && collection->count == SCHEMAS_IMPORTS_MAX)
        return ERR_TOO_LARGE;
    if (!err)
        collection->imports[collection->count++] =
            (struct schemas_import){.name = name, .text = schema->text, .is_direct = is_direct};
    return err;
}

/* Each schema is added after the schemas that it refers to. */
static enum err collect(struct collection *collection, struct slice references, bool is_direct)
{
    struct json_node *list;
    if (!references.data)
        return ERR_OK;
    enum err err = json_parse(references, JSON_TREE_UNIQUE, collection->arena, &list);
    if (err || list->kind != JSON_ARRAY)
        return err ? err : ERR_INVALID;
    for (const struct json_node *one = list->first; one && !err; one = one->next) {
        const struct schemas_version *version = reference_find(collection, one);
        struct slice name = slice_or_empty(json_get_string(one, "name"));
        if (version)
            err = import_add(collection, name, version->schema, is_direct);
        else if (collection->missing) {
            *collection->missing = name;
            err = ERR_NOT_FOUND;
        }
    }
    return err;
}

enum err schemas_candidate_imports(const struct schemas_state *state, struct slice references,
                                   struct arena *arena, struct schemas_source *out,
                                   struct slice *missing)
{
    struct collection collection = {.state = state, .arena = arena, .missing = missing};
    if (!references.data)
        return ERR_OK;
    collection.imports = arena_alloc_array(arena, SCHEMAS_IMPORTS_MAX, sizeof(*collection.imports));
    if (!collection.imports)
        return ERR_NO_MEMORY;
    enum err err = collect(&collection, references, true);
    out->imports = collection.imports;
    out->import_count = collection.count;
    return err;
}

/* Converts references to their stored form: name, subject and version, with "latest" resolved. */
static bool references_read(struct schemas_call *call, struct schemas_candidate *candidate)
{
    const struct json_node *list = json_get(candidate->body, "references");
    struct text text;
    struct json_writer *w = JSON_WRITER(&text, JSON_JAVA);
    if (!json_is(list, JSON_ARRAY) || list->count == 0)
        return true;
    text_init(&text);
    json_array(w, NULL);
    for (const struct json_node *one = list->first; one; one = one->next) {
        struct slice name = json_get_string(one, "name");
        struct slice subject =
            schemas_call_qualify(call, slice_or_empty(json_get_string(one, "subject")));
        const struct schemas_subject *found = schemas_state_subject(call->state, subject);
        const struct schemas_version *latest = found ? schemas_state_latest(found) : NULL;
        int64_t version = -1;
        (void)!json_to_int(json_get(one, "version"), &version);
        if (!name.data || !latest) {
            schemas_call_fail(call, SCHEMAS_CODE_INVALID_SCHEMA,
                              "The reference to subject '%' does not resolve to a schema", subject);
            text_deinit(&text);
            return false;
        }
        json_object(w, NULL);
        json_string(w, "name", name);
        json_string(w, "subject", subject);
        json_int(w, "version", version == -1 ? latest->number : version);
        json_end(w);
    }
    json_end(w);
    candidate->content.references =
        text.failed ? SLICE_NULL : arena_copy(call->arena, text_slice(&text));
    call->out->failed |= !candidate->content.references.data;
    text_deinit(&text);
    return true;
}

/* --- parsing ---------------------------------------------------------------------------------- */

static struct slice form_write(struct schemas_call *call, const struct schemas_parsed *parsed,
                               enum schemas_form form)
{
    struct text text;
    text_init(&text);
    schemas_parsed_write(parsed, form, call->arena, &text);
    struct slice out = text.failed ? SLICE_NULL : arena_copy(call->arena, text_slice(&text));
    call->out->failed |= !out.data;
    text_deinit(&text);
    return slice_or_empty(out);
}

static struct slice part_read(struct schemas_call *call, const struct json_node *body,
                              const char *name)
{
    const struct json_node *part = json_get(body, name);
    struct text text;
    if (!json_is(part, JSON_OBJECT) || part->count == 0)
        return SLICE_NULL;
    text_init(&text);
    schemas_json_write(JSON_WRITER(&text, JSON_JAVA), NULL, part, SCHEMAS_JSON_AS_DECIMAL);
    struct slice out = text.failed ? SLICE_NULL : arena_copy(call->arena, text_slice(&text));
    call->out->failed |= !out.data;
    text_deinit(&text);
    return out;
}

/* Avro schemas are compared with their references inlined; other types need equal references. */
static void digests_compute(struct schemas_call *call, const struct schemas_parsed *parsed,
                            const struct schemas_content *content, uint8_t *out_equal,
                            uint8_t *out_normalized)
{
    struct schemas_content form = {.type = content->type};
    if (content->type != SCHEMAS_AVRO)
        form.references = content->references;
    form.text = form_write(call, parsed, SCHEMAS_FORM_EQUAL);
    call->out->failed |= !schemas_state_digest(&form, out_equal);
    form.references = content->references;
    form.text = form_write(call, parsed, SCHEMAS_FORM_NORMALIZED);
    call->out->failed |= !schemas_state_digest(&form, out_normalized);
}

static bool parse(struct schemas_call *call, struct schemas_candidate *candidate)
{
    struct diag diag = {0};
    struct slice missing = SLICE_NULL;
    enum err err = schemas_candidate_imports(call->state, candidate->content.references,
                                             call->arena, &candidate->source, &missing);
    if (err == ERR_NOT_FOUND || err == ERR_TOO_LARGE) {
        diag_set(&diag,
                 "The schema has too many references; the limits are %d schemas and a depth of %d",
                 SCHEMAS_IMPORTS_MAX, SCHEMAS_IMPORTS_DEPTH_MAX);
        schemas_call_fail(call, SCHEMAS_CODE_INVALID_SCHEMA,
                          err == ERR_NOT_FOUND ? "The reference '%' does not resolve to a schema"
                                               : diag.text,
                          missing);
        return false;
    }
    if (!err)
        err = schemas_parsed_create(&candidate->source, false, call->arena, &candidate->parsed,
                                    &diag);
    if (err == ERR_INVALID)
        schemas_call_fail(call, SCHEMAS_CODE_INVALID_SCHEMA, "Invalid schema: %",
                          slice_text(diag.text));
    else if (err)
        call->out->failed = true;
    return !err;
}

bool schemas_candidate_read(struct schemas_call *call, struct slice subject,
                            struct schemas_candidate *out)
{
    struct schemas_candidate candidate = {.subject = subject};
    candidate.body = schemas_call_body(call);
    if (!candidate.body)
        return false;
    const struct json_node *schema = json_get(candidate.body, "schema");
    struct slice type = json_get_string(candidate.body, "schemaType");
    if (schema && schema->kind != JSON_STRING && schema->kind != JSON_NULL) {
        schemas_call_fail(call, SCHEMAS_CODE_BAD_REQUEST, "The schema field must be a string",
                          SLICE_NULL);
        return false;
    }
    if (type.data && !schemas_parsed_type_read(type, &candidate.content.type)) {
        schemas_call_fail(call, SCHEMAS_CODE_INVALID_SCHEMA,
                          "The schemaType '%' is not AVRO, JSON or PROTOBUF", type);
        return false;
    }
    if (!schema || schema->text.size == 0) {
        schemas_call_fail(call, SCHEMAS_CODE_INVALID_SCHEMA, "The schema is empty", SLICE_NULL);
        return false;
    }
    call->has_descriptor = candidate.content.type == SCHEMAS_PROTOBUF &&
                           !memchr(schema->text.data, ';', schema->text.size) &&
                           !memchr(schema->text.data, '{', schema->text.size);
    candidate.source = (struct schemas_source){
        .type = candidate.content.type, .text = schema->text, .seed = call->state->seed};
    if (!references_read(call, &candidate) || !parse(call, &candidate))
        return false;
    candidate.is_normalized = schemas_call_flag(call, "normalize") ||
                              schemas_state_config(call->state, subject).normalize;
    candidate.content.metadata = part_read(call, candidate.body, "metadata");
    candidate.content.rules = part_read(call, candidate.body, "ruleSet");
    candidate.content.text =
        form_write(call, candidate.parsed,
                   candidate.is_normalized ? SCHEMAS_FORM_NORMALIZED : SCHEMAS_FORM_PLAIN);
    digests_compute(call, candidate.parsed, &candidate.content, candidate.equal,
                    candidate.normalized);
    *out = candidate;
    return true;
}

bool schemas_candidate_fold(struct schemas_call *call, struct schemas_candidate *candidate)
{
    candidate->source.folds_maps = true;
    if (!parse(call, candidate))
        return false;
    digests_compute(call, candidate->parsed, &candidate->content, candidate->equal,
                    candidate->normalized);
    return true;
}

/* --- comparing -------------------------------------------------------------------------------- */

static void stored_digests_compute(struct schemas_call *call, struct schemas_schema *schema)
{
    struct schemas_call inner = *call;
    struct arena arena;
    struct schemas_parsed *parsed;
    struct schemas_source source = {
        .type = schema->type, .text = schema->text, .seed = call->state->seed};
    const struct schemas_content content = {
        .type = schema->type, .text = schema->text, .references = schema->references};
    arena_init(&arena, 0);
    inner.arena = &arena;
    enum err err =
        schemas_candidate_imports(call->state, schema->references, &arena, &source, NULL);
    if (!err)
        err = schemas_parsed_create(&source, true, &arena, &parsed, NULL);
    if (!err) {
        digests_compute(&inner, parsed, &content, schema->equal, schema->normalized);
    } else {
        memcpy(schema->equal, schema->guid, sizeof(schema->equal));
        memcpy(schema->normalized, schema->guid, sizeof(schema->normalized));
    }
    schema->has_digests = err != ERR_NO_MEMORY && !call->out->failed;
    arena_deinit(&arena);
}

static bool parts_equal(const struct schemas_content *content, const struct schemas_schema *schema)
{
    return (!content->metadata.data || slice_equal(content->metadata, schema->metadata)) &&
           (!content->rules.data || slice_equal(content->rules, schema->rules));
}

const struct schemas_version *schemas_candidate_find(struct schemas_call *call,
                                                     const struct schemas_candidate *candidate,
                                                     const struct schemas_subject *subject,
                                                     bool with_deleted)
{
    for (size_t i = subject->count; i > 0; i--) {
        const struct schemas_version *version = &subject->versions[i - 1];
        struct schemas_schema *schema = version->schema;
        if ((version->is_deleted && !with_deleted) || schema->type != candidate->content.type ||
            !parts_equal(&candidate->content, schema))
            continue;
        if (!schema->has_digests)
            stored_digests_compute(call, schema);
        if (memcmp(schema->equal, candidate->equal, SCHEMAS_DIGEST_SIZE) == 0 ||
            (candidate->is_normalized &&
             memcmp(schema->normalized, candidate->normalized, SCHEMAS_DIGEST_SIZE) == 0))
            return version;
    }
    return NULL;
}
