// Runs a program under the seccomp filter in a file: confine FILTER PROGRAM [ARGUMENTS].
// SPDX-License-Identifier: Apache-2.0
#include <err.h>
#include <fcntl.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <sys/prctl.h>
#include <unistd.h>

int main(int count, char **arguments)
{
    if (count < 3)
        errx(2, "usage: confine FILTER PROGRAM [ARGUMENTS]");
    struct sock_filter instructions[BPF_MAXINSNS];
    int fd = open(arguments[1], O_RDONLY | O_CLOEXEC);
    ssize_t size = fd < 0 ? -1 : read(fd, instructions, sizeof(instructions));
    if (size <= 0)
        err(1, "cannot read %s", arguments[1]);
    struct sock_fprog filter = {(unsigned short)(size / sizeof(instructions[0])), instructions};
    if (prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) != 0 ||
        prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &filter) != 0)
        err(1, "cannot install the filter");
    execv(arguments[2], arguments + 2);
    err(1, "cannot run %s", arguments[2]);
}
