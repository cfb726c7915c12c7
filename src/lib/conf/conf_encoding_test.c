// Tests that a file parses the same in every supported encoding.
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

static void test_every_encoding_gives_the_same(void **state)
{
    static const char expected[] = "a=1\n\xc3\xa4=\xf0\x9f\x98\x80\n";
    const struct slice files[] = {
        BYTES("a=1\n\xc3\xa4=\xf0\x9f\x98\x80\n"),
        BYTES("\xef\xbb\xbf"
              "a=1\n\xc3\xa4=\xf0\x9f\x98\x80\n"),
        BYTES("a=1\r\xc3\xa4=\xf0\x9f\x98\x80\r"),
        BYTES("\xff\xfe"
              "a\0=\0"
              "1\0\n\0\xe4\0=\0\x3d\xd8\x00\xde\n\0"),
        BYTES("\xfe\xff\0a\0=\0"
              "1\0\n\0\xe4\0=\xd8\x3d\xde\x00\0\n"),
        BYTES("a\0=\0"
              "1\0\n\0\xe4\0=\0\x3d\xd8\x00\xde\n\0"),
        BYTES("\0a\0=\0"
              "1\0\n\0\xe4\0=\xd8\x3d\xde\x00\0\n"),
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

static void test_what_cannot_be_read_is_named(void **state)
{
    static const struct {
        struct slice bytes;
        const char *words;
    } files[] = {
        {BYTES("\xff\xfe\0\0a\0\0\0"), "f: the encoding is UTF-32: save the file as UTF-8"},
        {BYTES("\xff\xfe\x3d\xd8"), "f: the encoding is invalid UTF-16 (an incomplete character)"},
        {BYTES("\xff\xfe\x00\xde"), "f: the encoding is invalid UTF-16 (an incomplete character)"},
        {BYTES("\xff\xfe"
               "a"),
         "f: the encoding is invalid UTF-16 (an incomplete character)"},
    };
    (void)state;
    for (size_t i = 0; i < COUNT_OF(files); i++) {
        struct arena arena;
        struct slice out;
        struct diag diag = {""};
        arena_init(&arena, 0);
        assert_int_equal(read_bytes(files[i].bytes, &arena, &out, &diag), ERR_INVALID);
        if (!strstr(diag.text, files[i].words))
            fail_msg("'%s' lacks '%s'", diag.text, files[i].words);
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
    assert_int_equal(read_bytes(BYTES("\xff\xfe"), &arena, &out, &diag), ERR_OK);
    assert_int_equal(out.size, 0);
    arena_deinit(&arena);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_every_encoding_gives_the_same),
        cmocka_unit_test(test_what_cannot_be_read_is_named),
        cmocka_unit_test(test_short_files),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
