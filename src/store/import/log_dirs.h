// Describes the contents of an Apache Kafka broker's log directories.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/arena.h"
#include "lib/base/list.h"
#include "lib/base/map.h"
#include "lib/base/uuid.h"
#include "lib/os/os.h"

struct import_setting {
    struct import_setting *next;
    struct slice name;
    struct slice value;
};

struct import_partition {
    struct import_partition *next;
    uint32_t index;
    const char *dir;
    int64_t start; /* log start offset; 0 means the first existing batch */
    int32_t epoch; /* last leader epoch; 0 if unknown */
};

struct import_topic {
    struct list node; /* sorted by name */
    struct slice name;
    struct uuid id;
    uint32_t partition_count; /* highest partition index plus 1 */
    struct import_partition *partitions;
    struct import_setting *settings;
};

/* An ACL or a SCRAM credential. */
struct import_record {
    struct slice name;  /* the ACL's resource name, the user name, or the setting's name */
    struct slice value; /* the whole metadata record */
};

#define IMPORT_RECORD_TYPE_COUNT 128 /* higher types are counted in the last slot */

struct import_log_dirs {
    struct os *os;
    struct arena arena;
    struct list topics;     /* import_topic */
    struct map by_name;     /* import_topic by name */
    struct map by_id;       /* import_topic from the metadata log, even if it has no directory */
    struct map acls;        /* import_record by the ACL's id */
    struct map credentials; /* import_record by user and mechanism */
    struct map configs;     /* import_record by resource and name, except the topics' settings */
    int64_t producer_next;  /* first producer id that the controllers have not allocated */
    size_t omitted[IMPORT_RECORD_TYPE_COUNT]; /* unused metadata records, by type */
    size_t absent_topic_count;                /* topics in the metadata that have no directory */
    uint64_t metadata_lost_bytes;             /* unreadable bytes of the metadata log */
    struct slice cluster_id;                  /* null if unknown */
    bool has_metadata;                        /* a controller's metadata log was read */
    bool was_stopped;                         /* the broker's last shutdown was clean */
    enum err err;                             /* first error while listing a directory */
};

/* Reads all directories of one broker (log.dirs, metadata.log.dir) without modifying them. Returns
 * ERR_INVALID if one is not a Kafka log directory, or ERR_BUSY if the broker is running; diag has
 * the message. */
enum err import_log_dirs_read(struct import_log_dirs *source, struct os *os,
                              const char *const *dirs, size_t count, struct diag *diag);
void import_log_dirs_deinit(struct import_log_dirs *source);
const struct import_topic *import_log_dirs_find(const struct import_log_dirs *source,
                                                const struct uuid *id);

/* Reads the KRaft metadata log in dir (__cluster_metadata-0). Defined in metadata.c. */
enum err import_metadata_read(struct import_log_dirs *source, const char *dir);
