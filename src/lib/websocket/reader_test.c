// Tests compressed messages: the inflated output, its memory use and invalid data.
// SPDX-License-Identifier: Apache-2.0
#include "lib/websocket/reader.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>

#include "lib/websocket/deflate.h"

#define SIZE 200000u

static uint8_t *plain_new(void)
{
    uint8_t *plain = malloc(SIZE);
    for (uint32_t i = 0; i < SIZE; i++)
        plain[i] = (uint8_t)(i % 1000 < 500 ? 'a' : i * 2654435761u >> 24);
    return plain;
}

/* Compresses as the server does, and decodes the result as if from a client that does not mask. */
static void what_is_packed_comes_back(void **state)
{
    uint8_t *plain = plain_new();
    uint8_t *out = malloc(SIZE + 1); /* one spare byte for the end of the message */
    size_t size = 0;
    struct budget budget;
    budget_init(&budget, 1 << 20);
    struct websocket_deflate *compressor = websocket_deflate_new();
    struct websocket_reader reader = {
        .budget = &budget, .allows_compressed = true, .is_unmasked = true};
    struct slice rest = slice_make(plain, SIZE);
    assert_int_equal(websocket_deflate_finish(compressor).size, 0);
    while (rest.size > 0) {
        websocket_deflate_add(compressor, &rest);
        struct slice frame = websocket_deflate_finish(compressor);
        while (frame.size > 0 || websocket_reader_has_output(&reader)) {
            struct websocket_taken taken;
            assert_true(websocket_reader_take(&reader, frame, out + size,
                                              MIN(SIZE + 1 - size, 777u),
                                              &taken) <= WEBSOCKET_FULL);
            frame = slice_make(frame.data + taken.consumed, frame.size - taken.consumed);
            size += taken.written;
        }
        assert_int_equal(budget_used(&budget), 0); /* the inflater was freed with the message */
    }
    assert_int_equal(size, SIZE);
    assert_memory_equal(out, plain, SIZE);
    websocket_reader_deinit(&reader);
    websocket_deflate_free(compressor);
    free(plain);
    free(out);
}

static void an_inflater_is_asked_from_the_budget(void **state)
{
    static const uint8_t frame[] = {0x42, 0x01, 0x4a};
    uint8_t out[16];
    struct websocket_taken taken;
    struct budget budget;
    budget_init(&budget, 1000);
    struct websocket_reader reader = {
        .budget = &budget, .allows_compressed = true, .is_unmasked = true};
    assert_int_equal(
        websocket_reader_take(&reader, slice_make(frame, sizeof(frame)), out, sizeof(out), &taken),
        WEBSOCKET_INVALID);
    assert_string_equal(reader.why, "out of memory");
    websocket_reader_deinit(&reader);
}

static void no_compressed_data(void **state)
{
    static const uint8_t frame[] = {0xc2, 0x03, 0xff, 0xff, 0xff};
    uint8_t out[16];
    struct websocket_taken taken;
    struct budget budget;
    budget_init(&budget, 1 << 20);
    struct websocket_reader reader = {
        .budget = &budget, .allows_compressed = true, .is_unmasked = true};
    assert_int_equal(
        websocket_reader_take(&reader, slice_make(frame, sizeof(frame)), out, sizeof(out), &taken),
        WEBSOCKET_INVALID);
    assert_true(reader.is_over);
    websocket_reader_deinit(&reader);
    assert_int_equal(budget_used(&budget), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(what_is_packed_comes_back),
        cmocka_unit_test(an_inflater_is_asked_from_the_budget),
        cmocka_unit_test(no_compressed_data),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
