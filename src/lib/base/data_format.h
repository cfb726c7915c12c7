// The format version of a data directory, which both the server and leat backup check.
// SPDX-License-Identifier: Apache-2.0
//
// The file `format` in the data directory holds the version as a decimal number and a line feed.
// Later versions may add lines. A directory without the file has format 1 or 2. From 4 on, an even
// format is encrypted: its second line is "encrypted", a space, and 16 digits that identify the
// data key.
#pragma once

#include "lib/base/err.h"
#include "lib/base/slice.h"

#define DATA_FORMAT_FILE              "format"
#define DATA_MEMBER_FILE              "cluster.member" /* the last start was as a member */
#define DATA_KEY_FILE                 "data.key"       /* exists if the directory is encrypted */
#define DATA_FORMAT_VERSION           9                /* of a plain directory */
#define DATA_FORMAT_VERSION_ENCRYPTED 10
#define DATA_FORMAT_READ_MAX          64 /* bytes of the file that the check needs */

struct data_format {
    uint64_t version;
    bool is_encrypted;
    char key_id[17];
};

/* Parses the start of the format file in directory dir. Returns ERR_UNSUPPORTED if the version is
 * newer than this program's, and ERR_CORRUPT if the file has no version. In both cases diag
 * describes the remedy. */
enum err data_format_check(struct slice file, const char *dir, struct data_format *out,
                           struct diag *diag);
/* Returns the contents of the format file, in buffer. key_id is NULL for a plain directory. */
struct slice data_format_print(const char *key_id, char buffer[DATA_FORMAT_READ_MAX]);
