// The registry entries node/<id> and leaving/<id>, which describe a Leat node.
// SPDX-License-Identifier: Apache-2.0
//
// A node with clustered JetStream writes its own entry node/<id> when it starts.
#pragma once

#include "broker/registry/registry.h"
#include "lib/base/text.h"

#define BROKER_REGISTRY_NODE_PREFIX "node/"
/* The level of the formats of registry entries, side logs and SQL definitions that this version
 * reads. The previous release has the level 4. */
#define BROKER_REGISTRY_NODE_LEVEL    5
#define BROKER_REGISTRY_NODE_KEY_SIZE 32
/* A node with this tag gets no streams, as in nats-server. */
#define BROKER_REGISTRY_NODE_EXCLUDED "!jetstream"

/* In every state but the first, leaving/<id> exists and the node gets no new replicas. */
enum broker_registry_wanted {
    BROKER_REGISTRY_IN_SERVICE,
    BROKER_REGISTRY_EVACUATING, /* its replicas move to other nodes */
    BROKER_REGISTRY_REMOVING,   /* likewise, and it is unregistered when it has none left */
    BROKER_REGISTRY_REMOVED,    /* it has been unregistered */
};

struct broker_registry_node {
    int32_t id;
    struct slice name; /* server_name */
    const struct slice *tags;
    size_t tag_count;
    int64_t memory_size_max; /* for all streams on the node; -1 for no limit */
    int64_t storage_size_max;
    int64_t level;
    /* The accounts whose streams it should not lead, because a leaf connection is down. Each name
     * is followed by a line feed. */
    struct slice unlinked;
    bool is_memory_full; /* it refuses new state, so other nodes get new streams first */
    enum broker_registry_wanted wanted; /* not part of node/<id> */
};

/* Parses an entry node/<id>, and copies its strings into the arena. Errors: ERR_CORRUPT and
 * ERR_NO_MEMORY. */
enum err broker_registry_node_parse(const struct broker_registry_entry *entry, struct arena *arena,
                                    struct broker_registry_node *out);
/* Appends the value of the node's entry. */
void broker_registry_node_write(const struct broker_registry_node *node, struct text *out);
/* Returns the key with this prefix and id, which is stored in memory. */
struct slice broker_registry_node_key(const char *prefix, int32_t id,
                                      char memory[BROKER_REGISTRY_NODE_KEY_SIZE]);
/* Returns ERR_INVALID if a registered node has a lower level than this one, or ERR_NO_MEMORY, each
 * with a message that names the feature. A node without an entry counts as current. Core 0 only. */
enum err broker_registry_node_check_level(struct core *core, const char *feature,
                                          struct diag *diag);
bool broker_registry_node_is_unlinked(const struct broker_registry_node *node,
                                      struct slice account);
/* Compares tags without regard to case, as nats-server does. */
bool broker_registry_node_has_tag(const struct broker_registry_node *node, struct slice tag);
/* Whether the node satisfies one tag of a stream's placement. "!tag" excludes the nodes with tag.
 */
bool broker_registry_node_satisfies(const struct broker_registry_node *node, struct slice tag);
/* Returns the first tag that begins with the prefix, in any case, or a null slice. */
struct slice broker_registry_node_prefixed(const struct slice *tags, size_t count,
                                           struct slice prefix);

/* Reads leaving/<id>. A value that names no known state means BROKER_REGISTRY_EVACUATING. */
enum broker_registry_wanted broker_registry_node_wanted(const struct broker_registry *registry,
                                                        int32_t id);
/* Returns the value of leaving/<id> for a state; it is null for BROKER_REGISTRY_IN_SERVICE. */
struct slice broker_registry_node_wanted_value(enum broker_registry_wanted wanted);
