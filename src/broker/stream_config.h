// A stream's configuration, which the stream hook stores with the topic as an opaque string.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/call.h"
#include "lib/base/err.h"
#include "lib/base/slice.h"
#include "lib/base/text.h"
#include "lib/base/uuid.h"

/* The topic setting that holds the string. Clients can read it; only the stream hook can change it
 * (is_from_hook). A topic with this setting is a stream: it has one partition, and the hook decides
 * which records are deleted. */
#define BROKER_STREAM_CONFIG_NAME     "nats.stream"
#define BROKER_STREAM_CONFIG_SIZE_MAX 65535

/* A cluster creates the topic of a stream first, so the topic has versions without the stream. */
enum broker_stream_config_phase {
    BROKER_STREAM_CONFIG_SERVING,
    BROKER_STREAM_CONFIG_NEW,       /* the topic has just been created for the stream */
    BROKER_STREAM_CONFIG_RESTORING, /* the records that are appended now are old ones */
};

/* Immutable and reference counted. */
struct broker_stream_config {
    _Atomic uint32_t refs;
    enum broker_stream_config_phase phase;
    struct slice origins; /* the names of the mirror and the sources, each with a final NUL */
    size_t size;
    char text[]; /* NUL-terminated */
};

/* The settings that a cluster's stream gives its topic; see broker_cluster_streams. */
struct broker_stream_config_found {
    struct text config;   /* nats.stream */
    struct text subjects; /* nats.subjects */
    enum broker_stream_config_phase phase;
    int64_t retention_ms; /* max_age and max_bytes; -1 if there is no limit */
    int64_t retention_bytes;
};

/* A change of retention.ms or retention.bytes of a cluster stream's topic. The errors are
 * ERR_INVALID, ERR_LIMIT (the meta leader has an earlier release), ERR_NOT_FOUND, ERR_NO_MEMORY,
 * and ERR_TIMEOUT, after which the change may still take effect. call.diag may have a message. */
struct broker_stream_config_retain {
    struct broker_call call;
    struct uuid topic_id;
    bool has_ms;
    bool has_bytes;
    int64_t retention_ms; /* these two may be BROKER_STREAM_CONFIG_DEFAULT */
    int64_t retention_bytes;
};
#define BROKER_STREAM_CONFIG_DEFAULT INT64_MIN /* the cluster's default for topics */

/* Decides whether a client may change retention.bytes of a local stream's topic. */
struct broker_topic;
struct broker_stream_config_guard {
    /* Errors: ERR_INVALID with a message, and ERR_NO_MEMORY. */
    enum err (*check_size)(struct broker_stream_config_guard *guard,
                           const struct broker_topic *topic, int64_t retention_bytes,
                           struct diag *diag);
};
/* Sets the guard, or with NULL removes it. Core 0 only. */
void broker_stream_config_guard_set(struct core *core, struct broker_stream_config_guard *guard);

/* Returns NULL if out of memory. */
struct broker_stream_config *broker_stream_config_new(struct slice text);
/* Both accept NULL. */
struct broker_stream_config *broker_stream_config_ref(struct broker_stream_config *stream_config);
void broker_stream_config_unref(struct broker_stream_config *stream_config);
