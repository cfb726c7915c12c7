// Stream and consumer metadata, to which the server adds its version and the required API level.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/gocompat/json_read.h"

#define JETSTREAM_METADATA_VERSION  "2.15.1" /* the nats-server release whose API is implemented */
#define JETSTREAM_METADATA_LEVEL    5        /* its API level */
#define JETSTREAM_METADATA_SIZE_MAX ((size_t)128 * 1024)

enum jetstream_metadata {
    JETSTREAM_METADATA_FULL,     /* with _nats.level, _nats.req.level and _nats.ver */
    JETSTREAM_METADATA_REQUIRED, /* with _nats.req.level only, for listings */
    JETSTREAM_METADATA_OWN,      /* the stored form, for jetstream_stream_config_restore() */
};

/* Sorted by name. */
struct jetstream_metadata_list {
    struct jetstream_pair *pairs;
    size_t count;
};

/* Removes the keys that the server sets. */
void jetstream_metadata_strip(struct jetstream_metadata_list *list);
/* Returns the size that counts toward the limit, including the stored required level. */
size_t jetstream_metadata_size(const struct jetstream_metadata_list *list);
/* Replaces the list with a copy that includes the server's keys; the caller frees it. `level` is
 * the required API level. Returns false if out of memory. */
NODISCARD bool jetstream_metadata_extend(struct jetstream_metadata_list *list,
                                         enum jetstream_metadata metadata, const char *level);
