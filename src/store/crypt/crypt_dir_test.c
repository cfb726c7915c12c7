// Tests keys, conversion and rotation of a directory, with a power cut at every operation.
// SPDX-License-Identifier: Apache-2.0
// clang-format off
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>
// clang-format on
#include "store/crypt/crypt_dir.h"

#include <errno.h>

#include "lib/os/fake.h"
#include "store/crypt/crypt_convert.h"

#define MARKER "a secret that is longer than one block"
#define LOG    "/d/logs/AQEBAQEBAQEBAQEBAQEBAQ-0"
#define KEY    SLICE_LITERAL("the first master key")
#define OTHER  SLICE_LITERAL("the second master key")

static const char *const dirs[] = {"/d", "/d/catalogue", "/d/journal", "/d/logs", LOG};
static const char *const files[] = {"/d/catalogue/snapshot-01", "/d/journal/01.jnl", LOG "/00.log",
                                    LOG "/00.index"};

static struct os_fake *plain_new(uint64_t seed)
{
    struct os_fake *fake = os_fake_new(seed);
    struct os *os = os_fake_os(fake);
    for (size_t i = 0; i < COUNT_OF(dirs); i++)
        assert_int_equal(os->ops->mkdir(os, dirs[i]), 0);
    for (size_t i = 0; i < COUNT_OF(files); i++) {
        int fd = os->ops->open(os, files[i], OS_OPEN_WRITE | OS_OPEN_CREATE);
        assert_int_equal(store_crypt_convert_write(os, fd, SLICE_LITERAL(MARKER), 1000 * i), 0);
        assert_int_equal(os->ops->syncfs(os, fd), 0);
        assert_int_equal(os->ops->close(os, fd), 0);
    }
    return fake;
}

static size_t marker_count(struct os *os)
{
    size_t count = 0;
    for (size_t i = 0; i < COUNT_OF(files); i++) {
        char bytes[100] = "";
        int fd = os->ops->open(os, files[i], OS_OPEN_READ);
        count += os->ops->pread(os, fd, bytes, sizeof(bytes), 1000 * i) == strlen(MARKER) &&
                 strcmp(bytes, MARKER) == 0;
        assert_int_equal(os->ops->close(os, fd), 0);
    }
    return count;
}

static struct store_crypt_dir dir_of(struct os_fake *fake, struct slice key, struct slice previous)
{
    return (struct store_crypt_dir){os_fake_os(fake), "/d", .key = key, .previous_key = previous};
}

/* After a successful start, the files are whole and none is plain. */
static enum err start(const struct store_crypt_dir *dir, struct diag *diag)
{
    struct store_crypt *crypt;
    enum err err = store_crypt_dir_open(dir, &crypt, diag);
    if (err == ERR_OK) {
        assert_int_equal(marker_count(crypt ? store_crypt_os(crypt) : dir->os), COUNT_OF(files));
        assert_int_equal(marker_count(dir->os), crypt ? 0 : COUNT_OF(files));
    }
    store_crypt_free(crypt);
    return err;
}

static struct os_fake *encrypted_new(uint64_t seed)
{
    struct os_fake *fake = plain_new(seed);
    struct store_crypt_dir dir = dir_of(fake, KEY, SLICE_NULL);
    assert_int_equal(start(&dir, NULL), ERR_OK);
    return fake;
}

static enum err encrypt(const struct store_crypt_dir *dir, struct diag *diag)
{
    struct store_crypt *crypt;
    enum err err = store_crypt_dir_open(dir, &crypt, diag);
    store_crypt_free(crypt);
    return err;
}

/* Runs the step with a power cut or a kill at operation cut / 2. Returns false if it finished. */
static bool interrupt(struct os_fake *fake, uint64_t cut, const struct store_crypt_dir *dir,
                      enum err (*step)(const struct store_crypt_dir *, struct diag *))
{
    os_fake_cut_power(fake, os_fake_operation_count(fake) + 1 + cut / 2, cut % 2);
    (void)step(dir, NULL);
    bool is_cut = os_fake_power_is_off(fake);
    os_fake_cut_power(fake, 0, false);
    os_fake_crash(fake, cut, cut % 3 ? OS_FAKE_CRASH_RANDOM : OS_FAKE_CRASH_LOSE_ALL);
    return is_cut;
}

static void interrupted_encryption(void **state)
{
    for (uint64_t cut = 0, is_cut = true; is_cut; cut++) {
        struct os_fake *fake = plain_new(cut);
        struct store_crypt_dir dir = dir_of(fake, KEY, SLICE_NULL);
        struct store_crypt_dir keyless = dir_of(fake, SLICE_NULL, SLICE_NULL);
        is_cut = interrupt(fake, cut, &dir, encrypt);
        enum err err = start(&keyless, NULL);
        assert_true(err == ERR_ACCESS || (err == ERR_OK && cut < 12));
        (void)interrupt(fake, cut * 7 % 60, &dir, encrypt);
        assert_int_equal(start(&dir, NULL), ERR_OK);
        os_fake_free(fake);
    }
}

static void interrupted_decryption(void **state)
{
    for (uint64_t cut = 0, is_cut = true; is_cut; cut++) {
        struct os_fake *fake = encrypted_new(cut);
        struct store_crypt_dir dir = dir_of(fake, KEY, SLICE_NULL);
        struct store_crypt_dir keyless = dir_of(fake, SLICE_NULL, SLICE_NULL);
        is_cut = interrupt(fake, cut, &dir, store_crypt_dir_decrypt);
        enum err err = start(&dir, NULL);
        assert_true(err == ERR_OK || err == ERR_TRUNCATED);
        assert_int_equal(store_crypt_dir_decrypt(&dir, NULL), ERR_OK);
        assert_int_equal(start(&keyless, NULL), ERR_OK);
        assert_int_equal(store_crypt_dir_decrypt(&dir, NULL), ERR_NOT_FOUND);
        os_fake_free(fake);
    }
}

static void interrupted_rotation(void **state)
{
    for (uint64_t cut = 0, is_cut = true; is_cut; cut++) {
        struct os_fake *fake = encrypted_new(cut);
        struct store_crypt_dir both = dir_of(fake, OTHER, KEY);
        struct store_crypt_dir old = dir_of(fake, KEY, SLICE_NULL);
        struct store_crypt_dir new = dir_of(fake, OTHER, SLICE_NULL);
        both.wrap = cut % 4 < 2 ? STORE_CRYPT_WRAP_CHACHA : STORE_CRYPT_WRAP_AES;
        is_cut = interrupt(fake, cut, &both, store_crypt_dir_rotate);
        assert_int_equal(start(is_cut ? &both : &new, NULL), ERR_OK);
        assert_int_equal(start(&new, NULL), ERR_OK);
        assert_int_equal(start(&old, NULL), ERR_ACCESS);
        os_fake_free(fake);
    }
}

static void refused(struct os_fake *fake, struct slice key, enum err err, const char *words)
{
    struct diag diag = {""};
    struct store_crypt_dir dir = dir_of(fake, key, SLICE_NULL);
    uint64_t before = os_fake_operation_count(fake);
    assert_int_equal(start(&dir, &diag), err);
    assert_non_null(strstr(diag.text, words));
    assert_int_equal(store_crypt_dir_decrypt(&dir, &diag), err);
    assert_int_equal(os_fake_operation_count(fake), before);
}

static void wrong_and_lost_keys(void **state)
{
    struct os_fake *fake = encrypted_new(1);
    struct os *os = os_fake_os(fake);
    struct store_crypt_dir dir = dir_of(fake, KEY, SLICE_NULL);
    refused(fake, OTHER, ERR_ACCESS, store_crypt_key_file_fingerprint(KEY).text);
    refused(fake, OTHER, ERR_ACCESS, store_crypt_key_file_fingerprint(OTHER).text);
    refused(fake, SLICE_NULL, ERR_ACCESS, "no key is configured");
    for (uint64_t copy = 0; copy < 2; copy++) { /* the start repairs one damaged copy */
        assert_int_equal(os_fake_flip(fake, "/d/data.key", 4096 * copy + 40, 1), 0);
        assert_int_equal(start(&dir, NULL), ERR_OK);
    }
    assert_int_equal(os_fake_flip(fake, "/d/format", 15, 1), 0);
    refused(fake, KEY, ERR_CORRUPT, "does not belong");
    for (uint64_t copy = 0; copy < 2; copy++)
        assert_int_equal(os_fake_flip(fake, "/d/data.key", 4096 * copy + 40, 1), 0);
    refused(fake, KEY, ERR_CORRUPT, "is damaged");
    assert_int_equal(os->ops->unlink(os, "/d/data.key"), 0);
    refused(fake, KEY, ERR_CORRUPT, "is missing");
    refused(fake, SLICE_NULL, ERR_CORRUPT, "is missing");
    os_fake_free(fake);
}

/* Plain logs that return after the conversion has ended would be taken for damage. */
static void unmounted_logs_stop_a_conversion(void **state)
{
    struct os_fake *fake = plain_new(1);
    struct os *os = os_fake_os(fake);
    struct store_crypt_dir dir = dir_of(fake, KEY, SLICE_NULL);
    os_fake_fault_add(fake, &(struct os_fake_fault){OS_FAKE_WRITE, "logs/", .error = ENOSPC});
    assert_int_equal(start(&dir, NULL), ERR_DISK_FULL);
    os_fake_fault_clear(fake);
    assert_int_equal(os->ops->rename(os, "/d/logs", "/away"), 0);
    assert_int_equal(start(&dir, NULL), ERR_CORRUPT);
    assert_int_equal(os->ops->rename(os, "/away", "/d/logs"), 0);
    assert_int_equal(start(&dir, NULL), ERR_OK);
    os_fake_free(fake);
}

static void a_full_disk_leaves_the_directory_usable(void **state)
{
    struct os_fake *fake = plain_new(1);
    struct store_crypt_dir dir = dir_of(fake, KEY, SLICE_NULL);
    struct store_crypt_dir keyless = dir_of(fake, SLICE_NULL, SLICE_NULL);
    struct diag diag = {""};
    os_fake_capacity_set(fake, (COUNT_OF(files) + 2) * 4096); /* enough for data.key */
    assert_int_not_equal(start(&dir, &diag), ERR_OK);
    assert_non_null(strstr(diag.text, "has not begun"));
    assert_int_equal(start(&keyless, NULL), ERR_OK);
    os_fake_capacity_set(fake, 8 << 20);
    assert_int_equal(start(&dir, NULL), ERR_OK);
    assert_int_equal(os_fake_flip(fake, "/d/data.key", 40, 1), 0);
    os_fake_fault_add(fake, &(struct os_fake_fault){OS_FAKE_WRITE, "data.key", .error = ENOSPC});
    assert_int_equal(start(&dir, NULL), ERR_OK);
    os_fake_free(fake);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(interrupted_encryption),
        cmocka_unit_test(interrupted_decryption),
        cmocka_unit_test(interrupted_rotation),
        cmocka_unit_test(wrong_and_lost_keys),
        cmocka_unit_test(unmounted_logs_stop_a_conversion),
        cmocka_unit_test(a_full_disk_leaves_the_directory_usable),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
