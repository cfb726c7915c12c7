// The copies of the cluster's partitions that this node keeps: their logs, and who leads them.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "base/map.h"
#include "cluster/dirty.h"
#include "cluster/image.h"
#include "cluster/marks.h"
#include "cluster/repairs.h"
#include "store/store.h"

struct cluster_replicas; /* on core 0; outlives the cluster, since its logs are committed last */
struct cluster_follower;
struct cluster_lead;
struct cluster_leads;

struct cluster_replica {
    struct cluster_replicas *set;
    struct store_log_key key;
    uint8_t bytes[20];        /* the key's, for the map */
    struct store_log *log;    /* NULL: the catalogue does not have the replica yet */
    struct store_log *coming; /* that log, until then */
    bool is_left_over;        /* the log was deleted, and the catalogue has the replica still */
    int32_t leader;           /* -1: none */
    int32_t leader_epoch;
    bool is_assigned;  /* the metadata names this node; false before it is known */
    bool was_assigned; /* at some time since the start */
    bool must_go;
    bool is_deleted; /* with must_go: its topic was deleted; otherwise the replica is a stray */
    struct store_log_config config; /* of the log while this node does not lead it */
    struct cluster_mark mark;
    struct cluster_repair repair;
    /* cluster/followers.c */
    unsigned under_way;            /* appends and cuts */
    struct cluster_follower *turn; /* that waits for them; NULL: none */
    int32_t ahead_epoch;           /* of a leader that has more which all in sync have; -1: none */
    bool is_out_of_range;          /* the leader's log begins elsewhere */
    int16_t refusal;               /* Kafka's error code in the leader's last answer */
    uint64_t retry_ns;             /* nothing is asked before */
    unsigned refusals;             /* of the leader, one after another */
    int64_t leader_end;            /* the leader's reported high watermark; -1: none yet */
    uint64_t whole_ns;             /* when nothing that the leader had was missing; 0: never yet */
    enum err err;                  /* of the last try */
    /* cluster/leads.c */
    struct cluster_lead *lead; /* NULL: this node does not lead it, and has its log back */
    struct cluster_leads *leads;
    void *holder;    /* who serves it; NULL: nobody, or not any more */
    bool is_asked;   /* the controller is asked to change who is in sync */
    bool is_awaited; /* it is to be led when nothing is under way */
};

/* After store_open() and before store_logs_claimed(): copies of earlier runs are there. */
NODISCARD enum err cluster_replicas_open(struct reactor *reactor, struct store *store,
                                         struct cluster_replicas **out);
/* After the store was drained, or the reactor never ran. NULL is allowed. */
void cluster_replicas_close(struct cluster_replicas *replicas);
/* Called when a copy can be followed or has gone; NULL: nobody follows any more. */
void cluster_replicas_watch(struct cluster_replicas *replicas, void (*on_change)(void *arg),
                            void *arg);
/* Gives the source of the topics' settings, as cluster_options.log_config; before any update. */
typedef bool (*cluster_log_config_fn)(void *arg, const struct cluster_image *image,
                                      struct slice topic, struct store_log_config *out);
void cluster_replicas_configure(struct cluster_replicas *replicas, cluster_log_config_fn fn,
                                void *arg);
/* Creates and removes replicas to match the image, which is complete. may_end: it is known to be
 * newer than any image of an earlier run; otherwise replicas that it omits are kept. dirty: the
 * partitions whose metadata has changed; the call adds those whose replicas have changed. */
void cluster_replicas_update(struct cluster_replicas *replicas, const struct cluster_image *image,
                             bool may_end, struct cluster_dirty *dirty);
/* The epoch under which all that this node told others to have is on its disk; -1: none. */
int64_t cluster_replicas_epoch(const struct cluster_replicas *replicas);
/* cluster_replicas_epoch() is this one as soon as a start would know it, too; to be called until it
 * is. False: the call before has failed, or this is the first. */
bool cluster_replicas_epoch_keep(struct cluster_replicas *replicas, int64_t epoch);
/* The disk refuses records. */
bool cluster_replicas_lack_space(const struct cluster_replicas *replicas);
/* NULL: there is none. */
struct cluster_replica *cluster_replicas_find(const struct cluster_replicas *replicas,
                                              const struct store_log_key *key);
/* Start with 0. NULL: no more. */
struct cluster_replica *cluster_replicas_next(const struct cluster_replicas *replicas,
                                              size_t *position);
/* The same for the replicas of a set. */
struct cluster_replica *cluster_replicas_next_of(const struct cluster_replicas *replicas,
                                                 const struct cluster_dirty *dirty,
                                                 size_t *position);
/* Nothing of the replica is under way any more: it goes if it must. */
void cluster_replicas_rest(struct cluster_replica *replica);
/* on_change is called again, soon, and the update after it looks at all replicas. */
void cluster_replicas_again(struct cluster_replicas *replicas);
/* Who served the partition that this node led does not touch its log any more. */
void cluster_replicas_return(struct cluster_replica *replica);
/* The same when the reactor has stopped. */
void cluster_replicas_drop(struct cluster_replica *replica);
