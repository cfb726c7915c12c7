// The incompatibilities between two schemas, each with its kind and path.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "base/arena.h"
#include "base/text.h"

enum schemas_fault_kind {
#define FAULT(name, words) SCHEMAS_FAULT_##name,
#include "schemas/faults.def"
#undef FAULT
    SCHEMAS_FAULT_COUNT
};

/* Incompatibilities beyond this number are counted but not stored. */
#define SCHEMAS_FAULTS_KEPT_MAX 100
/* Limits on the work of one comparison. */
#define SCHEMAS_FAULTS_STEPS_MAX 2000000
#define SCHEMAS_FAULTS_DEPTH_MAX 200

struct schemas_fault {
    enum schemas_fault_kind kind;
    struct slice path;
    struct schemas_fault *next;
};

struct schemas_faults {
    struct arena *arena;
    struct schemas_fault *first;
    struct schemas_fault **end;
    size_t count;
    size_t steps;
    size_t depth; /* current nesting of types */
    bool failed;  /* out of memory; the result is invalid */
};

void schemas_faults_init(struct schemas_faults *faults, struct arena *arena);
/* The path is copied. */
void schemas_faults_add(struct schemas_faults *faults, enum schemas_fault_kind kind,
                        struct slice path);
/* Counts work. Returns false if a limit is exceeded; the schemas then count as incompatible. */
NODISCARD bool schemas_faults_step(struct schemas_faults *faults, size_t steps);
/* Returns true once a limit is exceeded, so that loops can stop early. */
static inline bool schemas_faults_is_over(const struct schemas_faults *faults)
{
    return faults->steps > SCHEMAS_FAULTS_STEPS_MAX;
}
const char *schemas_faults_name(enum schemas_fault_kind kind);
const char *schemas_faults_words(enum schemas_fault_kind kind);
