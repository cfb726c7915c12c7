// Scheduling priority for background threads.
// SPDX-License-Identifier: Apache-2.0
#pragma once

/* Lowers the priority of the calling thread. Has no effect if the kernel refuses. */
void os_priority_lower(void);
