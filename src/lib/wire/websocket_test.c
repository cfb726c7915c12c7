// Tests frame header round trips, masking at every alignment, and valid close statuses.
// SPDX-License-Identifier: Apache-2.0
#include "lib/wire/websocket.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static void heads_come_back(void **state)
{
    static const uint64_t sizes[] = {0, 1, 125, 126, 65535, 65536, UINT64_C(1) << 40};
    static const size_t head_sizes[] = {2, 2, 2, 4, 4, 10, 10};
    for (size_t i = 0; i < COUNT_OF(sizes); i++) {
        uint8_t bytes[WIRE_WEBSOCKET_SERVER_HEAD_MAX];
        struct wire_websocket_head read;
        struct wire_websocket_head head = {.opcode = WIRE_WEBSOCKET_BINARY,
                                           .is_final = i % 2 == 0,
                                           .is_compressed = i % 3 == 0,
                                           .size = sizes[i]};
        assert_int_equal(wire_websocket_head_write(&head, bytes), head_sizes[i]);
        assert_int_equal(wire_websocket_head_size(bytes), head_sizes[i]);
        wire_websocket_head_read(bytes, &read);
        assert_int_equal(read.opcode, head.opcode);
        assert_int_equal(read.is_final, head.is_final);
        assert_int_equal(read.is_compressed, head.is_compressed);
        assert_int_equal(read.size, head.size);
        assert_false(read.is_masked || read.has_reserved);
    }
}

/* The example of RFC 6455, section 5.7. */
static void a_masked_hello(void **state)
{
    static const uint8_t frame[] = {0x81, 0x85, 0x37, 0xfa, 0x21, 0x3d,
                                    0x7f, 0x9f, 0x4d, 0x51, 0x58};
    struct wire_websocket_head head;
    uint8_t text[5];
    assert_int_equal(wire_websocket_head_size(frame), 6);
    wire_websocket_head_read(frame, &head);
    assert_int_equal(head.opcode, WIRE_WEBSOCKET_TEXT);
    assert_true(head.is_masked && head.is_final);
    assert_int_equal(head.size, 5);
    wire_websocket_mask(head.mask, 0, frame + 6, text, sizeof(text));
    assert_memory_equal(text, "Hello", 5);
}

/* Includes output that begins slightly before the input, as when frame headers are stripped. */
static void masks_at_every_place(void **state)
{
    static const uint8_t mask[4] = {0x11, 0x22, 0x84, 0xff};
    for (size_t size = 0; size < 100; size++) {
        for (size_t at = 0; at < 5; at++) {
            for (size_t down = 0; down < 15; down++) {
                uint8_t bytes[128];
                for (size_t i = 0; i < sizeof(bytes); i++)
                    bytes[i] = (uint8_t)(i * 31);
                wire_websocket_mask(mask, at, bytes + down, bytes, size);
                for (size_t i = 0; i < size; i++)
                    assert_int_equal(bytes[i], (uint8_t)((i + down) * 31) ^ mask[(at + i) % 4]);
                for (size_t i = size; i < sizeof(bytes); i++)
                    assert_int_equal(bytes[i], (uint8_t)(i * 31));
            }
        }
    }
}

static void statuses(void **state)
{
    static const unsigned good[] = {1000, 1001, 1003, 1007, 1011, 3000, 4999};
    static const unsigned bad[] = {0, 999, 1004, 1005, 1006, 1015, 1016, 2999, 5000, 65535};
    for (size_t i = 0; i < COUNT_OF(good); i++)
        assert_true(wire_websocket_status_is_valid(good[i]));
    for (size_t i = 0; i < COUNT_OF(bad); i++)
        assert_false(wire_websocket_status_is_valid(bad[i]));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(heads_come_back),
        cmocka_unit_test(a_masked_hello),
        cmocka_unit_test(masks_at_every_place),
        cmocka_unit_test(statuses),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
