// Parses the parts of a request, and writes errors and records.
// SPDX-License-Identifier: Apache-2.0
#include "schema/schemas/call.h"

#include "lib/base/percent.h"

void schemas_call_fail(struct schemas_call *call, enum schemas_code code, const char *message,
                       struct slice name)
{
    struct diag diag;
    int status = (int)code;
    while (status >= 1000)
        status /= 10;
    (void)schemas_parsed_refuse(&diag, message, name);
    schemas_json_write_error(call->out, (int)code, slice_text(diag.text));
    call->response->status = status;
    call->response->records = NULL;
}

/* --- query and body --------------------------------------------------------------------------- */

static struct slice decode(struct arena *arena, struct slice text, enum percent_form form)
{
    uint8_t *out = arena_alloc(arena, text.size + 1);
    return out ? percent_read(text, form, out) : SLICE_NULL;
}

struct slice schemas_call_decode(struct schemas_call *call, struct slice text)
{
    return decode(call->arena, text, PERCENT_PATH);
}

struct slice schemas_call_query_next(struct schemas_call *call, struct slice *query,
                                     const char *name)
{
    struct slice rest = *query;
    while (rest.size > 0) {
        const uint8_t *end = memchr(rest.data, '&', rest.size);
        struct slice pair = slice_make(rest.data, end ? (size_t)(end - rest.data) : rest.size);
        const uint8_t *equals = pair.size > 0 ? memchr(pair.data, '=', pair.size) : NULL;
        size_t size = equals ? (size_t)(equals - pair.data) : pair.size;
        size_t used = pair.size + (end != NULL);
        rest = *query = slice_make(rest.data + used, rest.size - used);
        if (slice_equal_text(slice_make(pair.data, size), name))
            return decode(call->arena,
                          equals ? slice_make(equals + 1, pair.size - size - 1) : slice_text(""),
                          PERCENT_QUERY);
    }
    return SLICE_NULL;
}

struct slice schemas_call_query(struct schemas_call *call, const char *name)
{
    struct slice query = call->request->query;
    return schemas_call_query_next(call, &query, name);
}

bool schemas_call_flag(struct schemas_call *call, const char *name)
{
    bool flag = false;
    return text_parse_bool(schemas_call_query(call, name), &flag) && flag;
}

const struct json_node *schemas_call_body(struct schemas_call *call)
{
    struct json_node *body;
    enum err err = json_parse(call->request->body, JSON_TREE_UNIQUE, call->arena, &body);
    if (!err && body->kind == JSON_OBJECT)
        return body;
    schemas_call_fail(call,
                      err == ERR_NO_MEMORY ? SCHEMAS_CODE_NO_MEMORY : SCHEMAS_CODE_BAD_REQUEST,
                      "The body must be a JSON object", SLICE_NULL);
    return NULL;
}

bool schemas_call_may_use(struct schemas_call *call, enum schemas_mode mode)
{
    if (mode != SCHEMAS_MODE_IMPORT || !call->request->refuses_imports)
        return true;
    schemas_call_fail(call, SCHEMAS_CODE_DENIED,
                      "User is denied operation AlterConfigs on the topic _schemas, which an "
                      "import needs",
                      SLICE_NULL);
    return false;
}

/* --- subjects and versions -------------------------------------------------------------------- */

struct slice schemas_call_qualify(struct schemas_call *call, struct slice subject)
{
    struct text text;
    if (subject.size >= 3 && memcmp(subject.data, ":.:", 3) == 0)
        return slice_make(subject.data + 3, subject.size - 3);
    if (!call->context.data || slice_equal_text(call->context, ".") ||
        (subject.size > 1 && subject.data[0] == ':'))
        return subject;
    text_init(&text);
    text_add_text(&text, ":");
    text_add(&text, call->context);
    text_add_text(&text, ":");
    text_add(&text, subject);
    struct slice out = text.failed ? SLICE_NULL : arena_copy(call->arena, text_slice(&text));
    text_deinit(&text);
    return out;
}

struct slice schemas_call_subject(struct schemas_call *call)
{
    struct slice subject = schemas_call_qualify(call, slice_or_empty(call->args[0]));
    bool is_valid = subject.size > 0 && text_is_utf8(subject) &&
                    !slice_equal_text(subject, "__GLOBAL") && !slice_equal_text(subject, "__EMPTY");
    for (size_t i = 0; i < subject.size; i++)
        is_valid &= subject.data[i] >= ' ';
    if (is_valid)
        return subject;
    schemas_call_fail(call, SCHEMAS_CODE_INVALID_SUBJECT, "The subject '%' is not valid",
                      slice_or_empty(subject));
    return SLICE_NULL;
}

bool schemas_call_version(struct schemas_call *call, struct slice text, int32_t *out)
{
    int64_t number = 0;
    if (slice_equal_text(text, "latest") || slice_equal_text(text, "-1")) {
        *out = -1;
        return true;
    }
    if (text_parse_i64(text, &number) && number >= 1 && number <= INT32_MAX) {
        *out = (int32_t)number;
        return true;
    }
    schemas_call_fail(call, SCHEMAS_CODE_INVALID_VERSION,
                      "The version '%' is neither a number from 1 to 2147483647 nor \"latest\"",
                      text);
    return false;
}

/* --- records ---------------------------------------------------------------------------------- */

void schemas_call_write(struct schemas_call *call, const struct text *key, struct slice value)
{
    struct schemas_record **end = &call->response->records;
    struct schemas_record *record = arena_alloc_array(call->arena, 1, sizeof(*record));
    if (record) {
        record->key = arena_copy(call->arena, text_slice(key));
        record->value = arena_copy(call->arena, value);
    }
    if (!record || key->failed || !record->key.data || (value.data && !record->value.data)) {
        call->out->failed = true;
        return;
    }
    while (*end)
        end = &(*end)->next;
    *end = record;
}

void schemas_call_write_key(struct schemas_call *call, const char *keytype, struct slice subject,
                            struct slice value)
{
    struct text key;
    struct json_writer *w = JSON_WRITER(&key, JSON_JAVA);
    text_init(&key);
    json_object(w, NULL);
    json_text(w, "keytype", keytype);
    json_string_nonempty(w, "subject", subject);
    json_int(w, "magic", 0);
    json_end(w);
    schemas_call_write(call, &key, value);
    text_deinit(&key);
}

void schemas_call_write_context(struct schemas_call *call, struct slice context, struct slice value)
{
    struct text key;
    struct json_writer *w = JSON_WRITER(&key, JSON_JAVA);
    text_init(&key);
    json_object(w, NULL);
    json_text(w, "keytype", "CONTEXT");
    json_text(w, "tenant", "default");
    json_string(w, "context", context);
    json_int(w, "magic", 0);
    json_end(w);
    schemas_call_write(call, &key, value);
    text_deinit(&key);
}

void schemas_call_write_version(struct schemas_call *call, const struct schemas_entry *entry)
{
    struct text key;
    struct text value;
    struct json_writer *w = JSON_WRITER(&value, JSON_JAVA);
    text_init(&key);
    text_init(&value);
    schemas_json_write_version_key(&key, entry->subject, entry->version);
    json_object(w, NULL);
    json_string(w, "subject", entry->subject);
    json_int(w, "version", entry->version);
    json_int(w, "id", entry->id);
    json_text(w, "schemaType", schemas_parsed_type_name(entry->content.type));
    json_raw(w, "references", entry->content.references);
    json_raw(w, "metadata", entry->content.metadata);
    json_raw(w, "ruleSet", entry->content.rules);
    json_string(w, "schema", entry->content.text);
    json_bool(w, "deleted", entry->is_deleted);
    json_end(w);
    call->out->failed |= value.failed;
    schemas_call_write(call, &key, text_slice(&value));
    text_deinit(&key);
    text_deinit(&value);
}

void schemas_call_tombstone_version(struct schemas_call *call, struct slice subject,
                                    const struct schemas_version *version)
{
    struct text key;
    text_init(&key);
    if (version->key) {
        text_add(&key, slice_make(version->key, version->key_size));
        schemas_call_write(call, &key, SLICE_NULL);
        text_clear(&key);
    }
    schemas_json_write_version_key(&key, subject, version->number);
    schemas_call_write(call, &key, SLICE_NULL);
    text_deinit(&key);
}
