// Writes and reads one file per listener, <data>/ocsp/<number>, with the raw OCSP response.
// SPDX-License-Identifier: Apache-2.0
#include "server/certs/staple_file.h"

#include <stdio.h>
#include <stdlib.h>

#include "broker/broker.h"
#include "lib/security/ocsp.h"
#include "store/disk/replace_file.h"

#define PATH_SIZE 4096

struct save {
    struct core_work work;
    char dir[PATH_SIZE];
    char path[PATH_SIZE];
    char temporary[PATH_SIZE];
    enum err err;
    size_t size;
    uint8_t response[] COUNTED_BY(size);
};

static bool set_path(char out[PATH_SIZE], const char *data_dir, size_t listener, const char *ending)
{
    int size = snprintf(out, PATH_SIZE, "%s/ocsp/%zu%s", data_dir, listener, ending);
    return size > 0 && size < PATH_SIZE;
}

/* Runs on a worker thread. */
static void save_run(struct core_work *work)
{
    struct save *save = CONTAINER_OF(work, struct save, work);
    struct os *os = core_os(work->core);
    int error = os->ops->mkdir(os, save->dir);
    save->err = error < 0 ? err_from_errno(-error)
                          : replace_file(os, save->path, save->temporary,
                                         slice_make(save->response, save->size));
}

static void save_done(struct core *core, struct core_work *work)
{
    struct save *save = CONTAINER_OF(work, struct save, work);
    if (save->err) /* the next start then asks the responder again */
        log_debug(core_logger(core), "server", "cannot write %s: %s", save->path,
                  err_text(save->err));
    free(save);
    broker_release(core);
}

void server_staple_file_write(struct core *core, const char *data_dir, size_t listener,
                              struct slice response)
{
    struct save *save = malloc(sizeof(*save) + response.size);
    if (!save)
        return;
    save->err = ERR_OK;
    int size = snprintf(save->dir, PATH_SIZE, "%s/ocsp", data_dir);
    if (size < 0 || size >= PATH_SIZE || !set_path(save->path, data_dir, listener, "") ||
        !set_path(save->temporary, data_dir, listener, ".new")) {
        free(save);
        return;
    }
    save->work = (struct core_work){.run = save_run, .done = save_done};
    save->size = response.size;
    memcpy(save->response, response.data, response.size);
    broker_hold(core);
    core_work_submit(core, CORE_LANE_BULK, &save->work);
}

struct slice server_staple_file_read(struct core *core, const char *data_dir, size_t listener,
                                     uint8_t *memory)
{
    struct os *os = core_os(core);
    char path[PATH_SIZE];
    int fd = set_path(path, data_dir, listener, "") ? os->ops->open(os, path, OS_OPEN_READ) : -1;
    if (fd < 0)
        return SLICE_NULL;
    ssize_t size = os->ops->pread(os, fd, memory, SECURITY_OCSP_SIZE_MAX, 0);
    (void)os->ops->close(os, fd);
    return size > 0 ? slice_make(memory, (size_t)size) : SLICE_NULL;
}
