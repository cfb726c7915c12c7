// Gives SQLite, whose state belongs to the whole process, the machine that has its turn.
// SPDX-License-Identifier: Apache-2.0
//
// A server copies the default VFS into its own, so this one supplies the simulated disk, clock and
// randomness. SQLite cannot count the memory of one server, so its statistics and limits are off.
#include <errno.h>

#include "sim/server/threads.h"
#include "sql/query/meter.h"
#include "sql/query/sort.h"
#include "sql/query/vfs.h"

#define JULIAN_UNIX_MS INT64_C(210866760000000) /* 1970 as SQLite counts the time */

static sqlite3_vfs sqlite_default; /* its pAppData is the os of the current machine */

static struct os *sqlite_os(void)
{
    return sqlite_default.pAppData;
}

static int sqlite_delete(sqlite3_vfs *vfs, const char *path, int syncs_directory)
{
    struct os *os = sqlite_os();
    int error = os->ops->unlink(os, path);
    return error == -ENOENT ? SQLITE_IOERR_DELETE_NOENT : error ? SQLITE_IOERR_DELETE : SQLITE_OK;
}

/* As in SQLite's own VFS, an empty file does not exist. */
static int sqlite_access(sqlite3_vfs *vfs, const char *path, int flags, int *out)
{
    struct os_stat stat;
    *out = sqlite_os()->ops->stat(sqlite_os(), path, &stat) == 0 &&
           (flags != SQLITE_ACCESS_EXISTS || stat.size_bytes > 0);
    return SQLITE_OK;
}

static int sqlite_random(sqlite3_vfs *vfs, int size, char *out)
{
    sqlite_os()->ops->random(sqlite_os(), out, (size_t)size);
    return size;
}

static int sqlite_time(sqlite3_vfs *vfs, sqlite3_int64 *out_ms)
{
    *out_ms = JULIAN_UNIX_MS + sqlite_os()->ops->wall_ms(sqlite_os());
    return SQLITE_OK;
}

/* A server that stops must not shut down the library of the others. */
int sqlite3_shutdown(void)
{
    return SQLITE_OK;
}

/* All servers give their VFS the same name, and SQLite finds the one that was registered last. */
void sqlite_host_switch(struct host *host)
{
    struct os *os = sqlite_default.pAppData = core_os(host->core);
    sqlite3_vfs *vfs = sqlite_default.pNext;
    while (vfs &&
           (strcmp(vfs->zName, "leat") != 0 || CONTAINER_OF(vfs, struct query_sort, vfs)->os != os))
        vfs = vfs->pNext;
    CHECK(!vfs || vfs == sqlite_default.pNext || sqlite3_vfs_register(vfs, false) == SQLITE_OK);
}

void sqlite_host_open(struct os *os)
{
    if (sqlite_default.zName)
        return;
    query_meter_watch_allocations();
    CHECK(sqlite3_config(SQLITE_CONFIG_MEMSTATUS, 0) == SQLITE_OK);
    query_vfs_init(&sqlite_default, sqlite3_vfs_find(NULL), os);
    sqlite_default.zName = "simulated";
    sqlite_default.xDelete = sqlite_delete;
    sqlite_default.xAccess = sqlite_access;
    sqlite_default.xRandomness = sqlite_random;
    sqlite_default.xCurrentTimeInt64 = sqlite_time;
    CHECK(sqlite3_vfs_register(&sqlite_default, true) == SQLITE_OK);
}
