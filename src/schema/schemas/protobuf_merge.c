// Sorts the entries of a Protobuf message by field, and searches them.
// SPDX-License-Identifier: Apache-2.0
#include "schema/schemas/protobuf_merge.h"

#include <stdlib.h>

#define ENTRY   struct schemas_protobuf_entry
#define ENTRIES struct schemas_protobuf_entries

static int compare(const void *a, const void *b)
{
    const ENTRY *one = a;
    const ENTRY *two = b;
    if (one->number != two->number)
        return one->number < two->number ? -1 : 1;
    return (one->start > two->start) - (one->start < two->start);
}

enum err schemas_protobuf_merge(ENTRIES parts, int32_t number_max, struct arena *arena,
                                ENTRIES *out)
{
    ENTRY entry;
    size_t count = 0;
    for (size_t i = 0; i < parts.count; i++)
        for (struct slice in = parts.list[i].bytes; in.size > 0; count++)
            if (!schemas_protobuf_take_entry(&in, number_max, &entry))
                return ERR_INVALID;
    *out = (ENTRIES){.list = arena_alloc_array(arena, count, sizeof(entry))};
    if (!out->list)
        return ERR_NO_MEMORY;
    for (size_t i = 0; i < parts.count; i++) {
        struct slice in = parts.list[i].bytes;
        while (in.size > 0 && schemas_protobuf_take_entry(&in, number_max, &out->list[out->count]))
            out->count++;
    }
    if (count > 1)
        qsort(out->list, count, sizeof(entry), compare);
    return ERR_OK;
}

static size_t first_of(const ENTRIES *entries, int64_t number)
{
    size_t low = 0;
    size_t high = entries->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (entries->list[middle].number < number)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

ENTRIES schemas_protobuf_entries_of(const ENTRIES *entries, int64_t number)
{
    size_t first = first_of(entries, number);
    return (ENTRIES){entries->list + first, first_of(entries, number + 1) - first};
}

ENTRIES schemas_protobuf_in_effect(const struct schemas_protobuf_block *block,
                                   const struct schemas_protobuf_field *field,
                                   const ENTRIES *entries)
{
    ENTRIES own = schemas_protobuf_entries_of(entries, field->number);
    const struct schemas_protobuf_field *other = block->fields;
    for (; other && own.count > 0; other = other->next) {
        if (other->oneof != field->oneof || other->number == field->number)
            continue;
        ENTRIES rivals = schemas_protobuf_entries_of(entries, other->number);
        const uint8_t *cleared = rivals.count > 0 ? rivals.list[rivals.count - 1].start : NULL;
        while (cleared && own.count > 0 && own.list->start < cleared)
            own = (ENTRIES){own.list + 1, own.count - 1};
    }
    return own;
}
