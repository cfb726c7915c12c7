// Consumer configuration: parsing, defaults, validation, comparison and serialization.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/config/stream_config.h"

enum jetstream_deliver {
    JETSTREAM_DELIVER_ALL,
    JETSTREAM_DELIVER_LAST,
    JETSTREAM_DELIVER_NEW,
    JETSTREAM_DELIVER_BY_START_SEQUENCE,
    JETSTREAM_DELIVER_BY_START_TIME,
    JETSTREAM_DELIVER_LAST_PER_SUBJECT,
};
enum jetstream_ack {
    JETSTREAM_ACK_NONE,
    JETSTREAM_ACK_ALL,
    JETSTREAM_ACK_EXPLICIT,
    JETSTREAM_ACK_FLOW_CONTROL,
};
enum jetstream_priority {
    JETSTREAM_PRIORITY_NONE,
    JETSTREAM_PRIORITY_OVERFLOW,
    JETSTREAM_PRIORITY_PINNED,
    JETSTREAM_PRIORITY_PRIORITIZED,
};

/* Strings and arrays live in its arena. It is immutable once created. */
struct jetstream_consumer_config {
    struct arena arena;
    struct slice name; /* never null after validation; generated for unnamed ephemeral consumers */
    bool has_name;     /* the client set the name; otherwise the JSON omits it */
    bool is_durable;
    struct slice description;
    enum jetstream_deliver deliver;
    uint64_t start_seq;
    int64_t start_time_ns; /* since the Unix epoch */
    enum jetstream_ack ack;
    int64_t ack_wait_ns;
    int64_t max_deliver; /* -1: no limit */
    int64_t *backoff_ns;
    size_t backoff_count;
    struct slice *filters; /* from filter_subject or filter_subjects */
    size_t filter_count;   /* 0: all messages */
    bool has_filter_list;  /* given as filter_subjects */
    bool replays_original;
    uint64_t rate_limit_bps;
    struct slice sample_frequency; /* as sent by the client */
    unsigned sample_percent;
    int64_t max_waiting;
    int64_t max_ack_pending; /* -1: no limit */
    bool flow_control;
    int64_t heartbeat_ns;
    bool headers_only;
    int64_t max_batch;
    int64_t max_expires_ns;
    int64_t max_bytes;
    struct slice deliver_subject; /* null for a pull consumer */
    struct slice deliver_group;
    int64_t inactive_ns; /* 0: never expires */
    /* inactive_ns is the default; as in nats-server, such a configuration equals no other */
    bool has_default_inactive;
    int64_t replicas;
    /* Only a stored configuration has the times of the last delivery and acknowledgement. */
    int64_t delivered_ms, acked_ms;
    uint64_t proven_seq; /* likewise; see jetstream_consumer_has_finished(). 0: unknown */
    bool may_lag;        /* likewise; see jetstream_consumer_resume() */
    bool mem_storage;
    bool is_direct;
    bool is_sourcing;       /* a mirror or source of another server has created it */
    int64_t pause_until_ns; /* since the Unix epoch; 0: not paused */
    struct slice *priority_groups;
    size_t priority_group_count;
    enum jetstream_priority priority;
    int64_t priority_timeout_ns;
    struct jetstream_pair *metadata;
    size_t metadata_count;
    /* run-as identity that authorizes a push consumer's deliveries; empty: unrestricted */
    struct slice run_as;
};

enum jetstream_consumer_action {
    JETSTREAM_CONSUMER_ANY,
    JETSTREAM_CONSUMER_CREATE,
    JETSTREAM_CONSUMER_UPDATE,
};

/* The parts of the request's subject, which has three forms, and the limits that apply. */
struct jetstream_consumer_subject {
    struct slice stream;
    struct slice name;         /* null for CONSUMER.CREATE.<stream> */
    struct slice filter;       /* null if absent */
    bool is_durable;           /* CONSUMER.DURABLE.CREATE */
    bool allows_replicas;      /* the stream belongs to a cluster */
    uint64_t random;           /* used to name an unnamed consumer */
    int64_t ack_pending_max;   /* account or server limit; 0 and -1: no limit */
    int64_t request_batch_max; /* server limit; 0: no limit */
};

/* Parses the body of CONSUMER.CREATE or CONSUMER.DURABLE.CREATE strictly, applies defaults, and
 * runs the checks that nats-server runs before it looks at other consumers. `stream` is NULL if the
 * stream does not exist; errors in the body are reported first. Returns NULL and sets `api_error`
 * on error. */
struct jetstream_consumer_config *
jetstream_consumer_config_read(struct slice json, const struct jetstream_consumer_subject *subject,
                               const struct jetstream_stream_config *stream,
                               enum jetstream_consumer_action *out_action,
                               struct jetstream_api_error *api_error);
/* Parses the output of jetstream_consumer_config_write(). Returns NULL if it is corrupt or memory
 * runs out. */
struct jetstream_consumer_config *jetstream_consumer_config_restore(struct slice json);
/* Like jetstream_consumer_config_restore(), for a backup. `name` is used if the JSON has none, as
 * when the server generated the name. */
struct jetstream_consumer_config *jetstream_consumer_config_import(struct slice json,
                                                                   struct slice name);
/* Like jetstream_consumer_config_import(), but tells ERR_CORRUPT from ERR_NO_MEMORY. */
enum err jetstream_consumer_config_load(struct slice json, struct slice name,
                                        struct jetstream_consumer_config **out);
void jetstream_consumer_config_free(struct jetstream_consumer_config *config);
bool jetstream_consumer_config_filters_equal(const struct jetstream_consumer_config *a,
                                             const struct jetstream_consumer_config *b);
/* Returns true if a repeated request with "action":"create" changes nothing. Ignores
 * pause_until. */
bool jetstream_consumer_config_equal(const struct jetstream_consumer_config *a,
                                     const struct jetstream_consumer_config *b);
/* Returns true if `after` may replace `before`, and copies the pause from `before` into it, and
 * the start of a sourcing consumer. The caller must check that a deliver subject has no subscriber
 * before it is replaced. */
NODISCARD bool jetstream_consumer_config_may_change(const struct jetstream_consumer_config *before,
                                                    struct jetstream_consumer_config *after,
                                                    struct jetstream_api_error *api_error);
void jetstream_consumer_config_write(const struct jetstream_consumer_config *config,
                                     enum jetstream_metadata metadata, struct text *out);
