// The output, the rule counters and the methods that the rewriters of all formats share.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <openssl/types.h>

#include "schema/mask/repeat.h"
#include "schema/mask/rules.h"

/* Limit on the nesting of Avro and Protobuf values. */
#define MASK_WALK_DEPTH_MAX 100

struct mask_hits {
    uint64_t record; /* the last record that was counted */
    uint64_t count;
};

struct mask_walk {
    struct text *out;   /* out->failed also reports a lack of memory elsewhere in the walk */
    size_t size_max;    /* a walk fails once out is larger */
    struct text input;  /* scratch memory for a decoded string or a number's digits */
    struct text result; /* scratch memory for the result of a method */
    EVP_MAC_CTX *mac;
    struct mask_hits *hits;    /* indexed by mask_node.rule */
    uint64_t record;           /* a number that changes with each record */
    struct mask_repeat repeat; /* receives each value that is hidden */
};

enum mask_scalar_kind {
    MASK_SCALAR_TEXT,
    MASK_SCALAR_INT32,
    MASK_SCALAR_INT64,
    MASK_SCALAR_REAL,
    MASK_SCALAR_BOOLEAN,
};

struct mask_scalar {
    enum mask_scalar_kind kind;
    struct slice text; /* a string, or an integer in decimal; valid until the next replacement */
    int64_t integer;   /* results only; also for a boolean */
    double real;       /* results only */
};

/* Counts the node's rule as matched by the current record. */
static inline void mask_walk_visit(struct mask_walk *walk, const struct mask_node *node)
{
    struct mask_hits *hits = &walk->hits[node->rule];
    hits->count += hits->record != walk->record;
    hits->record = walk->record;
}

static inline bool mask_walk_is_full(const struct mask_walk *walk)
{
    return walk->out->failed || walk->out->size > walk->size_max;
}

/* Applies the node's method to the scalar. Returns false if the scalar becomes null, which is also
 * the effect of a method that does not fit its kind. */
NODISCARD bool mask_walk_replace(struct mask_walk *walk, const struct mask_node *node,
                                 struct mask_scalar *scalar);
/* Returns the decimal digits of an integer, in walk->input. */
struct slice mask_walk_digits(struct mask_walk *walk, uint64_t bits, bool is_signed);
/* Appends a float (4 bytes) or a double (8 bytes) in little-endian order. */
void mask_walk_real_add(struct mask_walk *walk, double real, size_t size);

/* Each function below appends the masked form of a payload to walk->out. It returns false, leaving
 * partial output, if the payload is unparsable or mask_walk_is_full(). */

struct schemas_avro;
struct schemas_jsonschema;
struct schemas_protobuf;
/* The schema may be NULL. */
NODISCARD bool mask_json_rewrite(struct mask_walk *walk, const struct mask_node *node,
                                 const struct schemas_jsonschema *schema, struct slice payload);
NODISCARD bool mask_avro_rewrite(struct mask_walk *walk, const struct mask_node *node,
                                 const struct schemas_avro *schema, struct slice payload);
/* The payload begins with the message indexes. */
NODISCARD bool mask_protobuf_rewrite(struct mask_walk *walk, const struct mask_node *node,
                                     const struct schemas_protobuf *schema, struct slice payload);
