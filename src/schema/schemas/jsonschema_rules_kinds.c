// Compares the keywords of strings, numbers, objects and arrays.
// SPDX-License-Identifier: Apache-2.0
#include <math.h>
#include <stdio.h>

#include "schema/schemas/jsonschema_rules.h"

#define NODE  struct schemas_jsonschema_node
#define RULES struct schemas_jsonschema_rules

/* --- limits ----------------------------------------------------------------------------------- */

struct limit {
    const char *name;
    bool is_maximum;
    enum schemas_diff_kind added;
    enum schemas_diff_kind tightened;
};

/* Returns NAN if there is no limit. In old drafts, exclusiveMaximum is a flag on maximum. */
static double limit_of(const struct json_node *json, const char *name)
{
    if (strcmp(name, "maximum") == 0 || strcmp(name, "minimum") == 0) {
        const char *flag = strcmp(name, "maximum") == 0 ? "exclusiveMaximum" : "exclusiveMinimum";
        if (json_is(json_get(json, flag), JSON_TRUE))
            return NAN;
    }
    const struct json_node *value = json_get(json, name);
    if (json_is(value, JSON_TRUE))
        value = json_get(json, strcmp(name, "exclusiveMaximum") == 0 ? "maximum" : "minimum");
    return json_to_double(value);
}

static bool limits_fit(RULES *rules, const struct limit *limits, size_t count, const NODE *writer,
                       const NODE *reader)
{
    bool is_fit = true;
    for (size_t i = 0; i < count; i++) {
        double written = limit_of(writer->json, limits[i].name);
        double read = limit_of(reader->json, limits[i].name);
        char step[32];
        snprintf(step, sizeof(step), "/%s", limits[i].name);
        if (isnan(read))
            continue;
        if (isnan(written))
            is_fit = schemas_jsonschema_rules_report(rules, limits[i].added, step);
        else if (limits[i].is_maximum ? read < written : read > written)
            is_fit = schemas_jsonschema_rules_report(rules, limits[i].tightened, step);
    }
    return is_fit;
}

#define MAXIMUM(name, NAME)                                                                        \
    {                                                                                              \
        name, true, SCHEMAS_DIFF_##NAME##_ADDED, SCHEMAS_DIFF_##NAME##_DECREASED                   \
    }
#define MINIMUM(name, NAME)                                                                        \
    {                                                                                              \
        name, false, SCHEMAS_DIFF_##NAME##_ADDED, SCHEMAS_DIFF_##NAME##_INCREASED                  \
    }

/* --- scalars ---------------------------------------------------------------------------------- */

bool schemas_jsonschema_rules_strings_fit(RULES *rules, const NODE *writer, const NODE *reader)
{
    static const struct limit limits[] = {MAXIMUM("maxLength", MAX_LENGTH),
                                          MINIMUM("minLength", MIN_LENGTH)};
    struct slice written = json_get_string(writer->json, "pattern");
    struct slice read = json_get_string(reader->json, "pattern");
    bool is_fit = limits_fit(rules, limits, COUNT_OF(limits), writer, reader);
    if (read.data && !written.data)
        return schemas_jsonschema_rules_report(rules, SCHEMAS_DIFF_PATTERN_ADDED, "/pattern");
    if (read.data && !slice_equal(read, written))
        return schemas_jsonschema_rules_report(rules, SCHEMAS_DIFF_PATTERN_CHANGED, "/pattern");
    return is_fit;
}

static bool multiples_fit(RULES *rules, const NODE *writer, const NODE *reader)
{
    double written = json_to_double(json_get(writer->json, "multipleOf"));
    double read = json_to_double(json_get(reader->json, "multipleOf"));
    if (isnan(read) || read == written || (read != 0 && fmod(written, read) == 0))
        return true;
    enum schemas_diff_kind kind = SCHEMAS_DIFF_MULTIPLE_OF_CHANGED;
    if (isnan(written))
        kind = SCHEMAS_DIFF_MULTIPLE_OF_ADDED;
    else if (written != 0 && fmod(read, written) == 0)
        kind = SCHEMAS_DIFF_MULTIPLE_OF_EXPANDED;
    return schemas_jsonschema_rules_report(rules, kind, "/multipleOf");
}

bool schemas_jsonschema_rules_numbers_fit(RULES *rules, const NODE *writer, const NODE *reader)
{
    static const struct limit limits[] = {
        MAXIMUM("maximum", MAXIMUM),
        MINIMUM("minimum", MINIMUM),
        MAXIMUM("exclusiveMaximum", EXCLUSIVE_MAXIMUM),
        MINIMUM("exclusiveMinimum", EXCLUSIVE_MINIMUM),
    };
    bool is_fit = limits_fit(rules, limits, COUNT_OF(limits), writer, reader);
    is_fit &= multiples_fit(rules, writer, reader);
    if (reader->is_integer && !writer->is_integer)
        is_fit = schemas_jsonschema_rules_report(rules, SCHEMAS_DIFF_TYPE_NARROWED, "");
    return is_fit;
}

/* --- additional properties and items ---------------------------------------------------------- */

static bool is_closed(const NODE *node)
{
    return node && node->kind == SCHEMAS_JSONSCHEMA_NOTHING;
}

static bool is_open(const NODE *node)
{
    return !node || node->kind == SCHEMAS_JSONSCHEMA_EVERYTHING;
}

struct others {
    const char *step;
    enum schemas_diff_kind removed;
    enum schemas_diff_kind narrowed;
};

static bool others_fit(RULES *rules, const struct others *names, const NODE *writer,
                       const NODE *reader)
{
    if (is_open(reader) || is_closed(writer))
        return true;
    if (is_closed(reader))
        return schemas_jsonschema_rules_report(rules, names->removed, names->step);
    if (!writer)
        return schemas_jsonschema_rules_report(rules, names->narrowed, names->step);
    return schemas_jsonschema_rules_fit_at(rules, names->step, writer, reader);
}

/* Returns is_fit. If it is false, also records `kind`, after the incompatibilities that the
 * comparison itself recorded. */
static bool covered(RULES *rules, bool is_fit, enum schemas_diff_kind kind, const char *step)
{
    return is_fit || schemas_jsonschema_rules_report(rules, kind, step);
}

/* --- objects ---------------------------------------------------------------------------------- */

static bool has_default(const NODE *node)
{
    return json_get(node->json, "default") != NULL;
}

static bool is_required(const NODE *object, struct slice name)
{
    return schemas_names_find(&object->required, name) != NULL;
}

static bool removal_fits(RULES *rules, const char *step, const struct schemas_name *property,
                         const NODE *reader)
{
    const NODE *written = property->value;
    const NODE *cover = schemas_jsonschema_rules_cover(rules, reader, property->name);
    if (rules->allows_properties || !cover || is_closed(written))
        return true;
    if (is_closed(cover))
        return schemas_jsonschema_rules_report(
            rules, SCHEMAS_DIFF_PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL, step);
    return covered(rules, schemas_jsonschema_rules_fit_at(rules, step, written, cover),
                   SCHEMAS_DIFF_PROPERTY_REMOVED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL, step);
}

static bool addition_fits(RULES *rules, const char *step, const struct schemas_name *property,
                          const NODE *writer, const NODE *reader)
{
    const NODE *read = property->value;
    const NODE *cover = schemas_jsonschema_rules_cover(rules, writer, property->name);
    if (is_required(reader, property->name) && !has_default(read))
        return schemas_jsonschema_rules_report(
            rules,
            cover ? SCHEMAS_DIFF_REQUIRED_PROPERTY_ADDED_TO_UNOPEN_CONTENT_MODEL
                  : SCHEMAS_DIFF_REQUIRED_PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL,
            step);
    if (rules->allows_properties || is_closed(cover) || is_open(read))
        return true;
    if (!cover)
        return schemas_jsonschema_rules_report(
            rules, SCHEMAS_DIFF_OPTIONAL_PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL, step);
    return covered(rules, schemas_jsonschema_rules_fit_at(rules, step, cover, read),
                   SCHEMAS_DIFF_PROPERTY_ADDED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL, step);
}

/* Both lists are sorted. */
static bool properties_fit(RULES *rules, const NODE *writer, const NODE *reader)
{
    const struct schemas_names *written = &writer->properties;
    const struct schemas_names *read = &reader->properties;
    bool is_fit = true;
    for (size_t w = 0, r = 0; w < written->count || r < read->count;) {
        int order = 0;
        if (w >= written->count || r >= read->count)
            order = w >= written->count ? 1 : -1;
        else
            order = slice_compare(written->list[w].name, read->list[r].name);
        const struct schemas_name *name = order > 0 ? &read->list[r] : &written->list[w];
        struct text step;
        text_init(&step);
        text_add_text(&step, "/properties/");
        text_add(&step, name->name);
        if (step.failed)
            rules->diffs->failed = true;
        else if (order < 0)
            is_fit &= removal_fits(rules, step.data, name, reader);
        else if (order > 0)
            is_fit &= addition_fits(rules, step.data, name, writer, reader);
        else
            is_fit &=
                schemas_jsonschema_rules_fit_at(rules, step.data, name->value, read->list[r].value);
        text_deinit(&step);
        w += order <= 0;
        r += order >= 0;
    }
    return is_fit;
}

/* Checks the properties that have become required, except for newly added ones. */
static bool required_fit(RULES *rules, const NODE *writer, const NODE *reader)
{
    bool is_fit = true;
    for (size_t i = 0; i < reader->required.count; i++) {
        struct slice name = reader->required.list[i].name;
        const NODE *read = schemas_names_find(&reader->properties, name);
        bool is_new = read && !schemas_names_find(&writer->properties, name);
        if (is_required(writer, name) || is_new || (read && has_default(read)))
            continue;
        struct text step;
        text_init(&step);
        text_add_text(&step, "/required/");
        text_add(&step, name);
        is_fit = schemas_jsonschema_rules_report(rules, SCHEMAS_DIFF_REQUIRED_ATTRIBUTE_ADDED,
                                                 step.failed ? "/required" : step.data);
        text_deinit(&step);
    }
    return is_fit;
}

static bool has_text(const struct json_node *list, struct slice text)
{
    for (const struct json_node *one = list->first; one; one = one->next)
        if (slice_equal(one->text, text))
            return true;
    return false;
}

static enum schemas_diff_kind dependency_diff(const struct json_node *written,
                                              const struct json_node *read)
{
    bool is_list = read->kind == JSON_ARRAY;
    if (!written)
        return is_list ? SCHEMAS_DIFF_DEPENDENCY_ARRAY_ADDED : SCHEMAS_DIFF_DEPENDENCY_SCHEMA_ADDED;
    if (!is_list || written->kind != JSON_ARRAY)
        return json_equal(written, read) ? SCHEMAS_DIFF_COUNT : SCHEMAS_DIFF_TYPE_CHANGED;
    for (const struct json_node *name = read->first; name; name = name->next)
        if (!has_text(written, name->text))
            return SCHEMAS_DIFF_DEPENDENCY_ARRAY_EXTENDED;
    return SCHEMAS_DIFF_COUNT;
}

static bool dependencies_fit(RULES *rules, const char *keyword, const NODE *writer,
                             const NODE *reader)
{
    const struct json_node *written = json_get(writer->json, keyword);
    const struct json_node *read = json_get(reader->json, keyword);
    bool is_fit = true;
    if (!json_is(read, JSON_OBJECT))
        return true;
    for (const struct json_node *one = read->first; one; one = one->next) {
        const struct json_node *other = written ? written->first : NULL;
        while (other && !slice_equal(other->key, one->key))
            other = other->next;
        if (!schemas_diffs_step(rules->diffs, 1 + one->count + (written ? written->count : 0)))
            return false;
        enum schemas_diff_kind kind = dependency_diff(other, one);
        struct text step;
        text_init(&step);
        text_add_format(&step, "/%s/", keyword);
        text_add(&step, one->key);
        if (kind != SCHEMAS_DIFF_COUNT)
            is_fit = schemas_jsonschema_rules_report(rules, kind, step.failed ? "" : step.data);
        text_deinit(&step);
    }
    return is_fit;
}

bool schemas_jsonschema_rules_objects_fit(RULES *rules, const NODE *writer, const NODE *reader)
{
    static const struct limit limits[] = {MAXIMUM("maxProperties", MAX_PROPERTIES),
                                          MINIMUM("minProperties", MIN_PROPERTIES)};
    static const struct others names = {"/additionalProperties",
                                        SCHEMAS_DIFF_ADDITIONAL_PROPERTIES_REMOVED,
                                        SCHEMAS_DIFF_ADDITIONAL_PROPERTIES_NARROWED};
    bool is_fit = properties_fit(rules, writer, reader);
    is_fit &= dependencies_fit(rules, "dependencies", writer, reader);
    is_fit &= dependencies_fit(rules, "dependentRequired", writer, reader);
    is_fit &= dependencies_fit(rules, "dependentSchemas", writer, reader);
    is_fit &= others_fit(rules, &names, writer->other, reader->other);
    is_fit &= required_fit(rules, writer, reader);
    return is_fit & limits_fit(rules, limits, COUNT_OF(limits), writer, reader);
}

/* --- arrays ----------------------------------------------------------------------------------- */

/* Checks a position that only one of the two tuples defines. */
static bool place_fits(RULES *rules, const char *step, const NODE *writer, const NODE *reader,
                       size_t place)
{
    if (place >= reader->count) {
        if (is_open(reader->other))
            return true;
        if (is_closed(reader->other))
            return schemas_jsonschema_rules_report(
                rules, SCHEMAS_DIFF_ITEM_REMOVED_FROM_CLOSED_CONTENT_MODEL, step);
        return covered(
            rules,
            schemas_jsonschema_rules_fit_at(rules, step, writer->parts[place], reader->other),
            SCHEMAS_DIFF_ITEM_REMOVED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL, step);
    }
    if (is_closed(writer->other) || is_open(reader->parts[place]))
        return true;
    if (is_open(writer->other))
        return schemas_jsonschema_rules_report(rules, SCHEMAS_DIFF_ITEM_ADDED_TO_OPEN_CONTENT_MODEL,
                                               step);
    return covered(
        rules, schemas_jsonschema_rules_fit_at(rules, step, writer->other, reader->parts[place]),
        SCHEMAS_DIFF_ITEM_ADDED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL, step);
}

bool schemas_jsonschema_rules_arrays_fit(RULES *rules, const NODE *writer, const NODE *reader)
{
    static const struct limit limits[] = {MAXIMUM("maxItems", MAX_ITEMS),
                                          MINIMUM("minItems", MIN_ITEMS)};
    static const struct others items = {"/items", SCHEMAS_DIFF_ADDITIONAL_ITEMS_REMOVED,
                                        SCHEMAS_DIFF_ADDITIONAL_ITEMS_NARROWED};
    static const struct others additional = {"/additionalItems",
                                             SCHEMAS_DIFF_ADDITIONAL_ITEMS_REMOVED,
                                             SCHEMAS_DIFF_ADDITIONAL_ITEMS_NARROWED};
    bool is_fit = limits_fit(rules, limits, COUNT_OF(limits), writer, reader);
    bool is_tuple = writer->is_tuple || reader->is_tuple;
    if (json_is(json_get(reader->json, "uniqueItems"), JSON_TRUE) &&
        !json_is(json_get(writer->json, "uniqueItems"), JSON_TRUE))
        is_fit =
            schemas_jsonschema_rules_report(rules, SCHEMAS_DIFF_UNIQUE_ITEMS_ADDED, "/uniqueItems");
    for (size_t i = 0; i < writer->count || i < reader->count; i++) {
        char step[32];
        snprintf(step, sizeof(step), "/items/%zu", i);
        if (i < writer->count && i < reader->count)
            is_fit &=
                schemas_jsonschema_rules_fit_at(rules, step, writer->parts[i], reader->parts[i]);
        else
            is_fit &= place_fits(rules, step, writer, reader, i);
    }
    return is_fit &
           others_fit(rules, is_tuple ? &additional : &items, writer->other, reader->other);
}
