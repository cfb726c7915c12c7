// A library for LD_PRELOAD that makes each sync wait while the file LEAT_STALLED exists.
// SPDX-License-Identifier: Apache-2.0
#include <poll.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

static int sync_later(long call, int fd)
{
    const char *path = getenv("LEAT_STALLED");
    while (path && access(path, F_OK) == 0)
        (void)poll(NULL, 0, 10);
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
