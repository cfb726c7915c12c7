// A file of record batches, read one after the other.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "os/os.h"
#include "record/batch.h"

struct import_batches {
    struct os *os;
    int fd;
    uint64_t position; /* of the current batch */
    uint8_t *data;
    uint32_t capacity;
    uint64_t at; /* position of data */
    uint32_t size;
    struct slice batch; /* the current one, until the next call */
    struct batch_header header;
    bool is_torn; /* after ERR_CORRUPT: the file ends inside the batch */
};

/* ERR_NOT_FOUND, ... */
NODISCARD enum err import_batches_open(struct import_batches *batches, struct os *os,
                                       const char *path);
void import_batches_close(struct import_batches *batches);
/* ERR_NOT_FOUND: the file ends here. ERR_CORRUPT: what follows is no whole batch with the right
 * checksum, or of a format before magic 2 (is_old). */
NODISCARD enum err import_batches_next(struct import_batches *batches, bool *is_old);
