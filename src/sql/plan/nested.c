// Binds paths into JSON, and gives members and elements the types that a source declares.
// SPDX-License-Identifier: Apache-2.0
//
// With the column "items ARRAY<ROW<sku STRING, price DOUBLE>>", the value items[1].price is bound
// from the inside out:
//
//   items           JSON, with the declared shape ARRAY<ROW<sku STRING, price DOUBLE>>
//   items[1]        leat_subscript(items, 1): JSON, with the shape ROW<sku STRING, price DOUBLE>
//   items[1].price  leat_member(..., 'r', 'price'): REAL, so 3 and "3" both become 3.0
//
// A shape stays with a column through subqueries. The shape of an undeclared field is a sampled
// value, whose parts get no types: a later record may have others. For the same reason, a path that
// the declaration lacks is not refused, and is treated like an undeclared field. Only a path into a
// value that cannot be JSON, such as a number or a time, is refused, because it is always NULL.
#include <ctype.h>

#include "lib/json/json.h"
#include "sql/plan/state.h"
#include "sql/syntax/type.h"

/* --- shapes ----------------------------------------------------------------------------------- */

enum form { NO_PARTS, ROW, ARRAY, MAP };

bool plan_nested_is_sampled(struct syntax_shape shape)
{
    return shape.kind == SYNTAX_SHAPE_SAMPLED && shape.text.size > 0 &&
           (shape.text.data[0] == '{' || shape.text.data[0] == '[');
}

/* Returns the sampled member of that name, or the first part, if it is an object or an array. The
 * result also has the text after that value. */
static struct syntax_shape sampled_part(struct slice sample, struct slice name)
{
    struct json_reader reader;
    struct json_token key = {0}, value;
    bool is_object = sample.data[0] == '{';
    json_reader_init(&reader, sample);
    bool has_more = json_next(&reader, &value) && (is_object || !name.data);
    while (has_more && (!is_object || (json_next(&reader, &key) && key.kind != JSON_END)) &&
           json_next(&reader, &value)) {
        if (!name.data || syntax_token_alike(key.raw, name)) {
            size_t at = reader.position - 1;
            return value.kind == JSON_OBJECT || value.kind == JSON_ARRAY
                       ? (struct syntax_shape){SYNTAX_SHAPE_SAMPLED,
                                               slice_make(sample.data + at, sample.size - at)}
                       : SYNTAX_SHAPE(NONE);
        }
        has_more = json_skip(&reader, &value) == ERR_OK;
    }
    return SYNTAX_SHAPE(NONE);
}

/* Sets out_parts to the list of the parts' declarations. */
static enum form form_of(struct syntax_shape shape, struct slice *out_parts)
{
    struct slice type = shape.kind == SYNTAX_SHAPE_DECLARED ? shape.text : SLICE_LITERAL("");
    struct slice rest = type;
    struct syntax_token first = syntax_token_next(&rest), last = first;
    for (struct syntax_token token; (token = syntax_token_next(&rest)).kind;)
        last = token;
    if (!first.kind || last.text.data == first.text.data)
        return NO_PARTS;
    if (syntax_token_is(&last, "ARRAY") || last.text.data[0] == '[') {
        *out_parts = slice_make(type.data, (size_t)(last.text.data - type.data));
        return ARRAY;
    }
    size_t open = first.text.size;
    while (open < type.size && isspace(type.data[open]))
        open++;
    if (open + 2 > type.size || (type.data[open] != '<' && type.data[open] != '('))
        return NO_PARTS;
    *out_parts = slice_make(type.data + open + 1, type.size - open - 2);
    return syntax_token_is(&first, "ROW STRUCT") ? ROW
           : syntax_token_is(&first, "ARRAY")    ? ARRAY
           : syntax_token_is(&first, "MAP")      ? MAP
                                                 : NO_PARTS;
}

/* Takes the text up to the next comma of the list. */
static struct slice declaration_take(struct slice *rest)
{
    const uint8_t *start = rest->data;
    int64_t depth = 0;
    for (struct syntax_token token; (token = syntax_token_next(rest)).kind;) {
        if (depth == 0 && syntax_token_is(&token, ","))
            return slice_make(start, (size_t)(token.text.data - start));
        depth += syntax_token_is(&token, "< (");
        depth -= syntax_token_is(&token, "> >> )") ? (int64_t)token.text.size : 0;
    }
    return slice_make(start, (size_t)(rest->data - start));
}

static struct syntax_result part_of(struct binder *binder, struct slice declaration, bool has_name)
{
    struct syntax_error error;
    struct syntax_tokens tokens = {
        .text = declaration, .arena = binder->request->arena, .error = &error};
    struct syntax_result part = {0};
    plan_node_charge(binder, declaration.size * 32);
    enum err err = syntax_token_list(&tokens);
    if (!err && has_name && syntax_token_is_name(tokens.list) &&
        !(part.name = syntax_token_unquote(tokens.list, tokens.arena)).data)
        err = ERR_NO_MEMORY;
    if (err == ERR_NO_MEMORY)
        plan_node_exit(binder, syntax_token_no_memory(&binder->plan->tree.tokens));
    uint32_t at = has_name;
    if (err || at >= tokens.count || !syntax_type_parse(&tokens, &at, &part.type))
        return part;
    const struct slice first = tokens.list[has_name].text, last = tokens.list[at - 1].text;
    if (part.type.kind == SYNTAX_JSON)
        part.shape = (struct syntax_shape){
            SYNTAX_SHAPE_DECLARED,
            slice_make(first.data, (size_t)(last.data - first.data) + last.size)};
    if ((part.type.kind == SYNTAX_TIMESTAMP || part.type.kind == SYNTAX_DATE) &&
        plan_has(binder->plan, PLAN_NESTED_TIMES))
        part.shape =
            part.type.kind == SYNTAX_DATE ? SYNTAX_SHAPE(INNER_DATE) : SYNTAX_SHAPE(INNER_TIME);
    /* The unit and the encoding of the other types depend on options of the source. */
    if (part.type.kind > SYNTAX_JSON && (part.type.kind != SYNTAX_DECIMAL || !part.type.precision))
        part.type = BINDER_TYPE(ANY);
    return part;
}

/* Returns the element of an array or a map, or the member of a row. name may be null. */
static struct syntax_result part_find(struct binder *binder, struct syntax_shape shape,
                                      struct slice name)
{
    struct slice rest;
    plan_node_charge(binder, shape.text.size);
    if (plan_nested_is_sampled(shape))
        return (struct syntax_result){.shape = sampled_part(shape.text, name)};
    enum form form = form_of(shape, &rest);
    if (form == MAP)
        (void)declaration_take(&rest);
    if (form == MAP || (form == ARRAY && !name.data))
        return part_of(binder, rest, false);
    while (form == ROW && name.data && rest.size > 0) {
        struct slice declaration = declaration_take(&rest), words = declaration;
        struct syntax_token first = syntax_token_next(&words);
        if (syntax_token_alike(syntax_token_inner(&first), name))
            return part_of(binder, declaration, true);
    }
    return (struct syntax_result){0};
}

struct syntax_shape plan_nested_shape(struct binder *binder, struct syntax_shape shape,
                                      struct slice name)
{
    return part_find(binder, shape, name).shape;
}

bool plan_nested_is_array(struct syntax_shape shape)
{
    struct slice parts;
    return form_of(shape, &parts) == ARRAY;
}

size_t plan_nested_members(struct binder *binder, struct syntax_shape shape, struct slice *out,
                           size_t count_max)
{
    struct slice rest;
    size_t count = 0;
    for (bool is_row = form_of(shape, &rest) == ROW; is_row && rest.size > 0; count++) {
        struct slice name = part_of(binder, declaration_take(&rest), true).name;
        if (!name.data)
            return 0;
        if (count < count_max)
            out[count] = name;
    }
    return count;
}

struct syntax_shape plan_nested_common(struct syntax_expr *const *list, size_t count)
{
    struct syntax_shape shape = {0};
    size_t duration_count = 0;
    for (size_t i = 0; i < count; i++)
        duration_count +=
            plan_node_is_null(list[i]) || list[i]->shape.kind == SYNTAX_SHAPE_DURATION;
    if (count > 0 && duration_count == count)
        return SYNTAX_SHAPE(DURATION);
    for (size_t i = 0; i < count; i++) {
        if (plan_node_is_null(list[i]))
            continue;
        enum syntax_type kind = list[i]->type.kind;
        struct syntax_shape own = kind == SYNTAX_INTEGER || kind == SYNTAX_REAL
                                      ? SYNTAX_SHAPE(NUMBER)
                                  : kind == SYNTAX_ANY ? list[i]->shape
                                                       : SYNTAX_SHAPE(NONE);
        if (!own.kind || (shape.kind && !syntax_tree_shape_equal(shape, own)))
            return SYNTAX_SHAPE(NONE);
        shape = own;
    }
    return shape;
}

/* --- values ----------------------------------------------------------------------------------- */

/* The argument of leat_member and leat_declared. */
static const char forms[] = {
    [SYNTAX_ANY] = 'a',     [SYNTAX_INTEGER] = 'i', [SYNTAX_REAL] = 'r',   [SYNTAX_TEXT] = 't',
    [SYNTAX_BOOLEAN] = 'a', [SYNTAX_JSON] = 'a',    [SYNTAX_DECIMAL] = 't'};

static void give_type(struct binder *binder, struct syntax_expr *expr, struct syntax_result part)
{
    bool is_number = part.type.kind == SYNTAX_INTEGER || part.type.kind == SYNTAX_REAL;
    if (part.type.kind == SYNTAX_DECIMAL || (is_number && plan_dialect_is_on(binder)))
        plan_cast_to(binder, expr, part.type, false);
    expr->type = part.type;
    expr->shape = part.shape;
}

/* Version 0.4 wrote ->>, which loses the form of the value and needs the record's spelling. */
static void follow_with_arrow(struct binder *binder, struct syntax_expr *expr,
                              const struct slice *names, size_t count)
{
    text_add_text(&binder->scratch, "$");
    for (size_t i = 0; i < count; i++)
        text_add_format(&binder->scratch, ".\"%s\"", (const char *)names[i].data);
    struct syntax_expr *path = plan_node_quoted(binder, plan_node_take_text(binder));
    plan_cast_plain_names(binder, expr, path);
    plan_node_enclose(binder, expr, SYNTAX_EXPR_BINARY, "->>");
    plan_node_append(expr, path);
}

void plan_nested_follow(struct binder *binder, struct syntax_expr *expr, const struct slice *names,
                        size_t count)
{
    struct syntax_result part = {.shape = expr->shape};
    if (expr->type.kind != SYNTAX_ANY && expr->type.kind != SYNTAX_JSON &&
        expr->type.kind != SYNTAX_TEXT)
        plan_node_refuse(binder, expr->range, "A value of the type %s has no field %s.",
                         plan_type_name(expr->type), (const char *)names[0].data);
    if (!plan_has(binder->plan, PLAN_MEMBER_PATHS)) {
        follow_with_arrow(binder, expr, names, count);
        return;
    }
    for (size_t i = 0; i < count; i++)
        part = part_find(binder, part.shape, names[i]);
    plan_node_call(binder, expr, "leat_member");
    plan_node_append(expr, plan_node_quoted(binder, slice_make(&forms[part.type.kind], 1)));
    for (size_t i = 0; i < count; i++)
        plan_node_append(expr, plan_node_quoted(binder, names[i]));
    give_type(binder, expr, part);
}

static struct syntax_result element_of(struct binder *binder, struct syntax_shape shape,
                                       struct slice name)
{
    struct syntax_result part = part_find(binder, shape, name);
    bool is_scalar = part.type.kind < SYNTAX_BOOLEAN && !part.shape.kind;
    return plan_has(binder->plan, is_scalar ? PLAN_ELEMENT_TYPES : PLAN_NESTED_ELEMENTS)
               ? part
               : (struct syntax_result){0};
}

/* JSON does not tell 3 from 3.0, and some writers put numbers in quotes. */
static void give_element(struct binder *binder, struct syntax_expr *expr, struct syntax_result part)
{
    enum syntax_type kind = part.type.kind;
    if (kind == SYNTAX_INTEGER || kind == SYNTAX_REAL || kind == SYNTAX_TEXT) {
        plan_node_call(binder, expr, "leat_declared");
        plan_node_append(expr, plan_node_quoted(binder, slice_make(&forms[kind], 1)));
    }
    give_type(binder, expr, part);
}

void plan_nested_subscript(struct binder *binder, struct syntax_expr *expr)
{
    struct syntax_expr *json = expr->operands, *key = json->next;
    struct syntax_result part = element_of(binder, json->shape, plan_node_string(binder, key));
    expr->kind = SYNTAX_EXPR_CALL;
    expr->text = SLICE_LITERAL("leat_subscript");
    expr->is_changed = true;
    if (part.type.kind != SYNTAX_DECIMAL && part.type.kind != SYNTAX_TEXT) {
        give_element(binder, expr, part);
        return;
    }
    expr->text = SLICE_LITERAL("leat_member");
    json->next = plan_node_quoted(binder, SLICE_LITERAL("s"));
    json->next->next = key;
    give_type(binder, expr, part);
}

void plan_nested_element(struct binder *binder, struct syntax_expr *expr, struct syntax_shape shape)
{
    give_element(binder, expr, element_of(binder, shape, SLICE_NULL));
}

bool plan_nested_is_time(const struct syntax_expr *expr)
{
    enum syntax_shape_kind kind = expr->shape.kind;
    return expr->type.kind == SYNTAX_ANY &&
           (kind == SYNTAX_SHAPE_DAYS || kind == SYNTAX_SHAPE_MICROS || kind == SYNTAX_SHAPE_NANOS);
}

void plan_nested_reveal(struct binder *binder, struct syntax_expr *expr)
{
    bool is_date = expr->shape.kind == SYNTAX_SHAPE_DAYS;
    bool is_nanos = expr->shape.kind == SYNTAX_SHAPE_NANOS;
    if (!plan_nested_is_time(expr) || !plan_has(binder->plan, PLAN_SCHEMA_TIMES))
        return;
    plan_node_call(binder, expr, "leat_to_integer");
    plan_node_append_integer(binder, expr, 0);
    if (is_nanos)
        plan_node_operate(binder, expr, "/", "1000");
    expr->type = is_date ? BINDER_TYPE(DATE) : BINDER_TIMESTAMP(6);
}

void plan_nested_need_object(struct binder *binder, struct syntax_expr *expr)
{
    struct slice parts;
    if (form_of(expr->shape, &parts) == NO_PARTS && plan_has(binder->plan, PLAN_UNNEST_OBJECTS))
        plan_node_call(binder, expr, "leat_object");
}
