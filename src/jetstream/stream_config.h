// Configuration of a stream: read, completed with defaults, checked, compared, written.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "base/arena.h"
#include "jetstream/fault.h"
#include "jetstream/metadata.h"
#include "jetstream/origin.h"

enum jetstream_retention {
    JETSTREAM_RETENTION_LIMITS,
    JETSTREAM_RETENTION_INTEREST,
    JETSTREAM_RETENTION_WORKQUEUE,
};
enum jetstream_discard { JETSTREAM_DISCARD_OLD, JETSTREAM_DISCARD_NEW };
enum jetstream_storage { JETSTREAM_STORAGE_FILE, JETSTREAM_STORAGE_MEMORY };
/* async: a publish is acknowledged before it is on the disk. */
enum jetstream_persist { JETSTREAM_PERSIST_DEFAULT, JETSTREAM_PERSIST_ASYNC };
enum jetstream_compression { JETSTREAM_COMPRESSION_NONE, JETSTREAM_COMPRESSION_S2 };

/* Texts and arrays are in its arena. Once it is made it does not change. */
struct jetstream_stream_config {
    struct arena arena;
    struct slice name;
    struct slice description;
    struct slice *subjects;
    size_t subject_count;
    enum jetstream_retention retention;
    enum jetstream_discard discard;
    enum jetstream_storage storage;
    enum jetstream_persist persist;
    enum jetstream_compression compression;
    int64_t max_consumers;        /* -1: no limit; the same for the next ones */
    int64_t max_msgs;             /* messages */
    int64_t max_bytes;            /* nats-server's count: jetstream_index_size() */
    int64_t max_msgs_per_subject; /* messages */
    int64_t max_msg_size;         /* bytes, headers included */
    int64_t max_age_ns;           /* 0: no limit */
    int64_t duplicate_window_ns;  /* 0: no deduplication */
    int64_t replicas;
    uint64_t first_seq; /* 0: 1 */
    bool no_ack;
    bool discard_new_per_subject;
    bool sealed;
    bool deny_delete;
    bool deny_purge;
    bool allow_rollup;
    bool allow_direct;
    bool mirror_direct;
    bool allow_ttl;
    bool allow_atomic;             /* atomic batches */
    bool allow_batched;            /* fast batches */
    bool allow_counter;            /* messages are increments */
    bool allow_schedules;          /* messages that publish others in time */
    int64_t marker_ttl_ns;         /* subject_delete_marker_ttl; 0: no markers */
    struct slice transform_source; /* subject_transform; null: none */
    struct slice transform_target;
    struct jetstream_origin *mirror; /* one, or none */
    size_t mirror_count;
    struct jetstream_origin *sources;
    size_t source_count;
    bool has_republish;
    bool republish_headers_only;
    struct slice republish_source;
    struct slice republish_target; /* empty: nothing is republished */
    bool has_placement;            /* shown, without effect */
    struct slice placement_cluster;
    struct slice *placement_tags;
    size_t placement_tag_count;
    int64_t consumer_inactive_ns; /* consumer_limits */
    int64_t consumer_max_ack_pending;
    struct jetstream_pair *metadata; /* as given, by name; without nats-server's own _nats. */
    size_t metadata_count;
    struct slice mandate; /* of who made it so, for mirror, sources and republish; empty: any */
};

/* What the server and the account allow; 0 and -1: no limit. */
struct jetstream_stream_limits {
    int64_t duplicate_window_ns;
    int64_t bytes_max[2]; /* by enum jetstream_storage */
    bool needs_bytes_max; /* max_bytes must be given */
};

/* Whether a stream or consumer can have the name, but for its length. */
bool jetstream_stream_config_is_name(struct slice name);

enum jetstream_stream_action {
    JETSTREAM_STREAM_CREATE,
    JETSTREAM_STREAM_UPDATE,
    JETSTREAM_STREAM_RESTORE, /* a creation that accepts what only an update can set */
};

/* Reads the body of STREAM.CREATE and STREAM.UPDATE strictly, then completes and checks it as
 * nats-server does before it looks at other streams. name: from the request's subject. NULL: see
 * fault. It lives as long as a request: its memory is not charged. */
struct jetstream_stream_config *jetstream_stream_config_read(
    struct slice json, struct slice name, enum jetstream_stream_action action,
    const struct jetstream_stream_limits *limits, struct jetstream_fault *fault);
/* Reads what jetstream_stream_config_write() wrote, in this version or an older one. NULL: damaged,
 * or out of memory. */
struct jetstream_stream_config *jetstream_stream_config_restore(struct slice json);
void jetstream_stream_config_free(struct jetstream_stream_config *config);
/* Whether a second STREAM.CREATE with this configuration changes nothing. */
bool jetstream_stream_config_equal(const struct jetstream_stream_config *a,
                                   const struct jetstream_stream_config *b);
/* Whether STREAM.UPDATE may replace before by after, which gets what sealing a stream entails. */
NODISCARD bool jetstream_stream_config_may_change(const struct jetstream_stream_config *before,
                                                  struct jetstream_stream_config *after,
                                                  struct jetstream_fault *fault);

/* Adds the JSON object with nats-server's fields in its order. */
void jetstream_stream_config_write(const struct jetstream_stream_config *config,
                                   enum jetstream_metadata metadata, struct text *out);
