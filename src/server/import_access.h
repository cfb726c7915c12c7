// The part of leatd import that imports ACLs and SCRAM users, and reports skipped metadata.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "server/import.h"
#include "store/import/log_dirs.h"

struct store;

/* Stores the ACLs and SCRAM credentials atomically. Reports their number, and each entry that Leat
 * cannot use. Call before the store's reactor runs. */
enum err server_import_access_store(const struct server_import_options *options,
                                    const struct import_log_dirs *source, struct store *store);
/* Reports which records of the metadata log were not imported, by type and count. */
void server_import_access_omissions(const struct server_import_options *options,
                                    const struct import_log_dirs *source);
