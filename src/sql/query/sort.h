// Temporary files for sorts that do not fit in memory, in a dedicated directory with a size limit.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <sqlite3.h>
#include <stdatomic.h>

#include "lib/os/os.h"

#define QUERY_SORT_SIZE_MAX   ((uint64_t)4 << 30)
#define QUERY_SORT_FREE_SHARE 4 /* use at most 1/n of the free disk space */

struct query_sort {
    sqlite3_vfs own; /* opens named files, and is the base if the data is encrypted */
    sqlite3_vfs vfs; /* the base, except for opening files */
    sqlite3_vfs *base;
    struct os *os;
    char *directory;       /* NULL: there is no directory, and such sorts fail */
    _Atomic uint64_t size; /* total size of all files */
    _Atomic uint64_t size_max;
    _Atomic uint64_t number; /* counter for file names */
};

/* Creates and empties the directory, and registers the VFS with SQLite. data_dir may be NULL.
 * Errors: ERR_NO_MEMORY. */
enum err query_sort_open(struct query_sort *sort, struct os *os, const char *data_dir);
void query_sort_close(struct query_sort *sort);

/* For the files of caches, which outlive a query. They leave half of the limit to the sorts. */

/* Returns the descriptor of a new file without a name, or a negative errno. */
int query_sort_create(struct query_sort *sort);
NODISCARD bool query_sort_reserve(struct query_sort *sort, uint64_t size);
void query_sort_release(struct query_sort *sort, uint64_t size);
