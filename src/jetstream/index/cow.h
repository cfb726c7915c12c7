// Copy-on-write tracking that keeps index memory stable while a checkpoint writes it.
// SPDX-License-Identifier: Apache-2.0
//
// An index consists of pieces: pages of subjects and blocks of messages. Before a piece is modified
// it must be moved into the current epoch, which copies it if a worker thread is writing it to the
// file. Starting a checkpoint therefore only starts a new epoch, and the checkpoint contains just
// the modified pieces. The file is mapped at startup and after a checkpoint with many new pieces.
// Mapped memory is modified in place: the changes do not reach the file, which keeps the space of
// those pieces reserved until the next mapping.
#pragma once

#include "lib/base/budget.h"
#include "lib/base/slice.h"

struct jetstream_cow_epoch {
    uint32_t number;       /* current epoch; its pieces are writable */
    bool is_flushing;      /* the previous epoch is being written to the file */
    const uint8_t *mapped; /* the file mapping, or NULL */
    size_t mapped_size;
    struct budget_overhead written; /* modified bytes of the mapping */
    size_t size;                    /* upper bound on the bytes of this epoch's pieces */
};

/* The epoch of a piece that equals its copy in the file. Epoch 0 also means that the piece has not
 * been modified since the file was mapped. */
#define JETSTREAM_COW_STORED UINT32_MAX

/* The location of a piece in the file. */
struct jetstream_extent {
    uint32_t unit; /* file position in units; 0: not stored */
    uint32_t size; /* bytes */
    uint32_t crc;
};

/* Returns true if the piece's memory must not be freed, nor modified during a checkpoint write. */
static inline bool jetstream_cow_is_pinned(const struct jetstream_cow_epoch *epoch, uint32_t number,
                                           const void *memory)
{
    return (epoch->is_flushing && number + 1 == epoch->number) ||
           (uintptr_t)memory - (uintptr_t)epoch->mapped < epoch->mapped_size;
}
/* Copies a piece. Charges the budget even beyond its limit, because removals must not fail. */
void *jetstream_cow_copy(struct budget *budget, const void *memory, size_t size);
/* Returns writable memory for a piece: its own memory, or a copy. */
void *jetstream_cow_mut(struct jetstream_cow_epoch *epoch, struct budget *budget, uint32_t number,
                        void *memory, size_t size);
/* Frees the piece's memory unless the mapping or a running checkpoint owns it. */
void jetstream_cow_free(const struct jetstream_cow_epoch *epoch, struct budget *budget,
                        uint32_t number, void *memory, size_t size);
