// The JetStream headers of a published message, parsed.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/config/api_error.h"

#define JETSTREAM_TTL_NEVER (-1)

/* Strings are empty and numbers are 0 for absent headers. */
struct jetstream_publish_headers {
    struct slice id;              /* Nats-Msg-Id */
    struct slice expected_stream; /* Nats-Expected-Stream */
    struct slice expected_id;     /* Nats-Expected-Last-Msg-Id */
    struct slice expected_of;     /* Nats-Expected-Last-Subject-Sequence-Subject */
    struct slice rollup;          /* Nats-Rollup */
    struct slice increment;       /* Nats-Incr */
    struct slice batch;           /* Nats-Batch-Id */
    struct slice batch_commit;    /* Nats-Batch-Commit; null if absent */
    uint64_t batch_seq;           /* Nats-Batch-Sequence */
    uint64_t expected_seq;
    uint64_t expected_subject_seq;
    int64_t ttl_s; /* Nats-TTL: seconds, or JETSTREAM_TTL_NEVER */
    bool has_expected_seq;
    bool has_expected_subject_seq;
    bool has_batch_seq;
    bool is_ttl_invalid;
    bool is_marker;    /* Nats-Marker-Reason, or KV-Operation: PURGE */
    bool has_source;   /* Nats-Stream-Source, which only servers may set */
    bool has_schedule; /* Nats-Schedule and related headers: schedule.h */
};

void jetstream_publish_headers_read(struct slice header, struct jetstream_publish_headers *out);
/* Returns true if `text` is a valid value for Nats-TTL. */
bool jetstream_publish_headers_is_ttl(struct slice text);
