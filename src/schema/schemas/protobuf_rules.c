// Compares Protobuf schemas: the reader's messages must be able to parse the writer's.
// SPDX-License-Identifier: Apache-2.0
#include <stdio.h>
#include <stdlib.h>

#include "schema/schemas/protobuf.h"

struct comparison {
    struct schemas_diffs *diffs;
    struct text path;
    struct slice reader_package;
    struct slice writer_package;
};

/* Records an incompatibility at the current path plus `more`. */
static void report(struct comparison *comparison, enum schemas_diff_kind kind, const char *more)
{
    size_t size = comparison->path.size;
    text_add_text(&comparison->path, more);
    schemas_diffs_add(comparison->diffs, kind, text_slice(&comparison->path));
    comparison->path.size = size;
}

static void report_name(struct comparison *comparison, enum schemas_diff_kind kind,
                        struct slice name)
{
    size_t size = comparison->path.size;
    text_add_text(&comparison->path, "/");
    text_add(&comparison->path, name);
    report(comparison, kind, "");
    comparison->path.size = size;
}

/* --- fields ----------------------------------------------------------------------------------- */

/* Scalars in the same group have the same wire encoding. */
static int group_of(enum schemas_protobuf_kind kind)
{
    switch (kind) {
    case SCHEMAS_PROTOBUF_INT32:
    case SCHEMAS_PROTOBUF_INT64:
    case SCHEMAS_PROTOBUF_UINT32:
    case SCHEMAS_PROTOBUF_UINT64:
    case SCHEMAS_PROTOBUF_BOOL:
    case SCHEMAS_PROTOBUF_ENUM:
        return SCHEMAS_PROTOBUF_INT64;
    case SCHEMAS_PROTOBUF_SINT32:
    case SCHEMAS_PROTOBUF_SINT64:
        return SCHEMAS_PROTOBUF_SINT64;
    case SCHEMAS_PROTOBUF_FIXED32:
    case SCHEMAS_PROTOBUF_SFIXED32:
        return SCHEMAS_PROTOBUF_FIXED32;
    case SCHEMAS_PROTOBUF_FIXED64:
    case SCHEMAS_PROTOBUF_SFIXED64:
        return SCHEMAS_PROTOBUF_FIXED64;
    case SCHEMAS_PROTOBUF_STRING:
    case SCHEMAS_PROTOBUF_BYTES:
        return SCHEMAS_PROTOBUF_BYTES;
    default:
        return (int)kind;
    }
}

/* Strips the schema's own package, which is compared separately. */
static struct slice inner_name(struct slice full, struct slice package)
{
    if (package.size > 0 && full.size > package.size && full.data[package.size] == '.' &&
        memcmp(full.data, package.data, package.size) == 0)
        return slice_make(full.data + package.size + 1, full.size - package.size - 1);
    return full;
}

static void types_compare(struct comparison *comparison, const struct schemas_protobuf_type *reader,
                          const struct schemas_protobuf_type *writer, const char *path)
{
    bool is_message = reader->kind == SCHEMAS_PROTOBUF_MESSAGE;
    if (is_message != (writer->kind == SCHEMAS_PROTOBUF_MESSAGE))
        report(comparison, SCHEMAS_DIFF_FIELD_KIND_CHANGED, path);
    else if (is_message && !slice_equal(inner_name(reader->full, comparison->reader_package),
                                        inner_name(writer->full, comparison->writer_package)))
        report(comparison, SCHEMAS_DIFF_FIELD_NAMED_TYPE_CHANGED, path);
    else if (group_of(reader->kind) != group_of(writer->kind))
        report(comparison, SCHEMAS_DIFF_FIELD_SCALAR_KIND_CHANGED, path);
}

static void labels_compare(struct comparison *comparison,
                           const struct schemas_protobuf_field *reader,
                           const struct schemas_protobuf_field *writer, const char *path)
{
    bool is_required =
        reader->label == SCHEMAS_PROTOBUF_REQUIRED || writer->label == SCHEMAS_PROTOBUF_REQUIRED;
    bool is_numeric = group_of(reader->type.kind) != SCHEMAS_PROTOBUF_BYTES &&
                      reader->type.kind != SCHEMAS_PROTOBUF_MESSAGE;
    if (reader->label == writer->label || reader->label == SCHEMAS_PROTOBUF_PLAIN ||
        writer->label == SCHEMAS_PROTOBUF_PLAIN || (!is_numeric && !is_required))
        return;
    report(comparison,
           is_numeric ? SCHEMAS_DIFF_FIELD_NUMERIC_LABEL_CHANGED
                      : SCHEMAS_DIFF_FIELD_STRING_OR_BYTES_LABEL_CHANGED,
           path);
}

static void field_compare(struct comparison *comparison,
                          const struct schemas_protobuf_field *reader,
                          const struct schemas_protobuf_field *writer)
{
    char path[32];
    const struct schemas_protobuf_field *field = reader ? reader : writer;
    snprintf(path, sizeof(path), "/%lld", (long long)field->number);
    if (!reader || !writer) {
        if (field->label == SCHEMAS_PROTOBUF_REQUIRED)
            report(comparison,
                   reader ? SCHEMAS_DIFF_REQUIRED_FIELD_ADDED : SCHEMAS_DIFF_REQUIRED_FIELD_REMOVED,
                   path);
        return;
    }
    struct schemas_protobuf_field maps[2];
    const struct schemas_protobuf_field *read = schemas_protobuf_fold(reader, &maps[0]);
    const struct schemas_protobuf_field *written = schemas_protobuf_fold(writer, &maps[1]);
    if (read->key.name.data && written->key.name.data) {
        reader = read;
        writer = written;
    }
    if ((reader->key.name.data != NULL) != (writer->key.name.data != NULL)) {
        report(comparison, SCHEMAS_DIFF_FIELD_KIND_CHANGED, path);
        return;
    }
    if (reader->key.name.data)
        types_compare(comparison, &reader->key, &writer->key, path);
    types_compare(comparison, &reader->type, &writer->type, path);
    labels_compare(comparison, reader, writer, path);
}

struct fields {
    const struct schemas_protobuf_field **list;
    size_t count;
};

static int compare(const void *a, const void *b)
{
    const struct schemas_protobuf_field *const *one = a;
    const struct schemas_protobuf_field *const *two = b;
    return ((*one)->number > (*two)->number) - ((*one)->number < (*two)->number);
}

static struct fields fields_sort(struct comparison *comparison,
                                 const struct schemas_protobuf_block *block)
{
    struct fields fields = {0};
    size_t count = 0;
    for (const struct schemas_protobuf_field *field = block->fields; field; field = field->next)
        count++;
    fields.list =
        arena_alloc_array(comparison->diffs->arena, count, sizeof(struct schemas_protobuf_field *));
    if (!fields.list) {
        comparison->diffs->failed = true;
        return fields;
    }
    for (const struct schemas_protobuf_field *field = block->fields; field; field = field->next)
        fields.list[fields.count++] = field;
    if (count > 1)
        qsort(fields.list, count, sizeof(struct schemas_protobuf_field *), compare);
    return fields;
}

static const struct schemas_protobuf_field *field_find(const struct fields *fields, int64_t number)
{
    const struct schemas_protobuf_field wanted = {.number = number};
    const struct schemas_protobuf_field *key = &wanted;
    const struct schemas_protobuf_field **found =
        fields->count > 0 ? bsearch(&key, fields->list, fields->count,
                                    sizeof(struct schemas_protobuf_field *), compare)
                          : NULL;
    return found ? *found : NULL;
}

/* --- oneofs ----------------------------------------------------------------------------------- */

static const struct schemas_protobuf_oneof *oneof_find(const struct schemas_protobuf_block *block,
                                                       struct slice name)
{
    const struct schemas_protobuf_oneof *oneof = block->oneofs;
    while (oneof && !slice_equal(oneof->name, name))
        oneof = oneof->next;
    return oneof;
}

/* Checks the fields that have moved into one of the reader's oneofs. */
static void oneof_read_compare(struct comparison *comparison,
                               const struct schemas_protobuf_oneof *oneof,
                               const struct schemas_protobuf_block *writer,
                               const struct fields *fields[2])
{
    size_t moved = 0;
    for (size_t i = 0; i < fields[0]->count; i++) {
        const struct schemas_protobuf_field *before =
            fields[0]->list[i]->oneof == oneof ? field_find(fields[1], fields[0]->list[i]->number)
                                               : NULL;
        moved += before && !before->oneof;
    }
    if (moved > 0 && oneof_find(writer, oneof->name))
        report_name(comparison, SCHEMAS_DIFF_FIELD_MOVED_TO_EXISTING_ONEOF, oneof->name);
    else if (moved > 1)
        report_name(comparison, SCHEMAS_DIFF_MULTIPLE_FIELDS_MOVED_TO_ONEOF, oneof->name);
}

/* Checks for fields removed from a writer's oneof that the reader still has. */
static void oneof_written_compare(struct comparison *comparison,
                                  const struct schemas_protobuf_oneof *oneof,
                                  const struct fields *fields[2])
{
    size_t size = comparison->path.size;
    text_add_text(&comparison->path, "/");
    text_add(&comparison->path, oneof->name);
    for (size_t i = 0; i < fields[1]->count; i++) {
        const struct schemas_protobuf_field *field = fields[1]->list[i];
        char path[32];
        snprintf(path, sizeof(path), "/%lld", (long long)field->number);
        if (field->oneof == oneof && !field_find(fields[0], field->number))
            report(comparison, SCHEMAS_DIFF_ONEOF_FIELD_REMOVED, path);
    }
    comparison->path.size = size;
}

/* --- messages --------------------------------------------------------------------------------- */

static void messages_compare(struct comparison *comparison,
                             const struct schemas_protobuf_block *reader,
                             const struct schemas_protobuf_block *writer);

static void message_compare(struct comparison *comparison,
                            const struct schemas_protobuf_block *reader,
                            const struct schemas_protobuf_block *writer)
{
    const struct fields read = fields_sort(comparison, reader);
    const struct fields written = fields_sort(comparison, writer);
    const struct fields *both[2] = {&read, &written};
    for (size_t r = 0, w = 0; r < read.count || w < written.count;) {
        const struct schemas_protobuf_field *one = r < read.count ? read.list[r] : NULL;
        const struct schemas_protobuf_field *two = w < written.count ? written.list[w] : NULL;
        if (one && two && one->number > two->number)
            one = NULL;
        else if (one && two && one->number < two->number)
            two = NULL;
        field_compare(comparison, one, two);
        r += one != NULL;
        w += two != NULL;
    }
    const struct schemas_protobuf_oneof *oneof = reader->oneofs;
    for (; oneof && schemas_diffs_step(comparison->diffs, 1000 + read.count); oneof = oneof->next)
        oneof_read_compare(comparison, oneof, writer, both);
    oneof = writer->oneofs;
    for (; oneof && schemas_diffs_step(comparison->diffs, 1000 + written.count);
         oneof = oneof->next)
        if (oneof_find(reader, oneof->name))
            oneof_written_compare(comparison, oneof, both);
    messages_compare(comparison, reader, writer);
}

static bool names_collect(struct comparison *comparison, const struct schemas_protobuf_block *block,
                          struct schemas_names *out)
{
    size_t count = 0;
    for (const struct schemas_protobuf_block *inner = block->messages; inner; inner = inner->next)
        count++;
    if (!schemas_names_init(out, comparison->diffs->arena, count)) {
        comparison->diffs->failed = true;
        return false;
    }
    for (struct schemas_protobuf_block *inner = block->messages; inner; inner = inner->next)
        schemas_names_add(out, inner->name, inner);
    schemas_names_sort(out);
    return true;
}

static void messages_compare(struct comparison *comparison,
                             const struct schemas_protobuf_block *reader,
                             const struct schemas_protobuf_block *writer)
{
    struct schemas_names read;
    struct schemas_names written;
    if (!names_collect(comparison, reader, &read) || !names_collect(comparison, writer, &written))
        return;
    for (size_t i = 0; i < written.count; i++) {
        const struct schemas_name *name = &written.list[i];
        const struct schemas_protobuf_block *found = schemas_names_find(&read, name->name);
        if (schemas_protobuf_is_entry(name->value) && (!found || schemas_protobuf_is_entry(found)))
            continue; /* an entry type is compared as part of its map field */
        if (!found) {
            report_name(comparison, SCHEMAS_DIFF_MESSAGE_REMOVED, name->name);
            continue;
        }
        size_t size = comparison->path.size;
        text_add_text(&comparison->path, "/");
        text_add(&comparison->path, name->name);
        message_compare(comparison, found, name->value);
        comparison->path.size = size;
    }
}

void schemas_protobuf_compare(const struct schemas_protobuf *reader,
                              const struct schemas_protobuf *writer, struct schemas_diffs *diffs)
{
    struct comparison comparison = {
        .diffs = diffs, .reader_package = reader->package, .writer_package = writer->package};
    text_init(&comparison.path);
    text_add_text(&comparison.path, "#");
    if (!slice_equal(reader->package, writer->package))
        report(&comparison, SCHEMAS_DIFF_PACKAGE_CHANGED, "/");
    messages_compare(&comparison, &reader->root, &writer->root);
    diffs->failed |= comparison.path.failed;
    text_deinit(&comparison.path);
}
