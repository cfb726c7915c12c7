// A segment is named after its first offset: 20 digits and .log.
// SPDX-License-Identifier: Apache-2.0
#include "lib/record/segment_name.h"

#include <string.h>

bool segment_name_parse(const char *name, int64_t *out)
{
    int64_t base = 0;
    for (unsigned i = 0; i < 20; i++) {
        if (name[i] < '0' || name[i] > '9' || __builtin_mul_overflow(base, (int64_t)10, &base) ||
            __builtin_add_overflow(base, (int64_t)(name[i] - '0'), &base))
            return false;
    }
    *out = base;
    return strcmp(name + 20, ".log") == 0;
}
