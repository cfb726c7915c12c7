// Reads a file of record batches sequentially.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/os/os.h"
#include "lib/record/batch.h"

struct import_batches {
    struct os *os;
    int fd;
    uint64_t position; /* file position of the current batch */
    uint8_t *data;
    uint32_t capacity;
    uint64_t at; /* file position of data */
    uint32_t size;
    struct slice batch; /* the current batch; valid until the next call */
    struct batch_header header;
    bool is_torn; /* after ERR_CORRUPT: the file ends inside the batch */
};

/* Returns ERR_NOT_FOUND or another file system error on failure. */
enum err import_batches_open(struct import_batches *batches, struct os *os, const char *path);
void import_batches_close(struct import_batches *batches);
/* Returns ERR_NOT_FOUND at the end of the file. Returns ERR_CORRUPT if the next batch is
 * incomplete, has a bad checksum, or has a format older than magic 2 (which sets *is_old). */
enum err import_batches_next(struct import_batches *batches, bool *is_old);
