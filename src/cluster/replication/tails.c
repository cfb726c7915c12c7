// Writes the diverging end of a follower's log to the directory of the strays.
// SPDX-License-Identifier: Apache-2.0
//
// The copy is one file in the format of a segment, stray/<log's name>.<time>/<offset>.log. If the
// replica knows some of the records to be committed, the directory's name ends in ".kept", and it
// is never deleted. The stored high watermark may be 5 seconds old, so a replica that is not in
// sync copies the other records too; these expire like a stray replica.
#include "cluster/replication/tails.h"

#include <errno.h>
#include <stdlib.h>

#include "lib/base/shrinkable.h"
#include "store/disk/write_all.h"

#define READ_SIZE_MAX   SHRINKABLE("cluster: read of a diverged tail", 4 << 20, 256)
#define MARGIN_SIZE_MAX (UINT64_C(1) << 30)

struct tail {
    struct cluster_home *home;
    struct cluster_replica *replica;
    struct cluster_span span;
    int64_t offset; /* of the next read */
    bool is_committed;
    store_done_fn on_kept; /* NULL unless the copy precedes a rebuild */
    uint64_t log_size;     /* with on_kept */
    struct diag name;
    struct store_read read;
    struct core_work work;
    /* The worker thread owns these fields while it runs. */
    uint64_t size; /* of the file */
    bool is_created;
    bool is_last; /* the job completes the copy, or removes it after an error */
    enum err err;
    struct text strays;
    struct text dir;
    struct text path;
};

/* --- on a worker thread ----------------------------------------------------------------------- */

static enum err path_sync(struct os *os, const char *path, unsigned flags)
{
    int fd = os->ops->open(os, path, flags);
    int error = fd < 0 ? fd : os->ops->fsync(os, fd);
    if (fd >= 0)
        (void)os->ops->close(os, fd);
    return error < 0 ? err_from_errno(-error) : ERR_OK;
}

static enum err chunks_write(struct tail *tail, struct os *os)
{
    int fd = tail->is_created ? 0 : os->ops->mkdir(os, tail->strays.data);
    if (fd == 0 && !tail->is_created)
        fd = os->ops->mkdir(os, tail->dir.data);
    if (fd == 0)
        fd = os->ops->open(os, tail->path.data,
                           OS_OPEN_WRITE | (tail->is_created ? 0 : OS_OPEN_CREATE));
    if (fd < 0)
        return err_from_errno(-fd);
    enum err err = ERR_OK;
    tail->is_created = true;
    for (unsigned i = 0; !err && i < tail->read.chunk_count; i++) {
        struct slice bytes = buf_range_slice(tail->read.chunks[i].bytes);
        struct iovec part = {(void *)(uintptr_t)bytes.data, bytes.size};
        err = write_all(os, fd, &part, 1, tail->size);
        tail->size += bytes.size;
    }
    int error = err ? 0 : os->ops->fsync(os, fd);
    (void)os->ops->close(os, fd);
    return error < 0 ? err_from_errno(-error) : err;
}

/* A whole log may be large, and its copy must not fill the disk. */
static bool has_room(const struct tail *tail, struct os *os)
{
    struct os_space space;
    return os->ops->space(os, tail->home->data_dir, &space) != 0 ||
           space.free_bytes >= tail->log_size + MIN(tail->log_size, MARGIN_SIZE_MAX);
}

static void work_run(struct core_work *work)
{
    struct tail *tail = CONTAINER_OF(work, struct tail, work);
    struct os *os = core_os(work->core);
    const char *dirs[] = {tail->dir.data, tail->strays.data, tail->home->data_dir};
    if (!tail->err && tail->on_kept && !tail->is_created && !has_room(tail, os))
        tail->err = ERR_DISK_FULL;
    if (!tail->err)
        tail->err = chunks_write(tail, os);
    for (size_t i = 0; !tail->err && tail->is_last && i < COUNT_OF(dirs); i++)
        tail->err = path_sync(os, dirs[i], OS_OPEN_READ | OS_OPEN_DIRECTORY);
    if (!tail->err)
        return;
    (void)os->ops->unlink(os, tail->path.data);
    (void)os->ops->rmdir(os, tail->dir.data);
}

/* --- on the replica's core -------------------------------------------------------------------- */

static void tail_free(struct tail *tail)
{
    text_deinit(&tail->strays);
    text_deinit(&tail->dir);
    text_deinit(&tail->path);
    free(tail);
}

static void tail_report(const struct tail *tail)
{
    struct logger *logger = core_logger(tail->home->core);
    long long first = tail->span.first, last = tail->span.next - 1;
    if (tail->err && tail->err != tail->replica->tail_err)
        log_warn(logger, "cluster",
                 "cannot copy the %s records of %s, so the replica keeps them and does not "
                 "follow yet: %s",
                 tail->on_kept ? "outdated" : "diverging", tail->name.text, err_text(tail->err));
    else if (!tail->err && tail->on_kept)
        log_warn(logger, "cluster", "saved the replica of %s in %s before its rebuild",
                 tail->name.text, tail->dir.data);
    else if (!tail->err && tail->is_committed)
        log_error(logger, "cluster",
                  "the leader of %s lacks committed records: offsets %lld to %lld of this replica "
                  "are kept in %s",
                  tail->name.text, first, last, tail->dir.data);
    else if (!tail->err)
        log_warn(logger, "cluster",
                 "the leader of %s lacks offsets %lld to %lld of this replica, which were not "
                 "acknowledged unless a disk has lost data: they are kept for 24 hours in %s",
                 tail->name.text, first, last, tail->dir.data);
}

static void tail_end(struct tail *tail)
{
    struct cluster_replica *replica = tail->replica;
    tail_report(tail);
    replica->tail_err = tail->err;
    if (!tail->err)
        (void)cluster_homes_strayed(tail->home->all, tail->size);
    if (tail->on_kept)
        tail->on_kept(replica, tail->err);
    else if (!tail->err)
        replica->tail_copied = tail->span;
    tail_free(tail);
    replica->in_flight--;
    cluster_replicas_rest(replica);
}

static void read_next(struct tail *tail);

static void work_done(struct core *core, struct core_work *work)
{
    struct tail *tail = CONTAINER_OF(work, struct tail, work);
    store_read_release(&tail->read);
    if (tail->err || tail->is_last)
        tail_end(tail);
    else
        read_next(tail);
}

/* Damaged records cannot be copied, and are skipped. */
static void read_done(struct store_read *read)
{
    struct tail *tail = CONTAINER_OF(read, struct tail, read);
    tail->err = read->result == ERR_CORRUPT ? ERR_OK : read->result;
    tail->is_last = read->offset_next >= tail->span.next || read->offset_next <= tail->offset;
    tail->offset = read->offset_next;
    tail->work = (struct core_work){.run = work_run, .done = work_done};
    core_work_submit(tail->home->core, CORE_LANE_BULK, &tail->work);
}

static void read_next(struct tail *tail)
{
    tail->read = (struct store_read){.offset = tail->offset,
                                     .offset_limit = tail->span.next,
                                     .size_max = READ_SIZE_MAX,
                                     .want_one = true,
                                     .want_memory = true,
                                     .done = read_done};
    list_init(&tail->read.node);
    /* A core without metadata has left the cluster. */
    enum err err =
        tail->home->image ? store_log_read(tail->replica->log, &tail->read) : ERR_CANCELLED;
    if (err == ERR_AGAIN)
        return;
    tail->read.result = err;
    read_done(&tail->read);
}

static void dir_format(const struct cluster_home *home, const struct cluster_replica *replica,
                       int64_t time_ms, bool is_kept, struct text *out)
{
    char id[UUID_TEXT_SIZE + 1];
    uuid_to_text(&replica->key.topic, id);
    text_add_format(out, "%s/" STORE_STRAY_FOLDER "/%s-%u.%lld%s", home->data_dir, id,
                    replica->key.partition, (long long)time_ms,
                    is_kept ? STORE_REPLICA_KEPT_SUFFIX : "");
}

/* Returns NULL if out of memory. */
static struct tail *tail_new(struct cluster_home *home, struct cluster_replica *replica,
                             struct cluster_span span, bool is_committed, int64_t time_ms)
{
    struct tail *tail = malloc(sizeof(*tail));
    if (!tail)
        return NULL;
    *tail = (struct tail){.home = home,
                          .replica = replica,
                          .span = span,
                          .offset = span.first,
                          .is_committed = is_committed};
    text_add_format(&tail->strays, "%s/" STORE_STRAY_FOLDER, home->data_dir);
    dir_format(home, replica, time_ms, is_committed, &tail->dir);
    if (!tail->dir.failed)
        text_add_format(&tail->path, "%s/%020lld.log", tail->dir.data, (long long)span.first);
    if (!tail->strays.failed && !tail->dir.failed && !tail->path.failed)
        return tail;
    tail_free(tail);
    return NULL;
}

static void tail_start(struct tail *tail, const struct diag *name)
{
    tail->name = *name;
    tail->replica->in_flight++;
    read_next(tail);
}

/* A leader is compared with the in-sync replicas, so it has all of their committed records. */
static bool is_in_sync(const struct cluster_home *home, const struct cluster_replica *replica)
{
    struct kafka_partition_record partition;
    struct arena arena;
    bool is_so = false;
    arena_init(&arena, 0);
    if (home->image && cluster_image_partition(home->image, &replica->key.topic,
                                               cluster_replicas_index(replica), &arena, &partition))
        for (size_t i = 0; i < partition.isr_count; i++)
            is_so |= partition.isr[i] == home->node_id;
    arena_deinit(&arena);
    return is_so;
}

/* A stream must follow on a full disk too, because only its side log can free the space. A copy
 * that expires would be deleted at once in that state. */
static bool is_without_space(const struct cluster_home *home, const struct cluster_replica *replica)
{
    return replica->tail_err && cluster_replicas_lack_space(home->replicas);
}

bool cluster_tails_secure(struct cluster_home *home, struct cluster_replica *replica,
                          int64_t offset, const struct diag *name)
{
    bool is_committed = offset < replica->mark.high_watermark;
    offset = MAX(offset, store_remote_local_start(replica->log)); /* the rest stays in the bucket */
    struct cluster_span span = {offset, store_log_durable(replica->log)};
    if ((replica->tail_copied.first <= span.first && replica->tail_copied.next == span.next) ||
        span.next <= span.first ||
        (!is_committed && (is_in_sync(home, replica) || is_without_space(home, replica))))
        return true;
    struct tail *tail = tail_new(home, replica, span, is_committed, core_wall_ms(home->core));
    if (tail)
        tail_start(tail, name);
    return false;
}

/* --- the whole log, before a rebuild ---------------------------------------------------------- */

bool cluster_tails_keep(struct cluster_home *home, struct cluster_replica *replica, int64_t time_ms,
                        const struct diag *name, store_done_fn done)
{
    struct cluster_span span = {store_log_start(replica->log), store_log_durable(replica->log)};
    struct tail *tail = tail_new(home, replica, span, true, time_ms);
    if (!tail)
        return false;
    tail->on_kept = done;
    tail->log_size = store_log_size(replica->log);
    tail_start(tail, name);
    return true;
}

struct release {
    struct core_work work;
    struct text from;
    struct text to;
};

static void release_run(struct core_work *work)
{
    const struct release *release = CONTAINER_OF(work, struct release, work);
    struct os *os = core_os(work->core);
    if (!release->from.failed && !release->to.failed)
        (void)os->ops->rename(os, release->from.data, release->to.data);
}

static void release_done(struct core *core, struct core_work *work)
{
    struct release *release = CONTAINER_OF(work, struct release, work);
    text_deinit(&release->from);
    text_deinit(&release->to);
    free(release);
}

void cluster_tails_release(struct cluster_home *home, const struct cluster_replica *replica,
                           int64_t time_ms)
{
    struct release *release = malloc(sizeof(*release));
    if (!release)
        return;
    *release = (struct release){.work = {.run = release_run, .done = release_done}};
    dir_format(home, replica, time_ms, true, &release->from);
    dir_format(home, replica, time_ms, false, &release->to);
    core_work_submit(home->core, CORE_LANE_BULK, &release->work);
}
