// A schema in a request: parsed, in canonical form, with everything that it refers to.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "schemas/call.h"

/* Limits on what one schema refers to, directly or through others. */
#define SCHEMAS_IMPORTS_MAX       1000
#define SCHEMAS_IMPORTS_DEPTH_MAX 50

struct schemas_candidate {
    const struct schemas_json *body;
    struct slice subject;
    bool is_normalized;
    struct schemas_source source;
    struct schemas_parsed *parsed;
    struct schemas_content content; /* canonical */
    uint8_t equal[SCHEMAS_DIGEST_SIZE];
    uint8_t normalized[SCHEMAS_DIGEST_SIZE];
};

/* Reads the request's body. False: it has failed. */
NODISCARD bool schemas_candidate_read(struct schemas_call *call, struct slice subject,
                                      struct schemas_candidate *out);
/* The version of the subject that has this schema; NULL: none. */
const struct schemas_version *schemas_candidate_find(struct schemas_call *call,
                                                     const struct schemas_candidate *candidate,
                                                     const struct schemas_subject *subject,
                                                     bool with_deleted);

/* Reads a Protobuf descriptor again with all its maps in the form map<K, V>, in which the schema
 * may have been registered. False: the call has failed. */
NODISCARD bool schemas_candidate_fold(struct schemas_call *call,
                                      struct schemas_candidate *candidate);

/* Collects what a stored schema or a request refers to. references: a JSON array, or null. Missing
 * ones are named in missing, unless that is NULL: then they are left out. */
NODISCARD enum err schemas_candidate_imports(const struct schemas_state *state,
                                             struct slice references, struct arena *arena,
                                             struct schemas_source *out, struct slice *missing);
