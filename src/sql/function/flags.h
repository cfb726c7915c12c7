// The flags of functions that are newer than the oldest supported headers of SQLite.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <sqlite3.h>

/* Since 3.45, a function that sets a subtype needs this flag. Earlier libraries ignore it, and a
 * program that was built with their headers may run with a later one. */
#ifndef SQLITE_RESULT_SUBTYPE
#define SQLITE_RESULT_SUBTYPE 0x001000000
#endif
