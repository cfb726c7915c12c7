// leatd import: imports the log directories of a stopped Apache Kafka broker.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/log.h"
#include "lib/os/os.h"

struct server_import_options {
    struct os *os;
    struct logger *logger;
    const char *const *dirs; /* the broker's directories; absolute paths */
    size_t dir_count;
    const char *data_dir; /* absolute; new, or holds an interrupted import */
    void (*say)(void *arg, const char *line);
    void (*progress)(void *arg, uint64_t done_bytes, uint64_t all_bytes, bool is_last);
    void *arg;
};

/* Blocks the calling thread. Returns false, after reporting the reason, if the import is incomplete
 * or damaged records were skipped. */
bool server_import(const struct server_import_options *options);
