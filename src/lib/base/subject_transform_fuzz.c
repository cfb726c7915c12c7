// Fuzzes subject transforms with arbitrary input of the form "source target subject".
// SPDX-License-Identifier: Apache-2.0
#include "lib/base/subject_transform.h"

#include "lib/base/subject.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static struct slice next_word(struct slice *rest)
{
    const uint8_t *space = rest->size > 0 ? memchr(rest->data, ' ', rest->size) : NULL;
    struct slice word = slice_make(rest->data, space ? (size_t)(space - rest->data) : rest->size);
    *rest = space ? slice_make(space + 1, rest->size - word.size - 1) : SLICE_NULL;
    return word;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct slice rest = slice_make(data, size);
    struct slice source = next_word(&rest);
    struct slice target = next_word(&rest);
    struct subject_transform transform;
    struct arena arena;
    struct text text;
    arena_init(&arena, 64 << 20);
    text_init(&text);
    if (!subject_transform_make(&arena, source, target, &transform) &&
        subject_matches(rest, source)) {
        subject_transform_apply(&transform, rest, 7, &text);
        CHECK(text.failed || text.size <= (size + 16) * (size + 16));
    }
    text_deinit(&text);
    arena_deinit(&arena);
    return 0;
}
