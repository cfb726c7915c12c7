// What the process takes of the machine, as /proc tells it.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <stdint.h>

#include "lib/base/slice.h"
#include "lib/os/os.h"

struct monitor_usage {
    uint64_t at_ns;  /* when it was read */
    uint64_t cpu_ns; /* of all threads since the process began */
    double cpu_percent;
    uint64_t memory_bytes; /* resident; 0: not known */
};

/* What the kernel knows of the process; 0: not known. */
struct server_process {
    uint64_t cpu_ns;
    uint64_t memory_bytes;
    uint64_t open_files;
    uint64_t reads; /* of files */
    uint64_t writes;
    uint64_t disk_read; /* bytes */
    uint64_t disk_written;
};
/* On any thread: with many descriptors it takes long. */
void monitor_usage_process_read(struct server_process *process, struct os *os);

/* Reads it again; the percentage is that of the time since the last reading, if that is a second
 * ago, else as it was. The first time it is that since start_ns. For one core. */
void monitor_usage_read(struct monitor_usage *usage, struct os *os, uint64_t now_ns,
                        uint64_t start_ns);
/* CPU time in a text such as /proc/self/stat, whose program's name may have anything in it. 0: it
 * is not there. */
uint64_t monitor_usage_cpu_ns(struct slice stat);
/* Resident memory in a text such as /proc/self/status; 0: it is not there. */
uint64_t monitor_usage_memory_bytes(struct slice status);
/* The number behind a name such as "\nsyscr:" in a text such as /proc/self/io; 0: it is not there.
 */
uint64_t monitor_usage_number(struct slice text, const char *name);
