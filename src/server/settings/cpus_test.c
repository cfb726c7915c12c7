// Tests reading cgroup CPU quotas from the kernel's files.
// SPDX-License-Identifier: Apache-2.0
#include "server/settings/cgroup.h"
#include "server/settings/cpus.h"

// clang-format off
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <cmocka.h>
// clang-format on
#include <stdio.h>

#include "lib/os/fake.h"

static void file_put(struct os *os, const char *path, const char *text)
{
    char folder[256];
    for (const char *slash = strchr(path + 1, '/'); slash; slash = strchr(slash + 1, '/')) {
        (void)snprintf(folder, sizeof(folder), "%.*s", (int)(slash - path), path);
        (void)os->ops->mkdir(os, folder);
    }
    int fd = os->ops->open(os, path, OS_OPEN_WRITE | OS_OPEN_CREATE);
    struct iovec part = {(void *)(uintptr_t)text, strlen(text)};
    assert_true(fd >= 0);
    assert_int_equal(os->ops->pwritev(os, fd, &part, 1, 0), part.iov_len);
    os->ops->close(os, fd);
}

static void the_least_quota_counts(void **state)
{
    static const struct {
        const char *groups, *own, *above, *root;
        unsigned count;
    } rows[] = {
        {"0::/a/b\n", "150000 100000\n", "max 100000\n", NULL, 2},
        {"0::/a/b\n", "400000 100000\n", "300000 100000\n", NULL, 3},
        {"0::/a/b\n", "max 100000\n", "max 100000\n", NULL, 0},
        {"0::/a/b\n", "50000 100000\n", NULL, NULL, 1},
        {"0::/\n", NULL, NULL, "200000 100000\n", 2}, /* in a container */
        {"12:cpu:/x\n0::/a/b\n", "200000 100000\n", NULL, NULL, 2},
        {"12:cpu:/x\n", "200000 100000\n", NULL, NULL, 0},
        {"0::/a/b\n", "nonsense", "0 0\n", "-1 100000\n", 0},
    };
    for (size_t i = 0; i < COUNT_OF(rows); i++) {
        struct os_fake *fake = os_fake_new(i);
        struct os *os = os_fake_os(fake);
        assert_int_equal(server_cpus_quota(os), 0);
        file_put(os, "/proc/self/cgroup", rows[i].groups);
        if (rows[i].own)
            file_put(os, "/sys/fs/cgroup/a/b/cpu.max", rows[i].own);
        if (rows[i].above)
            file_put(os, "/sys/fs/cgroup/a/cpu.max", rows[i].above);
        if (rows[i].root)
            file_put(os, "/sys/fs/cgroup/cpu.max", rows[i].root);
        assert_int_equal(server_cpus_quota(os), rows[i].count);
        if (rows[i].count > 0)
            assert_in_range(server_cpus_count(os), 1, rows[i].count);
        os_fake_free(fake);
    }
}

static void the_least_memory_limit_counts(void **state)
{
    struct os_fake *fake = os_fake_new(1);
    struct os *os = os_fake_os(fake);
    file_put(os, "/proc/self/cgroup", "0::/a/b\n");
    file_put(os, "/sys/fs/cgroup/a/b/memory.max", "max\n");
    assert_int_equal(server_cgroup_memory(os), 0);
    file_put(os, "/sys/fs/cgroup/memory.max", "17179869184\n");
    file_put(os, "/sys/fs/cgroup/a/memory.max", "8589934592\n");
    assert_int_equal(server_cgroup_memory(os), UINT64_C(8) << 30);
    os_fake_free(fake);
}

static void version_1_has_a_memory_limit_too(void **state)
{
    struct os_fake *fake = os_fake_new(1);
    struct os *os = os_fake_os(fake);
    file_put(os, "/proc/self/cgroup", "10:pids:/docker/c\n9:memory:/docker/c\n0::/\n");
    file_put(os, "/sys/fs/cgroup/memory/docker/memory.limit_in_bytes", "9223372036854771712\n");
    assert_int_equal(server_cgroup_memory(os), 0);
    file_put(os, "/sys/fs/cgroup/memory/memory.limit_in_bytes", "536870912\n");
    assert_int_equal(server_cgroup_memory(os), 512 << 20);
    os_fake_free(fake);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(the_least_quota_counts),
                                       cmocka_unit_test(the_least_memory_limit_counts),
                                       cmocka_unit_test(version_1_has_a_memory_limit_too)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
