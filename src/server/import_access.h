// The part of leatd import that takes over ACLs and SCRAM users, and reports what is left out.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "import/folder.h"
#include "server/import.h"

struct store;

/* Stores the folder's ACLs and SCRAM credentials, all or none. Reports how many there are, and
 * names each that Leat cannot use. Before the store's reactor runs. */
NODISCARD enum err server_import_access_store(const struct server_import_options *options,
                                              const struct import_folder *folder,
                                              struct store *store);
/* Reports which records of the metadata log were not imported, by type and count. */
void server_import_access_omissions(const struct server_import_options *options,
                                    const struct import_folder *folder);
