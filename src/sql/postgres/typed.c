// Writes an array parameter into its query as a literal, and reads the casts that follow values.
// SPDX-License-Identifier: Apache-2.0
//
// A hint has the index of a parameter and a type, with four bytes each.
#include "sql/postgres/typed.h"

#include "lib/base/slice_prefix.h"
#include "lib/wire/postgres_value.h"
#include "sql/syntax/tree.h"

#define HINT_SIZE  8
#define HINT_ARRAY UINT32_MAX /* an array of the type that the query has inferred */

/* The cast that follows a value. */
struct cast {
    const struct wire_postgres_type_info *type; /* NULL if there is none, or its name is unknown */
    struct slice rest;                          /* after it */
    bool is_standard;                           /* the name is that of the SQL standard */
    bool is_array;
};

/* --- casts ------------------------------------------------------------------------------------ */

/* Takes a phrase such as "pg_catalog ." if the text begins with it. */
static bool take(struct slice *rest, const char *words)
{
    struct slice ahead = *rest;
    while (*words) {
        size_t size = strcspn(words, " ");
        if (!syntax_token_alike(syntax_token_next(&ahead).text, slice_make(words, size)))
            return false;
        words += size + (words[size] != 0);
    }
    *rest = ahead;
    return true;
}

static struct cast cast_read(struct slice rest, bool is_in_cast)
{
    struct cast cast = {.rest = rest};
    const struct wire_postgres_type_info *type;
    if (!take(&rest, "::") && !(is_in_cast && take(&rest, "AS")))
        return cast;
    (void)take(&rest, "pg_catalog .");
    cast.rest = rest;
    struct syntax_token word = syntax_token_next(&cast.rest);
    cast.type = wire_postgres_value_type(syntax_token_is(&word, "int")       ? WIRE_POSTGRES_INT4
                                         : syntax_token_is(&word, "float")   ? WIRE_POSTGRES_FLOAT8
                                         : syntax_token_is(&word, "decimal") ? WIRE_POSTGRES_NUMERIC
                                                                             : 0);
    for (size_t i = 0; (type = wire_postgres_value_type_at(i)) != NULL; i++) {
        struct slice after = rest;
        if (take(&after, type->sql_name) && after.size <= cast.rest.size)
            cast = (struct cast){.type = type, .rest = after, .is_standard = true};
        else if (!cast.type && syntax_token_is(&word, type->name))
            cast.type = type;
    }
    struct slice after = cast.rest;
    if (take(&after, "(") && syntax_token_next(&after).kind == SYNTAX_NUMBER &&
        (!take(&after, ",") || syntax_token_next(&after).kind) && take(&after, ")"))
        cast.rest = after;
    cast.is_array = take(&cast.rest, "[]");
    return cast;
}

static bool is_cast_to(const struct cast *cast, uint32_t type)
{
    return cast->type && cast->type->type == type && !cast->is_array;
}

static bool is_time(const struct cast *cast)
{
    return cast->type &&
           (cast->type->type == WIRE_POSTGRES_TIME || cast->type->type == WIRE_POSTGRES_TIMETZ);
}

/* A time of day is text. psycopg2 puts a cast of its own before that of the query. */
static void replace_time(const struct postgres_typed *value, struct cast cast, struct slice *rest)
{
    for (; is_time(&cast); cast = cast_read(*rest, value->is_in_cast)) {
        text_add_text(value->out, take(rest, "AS") ? " AS text" : "::text");
        text_add_text(value->out, cast.is_array ? "[]" : "");
        *rest = cast.rest;
    }
}

/* SQLite would cast these words to 0. */
static bool replace_special(const struct postgres_typed *value, const struct cast *cast)
{
    const struct syntax_token word = {.kind = SYNTAX_WORD,
                                      .text = syntax_token_inner(&value->token)};
    if (!syntax_token_is(&word, "NaN Infinity -Infinity") ||
        !(is_cast_to(cast, WIRE_POSTGRES_FLOAT4) || is_cast_to(cast, WIRE_POSTGRES_FLOAT8) ||
          is_cast_to(cast, WIRE_POSTGRES_NUMERIC)))
        return false;
    if (syntax_token_is(&word, "NaN"))
        (void)postgres_command_fail(value->error, "22P02", "Leat's SQL has no NaN.");
    text_add_text(value->out, word.text.data[0] == '-' ? "(-9e999)" : "9e999");
    return true;
}

/* --- parameters ------------------------------------------------------------------------------- */

/* Returns the type of a cast that Leat's SQL would describe as another, or 0. A plain "timestamp"
 * is Leat's type, which has a zone. */
static uint32_t hint_of(const struct cast *cast)
{
    if (cast->is_array)
        return cast->type ? cast->type->array_type : 0;
    bool differs = is_cast_to(cast, WIRE_POSTGRES_UUID) || is_cast_to(cast, WIRE_POSTGRES_TIME) ||
                   is_cast_to(cast, WIRE_POSTGRES_TIMETZ) ||
                   is_cast_to(cast, WIRE_POSTGRES_NUMERIC) ||
                   (is_cast_to(cast, WIRE_POSTGRES_TIMESTAMP) && cast->is_standard);
    return differs ? cast->type->type : 0;
}

/* Notes the type of a parameter that the client has not declared. */
static bool describe(const struct postgres_typed *value, size_t index, const struct cast *cast,
                     struct slice rest)
{
    bool is_list = value->is_in_any && take(&rest, ")");
    if (is_list || hint_of(cast)) {
        wire_postgres_add_int32(value->hints, (uint32_t)index);
        wire_postgres_add_int32(value->hints, is_list ? HINT_ARRAY : hint_of(cast));
    }
    if (is_list)
        text_add_format(value->out, "ARRAY[$%zu]", index + 1);
    return is_list;
}

/* The array stays a parameter if it is written as JSON. */
static bool replace_array(const struct postgres_typed *value,
                          const struct query_postgres_parameter *parameter, const struct cast *cast)
{
    const struct wire_postgres_type_info *element = wire_postgres_value_element(parameter->type);
    bool is_literal = slice_has_prefix_text(parameter->value, "{");
    if (is_literal ? !element && !cast->is_array && !value->is_in_any : !element)
        return false;
    if (is_literal)
        syntax_tree_print_quoted(value->out, parameter->value, '\'');
    else
        text_add(value->out, parameter->value.data ? value->token.text : SLICE_LITERAL("NULL"));
    /* Drivers declare all strings as text, so the context decides, as for a single string. */
    bool is_open = !element || (value->is_in_any && (element->type == WIRE_POSTGRES_TEXT ||
                                                     element->type == WIRE_POSTGRES_VARCHAR));
    if (!is_open && !cast->is_array)
        text_add_format(value->out, "::%s[]", element->name);
    return true;
}

static bool replace_parameter(const struct postgres_typed *value, const struct cast *cast,
                              struct slice rest)
{
    const struct query_postgres *request = value->request;
    struct query_postgres_parameter parameter = {0};
    struct slice name = value->token.text;
    uint64_t number;
    if (!text_parse_u64(slice_make(name.data + 1, name.size - 1), &number) ||
        number - 1 >= UINT16_MAX)
        return false;
    if (number <= request->parameter_count)
        parameter = request->parameters[number - 1];
    if (request->mode == QUERY_POSTGRES_DESCRIBE &&
        (parameter.type == WIRE_POSTGRES_UNSPECIFIED || parameter.type == WIRE_POSTGRES_UNKNOWN))
        return describe(value, number - 1, cast, rest);
    return replace_array(value, &parameter, cast);
}

bool postgres_typed_replace(const struct postgres_typed *value, struct slice *rest)
{
    const struct cast cast = cast_read(*rest, value->is_in_cast);
    struct slice text = value->token.text;
    bool is_string = value->token.kind == SYNTAX_STRING;
    bool is_written = is_string ? replace_special(value, &cast)
                                : text.data[0] == '$' && replace_parameter(value, &cast, *rest);
    if (!is_time(&cast))
        return is_written;
    if (!is_written && is_string)
        wire_postgres_value_add_time(value->out, text);
    else if (!is_written)
        text_add(value->out, text);
    replace_time(value, cast, rest);
    return true;
}

void postgres_typed_apply(struct slice hints, uint8_t *types, size_t count)
{
    for (size_t at = 0; types && at < hints.size; at += HINT_SIZE) {
        size_t index = be32_get(hints.data + at);
        uint32_t type = be32_get(hints.data + at + 4);
        if (index >= count) /* a replacement has left the parameter out */
            continue;
        const struct wire_postgres_type_info *own =
            wire_postgres_value_type(be32_get(types + 4 * index));
        if (type != HINT_ARRAY || own)
            be32_put(types + 4 * index, type == HINT_ARRAY ? own->array_type : type);
    }
}
