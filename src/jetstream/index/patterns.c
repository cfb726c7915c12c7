// Searches sorted patterns token by token, trying both the subject's token and "*".
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/index/patterns.h"

#include "lib/base/subject.h"

enum {
    /* Up to this many wildcard patterns are tested one by one. */
    PATTERNS_FEW = 4,
    /* Depth of the search stack; each level at least halves the remaining patterns. */
    BRANCHES_MAX = 64,
};

/* Sorted patterns that share their first `at` bytes and match the subject up to `rest`. */
struct branch {
    const struct slice *patterns;
    size_t count;
    size_t at;
    struct slice rest;
};

/* Counts the patterns whose continuation sorts before `piece`, or equals it if with_equal. */
static size_t count_below(const struct branch *branch, struct slice piece, bool with_equal)
{
    size_t low = 0, high = branch->count;
    while (low < high) {
        size_t middle = (low + high) / 2;
        struct slice text = branch->patterns[middle];
        int order = slice_compare(
            slice_make(text.data + branch->at, MIN(text.size - branch->at, piece.size)), piece);
        if (order < 0 || (order == 0 && with_equal))
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

/* Returns the patterns that continue with `piece`. */
static struct branch narrow(const struct branch *branch, struct slice piece, struct slice rest)
{
    size_t low = count_below(branch, piece, false);
    return (struct branch){branch->patterns + low, count_below(branch, piece, true) - low,
                           branch->at + piece.size, rest};
}

/* Returns true if a pattern ends with the token. */
static bool ends_with(const struct branch *branch, struct slice token)
{
    size_t low = count_below(branch, token, false);
    return low < branch->count && branch->patterns[low].size == branch->at + token.size &&
           memcmp(branch->patterns[low].data + branch->at, token.data, token.size) == 0;
}

bool jetstream_patterns_match(const struct slice *patterns, size_t count, struct slice name)
{
    struct branch stack[BRANCHES_MAX];
    size_t depth = 0;
    stack[depth++] = (struct branch){patterns, count, 0, name};
    while (depth > 0) {
        struct branch branch = stack[--depth];
        struct slice rest = branch.rest;
        if (branch.count <= PATTERNS_FEW) {
            for (size_t i = 0; i < branch.count; i++)
                if (subject_matches(name, branch.patterns[i]))
                    return true;
            continue;
        }
        const uint8_t *dot = rest.size > 0 ? memchr(rest.data, '.', rest.size) : NULL;
        if (ends_with(&branch, SLICE_LITERAL(">")) ||
            (!dot && (ends_with(&branch, SLICE_LITERAL("*")) || ends_with(&branch, rest))))
            return subject_matches(name, SLICE_LITERAL(">")); /* unless it has an empty token */
        if (!dot)
            continue;
        struct slice piece = slice_make(rest.data, (size_t)(dot + 1 - rest.data));
        rest = slice_make(dot + 1, rest.size - piece.size);
        struct branch any = narrow(&branch, SLICE_LITERAL("*."), rest);
        struct branch same = narrow(&branch, piece, rest);
        if (slice_equal_text(piece, "*."))
            same.count = 0;
        stack[depth++] = any.count > same.count ? any : same;
        stack[depth++] = any.count > same.count ? same : any;
    }
    return false;
}
