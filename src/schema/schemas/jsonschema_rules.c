// Compares JSON schemas: the reader must accept everything that the writer allows.
// SPDX-License-Identifier: Apache-2.0
#include <math.h>

#include "lib/base/map.h"
#include "lib/base/regex.h"
#include "schema/schemas/jsonschema.h"
#include "schema/schemas/jsonschema_rules.h"

#define NODE           struct schemas_jsonschema_node
#define REFERENCES_MAX 100
#define PATTERN_STEPS  1000

enum outcome {
    OUTCOME_IN_PROGRESS = 1,
    OUTCOME_FITS,
    OUTCOME_FAILED,
    OUTCOME_REPORTED,
};

bool schemas_jsonschema_rules_report(struct schemas_jsonschema_rules *rules,
                                     enum schemas_diff_kind kind, const char *more)
{
    size_t size = rules->path.size;
    if (rules->is_silent)
        return false;
    text_add_text(&rules->path, more);
    if (rules->path.size == 1)
        text_add_text(&rules->path, "/");
    schemas_diffs_add(rules->diffs, kind, text_slice(&rules->path));
    rules->path.size = size;
    return false;
}

bool schemas_jsonschema_rules_fit_at(struct schemas_jsonschema_rules *rules, const char *step,
                                     const NODE *writer, const NODE *reader)
{
    size_t size = rules->path.size;
    if (!rules->is_silent)
        text_add_text(&rules->path, step);
    bool is_fit = schemas_jsonschema_rules_fit(rules, writer, reader);
    rules->path.size = size;
    return is_fit;
}

static bool fits_silently(struct schemas_jsonschema_rules *rules, const NODE *writer,
                          const NODE *reader)
{
    bool is_silent = rules->is_silent;
    rules->is_silent = true;
    bool is_fit = schemas_jsonschema_rules_fit(rules, writer, reader);
    rules->is_silent = is_silent;
    return is_fit;
}

/* --- combined schemas ------------------------------------------------------------------------- */

/* A maximum bipartite matching of compatible writer and reader parts, by augmenting paths. */
struct matching {
    struct schemas_jsonschema_rules *rules;
    const NODE *writer;
    const NODE *reader;
    size_t *writer_of; /* matched writer part + 1, by reader part; 0: unmatched */
    bool *is_seen;     /* reader parts visited in this round */
};

static bool augment(struct matching *matching, size_t part);

/* Tries to free a reader part by matching its current writer part with another reader part. */
static bool give_way(struct matching *matching, size_t place)
{
    struct schemas_diffs *diffs = matching->rules->diffs;
    if (matching->writer_of[place] == 0)
        return true;
    diffs->depth++;
    bool is_free =
        schemas_diffs_step(diffs, 1) && augment(matching, matching->writer_of[place] - 1);
    diffs->depth--;
    return is_free;
}

static bool augment(struct matching *matching, size_t part)
{
    const struct schemas_diffs *diffs = matching->rules->diffs;
    for (size_t i = 0; i < matching->reader->count && !schemas_diffs_over_limit(diffs); i++) {
        if (matching->is_seen[i] || !fits_silently(matching->rules, matching->writer->parts[part],
                                                   matching->reader->parts[i]))
            continue;
        matching->is_seen[i] = true;
        if (give_way(matching, i)) {
            matching->writer_of[i] = part + 1;
            return true;
        }
    }
    return false;
}

/* Returns the number of matched parts. */
static size_t parts_match(struct schemas_jsonschema_rules *rules, const NODE *writer,
                          const NODE *reader)
{
    struct arena *arena = rules->diffs->arena;
    struct matching matching = {
        .rules = rules,
        .writer = writer,
        .reader = reader,
        .writer_of = arena_alloc_array(arena, reader->count, sizeof(size_t)),
        .is_seen = arena_alloc_array(arena, reader->count, sizeof(bool)),
    };
    size_t count = 0;
    if (!matching.writer_of || !matching.is_seen) {
        rules->diffs->failed = true;
        return 0;
    }
    for (size_t i = 0; i < writer->count && !schemas_diffs_over_limit(rules->diffs); i++) {
        memset(matching.is_seen, 0, reader->count * sizeof(bool));
        count += augment(&matching, i);
    }
    return count;
}

static bool combinations_fit(struct schemas_jsonschema_rules *rules, const NODE *writer,
                             const NODE *reader)
{
    bool is_product = reader->kind == SCHEMAS_JSONSCHEMA_ALL;
    size_t count = writer->count < reader->count ? writer->count : reader->count;
    bool is_fit = true;
    if (writer->kind != reader->kind && writer->kind != SCHEMAS_JSONSCHEMA_ALL &&
        reader->kind != SCHEMAS_JSONSCHEMA_ANY)
        return schemas_jsonschema_rules_report(rules, SCHEMAS_DIFF_COMBINED_TYPE_CHANGED, "");
    if (is_product && reader->count > writer->count)
        is_fit = schemas_jsonschema_rules_report(rules, SCHEMAS_DIFF_PRODUCT_TYPE_EXTENDED, "");
    if (writer->kind != SCHEMAS_JSONSCHEMA_ALL && reader->count < writer->count)
        is_fit = schemas_jsonschema_rules_report(rules, SCHEMAS_DIFF_SUM_TYPE_NARROWED, "");
    if (parts_match(rules, writer, reader) < count)
        is_fit = schemas_jsonschema_rules_report(rules,
                                                 SCHEMAS_DIFF_COMBINED_TYPE_SUBSCHEMAS_CHANGED, "");
    return is_fit;
}

/* Compares two nodes of which exactly one is a combination. For a writer's anyOf or oneOf, and for
 * a reader's allOf, every part must be compatible; otherwise one compatible part is enough. */
static bool parts_fit(struct schemas_jsonschema_rules *rules, const NODE *writer,
                      const NODE *reader)
{
    bool is_written = writer->kind >= SCHEMAS_JSONSCHEMA_ALL;
    const NODE *combined = is_written ? writer : reader;
    bool needs_all = (combined->kind == SCHEMAS_JSONSCHEMA_ALL) != is_written;
    if (combined->count == 1)
        return schemas_jsonschema_rules_fit(rules, is_written ? combined->parts[0] : writer,
                                            is_written ? reader : combined->parts[0]);
    for (size_t i = 0; i < combined->count; i++) {
        const NODE *part = combined->parts[i];
        if (fits_silently(rules, is_written ? part : writer, is_written ? reader : part) !=
            needs_all)
            return !needs_all ||
                   schemas_jsonschema_rules_report(rules, SCHEMAS_DIFF_TYPE_CHANGED, "");
    }
    return needs_all || schemas_jsonschema_rules_report(rules, SCHEMAS_DIFF_TYPE_CHANGED, "");
}

/* --- values ----------------------------------------------------------------------------------- */

static bool has_value(const struct json_node *list, const struct json_node *value)
{
    for (const struct json_node *one = list->first; one; one = one->next)
        if (json_equal(one, value))
            return true;
    return false;
}

static bool values_fit(struct schemas_jsonschema_rules *rules, const NODE *writer,
                       const NODE *reader)
{
    const struct json_node *written = json_get(writer->json, "enum");
    const struct json_node *read = json_get(reader->json, "enum");
    for (const struct json_node *value = written->first; value; value = value->next)
        if (!schemas_diffs_step(rules->diffs, read->count) || !has_value(read, value))
            return schemas_jsonschema_rules_report(rules, SCHEMAS_DIFF_ENUM_ARRAY_CHANGED, "/enum");
    return true;
}

/* --- nodes ------------------------------------------------------------------------------------ */

static const NODE *resolve(const NODE *node)
{
    for (size_t i = 0; i < REFERENCES_MAX && node->kind == SCHEMAS_JSONSCHEMA_REFERENCE; i++)
        node = node->parts[0];
    return node;
}

static bool kinds_fit(struct schemas_jsonschema_rules *rules, const NODE *writer,
                      const NODE *reader)
{
    switch (reader->kind) {
    case SCHEMAS_JSONSCHEMA_STRING:
        return schemas_jsonschema_rules_strings_fit(rules, writer, reader);
    case SCHEMAS_JSONSCHEMA_NUMBER:
        return schemas_jsonschema_rules_numbers_fit(rules, writer, reader);
    case SCHEMAS_JSONSCHEMA_OBJECT:
        return schemas_jsonschema_rules_objects_fit(rules, writer, reader);
    case SCHEMAS_JSONSCHEMA_ARRAY:
        return schemas_jsonschema_rules_arrays_fit(rules, writer, reader);
    case SCHEMAS_JSONSCHEMA_ENUM:
        return values_fit(rules, writer, reader);
    case SCHEMAS_JSONSCHEMA_CONST:
        return json_equal(json_get(writer->json, "const"), json_get(reader->json, "const")) ||
               schemas_jsonschema_rules_report(rules, SCHEMAS_DIFF_ENUM_ARRAY_CHANGED, "/const");
    case SCHEMAS_JSONSCHEMA_NOT: /* the reader may exclude only values that the writer excludes */
        return fits_silently(rules, reader->parts[0], writer->parts[0]) ||
               schemas_jsonschema_rules_report(rules, SCHEMAS_DIFF_NOT_TYPE_EXTENDED, "/not");
    default:
        return true;
    }
}

static bool pair_fits(struct schemas_jsonschema_rules *rules, const NODE *writer,
                      const NODE *reader)
{
    bool is_written = writer->kind >= SCHEMAS_JSONSCHEMA_ALL;
    bool is_read = reader->kind >= SCHEMAS_JSONSCHEMA_ALL;
    if (is_written && is_read)
        return combinations_fit(rules, writer, reader);
    if (writer->kind == SCHEMAS_JSONSCHEMA_NOTHING || reader->kind == SCHEMAS_JSONSCHEMA_EVERYTHING)
        return true;
    if (is_written || is_read)
        return parts_fit(rules, writer, reader);
    if (writer->kind != reader->kind)
        return schemas_jsonschema_rules_report(rules, SCHEMAS_DIFF_TYPE_CHANGED, "");
    return kinds_fit(rules, writer, reader);
}

bool schemas_jsonschema_rules_fit(struct schemas_jsonschema_rules *rules, const NODE *writer,
                                  const NODE *reader)
{
    writer = resolve(writer);
    reader = resolve(reader);
    uint64_t pair = (uint64_t)writer->number << 32 | reader->number;
    enum outcome before = (enum outcome)(uintptr_t)map_get_u64(&rules->pairs, pair);
    if (before && (before != OUTCOME_FAILED || rules->is_silent))
        return before == OUTCOME_IN_PROGRESS || before == OUTCOME_FITS;
    if (!schemas_diffs_step(rules->diffs, 20 + writer->json->count + reader->json->count))
        return false;
    if (!map_put_u64(&rules->pairs, pair, (void *)(uintptr_t)OUTCOME_IN_PROGRESS, NULL))
        rules->diffs->failed = true;
    rules->diffs->depth++;
    bool is_fit = pair_fits(rules, writer, reader);
    rules->diffs->depth--;
    enum outcome failed = rules->is_silent ? OUTCOME_FAILED : OUTCOME_REPORTED;
    void *outcome = (void *)(uintptr_t)(is_fit ? OUTCOME_FITS : failed);
    if (!map_put_u64(&rules->pairs, pair, outcome, NULL))
        rules->diffs->failed = true;
    return is_fit;
}

const NODE *schemas_jsonschema_rules_cover(struct schemas_jsonschema_rules *rules,
                                           const NODE *object, struct slice name)
{
    for (size_t i = 0; i < object->patterns.count; i++) {
        struct regex *regex;
        struct text text;
        text_init(&text);
        text_add_text(&text, "(?s:.*)(?:");
        text_add(&text, object->patterns.list[i].name);
        text_add_text(&text, ")(?s:.*)");
        bool is_match = schemas_diffs_step(rules->diffs, PATTERN_STEPS) && !text.failed &&
                        regex_new(text_slice(&text), &regex, NULL) == ERR_OK;
        if (is_match) {
            is_match = regex_matches(regex, name);
            regex_delete(regex);
        }
        text_deinit(&text);
        if (is_match)
            return object->patterns.list[i].value;
    }
    return object->other && resolve(object->other)->kind != SCHEMAS_JSONSCHEMA_EVERYTHING
               ? resolve(object->other)
               : NULL;
}

void schemas_jsonschema_compare(const struct schemas_jsonschema *reader,
                                const struct schemas_jsonschema *writer, bool allows_properties,
                                struct schemas_diffs *diffs)
{
    struct schemas_jsonschema_rules rules = {.diffs = diffs,
                                             .allows_properties = allows_properties};
    if (!json_sort(reader->json, diffs->arena) || !json_sort(writer->json, diffs->arena))
        diffs->failed = true;
    text_init(&rules.path);
    text_add_text(&rules.path, "#");
    map_init(&rules.pairs, 0);
    (void)schemas_jsonschema_rules_fit(&rules, writer->root, reader->root);
    diffs->failed |= rules.path.failed;
    map_deinit(&rules.pairs);
    text_deinit(&rules.path);
}
