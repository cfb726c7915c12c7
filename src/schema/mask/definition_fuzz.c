// Parses arbitrary definitions; an accepted one must be accepted again after it is written.
// SPDX-License-Identifier: Apache-2.0
#include "schema/mask/definition.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct arena arena = {0};
    struct text text = {0};
    struct diag diag = {""};
    struct mask_definition first;
    struct mask_definition second;
    if (mask_definition_parse(slice_make(data, size), &arena, &first, &diag)) {
        CHECK(diag.text[0]);
    } else if (size < MASK_DEFINITION_SIZE_MAX / 8) {
        mask_definition_write(&first, &text);
        CHECK(mask_definition_parse(text_slice(&text), &arena, &second, NULL) == ERR_OK);
        CHECK(first.rule_count == second.rule_count && first.key_method == second.key_method);
    }
    text_deinit(&text);
    arena_deinit(&arena);
    return 0;
}
