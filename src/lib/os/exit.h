// Ends the process while other threads are still running.
// SPDX-License-Identifier: Apache-2.0
#pragma once

/* Runs no exit handlers, because they could free memory that those threads use. */
_Noreturn void os_exit_now(int status);
