// The registry entry of a cluster stream: its key, its JSON value, and its parsed form.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/config/stream_config.h"
#include "lib/base/uuid.h"

#define JETSTREAM_ENTRY_PREFIX "stream/"
#define JETSTREAM_REPLICAS_MAX 5

enum jetstream_entry_state {
    JETSTREAM_ENTRY_CREATING, /* the name and the subjects are reserved; the topic may not exist */
    JETSTREAM_ENTRY_READY,    /* a leader has committed the first cut */
    JETSTREAM_ENTRY_DELETING,
};

struct jetstream_entry_nodes {
    int32_t ids[JETSTREAM_REPLICAS_MAX];
    size_t count;
};

/* A parsed entry is immutable, and any core may hold a reference to it. */
struct jetstream_entry {
    enum jetstream_entry_state state;
    struct slice account; /* the account's name; "$G" for the default account */
    struct slice name;
    struct slice topic;   /* the stored name of the stream's topic */
    struct uuid topic_id; /* zero until the topic is known */
    int64_t created_ns;
    uint64_t restore_seq; /* the first sequence of the restore that fills the stream; else 0 */
    uint64_t version;     /* of the configuration; starts at 1 */
    /* The complete configuration with its subjects and run-as identity, in the form that
     * jetstream_stream_config_restore() reads, and the result of that function. */
    struct slice config_json;
    struct jetstream_stream_config *config;
    /* The nodes that should hold the replicas, with the preferred leader first. Empty once the
     * cluster's metadata agrees; the metadata then decides. */
    struct jetstream_entry_nodes desired;
    /* The nodes and the configuration from before a move that a client can cancel; else empty. */
    struct jetstream_entry_nodes origin;
    struct slice origin_json;
    struct slice json; /* the whole value, whose unknown members a rewrite keeps */
};

bool jetstream_entry_nodes_has(const struct jetstream_entry_nodes *nodes, int32_t id);
/* Appends the registry key of a stream. */
void jetstream_entry_key(struct slice account, struct slice name, struct text *out);
/* Parses a value. Errors: ERR_CORRUPT, ERR_UNSUPPORTED (a newer format) and ERR_NO_MEMORY. */
enum err jetstream_entry_parse(struct slice value, const struct jetstream_entry **out);
/* Appends the value of an entry. It does not read config. */
void jetstream_entry_write(const struct jetstream_entry *entry, struct text *out);
/* Both accept NULL. */
const struct jetstream_entry *jetstream_entry_ref(const struct jetstream_entry *entry);
void jetstream_entry_unref(const struct jetstream_entry *entry);
