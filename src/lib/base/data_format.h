// The format version of a data directory, which both the server and leat backup check.
// SPDX-License-Identifier: Apache-2.0
//
// The file `format` in the data directory holds the version as a decimal number and a line feed.
// Later versions may add lines. A directory without the file has format 1 or 2.
#pragma once

#include "lib/base/err.h"
#include "lib/base/slice.h"

#define DATA_FORMAT_FILE     "format"
#define DATA_MEMBER_FILE     "cluster.member" /* exists if the last start was as a cluster member */
#define DATA_FORMAT_VERSION  3
#define DATA_FORMAT_READ_MAX 64 /* bytes of the file that the check needs */

/* Parses the start of the format file in directory dir. Returns ERR_UNSUPPORTED if the version is
 * newer than this program's, and ERR_CORRUPT if the file has no version. In both cases diag
 * describes the remedy. */
NODISCARD enum err data_format_check(struct slice file, const char *dir, uint64_t *out_version,
                                     struct diag *diag);
