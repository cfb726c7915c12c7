// Tests decoding of records written by Confluent's serializers.
// SPDX-License-Identifier: Apache-2.0
#include "schema/schemas/decode.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#define AVRO                                                                                       \
    "{\"type\":\"record\",\"name\":\"O\",\"fields\":[{\"name\":\"id\",\"type\":\"long\"},"         \
    "{\"name\":\"t\",\"type\":[\"null\",\"string\"]},{\"name\":\"l\",\"type\":{\"type\":"          \
    "\"array\","                                                                                   \
    "\"items\":\"double\"}},{\"name\":\"e\",\"type\":{\"type\":\"enum\",\"name\":\"E\","           \
    "\"symbols\":[\"A\",\"B\"]}}]}"
#define PROTOBUF                                                                                   \
    "syntax=\"proto3\";package p;import \"google/protobuf/timestamp.proto\";message M{int32 a=1;"  \
    "google.protobuf.Timestamp t=2;map<string,int32> kv=3;optional string o=4;repeated int32 r=5;" \
    "E e=6;optional M m=7;}enum E{Z=0;Y=1;}"
#define DECIMAL(scale) "{\"type\":\"bytes\",\"logicalType\":\"decimal\",\"scale\":" #scale "}"
#define FIXED(size, logical)                                                                       \
    "{\"type\":\"fixed\",\"name\":\"F\",\"size\":" #size ",\"logicalType\":\"" logical "\"}"
#define KNOWN(type) "syntax=\"proto3\";message M{" type " v=1;}message N{int32 n=1;}"
#define NESTED                                                                                     \
    "syntax=\"proto3\";message O{map<string,string> t=1;message A{int32 a=1;}message B{string "    \
    "b=1;}}"
#define MERGED                                                                                     \
    "syntax=\"proto2\";message O{map<int32,I> m=1;map<string,int32> s=2;optional I i=3;"           \
    "oneof x{int32 a=4;I b=5;}}message I{repeated int32 r=1;}"

static const struct {
    enum schemas_type type;
    const char *schema;
    struct slice payload;
    const char *json; /* NULL: the payload does not match the schema */
} cases[] = {
    {SCHEMAS_AVRO, AVRO, SLICE_LITERAL("\x0a\x02\x02x\x02\x00\x00\x00\x00\x00\x00\xf8\x3f\x00\x02"),
     "{\"id\":5,\"t\":\"x\",\"l\":[1.5],\"e\":\"B\"}"},
    {SCHEMAS_AVRO, AVRO, SLICE_LITERAL("\x0a\x00\x00\x00"),
     "{\"id\":5,\"t\":null,\"l\":[],\"e\":\"A\"}"},
    {SCHEMAS_AVRO, AVRO, SLICE_LITERAL("\x0a\x00\x00\x00\x00"), NULL},
    {SCHEMAS_AVRO, AVRO, SLICE_LITERAL("\x0a\x04\x00\x00"), NULL},
    {SCHEMAS_AVRO, AVRO, SLICE_LITERAL("\x0a"), NULL},
    {SCHEMAS_AVRO, "\"bytes\"", SLICE_LITERAL("ab"), "\"ab\""},
    {SCHEMAS_AVRO, "{\"type\":\"array\",\"items\":\"null\"}",
     SLICE_LITERAL("\xfe\xff\xff\xff\xff\xff\xff\xff\xff\x01"), NULL},
    {SCHEMAS_PROTOBUF, PROTOBUF,
     SLICE_LITERAL("\x00\x08\x03\x12\x02\x08\x09\x1a\x05\x0a\x01x\x10\x01\x22\x01q\x2a\x02\x01\x02"
                   "\x30\x01\x3a\x02\x08\x07"),
     "{\"a\":3,\"t\":9000,\"kv\":{\"x\":1},\"o\":\"q\",\"r\":[1,2],\"e\":\"Y\",\"m\":{\"a\":7,"
     "\"kv\":{},\"r\":[],\"e\":\"Z\"}}"},
    {SCHEMAS_PROTOBUF, PROTOBUF, SLICE_LITERAL("\x00"), "{\"a\":0,\"kv\":{},\"r\":[],\"e\":\"Z\"}"},
    {SCHEMAS_PROTOBUF, PROTOBUF, SLICE_LITERAL("\x02\x02"), NULL},
    {SCHEMAS_PROTOBUF, PROTOBUF, SLICE_LITERAL("\x00\x12\x09"), NULL},
    {SCHEMAS_AVRO, DECIMAL(2), SLICE_LITERAL("12"), "125.94"},
    {SCHEMAS_AVRO, DECIMAL(2), SLICE_LITERAL("\x00"), "0.00"},
    {SCHEMAS_AVRO, DECIMAL(3), SLICE_LITERAL("\xff"), "-0.001"},
    {SCHEMAS_AVRO, DECIMAL(0), SLICE_LITERAL("\x80\x00"), "-32768"},
    {SCHEMAS_AVRO, DECIMAL(-2), SLICE_LITERAL("\x07"), "7E2"},
    {SCHEMAS_AVRO, DECIMAL(2000000000), SLICE_LITERAL("\x07"), "7E-2000000000"},
    {SCHEMAS_AVRO, DECIMAL(true), SLICE_LITERAL("12"), "\"12\""},
    {SCHEMAS_AVRO, DECIMAL(9), SLICE_LITERAL("\x80\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0"),
     "-170141183460469231731687303715.884105728"},
    {SCHEMAS_AVRO, FIXED(3, "decimal"), SLICE_LITERAL("\xff\xff\xfe"), "-2"},
    {SCHEMAS_AVRO, FIXED(16, "uuid"), SLICE_LITERAL("0123456789:;<=>?"),
     "\"30313233-3435-3637-3839-3a3b3c3d3e3f\""},
    {SCHEMAS_AVRO, FIXED(2, "uuid"), SLICE_LITERAL("ab"), "\"ab\""},
    {SCHEMAS_AVRO, FIXED(12, "duration"), SLICE_LITERAL("\1\0\0\0\2\0\0\0\3\0\0\0"),
     "{\"months\":1,\"days\":2,\"milliseconds\":3}"},
    {SCHEMAS_AVRO, "[{\"type\":\"bytes\",\"logicalType\":\"big-decimal\"}]",
     SLICE_LITERAL("\x00\x06\x02\x0f\x02"), "1.5"},
    {SCHEMAS_AVRO,
     "{\"type\":\"record\",\"name\":\"io.debezium.data.VariableScaleDecimal\",\"fields\":["
     "{\"name\":\"scale\",\"type\":\"int\"},{\"name\":\"value\",\"type\":\"bytes\"}]}",
     SLICE_LITERAL("\x02\x02\x0f"), "1.5"},
    {SCHEMAS_AVRO, "{\"type\":\"int\",\"logicalType\":\"date\"}", SLICE_LITERAL("\x0a"), "5"},
    {SCHEMAS_AVRO, "\"float\"", SLICE_LITERAL("\xcd\xcc\xcc\x3d"), "0.1"},
    {SCHEMAS_AVRO, "\"float\"", SLICE_LITERAL("\xff\xff\x7f\x7f"), "3.4028235E38"},
    {SCHEMAS_AVRO, "\"float\"", SLICE_LITERAL("\x00\x00\x80\xff"), "-9e999"},
    {SCHEMAS_AVRO, "\"float\"", SLICE_LITERAL("\x00\x00\xc0\x7f"), "null"},
    {SCHEMAS_PROTOBUF, KNOWN("google.protobuf.Int64Value"), SLICE_LITERAL("\0\n\2\x08*"),
     "{\"v\":42}"},
    {SCHEMAS_PROTOBUF, KNOWN("google.protobuf.StringValue"), SLICE_LITERAL("\0\n\0"),
     "{\"v\":\"\"}"},
    {SCHEMAS_PROTOBUF, KNOWN("google.protobuf.Duration"), SLICE_LITERAL("\0\n\0"),
     "{\"v\":\"0s\"}"},
    {SCHEMAS_PROTOBUF, KNOWN("google.protobuf.Duration"),
     SLICE_LITERAL("\0\n\x0b\x10\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01"),
     "{\"v\":\"-0.000000001s\"}"},
    {SCHEMAS_PROTOBUF, KNOWN("google.protobuf.Any"), SLICE_LITERAL("\0\n\x09\n\3x/N\x12\2\x08\5"),
     "{\"v\":{\"@type\":\"x/N\",\"n\":5}}"},
    {SCHEMAS_PROTOBUF, KNOWN("google.protobuf.Any"), SLICE_LITERAL("\0\n\x08\n\3x/Q\x12\1\xff"),
     "{\"v\":{\"@type\":\"x/Q\",\"value\":{\"base64\":\"/w==\"}}}"},
    {SCHEMAS_PROTOBUF, KNOWN("google.type.Decimal"), SLICE_LITERAL("\0\n\7\n\5+.5e1"),
     "{\"v\":0.5e1}"},
    {SCHEMAS_PROTOBUF, KNOWN("google.type.Decimal"), SLICE_LITERAL("\0\n\6\n\4-01."), "{\"v\":-1}"},
    {SCHEMAS_PROTOBUF, KNOWN("google.type.Decimal"), SLICE_LITERAL("\0\n\0"), "{\"v\":0}"},
    {SCHEMAS_PROTOBUF, KNOWN("google.type.Decimal"), SLICE_LITERAL("\0\n\4\n\0021e"),
     "{\"v\":\"1e\"}"},
    {SCHEMAS_PROTOBUF, KNOWN("google.protobuf.Field.Kind"), SLICE_LITERAL("\0\x08\1"),
     "{\"v\":\"TYPE_DOUBLE\"}"},
    {SCHEMAS_PROTOBUF, NESTED, SLICE_LITERAL("\4\0\0\x08\3"), "{\"a\":3}"},
    {SCHEMAS_PROTOBUF, NESTED, SLICE_LITERAL("\4\0\2\n\1x"), "{\"b\":\"x\"}"},
    {SCHEMAS_PROTOBUF, NESTED, SLICE_LITERAL("\4\0\2\x08\3"), "{\"a\":3}"},
    {SCHEMAS_PROTOBUF, NESTED, SLICE_LITERAL("\4\0\4\n\1x"), "{\"b\":\"x\"}"},
    {SCHEMAS_PROTOBUF, NESTED, SLICE_LITERAL("\4\0\6"), NULL},
    {SCHEMAS_PROTOBUF, MERGED, SLICE_LITERAL("\0\x1a\2\x08\1\x1a\2\x08\2"),
     "{\"i\":{\"r\":[1,2]}}"},
    {SCHEMAS_PROTOBUF, MERGED, SLICE_LITERAL("\0\x2a\0\x20\1"), "{\"a\":1}"},
    {SCHEMAS_PROTOBUF, MERGED, SLICE_LITERAL("\0\x2a\2\x08\1\x20\1\x2a\2\x08\2\x2a\2\x08\3"),
     "{\"b\":{\"r\":[2,3]}}"},
    {SCHEMAS_PROTOBUF, MERGED, SLICE_LITERAL("\0\x12\5\n\1k\x10\1\x12\3\n\1z\x12\5\n\1k\x10\2"),
     "{\"s\":{\"z\":0,\"k\":2}}"},
    {SCHEMAS_PROTOBUF, MERGED, SLICE_LITERAL("\0\n\x0c\x08\1\x08\2\x12\2\x08\1\x12\2\x08\2"),
     "{\"m\":{\"2\":{\"r\":[1,2]}}}"},
    {SCHEMAS_PROTOBUF, MERGED, SLICE_LITERAL("\0\n\6\x08\0\x12\2\x08\1\n\0"), "{\"m\":{\"0\":{}}}"},
    {SCHEMAS_PROTOBUF, MERGED, SLICE_LITERAL("\0\x12\3\n\1\xff"), "{\"s\":{\"\ufffd\":0}}"},
    {SCHEMAS_PROTOBUF, "syntax=\"proto3\";message M{uint32 u=1;sint32 s=2;}",
     SLICE_LITERAL("\0\x08\x83\x80\x80\x80\x10\x10\x83\x80\x80\x80\x10"), "{\"u\":3,\"s\":-2}"},
    {SCHEMAS_JSON, "true", SLICE_LITERAL("{\"a\": 1}"), "{\"a\": 1}"},
};

static void payloads_become_json(void **state)
{
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        const struct schemas_source source = {.type = cases[i].type,
                                              .text = slice_text(cases[i].schema)};
        struct schemas_parsed *parsed;
        struct arena arena;
        struct text text;
        arena_init(&arena, 0);
        text_init(&text);
        assert_int_equal(schemas_parsed_create(&source, false, &arena, &parsed, NULL), ERR_OK);
        const struct schemas_decode_input input = {.payload = cases[i].payload};
        bool is_read = schemas_parsed_decode(parsed, &input, &text);
        if (is_read != (cases[i].json != NULL))
            fail_msg("case %zu: %s", i, text.data ? text.data : "");
        if (is_read)
            assert_string_equal(text.data, cases[i].json);
        text_deinit(&text);
        arena_deinit(&arena);
    }
}

static void head_has_the_id(void **state)
{
    struct schemas_decode_id id;
    struct slice bytes = SLICE_LITERAL("\0\0\0\1\2x");
    assert_true(schemas_decode_id_take(&bytes, &id));
    assert_int_equal(id.number, 258);
    assert_true(slice_equal_text(bytes, "x"));
    bytes = SLICE_LITERAL("\1abcdefghijklmnopx");
    assert_true(schemas_decode_id_take(&bytes, &id));
    assert_int_equal(id.number, -1);
    assert_memory_equal(id.guid, "abcdefghijklmnop", sizeof(id.guid));
    assert_true(slice_equal_text(bytes, "x"));
    struct slice wrong[] = {SLICE_LITERAL("\0\0\0\1"), SLICE_LITERAL("\0\xff\0\0\1"),
                            SLICE_LITERAL("\1abcdef"), SLICE_LITERAL("{\"a\":1}"), SLICE_NULL};
    for (size_t i = 0; i < COUNT_OF(wrong); i++)
        assert_false(schemas_decode_id_take(&wrong[i], &id));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(payloads_become_json),
        cmocka_unit_test(head_has_the_id),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
