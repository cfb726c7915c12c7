// Fuzzes the reader of a cluster's backup, with entries that it discards.
// SPDX-License-Identifier: Apache-2.0
//
// Each piece of the input up to a NUL becomes one record with a valid checksum, whose kind is the
// first byte. The input is then also read as it is.
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

#include "cli/archive.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void file_unpack(int take_fd)
{
    struct cli_archive_record *scratch = malloc(sizeof(*scratch));
    CHECK(scratch && lseek(take_fd, 0, SEEK_SET) == 0);
    (void)cli_archive_unpack(take_fd, &(struct cli_archive_target){.fd = -1}, scratch);
    free(scratch);
    (void)close(take_fd);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    int framed = memfd_create("framed", 0), plain = memfd_create("plain", 0);
    size = MIN(size, CLI_ARCHIVE_PAYLOAD_MAX);
    CHECK(framed >= 0 && plain >= 0 && write(plain, data, size) == (ssize_t)size);
    for (size_t first = 0, end; first < size; first = end + 1) {
        const uint8_t *nul = memchr(data + first + 1, 0, size - first - 1);
        end = nul ? (size_t)(nul - data) : size;
        CHECK(cli_archive_write(framed, (enum cli_archive_kind)data[first],
                                slice_make(data + first + 1, end - first - 1)) == 0);
    }
    file_unpack(framed);
    file_unpack(plain);
    return 0;
}
