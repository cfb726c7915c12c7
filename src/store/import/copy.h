// Copies the log of an Apache Kafka partition into the store's format.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/os/os.h"

struct import_copy {
    struct os *os;
    const char *from; /* Kafka's partition directory */
    const char *to;   /* target log directory; must exist and be empty */
    int64_t start;    /* first offset to copy; batches entirely below it are skipped */
    int32_t epoch;    /* last leader epoch, used if the log has no batches left */
    /* Progress callback, called about once per MiB; may be NULL. */
    void (*on_bytes)(void *arg, uint64_t count);
    void *arg;
    /* out */
    int64_t first;       /* offset of the first batch */
    int64_t end;         /* end offset (exclusive); equals first if the log is empty */
    uint64_t lost_bytes; /* bytes that were not part of a valid batch */
    bool is_damaged;     /* more was lost than a torn batch at the end of the log */
    uint64_t old_bytes;  /* bytes in formats older than Kafka 0.11 */
};

/* The copy is durable on return. Errors: ERR_DISK_FULL and other file system errors. */
enum err import_copy_run(struct import_copy *copy);
