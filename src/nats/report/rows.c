// Collects up to twice the wanted rows, and then drops the later half.
// SPDX-License-Identifier: Apache-2.0
#include "nats/report/rows.h"

#include <stdlib.h>

#define CAPACITY_MIN ((size_t)64)

static int compare(const void *a, const void *b)
{
    const struct nats_row *left = a, *right = b;
    if (left->weight != right->weight)
        return left->weight > right->weight ? -1 : 1;
    if (left->id != right->id)
        return left->id < right->id ? -1 : 1;
    return left->number < right->number ? -1 : left->number > right->number;
}

void nats_rows_init(struct nats_rows *rows, uint64_t offset, uint64_t limit)
{
    *rows = (struct nats_rows){.wanted_count = offset + MIN(limit, UINT64_MAX - offset)};
}

void nats_rows_deinit(struct nats_rows *rows)
{
    for (size_t i = 0; i < rows->count; i++)
        text_deinit(&rows->list[i].text);
    free(rows->list);
}

void nats_rows_cut(struct nats_rows *rows)
{
    if (rows->count > 0)
        qsort(rows->list, rows->count, sizeof(*rows->list), compare);
    while (rows->count > rows->wanted_count)
        text_deinit(&rows->list[--rows->count].text);
    rows->is_cut = rows->count == rows->wanted_count;
}

struct text *nats_rows_offer(struct nats_rows *rows, uint64_t weight, uint64_t id)
{
    const struct nats_row row = {.weight = weight, .id = id, .number = rows->total++};
    if (rows->wanted_count == 0)
        return NULL;
    if (rows->count / 2 >= rows->wanted_count)
        nats_rows_cut(rows);
    if (rows->is_cut && compare(&row, &rows->list[rows->wanted_count - 1]) > 0)
        return NULL;
    if (rows->count == rows->capacity) {
        size_t capacity = MAX(rows->capacity * 2, CAPACITY_MIN);
        struct nats_row *list = reallocarray(rows->list, capacity, sizeof(*list));
        rows->failed |= !list;
        if (!list)
            return NULL;
        rows->list = list;
        rows->capacity = capacity;
    }
    rows->list[rows->count] = row;
    return &rows->list[rows->count++].text;
}
