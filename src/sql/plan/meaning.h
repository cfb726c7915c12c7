// The meanings that successive releases have given to the same statement.
// SPDX-License-Identifier: Apache-2.0
//
// The state of a stored query depends on the meaning that it was planned with, also where that was
// wrong. A replacement can therefore be bound as an earlier release would have bound it.
#pragma once

#include "lib/base/slice.h"

/* Later values are older, so that a zeroed request has every correction. */
enum plan_meaning {
    PLAN_MEANING_0_6,
    PLAN_MEANING_0_5,
    PLAN_MEANING_0_4, /* and all earlier releases */
    PLAN_MEANING_COUNT,
    PLAN_MEANING_NEWEST = 0,
};

enum plan_correction {
#define CORRECTION(release, name) PLAN_##name,
#include "sql/plan/corrections.def"
#undef CORRECTION
};

bool plan_meaning_has(enum plan_meaning meaning, enum plan_correction correction);
/* Returns the release, such as "0.5". */
const char *plan_meaning_name(enum plan_meaning meaning);
/* Returns false if the name is unknown. */
NODISCARD bool plan_meaning_parse(struct slice name, enum plan_meaning *out);
