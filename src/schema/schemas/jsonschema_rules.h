// Declarations shared by the compatibility rules for JSON schemas.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/map.h"
#include "schema/schemas/jsonschema.h"

struct schemas_jsonschema_rules {
    struct map pairs; /* cached outcomes, keyed by both node numbers */
    struct schemas_diffs *diffs;
    struct text path;
    bool is_silent; /* compute the outcome without listing reasons */
    bool allows_properties;
};

/* These functions return true if the reader accepts everything that the writer allows. */
bool schemas_jsonschema_rules_fit(struct schemas_jsonschema_rules *rules,
                                  const struct schemas_jsonschema_node *writer,
                                  const struct schemas_jsonschema_node *reader);
/* The same, with `step` appended to the path of any incompatibility. */
bool schemas_jsonschema_rules_fit_at(struct schemas_jsonschema_rules *rules, const char *step,
                                     const struct schemas_jsonschema_node *writer,
                                     const struct schemas_jsonschema_node *reader);
/* Records an incompatibility and returns false. */
bool schemas_jsonschema_rules_report(struct schemas_jsonschema_rules *rules,
                                     enum schemas_diff_kind kind, const char *more);
/* Returns the schema that applies to an undeclared property, or NULL if any value is allowed. */
const struct schemas_jsonschema_node *
schemas_jsonschema_rules_cover(struct schemas_jsonschema_rules *rules,
                               const struct schemas_jsonschema_node *object, struct slice name);

/* --- jsonschema_rules_kinds.c: two nodes of the same kind --- */
bool schemas_jsonschema_rules_strings_fit(struct schemas_jsonschema_rules *rules,
                                          const struct schemas_jsonschema_node *writer,
                                          const struct schemas_jsonschema_node *reader);
bool schemas_jsonschema_rules_numbers_fit(struct schemas_jsonschema_rules *rules,
                                          const struct schemas_jsonschema_node *writer,
                                          const struct schemas_jsonschema_node *reader);
bool schemas_jsonschema_rules_objects_fit(struct schemas_jsonschema_rules *rules,
                                          const struct schemas_jsonschema_node *writer,
                                          const struct schemas_jsonschema_node *reader);
bool schemas_jsonschema_rules_arrays_fit(struct schemas_jsonschema_rules *rules,
                                         const struct schemas_jsonschema_node *writer,
                                         const struct schemas_jsonschema_node *reader);
