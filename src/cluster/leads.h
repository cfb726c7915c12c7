// The partitions that this node leads: begins and ends them, and keeps the controllers up to date.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "cluster/errands.h"
#include "cluster/lead.h"
#include "cluster/membership.h"
#include "cluster/replicas.h"

struct cluster_leads; /* on core 0 */

/* Who serves clients and followers of the partitions. All are called on core 0. */
struct cluster_leads_ops {
    /* This node leads the partition: its log is the callee's until cluster_replicas_return(). NULL:
     * no memory, it is asked again. */
    void *(*begin)(void *arg, struct cluster_replica *replica);
    /* It does not lead any more. */
    void (*end)(void *arg, void *holder);
    /* Leader epoch, high watermark or who is in sync may have changed. */
    void (*moved)(void *arg, void *holder);
    /* Behind each change of the metadata, when all begins and ends have been told. image NULL: this
     * node has left, and leads nothing any more. False: no memory, it is asked again. */
    bool (*told)(void *arg, const struct cluster_image *image);
};

struct cluster_leads_options {
    struct core *core;
    struct cluster_replicas *replicas;
    const struct cluster_observer *observer;
    const struct cluster_membership *membership;
    struct cluster_errands *errands;
    int32_t node_id;
    uint64_t lag_ms;     /* replica.lag.time.max.ms */
    int32_t in_sync_min; /* min.insync.replicas of the file; 0: not set */
    const struct cluster_leads_ops *ops;
    void *arg;
    /* The log of a partition that this node leads takes nothing any more. */
    void (*on_offline)(void *arg);
    void *offline_arg;
};

/* NULL: out of memory. */
struct cluster_leads *cluster_leads_new(const struct cluster_leads_options *options);
/* This node leads nothing any more. */
void cluster_leads_end(struct cluster_leads *leads);
/* NULL is allowed. */
void cluster_leads_free(struct cluster_leads *leads);
/* The metadata has changed, for these partitions or for topics that have no replica here. */
void cluster_leads_update(struct cluster_leads *leads, const struct cluster_image *image,
                          const struct cluster_dirty *dirty);
/* min.insync.replicas of the topic, else of this broker, of all brokers, of the file, or 1. */
int32_t cluster_leads_in_sync_min(const struct cluster_image *image, struct slice topic,
                                  int32_t of_file);

/* --- For who has the log, on core 0, between begin and end --- */

/* A follower with this broker epoch has these offsets and fetches what follows; has.first is -1
 * when it does not name its log start. ERR_EPOCH_UNKNOWN: the metadata here
 * does not name it; ERR_MOVED: it is an earlier life of that broker. */
NODISCARD enum err cluster_leads_fetched(struct cluster_replica *replica, int32_t id,
                                         int64_t broker_epoch, struct cluster_span has);
/* The low watermark: the lowest log start among the replicas on live brokers; -1: not known. */
int64_t cluster_leads_low(const struct cluster_replica *replica);
/* Whether a consumer or a replica may skip damaged records. It must not while another replica may
 * have them; this node then hands the partition over as soon as it can. */
bool cluster_leads_may_skip(struct cluster_replica *replica, struct cluster_span damage,
                            bool is_replica);
/* Whether no other node can lead the partition by now: what is written here then without the others
 * is lost. */
bool cluster_leads_is_sure(const struct cluster_replica *replica);
/* The log has grown. */
void cluster_leads_grown(struct cluster_replica *replica);
