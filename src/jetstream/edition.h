// Which memory of an index may be written: what its file has, or gets just now, stays as it is.
// SPDX-License-Identifier: Apache-2.0
//
// An index lies in pieces: pages of its subjects, and blocks of messages. Who writes to a piece
// asks first whether it belongs to the edition; one that does not is taken into it, by a copy if a
// helper thread is writing pieces to the file. So a checkpoint takes no longer than it takes to
// begin the next edition, and has the pieces that have changed. A start maps the file, and so does
// a checkpoint with many new pieces. Mapped memory is written in its place: the file does not get
// that, and keeps the room of such pieces until the next mapping.
#pragma once

#include "base/budget.h"
#include "base/slice.h"

struct jetstream_edition {
    uint32_t number;       /* of the pieces that may be written */
    bool is_leaving;       /* those of the number before are being written to the file */
    const uint8_t *mapped; /* the file's memory; NULL: none */
    size_t mapped_size;
    struct budget_overhead written; /* bytes of it that were written */
    size_t size;                    /* bytes of the pieces with the number, or more */
};

/* The number of a piece that is as the file has it; 0: and nobody has written to it since the
 * file was mapped. */
#define JETSTREAM_EDITION_STORED UINT32_MAX

/* A piece as the file has it. */
struct jetstream_copy {
    uint32_t unit; /* place in the file; 0: none */
    uint32_t size; /* bytes */
    uint32_t crc;
};

/* Whether the piece's memory is not to be freed, nor written while pieces are leaving. */
static inline bool jetstream_edition_keeps(const struct jetstream_edition *edition, uint32_t number,
                                           const void *memory)
{
    return (edition->is_leaving && number + 1 == edition->number) ||
           (uintptr_t)memory - (uintptr_t)edition->mapped < edition->mapped_size;
}
/* A copy of a piece. Charges even beyond the budget, because removals must not fail. */
void *jetstream_edition_copy(struct budget *budget, const void *memory, size_t size);
/* The memory for a piece that shall be written: its own, or a copy. */
void *jetstream_edition_take(struct jetstream_edition *edition, struct budget *budget,
                             uint32_t number, void *memory, size_t size);
/* Frees the piece's memory unless somebody else does. */
void jetstream_edition_free(const struct jetstream_edition *edition, struct budget *budget,
                            uint32_t number, void *memory, size_t size);
