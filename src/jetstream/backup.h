// The formats of stream backups: that of nats-server 2.15, and that of earlier versions.
// SPDX-License-Identifier: Apache-2.0
//
// After decompression (s2.h), both formats are a series of entries. The newer format has one entry
// per message. The older one is a tar archive of the server's files: message blocks, and two files
// per consumer.
#pragma once

#include "lib/record/codec.h"

enum jetstream_backup_kind {
    JETSTREAM_BACKUP_MESSAGE,
    JETSTREAM_BACKUP_DELETED, /* deletes the earlier message with sequence seq */
    JETSTREAM_BACKUP_CONSUMER,
    JETSTREAM_BACKUP_END,
};
struct jetstream_backup_item {
    enum jetstream_backup_kind kind;
    uint64_t seq;
    int64_t time_ns;
    struct slice name;    /* subject or consumer name */
    struct slice header;  /* for a consumer: its configuration as JSON */
    struct slice payload; /* for a consumer: its state */
    bool is_json;         /* the consumer state is JSON */
};

struct jetstream_backup {
    struct codec_output bytes; /* decompressed input; the caller appends to it */
    size_t at;                 /* read position in bytes */
    enum { JETSTREAM_BACKUP_NEW, JETSTREAM_BACKUP_ARCHIVE, JETSTREAM_BACKUP_FILES } format;
    bool is_index;              /* a list of deleted messages is being read */
    uint64_t removed_left;      /* sequences left in that list */
    uint64_t removed_first;     /* base sequence of that list */
    size_t block_left;          /* bytes left in the current message block */
    size_t block_skip;          /* padding after the block */
    struct codec_output path;   /* name of the next file, if it is long */
    struct codec_output config; /* configuration of the consumer whose state follows */
};

void jetstream_backup_init(struct jetstream_backup *backup);
void jetstream_backup_deinit(struct jetstream_backup *backup);
/* Reads the next item. *out points into the backup and is valid until the next call. Returns
 * ERR_AGAIN if more input is needed. Other errors: ERR_CORRUPT, ERR_TOO_LARGE, ERR_NO_MEMORY. */
enum err jetstream_backup_next(struct jetstream_backup *backup, struct jetstream_backup_item *out);

/* Appends an entry in the newer format. With is_first, the archive header is written before it. */
enum err jetstream_backup_write(const struct jetstream_backup_item *item, bool is_first,
                                struct codec_output *out);
