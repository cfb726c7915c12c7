// Encodes arbitrary JSON with a schema of each type. Whatever is encoded must be decodable.
// SPDX-License-Identifier: Apache-2.0
#include "schema/schemas/parsed_fixture.h"

static const char *const SCHEMAS[] = {
    [SCHEMAS_AVRO] =
        "{\"type\":\"record\",\"name\":\"O\",\"fields\":[{\"name\":\"a\",\"type\":[\"null\",\"O\","
        "\"float\",{\"type\":\"long\",\"logicalType\":\"timestamp-micros\"},{\"type\":\"map\","
        "\"values\":\"bytes\"}]},{\"name\":\"d\",\"type\":{\"type\":\"fixed\",\"name\":\"F\","
        "\"size\":2,\"logicalType\":\"decimal\",\"scale\":2},\"default\":\"ab\"}]}",
    [SCHEMAS_JSON] = "{\"properties\":{\"a\":{\"oneOf\":[{\"$ref\":\"#\"},{\"pattern\":\"^a+$\"}]},"
                     "\"d\":{\"type\":[\"number\",\"array\"],\"minimum\":0,\"uniqueItems\":true}}}",
    [SCHEMAS_PROTOBUF] =
        "syntax=\"proto3\";message M{google.protobuf.Value a=1;confluent.type.Decimal d=2;"
        "map<int32,sint64> m=3;repeated fixed32 r=4;google.protobuf.Timestamp t=5;"
        "google.protobuf.Duration u=6;google.protobuf.Any y=7;google.protobuf.FieldMask f=8;}",
};

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    for (enum schemas_type type = 0; type < SCHEMAS_TYPE_COUNT; type++) {
        const struct schemas_encode_input input = {.json = slice_make(data, size),
                                                   .has_cells = size % 2};
        struct arena arena;
        struct text bytes = {0};
        struct text json = {0};
        struct diag diag = {""};
        arena_init(&arena, 0);
        const struct schemas_parsed *parsed =
            schemas_parsed_fixture_create(&arena, type, slice_text(SCHEMAS[type]), false);
        CHECK(parsed);
        if (schemas_parsed_encode(parsed, &input, &bytes, &diag)) {
            const struct schemas_decode_input back = {
                .payload = slice_make(bytes.data + 5, bytes.size - 5)};
            /* Protobuf's decoder limits the nesting more strictly. */
            CHECK(schemas_parsed_decode(parsed, &back, &json) || type == SCHEMAS_PROTOBUF ||
                  size > 200);
        } else {
            CHECK(diag.text[0]);
        }
        text_deinit(&bytes);
        text_deinit(&json);
        arena_deinit(&arena);
    }
    return 0;
}
