// Writes and reads one file per listener, <data>/ocsp/<number>, with the raw OCSP response.
// SPDX-License-Identifier: Apache-2.0
#include "server/staple_file.h"

#include <stdio.h>
#include <stdlib.h>

#include "broker/broker.h"
#include "security/ocsp.h"
#include "store/write_all.h"

#define PATH_SIZE 4096

struct keep {
    struct core_work work;
    char folder[PATH_SIZE];
    char path[PATH_SIZE];
    char temporary[PATH_SIZE];
    size_t size;
    uint8_t answer[];
};

static bool set_path(char out[PATH_SIZE], const char *data_dir, size_t door, const char *ending)
{
    int size = snprintf(out, PATH_SIZE, "%s/ocsp/%zu%s", data_dir, door, ending);
    return size > 0 && size < PATH_SIZE;
}

/* Runs on a worker thread. */
static void keep_run(struct core_work *work)
{
    struct keep *keep = CONTAINER_OF(work, struct keep, work);
    struct os *os = core_os(work->core);
    struct iovec part = {.iov_base = keep->answer, .iov_len = keep->size};
    if (os->ops->mkdir(os, keep->folder) < 0)
        return;
    int fd = os->ops->open(os, keep->temporary, OS_OPEN_WRITE | OS_OPEN_CREATE | OS_OPEN_TRUNCATE);
    if (fd < 0)
        return;
    bool is_whole = write_all(os, fd, &part, 1, 0) == ERR_OK && os->ops->fdatasync(os, fd) == 0;
    (void)os->ops->close(os, fd);
    if (!is_whole || os->ops->rename(os, keep->temporary, keep->path) < 0)
        (void)os->ops->unlink(os, keep->temporary);
}

static void keep_done(struct core *core, struct core_work *work)
{
    free(CONTAINER_OF(work, struct keep, work));
    broker_release(core);
}

void server_staple_file_keep(struct core *core, const char *data_dir, size_t door,
                             struct slice answer)
{
    struct keep *keep = malloc(sizeof(*keep) + answer.size);
    if (!keep)
        return;
    int size = snprintf(keep->folder, PATH_SIZE, "%s/ocsp", data_dir);
    if (size < 0 || size >= PATH_SIZE || !set_path(keep->path, data_dir, door, "") ||
        !set_path(keep->temporary, data_dir, door, ".new")) {
        free(keep);
        return;
    }
    keep->work = (struct core_work){.run = keep_run, .done = keep_done};
    keep->size = answer.size;
    memcpy(keep->answer, answer.data, answer.size);
    broker_hold(core);
    core_work_submit(core, CORE_LANE_BULK, &keep->work);
}

struct slice server_staple_file_read(struct core *core, const char *data_dir, size_t door,
                                     uint8_t *memory)
{
    struct os *os = core_os(core);
    char path[PATH_SIZE];
    int fd = set_path(path, data_dir, door, "") ? os->ops->open(os, path, OS_OPEN_READ) : -1;
    if (fd < 0)
        return SLICE_NULL;
    ssize_t size = os->ops->pread(os, fd, memory, SECURITY_OCSP_SIZE_MAX, 0);
    (void)os->ops->close(os, fd);
    return size > 0 ? slice_make(memory, (size_t)size) : SLICE_NULL;
}
