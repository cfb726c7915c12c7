// Ends the process without running exit handlers.
// SPDX-License-Identifier: Apache-2.0
#include "lib/os/exit.h"

#include <unistd.h>

_Noreturn void os_exit_now(int status)
{
    _exit(status);
}
