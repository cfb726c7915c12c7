// The state of the directory and of the meta leader; private to the JetStream rooms.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/cluster.h"
#include "cluster/cluster.h"
#include "jetstream/meta/directory.h"
#include "jetstream/meta/nodes.h"
#include "jetstream/node/ask.h"

struct jetstream_hold;
struct jetstream_meta_home;

/* A stream in the directory. */
struct jetstream_row {
    struct jetstream_directory_stream stream;
    struct jetstream_members *members; /* NULL if the metadata lacks the topic */
    struct jetstream_row_claim *claims;
    struct budget_overhead overhead;
    bool has_quorum;
    bool has_new_topic; /* the last change of the entry has named the topic that it waited for */
    /* The following members matter only at the meta leader. */
    struct list due;             /* in one of the lists of struct jetstream_meta */
    struct list waits;           /* struct jetstream_meta_wait */
    struct jetstream_hold *hold; /* the change in progress, or NULL */
    bool is_dirty;               /* it has changed since it was last examined */
    bool is_sent;                /* the controller has accepted the entry's desired replicas */
    uint64_t size;               /* of one replica, as its leader last reported */
    uint64_t consumer_count;
};

struct jetstream_directory {
    struct jetstream *js;
    struct broker_registry *registry;
    struct broker_registry_listener entries;
    struct cluster_listener metadata;
    struct broker_cluster_streams topics;
    struct list listeners;
    struct tree rows;          /* by account and name */
    struct map by_id;          /* struct jetstream_row, by topic id */
    struct map by_topic;       /* by topic name */
    struct subject_set claims; /* the subjects of all rows */
    struct jetstream_nodes *nodes;
    uint64_t state_changes; /* the counters of the metadata image that have been followed */
    uint64_t here_changes;
    int32_t meta_leader;
    bool has_new_nodes; /* the registry's entries of nodes have changed */
    bool is_loaded;
    bool is_incomplete; /* memory ran out, so everything is read again soon */
};

struct jetstream_meta {
    struct jetstream *js;
    struct jetstream_directory *directory;
    struct broker_registry *registry;
    struct cluster *cluster;
    struct jetstream_directory_listener listener;
    struct jetstream_meta_home *homes; /* one for each core: home.c */
    struct jetstream_responder responders[16];
    size_t responder_count;
    unsigned unfit_ticks; /* for how long the meta leader has been a node without JetStream */
    struct core_timer tick;
    uint64_t term;     /* the last term that was seen; 0 unless this node is the meta leader */
    struct list due;   /* rows that the meta leader examines next */
    struct list later; /* rows that it examines at the next tick */
    struct core_task task;
    struct list gate; /* waits for is_deciding to end */
    bool is_deciding; /* an entry is being written that later decisions must see */
    bool is_stopping;
    struct jetstream_membership *membership;
    struct jetstream_orphans *orphans;
    struct jetstream_usage *usage;
    struct jetstream_quorum *quorum;
};

static inline struct jetstream_row *
jetstream_state_row(const struct jetstream_directory_stream *stream)
{
    return (struct jetstream_row *)(uintptr_t)stream; /* the first member */
}

/* Returns the metadata image, or NULL while it is not loaded. */
static inline const struct cluster_image *jetstream_state_image(const struct jetstream *js)
{
    return cluster_ops.metadata(js->options.cluster);
}
