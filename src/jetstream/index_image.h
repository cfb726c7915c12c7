// An index as pieces of a file: cut from memory as it is at one moment, and used again from there.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/edition.h"
#include "jetstream/index.h"

#define JETSTREAM_INDEX_UNIT 4096 /* bytes: pieces begin at multiples */

/* What is not in a piece: index_image.c has the layout. */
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
    uint32_t piece_count;
    uint32_t is_timely;
    uint32_t block_count;
    uint32_t unused_count;
    uint32_t names_count;
};

static inline size_t jetstream_index_head_pieces(const struct jetstream_index_head *head)
{
    return (size_t)head->page_count + head->block_count + head->names_count;
}

struct jetstream_index_piece {
    struct jetstream_copy copy;
    uint32_t zero;
    uint64_t first_seq; /* of a block; else 0 */
};

/* A piece that the file does not have yet: whoever writes it sets its copy. */
struct jetstream_index_new {
    size_t piece;
    const void *memory;
};

/* An index as it was at one moment. Until its end the memory of the pieces stays. */
struct jetstream_index_cut {
    struct budget *budget;
    struct jetstream_edition edition; /* of the index, before */
    struct jetstream_index_head head;
    struct jetstream_index_piece *pieces; /* pages, blocks, pages of long names */
    size_t count;
    struct jetstream_index_new *news;
    size_t new_count;
    uint32_t *unused; /* subjects without messages, of which filters may still ask */
    size_t ended;     /* so many of the news */
};

/* Whether the next cut writes little in comparison with the messages since the last one. */
bool jetstream_index_cut_is_cheap(const struct jetstream_index *index);
/* The file is lost: the next cut has all pieces. Not during a cut. */
void jetstream_index_cut_anew(struct jetstream_index *index);
/* One at a time. False: out of memory. */
NODISCARD bool jetstream_index_cut(struct jetstream_index *index, struct jetstream_index_cut *out);
/* Ends the cut for some pieces; call it again until it returns true: then it is freed. index NULL:
 * it was freed meanwhile. is_written: the file has all pieces; else the next cut has them again. */
bool jetstream_index_cut_end(struct jetstream_index *index, struct jetstream_index_cut *cut,
                             bool is_written);
/* After the end of a cut that was written: pieces that are as the file has them lie in this mapping
 * of the file from now on, and their memory is freed. The mapping replaces the one before, and goes
 * with the index. mapped NULL: no effect. */
void jetstream_index_remap(struct jetstream_index *index, const void *mapped, size_t size);

/* The index of a cut whose head, pieces and unused subjects were read again, with the pieces in
 * memory that os_map() has made. That goes with the index. NULL: out of memory, or not of a cut;
 * the mapped memory is still the caller's. */
struct jetstream_index *jetstream_index_restore(struct budget *budget,
                                                const struct jetstream_index_cut *cut,
                                                const void *mapped, size_t size);
