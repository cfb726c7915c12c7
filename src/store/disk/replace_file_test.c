// Tests the modes and the leftovers of a replacement. Its callers' tests simulate crashes.
// SPDX-License-Identifier: Apache-2.0
#include "store/disk/replace_file.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

static void assert_file(const char *path, mode_t mode, off_t size)
{
    struct stat status;
    assert_int_equal(lstat(path, &status), 0);
    assert_int_equal(status.st_mode, S_IFREG | mode);
    assert_int_equal(status.st_size, size);
}

static void test_a_leftover_passes_on_no_mode(void **state)
{
    struct os *os = os_posix();
    assert_int_equal(replace_file(os, "f.new", "other", SLICE_LITERAL("leftover")), ERR_OK);
    assert_file("f.new", 0640, 8);
    assert_int_equal(replace_file_private(os, "f", "f.new", SLICE_LITERAL("new")), ERR_OK);
    assert_file("f", 0600, 3);
    assert_int_equal(unlink("f"), 0);
}

static void test_a_failure_leaves_no_temporary_file(void **state)
{
    assert_int_equal(mkdir("d", 0700), 0);
    assert_int_not_equal(replace_file(os_posix(), "d", "d.new", SLICE_LITERAL("secret")), ERR_OK);
    assert_int_equal(access("d.new", F_OK), -1);
    assert_int_equal(rmdir("d"), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_leftover_passes_on_no_mode),
        cmocka_unit_test(test_a_failure_leaves_no_temporary_file),
    };
    char dir[] = "/tmp/leat-replace-XXXXXX";
    (void)umask(0);
    if (!mkdtemp(dir) || chdir(dir) != 0)
        return 1;
    int failures = cmocka_run_group_tests(tests, NULL, NULL);
    return failures + (rmdir(dir) != 0);
}
