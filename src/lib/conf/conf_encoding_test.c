// Tests that a file parses the same with a byte-order mark and with any line ends.
// SPDX-License-Identifier: Apache-2.0
#include "lib/conf/conf_encoding.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

static enum err fake_read(void *arg, const char *path, struct arena *arena, struct slice *out,
                          struct diag *diag)
{
    *out = arena_copy(arena, *(const struct slice *)arg);
    return out->data ? ERR_OK : ERR_NO_MEMORY;
}

static enum err read_bytes(struct slice bytes, struct arena *arena, struct slice *out,
                           struct diag *diag)
{
    struct conf_source source = {.read = fake_read, .arg = &bytes};
    return conf_encoding_read(&source, "f", arena, out, diag);
}

#define BYTES(text) SLICE_LITERAL(text)

static void test_every_form_gives_the_same(void **state)
{
    static const char expected[] = "a=1\n\xc3\xa4=\xf0\x9f\x98\x80\n";
    const struct slice files[] = {
        BYTES("a=1\n\xc3\xa4=\xf0\x9f\x98\x80\n"),
        BYTES("\xef\xbb\xbf"
              "a=1\n\xc3\xa4=\xf0\x9f\x98\x80\n"),
        BYTES("a=1\r\xc3\xa4=\xf0\x9f\x98\x80\r"),
    };
    (void)state;
    for (size_t i = 0; i < COUNT_OF(files); i++) {
        struct arena arena;
        struct slice out;
        struct diag diag = {""};
        arena_init(&arena, 0);
        assert_int_equal(read_bytes(files[i], &arena, &out, &diag), ERR_OK);
        if (!slice_equal_text(out, expected))
            fail_msg("file %zu: %.*s", i, (int)out.size, (const char *)out.data);
        arena_deinit(&arena);
    }
}

static void test_short_files(void **state)
{
    struct arena arena;
    struct slice out;
    struct diag diag = {""};
    (void)state;
    arena_init(&arena, 0);
    assert_int_equal(read_bytes(BYTES(""), &arena, &out, &diag), ERR_OK);
    assert_int_equal(out.size, 0);
    assert_int_equal(read_bytes(BYTES("\xef\xbb\xbf"), &arena, &out, &diag), ERR_OK);
    assert_int_equal(out.size, 0);
    arena_deinit(&arena);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_every_form_gives_the_same),
        cmocka_unit_test(test_short_files),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
