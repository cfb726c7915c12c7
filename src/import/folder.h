// What the data folders of an Apache Kafka broker hold.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "base/arena.h"
#include "base/list.h"
#include "base/map.h"
#include "base/uuid.h"
#include "os/os.h"

struct import_setting {
    struct import_setting *next;
    struct slice name;
    struct slice value;
};

struct import_partition {
    struct import_partition *next;
    uint32_t index;
    const char *dir;
    int64_t start; /* of its log; 0: the first batch that there is */
    int32_t epoch; /* last leader epoch; 0: not known */
};

struct import_topic {
    struct list node; /* by name */
    struct slice name;
    struct uuid id;
    uint32_t partition_count; /* the greatest index there is, plus 1 */
    struct import_partition *partitions;
    struct import_setting *settings;
};

/* An ACL or a SCRAM credential. */
struct import_record {
    struct slice name;  /* of the ACL's resource, or of the user */
    struct slice value; /* the whole record of the metadata log */
};

#define IMPORT_RECORD_TYPE_COUNT 128 /* greater types are counted with the last */

struct import_folder {
    struct os *os;
    struct arena arena;
    struct list topics; /* import_topic */
    struct map by_name; /* the same */
    struct map by_id;   /* what a controller's log says: import_topic, found in a folder or not */
    struct map acls;    /* import_record by the ACL's id */
    struct map credentials; /* import_record by user and mechanism */
    int64_t producer_next;  /* the controllers have given out no producer id from here on */
    size_t omitted[IMPORT_RECORD_TYPE_COUNT]; /* metadata records that were not used, by type */
    size_t absent_topic_count;                /* topics of the metadata without a folder */
    uint64_t metadata_lost_bytes;             /* of the metadata log, that could not be read */
    struct slice cluster_id;                  /* null: none */
    bool has_metadata;                        /* settings and names come from a controller's log */
    bool was_stopped;                         /* the broker's last stop was clean */
    enum err err;                             /* while a folder is listed */
};

/* Reads all folders of one broker (log.dirs, metadata.log.dir). With words: ERR_INVALID: one is
 * none; ERR_BUSY: the broker runs. Nothing in them is changed. */
NODISCARD enum err import_folder_read(struct import_folder *folder, struct os *os,
                                      const char *const *dirs, size_t count, struct diag *diag);
void import_folder_deinit(struct import_folder *folder);
const struct import_topic *import_folder_find(const struct import_folder *folder,
                                              const struct uuid *id);

/* metadata.c. The log of the cluster's controllers in that folder, __cluster_metadata-0. */
NODISCARD enum err import_metadata_read(struct import_folder *folder, const char *dir);
