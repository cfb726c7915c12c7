// The incompatibilities between two schemas, each with its kind and path.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/arena.h"
#include "lib/base/text.h"

enum schemas_diff_kind {
#define DIFF(name, description) SCHEMAS_DIFF_##name,
#include "schema/schemas/diffs.def"
#undef DIFF
    SCHEMAS_DIFF_COUNT
};

/* Incompatibilities beyond this number are counted but not stored. */
#define SCHEMAS_DIFFS_KEPT_MAX 100
/* Limits on the work of one comparison. */
#define SCHEMAS_DIFFS_STEPS_MAX 2000000
#define SCHEMAS_DIFFS_DEPTH_MAX 200

struct schemas_diff {
    enum schemas_diff_kind kind;
    struct slice path;
    struct schemas_diff *next;
};

struct schemas_diffs {
    struct arena *arena;
    struct schemas_diff *first;
    struct schemas_diff **end;
    size_t count;
    size_t steps;
    size_t depth; /* current nesting of types */
    bool failed;  /* out of memory; the result is invalid */
};

void schemas_diffs_init(struct schemas_diffs *diffs, struct arena *arena);
/* The path is copied. */
void schemas_diffs_add(struct schemas_diffs *diffs, enum schemas_diff_kind kind, struct slice path);
/* Counts work. Returns false if a limit is exceeded; the schemas then count as incompatible. */
NODISCARD bool schemas_diffs_step(struct schemas_diffs *diffs, size_t steps);
/* Returns true once a limit is exceeded, so that loops can stop early. */
static inline bool schemas_diffs_over_limit(const struct schemas_diffs *diffs)
{
    return diffs->steps > SCHEMAS_DIFFS_STEPS_MAX;
}
const char *schemas_diffs_name(enum schemas_diff_kind kind);
const char *schemas_diffs_description(enum schemas_diff_kind kind);
