// Compiles the text of a row pattern into a program.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/arena.h"
#include "lib/base/err.h"

enum match_pattern_limit {
    MATCH_VARIABLES_MAX = 64, /* a set of variables is one word */
    MATCH_PROGRAM_MAX = 30000,
    MATCH_DEPTH_MAX = 100,
};

/* These are stored. */
enum match_operation {
    MATCH_ROW,   /* takes a row as the variable `first`; `second` counts these instructions */
    MATCH_SPLIT, /* continues at `first`, and with less preference at `second` */
    MATCH_JUMP,  /* continues at `first` */
    /* These enclose an optional iteration that may have no rows. `first` is its depth, from 1. If
     * it had none, LEAVE continues at `second`. */
    MATCH_ENTER,
    MATCH_LEAVE,
    MATCH_BEGINNING, /* ^ */
    MATCH_END,       /* $ */
    MATCH_ACCEPT,
};

struct match_instruction {
    enum match_operation operation;
    uint32_t first, second;
};

struct match_pattern {
    struct match_instruction *program;
    size_t instruction_count;
    /* NUL-terminated, in the order of their first use. A name without quotes is in upper case. */
    struct slice names[MATCH_VARIABLES_MAX];
    size_t variable_count;
    bool has_anchors;
};

struct match_pattern_error {
    const char *message;
    size_t offset;
};

/* text is the part between the parentheses of PATTERN. Errors: ERR_INVALID, ERR_NO_MEMORY. */
enum err match_pattern_compile(struct slice text, struct arena *arena, struct match_pattern *out,
                               struct match_pattern_error *error);
/* Returns the index of a variable, or -1. Names are compared without their case. */
int match_pattern_find(const struct match_pattern *pattern, struct slice name);
