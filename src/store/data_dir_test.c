// Tests of starts from incomplete data directories, and of power cuts during deletions.
// SPDX-License-Identifier: Apache-2.0
#include "lib/base/data_format.h"
#include "store/catalogue/catalogue.h"
#include "store/format.h"
#include "store/log/log.h"
#include "store/log_fixture.h"

#define BATCHES 12

struct names {
    struct log_fixture *f;
    const char *dir;
    unsigned count;
    bool is_removed;
    char paths[64][128];
};

static void name_found(void *arg, const char *name, bool is_directory)
{
    struct names *names = arg;
    assert_true(names->count < COUNT_OF(names->paths));
    (void)snprintf(names->paths[names->count++], sizeof(names->paths[0]), "%s/%s", names->dir,
                   name);
}

/* Counts the entries of a directory, and removes them if is_removed is set. */
static unsigned names_in(struct log_fixture *f, const char *dir, bool is_removed)
{
    struct names names = {.f = f, .dir = dir};
    (void)f->os->ops->list(f->os, dir, name_found, &names);
    for (unsigned i = 0; i < names.count && is_removed; i++) {
        if (f->os->ops->unlink(f->os, names.paths[i]) < 0) {
            (void)names_in(f, names.paths[i], true);
            assert_int_equal(f->os->ops->rmdir(f->os, names.paths[i]), 0);
        }
    }
    return names.count;
}

static struct log_fixture *filled(uint64_t seed)
{
    struct log_fixture *f = log_fixture_new(seed);
    assert_int_equal(log_fixture_open(f), ERR_OK);
    for (unsigned i = 0; i < BATCHES * FIXTURE_LOG_COUNT; i++) {
        struct log_fixture_batch batch = {.count = 1, .size = 3000, .seed = i};
        (void)log_fixture_put(f, i % FIXTURE_LOG_COUNT, &batch);
    }
    log_fixture_drain(f);
    log_fixture_close(f);
    return f;
}

/* Nothing is removed, even when the start is tried again. */
static void lost_catalogue(void **state)
{
    for (unsigned way = 0; way < 2; way++) {
        struct log_fixture *f = filled(3 + way);
        if (way == 0)
            (void)names_in(f, "/data/catalogue", true);
        else
            for (unsigned i = 2; i < 8; i++) {
                char path[64];
                (void)snprintf(path, sizeof(path), "/data/catalogue/%schanges-%016x",
                               i % 2 ? "copy-of-" : "", i / 2);
                int fd = f->os->ops->open(f->os, path, OS_OPEN_WRITE);
                if (fd >= 0)
                    assert_int_equal(f->os->ops->truncate(f->os, fd, 0), 0);
                if (fd >= 0)
                    f->os->ops->close(f->os, fd);
            }
        unsigned pieces = names_in(f, "/data/journal", false);
        uint64_t operations = os_fake_operation_count(f->fake);
        assert_int_equal(log_fixture_open(f), ERR_CORRUPT);
        assert_int_equal(log_fixture_open(f), ERR_CORRUPT);
        /* directories and syncs */
        assert_true(os_fake_operation_count(f->fake) <= operations + 12);
        assert_int_equal(names_in(f, "/data/logs", false), FIXTURE_LOG_COUNT);
        assert_int_equal(names_in(f, "/data/journal", false), pieces);
        log_fixture_free(f);
    }
}

struct damage {
    unsigned count;
    int64_t bytes;
};

static void damage_found(void *arg, struct store_log_key key, int64_t first, int64_t next)
{
    struct damage *damage = arg;
    damage->count++;
    damage->bytes += next - first;
}

static void lost_logs(void **state)
{
    struct log_fixture *f = filled(5);
    (void)names_in(f, "/data/logs", true);
    assert_int_equal(log_fixture_open(f), ERR_CORRUPT);
    f->options.recover = STORE_RECOVER_LOGS;
    assert_int_equal(log_fixture_open(f), ERR_OK);
    struct damage damage = {0};
    store_damage_each(f->store, damage_found, &damage);
    assert_int_equal(damage.count, FIXTURE_LOG_COUNT);
    assert_int_equal(damage.bytes, FIXTURE_LOG_COUNT * BATCHES);
    assert_int_equal(store_log_end(f->logs[0]), BATCHES);
    struct log_fixture_batch batch = {.count = 1, .size = 10, .seed = 1};
    assert_int_equal(log_fixture_put(f, 0, &batch), BATCHES);
    log_fixture_free(f);
}

/* A directory that the catalogue does not know is kept, whatever it contains. */
static void unknown_log(void **state)
{
    struct log_fixture *f = filled(7);
    static const char dir[] = "/data/logs/AAAAAAAAAAAAAAAAAAAAAA-7";
    assert_int_equal(f->os->ops->mkdir(f->os, dir), 0);
    for (unsigned life = 0; life < 2; life++) {
        assert_int_equal(log_fixture_open(f), ERR_OK);
        log_fixture_turns(f, 50);
        assert_int_equal(names_in(f, "/data/logs", false), FIXTURE_LOG_COUNT + 1);
        log_fixture_drain(f);
        log_fixture_close(f);
    }
    log_fixture_free(f);
}

static void deleted(void *arg, enum err err)
{
    *(bool *)arg = true;
}

/* Cuts the power at every step of a deletion. The next start completes it; other logs are
 * intact. */
static void interrupted_deletion(void **state)
{
    bool is_done = false;
    for (uint64_t cut = 1; !is_done; cut++) {
        struct log_fixture *f = filled(9 + cut);
        assert_int_equal(log_fixture_open(f), ERR_OK);
        uint64_t before = os_fake_operation_count(f->fake);
        os_fake_cut_power(f->fake, before + cut, cut % 2 == 0);
        store_log_delete(f->logs[1], deleted, &is_done);
        log_fixture_turns(f, 50);
        is_done = !os_fake_power_is_off(f->fake);
        log_fixture_close(f);
        os_fake_crash(f->fake, cut, OS_FAKE_CRASH_RANDOM);
        f->log_count = 1; /* the third log's topic was deleted too */
        for (unsigned life = 0; life < 2; life++) {
            assert_int_equal(log_fixture_open(f), ERR_OK);
            log_fixture_turns(f, 50);
            assert_int_equal(names_in(f, "/data/logs", false), 1);
            assert_int_equal(store_log_end(f->logs[0]), BATCHES);
            log_fixture_drain(f);
            log_fixture_close(f);
        }
        log_fixture_free(f);
    }
}

static void sentinel_stored(struct catalogue_change *change, enum err err)
{
    assert_int_equal(err, ERR_OK);
}

/* The format 1 release replays the journal, deletes its files and the sentinel, and leaves the file
 * `running` unchanged. If that release has not run, a missing journal file is a loss. */
static void earlier_release_after_a_kill(void **state)
{
    for (unsigned has_run = 0; has_run < 2; has_run++) {
        struct log_fixture *f = filled(11);
        struct log_fixture_batch batch = {.count = 1, .size = 10, .seed = 1};
        const struct store_log_key nobody = {.partition = UINT32_MAX};
        uint8_t key[CHECKPOINT_KEY_SIZE];
        struct catalogue_change change = {.key = checkpoint_key(&nobody, key),
                                          .value = SLICE_LITERAL(""),
                                          .done = sentinel_stored};
        assert_int_equal(log_fixture_open(f), ERR_OK);
        (void)log_fixture_put(f, 0, &batch);
        if (!has_run)
            catalogue_put(f->store->catalogue, &change);
        log_fixture_turns(f, 10);
        log_fixture_close(f);
        assert_true(names_in(f, "/data/journal", true) > 0);
        int fd = f->os->ops->open(f->os, "/data/format", OS_OPEN_WRITE);
        assert_int_equal(f->os->ops->pwritev(f->os, fd, &(struct iovec){(char[]){'3'}, 1}, 1, 0),
                         1);
        f->os->ops->close(f->os, fd);
        for (unsigned life = 0; life < 2; life++) {
            assert_int_equal(log_fixture_open(f), has_run ? ERR_OK : ERR_TRUNCATED);
            log_fixture_close(f);
        }
        log_fixture_free(f);
    }
}

static void first_format_restore(struct log_fixture *f)
{
    assert_int_equal(f->os->ops->unlink(f->os, "/data/format"), 0);
    assert_int_equal(f->os->ops->unlink(f->os, "/data/catalogue.end"), 0);
    for (unsigned i = 1; i < 4; i++) {
        char path[64];
        (void)snprintf(path, sizeof(path), "/data/catalogue/copy-of-changes-%016x", i);
        (void)f->os->ops->unlink(f->os, path);
    }
}

/* Cuts the power at every step of the first start on a directory with an earlier format. */
static void interrupted_upgrade(void **state)
{
    bool is_done = false;
    for (uint64_t cut = 2; !is_done; cut++) {
        struct log_fixture *f = filled(cut);
        uint64_t version = 0;
        first_format_restore(f);
        os_fake_cut_power(f->fake, os_fake_operation_count(f->fake) + cut / 2, cut % 2);
        is_done = log_fixture_open(f) == ERR_OK && !os_fake_power_is_off(f->fake);
        log_fixture_close(f);
        os_fake_crash(f->fake, cut, OS_FAKE_CRASH_RANDOM);
        assert_int_equal(log_fixture_open(f), ERR_OK);
        assert_int_equal(store_format_read(f->os, "/data", &version, NULL), ERR_OK);
        assert_int_equal(version, DATA_FORMAT_VERSION);
        for (unsigned i = 0; i < FIXTURE_LOG_COUNT; i++)
            assert_int_equal(store_log_end(f->logs[i]), BATCHES);
        log_fixture_free(f);
    }
}

/* A start deletes the journal files of the run before. The run after it numbers its files from 1.
 */
static void deleted_journal_files_stay_deleted(void **state)
{
    struct log_fixture *f = filled(9);
    assert_true(names_in(f, "/data/journal", false) > 0);
    assert_int_equal(log_fixture_open(f), ERR_OK);
    log_fixture_drain(f);
    log_fixture_close(f);
    assert_int_equal(names_in(f, "/data/journal", false), 0);
    assert_int_equal(log_fixture_open(f), ERR_OK);
    log_fixture_close(f);
    os_fake_crash(f->fake, 1, OS_FAKE_CRASH_LOSE_ALL);
    assert_int_equal(names_in(f, "/data/journal", false), 0);
    log_fixture_free(f);
}

static void an_unlinked_checkpoint_stays_removed_after_a_start(void **state)
{
    struct log_fixture *f = filled(10);
    struct os *os = f->os;
    assert_int_equal(os->ops->mkdir(os, "/data/indexes"), 0);
    int fd = os->ops->open(os, "/data/indexes/a", OS_OPEN_WRITE | OS_OPEN_CREATE);
    assert_int_equal(os->ops->syncfs(os, fd), 0);
    os->ops->close(os, fd);
    assert_int_equal(names_in(f, "/data/indexes", true), 1);
    assert_int_equal(log_fixture_open(f), ERR_OK);
    log_fixture_close(f);
    os_fake_crash(f->fake, 1, OS_FAKE_CRASH_LOSE_ALL);
    assert_int_equal(names_in(f, "/data/indexes", false), 0);
    log_fixture_free(f);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(lost_catalogue),
        cmocka_unit_test(lost_logs),
        cmocka_unit_test(unknown_log),
        cmocka_unit_test(interrupted_deletion),
        cmocka_unit_test(earlier_release_after_a_kill),
        cmocka_unit_test(interrupted_upgrade),
        cmocka_unit_test(deleted_journal_files_stay_deleted),
        cmocka_unit_test(an_unlinked_checkpoint_stays_removed_after_a_start),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
