// A library for LD_PRELOAD that makes each sync last at least 1 ms, as on a cloud volume.
// SPDX-License-Identifier: Apache-2.0
#include <errno.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#define SYNC_NS  1000000
#define NS_PER_S 1000000000

static int sync_slowly(long call, int fd)
{
    static _Thread_local int has_slack;
    struct timespec until;
    if (!has_slack) /* the default would add 50 microseconds to the wait */
        has_slack = prctl(PR_SET_TIMERSLACK, 1UL) == 0;
    (void)clock_gettime(CLOCK_MONOTONIC, &until);
    until.tv_sec += (until.tv_nsec + SYNC_NS) / NS_PER_S;
    until.tv_nsec = (until.tv_nsec + SYNC_NS) % NS_PER_S;
    long result = syscall(call, fd);
    /* clock_nanosleep() does not set errno, which therefore still describes the sync. */
    while (clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, &until, NULL) == EINTR)
        continue;
    return (int)result;
}

int fdatasync(int fildes)
{
    return sync_slowly(SYS_fdatasync, fildes);
}

int fsync(int fd)
{
    return sync_slowly(SYS_fsync, fd);
}
