// Avro's schema resolution rules: whether a reader's schema can read a writer's data.
// SPDX-License-Identifier: Apache-2.0
#include "lib/base/map.h"
#include "schema/schemas/avro.h"
#include <stdio.h>

/* The cached result for a pair of records. */
enum outcome {
    OUTCOME_IN_PROGRESS = 1, /* a recursive type: assumed compatible unless refuted elsewhere */
    OUTCOME_FITS,
    OUTCOME_FAILED,
    OUTCOME_REPORTED, /* incompatible, and the reasons are already listed */
};

struct comparison {
    struct map pairs; /* outcomes, keyed by the numbers of both records */
    struct schemas_diffs *diffs;
    struct text path;
    bool is_silent; /* compute the outcome without listing reasons */
};

static bool fits(struct comparison *comparison, struct schemas_avro_type *reader,
                 struct schemas_avro_type *writer);

static bool report(struct comparison *comparison, enum schemas_diff_kind kind, const char *more)
{
    size_t size = comparison->path.size;
    if (comparison->is_silent)
        return false;
    text_add_text(&comparison->path, more);
    if (comparison->path.size == 0)
        text_add_text(&comparison->path, "/");
    schemas_diffs_add(comparison->diffs, kind, text_slice(&comparison->path));
    comparison->path.size = size;
    return false;
}

static bool step_fits(struct comparison *comparison, const char *step,
                      struct schemas_avro_type *reader, struct schemas_avro_type *writer)
{
    size_t size = comparison->path.size;
    if (!comparison->is_silent)
        text_add_text(&comparison->path, step);
    bool is_fit = fits(comparison, reader, writer);
    comparison->path.size = size;
    return is_fit;
}

static bool fits_silently(struct comparison *comparison, struct schemas_avro_type *reader,
                          struct schemas_avro_type *writer)
{
    bool is_silent = comparison->is_silent;
    comparison->is_silent = true;
    bool is_fit = fits(comparison, reader, writer);
    comparison->is_silent = is_silent;
    return is_fit;
}

static bool names_fit(struct comparison *comparison, const struct schemas_avro_type *reader,
                      const struct schemas_avro_type *writer)
{
    if (slice_equal(reader->name.simple, writer->name.simple))
        return true;
    for (size_t i = 0; i < reader->alias_count; i++)
        if (slice_equal(reader->aliases[i].full, writer->name.full))
            return true;
    return report(comparison, SCHEMAS_DIFF_NAME_MISMATCH, "/name");
}

/* --- records ---------------------------------------------------------------------------------- */

static const struct schemas_avro_field *field_of_writer(const struct schemas_avro_type *writer,
                                                        const struct schemas_avro_field *field)
{
    const struct schemas_avro_field *found = schemas_names_find(&writer->names, field->name);
    const struct json_node *aliases = found ? NULL : json_get(field->json, "aliases");
    if (!json_is(aliases, JSON_ARRAY))
        return found;
    for (const struct json_node *alias = aliases->first; alias && !found; alias = alias->next)
        found = schemas_names_find(&writer->names, alias->text);
    return found;
}

static bool fields_fit(struct comparison *comparison, const struct schemas_avro_type *reader,
                       const struct schemas_avro_type *writer)
{
    bool is_fit = true;
    for (size_t i = 0; i < reader->count; i++) {
        const struct schemas_avro_field *field = &reader->fields[i];
        const struct schemas_avro_field *written = field_of_writer(writer, field);
        char step[48];
        snprintf(step, sizeof(step), "/fields/%zu%s", i, written ? "/type" : "");
        if (written)
            is_fit &= step_fits(comparison, step, field->type, written->type);
        else if (!field->default_value)
            is_fit = report(comparison, SCHEMAS_DIFF_READER_FIELD_MISSING_DEFAULT_VALUE, step);
        if (!is_fit && comparison->is_silent)
            return false;
    }
    return is_fit;
}

static bool records_fit(struct comparison *comparison, const struct schemas_avro_type *reader,
                        const struct schemas_avro_type *writer)
{
    uint64_t pair = (uint64_t)reader->number << 32 | writer->number;
    enum outcome before = (enum outcome)(uintptr_t)map_get_u64(&comparison->pairs, pair);
    if (before && (before != OUTCOME_FAILED || comparison->is_silent))
        return before == OUTCOME_IN_PROGRESS || before == OUTCOME_FITS;
    if (!map_put_u64(&comparison->pairs, pair, (void *)(uintptr_t)OUTCOME_IN_PROGRESS, NULL))
        comparison->diffs->failed = true;
    bool is_fit = names_fit(comparison, reader, writer);
    comparison->diffs->depth++;
    if (is_fit || !comparison->is_silent)
        is_fit &= fields_fit(comparison, reader, writer);
    comparison->diffs->depth--;
    enum outcome failed = comparison->is_silent ? OUTCOME_FAILED : OUTCOME_REPORTED;
    void *outcome = (void *)(uintptr_t)(is_fit ? OUTCOME_FITS : failed);
    if (!map_put_u64(&comparison->pairs, pair, outcome, NULL))
        comparison->diffs->failed = true;
    return is_fit;
}

/* --- other types ------------------------------------------------------------------------------ */

static bool enums_fit(struct comparison *comparison, const struct schemas_avro_type *reader,
                      const struct schemas_avro_type *writer)
{
    if (!names_fit(comparison, reader, writer))
        return false;
    for (size_t i = 0; i < writer->names.count && !reader->default_value.data; i++)
        if (!schemas_names_find(&reader->names, writer->names.list[i].name))
            return report(comparison, SCHEMAS_DIFF_MISSING_ENUM_SYMBOLS, "/symbols");
    return true;
}

static bool written_union_fits(struct comparison *comparison, struct schemas_avro_type *reader,
                               const struct schemas_avro_type *writer)
{
    bool is_fit = true;
    for (size_t i = 0; i < writer->count && !schemas_diffs_over_limit(comparison->diffs); i++) {
        char step[32];
        snprintf(step, sizeof(step), "/%zu", i);
        if (reader->kind != SCHEMAS_AVRO_UNION)
            is_fit &= step_fits(comparison, step, reader, writer->branches[i]);
        else if (!fits_silently(comparison, reader, writer->branches[i]))
            is_fit = report(comparison, SCHEMAS_DIFF_MISSING_UNION_BRANCH, step);
    }
    return is_fit;
}

static bool read_union_fits(struct comparison *comparison, const struct schemas_avro_type *reader,
                            struct schemas_avro_type *writer)
{
    for (size_t i = 0; i < reader->count && !schemas_diffs_over_limit(comparison->diffs); i++)
        if (fits_silently(comparison, reader->branches[i], writer))
            return true;
    return report(comparison, SCHEMAS_DIFF_MISSING_UNION_BRANCH, "");
}

/* Returns true if the writer's type can be promoted to the reader's. */
static bool is_promoted(enum schemas_avro_kind reader, enum schemas_avro_kind writer)
{
    switch (reader) {
    case SCHEMAS_AVRO_LONG:
    case SCHEMAS_AVRO_FLOAT:
    case SCHEMAS_AVRO_DOUBLE:
        return writer >= SCHEMAS_AVRO_INT && writer < reader;
    case SCHEMAS_AVRO_BYTES:
        return writer == SCHEMAS_AVRO_STRING;
    case SCHEMAS_AVRO_STRING:
        return writer == SCHEMAS_AVRO_BYTES;
    default:
        return false;
    }
}

static bool fits(struct comparison *comparison, struct schemas_avro_type *reader,
                 struct schemas_avro_type *writer)
{
    if (!schemas_diffs_step(comparison->diffs, 1))
        return false;
    if (writer->kind == SCHEMAS_AVRO_UNION)
        return written_union_fits(comparison, reader, writer);
    if (reader->kind == SCHEMAS_AVRO_UNION)
        return read_union_fits(comparison, reader, writer);
    if (reader->kind != writer->kind)
        return is_promoted(reader->kind, writer->kind) ||
               report(comparison, SCHEMAS_DIFF_TYPE_MISMATCH, "");
    switch (reader->kind) {
    case SCHEMAS_AVRO_RECORD:
        return records_fit(comparison, reader, writer);
    case SCHEMAS_AVRO_ENUM:
        return enums_fit(comparison, reader, writer);
    case SCHEMAS_AVRO_FIXED:
        if (!names_fit(comparison, reader, writer))
            return false;
        return reader->size == writer->size ||
               report(comparison, SCHEMAS_DIFF_FIXED_SIZE_MISMATCH, "/size");
    case SCHEMAS_AVRO_ARRAY:
        return step_fits(comparison, "/items", reader->branches[0], writer->branches[0]);
    case SCHEMAS_AVRO_MAP:
        return step_fits(comparison, "/values", reader->branches[0], writer->branches[0]);
    default:
        return true;
    }
}

void schemas_avro_compare(const struct schemas_avro *reader, const struct schemas_avro *writer,
                          struct schemas_diffs *diffs)
{
    struct comparison comparison = {.diffs = diffs};
    text_init(&comparison.path);
    map_init(&comparison.pairs, 0);
    (void)fits(&comparison, reader->root, writer->root);
    diffs->failed |= comparison.path.failed;
    map_deinit(&comparison.pairs);
    text_deinit(&comparison.path);
}
