// Regular expressions in the syntax of RE2, matched in linear time.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/err.h"
#include "lib/base/slice.h"

/* Limits on an expression: length, nesting, and program steps with expanded repetitions. */
#define REGEX_SIZE_MAX   8192
#define REGEX_DEPTH_MAX  200
#define REGEX_STEPS_MAX  20000
#define REGEX_VISITS_MAX 100000 /* of nodes, during expansion */
#define REGEX_REPEAT_MAX 1000
#define REGEX_GROUPS_MAX 10 /* including the whole text */

/* Matches bytes: literals match non-ASCII text, classes are ASCII only, and '.' matches one byte.
 * No back references and no lookaround, as in RE2. */
struct regex;

enum regex_option {
    REGEX_FOLD = 1,    /* the flag i */
    REGEX_LINES = 2,   /* the flag m */
    REGEX_DOT_ALL = 4, /* the flag s */
    REGEX_UTF8 = 8,    /* every search has it */
};

struct regex_search {
    struct slice text;
    size_t from;    /* where a match may begin at the earliest */
    bool wants_any; /* only whether there is a match; groups may be another one */
    /* Is called periodically, with an upper bound of the steps since the last call. */
    bool (*may_continue)(void *arg, uint64_t steps);
    void *arg;
    struct slice groups[REGEX_GROUPS_MAX]; /* the match and its first groups, or null */
};

/* ERR_INVALID with a message, ERR_NO_MEMORY. */
enum err regex_new(struct slice text, struct regex **out, struct diag *diag);
/* The same for regex_groups(). ERR_INVALID also for more than nine groups or a very large
 * expression. */
enum err regex_new_with_groups(struct slice text, struct regex **out, struct diag *diag);
/* The same for regex_search(), with options of enum regex_option. The expression matches the
 * characters of UTF-8, but case and the named classes apply only to ASCII, and \p is refused. */
enum err regex_new_for_search(struct slice text, unsigned options, struct regex **out,
                              struct diag *diag);
/* The memory of an expression, in bytes. */
size_t regex_size(const struct regex *regex);
/* Finds the leftmost match, choosing as Perl does, in time proportional to the size of the text
 * times the expression's steps. Also returns false once may_continue does. */
bool regex_search(struct regex *regex, struct regex_search *search);
void regex_delete(struct regex *regex);
/* Whether the whole text matches. Takes time proportional to the text's size times the expression's
 * steps. */
bool regex_matches(struct regex *regex, struct slice text);
/* The number of groups, without the whole text. */
unsigned regex_group_count(const struct regex *regex);
/* Whether the whole text matches, and the text of each group: out[0] is text, out[1] the first
 * group; null: the group did not take part. Chooses the same match as Perl and Java. */
bool regex_groups(struct regex *regex, struct slice text, struct slice out[REGEX_GROUPS_MAX]);
/* Allows further matching steps of a few nanoseconds each; the first call introduces the limit.
 * Once they are used up, nothing matches. */
void regex_allow(struct regex *regex, uint64_t steps);
bool regex_is_spent(const struct regex *regex);
