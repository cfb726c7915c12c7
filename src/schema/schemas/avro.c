// Parses Avro schemas, resolving names that are defined in referenced schemas.
// SPDX-License-Identifier: Apache-2.0
#include "schema/schemas/avro.h"

#include <math.h>

#include "lib/base/map.h"
#include "lib/base/text_utf8.h"

/* Limits the work of validating default values, whose types may branch at every level. */
#define DEFAULT_STEPS_MAX 1000000

struct parser {
    struct arena *arena;
    struct diag *diag;
    struct map types; /* struct schemas_avro_type by full name */
    struct slice space;
    uint32_t type_count;
    size_t steps; /* steps spent on default values */
    bool is_lenient;
    bool is_imported;
};

static enum err type_parse(struct parser *parser, struct json_node *json,
                           struct schemas_avro_type **out);

static const char *const PRIMITIVES[] = {"null",  "boolean", "int",   "long",
                                         "float", "double",  "bytes", "string"};

const char *schemas_avro_primitive(enum schemas_avro_kind kind)
{
    return kind < COUNT_OF(PRIMITIVES) ? PRIMITIVES[kind] : NULL;
}

static bool is_one_of(struct slice name, const char *const *names, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (slice_equal_text(name, names[i]))
            return true;
    return false;
}

bool schemas_avro_is_builtin(struct slice attribute, const struct schemas_avro_type *type)
{
    static const char *const own[] = {"doc",  "fields",  "items",  "name", "namespace",
                                      "size", "symbols", "values", "type", "aliases"};
    return is_one_of(attribute, own, COUNT_OF(own)) ||
           (type->kind == SCHEMAS_AVRO_ENUM && slice_equal_text(attribute, "default"));
}

bool schemas_avro_is_field_builtin(struct slice attribute)
{
    static const char *const own[] = {"default", "doc", "name", "order", "type", "aliases"};
    return is_one_of(attribute, own, COUNT_OF(own));
}

/* '%' in the message is replaced by the name. */
static enum err refuse(struct parser *parser, const char *words, struct slice name)
{
    return schemas_parsed_refuse(parser->diag, words, name);
}

/* --- names ------------------------------------------------------------------------------------ */

static bool is_name(struct slice name)
{
    for (size_t i = 0; i < name.size; i++) {
        uint8_t c = name.data[i];
        bool is_letter = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || c == '_';
        if (!is_letter && (i == 0 || c < '0' || c > '9'))
            return false;
    }
    return name.size > 0;
}

static bool is_full_name(struct slice name)
{
    const uint8_t *end = name.data + name.size;
    const uint8_t *dot;
    while ((dot = memchr(name.data, '.', name.size)) != NULL) {
        if (!is_name(slice_make(name.data, (size_t)(dot - name.data))))
            return false;
        name = slice_make(dot + 1, (size_t)(end - dot - 1));
    }
    return is_name(name);
}

/* `space` is the namespace for an unqualified name. */
static bool name_build(struct parser *parser, struct slice text, struct slice space,
                       struct schemas_avro_name *out)
{
    const uint8_t *dot = text.size > 0 ? memrchr(text.data, '.', text.size) : NULL;
    size_t start = dot ? (size_t)(dot + 1 - text.data) : 0;
    out->simple = slice_make(text.data + start, text.size - start);
    out->space = slice_or_empty(dot ? slice_make(text.data, start - 1) : space);
    if (out->space.size == 0) {
        out->full = out->simple;
        return true;
    }
    uint8_t *full = arena_alloc(parser->arena, out->space.size + 1 + out->simple.size);
    if (!full)
        return false;
    memcpy(full, out->space.data, out->space.size);
    full[out->space.size] = '.';
    memcpy(full + out->space.size + 1, out->simple.data, out->simple.size);
    out->full = slice_make(full, out->space.size + 1 + out->simple.size);
    return true;
}

static enum err aliases_parse(struct parser *parser, struct schemas_avro_type *type)
{
    const struct json_node *aliases = json_get(type->json, "aliases");
    if (!aliases)
        return ERR_OK;
    if (aliases->kind != JSON_ARRAY)
        return refuse(parser, "aliases of % must be an array", type->name.full);
    type->aliases = arena_alloc_array(parser->arena, aliases->count, sizeof(*type->aliases));
    if (!type->aliases)
        return ERR_NO_MEMORY;
    for (const struct json_node *alias = aliases->first; alias; alias = alias->next) {
        if (alias->kind != JSON_STRING)
            return refuse(parser, "aliases of % must be names", type->name.full);
        if (!name_build(parser, alias->text, type->name.space, &type->aliases[type->alias_count++]))
            return ERR_NO_MEMORY;
    }
    return ERR_OK;
}

/* Parses the name of a record, enum or fixed, and registers the type. */
static enum err name_parse(struct parser *parser, struct schemas_avro_type *type)
{
    struct slice name = json_get_string(type->json, "name");
    struct slice space = json_get_string(type->json, "namespace");
    if (!name.data)
        return refuse(parser, "a record, enum or fixed has no name", SLICE_NULL);
    if (!name_build(parser, name, space.data ? space : parser->space, &type->name))
        return ERR_NO_MEMORY;
    if (!parser->is_lenient && !is_full_name(type->name.full))
        return refuse(parser, "'%' is not a valid name", type->name.full);
    if (!parser->is_lenient && is_one_of(type->name.full, PRIMITIVES, COUNT_OF(PRIMITIVES)))
        return refuse(parser, "'%' is the name of a primitive type", type->name.full);
    if (map_get(&parser->types, type->name.full))
        return refuse(parser, "% is defined twice", type->name.full);
    if (!map_put(&parser->types, type->name.full, type, NULL))
        return ERR_NO_MEMORY;
    return aliases_parse(parser, type);
}

static enum err name_find(struct parser *parser, struct slice text, struct schemas_avro_type **out)
{
    struct schemas_avro_name name;
    if (!name_build(parser, text, parser->space, &name))
        return ERR_NO_MEMORY;
    *out = map_get(&parser->types, name.full);
    if (!*out)
        *out = map_get(&parser->types, text);
    return *out ? ERR_OK : refuse(parser, "unknown type %", name.full);
}

/* --- default values --------------------------------------------------------------------------- */

static bool is_whole_number(const struct json_node *value, double min, double max)
{
    double number = json_to_double(value);
    return number >= min && number <= max && number == floor(number) &&
           !memchr(value->text.data, '.', value->text.size);
}

/* Avro for Java accepts quoted numbers, since JSON has no other form for NaN and infinities. */
static bool is_number_text(const struct json_node *value)
{
    static const char *const words[] = {"NaN", "Infinity", "+Infinity", "-Infinity"};
    double number;
    return value->kind == JSON_STRING && (is_one_of(value->text, words, COUNT_OF(words)) ||
                                          text_parse_double(value->text, &number));
}

static bool default_fits(struct parser *parser, const struct schemas_avro_type *type,
                         const struct json_node *value);

static bool default_fits_inside(struct parser *parser, const struct schemas_avro_type *type,
                                const struct json_node *value)
{
    if (type->kind == SCHEMAS_AVRO_UNION) {
        for (size_t i = 0; i < type->count; i++)
            if (default_fits(parser, type->branches[i], value))
                return true;
        return false;
    }
    if (value->kind != (type->kind == SCHEMAS_AVRO_ARRAY ? JSON_ARRAY : JSON_OBJECT))
        return false;
    if (type->kind != SCHEMAS_AVRO_RECORD) {
        for (const struct json_node *child = value->first; child; child = child->next)
            if (!default_fits(parser, type->branches[0], child))
                return false;
        return true;
    }
    for (size_t i = 0; i < type->count; i++) {
        const struct json_node *member = value->first;
        while (member && !slice_equal(member->key, type->fields[i].name) && ++parser->steps)
            member = member->next;
        if (!member && type->fields[i].default_value)
            continue;
        if (!member || !default_fits(parser, type->fields[i].type, member))
            return false;
    }
    return true;
}

static bool default_fits(struct parser *parser, const struct schemas_avro_type *type,
                         const struct json_node *value)
{
    if (++parser->steps > DEFAULT_STEPS_MAX)
        return false;
    switch (type->kind) {
    case SCHEMAS_AVRO_NULL:
        return value->kind == JSON_NULL;
    case SCHEMAS_AVRO_BOOLEAN:
        return value->kind == JSON_TRUE || value->kind == JSON_FALSE;
    case SCHEMAS_AVRO_INT:
        return is_whole_number(value, INT32_MIN, INT32_MAX);
    case SCHEMAS_AVRO_LONG:
        return is_whole_number(value, -0x1p63, 0x1p63);
    case SCHEMAS_AVRO_FLOAT:
    case SCHEMAS_AVRO_DOUBLE:
        return value->kind == JSON_NUMBER || is_number_text(value);
    case SCHEMAS_AVRO_STRING:
    case SCHEMAS_AVRO_BYTES:
    case SCHEMAS_AVRO_ENUM:
    case SCHEMAS_AVRO_FIXED:
        return value->kind == JSON_STRING;
    default:
        return default_fits_inside(parser, type, value);
    }
}

/* --- types ------------------------------------------------------------------------------------ */

/* Debezium gives these types only to a column without a zone, and its records these names. */
static void zone_note(const struct schemas_avro_type *record, struct schemas_avro_type *type)
{
    struct slice name = record->name.full;
    for (size_t i = 0; type->kind == SCHEMAS_AVRO_UNION && i < type->count; i++)
        zone_note(record, type->branches[i]);
    struct slice connect = slice_or_empty(json_get_string(type->json, "connect.name"));
    bool is_row = (name.size > 6 && memcmp(name.data + name.size - 6, ".Value", 6) == 0) ||
                  (name.size > 4 && memcmp(name.data + name.size - 4, ".Key", 4) == 0);
    type->mark.lacks_zone |=
        slice_equal_text(connect, "io.debezium.time.IsoTimestamp") ||
        (is_row && slice_equal_text(connect, "org.apache.kafka.connect.data.Timestamp"));
}

static enum err field_parse(struct parser *parser, struct schemas_avro_type *record,
                            struct json_node *json)
{
    struct schemas_avro_field *field = &record->fields[record->count];
    struct json_node *type = (struct json_node *)json_get(json, "type");
    field->json = json;
    field->name = json_get_string(json, "name");
    field->default_value = json_get(json, "default");
    if (!field->name.data)
        return refuse(parser, "a field of % has no name", record->name.full);
    if (!parser->is_lenient && !is_name(field->name))
        return refuse(parser, "'%' is not a valid field name", field->name);
    if (!type)
        return refuse(parser, "field % has no type", field->name);
    enum err err = type_parse(parser, type, &field->type);
    if (!err)
        zone_note(record, field->type);
    if (err)
        return err;
    record->count++;
    if (!parser->is_lenient && field->default_value &&
        !default_fits(parser, field->type, field->default_value))
        return refuse(parser, "the default of field % does not match its type", field->name);
    return ERR_OK;
}

static enum err record_parse(struct parser *parser, struct schemas_avro_type *type)
{
    const struct json_node *fields = json_get(type->json, "fields");
    if (!json_is(fields, JSON_ARRAY))
        return refuse(parser, "record % has no fields", type->name.full);
    type->fields = arena_alloc_array(parser->arena, fields->count, sizeof(*type->fields));
    if (!type->fields || !schemas_names_init(&type->names, parser->arena, fields->count))
        return ERR_NO_MEMORY;
    struct slice space = parser->space;
    parser->space = type->name.space;
    for (struct json_node *field = fields->first; field; field = field->next) {
        enum err err = field_parse(parser, type, field);
        if (err)
            return err;
        struct schemas_avro_field *last = &type->fields[type->count - 1];
        schemas_names_add(&type->names, last->name, last);
    }
    parser->space = space;
    schemas_names_sort(&type->names);
    struct slice duplicate = schemas_names_duplicate(&type->names);
    return duplicate.data ? refuse(parser, "field % occurs twice", duplicate) : ERR_OK;
}

static enum err enum_parse(struct parser *parser, struct schemas_avro_type *type)
{
    const struct json_node *symbols = json_get(type->json, "symbols");
    if (!json_is(symbols, JSON_ARRAY))
        return refuse(parser, "enum % has no symbols", type->name.full);
    if (!schemas_names_init(&type->names, parser->arena, symbols->count))
        return ERR_NO_MEMORY;
    for (struct json_node *symbol = symbols->first; symbol; symbol = symbol->next) {
        if (symbol->kind != JSON_STRING || (!parser->is_lenient && !is_name(symbol->text)))
            return refuse(parser, "'%' is not a valid symbol", slice_or_empty(symbol->text));
        schemas_names_add(&type->names, symbol->text, symbol);
    }
    schemas_names_sort(&type->names);
    struct slice duplicate = schemas_names_duplicate(&type->names);
    if (duplicate.data)
        return refuse(parser, "symbol % occurs twice", duplicate);
    type->default_value = json_get_string(type->json, "default");
    if (type->default_value.data && !schemas_names_find(&type->names, type->default_value))
        return refuse(parser, "the default % is not a symbol of its enum", type->default_value);
    return ERR_OK;
}

static enum err fixed_parse(struct parser *parser, struct schemas_avro_type *type)
{
    if (!json_to_int(json_get(type->json, "size"), &type->size) || type->size < 0)
        return refuse(parser, "fixed % has no valid size", type->name.full);
    return ERR_OK;
}

static struct slice name_of(const struct schemas_avro_type *type)
{
    const char *primitive = schemas_avro_primitive(type->kind);
    if (primitive)
        return slice_text(primitive);
    if (type->kind >= SCHEMAS_AVRO_RECORD)
        return type->name.full;
    return slice_text(type->kind == SCHEMAS_AVRO_ARRAY ? "array" : "map");
}

static enum err union_parse(struct parser *parser, struct json_node *json,
                            struct schemas_avro_type *type)
{
    type->kind = SCHEMAS_AVRO_UNION;
    type->branches =
        arena_alloc_array(parser->arena, json->count, sizeof(struct schemas_avro_type *));
    if (!type->branches || !schemas_names_init(&type->names, parser->arena, json->count))
        return ERR_NO_MEMORY;
    for (struct json_node *branch = json->first; branch; branch = branch->next) {
        enum err err = type_parse(parser, branch, &type->branches[type->count]);
        if (err)
            return err;
        const struct schemas_avro_type *parsed = type->branches[type->count++];
        if (parsed->kind == SCHEMAS_AVRO_UNION)
            return refuse(parser, "a union directly contains another union", SLICE_NULL);
        schemas_names_add(&type->names, name_of(parsed), (void *)parsed);
    }
    schemas_names_sort(&type->names);
    struct slice duplicate = schemas_names_duplicate(&type->names);
    return duplicate.data ? refuse(parser, "% occurs twice in a union", duplicate) : ERR_OK;
}

/* Looks up the keyword in "type". Returns false if it is a type name instead. */
static bool kind_find(struct slice word, enum schemas_avro_kind *out)
{
    static const struct {
        const char *word;
        enum schemas_avro_kind kind;
    } words[] = {{"record", SCHEMAS_AVRO_RECORD}, {"error", SCHEMAS_AVRO_RECORD},
                 {"enum", SCHEMAS_AVRO_ENUM},     {"fixed", SCHEMAS_AVRO_FIXED},
                 {"array", SCHEMAS_AVRO_ARRAY},   {"map", SCHEMAS_AVRO_MAP}};
    for (size_t i = 0; i < COUNT_OF(PRIMITIVES); i++)
        if (slice_equal_text(word, PRIMITIVES[i])) {
            *out = (enum schemas_avro_kind)i;
            return true;
        }
    for (size_t i = 0; i < COUNT_OF(words); i++)
        if (slice_equal_text(word, words[i].word)) {
            *out = words[i].kind;
            return true;
        }
    return false;
}

static enum err container_parse(struct parser *parser, struct schemas_avro_type *type)
{
    const char *name = type->kind == SCHEMAS_AVRO_ARRAY ? "items" : "values";
    struct json_node *inner = (struct json_node *)json_get(type->json, name);
    if (!inner)
        return refuse(parser, "an array has no items, or a map has no values", SLICE_NULL);
    type->branches = arena_alloc_array(parser->arena, 1, sizeof(struct schemas_avro_type *));
    type->count = 1;
    return type->branches ? type_parse(parser, inner, &type->branches[0]) : ERR_NO_MEMORY;
}

static enum err definition_parse(struct parser *parser, struct schemas_avro_type *type)
{
    enum err err = type->kind >= SCHEMAS_AVRO_RECORD ? name_parse(parser, type) : ERR_OK;
    if (err)
        return err;
    switch (type->kind) {
    case SCHEMAS_AVRO_RECORD:
        return record_parse(parser, type);
    case SCHEMAS_AVRO_ENUM:
        return enum_parse(parser, type);
    case SCHEMAS_AVRO_FIXED:
        return fixed_parse(parser, type);
    case SCHEMAS_AVRO_ARRAY:
    case SCHEMAS_AVRO_MAP:
        return container_parse(parser, type);
    default:
        return ERR_OK;
    }
}

static bool scale_read(struct schemas_avro_type *type)
{
    const struct json_node *member = json_get(type->json, "scale");
    int64_t scale = 0;
    if ((member && !json_to_int(member, &scale)) || scale != (int32_t)scale)
        return false;
    type->scale = (int32_t)scale;
    return true;
}

static bool is_timestamp(struct slice name)
{
    static const char *const names[] = {"timestamp-millis",       "timestamp-micros",
                                        "timestamp-nanos",        "local-timestamp-millis",
                                        "local-timestamp-micros", "local-timestamp-nanos"};
    for (size_t i = 0; i < COUNT_OF(names); i++)
        if (slice_equal_text(name, names[i]))
            return true;
    return false;
}

/* Avro's specification ignores a logical type that is unknown or does not suit the type. */
static enum schemas_avro_logical logical_find(struct schemas_avro_type *type)
{
    struct slice name = slice_or_empty(json_get_string(type->json, "logicalType"));
    bool is_bytes = type->kind == SCHEMAS_AVRO_BYTES;
    bool is_fixed = type->kind == SCHEMAS_AVRO_FIXED;
    if ((is_bytes || is_fixed) && slice_equal_text(name, "decimal") && scale_read(type))
        return SCHEMAS_AVRO_DECIMAL;
    if (is_bytes && slice_equal_text(name, "big-decimal"))
        return SCHEMAS_AVRO_BIG_DECIMAL;
    if (is_fixed && type->size == 16 && slice_equal_text(name, "uuid"))
        return SCHEMAS_AVRO_UUID;
    if (is_fixed && type->size == 12 && slice_equal_text(name, "duration"))
        return SCHEMAS_AVRO_DURATION;
    if ((type->kind == SCHEMAS_AVRO_INT && slice_equal_text(name, "date")) ||
        (type->kind == SCHEMAS_AVRO_LONG && is_timestamp(name)))
        return SCHEMAS_AVRO_TIME;
    if (type->kind == SCHEMAS_AVRO_RECORD && type->count == 2 &&
        slice_equal_text(type->name.full, "io.debezium.data.VariableScaleDecimal") &&
        type->fields[0].type->kind == SCHEMAS_AVRO_INT &&
        type->fields[1].type->kind == SCHEMAS_AVRO_BYTES)
        return SCHEMAS_AVRO_VARIABLE_DECIMAL;
    return SCHEMAS_AVRO_PLAIN;
}

/* Debezium names its types of time only in the attribute connect.name. */
static struct schemas_mark mark_find(const struct schemas_avro_type *type)
{
    static const struct {
        const char *logical, *connect;
        uint8_t kind, scale;
    } times[] = {
        {"date", "io.debezium.time.Date", SCHEMAS_MARK_DATE, 0},
        {"timestamp-millis", "org.apache.kafka.connect.data.Timestamp", SCHEMAS_MARK_TIME, 3},
        {"timestamp-micros", NULL, SCHEMAS_MARK_TIME, 6},
        {"timestamp-nanos", NULL, SCHEMAS_MARK_TIME, 9},
        {"local-timestamp-millis", "io.debezium.time.Timestamp", SCHEMAS_MARK_LOCAL_TIME, 3},
        {"local-timestamp-micros", "io.debezium.time.MicroTimestamp", SCHEMAS_MARK_LOCAL_TIME, 6},
        {"local-timestamp-nanos", "io.debezium.time.NanoTimestamp", SCHEMAS_MARK_LOCAL_TIME, 9}};
    struct slice logical = slice_or_empty(json_get_string(type->json, "logicalType"));
    struct slice connect = slice_or_empty(json_get_string(type->json, "connect.name"));
    const struct json_node *member = json_get(type->json, "precision");
    int64_t precision = 0;
    for (size_t i = 0; i < COUNT_OF(times); i++)
        if (type->kind == (times[i].scale ? SCHEMAS_AVRO_LONG : SCHEMAS_AVRO_INT) &&
            (slice_equal_text(logical, times[i].logical) ||
             (times[i].connect && slice_equal_text(connect, times[i].connect))))
            return (struct schemas_mark){
                .kind = times[i].kind, .precision = times[i].scale, .scale = times[i].scale};
    if (type->logical == SCHEMAS_AVRO_DECIMAL && member && json_to_int(member, &precision) &&
        type->scale >= 0 && type->scale <= precision && precision <= UINT8_MAX)
        return (struct schemas_mark){.kind = SCHEMAS_MARK_DECIMAL,
                                     .precision = (uint8_t)precision,
                                     .scale = (uint8_t)type->scale};
    bool is_bytes = type->kind == SCHEMAS_AVRO_BYTES || type->kind == SCHEMAS_AVRO_FIXED;
    return (struct schemas_mark){.kind = is_bytes && !type->logical ? SCHEMAS_MARK_BYTES
                                                                    : SCHEMAS_MARK_NONE};
}

static enum err type_parse(struct parser *parser, struct json_node *json,
                           struct schemas_avro_type **out)
{
    struct slice word = json->kind == JSON_STRING ? json->text : json_get_string(json, "type");
    enum schemas_avro_kind kind = SCHEMAS_AVRO_UNION;
    if (json->kind != JSON_ARRAY && !word.data)
        return refuse(parser,
                      "a type must be a name, an object with a type name, or an array of types",
                      SLICE_NULL);
    if (json->kind != JSON_ARRAY && !kind_find(word, &kind))
        return name_find(parser, word, out);
    if (json->kind == JSON_STRING && kind >= SCHEMAS_AVRO_ARRAY)
        return refuse(parser, "% needs a definition", word);
    struct schemas_avro_type *type = arena_alloc_array(parser->arena, 1, sizeof(*type));
    if (!type)
        return ERR_NO_MEMORY;
    type->number = parser->type_count++;
    type->kind = kind;
    type->is_imported = parser->is_imported;
    *out = type;
    if (json->kind == JSON_ARRAY)
        return union_parse(parser, json, type);
    type->json = json->kind == JSON_OBJECT ? json : NULL;
    enum err err = definition_parse(parser, type);
    if (err)
        return err;
    type->logical = logical_find(type);
    type->mark = mark_find(type);
    return ERR_OK;
}

/* Returns the size of the comment at the start of `text`, or 0 if none or unterminated. */
static size_t comment_size(const uint8_t *text, size_t size)
{
    if (size < 2 || text[0] != '/' || (text[1] != '/' && text[1] != '*'))
        return 0;
    size_t end = 2;
    if (text[1] == '*') {
        const uint8_t *close = memmem(text + 2, size - 2, "*/", 2);
        return close ? (size_t)(close + 2 - text) : 0;
    }
    while (end < size && text[end] != '\n' && text[end] != '\r')
        end++;
    return end;
}

/* Returns a copy with C-style comments, which Avro for Java allows, replaced by spaces. Returns a
 * null slice if out of memory. */
static struct slice without_comments(struct arena *arena, struct slice text)
{
    if (text.size == 0 || !memchr(text.data, '/', text.size))
        return slice_or_empty(text);
    uint8_t *copy = arena_alloc(arena, text.size);
    bool is_quoted = false;
    if (!copy)
        return SLICE_NULL;
    memcpy(copy, text.data, text.size);
    for (size_t i = 0; i < text.size; i++) {
        if (is_quoted && copy[i] == '\\') {
            i++;
        } else if (copy[i] == '"') {
            is_quoted = !is_quoted;
        } else if (!is_quoted && copy[i] == '/') {
            size_t size = comment_size(copy + i, text.size - i);
            if (size == 0)
                break; /* the JSON parser will reject it */
            memset(copy + i, ' ', size);
        }
    }
    return slice_make(copy, text.size);
}

static enum err text_parse(struct parser *parser, struct slice text, struct schemas_avro_type **out)
{
    struct json_node *json;
    text = without_comments(parser->arena, text_utf8_skip_mark(text));
    enum err err =
        text.data ? json_parse(text, JSON_TREE_UNIQUE, parser->arena, &json) : ERR_NO_MEMORY;
    if (err == ERR_INVALID)
        return refuse(parser, "the schema is not valid JSON, or is nested too deeply", SLICE_NULL);
    parser->space = SLICE_NULL;
    return err ? err : type_parse(parser, json, out);
}

enum err schemas_avro_parse(const struct schemas_source *source, bool is_lenient,
                            struct arena *arena, struct schemas_avro *out, struct diag *diag)
{
    struct parser parser = {.arena = arena, .diag = diag, .is_lenient = is_lenient};
    struct schemas_avro_type *root = NULL;
    enum err err = ERR_OK;
    map_init(&parser.types, source->seed);
    parser.is_imported = true;
    for (size_t i = 0; i < source->import_count && !err; i++)
        err = text_parse(&parser, source->imports[i].text, &root);
    parser.is_imported = false;
    if (!err)
        err = text_parse(&parser, source->text, &root);
    map_deinit(&parser.types);
    if (!err)
        *out = (struct schemas_avro){.root = root, .type_count = parser.type_count};
    return err;
}
