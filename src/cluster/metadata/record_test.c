// Tests the decoder on one record of each kind that a real controller wrote.
// SPDX-License-Identifier: Apache-2.0
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include "cluster/metadata/record.h"

#include <cmocka.h>

struct sample {
    const char *hex;
    uint32_t type;
};

static const struct sample samples[] = {
    {"0100040000000100527bba7543c447d0a17002a900dc1def00000000000000440309494e5445524e414c"
     "0a3132372e302e302e3171b700000007434c49454e540a3132372e302e302e3171b80000000814747261"
     "6e73616374696f6e2e76657273696f6e000000020021656c696769626c652e6c65616465722e7265706c"
     "696361732e76657273696f6e0000000100116d657461646174612e76657273696f6e0007001e000e7368"
     "6172652e76657273696f6e00000001000e6b726166742e76657273696f6e00000001000e67726f75702e"
     "76657273696f6e00000001001073747265616d732e76657273696f6e0000000100037231010001001102"
     "1e0f1a3f53d7a98f378b55d854102f02",
     CLUSTER_RECORD_REGISTER_BROKER},
    {"0102000274d20a3a69b4c64b228c80a3b3a643e7c400", CLUSTER_RECORD_TOPIC},
    {"01030200000000d20a3a69b4c64b228c80a3b3a643e7c403000000010000000203000000010000000201"
     "01000000010000000000000000031e0f1a3f53d7a98f378b55d854102f02bb31d40ccd1cffeed9e9e203"
     "eed1c8d600",
     CLUSTER_RECORD_PARTITION},
    {"0104000401146d696e2e696e73796e632e7265706c69636173023100", CLUSTER_RECORD_CONFIG},
    {"01050200000000dd16095028df4ff7b55dface7ed0b63e01060101", CLUSTER_RECORD_PARTITION_CHANGE},
    {"01050200000001ade83dd6d3c145b1b6fcc8f0499dd4120100050200000001",
     CLUSTER_RECORD_PARTITION_CHANGE},
    {"01050200000001dd16095028df4ff7b55dface7ed0b63e020005020000000106050200000002",
     CLUSTER_RECORD_PARTITION_CHANGE},
    {"01050200000000ade83dd6d3c145b1b6fcc8f0499dd4120200050200000001010400000001",
     CLUSTER_RECORD_PARTITION_CHANGE},
    {"01050200000000dd16095028df4ff7b55dface7ed0b63e03000502000000010104000000010605020000"
     "0002",
     CLUSTER_RECORD_PARTITION_CHANGE},
    {"010502000000008e8e8c8192b84c1aa44a917559b666ce06000502000000020104000000020205020000"
     "0002030101040101081102bb31d40ccd1cffeed9e9e203eed1c8d6",
     CLUSTER_RECORD_PARTITION_CHANGE},
    {"01050200000001d20a3a69b4c64b228c80a3b3a643e7c401010400000002",
     CLUSTER_RECORD_PARTITION_CHANGE},
    {"010502000000008e8e8c8192b84c1aa44a917559b666ce04020903000000020000000103050200000001"
     "04050200000002082103bb31d40ccd1cffeed9e9e203eed1c8d61e0f1a3f53d7a98f378b55d854102f02",
     CLUSTER_RECORD_PARTITION_CHANGE},
    {"010900752a6d5d2e4245ebb02238e3c1519c7200", CLUSTER_RECORD_REMOVE_TOPIC},
    {"010b0006616c696365011b316965316a3763717574743462326f6662396d6f7777326e6a6b21361f8d89"
     "7a4a6222933f4da7a53b0ddc6bfff36565e513353d88a18c9a2c59ef213c12a46c977acff6cd43bb18b1"
     "98008bb1bd9dda3d61871999edbd0987c2eec90000100000",
     CLUSTER_RECORD_USER_SCRAM_CREDENTIAL},
    {"010c00116d657461646174612e76657273696f6e001e00", CLUSTER_RECORD_FEATURE_LEVEL},
    {"010e00020a636c69656e742d6964036331001370726f64756365725f627974655f72617465412e848000"
     "0000000000",
     CLUSTER_RECORD_CLIENT_QUOTA},
    {"010f0000000001000000000000004400000000000003e800", CLUSTER_RECORD_PRODUCER_IDS},
    {"011100000000010000000000000044010001ff", CLUSTER_RECORD_BROKER_REGISTRATION_CHANGE},
    {"0111000000000200000000000000e401000101", CLUSTER_RECORD_BROKER_REGISTRATION_CHANGE},
    {"01110100000002000000000000056601010101", CLUSTER_RECORD_BROKER_REGISTRATION_CHANGE},
    {"01110300000001000000000000004401030101", CLUSTER_RECORD_BROKER_REGISTRATION_CHANGE},
    {"01140000", CLUSTER_RECORD_NO_OP},
    {"01170001001212426f6f747374726170207265636f726473", CLUSTER_RECORD_BEGIN_TRANSACTION},
    {"01180000", CLUSTER_RECORD_END_TRANSACTION},
    {"011b0000000064ff705882d80f4721b3be94b5442e6b4c00020b434f4e54524f4c4c45520a3132372e30"
     "2e302e3171ad000000080e67726f75702e76657273696f6e00000001000e6b726166742e76657273696f"
     "6e0000000100116d657461646174612e76657273696f6e0007001e000e73686172652e76657273696f6e"
     "00000001001073747265616d732e76657273696f6e0000000100147472616e73616374696f6e2e766572"
     "73696f6e000000020021656c696769626c652e6c65616465722e7265706c696361732e76657273696f6e"
     "000000010000",
     CLUSTER_RECORD_REGISTER_CONTROLLER},
    {"011c00145f5f7472616e73616374696f6e5f737461746500", CLUSTER_RECORD_CLEAR_ELR},
};

static uint8_t nibble_of(char digit)
{
    return (uint8_t)(digit >= 'a' ? digit - 'a' + 10 : digit - '0');
}

static size_t bytes_of(const char *hex, uint8_t *out)
{
    size_t size = 0;
    for (; hex[2 * size]; size++)
        out[size] = (uint8_t)(nibble_of(hex[2 * size]) << 4 | nibble_of(hex[2 * size + 1]));
    return size;
}

/* Records re-encode to the same bytes, except for old versions. */
static void test_records_of_a_real_controller(void **state)
{
    for (size_t i = 0; i < COUNT_OF(samples); i++) {
        uint8_t bytes[1024];
        struct slice value = slice_make(bytes, bytes_of(samples[i].hex, bytes));
        struct cluster_record record;
        struct wire_writer w;
        struct arena arena;
        struct diag diag = {""};
        arena_init(&arena, 0);
        wire_writer_init_growing(&w);
        if (cluster_record_decode(value, &arena, &record, &diag) != ERR_OK)
            fail_msg("%s", diag.text);
        assert_int_equal(record.type, samples[i].type);
        cluster_record_encode(&record, &w);
        if (w.data[2] == bytes[2])
            assert_true(slice_equal(wire_writer_output(&w), value));
        assert_int_equal(
            cluster_record_decode(slice_make(bytes, value.size - 1), &arena, &record, &diag),
            ERR_CORRUPT);
        bytes[value.size] = 0;
        assert_int_equal(
            cluster_record_decode(slice_make(bytes, value.size + 1), &arena, &record, &diag),
            ERR_CORRUPT);
        wire_writer_deinit(&w);
        arena_deinit(&arena);
    }
}

static void test_what_kafka_does_not_write_is_named(void **state)
{
    static const struct {
        const uint8_t bytes[4];
        const char *why;
    } cases[] = {
        {{1, 6, 0, 0},
         "a metadata record has type 6 (unknown), version 0, which this node does not "
         "know"},
        {{1, 99, 0, 0},
         "a metadata record has type 99 (unknown), version 0, which this node does "
         "not know"},
        {{1, 20, 1, 0},
         "a metadata record has type 20 (NO_OP), version 1, which this node does not "
         "know"},
        {{2, 20, 0, 0}, "a metadata record has frame version 2"},
    };
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        struct cluster_record record;
        struct diag diag = {""};
        assert_int_equal(cluster_record_decode(slice_make(cases[i].bytes, sizeof(cases[i].bytes)),
                                               NULL, &record, &diag),
                         ERR_UNSUPPORTED);
        assert_string_equal(diag.text, cases[i].why);
    }
}

static void test_a_stored_record_has_version_0_and_no_tags(void **state)
{
    const enum cluster_record_type type = CLUSTER_RECORD_REMOVE_DELEGATION_TOKEN;
    const struct slice stored = SLICE_LITERAL("\1\32\0\3id\0");
    const struct slice tagged = SLICE_LITERAL("\1\32\0\3id\1\5\1\0");
    struct cluster_record record;
    struct text text;
    assert_true(cluster_record_load(stored, type, &record));
    text_init(&text);
    cluster_record_store(&record, &text);
    assert_true(slice_equal(text_slice(&text), stored));
    text_deinit(&text);
    assert_int_equal(cluster_record_decode(tagged, NULL, &record, NULL), ERR_OK);
    assert_false(cluster_record_load(tagged, type, &record));
    assert_false(cluster_record_load(stored, CLUSTER_RECORD_TOPIC, &record));
    assert_false(cluster_record_load(SLICE_LITERAL("\1\32\1\3id\0"), type, &record));
    for (size_t size = 0; size < stored.size; size++)
        assert_false(cluster_record_load(slice_make(stored.data, size), type, &record));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_records_of_a_real_controller),
        cmocka_unit_test(test_what_kafka_does_not_write_is_named),
        cmocka_unit_test(test_a_stored_record_has_version_0_and_no_tags),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
