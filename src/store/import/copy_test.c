// Tests copying logs from a Kafka broker: every offset must be covered by exactly one batch.
// SPDX-License-Identifier: Apache-2.0
// clang-format off
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>
// clang-format on
#include <stdio.h>

#include "lib/os/fake.h"
#include "lib/record/build.h"
#include "store/import/batches.h"
#include "store/import/copy.h"

struct kafka {
    struct os_fake *fake;
    struct os *os;
    struct import_copy copy;
};

static void file_add(struct kafka *k, int64_t base, struct slice bytes)
{
    char path[64];
    struct os_stat stat;
    (void)snprintf(path, sizeof(path), "/from/%020lld.log", (long long)base);
    int fd = k->os->ops->open(k->os, path, OS_OPEN_WRITE | OS_OPEN_CREATE);
    assert_int_equal(k->os->ops->fstat(k->os, fd, &stat), 0);
    struct iovec part = {(void *)(uintptr_t)bytes.data, bytes.size};
    if (bytes.size > 0)
        assert_int_equal(k->os->ops->pwritev(k->os, fd, &part, 1, stat.size_bytes), bytes.size);
    k->os->ops->close(k->os, fd);
}

/* Adds a batch of three records to the segment with the given base offset. */
static void batch_add(struct kafka *k, int64_t base, int64_t offset, int32_t epoch)
{
    struct build build;
    struct codec_output out;
    build_init(&build, 1 << 20);
    codec_output_init(&out, 1 << 20);
    for (unsigned i = 0; i < 3; i++) {
        struct build_record record = {.timestamp_ms = 1000, .value = SLICE_LITERAL("value")};
        assert_int_equal(build_add(&build, &record), ERR_OK);
    }
    assert_int_equal(build_finish(&build, &out), ERR_OK);
    batch_stamp(out.data, offset, epoch);
    file_add(k, base, slice_make(out.data, out.size));
    build_deinit(&build);
    codec_output_deinit(&out);
}

static struct kafka kafka_new(int64_t start)
{
    struct kafka k = {.fake = os_fake_new(1)};
    k.os = os_fake_os(k.fake);
    assert_int_equal(k.os->ops->mkdir(k.os, "/from"), 0);
    assert_int_equal(k.os->ops->mkdir(k.os, "/to"), 0);
    k.copy = (struct import_copy){.os = k.os, .from = "/from", .to = "/to", .start = start};
    return k;
}

/* Checks that the offsets in the copied segment are contiguous; returns the number of batches. */
static unsigned check_file(struct kafka *k, int64_t base, int64_t end)
{
    char path[64];
    struct import_batches in;
    bool is_old;
    unsigned count = 0;
    int64_t offset = base;
    (void)snprintf(path, sizeof(path), "/to/%020lld.log", (long long)base);
    assert_int_equal(import_batches_open(&in, k->os, path), ERR_OK);
    for (; import_batches_next(&in, &is_old) == ERR_OK; count++) {
        assert_int_equal(in.header.base_offset, offset);
        offset = batch_last_offset(&in.header) + 1;
    }
    assert_int_equal(offset, end);
    import_batches_close(&in);
    return count;
}

static void gaps_are_filled(void **state)
{
    struct kafka k = kafka_new(0);
    batch_add(&k, 0, 5, 1);
    batch_add(&k, 0, 8, 1);
    batch_add(&k, 0, 20, 2);
    batch_add(&k, 40, 41, 3);
    assert_int_equal(import_copy_run(&k.copy), ERR_OK);
    assert_int_equal(check_file(&k, 0, 40), 6); /* 0-4, 5, 8, 11-19, 20, 23-39 */
    assert_int_equal(check_file(&k, 40, 44), 2);
    assert_int_equal(k.copy.end, 44);
    assert_int_equal(k.copy.lost_bytes + k.copy.old_bytes, 0);
    os_fake_free(k.fake);
}

/* Batches below the start offset are skipped; of a torn or damaged log, only the bad bytes are
 * lost. */
static void what_is_no_batch_is_counted(void **state)
{
    struct kafka k = kafka_new(4);
    batch_add(&k, 0, 0, 1);
    batch_add(&k, 0, 3, 1);
    file_add(&k, 0, SLICE_LITERAL("torn"));
    batch_add(&k, 9, 9, 1);
    assert_int_equal(import_copy_run(&k.copy), ERR_OK);
    assert_int_equal(k.copy.first, 3);
    assert_int_equal(k.copy.lost_bytes, 4);
    assert_true(k.copy.is_damaged);
    assert_int_equal(check_file(&k, 3, 9), 2);
    assert_int_equal(check_file(&k, 9, 12), 1);
    os_fake_free(k.fake);
}

static void a_torn_end_of_the_last_segment_is_no_damage(void **state)
{
    struct kafka k = kafka_new(0);
    batch_add(&k, 0, 0, 1);
    file_add(&k, 0, SLICE_LITERAL("torn"));
    assert_int_equal(import_copy_run(&k.copy), ERR_OK);
    assert_int_equal(k.copy.lost_bytes, 4);
    assert_false(k.copy.is_damaged);
    os_fake_free(k.fake);
}

static void an_empty_log_keeps_its_place(void **state)
{
    struct kafka k = kafka_new(0);
    file_add(&k, 700, SLICE_LITERAL(""));
    assert_int_equal(import_copy_run(&k.copy), ERR_OK);
    assert_int_equal(k.copy.end, 700);
    assert_int_equal(check_file(&k, 699, 700), 1);
    os_fake_free(k.fake);
    k = kafka_new(0);
    file_add(&k, 0, SLICE_LITERAL(""));
    assert_int_equal(import_copy_run(&k.copy), ERR_OK);
    assert_int_equal(k.copy.end, 0);
    os_fake_free(k.fake);
}

static void a_full_disk_is_told(void **state)
{
    struct kafka k = kafka_new(0);
    batch_add(&k, 0, 0, 1);
    os_fake_capacity_set(k.fake, 100);
    assert_int_equal(import_copy_run(&k.copy), ERR_DISK_FULL);
    os_fake_free(k.fake);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(gaps_are_filled),
        cmocka_unit_test(what_is_no_batch_is_counted),
        cmocka_unit_test(a_torn_end_of_the_last_segment_is_no_damage),
        cmocka_unit_test(an_empty_log_keeps_its_place),
        cmocka_unit_test(a_full_disk_is_told),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
