// The records of a cluster's backup file, which leat also exchanges with itself on the nodes.
// SPDX-License-Identifier: Apache-2.0
//
// A record is a kind (1 byte), the size of its payload (4), the CRC-32C of those five bytes and the
// payload (4), and the payload. Numbers are big-endian. Except in DATA, the payload is text, with a
// line feed between the fields. The file consists of:
//   BACKUP    the format version 1, the time in ms, the number of nodes, the cluster id
//   PLACE     for each node: its name, its host (empty: the local machine), its data directory
//   OWNER     for each node, in the same order: the user and group ids; then its entries, and END
//   METADATA  the entries of the active controller's log, and END
// An entry is a FOLDER (mode, path), or a FILE (mode, size, seconds and nanoseconds of the last
// change, path) that is followed by DATA records: an offset (8 bytes) and the bytes there. Bytes
// without a record are zero. Paths are relative to the data directory.
#pragma once

#include "cli/backup.h"

#define CLI_ARCHIVE_VERSION     1
#define CLI_ARCHIVE_PAYLOAD_MAX ((size_t)256 << 10)
#define CLI_ARCHIVE_FIELDS_MAX  6

enum cli_archive_kind {
    CLI_ARCHIVE_BACKUP = 'B',
    CLI_ARCHIVE_PLACE = 'P',
    CLI_ARCHIVE_OWNER = 'O',
    CLI_ARCHIVE_METADATA = 'M',
    CLI_ARCHIVE_FOLDER = 'D',
    CLI_ARCHIVE_FILE = 'F',
    CLI_ARCHIVE_DATA = 'd',
    CLI_ARCHIVE_END = 'E',
    CLI_ARCHIVE_STEP = 's', /* not in a file: a request to a node, or its response */
};

struct cli_archive_record {
    enum cli_archive_kind kind;
    size_t size;
    char payload[CLI_ARCHIVE_PAYLOAD_MAX + 1]; /* followed by a NUL */
};

/* These return 0 or an errno value. A read returns ENODATA at the end of the input, and EBADMSG for
 * a damaged record. */
int cli_archive_read(int fd, struct cli_archive_record *out);
int cli_archive_write(int fd, enum cli_archive_kind kind, struct slice payload);
/* Describes such an error. */
const char *cli_archive_error(int error);
/* Splits the payload in place. Returns false unless it has exactly this many fields. */
bool cli_archive_split(struct cli_archive_record *record, size_t count,
                       const char *out[CLI_ARCHIVE_FIELDS_MAX]);

/* Writes the entry of an item. Returns 0 or an errno value. */
int cli_archive_pack(struct cli *cli, struct cli_backup_source *source,
                     const struct cli_backup_item *item, int fd,
                     struct cli_archive_record *scratch);

struct cli_archive_target {
    int fd;     /* the directory, or -1 to discard the entries */
    bool chown; /* the entries get the following owner */
    uid_t uid;
    gid_t gid;
};
/* Creates the entries that `fd` supplies, up to END, and replaces no file. Returns 0 or an errno
 * value. */
int cli_archive_unpack(int fd, const struct cli_archive_target *target,
                       struct cli_archive_record *scratch);
