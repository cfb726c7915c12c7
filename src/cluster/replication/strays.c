// Lists the stray replica directories on a worker thread and deletes them, oldest first.
// SPDX-License-Identifier: Apache-2.0
//
// A directory's name ends in the time at which it was set aside, so nothing else needs to be
// stored. Entries with other names are left alone.
#include "cluster/replication/strays.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "lib/base/shrinkable.h"
#include "lib/base/text.h"

#define PATH_SIZE_MAX 4800
#define KEEP_MS       INT64_C(86400000)
#define CHECK_NS      UINT64_C(1000000000)
/* Per job, because client reads use the same worker threads. */
#define REMOVALS_MAX SHRINKABLE("cluster: files removed by a job", 256u, 1)
/* Strays are deleted while free space is below both 5% and 8 GiB, which is before appends stop. */
#define FREE_SHARE     20
#define FREE_BYTES_MAX (UINT64_C(8) << 30)

struct cluster_strays {
    struct core *core;
    const struct cluster_replicas *replicas;
    struct core_timer timer;
    struct core_work work;
    bool is_working;
    bool is_freed;    /* freed while the worker thread was running */
    uint64_t size;    /* of the strays when the directory was last measured */
    uint64_t counted; /* cluster_replicas_strayed() at that time */
    /* The worker thread owns these fields while it runs. */
    bool must_measure;
    uint64_t measured;
    uint64_t strayed; /* cluster_replicas_strayed() when the job began */
    bool is_full;
    int64_t now_ms;
    int64_t due_ms; /* no directory expires earlier */
    unsigned removed;
    int error;
    char dir[];
};

struct names {
    struct arena arena;
    const char **items;
    size_t count;
    size_t capacity;
};

/* If memory runs out, the name is left for the next listing. */
static void name_add(void *arg, const char *name, bool is_directory)
{
    struct names *names = arg;
    if (names->count == names->capacity) {
        size_t capacity = MAX(2 * names->capacity, 16);
        const char **grown = arena_alloc_array(&names->arena, capacity, sizeof(*grown));
        if (!grown)
            return;
        for (size_t i = 0; i < names->count; i++)
            grown[i] = names->items[i];
        names->items = grown;
        names->capacity = capacity;
    }
    struct slice copy = arena_copy(&names->arena, slice_make(name, strlen(name) + 1));
    if (copy.data)
        names->items[names->count++] = (const char *)copy.data;
}

/* Returns INT64_MAX if the name is not that of a stray replica. */
static int64_t time_of(const char *name)
{
    const char *dot = strrchr(name, '.');
    int64_t time_ms;
    return dot && text_parse_i64(slice_text(dot + 1), &time_ms) ? time_ms : INT64_MAX;
}

static int compare_times(const void *a, const void *b)
{
    int64_t left = time_of(*(const char *const *)a), right = time_of(*(const char *const *)b);
    return (left > right) - (left < right);
}

static int directory_remove(struct os *os, const char *parent, const char *name)
{
    char path[PATH_SIZE_MAX];
    struct names files = {0};
    arena_init(&files.arena, 0);
    (void)snprintf(path, sizeof(path), "%s/%s", parent, name);
    int error = os->ops->list(os, path, name_add, &files);
    for (size_t i = 0; i < files.count && error == 0; i++) {
        (void)snprintf(path, sizeof(path), "%s/%s/%s", parent, name, files.items[i]);
        error = os->ops->unlink(os, path);
    }
    arena_deinit(&files.arena);
    (void)snprintf(path, sizeof(path), "%s/%s", parent, name);
    return error < 0 ? error : os->ops->rmdir(os, path);
}

/* Returns the size of all files in the directories below parent. */
static uint64_t size_measure(struct os *os, const char *parent)
{
    char path[PATH_SIZE_MAX];
    struct names directories = {0};
    uint64_t size = 0;
    arena_init(&directories.arena, 0);
    (void)os->ops->list(os, parent, name_add, &directories);
    for (size_t d = 0; d < directories.count; d++) {
        struct names files = {0};
        struct os_stat stat;
        arena_init(&files.arena, 0);
        (void)snprintf(path, sizeof(path), "%s/%s", parent, directories.items[d]);
        (void)os->ops->list(os, path, name_add, &files);
        for (size_t i = 0; i < files.count; i++) {
            (void)snprintf(path, sizeof(path), "%s/%s/%s", parent, directories.items[d],
                           files.items[i]);
            size += os->ops->stat(os, path, &stat) == 0 ? stat.size_bytes : 0;
        }
        arena_deinit(&files.arena);
    }
    arena_deinit(&directories.arena);
    return size;
}

static bool needs_space(const struct cluster_strays *strays, struct os *os)
{
    struct os_space space;
    return strays->is_full ||
           (os->ops->space(os, strays->dir, &space) == 0 &&
            space.free_bytes < MIN(space.total_bytes / FREE_SHARE, FREE_BYTES_MAX));
}

static void due_remove(struct cluster_strays *strays, struct os *os)
{
    struct names directories = {0};
    if (strays->now_ms < strays->due_ms && !needs_space(strays, os))
        return;
    arena_init(&directories.arena, 0);
    int error = os->ops->list(os, strays->dir, name_add, &directories);
    strays->error = error == -ENOENT ? 0 : error;
    strays->due_ms = strays->now_ms + KEEP_MS;
    if (directories.count > 0)
        qsort(directories.items, directories.count, sizeof(*directories.items), compare_times);
    for (size_t i = 0; i < directories.count && time_of(directories.items[i]) < INT64_MAX; i++) {
        int64_t time_ms = time_of(directories.items[i]);
        bool is_due = time_ms <= strays->now_ms - KEEP_MS || needs_space(strays, os);
        if (!is_due || strays->removed == REMOVALS_MAX) {
            strays->due_ms = MIN(time_ms, strays->now_ms) + KEEP_MS;
            break;
        }
        error = directory_remove(os, strays->dir, directories.items[i]);
        strays->removed += error == 0;
        strays->error = error < 0 ? error : strays->error;
    }
    arena_deinit(&directories.arena);
}

static void work_run(struct core_work *work)
{
    struct cluster_strays *strays = CONTAINER_OF(work, struct cluster_strays, work);
    due_remove(strays, core_os(work->core));
    strays->must_measure |= strays->removed > 0;
    if (strays->must_measure)
        strays->measured = size_measure(core_os(work->core), strays->dir);
}

static void work_done(struct core *core, struct core_work *work)
{
    struct cluster_strays *strays = CONTAINER_OF(work, struct cluster_strays, work);
    strays->is_working = false;
    if (strays->is_freed) {
        free(strays);
        return;
    }
    if (strays->must_measure) {
        strays->size = strays->measured;
        strays->counted = strays->strayed;
    }
    /* A replica that has just become a stray may have been missed, as it is renamed later. */
    strays->must_measure &= strays->removed > 0;
    if (strays->removed > 0)
        log_info(core_logger(core), "cluster", "deleted %u stray replicas from %s", strays->removed,
                 strays->dir);
    if (strays->error < 0)
        log_warn(core_logger(core), "cluster", "cannot delete a stray replica from %s: %s",
                 strays->dir, err_text(err_from_errno(-strays->error)));
    core_timer_set(core, &strays->timer,
                   core_now_ns(core) + (strays->error < 0 ? 60 : 1) * CHECK_NS);
}

static void timer_run(struct core *core, struct core_timer *timer)
{
    struct cluster_strays *strays = CONTAINER_OF(timer, struct cluster_strays, timer);
    strays->is_working = true;
    strays->is_full = cluster_replicas_lack_space(strays->replicas);
    strays->now_ms = core_wall_ms(core);
    strays->strayed = cluster_replicas_strayed(strays->replicas);
    strays->removed = 0;
    strays->error = 0;
    strays->work = (struct core_work){.run = work_run, .done = work_done};
    core_work_submit(core, CORE_LANE_BULK, &strays->work);
}

struct cluster_strays *cluster_strays_new(struct core *core, const char *data_dir,
                                          const struct cluster_replicas *replicas)
{
    size_t size = strlen(data_dir) + sizeof("/" STORE_STRAY_FOLDER);
    struct cluster_strays *strays = calloc(1, sizeof(*strays) + size);
    if (!strays)
        return NULL;
    strays->core = core;
    strays->replicas = replicas;
    strays->must_measure = true;
    (void)snprintf(strays->dir, size, "%s/" STORE_STRAY_FOLDER, data_dir);
    core_timer_init(&strays->timer, timer_run);
    core_timer_set(core, &strays->timer, core_now_ns(core));
    return strays;
}

uint64_t cluster_strays_size(const struct cluster_strays *strays)
{
    return strays->size + cluster_replicas_strayed(strays->replicas) - strays->counted;
}

void cluster_strays_free(struct cluster_strays *strays)
{
    if (!strays)
        return;
    core_timer_cancel(strays->core, &strays->timer);
    strays->is_freed = true;
    if (!strays->is_working)
        free(strays);
}
