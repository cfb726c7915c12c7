// The rules of a mask, compiled into a tree of paths.
// SPDX-License-Identifier: Apache-2.0
//
// A rule is TARGET=METHOD. The target is `key`, `header:NAME`, or a path in the value: names
// separated by dots, `*` for any name, `[]` for the elements of an array, and `$` for the value
// itself. A name with special characters is written as a JSON string.
//
// A change event of Debezium has its row twice, as `before` and `after`, and Kafka Connect may wrap
// a value in `payload`. Each rule therefore *implies* the same rule for these envelopes. An implied
// rule never shows more than the stated rules would.
#pragma once

#include "schema/mask/definition.h"

#define MASK_RULES_CONSTANT_SIZE_MAX 1024
#define MASK_RULES_LAST_MAX          1024

struct mask_member;

/* The treatment of one place in a record. An object or an array is entered if the node has `other`
 * or `element`, respectively. Anything else is subject to the method. */
struct mask_node {
    enum mask_method method;
    struct slice constant;             /* MASK_CONST */
    size_t last_count;                 /* MASK_LAST */
    size_t rule;                       /* 1 + the index of the rule that names this place, or 0 */
    const struct mask_member *members; /* sorted by size, and then by name in any case */
    size_t member_count;
    uint64_t member_sizes;         /* bit n % 64 is set if a member's name has n bytes */
    const struct mask_node *other; /* for the members that are not listed */
    const struct mask_node *element;
    bool is_implied;  /* an envelope that no stated rule names */
    bool is_optional; /* only implied rules enter it, so it is kept unless it is an object */
};

struct mask_member {
    struct slice name;
    const struct mask_node *node;
};

struct mask_rules {
    const struct mask_node *value;
    const struct mask_node *key;
    struct mask_node headers; /* its members are sorted without regard to case */
    bool hides_others;
    bool needs_hash_key;
};

extern const struct mask_node mask_rules_keep;
extern const struct mask_node mask_rules_null;

/* Whether a value stays visible if the node does not enter it. */
static inline bool mask_rules_keeps_other_shapes(const struct mask_node *node)
{
    return node->method == MASK_KEEP || node->is_optional;
}

/* Compiles rules into the arena; the result may point into the rules. Returns ERR_INVALID with a
 * message in diag, or ERR_NO_MEMORY. */
enum err mask_rules_compile(const struct mask_definition *definition, bool hides_others,
                            struct arena *arena, struct mask_rules *out, struct diag *diag);
/* Returns the node of a member. If the object is not entered, that is the object's own node. */
const struct mask_node *mask_rules_member(const struct mask_node *node, struct slice name);
/* Returns the node for a member that no rule names, but that readers may take for the member with
 * the node `similar`. The result shows no more than either node. */
const struct mask_node *mask_rules_stricter(const struct mask_node *own,
                                            const struct mask_node *similar);
/* Returns the node of a header, or NULL if the header is removed. */
const struct mask_node *mask_rules_header(const struct mask_rules *rules, struct slice name);
/* Appends a name as a rule spells it, with quotes if it needs them. */
void mask_rules_name_write(struct text *out, struct slice name);
