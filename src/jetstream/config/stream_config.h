// Stream configuration: parsing, defaults, validation, comparison and serialization.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/config/api_error.h"
#include "jetstream/config/metadata.h"
#include "jetstream/config/source_config.h"
#include "lib/base/arena.h"

enum jetstream_retention {
    JETSTREAM_RETENTION_LIMITS,
    JETSTREAM_RETENTION_INTEREST,
    JETSTREAM_RETENTION_WORKQUEUE,
};
enum jetstream_discard { JETSTREAM_DISCARD_OLD, JETSTREAM_DISCARD_NEW };
enum jetstream_storage { JETSTREAM_STORAGE_FILE, JETSTREAM_STORAGE_MEMORY };
/* With async, a publish is acknowledged before it is on disk. */
enum jetstream_persist { JETSTREAM_PERSIST_DEFAULT, JETSTREAM_PERSIST_ASYNC };
enum jetstream_compression { JETSTREAM_COMPRESSION_NONE, JETSTREAM_COMPRESSION_S2 };

/* Strings and arrays live in its arena. It is immutable once created. */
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
    int64_t max_consumers;        /* -1: no limit, also for the next four */
    int64_t max_msgs;             /* messages */
    int64_t max_bytes;            /* counted as in nats-server: jetstream_index_size() */
    int64_t max_msgs_per_subject; /* messages */
    int64_t max_msg_size;         /* bytes, headers included */
    int64_t max_age_ns;           /* 0: no limit */
    int64_t duplicate_window_ns;  /* 0: no deduplication */
    int64_t replicas;
    uint64_t first_seq; /* 0 means 1 */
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
    bool allow_counter;            /* messages are counter increments */
    bool allow_schedules;          /* scheduled messages */
    int64_t marker_ttl_ns;         /* subject_delete_marker_ttl; 0: no markers */
    struct slice transform_source; /* subject_transform; null if absent */
    struct slice transform_target;
    struct jetstream_source_config *mirror; /* at most one */
    size_t mirror_count;
    struct jetstream_source_config *sources;
    size_t source_count;
    bool has_republish;
    bool republish_headers_only;
    struct slice republish_source;
    struct slice republish_target; /* empty: nothing is republished */
    bool has_placement;            /* a single node ignores it */
    struct slice placement_cluster;
    struct slice *placement_tags;
    size_t placement_tag_count;
    int64_t consumer_inactive_ns; /* consumer_limits */
    int64_t consumer_max_ack_pending;
    struct jetstream_pair *metadata; /* sorted by name; without the server's _nats. keys */
    size_t metadata_count;
    /* run-as identity that authorizes the mirror, sources and republish; empty: unrestricted */
    struct slice run_as;
    /* The last sequence when an update allowed rollups; not shown to clients. Up to it, Nats-Rollup
     * was an ordinary header, and must remain one when the log is read again. */
    uint64_t rollup_after_seq;
    uint64_t ttl_after_seq; /* the same for allow_ttl and Nats-TTL */
    /* The identity (source_position.h) that the stream had before it joined a cluster; else 0. */
    uint64_t identity;
};

/* Server and account limits; 0 and -1 mean no limit. */
struct jetstream_stream_limits {
    int64_t duplicate_window_ns;
    int64_t bytes_max[2]; /* indexed by enum jetstream_storage */
    bool needs_bytes_max; /* max_bytes is required */
    bool allows_replicas; /* the stream belongs to a cluster */
};

/* Returns true if `name` is a valid stream or consumer name. Does not check its length. */
bool jetstream_stream_config_is_name(struct slice name);

enum jetstream_stream_action {
    JETSTREAM_STREAM_CREATE,
    JETSTREAM_STREAM_UPDATE,
    JETSTREAM_STREAM_RESTORE, /* like CREATE, but accepts settings that only an update can make */
};

/* Parses the body of STREAM.CREATE or STREAM.UPDATE strictly, applies defaults, and runs the checks
 * that nats-server runs before it looks at other streams. `name` is from the request's subject.
 * Returns NULL and sets `api_error` on error. The result lives only as long as a request, so its
 * memory is not charged. */
struct jetstream_stream_config *jetstream_stream_config_read(
    struct slice json, struct slice name, enum jetstream_stream_action action,
    const struct jetstream_stream_limits *limits, struct jetstream_api_error *api_error);
/* Parses the output of jetstream_stream_config_write() from this or an older version. Returns NULL
 * if it is corrupt or memory runs out. */
struct jetstream_stream_config *jetstream_stream_config_restore(struct slice json);
void jetstream_stream_config_free(struct jetstream_stream_config *config);
/* Returns true if a repeated STREAM.CREATE with this configuration changes nothing. */
bool jetstream_stream_config_equal(const struct jetstream_stream_config *a,
                                   const struct jetstream_stream_config *b);
/* Returns true if STREAM.UPDATE may replace `before` with `after`. If `after` is sealed, applies
 * the settings that sealing implies. */
NODISCARD bool jetstream_stream_config_may_change(const struct jetstream_stream_config *before,
                                                  struct jetstream_stream_config *after,
                                                  struct jetstream_api_error *api_error);

/* Appends the JSON object, with the fields in nats-server's order. */
void jetstream_stream_config_write(const struct jetstream_stream_config *config,
                                   enum jetstream_metadata metadata, struct text *out);
