// The entries of a data directory through which a backup includes the JWT resolver's directory.
// SPDX-License-Identifier: Apache-2.0
#pragma once

/* Has the absolute path of that directory, without a newline. The server keeps it up to date. */
#define DATA_RESOLVER_FILE "resolver.path"
/* In a backup, the files of that directory, if it is outside the data directory. */
#define DATA_RESOLVER_COPY "resolver.copy"
