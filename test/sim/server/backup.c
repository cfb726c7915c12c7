// Asks a store for its backup, and copies the files while the server continues.
// SPDX-License-Identifier: Apache-2.0
//
// The simulated disk has no hard links, so each directory is copied when it would be linked.
#include "sim/server/backup.h"

#include "store/store.h"

#define PAUSE_MS_MAX 30 /* between two logs */
#define TEMPORARY    ".cleaned"

struct copy {
    struct member *member;
    struct os *target;
    struct text files; /* of struct store_backup_file */
    struct text logs;
    const char *log; /* the name of the one that is being copied */
    bool is_cut;
};

static void cut_done(void *arg, enum err err, const struct store_backup *cut)
{
    struct copy *copy = arg;
    REQUIRE(copy->member->host.world, !err, "a backup fails: %s", err_text(err));
    text_add(&copy->files, slice_make(cut->files, cut->file_count * sizeof(*cut->files)));
    text_add(&copy->logs, cut->logs);
    copy->is_cut = true;
}

static const char *cut_lack(struct sim *sim, void *copy)
{
    return ((struct copy *)copy)->is_cut ? NULL : "a backup does not begin";
}

static void file_copy(const struct copy *copy, const char *path, uint64_t size)
{
    const struct host *host = &copy->member->host;
    const struct iovec bytes = {malloc(size + 1), size};
    struct os *os = copy->target;
    int fd = os->ops->open(os, path, OS_OPEN_WRITE | OS_OPEN_CREATE);
    CHECK(bytes.iov_base && fd >= 0);
    REQUIRE(host->world, os_fake_peek(host->fake, path, false, 0, bytes) == (ssize_t)size,
            "%s loses %s during its backup", host->name, path);
    CHECK(size == 0 || os->ops->pwritev(os, fd, &bytes, 1, 0) == (ssize_t)size);
    CHECK(os->ops->syncfs(os, fd) == 0 && os->ops->close(os, fd) == 0);
    free(bytes.iov_base);
}

static void file_found(void *arg, const char *name, bool is_directory)
{
    const struct copy *copy = arg;
    const char *path = FORMAT("/data/logs/%s/%s", copy->log, name);
    if (!strstr(name, TEMPORARY))
        file_copy(copy, path, (uint64_t)os_fake_size(copy->member->host.fake, path, false));
}

static void files_copy(struct sim *sim, struct copy *copy)
{
    static const char *const directories[] = {"/data", "/data/catalogue", "/data/journal",
                                              "/data/logs"};
    const struct store_backup_file *files = (const void *)copy->files.data;
    struct os *source = os_fake_os(copy->member->host.fake), *target = copy->target;
    for (size_t i = 0; i < COUNT_OF(directories); i++)
        CHECK(target->ops->mkdir(target, directories[i]) == 0);
    for (size_t i = 0; i < copy->files.size / sizeof(*files); i++)
        file_copy(copy, FORMAT("/data/%s", files[i].path), files[i].size);
    for (size_t at = 0; at < copy->logs.size; at += strlen(copy->log) + 1) {
        copy->log = copy->logs.data + at;
        const char *path = FORMAT("/data/logs/%s", copy->log);
        struct os_stat stat;
        sim_run_for(sim, sim_dice(sim, PAUSE_MS_MAX));
        if (source->ops->stat(source, path, &stat) < 0)
            continue; /* only the journal has its records yet */
        CHECK(target->ops->mkdir(target, path) == 0);
        CHECK(source->ops->list(source, path, file_found, copy) == 0);
    }
}

struct os_fake_snapshot *backup_take(struct sim *sim, struct member *member)
{
    struct os_fake *disk = os_fake_new(0);
    struct copy copy = {.member = member, .target = os_fake_os(disk)};
    struct store *store = member->server->store;
    TRACE(&member->host, "%s", "gets a backup while it runs");
    CHECK(store_backup_start(store, cut_done, &copy) == ERR_OK);
    host_wake(&member->host);
    sim_await(sim, cut_lack, &copy);
    files_copy(sim, &copy);
    store_backup_release(store);
    store_backup_end(store);
    host_wake(&member->host);
    text_deinit(&copy.files);
    text_deinit(&copy.logs);
    return os_fake_snapshot_new(disk);
}
