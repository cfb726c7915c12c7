// The names and the content of a log's objects.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "store/index/aborted_range.h"
#include "store/index/epochs.h"
#include "store/tier/tier_ledger.h"
#include "store/tier/tier_seal.h"

#define TIER_BLOCK_SIZE (4u << 20) /* a block ends with the batch that reaches this size */

/* The fields of an object's name. */
struct tier_object {
    int64_t base;
    int64_t end;
    int64_t max_ms; /* 0 if no batch has a timestamp */
    uint64_t id;    /* random */
    struct tier_stamp stamp;
    int32_t epoch;
    uint32_t key_id;     /* 0: not encrypted */
    uint32_t data_size;  /* 0: the records were lost before they could be copied */
    uint32_t index_size; /* both with their checksums */
    uint32_t state_size;
};

struct tier_name {
    char text[256];
};

/* Reads up to `count` decimal numbers from the position `at` on, each followed by one other
 * character or by the end. Returns how many it has read. */
size_t tier_object_numbers(struct slice name, size_t at, uint64_t *out, size_t count);
/* dir ends with a slash. */
struct tier_name tier_object_name(const char *dir, const struct tier_object *object);
/* Parses a name without its directory. Returns false if it is not that of an object. */
NODISCARD bool tier_object_parse(struct slice name, struct tier_object *out);
/* Returns the size before encryption, and the size in the bucket. */
uint64_t tier_object_plain_size(const struct tier_object *object);
uint64_t tier_object_size(const struct tier_object *object);

/* The batches that one request reads. */
struct tier_block {
    int64_t base;
    int64_t end;
    int64_t max_ms;
    uint32_t position;
    uint32_t size;
};

/* A validated index. It points into its bytes. */
struct tier_index {
    const uint8_t *blocks;
    const uint8_t *aborted;
    uint32_t block_count;
    uint32_t aborted_count;
};

/* An index is its blocks in order, and then one call of tier_object_index_end(). */
void tier_object_index_add(struct text *out, const struct tier_block *block);
void tier_object_index_end(struct text *out, const struct store_aborted *aborted, uint32_t count);
NODISCARD bool tier_object_index_parse(const struct tier_object *object, struct slice bytes,
                                       struct tier_index *out);
struct tier_block tier_object_block_at(const struct tier_index *index, uint32_t at);
/* Returns the number of the block with the offset, which the object must have. */
uint32_t tier_object_block_find(const struct tier_index *index, int64_t offset);
struct store_aborted tier_object_aborted_at(const struct tier_index *index, uint32_t at);
/* Whether the bytes are exactly the block's batches, each with the right checksum. */
bool tier_object_block_check(const struct tier_block *block, struct slice bytes);

/* producers is the output of producers_encode(). */
void tier_object_state_write(struct text *out, const struct epochs *epochs, struct slice producers);
/* Returns ERR_CORRUPT or ERR_NO_MEMORY. out_producers points into the bytes. */
enum err tier_object_state_parse(struct slice bytes, struct epochs *out_epochs,
                                 struct slice *out_producers);
