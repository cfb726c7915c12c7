// Parses any text as a produce request of each format. JSON data must stay valid JSON.
// SPDX-License-Identifier: Apache-2.0
#include "lib/json/json.h"
#include "service/rest/body.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void parse(struct slice input, enum rest_format format)
{
    struct rest_body body;
    struct rest_record record;
    struct json_node *node;
    struct arena arena;
    if (rest_body_open(input, format, &body))
        return;
    arena_init(&arena, 0);
    for (size_t i = 0; i < body.count; i++) {
        rest_body_next(&body, &arena, &record);
        bool is_json = format == REST_JSON || record.value_format == REST_JSON;
        if (!record.status && is_json && record.record.value.data)
            CHECK(json_parse(record.record.value, JSON_TREE_VERBATIM, &arena, &node) == ERR_OK);
    }
    CHECK(body.objects.size == 0);
    arena_deinit(&arena);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    parse(slice_make(data, size), REST_ABSENT);
    parse(slice_make(data, size), REST_BINARY);
    parse(slice_make(data, size), REST_JSON);
    return 0;
}
