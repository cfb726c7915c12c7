// A library for LD_PRELOAD that makes each sync wait while the file LEAT_STALLED exists.
// SPDX-License-Identifier: Apache-2.0
#include <stdlib.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

static int sync_later(long call, int fd)
{
    const struct timespec pause = {.tv_nsec = 10000000};
    const char *path = getenv("LEAT_STALLED");
    while (path && access(path, F_OK) == 0)
        (void)nanosleep(&pause, NULL);
    return (int)syscall(call, fd);
}

int fsync(int fd)
{
    return sync_later(SYS_fsync, fd);
}

int fdatasync(int fildes)
{
    return sync_later(SYS_fdatasync, fildes);
}
