// A library for LD_PRELOAD that makes syncs and statvfs() wait while the file LEAT_STALLED exists.
// SPDX-License-Identifier: Apache-2.0
#include <dlfcn.h>
#include <poll.h>
#include <stdlib.h>
#include <sys/statvfs.h>
#include <sys/syscall.h>
#include <unistd.h>

static void stall(void)
{
    const char *path = getenv("LEAT_STALLED");
    while (path && access(path, F_OK) == 0)
        (void)poll(NULL, 0, 10);
}

int fsync(int fd)
{
    stall();
    return (int)syscall(SYS_fsync, fd);
}

int fdatasync(int fildes)
{
    stall();
    return (int)syscall(SYS_fdatasync, fildes);
}

/* The server asks for the free space regularly, so this blocks its worker threads without a load.
 */
int statvfs(const char *file, struct statvfs *buf)
{
    int (*original)(const char *, struct statvfs *);
    *(void **)&original = dlsym(RTLD_NEXT, "statvfs64");
    stall();
    return original(file, buf);
}
