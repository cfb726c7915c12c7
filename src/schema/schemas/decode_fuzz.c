// Decodes arbitrary payloads with an Avro schema (first byte odd) or a Protobuf schema.
// SPDX-License-Identifier: Apache-2.0
#include "schema/schemas/parsed_fixture.h"

#define AVRO                                                                                       \
    "{\"type\":\"record\",\"name\":\"O\",\"fields\":[{\"name\":\"id\",\"type\":\"long\"},"         \
    "{\"name\":\"u\",\"type\":[\"null\",\"string\",\"O\"]},{\"name\":\"l\",\"type\":{\"type\":"    \
    "\"array\",\"items\":[\"null\",\"double\"]}},{\"name\":\"m\",\"type\":{\"type\":\"map\","      \
    "\"values\":{\"type\":\"fixed\",\"name\":\"F\",\"size\":3}}},{\"name\":\"e\",\"type\":{"       \
    "\"type\":\"enum\",\"name\":\"E\",\"symbols\":[\"A\",\"B\"]}},{\"name\":\"d\",\"type\":"       \
    "{\"type\":\"bytes\",\"logicalType\":\"big-decimal\"}}]}"
#define PROTOBUF                                                                                   \
    "syntax=\"proto3\";import \"google/protobuf/timestamp.proto\";message M{int32 a=1;"            \
    "google.protobuf.Timestamp t=2;map<string,M> kv=3;optional string o=4;repeated int32 r=5;"     \
    "repeated double d=8;E e=6;optional M m=7;message Q{sint64 x=1;}message R{string y=1;}"        \
    "google.protobuf.Any any=9;google.protobuf.Struct s=10;google.protobuf.Duration u=11;"         \
    "google.protobuf.FieldMask f=12;google.type.Decimal g=13;confluent.type.Decimal c=14;"         \
    "}enum E{Z=0;Y=1;}"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    bool is_avro = size > 0 && data[0] % 2 == 1;
    struct arena arena;
    struct text text;
    if (size == 0)
        return 0;
    arena_init(&arena, 0);
    text_init(&text);
    const struct schemas_parsed *parsed = schemas_parsed_fixture_create(
        &arena, is_avro ? SCHEMAS_AVRO : SCHEMAS_PROTOBUF,
        is_avro ? SLICE_LITERAL(AVRO) : SLICE_LITERAL(PROTOBUF), false);
    CHECK(parsed);
    const struct schemas_decode_input input = {.payload = slice_make(data + 1, size - 1)};
    (void)!schemas_parsed_decode(parsed, &input, &text);
    text_deinit(&text);
    arena_deinit(&arena);
    return 0;
}
