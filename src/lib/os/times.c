// Sets the modification time of a file.
// SPDX-License-Identifier: Apache-2.0
#include "lib/os/times.h"

#include <errno.h>
#include <sys/stat.h>

int os_times_set(struct os *os, int fd, int64_t modified_ms)
{
    const struct timespec times[2] = {
        {.tv_nsec = UTIME_OMIT},
        {.tv_sec = modified_ms / 1000, .tv_nsec = modified_ms % 1000 * 1000000},
    };
    return os != os_posix() || futimens(fd, times) == 0 ? 0 : -errno;
}
