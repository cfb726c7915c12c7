// Compares a new schema with an older version, as the level requires.
// SPDX-License-Identifier: Apache-2.0
#include "schema/schemas/rules.h"

#include <strings.h>

static const char *const LEVELS[] = {
    [SCHEMAS_LEVEL_NONE] = "NONE",
    [SCHEMAS_LEVEL_BACKWARD] = "BACKWARD",
    [SCHEMAS_LEVEL_BACKWARD_TRANSITIVE] = "BACKWARD_TRANSITIVE",
    [SCHEMAS_LEVEL_FORWARD] = "FORWARD",
    [SCHEMAS_LEVEL_FORWARD_TRANSITIVE] = "FORWARD_TRANSITIVE",
    [SCHEMAS_LEVEL_FULL] = "FULL",
    [SCHEMAS_LEVEL_FULL_TRANSITIVE] = "FULL_TRANSITIVE",
};

const char *schemas_rules_level_name(enum schemas_level level)
{
    return LEVELS[level];
}

bool schemas_rules_level_read(struct slice name, enum schemas_level *out)
{
    for (size_t i = 0; i < COUNT_OF(LEVELS); i++)
        if (name.size == strlen(LEVELS[i]) &&
            strncasecmp((const char *)name.data, LEVELS[i], name.size) == 0) {
            *out = (enum schemas_level)i;
            return true;
        }
    return false;
}

bool schemas_rules_is_transitive(enum schemas_level level)
{
    return level == SCHEMAS_LEVEL_BACKWARD_TRANSITIVE ||
           level == SCHEMAS_LEVEL_FORWARD_TRANSITIVE || level == SCHEMAS_LEVEL_FULL_TRANSITIVE;
}

void schemas_rules_check(const struct schemas_check *check, const struct schemas_source *old,
                         struct schemas_diffs *diffs)
{
    bool is_full =
        check->level == SCHEMAS_LEVEL_FULL || check->level == SCHEMAS_LEVEL_FULL_TRANSITIVE;
    bool is_forward = is_full || check->level == SCHEMAS_LEVEL_FORWARD ||
                      check->level == SCHEMAS_LEVEL_FORWARD_TRANSITIVE;
    bool is_backward = is_full || !is_forward;
    struct schemas_parsed *parsed;
    if (check->level == SCHEMAS_LEVEL_NONE)
        return;
    if (old->type != check->type) {
        schemas_diffs_add(diffs, SCHEMAS_DIFF_SCHEMA_TYPE_CHANGED, SLICE_LITERAL("/"));
        return;
    }
    enum err err = schemas_parsed_create(old, true, diffs->arena, &parsed, NULL);
    if (err == ERR_INVALID)
        schemas_diffs_add(diffs, SCHEMAS_DIFF_SCHEMA_UNREADABLE, SLICE_LITERAL("/"));
    diffs->failed |= err && err != ERR_INVALID;
    if (err)
        return;
    if (is_forward)
        schemas_parsed_compare(parsed, check->parsed, check->allows_properties, diffs);
    if (is_backward)
        schemas_parsed_compare(check->parsed, parsed, check->allows_properties, diffs);
}
