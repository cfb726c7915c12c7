// Tests the checksums of the VFS: parts of pages, and pages in the write-ahead log.
// SPDX-License-Identifier: Apache-2.0
// clang-format off
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>
// clang-format on
#include "sql/query/vfs.h"

#include <stdlib.h>

#include "lib/os/fake.h"

#define PAGE 4096

struct disk {
    struct os_fake *fake;
    struct os *os;
    sqlite3_vfs vfs;
    sqlite3_file *file;
    uint8_t page[PAGE];
};

static void disk_open(struct disk *disk, int kind)
{
    disk->fake = os_fake_new(1);
    disk->os = os_fake_os(disk->fake);
    assert_int_equal(disk->os->ops->mkdir(disk->os, "/d"), 0);
    query_vfs_init(&disk->vfs, sqlite3_vfs_find(NULL), disk->os);
    disk->file = calloc(1, (size_t)disk->vfs.szOsFile);
    assert_int_equal(disk->vfs.xOpen(&disk->vfs, "/d/f", disk->file,
                                     kind | SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE, NULL),
                     SQLITE_OK);
    for (size_t i = 0; i < PAGE; i++)
        disk->page[i] = (uint8_t)(i * 7 + 1);
}

static void disk_close(struct disk *disk)
{
    assert_int_equal(disk->file->pMethods->xClose(disk->file), SQLITE_OK);
    free(disk->file);
    os_fake_free(disk->fake);
}

static void damage(struct disk *disk, uint64_t offset)
{
    int fd = disk->os->ops->open(disk->os, "/d/f", OS_OPEN_WRITE);
    const struct iovec part = {(uint8_t[]){0, 0}, 2};
    assert_int_equal(disk->os->ops->pwritev(disk->os, fd, &part, 1, offset), 2);
    assert_int_equal(disk->os->ops->close(disk->os, fd), 0);
}

/* SQLite 3.45 and 3.46 read the payload of an overflow page directly. */
static void part_of_a_page(void **state)
{
    struct disk disk;
    uint8_t got[PAGE];
    disk_open(&disk, SQLITE_OPEN_MAIN_DB);
    const sqlite3_io_methods *ops = disk.file->pMethods;
    assert_int_equal(ops->xWrite(disk.file, disk.page, PAGE, PAGE), SQLITE_OK);
    for (int size = 512; size < PAGE; size += 512) {
        assert_int_equal(ops->xRead(disk.file, got, size, PAGE + 512), SQLITE_OK);
        assert_memory_equal(got, disk.page + 512, (size_t)size);
    }
    damage(&disk, PAGE + 600);
    assert_int_equal(ops->xRead(disk.file, got, 1000, PAGE), SQLITE_CORRUPT);
    assert_int_equal(ops->xRead(disk.file, got, PAGE, PAGE), SQLITE_CORRUPT);
    disk_close(&disk);
}

static void page_in_the_log(void **state)
{
    const sqlite3_int64 third = 32 + 2 * (24 + PAGE) + 24;
    struct disk disk;
    uint8_t got[24 + PAGE];
    disk_open(&disk, SQLITE_OPEN_WAL);
    const sqlite3_io_methods *ops = disk.file->pMethods;
    assert_int_equal(ops->xWrite(disk.file, disk.page, PAGE, third), SQLITE_OK);
    disk.page[9]++;
    assert_int_equal(ops->xWrite(disk.file, disk.page, PAGE, third), SQLITE_OK);
    assert_int_equal(ops->xRead(disk.file, got, PAGE, third), SQLITE_OK);
    damage(&disk, (uint64_t)third + 100);
    assert_int_equal(ops->xRead(disk.file, got, PAGE, third), SQLITE_CORRUPT);
    assert_int_equal(ops->xRead(disk.file, got, 24 + PAGE, third - 24), SQLITE_CORRUPT);

    /* Recovery reads whole frames, and SQLite then verifies them itself. */
    assert_int_equal(ops->xClose(disk.file), SQLITE_OK);
    assert_int_equal(
        disk.vfs.xOpen(&disk.vfs, "/d/f", disk.file, SQLITE_OPEN_WAL | SQLITE_OPEN_READWRITE, NULL),
        SQLITE_OK);
    assert_int_equal(ops->xRead(disk.file, got, 24 + PAGE, third - 24), SQLITE_OK);
    damage(&disk, (uint64_t)third + 200);
    assert_int_equal(ops->xRead(disk.file, got, PAGE, third), SQLITE_CORRUPT);
    disk_close(&disk);
}

static uint64_t size_on_disk(struct disk *disk)
{
    struct os_stat stat;
    int fd = disk->os->ops->open(disk->os, "/d/f", OS_OPEN_READ);
    assert_int_equal(disk->os->ops->fstat(disk->os, fd, &stat), 0);
    assert_int_equal(disk->os->ops->close(disk->os, fd), 0);
    return stat.size_bytes;
}

static void frames_are_written_by_their_commit(void **state)
{
    const int count = 40, frame = 24 + PAGE;
    struct disk disk;
    uint8_t head[24] = {0}, got[24 + PAGE];
    disk_open(&disk, SQLITE_OPEN_WAL);
    const sqlite3_io_methods *ops = disk.file->pMethods;
    for (int i = 0; i < count; i++) {
        head[3] = disk.page[0] = (uint8_t)i;
        head[7] = i == count - 1;
        assert_int_equal(ops->xWrite(disk.file, head, 24, 32 + i * frame), SQLITE_OK);
        assert_int_equal(ops->xWrite(disk.file, disk.page, PAGE, 32 + i * frame + 24), SQLITE_OK);
        if (i != 2)
            continue;
        assert_int_equal(size_on_disk(&disk), 0);
        assert_int_equal(ops->xRead(disk.file, got, PAGE, 32 + frame + 24), SQLITE_OK);
        assert_int_equal(got[0], 1);
    }
    assert_int_equal(size_on_disk(&disk), 32 + count * frame);
    for (int i = 0; i < count; i++) {
        assert_int_equal(ops->xRead(disk.file, got, frame, 32 + i * frame), SQLITE_OK);
        assert_true(got[3] == i && got[24] == i);
    }
    disk_close(&disk);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(part_of_a_page),
        cmocka_unit_test(page_in_the_log),
        cmocka_unit_test(frames_are_written_by_their_commit),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
