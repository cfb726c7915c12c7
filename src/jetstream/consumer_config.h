// Configuration of a consumer: read, completed with defaults, checked, compared, written.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/stream_config.h"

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

/* Texts and arrays are in its arena. Once it is made it does not change. */
struct jetstream_consumer_config {
    struct arena arena;
    struct slice name; /* never null after the check: a made-up one for nameless ephemerals */
    bool has_name;     /* it was given; else the configuration does not show it */
    bool is_durable;
    struct slice description;
    enum jetstream_deliver deliver;
    uint64_t start_seq;
    int64_t start_time_ns; /* since 1970 */
    enum jetstream_ack ack;
    int64_t ack_wait_ns;
    int64_t max_deliver; /* -1: no limit */
    int64_t *backoff_ns;
    size_t backoff_count;
    struct slice *filters; /* of filter_subject or filter_subjects */
    size_t filter_count;   /* 0: every message */
    bool has_filter_list;  /* filter_subjects */
    bool replays_original;
    uint64_t rate_limit_bps;
    struct slice sample_frequency; /* as given */
    unsigned sample_percent;
    int64_t max_waiting;
    int64_t max_ack_pending; /* -1: no limit */
    bool flow_control;
    int64_t heartbeat_ns;
    bool headers_only;
    int64_t max_batch;
    int64_t max_expires_ns;
    int64_t max_bytes;
    struct slice deliver_subject; /* null: a pull consumer */
    struct slice deliver_group;
    int64_t inactive_ns;       /* 0: it stays */
    bool has_default_inactive; /* which nats-server never takes for the same configuration */
    int64_t replicas;
    bool mem_storage;
    bool is_direct;
    int64_t pause_until_ns; /* since 1970; 0: not paused */
    struct slice *priority_groups;
    size_t priority_group_count;
    enum jetstream_priority priority;
    int64_t priority_timeout_ns;
    struct jetstream_pair *metadata;
    size_t metadata_count;
    struct slice mandate; /* of who made it so, for push consumers; empty: any */
};

enum jetstream_consumer_action {
    JETSTREAM_CONSUMER_ANY,
    JETSTREAM_CONSUMER_CREATE,
    JETSTREAM_CONSUMER_UPDATE,
};

/* Which of the three subjects made the request, and for whom. */
struct jetstream_consumer_subject {
    struct slice stream;
    struct slice name;         /* null: CONSUMER.CREATE.<stream> */
    struct slice filter;       /* null: none */
    bool is_durable;           /* CONSUMER.DURABLE.CREATE */
    uint64_t random;           /* for the name of a nameless consumer */
    int64_t ack_pending_max;   /* of the account or the server; 0 and -1: no limit */
    int64_t request_batch_max; /* of the server; 0: no limit */
};

/* Reads the body of CONSUMER.CREATE and CONSUMER.DURABLE.CREATE strictly, completes and checks it
 * as nats-server does before it looks at other consumers. stream NULL: there is none, which is an
 * error after those in the body. NULL: see fault. */
struct jetstream_consumer_config *
jetstream_consumer_config_read(struct slice json, const struct jetstream_consumer_subject *subject,
                               const struct jetstream_stream_config *stream,
                               enum jetstream_consumer_action *out_action,
                               struct jetstream_fault *fault);
/* As jetstream_stream_config_restore(). */
struct jetstream_consumer_config *jetstream_consumer_config_restore(struct slice json);
/* The same for a backup, whose JSON may lack a name that the server generated. */
struct jetstream_consumer_config *jetstream_consumer_config_import(struct slice json,
                                                                   struct slice name);
void jetstream_consumer_config_free(struct jetstream_consumer_config *config);
bool jetstream_consumer_config_filters_equal(const struct jetstream_consumer_config *a,
                                             const struct jetstream_consumer_config *b);
/* Whether a second request with "action":"create" changes nothing; pause_until does not count. */
bool jetstream_consumer_config_equal(const struct jetstream_consumer_config *a,
                                     const struct jetstream_consumer_config *b);
/* Whether a request may replace before by after, which keeps the pause of before. The caller checks
 * that a deliver subject has no subscriber before another one takes its place. */
NODISCARD bool jetstream_consumer_config_may_change(const struct jetstream_consumer_config *before,
                                                    struct jetstream_consumer_config *after,
                                                    struct jetstream_fault *fault);
void jetstream_consumer_config_write(const struct jetstream_consumer_config *config,
                                     enum jetstream_metadata metadata, struct text *out);
