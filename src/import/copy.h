// A partition's log of Apache Kafka, in the form in which the store keeps logs.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "os/os.h"

struct import_copy {
    struct os *os;
    const char *from; /* folder of the partition */
    const char *to;   /* folder of the log: there and empty */
    int64_t start;    /* first offset wanted; batches wholly below it are left out */
    int32_t epoch;    /* last leader epoch, for a log that has no batch left */
    /* Called for each MiB or so; may be NULL. */
    void (*on_bytes)(void *arg, uint64_t count);
    void *arg;
    /* out */
    int64_t first;       /* offset of the first batch */
    int64_t end;         /* behind the last; first == end: there is nothing */
    uint64_t lost_bytes; /* that were no whole batch */
    bool is_damaged;     /* the lost bytes are not just a batch that a crash cut off at the end */
    uint64_t old_bytes;  /* in formats before Kafka 0.11 */
};

/* Durable when it returns. ERR_DISK_FULL, ... */
NODISCARD enum err import_copy_run(struct import_copy *copy);
