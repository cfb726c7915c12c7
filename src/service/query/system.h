// The SQLite module for the system tables, in the schema sys.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "service/query/engine.h"

extern const sqlite3_module query_system_module;
