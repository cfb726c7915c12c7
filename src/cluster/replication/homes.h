// This node's replicas on all cores: each has a home core, and only that core touches it.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "cluster/replication/replicas.h"
#include "lib/base/text.h"

struct cluster_homes; /* outlives the cluster, since the store drains last */
struct cluster_replication;

/* This node's standing with the controllers. */
struct cluster_standing {
    int64_t broker_epoch;    /* -1 if the node is not registered */
    uint64_t lease_until_ns; /* 0 if there is no lease */
    uint64_t session_ms;     /* the controllers fence a dead broker within this time */
    bool is_live;            /* registered and unfenced */
    bool may_end;            /* see cluster_replicas_update() */
    /* The metadata still describes this node with another disk, so it must lead nothing: its
     * followers would truncate their logs to its empty ones. */
    bool has_new_disk;
};

/* The replicas of one core, and what core 0 has told that core about the cluster. */
struct cluster_home {
    struct cluster_homes *all;
    struct core *core;
    struct cluster_replicas *replicas;
    /* replication.c */
    struct cluster_replication *replication; /* NULL if this node is not in a cluster now */
    struct cluster_image *image;             /* an excerpt; NULL if it is not loaded */
    struct cluster_standing standing;
    int32_t node_id;
    const char *data_dir;
    struct text held; /* the ids of the topics that are still joining the cluster */
};

/* Loads the replicas of earlier runs. Call after store_open() and before store_logs_claimed(). */
enum err cluster_homes_open(struct reactor *reactor, struct store *store,
                            struct cluster_homes **out);
/* Call after the store has drained, or if the reactor never ran. Accepts NULL. */
void cluster_homes_close(struct cluster_homes *homes);
struct cluster_home *cluster_homes_at(struct cluster_homes *homes, unsigned core_id);

/* Whether the topic's partitions stay on core 0, where the modules that keep their state there
 * run. */
bool cluster_homes_is_pinned(struct slice topic);
/* Returns the home core of a partition that is not pinned, or of a side log. It does not change
 * while the server runs. Any core. */
unsigned cluster_homes_find(const struct cluster_homes *homes, const struct store_log_key *key);

/* Counts the bytes of replicas that become strays, and returns their sum since startup. Any core.
 */
uint64_t cluster_homes_strayed(struct cluster_homes *homes, uint64_t more_bytes);

/* A look at all replicas. The caller owns the memory until done. */
struct cluster_survey {
    /* Runs on each core in turn, so it may use the caller's memory without a lock. */
    void (*visit)(struct cluster_survey *survey, const struct cluster_home *home);
    void (*done)(struct cluster_survey *survey); /* on core 0, never synchronously */
    /* private */
    struct cluster_homes *homes;
    struct core_message message;
};
/* Core 0 only. */
void cluster_homes_survey(struct cluster_homes *homes, struct cluster_survey *survey);

/* The known damage of a log, of which core 0 has a copy. */
struct cluster_damage {
    struct store_log_key key;
    struct cluster_span span;
};
/* Returns the map of struct cluster_damage by key. Core 0 only. */
const struct map *cluster_homes_damage(const struct cluster_homes *homes);

/* --- For this room --- */

/* The head of a message between the cores, which was allocated with malloc(). If the homes are
 * closed when it arrives, it is freed together with its bytes. */
struct cluster_message {
    struct core_message head;
    struct cluster_homes *homes;
    void (*run)(struct cluster_home *home, struct cluster_message *take_message);
    struct text bytes;
};
void cluster_homes_send(struct cluster_home *from, unsigned to,
                        struct cluster_message *take_message,
                        void (*run)(struct cluster_home *home,
                                    struct cluster_message *take_message));
void cluster_homes_message_free(struct cluster_message *message);
/* store_fact_put() from any core; done runs there, possibly synchronously after an error. */
void cluster_homes_put(struct cluster_home *home, struct slice key, struct slice value,
                       store_done_fn done, void *arg);
/* Updates core 0's copy of the log's damage. With is_replaced, the log has new records, so the
 * store reports damage at the same offsets again. Returns false if out of memory. */
bool cluster_homes_damage_set(struct cluster_home *home, struct cluster_damage damage,
                              bool is_replaced);
