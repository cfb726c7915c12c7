// Properties that must hold for every accepted schema, whatever its type.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "schema/schemas/diffs.h"
#include "schema/schemas/parsed.h"

#define PARSED_FIXTURE_ARENA_SIZE_MAX ((size_t)1 << 30)

static inline struct schemas_parsed *schemas_parsed_fixture_create(struct arena *arena,
                                                                   enum schemas_type type,
                                                                   struct slice text,
                                                                   bool is_lenient)
{
    const struct schemas_source source = {.type = type, .text = text};
    struct schemas_parsed *parsed;
    struct diag diag = {0};
    enum err err = schemas_parsed_create(&source, is_lenient, arena, &parsed, &diag);
    CHECK(err != ERR_INVALID || diag.text[0]);
    return err ? NULL : parsed;
}

/* Canonicalization must be idempotent, and a schema must be compatible with itself. */
static inline void schemas_parsed_fixture_check(enum schemas_type type, struct slice text)
{
    struct arena arena;
    struct text first;
    struct text second;
    struct schemas_diffs diffs;
    arena_init(&arena, PARSED_FIXTURE_ARENA_SIZE_MAX);
    text_init(&first);
    text_init(&second);
    (void)schemas_parsed_fixture_create(&arena, type, text, true);
    struct schemas_parsed *parsed = schemas_parsed_fixture_create(&arena, type, text, false);
    if (parsed) {
        schemas_parsed_write(parsed, SCHEMAS_FORM_PLAIN, &arena, &first);
        struct schemas_parsed *again =
            schemas_parsed_fixture_create(&arena, type, text_slice(&first), false);
        CHECK(again);
        schemas_parsed_write(again, SCHEMAS_FORM_PLAIN, &arena, &second);
        CHECK(slice_equal(text_slice(&first), text_slice(&second)));
        schemas_diffs_init(&diffs, &arena);
        schemas_parsed_compare(again, parsed, false, &diffs);
        CHECK(diffs.count == 0 || schemas_diffs_over_limit(&diffs));
        for (enum schemas_form form = SCHEMAS_FORM_EQUAL; form <= SCHEMAS_FORM_DESCRIPTOR; form++)
            schemas_parsed_write(again, form, &arena, &second);
    }
    text_deinit(&first);
    text_deinit(&second);
    arena_deinit(&arena);
}
