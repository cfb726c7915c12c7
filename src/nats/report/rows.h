// Keeps the first rows of a sorted report, so that a page does not cost the text of all rows.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/text.h"

struct nats_row {
    uint64_t weight; /* the greatest comes first, then the lowest id, then the earliest row */
    uint64_t id;
    uint64_t number;
    struct text text;
};

struct nats_rows {
    struct nats_row *list;
    size_t count;
    size_t capacity;
    uint64_t wanted_count;
    uint64_t total; /* of the rows that were offered */
    bool is_cut;    /* the list begins with wanted_count sorted rows */
    bool failed;    /* out of memory */
};

void nats_rows_init(struct nats_rows *rows, uint64_t offset, uint64_t limit);
void nats_rows_deinit(struct nats_rows *rows);
/* Counts a row, and returns its empty text, which is valid until the next call. Returns NULL if the
 * row follows the page, or if out of memory. */
struct text *nats_rows_offer(struct nats_rows *rows, uint64_t weight, uint64_t id);
/* Sorts the list, and drops the rows that follow the page. */
void nats_rows_cut(struct nats_rows *rows);
