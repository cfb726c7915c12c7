// Opens a socket pair.
// SPDX-License-Identifier: Apache-2.0
#include "lib/os/pair.h"

#include <errno.h>
#include <sys/socket.h>

int os_pair_open(int out_fds[2])
{
    int type = SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC;
    return socketpair(AF_UNIX, type, 0, out_fds) == 0 ? 0 : -errno;
}
