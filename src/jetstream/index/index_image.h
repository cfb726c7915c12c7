// Captures a point-in-time image of an index for a checkpoint file, and restores an index from it.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/index/cow.h"
#include "jetstream/index/index.h"

#define JETSTREAM_INDEX_UNIT 4096 /* bytes; the alignment of pieces in the file */

/* The state that is not stored in pieces. index_image.c documents the layout. */
struct jetstream_index_head {
    uint64_t messages;
    uint64_t bytes;
    uint64_t next_seq;
    int64_t last_ms;
    uint64_t subject_count;
    uint64_t versions;
    uint64_t root;
    uint64_t sizes;
    uint32_t free[33];
    uint32_t block_messages;
    uint32_t page_count;
    uint32_t page_size;
    uint32_t used;
    uint32_t object_count;
    uint32_t is_time_ordered;
    uint32_t block_count;
    uint32_t unused_count;
    uint32_t names_count;
};

static inline size_t jetstream_index_head_pieces(const struct jetstream_index_head *head)
{
    return (size_t)head->page_count + head->block_count + head->names_count;
}

struct jetstream_index_piece {
    struct jetstream_extent extent;
    uint32_t zero;
    uint64_t first_seq; /* for blocks; otherwise 0 */
};

/* A piece that is not in the file yet. The writer sets the piece's extent. */
struct jetstream_index_dirty {
    size_t piece;
    const void *memory;
};

/* A point-in-time image of an index. The memory of its pieces is stable until the image is
 * ended. */
struct jetstream_index_image {
    struct budget *budget;
    struct jetstream_cow_epoch epoch; /* the index's state before the capture */
    struct jetstream_index_head head;
    struct jetstream_index_piece *pieces; /* slab pages, blocks, pages of long subjects */
    size_t count;
    struct jetstream_index_dirty *dirty;
    size_t dirty_count;
    uint32_t *unused; /* subjects without messages, kept only for filters */
    size_t ended;     /* dirty pieces that jetstream_index_image_end() has processed */
};

/* Returns true if the next image would write little, relative to the messages added since the
 * last. */
bool jetstream_index_image_is_cheap(const struct jetstream_index *index);
/* Marks all pieces dirty after the file was lost. Must not be called while an image exists. */
void jetstream_index_image_reset(struct jetstream_index *index);
/* Captures an image; only one can exist at a time. Returns false if out of memory. */
NODISCARD bool jetstream_index_image(struct jetstream_index *index,
                                     struct jetstream_index_image *out);
/* Releases a batch of the image's pieces. Call it until it returns true; the image is then freed.
 * `index` is NULL if the index was freed meanwhile. is_written means that all pieces reached the
 * file; otherwise the next image includes them again. */
bool jetstream_index_image_end(struct jetstream_index *index, struct jetstream_index_image *image,
                               bool is_written);
/* Moves all clean pieces into a new mapping of the file and frees their memory. Call it after a
 * written image has ended. The mapping replaces the previous one and is owned by the index. Does
 * nothing if `mapped` is NULL. */
void jetstream_index_remap(struct jetstream_index *index, const void *mapped, size_t size);
/* Copies the mapped pieces, which must be verified, into memory of their own; the mapping then
 * belongs to the caller. Does nothing and returns false if they exceed size_max bytes. */
bool jetstream_index_unmap(struct jetstream_index *index, size_t size_max);

/* Restores an index from an image whose head, pieces and unused subjects were read from the file.
 * The pieces stay in the mapping from os_map(), which the index then owns. Returns NULL if out of
 * memory or if the image is invalid; the caller then still owns the mapping. */
struct jetstream_index *jetstream_index_restore(struct budget *budget,
                                                const struct jetstream_index_image *image,
                                                const void *mapped, size_t size);
