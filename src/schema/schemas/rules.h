// Compatibility levels: which versions a new schema is checked against, and in which direction.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "schema/schemas/diffs.h"
#include "schema/schemas/parsed.h"

enum schemas_level {
    SCHEMAS_LEVEL_NONE,
    SCHEMAS_LEVEL_BACKWARD, /* the new schema can read data of the latest version */
    SCHEMAS_LEVEL_BACKWARD_TRANSITIVE,
    SCHEMAS_LEVEL_FORWARD, /* the latest version can read data of the new schema */
    SCHEMAS_LEVEL_FORWARD_TRANSITIVE,
    SCHEMAS_LEVEL_FULL,
    SCHEMAS_LEVEL_FULL_TRANSITIVE,
};

const char *schemas_rules_level_name(enum schemas_level level);
/* Parses a level name, ignoring case. */
NODISCARD bool schemas_rules_level_read(struct slice name, enum schemas_level *out);
bool schemas_rules_is_transitive(enum schemas_level level);

struct schemas_check {
    enum schemas_level level;
    bool allows_properties; /* compatibilityPolicy LENIENT */
    enum schemas_type type;
    const struct schemas_parsed *parsed;
    uint64_t seed;
};
/* Checks the new schema against one version, which is parsed into diffs->arena. */
void schemas_rules_check(const struct schemas_check *check, const struct schemas_source *old,
                         struct schemas_diffs *diffs);
