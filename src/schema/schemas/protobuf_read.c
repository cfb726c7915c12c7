// Parses the syntax of .proto files: proto2 and proto3, without groups and editions.
// SPDX-License-Identifier: Apache-2.0
#include "schema/schemas/protobuf.h"

#include <stdlib.h>

#include "schema/schemas/protobuf_scan.h"

#define NESTING_MAX 60
#define NUMBER_MAX  536870911 /* the highest field number */

/* Appends a node to a list. */
#define APPEND(end, node)                                                                          \
    do {                                                                                           \
        *(end) = (node);                                                                           \
        (end) = &(node)->next;                                                                     \
    } while (0)

struct reader {
    struct schemas_protobuf_scan scan;
    struct arena *arena;
    struct diag *diag;
    unsigned depth;
};

/* The tails of a block's lists. */
struct ends {
    struct schemas_protobuf_option **options;
    struct schemas_protobuf_field **fields;
    struct schemas_protobuf_oneof **oneofs;
    struct schemas_protobuf_range **reserved;
    struct schemas_protobuf_range **extensions;
    struct schemas_protobuf_block **messages;
    struct schemas_protobuf_block **enums;
    struct schemas_protobuf_block **extends;
};

static struct ends ends_of(struct schemas_protobuf_block *block)
{
    return (struct ends){&block->options,    &block->fields,   &block->oneofs, &block->reserved,
                         &block->extensions, &block->messages, &block->enums,  &block->extends};
}

static enum err block_read(struct reader *reader, struct schemas_protobuf_block *block,
                           const char *kind);

/* --- tokens ----------------------------------------------------------------------------------- */

static void next(struct reader *reader)
{
    schemas_protobuf_scan_next(&reader->scan);
}

static bool is(const struct reader *reader, const char *token)
{
    return schemas_protobuf_scan_is(&reader->scan, token);
}

static enum err refuse(struct reader *reader, const char *expected)
{
    return schemas_protobuf_scan_refuse(&reader->scan, expected, reader->diag);
}

/* Consumes the token if it is next. */
static bool take(struct reader *reader, const char *token)
{
    bool is_there = is(reader, token);
    if (is_there)
        next(reader);
    return is_there;
}

static enum err expect(struct reader *reader, const char *token)
{
    return take(reader, token) ? ERR_OK : refuse(reader, token);
}

static enum err word_read(struct reader *reader, const char *what, struct slice *out)
{
    if (reader->scan.kind != SCHEMAS_PROTOBUF_TOKEN_WORD)
        return refuse(reader, what);
    *out = reader->scan.token;
    next(reader);
    return ERR_OK;
}

static enum err name_read(struct reader *reader, struct slice *out)
{
    if (memchr(reader->scan.token.data, '.', reader->scan.token.size))
        return refuse(reader, "a name without dots");
    return word_read(reader, "a name", out);
}

static enum err number_read(struct reader *reader, int64_t *out)
{
    bool is_negative = take(reader, "-");
    struct slice token = reader->scan.token;
    char digits[40];
    char *end;
    if (reader->scan.kind != SCHEMAS_PROTOBUF_TOKEN_NUMBER || token.size >= sizeof(digits))
        return refuse(reader, "an integer");
    memcpy(digits, token.data, token.size);
    digits[token.size] = 0;
    long long number = strtoll(digits, &end, 0);
    if (*end != 0 || number > UINT32_MAX)
        return refuse(reader, "an integer");
    *out = is_negative ? -number : number;
    next(reader);
    return ERR_OK;
}

/* Concatenates adjacent string literals. The result has double quotes. */
static enum err string_read(struct reader *reader, struct slice *out)
{
    struct text text;
    if (reader->scan.kind != SCHEMAS_PROTOBUF_TOKEN_STRING)
        return refuse(reader, "a quoted string");
    text_init(&text);
    text_add_text(&text, "\"");
    while (reader->scan.kind == SCHEMAS_PROTOBUF_TOKEN_STRING) {
        struct slice token = reader->scan.token;
        for (size_t i = 1; i + 1 < token.size; i++) {
            if (token.data[i] == '"' && token.data[i - 1] != '\\')
                text_add_text(&text, "\\");
            text_add(&text, slice_make(token.data + i, 1));
        }
        next(reader);
    }
    text_add_text(&text, "\"");
    *out = text.failed ? SLICE_NULL : arena_copy(reader->arena, text_slice(&text));
    text_deinit(&text);
    return out->data ? ERR_OK : ERR_NO_MEMORY;
}

/* --- options ---------------------------------------------------------------------------------- */

static enum err value_write(struct reader *reader, struct text *out, unsigned indent);

/* Writes a message in braces or a list in brackets, one element per line. */
static enum err parts_write(struct reader *reader, struct text *out, unsigned indent)
{
    bool is_list = is(reader, "[");
    const char *close = is_list ? "]" : "}";
    text_add_text(out, is_list ? "[" : "{");
    next(reader);
    for (size_t count = 0; !is(reader, close); count++) {
        text_add_format(out, "%s\n%*s", count > 0 ? "," : "", (int)indent * 2 + 2, "");
        if (!is_list) {
            struct slice name = reader->scan.token;
            bool is_extension = take(reader, "[");
            name = is_extension ? reader->scan.token : name;
            enum err err = word_read(reader, "a name", &name);
            if (!err && is_extension)
                err = expect(reader, "]");
            if (err)
                return err;
            text_add_text(out, is_extension ? "[" : "");
            text_add(out, name);
            text_add_text(out, is_extension ? "]: " : ": ");
            (void)take(reader, ":");
        }
        enum err err = value_write(reader, out, indent + 1);
        if (err)
            return err;
        if (!take(reader, ","))
            (void)take(reader, ";");
    }
    next(reader);
    text_add_format(out, "\n%*s%s", (int)indent * 2, "", close);
    return ERR_OK;
}

static enum err value_write(struct reader *reader, struct text *out, unsigned indent)
{
    if (indent > NESTING_MAX)
        return refuse(reader, "less nesting");
    if (is(reader, "{") || is(reader, "["))
        return parts_write(reader, out, indent);
    if (reader->scan.kind == SCHEMAS_PROTOBUF_TOKEN_STRING) {
        struct slice text = SLICE_NULL;
        enum err err = string_read(reader, &text);
        if (!err)
            text_add(out, text);
        return err;
    }
    if (take(reader, "-"))
        text_add_text(out, "-");
    if (reader->scan.kind != SCHEMAS_PROTOBUF_TOKEN_WORD &&
        reader->scan.kind != SCHEMAS_PROTOBUF_TOKEN_NUMBER)
        return refuse(reader, "a value");
    text_add(out, reader->scan.token);
    next(reader);
    return ERR_OK;
}

static enum err option_name_read(struct reader *reader, struct text *out)
{
    do {
        bool is_extension = take(reader, "(");
        struct slice word = SLICE_NULL;
        enum err err = word_read(reader, "an option name", &word);
        if (err)
            return err;
        text_add_text(out, is_extension ? "(" : "");
        text_add(out, word);
        text_add_text(out, is_extension ? ")" : "");
        if (is_extension)
            err = expect(reader, ")");
        if (err)
            return err;
    } while (reader->scan.kind == SCHEMAS_PROTOBUF_TOKEN_WORD && reader->scan.token.data[0] == '.');
    return ERR_OK;
}

/* name = value */
static enum err option_read(struct reader *reader, struct schemas_protobuf_option ***end)
{
    struct schemas_protobuf_option *option = arena_alloc_array(reader->arena, 1, sizeof(*option));
    struct text name;
    struct text value;
    text_init(&name);
    text_init(&value);
    enum err err = option_name_read(reader, &name);
    if (!err)
        err = expect(reader, "=");
    if (!err)
        err = value_write(reader, &value, 0);
    if (!option || name.failed || value.failed)
        err = ERR_NO_MEMORY;
    if (!err) {
        option->name = arena_copy(reader->arena, text_slice(&name));
        option->value = arena_copy(reader->arena, text_slice(&value));
        APPEND(*end, option);
    }
    text_deinit(&name);
    text_deinit(&value);
    return err;
}

static enum err option_statement_read(struct reader *reader, struct schemas_protobuf_option ***end)
{
    enum err err = option_read(reader, end);
    return err ? err : expect(reader, ";");
}

/* Parses an optional list such as [a = 1, b = 2]. */
static enum err option_list_read(struct reader *reader, struct schemas_protobuf_option **out)
{
    struct schemas_protobuf_option **end = out;
    if (!take(reader, "["))
        return ERR_OK;
    do {
        enum err err = option_read(reader, &end);
        if (err)
            return err;
    } while (take(reader, ","));
    return expect(reader, "]");
}

/* --- fields ----------------------------------------------------------------------------------- */

static enum err type_read(struct reader *reader, struct schemas_protobuf_field *field)
{
    if (is(reader, "group"))
        return refuse(reader, "a message (groups are not supported)");
    if (!is(reader, "map"))
        return word_read(reader, "a type", &field->type.name);
    next(reader);
    if (!take(reader, "<")) { /* a message may be named "map" */
        field->type.name = SLICE_LITERAL("map");
        return ERR_OK;
    }
    enum err err = word_read(reader, "a map key type", &field->key.name);
    if (!err)
        err = expect(reader, ",");
    if (!err)
        err = word_read(reader, "a map value type", &field->type.name);
    return err ? err : expect(reader, ">");
}

static enum err field_read(struct reader *reader, struct schemas_protobuf_oneof *oneof,
                           struct schemas_protobuf_field ***end)
{
    struct schemas_protobuf_field *field = arena_alloc_array(reader->arena, 1, sizeof(*field));
    if (!field)
        return ERR_NO_MEMORY;
    field->oneof = oneof;
    if (take(reader, "optional"))
        field->label = SCHEMAS_PROTOBUF_OPTIONAL;
    else if (take(reader, "required"))
        field->label = SCHEMAS_PROTOBUF_REQUIRED;
    else if (take(reader, "repeated"))
        field->label = SCHEMAS_PROTOBUF_REPEATED;
    enum err err = type_read(reader, field);
    if (!err)
        err = name_read(reader, &field->name);
    if (!err)
        err = expect(reader, "=");
    if (!err)
        err = number_read(reader, &field->number);
    if (!err && (field->number < 1 || field->number > NUMBER_MAX))
        err = refuse(reader, "a field number from 1 to 536870911 before the token");
    if (!err)
        err = option_list_read(reader, &field->options);
    if (!err)
        err = expect(reader, ";");
    if (!err)
        APPEND(*end, field);
    return err;
}

static enum err oneof_read(struct reader *reader, struct ends *ends)
{
    struct schemas_protobuf_oneof *oneof = arena_alloc_array(reader->arena, 1, sizeof(*oneof));
    if (!oneof)
        return ERR_NO_MEMORY;
    struct schemas_protobuf_option **options = &oneof->options;
    enum err err = name_read(reader, &oneof->name);
    if (!err)
        err = expect(reader, "{");
    while (!err && !take(reader, "}")) {
        if (take(reader, ";"))
            continue;
        if (take(reader, "option"))
            err = option_statement_read(reader, &options);
        else
            err = field_read(reader, oneof, &ends->fields);
    }
    if (!err)
        APPEND(ends->oneofs, oneof);
    return err;
}

static enum err value_read(struct reader *reader, struct schemas_protobuf_field ***end)
{
    struct schemas_protobuf_field *value = arena_alloc_array(reader->arena, 1, sizeof(*value));
    if (!value)
        return ERR_NO_MEMORY;
    enum err err = name_read(reader, &value->name);
    if (!err)
        err = expect(reader, "=");
    if (!err)
        err = number_read(reader, &value->number);
    if (!err)
        err = option_list_read(reader, &value->options);
    if (!err)
        err = expect(reader, ";");
    if (!err)
        APPEND(*end, value);
    return err;
}

static enum err range_read(struct reader *reader, struct schemas_protobuf_range *range)
{
    if (reader->scan.kind == SCHEMAS_PROTOBUF_TOKEN_STRING)
        return string_read(reader, &range->name);
    enum err err = number_read(reader, &range->first);
    range->last = range->first;
    if (err || !take(reader, "to"))
        return err;
    if (!take(reader, "max"))
        return number_read(reader, &range->last);
    range->last = NUMBER_MAX;
    return ERR_OK;
}

static enum err ranges_read(struct reader *reader, struct schemas_protobuf_range ***end)
{
    struct schemas_protobuf_option *options = NULL;
    bool is_first = true;
    do {
        struct schemas_protobuf_range *range = arena_alloc_array(reader->arena, 1, sizeof(*range));
        enum err err = range ? range_read(reader, range) : ERR_NO_MEMORY;
        if (err)
            return err;
        range->is_first = is_first;
        is_first = false;
        APPEND(*end, range);
    } while (take(reader, ","));
    enum err err = option_list_read(reader, &options);
    return err ? err : expect(reader, ";");
}

/* --- blocks ----------------------------------------------------------------------------------- */

static enum err inner_block_read(struct reader *reader, struct schemas_protobuf_block *parent,
                                 const char *kind, struct schemas_protobuf_block ***end)
{
    struct schemas_protobuf_block *block = arena_alloc_array(reader->arena, 1, sizeof(*block));
    if (!block)
        return ERR_NO_MEMORY;
    if (reader->depth >= NESTING_MAX)
        return refuse(reader, "less nesting");
    block->parent = parent;
    block->is_enum = kind[1] == 'n';
    reader->depth++;
    enum err err = kind[1] == 'x' ? word_read(reader, "a message name", &block->name)
                                  : name_read(reader, &block->name);
    if (!err)
        err = expect(reader, "{");
    if (!err)
        err = block_read(reader, block, kind);
    reader->depth--;
    if (!err)
        APPEND(*end, block);
    return err;
}

/* Parses a statement that is valid in both a file and a message; *out_is_read is false if none. */
static enum err type_statement_read(struct reader *reader, struct schemas_protobuf_block *block,
                                    struct ends *ends, bool *out_is_read)
{
    *out_is_read = true;
    if (take(reader, "option"))
        return option_statement_read(reader, &ends->options);
    if (take(reader, "message"))
        return inner_block_read(reader, block, "message", &ends->messages);
    if (take(reader, "enum"))
        return inner_block_read(reader, block, "enum", &ends->enums);
    if (take(reader, "extend"))
        return inner_block_read(reader, block, "extend", &ends->extends);
    *out_is_read = false;
    return ERR_OK;
}

static enum err statement_read(struct reader *reader, struct schemas_protobuf_block *block,
                               const char *kind, struct ends *ends)
{
    bool is_read = false;
    bool is_message = kind[0] == 'm';
    if (take(reader, ";"))
        return ERR_OK;
    if (kind[1] != 'x' && take(reader, "reserved"))
        return ranges_read(reader, &ends->reserved);
    if (!is_message && kind[1] == 'n')
        return take(reader, "option") ? option_statement_read(reader, &ends->options)
                                      : value_read(reader, &ends->fields);
    if (is_message) {
        enum err err = type_statement_read(reader, block, ends, &is_read);
        if (err || is_read)
            return err;
        if (take(reader, "extensions"))
            return ranges_read(reader, &ends->extensions);
        if (take(reader, "oneof"))
            return block->oneof_count++ < SCHEMAS_PROTOBUF_ONEOFS_MAX
                       ? oneof_read(reader, ends)
                       : refuse(reader, "at most 1000 oneofs in a message");
    }
    return field_read(reader, NULL, &ends->fields);
}

/* Parses up to the closing brace. `kind` is "message", "enum" or "extend". */
static enum err block_read(struct reader *reader, struct schemas_protobuf_block *block,
                           const char *kind)
{
    struct ends ends = ends_of(block);
    while (!take(reader, "}")) {
        enum err err = statement_read(reader, block, kind, &ends);
        if (err)
            return err;
    }
    return ERR_OK;
}

/* --- services --------------------------------------------------------------------------------- */

static enum err parameter_read(struct reader *reader, struct schemas_protobuf_type *type,
                               bool *out_streams)
{
    enum err err = expect(reader, "(");
    if (!err)
        err = word_read(reader, "a message name", &type->name);
    if (!err && slice_equal_text(type->name, "stream") && !is(reader, ")")) {
        *out_streams = true;
        err = word_read(reader, "a message name", &type->name);
    }
    return err ? err : expect(reader, ")");
}

static enum err method_read(struct reader *reader, struct schemas_protobuf_method ***end)
{
    struct schemas_protobuf_method *method = arena_alloc_array(reader->arena, 1, sizeof(*method));
    if (!method)
        return ERR_NO_MEMORY;
    struct schemas_protobuf_option **options = &method->options;
    enum err err = name_read(reader, &method->name);
    if (!err)
        err = parameter_read(reader, &method->input, &method->streams_input);
    if (!err)
        err = expect(reader, "returns");
    if (!err)
        err = parameter_read(reader, &method->output, &method->streams_output);
    if (!err && take(reader, "{"))
        while (!err && !take(reader, "}"))
            if (!take(reader, ";")) {
                err = expect(reader, "option");
                if (!err)
                    err = option_statement_read(reader, &options);
            }
    if (!err)
        (void)take(reader, ";");
    if (!err)
        APPEND(*end, method);
    return err;
}

static enum err service_read(struct reader *reader, struct schemas_protobuf_service ***end)
{
    struct schemas_protobuf_service *service =
        arena_alloc_array(reader->arena, 1, sizeof(*service));
    if (!service)
        return ERR_NO_MEMORY;
    struct schemas_protobuf_option **options = &service->options;
    struct schemas_protobuf_method **methods = &service->methods;
    enum err err = name_read(reader, &service->name);
    if (!err)
        err = expect(reader, "{");
    while (!err && !take(reader, "}")) {
        if (take(reader, ";"))
            continue;
        if (take(reader, "option")) {
            err = option_statement_read(reader, &options);
            continue;
        }
        err = expect(reader, "rpc");
        if (!err)
            err = method_read(reader, &methods);
    }
    if (!err)
        APPEND(*end, service);
    return err;
}

/* --- files ------------------------------------------------------------------------------------ */

static struct slice unquoted(struct slice text)
{
    return slice_make(text.data + 1, text.size - 2);
}

static enum err syntax_read(struct reader *reader, struct schemas_protobuf *file)
{
    struct slice text = SLICE_NULL;
    if (is(reader, "edition"))
        return refuse(reader, "syntax (editions are not supported)");
    if (!take(reader, "syntax"))
        return ERR_OK;
    enum err err = expect(reader, "=");
    if (!err)
        err = string_read(reader, &text);
    if (err)
        return err;
    file->syntax = unquoted(text);
    if (!slice_equal_text(file->syntax, "proto2") && !slice_equal_text(file->syntax, "proto3"))
        return refuse(reader, "syntax proto2 or proto3 before the token");
    return expect(reader, ";");
}

static enum err import_read(struct reader *reader, struct schemas_protobuf_import ***end)
{
    struct schemas_protobuf_import *import = arena_alloc_array(reader->arena, 1, sizeof(*import));
    struct slice text = SLICE_NULL;
    if (!import)
        return ERR_NO_MEMORY;
    import->is_public = take(reader, "public");
    import->is_weak = take(reader, "weak");
    enum err err = string_read(reader, &text);
    if (err)
        return err;
    import->path = unquoted(text);
    APPEND(*end, import);
    return expect(reader, ";");
}

enum err schemas_protobuf_read(struct slice text, struct arena *arena, struct schemas_protobuf *out,
                               struct diag *diag)
{
    struct reader reader = {.scan.text = text, .arena = arena, .diag = diag};
    struct schemas_protobuf_import **imports = &out->imports;
    struct schemas_protobuf_service **services = &out->services;
    struct ends ends = ends_of(&out->root);
    next(&reader);
    enum err err = syntax_read(&reader, out);
    while (!err && reader.scan.kind != SCHEMAS_PROTOBUF_TOKEN_END) {
        bool is_read = false;
        if (take(&reader, ";"))
            continue;
        if (take(&reader, "package")) {
            err = word_read(&reader, "a package name", &out->package);
            err = err ? err : expect(&reader, ";");
        } else if (take(&reader, "import")) {
            err = import_read(&reader, &imports);
        } else if (take(&reader, "service")) {
            err = service_read(&reader, &services);
        } else {
            err = type_statement_read(&reader, &out->root, &ends, &is_read);
            if (!err && !is_read)
                err = refuse(&reader, "message, enum, service, import, package, option or extend");
        }
    }
    out->options = out->root.options;
    return err;
}
