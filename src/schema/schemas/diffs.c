// Collects incompatibilities in an arena.
// SPDX-License-Identifier: Apache-2.0
#include "schema/schemas/diffs.h"

void schemas_diffs_init(struct schemas_diffs *diffs, struct arena *arena)
{
    *diffs = (struct schemas_diffs){.arena = arena};
    diffs->end = &diffs->first;
}

void schemas_diffs_add(struct schemas_diffs *diffs, enum schemas_diff_kind kind, struct slice path)
{
    for (const struct schemas_diff *diff = diffs->first; diff; diff = diff->next)
        if (diff->kind == kind && slice_equal(diff->path, path))
            return; /* already found in the other direction */
    if (diffs->count++ >= SCHEMAS_DIFFS_KEPT_MAX)
        return;
    struct schemas_diff *diff = arena_alloc_array(diffs->arena, 1, sizeof(*diff));
    if (!diff) {
        diffs->failed = true;
        return;
    }
    *diff = (struct schemas_diff){.kind = kind, .path = arena_copy(diffs->arena, path)};
    *diffs->end = diff;
    diffs->end = &diff->next;
}

bool schemas_diffs_step(struct schemas_diffs *diffs, size_t steps)
{
    bool was_right = diffs->steps <= SCHEMAS_DIFFS_STEPS_MAX;
    diffs->steps += diffs->depth > SCHEMAS_DIFFS_DEPTH_MAX ? SCHEMAS_DIFFS_STEPS_MAX : steps;
    if (diffs->steps <= SCHEMAS_DIFFS_STEPS_MAX)
        return true;
    if (was_right)
        schemas_diffs_add(diffs, SCHEMAS_DIFF_SCHEMA_TOO_LARGE, SLICE_LITERAL("/"));
    return false;
}

const char *schemas_diffs_name(enum schemas_diff_kind kind)
{
    static const char *const names[] = {
#define DIFF(name, description) #name,
#include "schema/schemas/diffs.def"
#undef DIFF
    };
    return names[kind];
}

const char *schemas_diffs_description(enum schemas_diff_kind kind)
{
    static const char *const descriptions[] = {
#define DIFF(name, description) description,
#include "schema/schemas/diffs.def"
#undef DIFF
    };
    return descriptions[kind];
}
