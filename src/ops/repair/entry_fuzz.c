// Parses any text as an action. A valid one must survive writing, and keep its replica count.
// SPDX-License-Identifier: Apache-2.0
#include "lib/json/json.h"
#include "ops/repair/entry.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct repair_entry entry, again;
    struct arena arena;
    struct text text = {0};
    arena_init(&arena, 0);
    if (repair_entry_parse(slice_make(data, size), &arena, &entry)) {
        struct json_writer *w = JSON_WRITER(&text, JSON_PLAIN);
        int32_t *target = arena_alloc_array(&arena, entry.replica_count, sizeof(*target));
        size_t dropped = repair_entry_is_election(&entry)
                             ? 0
                             : 1 + entry.also_count - repair_entry_copy_count(&entry);
        CHECK(repair_entry_target(&entry, target) + dropped == entry.replica_count);
        json_object(w, NULL);
        repair_entry_write(&entry, w);
        json_end(w);
        CHECK(repair_entry_parse(text_slice(&text), &arena, &again) && again.to == entry.to);
    }
    text_deinit(&text);
    arena_deinit(&arena);
    return 0;
}
