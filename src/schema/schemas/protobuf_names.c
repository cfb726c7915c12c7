// Resolves the type names of a Protobuf schema against itself, its imports and well-known types.
// SPDX-License-Identifier: Apache-2.0
#include "schema/schemas/protobuf.h"

/* A file's row is followed by the rows of its types. */
static const struct known {
    const char *kind; /* "message" or "enum"; NULL for a file */
    const char *name; /* the full name, or the path */
    const char *body; /* the fields or values, or the syntax */
} KNOWN[] = {
#define PATH(path, syntax)    {NULL, path, syntax},
#define MESSAGE(name, fields) {"message", name, fields},
#define ENUM(name, values)    {"enum", name, values},
#include "schema/schemas/protobuf_known.def"
#undef PATH
#undef MESSAGE
#undef ENUM
};

struct resolver {
    struct arena *arena;
    struct diag *diag;
    struct schemas_names names; /* struct schemas_protobuf_block by full name */
    struct schemas_protobuf *imports;
    struct schemas_protobuf_block **known; /* by row; parsed on first use */
    bool is_lenient;
};

static enum err fields_resolve(struct resolver *resolver,
                               const struct schemas_protobuf_block *block);

/* '%' in the message is replaced by the name. */
static enum err refuse(struct resolver *resolver, const char *message, struct slice name)
{
    return schemas_parsed_refuse(resolver->diag, message, name);
}

/* Joins two names with a dot. */
static struct slice join(struct arena *arena, struct slice a, struct slice b)
{
    if (a.size == 0)
        return b;
    uint8_t *out = arena_alloc(arena, a.size + 1 + b.size);
    if (!out)
        return SLICE_NULL;
    memcpy(out, a.data, a.size);
    out[a.size] = '.';
    memcpy(out + a.size + 1, b.data, b.size);
    return slice_make(out, a.size + 1 + b.size);
}

/* --- collecting ------------------------------------------------------------------------------- */

static size_t count_blocks(const struct schemas_protobuf_block *block)
{
    size_t count = 0;
    for (const struct schemas_protobuf_block *inner = block->messages; inner; inner = inner->next)
        count += 1 + count_blocks(inner);
    for (const struct schemas_protobuf_block *inner = block->enums; inner; inner = inner->next)
        count++;
    return count;
}

/* Assigns full names to the nested types and registers them. */
static void add_blocks(struct resolver *resolver, struct schemas_protobuf_block *block)
{
    for (struct schemas_protobuf_block *inner = block->messages; inner; inner = inner->next) {
        inner->full = join(resolver->arena, block->full, inner->name);
        inner->is_proto3 = block->is_proto3;
        schemas_names_add(&resolver->names, inner->full, inner);
        add_blocks(resolver, inner);
    }
    for (struct schemas_protobuf_block *inner = block->enums; inner; inner = inner->next) {
        inner->full = join(resolver->arena, block->full, inner->name);
        schemas_names_add(&resolver->names, inner->full, inner);
    }
}

static void add_file(struct resolver *resolver, struct schemas_protobuf *file)
{
    file->root.full = file->package;
    file->root.is_proto3 = file->syntax.data && slice_equal_text(file->syntax, "proto3");
    add_blocks(resolver, &file->root);
}

static bool path_is_known(struct slice path)
{
    for (size_t i = 0; i < COUNT_OF(KNOWN); i++)
        if (!KNOWN[i].kind && slice_equal_text(path, KNOWN[i].name))
            return true;
    return false;
}

static enum err imports_check(struct resolver *resolver, const struct schemas_protobuf *file,
                              const struct schemas_source *source)
{
    const struct schemas_protobuf_import *import = file->imports;
    for (; import && !resolver->is_lenient; import = import->next) {
        bool is_there = path_is_known(import->path);
        for (size_t i = 0; i < source->import_count && !is_there; i++)
            is_there = slice_equal(source->imports[i].name, import->path);
        if (!is_there)
            return refuse(resolver, "import % is not among the schema's references", import->path);
    }
    return ERR_OK;
}

static enum err names_collect(struct resolver *resolver, struct schemas_protobuf *file,
                              const struct schemas_source *source)
{
    size_t count = count_blocks(&file->root);
    struct schemas_protobuf *imports =
        arena_alloc_array(resolver->arena, source->import_count, sizeof(*imports));
    resolver->imports = imports;
    if (!imports)
        return ERR_NO_MEMORY;
    for (size_t i = 0; i < source->import_count; i++) {
        enum err err = schemas_protobuf_read(source->imports[i].text, resolver->arena, &imports[i],
                                             resolver->diag);
        if (err)
            return err;
        count += count_blocks(&imports[i].root);
    }
    if (!schemas_names_init(&resolver->names, resolver->arena, count))
        return ERR_NO_MEMORY;
    add_file(resolver, file);
    for (size_t i = 0; i < source->import_count; i++)
        add_file(resolver, &imports[i]);
    schemas_names_sort(&resolver->names);
    struct slice duplicate = schemas_names_duplicate(&resolver->names);
    if (duplicate.data && !resolver->is_lenient)
        return refuse(resolver, "% is defined twice", duplicate);
    return ERR_OK;
}

/* --- lookup ----------------------------------------------------------------------------------- */

const char *schemas_protobuf_scalar(enum schemas_protobuf_kind kind)
{
    static const char *const scalars[] = {
        [SCHEMAS_PROTOBUF_DOUBLE] = "double",     [SCHEMAS_PROTOBUF_FLOAT] = "float",
        [SCHEMAS_PROTOBUF_INT64] = "int64",       [SCHEMAS_PROTOBUF_UINT64] = "uint64",
        [SCHEMAS_PROTOBUF_INT32] = "int32",       [SCHEMAS_PROTOBUF_FIXED64] = "fixed64",
        [SCHEMAS_PROTOBUF_FIXED32] = "fixed32",   [SCHEMAS_PROTOBUF_BOOL] = "bool",
        [SCHEMAS_PROTOBUF_STRING] = "string",     [SCHEMAS_PROTOBUF_BYTES] = "bytes",
        [SCHEMAS_PROTOBUF_UINT32] = "uint32",     [SCHEMAS_PROTOBUF_SFIXED32] = "sfixed32",
        [SCHEMAS_PROTOBUF_SFIXED64] = "sfixed64", [SCHEMAS_PROTOBUF_SINT32] = "sint32",
        [SCHEMAS_PROTOBUF_SINT64] = "sint64"};
    return (unsigned)kind < COUNT_OF(scalars) ? scalars[kind] : NULL;
}

static enum schemas_protobuf_kind scalar_kind(struct slice name)
{
    for (unsigned i = 0; i <= SCHEMAS_PROTOBUF_SINT64; i++) {
        const char *scalar = schemas_protobuf_scalar((enum schemas_protobuf_kind)i);
        if (scalar && slice_equal_text(name, scalar))
            return (enum schemas_protobuf_kind)i;
    }
    return SCHEMAS_PROTOBUF_UNKNOWN;
}

/* Returns the row of a well-known type, or 0 (a file's row) if there is none. */
static size_t known_find(struct slice full)
{
    for (size_t i = 0; i < COUNT_OF(KNOWN); i++)
        if (KNOWN[i].kind && slice_equal_text(full, KNOWN[i].name))
            return i;
    return 0;
}

static enum err known_parse(struct resolver *resolver, size_t row)
{
    struct schemas_protobuf file = {0};
    struct text text;
    if (resolver->known[row] || !KNOWN[row].kind)
        return ERR_OK;
    text_init(&text);
    text_add_format(&text, "%s T { %s }", KNOWN[row].kind, KNOWN[row].body);
    struct slice copy = text.failed ? SLICE_NULL : arena_copy(resolver->arena, text_slice(&text));
    text_deinit(&text);
    enum err err = copy.data ? schemas_protobuf_read(copy, resolver->arena, &file, resolver->diag)
                             : ERR_NO_MEMORY;
    struct schemas_protobuf_block *block =
        file.root.messages ? file.root.messages : file.root.enums;
    if (err || !block)
        return err ? err : ERR_INVALID;
    size_t file_row = row;
    while (file_row > 0 && KNOWN[file_row].kind)
        file_row--;
    block->parent = NULL;
    block->full = slice_text(KNOWN[row].name);
    block->is_proto3 = strcmp(KNOWN[file_row].body, "proto3") == 0;
    /* set before resolving the fields, which may refer to this type */
    resolver->known[row] = block;
    err = block->is_enum ? ERR_OK : fields_resolve(resolver, block);
    /* An Any may hold any other well-known type. */
    bool is_any = slice_equal_text(block->full, "google.protobuf.Any");
    for (size_t i = 0; is_any && i < COUNT_OF(KNOWN) && !err; i++)
        err = known_parse(resolver, i);
    return err;
}

const struct schemas_protobuf_block *schemas_protobuf_find(const struct schemas_protobuf *file,
                                                           struct slice full)
{
    const struct schemas_protobuf_block *block = schemas_names_find(&file->names, full);
    return block ? block : file->known[known_find(full)];
}

/* Returns ERR_NOT_FOUND if no type has this full name. */
static enum err full_find(struct resolver *resolver, struct slice full,
                          struct schemas_protobuf_type *type)
{
    const struct schemas_protobuf_block *block = schemas_names_find(&resolver->names, full);
    if (!block) {
        size_t row = known_find(full);
        enum err err = known_parse(resolver, row);
        if (err)
            return err;
        block = resolver->known[row];
    }
    if (!block)
        return ERR_NOT_FOUND;
    type->block = block;
    type->full = block->full;
    type->kind = block->is_enum ? SCHEMAS_PROTOBUF_ENUM : SCHEMAS_PROTOBUF_MESSAGE;
    return ERR_OK;
}

/* Searches from the innermost scope outwards, since the name may be relative to any of them. */
static enum err type_find(struct resolver *resolver, struct slice scope,
                          struct schemas_protobuf_type *type)
{
    type->kind = scalar_kind(type->name);
    if (type->kind)
        return ERR_OK;
    enum err err = ERR_NOT_FOUND;
    if (type->name.data[0] == '.') {
        err = full_find(resolver, slice_make(type->name.data + 1, type->name.size - 1), type);
    } else {
        while (err == ERR_NOT_FOUND) {
            struct slice full = join(resolver->arena, scope, type->name);
            if (!full.data)
                return ERR_NO_MEMORY;
            err = full_find(resolver, full, type);
            const uint8_t *dot = scope.size > 0 ? memrchr(scope.data, '.', scope.size) : NULL;
            if (scope.size == 0)
                break;
            scope.size = dot ? (size_t)(dot - scope.data) : 0;
        }
    }
    if (err != ERR_NOT_FOUND)
        return err;
    type->kind = SCHEMAS_PROTOBUF_MESSAGE;
    type->full = type->name;
    return resolver->is_lenient ? ERR_OK : refuse(resolver, "unknown type %", type->name);
}

static enum err fields_resolve(struct resolver *resolver,
                               const struct schemas_protobuf_block *block)
{
    enum err err = ERR_OK;
    for (struct schemas_protobuf_field *field = block->fields; field && !err; field = field->next) {
        if (field->key.name.data)
            err = type_find(resolver, block->full, &field->key);
        if (!err)
            err = type_find(resolver, block->full, &field->type);
    }
    return err;
}

static enum err block_resolve(struct resolver *resolver, struct schemas_protobuf_block *block)
{
    enum err err = fields_resolve(resolver, block);
    for (struct schemas_protobuf_block *inner = block->messages; inner && !err; inner = inner->next)
        err = block_resolve(resolver, inner);
    for (struct schemas_protobuf_block *inner = block->extends; inner && !err;
         inner = inner->next) {
        struct schemas_protobuf_type extended = {.name = inner->name};
        inner->full = block->full;
        err = type_find(resolver, block->full, &extended);
        if (!err)
            err = fields_resolve(resolver, inner);
        inner->full = extended.full;
    }
    return err;
}

enum err schemas_protobuf_resolve(struct schemas_protobuf *file,
                                  const struct schemas_source *source, bool is_lenient,
                                  struct arena *arena, struct diag *diag)
{
    struct resolver resolver = {.arena = arena, .diag = diag, .is_lenient = is_lenient};
    resolver.known =
        arena_alloc_array(arena, COUNT_OF(KNOWN), sizeof(struct schemas_protobuf_block *));
    file->known = resolver.known;
    enum err err = resolver.known ? imports_check(&resolver, file, source) : ERR_NO_MEMORY;
    if (!err)
        err = names_collect(&resolver, file, source);
    if (!err)
        err = block_resolve(&resolver, &file->root);
    resolver.is_lenient = true; /* the imports were validated when they were registered */
    for (size_t i = 0; i < source->import_count && !err; i++)
        err = block_resolve(&resolver, &resolver.imports[i].root);
    resolver.is_lenient = is_lenient;
    file->names = resolver.names;
    for (struct schemas_protobuf_service *service = file->services; service && !err;
         service = service->next)
        for (struct schemas_protobuf_method *method = service->methods; method && !err;
             method = method->next) {
            err = type_find(&resolver, file->package, &method->input);
            if (!err)
                err = type_find(&resolver, file->package, &method->output);
        }
    return err;
}
