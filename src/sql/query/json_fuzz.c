// Fuzzes the JSON scanner: members stay in bounds and in order, and values match their type.
// SPDX-License-Identifier: Apache-2.0
#include <math.h>

#include "sql/query/fields.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void look(struct slice value, struct text *scratch)
{
    int64_t integer;
    double real;
    if (query_json_kind(value) == QUERY_JSON_TEXT)
        (void)query_json_text(value, scratch);
    if (query_json_real(value, &real))
        CHECK(isfinite(real) || slice_equal_text(value, real > 0 ? "9e999" : "-9e999"));
    if (query_json_integer(value, &integer) && query_json_real(value, &real))
        CHECK(fabs(real - (double)integer) <= fabs(real) * 1e-12);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const uint8_t *last = data;
    struct slice text = slice_make(data, size), element;
    struct query_json_member member;
    struct query_fields fields = {0};
    struct text scratch;
    text_init(&scratch);
    if (query_json_begin(&text)) {
        while (query_json_next(&text, &member)) {
            CHECK(member.name.data > last && member.value.data > member.name.data &&
                  member.value.size > 0 && member.value.data + member.value.size <= data + size);
            last = member.value.data;
            look(member.value, &scratch);
        }
        (void)query_json_is_end(text);
    }
    text = slice_make(data, size);
    if (query_json_begin_array(&text))
        while (query_json_next_element(&text, &element))
            look(element, &scratch);
    if (query_fields_discover(&fields, slice_make(data, size), SLICE_NULL) == ERR_OK &&
        fields.count > 0) {
        const struct query_field *one = &fields.list[fields.count - 1];
        struct slice value;
        struct query_wanted wanted = {.fields = &one, .values = &value, .count = 1};
        CHECK(query_fields_extract(&wanted, slice_make(data, size)));
        CHECK(value.data);
    }
    query_fields_deinit(&fields);
    text_deinit(&scratch);
    return 0;
}
