// Encodes the message ids of a cut part by part, so that they are never copied as a whole.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/cut/cut.h"
#include "jetstream/stream/state.h"

/* The payload of a cut's last record. A zeroed struct is an empty payload. */
struct jetstream_cut_ids {
    struct jetstream_dedup *dedup; /* pinned */
    size_t size;
    size_t encoded_size;
    struct jetstream_dedup_iter next;
    struct jetstream_cut_list list;
    struct text unread; /* encoded, but beyond the last read */
};

/* Appends the start of a record with the ids of these sequences to body, unless there are none. */
void jetstream_cut_ids_init(struct jetstream_cut_ids *ids, struct jetstream_dedup *dedup,
                            struct jetstream_cut_range seqs, struct text *body);
void jetstream_cut_ids_deinit(struct jetstream_cut_ids *ids);
/* Appends size bytes of the payload to out, or sets its `failed`. position is 0, or the end of the
 * previous read if that has succeeded. */
void jetstream_cut_ids_read(struct jetstream_cut_ids *ids, size_t position, size_t size,
                            struct text *out);
