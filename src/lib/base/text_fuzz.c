// Fuzz target of text: numbers, UTF-8, identifiers.
// SPDX-License-Identifier: Apache-2.0
#include <math.h>

#include "lib/base/hash.h"
#include "lib/base/text.h"
#include "lib/base/text_setting.h"
#include "lib/base/uuid.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_numbers(struct slice input)
{
    int64_t number;
    uint64_t unsigned_number;
    double real;
    bool truth;
    struct text text;
    text_init(&text);
    if (text_parse_i64(input, &number)) {
        int64_t again = 0;
        text_add_format(&text, "%lld", (long long)number);
        CHECK(text_parse_i64(text_slice(&text), &again) && again == number);
        CHECK(text_parse_double(input, &real) || input.size > TEXT_DOUBLE_SIZE_MAX);
    }
    if (text_parse_u64(input, &unsigned_number) && unsigned_number <= INT64_MAX)
        CHECK(text_parse_i64(input, &number) && (uint64_t)number == unsigned_number);
    if (text_parse_double(input, &real))
        CHECK(isfinite(real));
    int64_t setting;
    if (text_setting_bool(input, &truth) || text_setting_i64(input, &setting))
        CHECK(text_setting_trim(input).size > 0);
    if (text_parse_bool(input, &truth))
        CHECK(input.size == (truth ? 4 : 5));
    text_deinit(&text);
}

static void check_utf8(struct slice input)
{
    bool is_valid = true;
    for (size_t position = 0; position < input.size;)
        is_valid &= text_utf8_next(input, &position) >= 0;
    CHECK(is_valid == text_is_utf8(input));
    (void)hash_java_string(input);
}

static void check_uuid(struct slice input)
{
    struct uuid uuid;
    char text[UUID_TEXT_SIZE + 1];
    if (!uuid_from_text(input, &uuid))
        return;
    uuid_to_text(&uuid, text);
    CHECK(slice_equal_text(input, text));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct slice input = slice_make(data, size);
    check_numbers(input);
    check_utf8(input);
    check_uuid(input);
    return 0;
}
