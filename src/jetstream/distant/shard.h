// A part of a region's directory of streams, as it travels and as other regions keep it.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/config/stream_config.h"
#include "lib/base/budget.h"

#define JETSTREAM_SHARD_COUNT 256U

/* A stream of any region, as its directory describes it. */
struct jetstream_shard_stream {
    struct slice region; /* not written */
    struct slice account;
    struct slice topic; /* the stored name, which ACLs use; empty in a claim */
    /* In a parsed shard, only name, subjects, allow_direct, max_msg_size, mirror and sources. */
    const struct jetstream_stream_config *config;
    int64_t created_ns;
    bool is_ready;  /* it is neither being created nor deleted */
    bool is_public; /* its region lets the anonymous user describe it */
};

/* It is immutable, and any core may hold a reference to it. */
struct jetstream_shard {
    _Atomic uint32_t refs;
    struct arena arena;
    struct budget_overhead overhead;
    uint64_t digest;
    struct jetstream_shard_stream *streams; /* in the order of account and name */
    size_t count;
};

/* Returns the index of the shard that has the stream. All regions must compute the same. */
unsigned jetstream_shard_index(struct slice account, struct slice name);
/* Returns the digest of a shard's value; 0 for the empty value of a shard without streams. */
uint64_t jetstream_shard_digest(struct slice value);
/* Appends a stream to the value of a shard. */
void jetstream_shard_add(const struct jetstream_shard_stream *stream, struct text *value);
/* Parses a value. The budget may be NULL. Errors: ERR_CORRUPT and ERR_NO_MEMORY. */
enum err jetstream_shard_parse(struct slice value, struct slice region, struct budget *budget,
                               struct jetstream_shard **out);
/* These three accept NULL. */
const struct jetstream_shard_stream *jetstream_shard_find(const struct jetstream_shard *shard,
                                                          struct slice account, struct slice name);
struct jetstream_shard *jetstream_shard_ref(struct jetstream_shard *shard);
void jetstream_shard_unref(struct jetstream_shard *shard);
