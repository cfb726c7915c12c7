// Names the meanings, and finds their corrections.
// SPDX-License-Identifier: Apache-2.0
#include "sql/plan/meaning.h"

static const char *const names[PLAN_MEANING_COUNT] = {
    [PLAN_MEANING_0_6] = "0.6", [PLAN_MEANING_0_5] = "0.5", [PLAN_MEANING_0_4] = "0.4"};

bool plan_meaning_has(enum plan_meaning meaning, enum plan_correction correction)
{
    static const enum plan_meaning releases[] = {
#define CORRECTION(release, name) PLAN_MEANING_##release,
#include "sql/plan/corrections.def"
#undef CORRECTION
    };
    return meaning <= releases[correction];
}

const char *plan_meaning_name(enum plan_meaning meaning)
{
    return names[meaning];
}

bool plan_meaning_parse(struct slice name, enum plan_meaning *out)
{
    for (size_t i = 0; i < COUNT_OF(names); i++)
        if (slice_equal_text(name, names[i])) {
            *out = (enum plan_meaning)i;
            return true;
        }
    return false;
}
