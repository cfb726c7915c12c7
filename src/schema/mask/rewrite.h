// Rewrites record batches according to the rules of a mask.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/record/codec.h"
#include "schema/mask/definition.h"
#include "schema/schemas/reader.h"

/* Holds scratch memory and the schemas of one topic for one mask. Any thread may use it, but only
 * one at a time. */
struct mask_rewriter;

/* The definition and the key must outlive the rewriter. hash_key may be null unless the definition
 * needs it; a key that repeats a hidden field then becomes null instead of its hash.
 * Returns NULL if out of memory. */
struct mask_rewriter *mask_rewrite_new(const struct mask_definition *definition,
                                       struct slice hash_key);
/* Releases the scratch memory if a large batch has made it grow. */
void mask_rewrite_trim(struct mask_rewriter *rewriter);
/* Accepts NULL. */
void mask_rewrite_free(struct mask_rewriter *rewriter);

/* A schema that the rewriter needs. */
struct mask_schema {
    struct schemas_decode_id id;
    bool is_key;
};
/* Provides the schema that mask_rewrite() asked for last. A NULL reader means that the registry has
 * no such schema: its records are then unparsable for as long as the rewriter lives. So are the
 * records of a schema that is not a version of the topic's subject. Returns ERR_NO_MEMORY. */
enum err mask_rewrite_add_schema(struct mask_rewriter *rewriter, const struct mask_schema *schema,
                                 struct schemas_reader *take_reader);

/* One run of the rewriter. mask_rewrite() only adds to the counts, so that a run can continue after
 * ERR_AGAIN and with further input. */
struct mask_rewrite {
    struct slice batches;    /* whole batches; each one is consumed when it has been rewritten */
    int64_t offset;          /* earlier records are dropped without being parsed or counted */
    size_t size_max;         /* no further batch is added to out once it would exceed this size */
    struct codec_output out; /* its size_max limits one batch, also while it is uncompressed */
    size_t plain_size_max;   /* a lower limit on the uncompressed input batch; 0: none */
    /* Given the header of a batch, returns whether its records are dropped without being parsed or
     * counted. May be NULL. */
    bool (*is_aborted)(void *arg, const struct batch_header *header);
    void *arg;
    uint64_t *rule_hits; /* for each rule, the number of records that it matched; may be NULL */
    bool has_subjects;   /* the keys are subjects, which stay even if they repeat a hidden field */
    /* In and out: the key of the last record with a value has repeated a hidden field. A tombstone
     * has no fields, so this decides on its key. */
    bool keys_repeat;
    /* out */
    uint64_t repeat_count; /* of the records whose key repeats a hidden field */
    int64_t offset_next;   /* after the last batch in out; unchanged while there is none */
    uint64_t record_count;
    uint64_t omitted_count;
    int64_t omitted_first; /* offsets; set if omitted_count > 0 */
    int64_t omitted_last;
    struct mask_schema wanted; /* with ERR_AGAIN */
};

/* Appends the masked form of each batch to rewrite->out. Offsets, timestamps, producer fields and
 * the codec stay the same, and control batches are copied. An unparsable record is omitted; a batch
 * that loses all its records stays as an empty batch. The first batch is added regardless of
 * size_max. After any result, out holds only whole, masked batches, and batches starts at the first
 * batch that is not in out.
 *
 * ERR_OK: batches is empty, or its first batch does not fit.
 * ERR_AGAIN: provide the wanted schema, and call again.
 * ERR_RECORD_INVALID: the mask stops at unparsable records, and omitted_first is the offset of one.
 * The records before it are in out, in a batch that ends before that offset.
 * ERR_CORRUPT, ERR_TOO_LARGE: the first of batches is damaged, or exceeds one of the limits.
 * ERR_NO_MEMORY: a temporary failure, which never causes an omission. */
enum err mask_rewrite(struct mask_rewriter *rewriter, struct mask_rewrite *rewrite);
