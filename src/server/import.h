// leatd import: takes over the data folders of a stopped Apache Kafka broker.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "base/log.h"
#include "os/os.h"

struct server_import_options {
    struct os *os;
    struct logger *logger;
    const char *const *dirs; /* of the broker; absolute, as the next */
    size_t dir_count;
    const char *data_dir; /* new, or with an import that was broken off */
    void (*say)(void *arg, const char *line);
    void (*progress)(void *arg, uint64_t done_bytes, uint64_t all_bytes, bool is_last);
    void *arg;
};

/* Blocks, on the caller's thread. False: it is not complete or damaged records were skipped, and
 * why has been said. */
bool server_import(const struct server_import_options *options);
