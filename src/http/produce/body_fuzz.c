// Parses any text as a produce request of each format. JSON data must stay valid JSON.
// SPDX-License-Identifier: Apache-2.0
#include "http/produce/body.h"
#include "lib/json/json.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void parse(struct slice input, enum produce_format format)
{
    struct produce_body body;
    struct produce_record record;
    struct json_node *node;
    struct arena arena;
    if (produce_body_open(input, format, &body))
        return;
    arena_init(&arena, 0);
    for (size_t i = 0; i < body.count; i++) {
        produce_body_next(&body, &arena, &record);
        bool is_json = format == PRODUCE_JSON || record.value_format == PRODUCE_JSON;
        if (!record.status && is_json && record.record.value.data)
            CHECK(json_parse(record.record.value, JSON_TREE_VERBATIM, &arena, &node) == ERR_OK);
    }
    CHECK(body.objects.size == 0);
    arena_deinit(&arena);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    parse(slice_make(data, size), PRODUCE_ABSENT);
    parse(slice_make(data, size), PRODUCE_BINARY);
    parse(slice_make(data, size), PRODUCE_JSON);
    return 0;
}
