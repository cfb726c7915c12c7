// Makes a server that preloads it take the system's SQLite for version 3.44.9.
// SPDX-License-Identifier: Apache-2.0
#include <sqlite3.h>

int sqlite3_libversion_number(void)
{
    return 3044009;
}
