// A SQLite VFS whose files go through the os table, so that encryption covers them.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <sqlite3.h>

#include "lib/os/os.h"

/* Each page of a database ends with a checksum, and a read of a damaged page fails with
 * SQLITE_CORRUPT. Reserve this many bytes with SQLITE_FCNTL_RESERVE_BYTES before the first write.
 */
#define QUERY_VFS_CHECKSUM_SIZE 4
#define QUERY_VFS_PAGE_SIZE     4096 /* of every database in a file */

/* Fills out with a VFS that is not registered. It has neither locks nor shared memory: one
 * connection uses a file at a time, and a write-ahead log needs locking_mode = EXCLUSIVE. Paths
 * must be absolute. */
void query_vfs_init(sqlite3_vfs *out, const sqlite3_vfs *system, struct os *os);
