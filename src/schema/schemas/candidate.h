// A schema submitted in a request: parsed, canonicalized, and with its references resolved.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "schema/schemas/call.h"

/* Limits on the direct and transitive references of one schema. */
#define SCHEMAS_IMPORTS_MAX       1000
#define SCHEMAS_IMPORTS_DEPTH_MAX 50

struct schemas_candidate {
    const struct json_node *body;
    struct slice subject;
    bool is_normalized;
    struct schemas_source source;
    struct schemas_parsed *parsed;
    struct schemas_content content; /* in canonical form */
    uint8_t equal[SCHEMAS_DIGEST_SIZE];
    uint8_t normalized[SCHEMAS_DIGEST_SIZE];
};

/* Parses the request body. Returns false after failing the call. */
NODISCARD bool schemas_candidate_read(struct schemas_call *call, struct slice subject,
                                      struct schemas_candidate *out);
/* Returns the subject's version that has this schema, or NULL. */
const struct schemas_version *schemas_candidate_find(struct schemas_call *call,
                                                     const struct schemas_candidate *candidate,
                                                     const struct schemas_subject *subject,
                                                     bool with_deleted);

/* Parses a Protobuf descriptor again with all maps written as map<K, V>, the form in which the
 * schema may have been registered. Returns false after failing the call. */
NODISCARD bool schemas_candidate_fold(struct schemas_call *call,
                                      struct schemas_candidate *candidate);

/* Collects the schemas that a stored schema or a request refers to. `references` is a JSON array or
 * null. If a reference does not resolve, sets *missing to its name and returns ERR_NOT_FOUND; if
 * `missing` is NULL, skips the reference instead. */
enum err schemas_candidate_imports(const struct schemas_state *state, struct slice references,
                                   struct arena *arena, struct schemas_source *out,
                                   struct slice *missing);
