// The registry: small durable values that all Leat nodes of a cluster share.
// SPDX-License-Identifier: Apache-2.0
//
// In a cluster, every node tracks the topic __leat_metadata and keeps the committed value of each
// key in memory. Any node may write a value, also on the condition that it has not changed. A
// decision that depends on other values is made by the topic's leader, the meta leader, which
// writes it within its term. A node that is not a broker of a cluster has a registry of its own in
// the catalogue, and is its meta leader. Everything here runs on core 0.
#pragma once

#include "broker/routed.h"
#include "lib/base/tree.h"

#define BROKER_REGISTRY_REPLICAS_MAX 5
#define BROKER_REGISTRY_WRITE_MAX    ((size_t)8 << 20) /* bytes of one write */
#define BROKER_REGISTRY_WAIT_MS      4000              /* until a write or a sync fails */

struct broker_registry;

/* List it before the modules that use the registry. */
extern const struct broker_module broker_registry_module;
/* Returns NULL only if the broker lacks the module. */
struct broker_registry *broker_registry_of(struct core *core);
/* Creates the topic if the cluster lacks it. A write does that too. Without either, a cluster has
 * no such topic, and the registry is empty and has no leader. */
void broker_registry_require(struct broker_registry *registry);

/* --- Reading --- */

/* An entry is valid until the end of the turn. */
struct broker_registry_entry {
    struct slice key;
    struct slice value; /* null only in a listener: the entry no longer exists */
    int64_t offset;     /* of the record that set the value; the entry's version */
    uint64_t read_ns;   /* when this node read that record */
};

/* Whether this node has read all that was committed when it started, or knows that the topic does
 * not exist. Until then there are no entries. Later the copy may be behind the leader's. */
bool broker_registry_is_loaded(const struct broker_registry *registry);
/* Returns NULL if there is no such entry. */
const struct broker_registry_entry *broker_registry_get(const struct broker_registry *registry,
                                                        struct slice key);
/* Returns the entry's version, or -1 if there is no such entry. It is valid within this process. */
int64_t broker_registry_version(const struct broker_registry *registry, struct slice key);
/* Iterates in key order over the keys with this prefix. Start with after null. */
const struct broker_registry_entry *broker_registry_after(const struct broker_registry *registry,
                                                          struct slice prefix, struct slice after);

/* The callbacks may read and write, but must not remove a listener. Either may be NULL. */
struct broker_registry_listener {
    const char *prefix;
    /* An entry with the prefix is new, has changed or is gone. This is called for every entry when
     * the registry has loaded. Values that were replaced quickly may be skipped. An entry is also
     * gone if its record was lost, so its absence is no reason to delete anything. */
    void (*changed)(struct broker_registry_listener *listener,
                    const struct broker_registry_entry *entry);
    /* Follows a series of changes, the loading, and each change of the term or of the leader. */
    void (*updated)(struct broker_registry_listener *listener);
    struct list node; /* list_remove() unsubscribes */
};
void broker_registry_listen(struct broker_registry *registry,
                            struct broker_registry_listener *listener);

/* --- The meta leader --- */

/* Returns the node that leads the topic according to this node's metadata, or -1. */
int32_t broker_registry_leader(const struct broker_registry *registry);
/* Returns the epoch of that leader, or -1 if the topic is not known. */
int32_t broker_registry_leader_epoch(const struct broker_registry *registry);
/* Returns 0 unless this node is the meta leader. Otherwise the entries here contain every write
 * that was or will be committed with an earlier term, on any node. Terms grow within a process;
 * when the term changes, the caller must forget its pending decisions. A write with an unknown
 * outcome ends the term. */
uint64_t broker_registry_term(struct broker_registry *registry);
/* While this is set and this node is in sync, it has the controller move the leadership here. */
void broker_registry_want_lead(struct broker_registry *registry, bool is_wanted);
/* Returns the topic, or NULL if it does not exist. Its partition is 0. */
const struct broker_topic *broker_registry_topic(const struct broker_registry *registry);

/* The entry with this prefix and a node's id in decimal exists while that node is being emptied. */
#define BROKER_REGISTRY_LEAVING "leaving/"
/* Such a node gets no new replica of the registry. */
bool broker_registry_is_leaving(const struct broker_registry *registry, int32_t node);

/* --- Writing --- */

struct broker_registry_change {
    struct slice key;
    struct slice value; /* null deletes the entry */
};

/* The caller owns the memory until done, which is called once and never synchronously. It is not
 * called if the reactor stops first. */
struct broker_registry_call {
    void (*done)(struct broker_registry_call *call);
    /* out: ERR_MOVED (the term is over, or there is no leader), ERR_LIMIT (too few in-sync
     * replicas), ERR_TOO_LARGE, ERR_NO_MEMORY and ERR_CLOSED mean that nothing was written. After
     * ERR_TIMEOUT a write may still take effect. The catalogue adds the errors of its disk. */
    enum err err;
    struct core_message message; /* private */
};

/* Commits the changes atomically; they are copied during the call. On success, this node's entries
 * and listeners have them before done. With a term, the write fails unless that is still this
 * node's term, and writes are committed in the order of their calls. With term 0 it works on any
 * node, whatever the current values are. */
void broker_registry_write(struct broker_registry *registry, uint64_t term,
                           const struct broker_registry_change *changes, size_t count,
                           struct broker_registry_call *call);
/* Commits the change, on any node, only if its key still has this version. Otherwise the result is
 * ERR_CONCURRENT, nothing was written, and this node has the newer entry. ERR_ACCESS means that
 * this node may not write to the topic. The condition covers all completed writes and all
 * conditional writes, but not a simultaneous unconditional write. Do not mix the two on a key. */
void broker_registry_write_if(struct broker_registry *registry, int64_t version,
                              const struct broker_registry_change *change,
                              struct broker_registry_call *call);
/* Completes when this node's entries contain all that was committed before this call. */
void broker_registry_sync(struct broker_registry *registry, struct broker_registry_call *call);
