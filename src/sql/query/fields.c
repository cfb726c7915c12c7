// Discovers the fields of a topic's values, and extracts selected fields from a value.
// SPDX-License-Identifier: Apache-2.0
#include "sql/query/fields.h"

#include <stdlib.h>
#include <strings.h>

#include "lib/json/json.h"
#include "sql/plan/plan.h"
#include "sql/query/computed.h"
#include "sql/query/envelope.h"
#include "sql/query/json_scan.h"
#include "sql/query/typed.h"
#include "sql/syntax/token.h"

void query_fields_remove(struct query_fields *fields, size_t index)
{
    struct query_field *field = &fields->list[index];
    CHECK(index < fields->count);
    free(field->name);
    free(field->computed);
    free(field->json_type);
    free(field->example);
    memmove(field, field + 1, (--fields->count - index) * sizeof(*field));
}

void query_fields_deinit(struct query_fields *fields)
{
    while (fields->count > 0)
        query_fields_remove(fields, fields->count - 1);
    free(fields->list);
    free(fields->time_zone);
    free(fields->placeholder);
    free(fields->time_column);
    *fields = (struct query_fields){0};
}

static bool name_is_legal(struct slice name)
{
    return name.size > 0 && name.size <= QUERY_FIELDS_NAME_SIZE_MAX &&
           !memchr(name.data, 0, name.size) && text_is_utf8(name);
}

static bool is_alike(const struct query_field *field, struct slice name)
{
    return field->name_size == name.size &&
           strncasecmp(field->name, (const char *)name.data, name.size) == 0;
}

struct query_field *query_fields_find(const struct query_fields *fields, struct slice name)
{
    for (size_t i = 0; i < fields->count; i++)
        if (is_alike(&fields->list[i], name))
            return &fields->list[i];
    return NULL;
}

struct query_field *query_fields_add(struct query_fields *fields, struct slice name)
{
    if (fields->count == fields->capacity) {
        size_t capacity = fields->count * 2 + 8;
        struct query_field *grown = reallocarray(fields->list, capacity, sizeof(*grown));
        if (!grown)
            return NULL;
        fields->list = grown;
        fields->capacity = capacity;
    }
    char *name_copy = calloc(2, name.size + 1); /* holds the name and the spelling */
    if (!name_copy)
        return NULL;
    struct query_field *field = &fields->list[fields->count++];
    *field = (struct query_field){
        .name = name_copy, .spelling = name_copy + name.size + 1, .name_size = (uint32_t)name.size};
    memcpy(field->name, name.data, name.size);
    memcpy(field->spelling, name.data, name.size);
    return field;
}

static struct slice without_byte_order_mark(struct slice value)
{
    return value.size > 3 && memcmp(value.data, "\xef\xbb\xbf", 3) == 0
               ? slice_make(value.data + 3, value.size - 3)
               : value;
}

/* Steps into the value's object. */
static bool object_begin(struct slice *value)
{
    *value = without_byte_order_mark(*value);
    return value->data && query_json_begin(value);
}

bool query_fields_is_object(struct slice value)
{
    return object_begin(&value);
}

bool query_fields_is_valid(struct slice value)
{
    return json_is_object(without_byte_order_mark(value));
}

static bool name_set(char **name, struct slice text)
{
    free(*name);
    *name = text.data ? strndup((const char *)text.data, text.size) : NULL;
    return *name || !text.data;
}

static bool has_converted_parts(struct slice json_type)
{
    for (struct syntax_token token; json_type.data && (token = syntax_token_next(&json_type)).kind;)
        if (syntax_token_is(&token, "DECIMAL NUMERIC TIMESTAMP TIMESTAMPTZ TIMESTAMP_LTZ"))
            return true;
    return false;
}

static enum err declare(struct query_fields *fields, const struct syntax_statement *source,
                        enum plan_meaning meaning)
{
    if (source->column_count > 0) {
        query_fields_deinit(fields);
        fields->is_declared = true;
    }
    fields->envelope = source->options.envelope;
    if (!name_set(&fields->time_zone, source->options.time_zone) ||
        !name_set(&fields->placeholder, source->options.placeholder) ||
        !name_set(&fields->time_column, source->time_column))
        return ERR_NO_MEMORY;
    for (size_t i = 0; i < source->column_count; i++) {
        struct query_field *field = query_fields_add(fields, source->columns[i].name);
        if (!field || !name_set(&field->json_type, source->columns[i].json_type))
            return ERR_NO_MEMORY;
        field->type = source->columns[i].type;
        field->format = source->columns[i].format;
        if (plan_meaning_has(meaning, PLAN_ELEMENT_SCHEMAS) &&
            has_converted_parts(source->columns[i].json_type))
            field->format = SYNTAX_FORMAT_ISO;
        field->seen = 1u << QUERY_JSON_NULL;
        field->is_strict = source->options.has_strict_types &&
                           (field->type.kind == SYNTAX_INTEGER || field->type.kind == SYNTAX_REAL ||
                            field->type.kind == SYNTAX_BOOLEAN);
    }
    for (fields->key_count = 0; fields->key_count < source->key_count;) {
        struct slice name = source->key[fields->key_count];
        struct query_field *field = query_fields_find(fields, name);
        if (!field)
            field = query_fields_add(fields, name);
        if (!field)
            return ERR_NO_MEMORY;
        field->key_place = ++fields->key_count;
        if (source->options.key_format)
            field->format = source->options.key_format;
    }
    return ERR_OK;
}

enum err query_fields_declare_checked(struct query_fields *fields,
                                      const struct syntax_statement *source,
                                      struct syntax_error *error)
{
    return declare(fields, source, PLAN_MEANING_NEWEST)
               ? syntax_token_no_memory(&(struct syntax_tokens){.error = error})
               : query_computed_bind(fields, source, PLAN_MEANING_NEWEST, false, error);
}

enum err query_fields_declare(struct query_fields *fields, const struct syntax_statement *source,
                              enum plan_meaning meaning)
{
    struct syntax_error error;
    return declare(fields, source, meaning)
               ? ERR_NO_MEMORY
               : query_computed_bind(fields, source, meaning, true, &error);
}

bool query_fields_may_be_iso(const struct query_field *field)
{
    return field && field->type.kind == SYNTAX_ANY &&
           (field->computed ? field->computed_shape == SYNTAX_SHAPE_INNER_TIME
                            : field->seen & 1u << QUERY_JSON_TEXT);
}

enum err query_fields_make_time(const struct query_fields *fields, struct query_field *field)
{
    field->type =
        (struct syntax_data_type){.kind = SYNTAX_TIMESTAMP, .precision = 3, .is_numeric = true};
    field->is_inferred = false;
    field->computed_shape = SYNTAX_SHAPE_NONE;
    if (!field->computed)
        return ERR_OK;
    struct text sql = {0};
    text_add_format(&sql, "epoch_ms(leat_to_timestamp(%s, 0, %s", field->computed,
                    fields->time_zone ? "" : "NULL");
    if (fields->time_zone)
        syntax_tree_print_quoted(&sql, slice_text(fields->time_zone), '\'');
    text_add_text(&sql, "))");
    free(field->computed);
    field->computed = sql.data;
    return sql.failed ? ERR_NO_MEMORY : ERR_OK;
}

bool query_fields_may_encode(const struct query_field *field)
{
    const struct syntax_token type = {.kind = SYNTAX_WORD, .text = slice_text(field->json_type)};
    if (field->computed)
        return query_computed_passes_field(field->computed);
    return field->type.kind == SYNTAX_JSON && !field->key_place &&
           (field->json_type ? syntax_token_is(&type, "JSON JSONB") : field->is_inferred);
}

enum err query_fields_merge(struct query_fields *fields, const struct query_fields *more)
{
    for (size_t i = 0; i < more->count; i++) {
        const struct query_field *from = &more->list[i];
        struct query_field *field = query_fields_find(fields, slice_text(from->name));
        if (!field && fields->count >= QUERY_FIELDS_NAMED_MAX)
            continue;
        if (!field) {
            field = query_fields_add(fields, slice_text(from->name));
            if (!field || !name_set(&field->example, slice_text(from->example)))
                return ERR_NO_MEMORY;
            field->seen = from->seen;
            field->has_fractions = from->has_fractions;
            field->schema_type = from->schema_type;
            field->schema_scale = from->schema_scale;
        }
        field->is_view_key |= from->is_view_key;
        if (from->is_inferred) {
            field->type = from->type;
            field->format = from->format;
            field->has_json_text = from->has_json_text;
            field->is_inferred = true;
        }
    }
    return ERR_OK;
}

/* Returns the unescaped name, or null if an escape is invalid or memory runs out. */
static struct slice name_of(const struct query_json_member *member, struct text *scratch)
{
    return query_json_text(slice_make(member->name.data - 1, member->name.size + 2), scratch);
}

static bool learn_member(struct query_fields *fields, struct slice name, struct slice value,
                         const struct schemas_mark *mark)
{
    int64_t integer;
    enum query_json_kind kind = query_json_kind(value);
    if (kind == QUERY_JSON_INVALID || !name_is_legal(name))
        return true;
    struct query_field *field = query_fields_find(fields, name);
    if (!field && fields->count >= QUERY_FIELDS_MAX)
        return true;
    if (!field)
        field = query_fields_add(fields, name);
    if (!field)
        return false;
    field->has_spellings |= !slice_equal_text(name, field->name);
    field->is_ambiguous |= field->has_spellings && field->record == fields->record_count;
    field->record = fields->record_count;
    struct syntax_data_type type = query_typed_of_mark(mark), *known = &field->schema_type;
    if (!(field->seen & ~(1u << QUERY_JSON_NULL)))
        *known = type;
    else if (kind != QUERY_JSON_NULL &&
             (type.kind != known->kind || type.is_numeric != known->is_numeric ||
              type.precision != known->precision || type.scale != known->scale))
        *known = (struct syntax_data_type){0};
    if (mark && type.kind == SYNTAX_TIMESTAMP)
        field->schema_scale = mark->scale;
    field->seen |= 1u << kind;
    field->has_fractions |= kind == QUERY_JSON_NUMBER && !query_json_integer(value, &integer);
    value.size = MIN(value.size, (size_t)QUERY_FIELDS_EXAMPLE_SIZE_MAX);
    return kind != QUERY_JSON_NESTED || value.size <= slice_text(field->example).size ||
           name_set(&field->example, value);
}

enum err query_fields_discover(struct query_fields *fields, struct slice value, struct slice marks)
{
    struct query_json_member member;
    struct text scratch = {0}, document = {0};
    struct slice rest;
    (void)query_envelope_open(fields->envelope, value, &document, &rest);
    bool has_memory = !document.failed, is_object = object_begin(&rest);
    fields->record_count += is_object;
    marks = document.size > 0 ? SLICE_NULL : marks;
    while (is_object && has_memory && query_json_next(&rest, &member))
        has_memory = learn_member(fields, name_of(&member, &scratch), member.value,
                                  query_typed_mark(marks, value, member.value)) &&
                     !scratch.failed;
    text_deinit(&scratch);
    text_deinit(&document);
    return has_memory ? ERR_OK : ERR_NO_MEMORY;
}

void query_fields_infer(struct query_fields *fields, bool typed_output)
{
    for (size_t i = 0; i < fields->count; i++) {
        struct query_field *field = &fields->list[i];
        if (field->schema_type.kind == SYNTAX_ANY ||
            (!typed_output && !field->schema_type.is_numeric))
            continue;
        field->type = field->schema_type;
        field->type.is_numeric = !typed_output;
        field->type.precision = typed_output ? field->type.precision : 3;
        field->is_inferred = true;
    }
}

/* --- types ------------------------------------------------------------------------------------ */

/* SQLite does not convert values in a column whose declared type contains BLOB, unless it also
 * contains INT or TEXT. The second word of each declared type below therefore records the type seen
 * in the sample without using INT or TEXT. */
enum shown { SHOWN_MIXED, SHOWN_INTEGER, SHOWN_REAL, SHOWN_TEXT };
static const struct {
    const char *declared;
    const char *beside_key; /* for comparisons with _key: numeric affinity, except for strings */
    const char *shown;
} types[] = {
    [SHOWN_MIXED] = {"BLOB MIXED", "NUMERIC", ""},
    [SHOWN_INTEGER] = {"BLOB WHOLE", "NUMERIC WHOLE", "INTEGER"},
    [SHOWN_REAL] = {"BLOB FRACTION", "NUMERIC FRACTION", "REAL"},
    [SHOWN_TEXT] = {"BLOB STRING", "BLOB STRING", "TEXT"},
};

static enum shown shown_of(const struct query_field *field)
{
    switch (field->seen & ~(1u << QUERY_JSON_NULL)) {
    case 1u << QUERY_JSON_BOOL:
        return SHOWN_INTEGER;
    case 1u << QUERY_JSON_NUMBER:
        return field->has_fractions ? SHOWN_REAL : SHOWN_INTEGER;
    case 1u << QUERY_JSON_TEXT:
    case 1u << QUERY_JSON_NESTED:
    case 1u << QUERY_JSON_TEXT | 1u << QUERY_JSON_NESTED:
        return SHOWN_TEXT;
    default:
        return SHOWN_MIXED;
    }
}

const char *query_fields_type(const struct query_field *field)
{
    static const char *const declared[] = {
        [SYNTAX_INTEGER] = "INTEGER", [SYNTAX_REAL] = "REAL",        [SYNTAX_TEXT] = "TEXT",
        [SYNTAX_BOOLEAN] = "BOOLEAN", [SYNTAX_JSON] = "BLOB STRING", [SYNTAX_TIMESTAMP] = "INTEGER",
        [SYNTAX_DATE] = "INTEGER",    [SYNTAX_DECIMAL] = "BLOB",     [SYNTAX_BLOB] = "BLOB",
        [SYNTAX_SPAN] = "INTEGER"};
    if (query_fields_conversion(field) != SYNTAX_ANY)
        return declared[field->type.kind];
    enum shown shown = shown_of(field);
    return field->is_compared_with_key ? types[shown].beside_key : types[shown].declared;
}

bool query_fields_is_numeric_beside_key(const struct query_field *field)
{
    return query_fields_conversion(field) == SYNTAX_ANY && shown_of(field) != SHOWN_TEXT;
}

const char *query_fields_reported_type(const char *declared)
{
    for (size_t i = 0; i < COUNT_OF(types); i++)
        if (strcmp(declared, types[i].declared) == 0 || strcmp(declared, types[i].beside_key) == 0)
            return types[i].shown;
    return declared;
}

/* --- extracting ------------------------------------------------------------------------------- */

/* The slow path, for names that contain escapes or differ in case. */
static void extract_unescaped(struct query_wanted *wanted, struct slice members, bool ignores_case,
                              struct text *scratch)
{
    struct query_json_member member;
    while (!scratch->failed && query_json_next(&members, &member)) {
        struct slice name = name_of(&member, scratch);
        for (size_t i = 0; name.data && i < wanted->count; i++)
            if (!wanted->values[i].data && is_alike(wanted->fields[i], name) &&
                (ignores_case || slice_equal_text(name, wanted->fields[i]->spelling)))
                wanted->values[i] = member.value;
    }
}

/* If the member is a wanted field that has not been found yet, stores its value and returns true.
 * Sets *has_similar if its name might match a wanted field in a different case. */
static bool extract_member(struct query_wanted *wanted, const struct query_json_member *member,
                           bool *has_similar)
{
    for (size_t i = 0; i < wanted->count; i++) {
        size_t at =
            wanted->hint + i < wanted->count ? wanted->hint + i : wanted->hint + i - wanted->count;
        const struct query_field *field = wanted->fields[at];
        if (field->name_size != member->name.size || wanted->values[at].data)
            continue;
        if ((member->name.size > 0 && (uint8_t)field->spelling[0] != member->name.data[0]) ||
            memcmp(field->spelling, member->name.data, member->name.size) != 0) {
            *has_similar |= (((uint8_t)field->name[0] ^ member->name.data[0]) & ~0x20) == 0;
            continue;
        }
        wanted->values[at] = member->value;
        wanted->hint = at + 1 == wanted->count ? 0 : at + 1;
        return true;
    }
    return false;
}

/* Notes the text between two values, if it is short enough. */
static void gap_learn(const struct query_wanted *wanted, struct query_gap *gap, const uint8_t *from,
                      const struct query_json_member *member)
{
    size_t size = (size_t)(member->value.data - from);
    if (size > sizeof(gap->words)) {
        gap->size = 0;
        return;
    }
    *gap = (struct query_gap){.size = (uint8_t)size,
                              .name_at = (uint8_t)(member->name.data - from),
                              .name_size = (uint8_t)member->name.size};
    memcpy(gap->words, from, size);
    memset(gap->masks, 0xff, size);
    for (size_t i = 0; i < wanted->count; i++)
        gap->may_match |= wanted->fields[i]->name_size == member->name.size;
}

static uint64_t gap_compare(const struct query_gap *gap, const struct slice *text, size_t index)
{
    uint64_t word;
    memcpy(&word, text->data + index * sizeof(word), sizeof(word));
    return (word & gap->masks[index]) ^ gap->words[index];
}

/* Does what query_json_scan_next() would, if the text begins with the gap. */
static bool gap_skip(const struct query_gap *gap, struct slice *rest, struct query_json_member *out)
{
    if (gap->size == 0 || rest->size < sizeof(gap->words))
        return false;
    uint64_t difference =
        gap_compare(gap, rest, 0) | gap_compare(gap, rest, 1) | gap_compare(gap, rest, 2);
    const uint8_t *value = rest->data + gap->size, *end = rest->data + rest->size;
    const uint8_t *at = difference ? NULL : query_json_scan_value_end(value, end);
    if (!at)
        return false;
    *out = (struct query_json_member){slice_make(rest->data + gap->name_at, gap->name_size),
                                      query_json_scan_rest_from(value, at)};
    *rest = query_json_scan_rest_from(at, end);
    return true;
}

bool query_fields_extract(struct query_wanted *wanted, struct slice value)
{
    size_t missing = wanted->count;
    struct query_json_member member;
    struct text scratch;
    bool has_similar = false;
    for (size_t i = 0; i < wanted->count; i++)
        wanted->values[i] = SLICE_NULL;
    if (!object_begin(&value))
        return true;
    struct slice rest = value;
    for (size_t i = 0; missing > 0; i++) {
        struct query_gap *gap = i < wanted->gap_count ? &wanted->gaps[i] : NULL;
        const uint8_t *from = rest.data;
        bool is_known = gap && gap_skip(gap, &rest, &member);
        if (is_known && !gap->may_match)
            continue;
        if (!is_known && !query_json_scan_next(&rest, &member))
            break;
        if (!is_known && gap && (size_t)(rest.data - from) + rest.size >= sizeof(gap->words))
            gap_learn(wanted, gap, from, &member);
        missing -= extract_member(wanted, &member, &has_similar);
    }
    bool has_escapes = missing > 0 && memchr(value.data, '\\', value.size);
    if (missing == 0 || (!has_escapes && !has_similar))
        return true;
    text_init(&scratch);
    if (has_escapes)
        extract_unescaped(wanted, value, false, &scratch);
    extract_unescaped(wanted, value, true, &scratch);
    bool has_memory = !scratch.failed;
    text_deinit(&scratch);
    return has_memory;
}
