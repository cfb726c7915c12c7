// Collects incompatibilities in an arena.
// SPDX-License-Identifier: Apache-2.0
#include "schemas/faults.h"

void schemas_faults_init(struct schemas_faults *faults, struct arena *arena)
{
    *faults = (struct schemas_faults){.arena = arena};
    faults->end = &faults->first;
}

void schemas_faults_add(struct schemas_faults *faults, enum schemas_fault_kind kind,
                        struct slice path)
{
    for (const struct schemas_fault *fault = faults->first; fault; fault = fault->next)
        if (fault->kind == kind && slice_equal(fault->path, path))
            return; /* already found in the other direction */
    if (faults->count++ >= SCHEMAS_FAULTS_KEPT_MAX)
        return;
    struct schemas_fault *fault = arena_alloc_array(faults->arena, 1, sizeof(*fault));
    if (!fault) {
        faults->failed = true;
        return;
    }
    *fault = (struct schemas_fault){.kind = kind, .path = arena_copy(faults->arena, path)};
    *faults->end = fault;
    faults->end = &fault->next;
}

bool schemas_faults_step(struct schemas_faults *faults, size_t steps)
{
    bool was_right = faults->steps <= SCHEMAS_FAULTS_STEPS_MAX;
    faults->steps += faults->depth > SCHEMAS_FAULTS_DEPTH_MAX ? SCHEMAS_FAULTS_STEPS_MAX : steps;
    if (faults->steps <= SCHEMAS_FAULTS_STEPS_MAX)
        return true;
    if (was_right)
        schemas_faults_add(faults, SCHEMAS_FAULT_SCHEMA_TOO_LARGE, SLICE_LITERAL("/"));
    return false;
}

const char *schemas_faults_name(enum schemas_fault_kind kind)
{
    static const char *const names[] = {
#define FAULT(name, words) #name,
#include "schemas/faults.def"
#undef FAULT
    };
    return names[kind];
}

const char *schemas_faults_words(enum schemas_fault_kind kind)
{
    static const char *const all_words[] = {
#define FAULT(name, words) words,
#include "schemas/faults.def"
#undef FAULT
    };
    return all_words[kind];
}
