// The syntax tree of a regular expression, between parser and compiler.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/err.h"
#include "lib/base/slice.h"

enum regex_kind {
    REGEX_EMPTY,
    REGEX_SET,    /* one byte of the set */
    REGEX_ALL,    /* children in sequence */
    REGEX_ANY,    /* one of the children */
    REGEX_REPEAT, /* the child, min to max times; max -1: unlimited */
    REGEX_BEGIN,  /* of the text */
    REGEX_BEGIN_LINE,
    REGEX_END,
    REGEX_END_LINE,
    REGEX_WORD_EDGE,
    REGEX_NO_WORD_EDGE,
};

#define REGEX_NONE UINT32_MAX

struct regex_set {
    uint64_t bits[4];
};

/* Characters beyond ASCII. */
struct regex_range {
    uint32_t first, last;
};

struct regex_node {
    enum regex_kind kind;
    uint32_t child; /* the first, or REGEX_NONE */
    uint32_t next;  /* the next child of the same parent */
    uint32_t set;   /* index */
    /* SET, for a search: a character beyond ASCII matches like the byte 0x80, unless it is in one
     * of these ranges of the tree. */
    uint32_t ranges_begin, ranges_end;
    bool is_negated;
    int32_t min;
    int32_t max;
    bool is_lazy;   /* REPEAT: prefers fewer repetitions */
    uint32_t group; /* ANY: number of its capturing group, from 1; 0: none */
};

struct regex_tree {
    struct regex_node *nodes;
    size_t node_count;
    size_t node_capacity;
    struct regex_set *sets;
    size_t set_count;
    size_t set_capacity;
    struct regex_range *ranges;
    uint32_t range_count;
    uint32_t root;
    uint32_t group_count;
};

/* ERR_INVALID with a message, ERR_NO_MEMORY. Free the tree in any case. */
enum err regex_parse(struct slice text, unsigned options, struct regex_tree *out,
                     struct diag *diag);
void regex_parse_free(struct regex_tree *tree);

static inline bool regex_set_has(const struct regex_set *set, uint8_t byte)
{
    return set->bits[byte >> 6] >> (byte & 63) & 1;
}
