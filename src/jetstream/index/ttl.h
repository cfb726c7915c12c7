// The timers of messages with a per-message TTL, by sequence and by expiry time.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/budget.h"
#include "lib/base/err.h"
#include "lib/base/tree.h"

#define JETSTREAM_TTL_NO_END     INT64_MAX
#define JETSTREAM_TTL_BLOCK_ROWS 256 /* maximum timers per block */

/* Messages that expire differently from others. Checkpoints store these numbers. */
enum jetstream_special {
    JETSTREAM_SPECIAL_NONE,
    JETSTREAM_SPECIAL_NO_EXPIRY, /* Nats-TTL: never */
    JETSTREAM_SPECIAL_MARKER,    /* a delete marker, which leaves no marker itself */
};

struct jetstream_ttl_entry {
    uint64_t seq;
    int64_t until_ms; /* JETSTREAM_TTL_NO_END if the message is only special */
    enum jetstream_special special;
};

/* A message has at most one timer. The struct may be moved. */
struct jetstream_ttl {
    struct budget *budget;
    struct tree by_seq; /* the blocks */
    struct tree by_time;
    size_t count;
    size_t special_count;
    uint64_t unsaved_seq; /* the lowest that was added since the last image; UINT64_MAX: none */
};

void jetstream_ttl_init(struct jetstream_ttl *ttl, struct budget *budget);
/* Adds the timer of a stored message, even beyond the budget. If the message has one, the fields
 * that are set replace its own. Fails with ERR_NO_MEMORY only if the system has no memory. */
enum err jetstream_ttl_add(struct jetstream_ttl *ttl, struct jetstream_ttl_entry entry);
/* Remove the timer of one message, if it has one, or all timers below seq. */
void jetstream_ttl_remove(struct jetstream_ttl *ttl, uint64_t seq);
void jetstream_ttl_trim(struct jetstream_ttl *ttl, uint64_t seq);
/* Removes all timers, which frees all memory. */
void jetstream_ttl_clear(struct jetstream_ttl *ttl);
enum jetstream_special jetstream_ttl_special(const struct jetstream_ttl *ttl, uint64_t seq);
/* Returns the expiry time of a message, or JETSTREAM_TTL_NO_END. */
int64_t jetstream_ttl_until_ms(const struct jetstream_ttl *ttl, uint64_t seq);
/* Returns the earliest expiry time, or JETSTREAM_TTL_NO_END. */
int64_t jetstream_ttl_first_ms(const struct jetstream_ttl *ttl);
/* Returns the lowest sequence with that time. There must be a timer. */
uint64_t jetstream_ttl_first_seq(const struct jetstream_ttl *ttl);

/* The timers at one point in time. It shares their blocks, which are copied before a change. A
 * zeroed struct is an empty image. */
struct jetstream_ttl_image {
    struct jetstream_ttl_block **blocks;
    size_t count;
    size_t read_count;
    uint64_t first_seq;
};
/* Takes an image of the timers from first_seq on. Returns false if out of memory. */
NODISCARD bool jetstream_ttl_image_init(struct jetstream_ttl_image *image,
                                        struct jetstream_ttl *ttl, uint64_t first_seq);
/* Must be called on the thread that changes the timers. */
void jetstream_ttl_image_deinit(struct jetstream_ttl_image *image);
static inline size_t jetstream_ttl_image_blocks_left(const struct jetstream_ttl_image *image)
{
    return image->count - image->read_count;
}
/* Reads the next block, on any thread. Returns the number of its timers, which may be 0. */
size_t jetstream_ttl_image_read(struct jetstream_ttl_image *image,
                                struct jetstream_ttl_entry out[JETSTREAM_TTL_BLOCK_ROWS]);
