// Tests that messages survive the conversion to records byte for byte.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/stream/record.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

#define T(text) SLICE_LITERAL(text)

/* A message that is stored and read back. */
struct round {
    struct arena arena;
    struct build_record made;
    struct codec_output batch;
    struct record record;
    struct text scratch;
    struct jetstream_parts read;
};

static void round_go(struct round *round, const struct jetstream_parts *parts, struct slice prefix)
{
    struct build build;
    struct jetstream_record_context place = {.key_prefix = prefix};
    arena_init(&round->arena, 0);
    text_init(&round->scratch);
    codec_output_init(&round->batch, 1 << 20);
    build_init(&build, 1 << 20);
    assert_int_equal(jetstream_record_build(parts, prefix, &round->arena, &round->made), ERR_OK);
    assert_int_equal(build_add(&build, &round->made), ERR_OK);
    assert_int_equal(build_finish(&build, &round->batch), ERR_OK);
    build_deinit(&build);
    struct slice rest =
        slice_make(round->batch.data + BATCH_HEADER_SIZE, round->batch.size - BATCH_HEADER_SIZE);
    assert_int_equal(record_next(&rest, &round->record), ERR_OK);
    assert_int_equal(
        jetstream_record_read(&place, true, &round->record, &round->scratch, &round->read), ERR_OK);
    assert_true(slice_equal(round->read.subject, parts->subject));
    assert_true(slice_equal(round->read.header, parts->header));
    assert_true(slice_equal(round->read.payload, parts->payload));
}

static void round_end(struct round *round)
{
    arena_deinit(&round->arena);
    text_deinit(&round->scratch);
    codec_output_deinit(&round->batch);
}

static void headers_come_back_as_they_were(void **state)
{
    static const struct slice blocks[] = {
        SLICE_LITERAL(""),
        SLICE_LITERAL("NATS/1.0\r\n\r\n"),
        SLICE_LITERAL("NATS/1.0\r\nA: b\r\n\r\n"),
        SLICE_LITERAL("NATS/1.0\r\nA: b\r\nA: \r\nC: d e\r\n\r\n"),
        SLICE_LITERAL("NATS/1.0\r\nA:b\r\n\r\n"),
        SLICE_LITERAL("NATS/1.0\r\nA:  b \r\n\r\n"),
        SLICE_LITERAL("NATS/1.0 503\r\nA: b\r\n\r\n"),
        SLICE_LITERAL("NATS/1.0\r\nLeat-Subject: x\r\n\r\n"),
        SLICE_LITERAL("NATS/1.0\r\nLeat-Block: x\r\n\r\n"),
        SLICE_LITERAL("NATS/1.0\r\nLeat-Key: x\r\nB: c\r\n\r\n"),
        SLICE_LITERAL("nonsense"),
    };
    for (size_t i = 0; i < COUNT_OF(blocks); i++) {
        struct round round;
        struct jetstream_parts parts = {T("a.b"), blocks[i], T("hello")};
        round_go(&round, &parts, SLICE_NULL);
        round_end(&round);
        round_go(&round, &parts, T("$KV.b.")); /* a subject outside the bucket */
        round_end(&round);
    }
}

static void a_record_says_what_kafka_clients_want(void **state)
{
    struct round round;
    struct jetstream_parts parts = {T("a.b"), T("NATS/1.0\r\nColour: blue\r\n\r\n"), T("v")};
    round_go(&round, &parts, SLICE_NULL);
    assert_true(slice_equal_text(round.made.key, "a.b"));
    assert_int_equal(round.made.header_count, 1);
    assert_true(slice_equal_text(round.made.headers[0].key, "Colour"));
    assert_true(slice_equal_text(round.made.headers[0].value, "blue"));
    round_end(&round);
    parts.header = T("NATS/1.0\r\nLeat-Key: ann\r\n\r\n");
    round_go(&round, &parts, SLICE_NULL);
    assert_true(slice_equal_text(round.made.key, "ann"));
    round_end(&round);
}

static void a_bucket_has_keys_and_deletions(void **state)
{
    struct round round;
    uint8_t memory[64];
    struct slice prefix = jetstream_record_prefix(T("KV_b"), memory);
    assert_true(slice_equal_text(prefix, "$KV.b."));
    assert_null(jetstream_record_prefix(T("ORDERS"), memory).data);
    struct jetstream_parts parts = {T("$KV.b.k.1"), T(""), T("v")};
    round_go(&round, &parts, prefix);
    assert_true(slice_equal_text(round.made.key, "k.1"));
    round_end(&round);
    parts.header = T("NATS/1.0\r\nKV-Operation: DEL\r\n\r\n");
    parts.payload = T("");
    round_go(&round, &parts, prefix);
    assert_null(round.made.value.data);
    round_end(&round);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(headers_come_back_as_they_were),
        cmocka_unit_test(a_record_says_what_kafka_clients_want),
        cmocka_unit_test(a_bucket_has_keys_and_deletions),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
