// A partition that this node leads for a cluster; private to this room.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/keeper.h"
#include "broker/state.h"

struct cluster_image;
struct cluster_replica;

struct broker_lead {
    struct broker_keeper keeper;
    struct list node; /* in broker.leads */
    struct broker *broker;
    struct cluster_replica *replica;
    struct broker_partition *partition;
    struct list waiting;     /* appends that not all in sync have yet, of broker_call.node */
    struct core_timer timer; /* one of them has waited long enough */
    uint64_t deadline_ns;    /* of the timer */
    struct list trims;       /* that not all live replicas have followed yet, of broker_call.node */
    struct core_timer trim_timer;
    int32_t partition_epoch; /* that keeper.version was last raised for */
};

/* False: the controllers may have given the partition to another node. */
bool broker_lead_is_sure(const struct broker_lead *lead);
/* What all in sync have may end below what readers had of the leader before. */
bool broker_lead_is_behind(const struct broker_lead *lead);
/* The partition is quiet and ends: the cluster has its log back. is_stopped: the reactor is. */
void broker_lead_return(struct broker_partition *partition, bool is_stopped);
/* After the reactor has stopped. */
void broker_lead_close(struct broker *broker);

/* --- cluster.c --- */
/* This node leads a partition of the topic, or not any more; told follows. */
void broker_cluster_led(struct broker *broker, const struct uuid *topic_id);
/* cluster_leads_ops.told */
bool broker_cluster_told(void *arg, const struct cluster_image *image);
/* This node's own settings have changed: the cluster's topics follow soon. */
void broker_cluster_settings_changed(struct broker *broker);
/* After the reactor has stopped. */
void broker_cluster_close(struct broker *broker);

/* --- cluster_settings.c, on core 0 --- */
/* Brings broker.cluster_defaults up to date. False: no memory. */
NODISCARD bool broker_cluster_settings_update(struct broker *broker,
                                              const struct cluster_image *image);
/* The effective settings of a topic, after broker_cluster_settings_update(); one reference. Appends
 * the names of settings without effect to ignored, which may be NULL. NULL: no memory. */
struct topic_settings *broker_cluster_settings_of(struct broker *broker,
                                                  const struct cluster_image *image,
                                                  struct slice name, struct text *ignored);
void broker_cluster_settings_close(struct broker *broker);

/* --- cluster_read.c --- */
struct cluster_read;
/* Hands over the records that another node has answered with. ERR_NO_MEMORY: they are dropped. */
NODISCARD enum err broker_cluster_read_take(struct cluster_read *asked, struct broker_read *read);

/* --- cluster_append.c --- */
/* After the reactor has stopped. */
void broker_cluster_append_close(struct broker *broker);
