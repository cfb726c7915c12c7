// Fuzzes the reader of a sink's entries, which must also read what its writer makes of them.
// SPDX-License-Identifier: Apache-2.0
#include <stdint.h>

#include "lib/database/entries.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct database_entries one, two;
    struct arena arena = {0};
    struct text text = {0};
    if (database_entries_decode(slice_make(data, size), 0, &arena, &one) == ERR_OK) {
        database_entries_encode(&one, &text);
        CHECK(database_entries_decode(text_slice(&text), 0, &arena, &two) == ERR_OK);
        CHECK(one.count == two.count && one.streak == two.streak);
        for (size_t i = 0; i < one.count; i++)
            CHECK(one.list[i].state == two.list[i].state &&
                  slice_equal(one.list[i].row.value, two.list[i].row.value));
    }
    text_deinit(&text);
    arena_deinit(&arena);
    return 0;
}
