// The groups that other brokers coordinate: who is in them, and what they have read.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "base/arena.h"
#include "base/text.h"
#include "cluster/inquiries.h"

struct cluster;

struct cluster_group_place {
    struct slice topic;
    int32_t partition;
    int64_t committed; /* of a share group where it begins; -1: nothing */
};

struct cluster_group_topic {
    struct cluster_group_topic *next;
    struct slice name;
};

struct cluster_group {
    struct slice id;
    struct slice type;                  /* classic, consumer, share, streams */
    struct slice state;                 /* Stable, Empty, ... */
    int64_t member_count;               /* -1: not known */
    struct cluster_group_topic *topics; /* that members subscribe to, perhaps repeated */
    bool has_places;                    /* false: its coordinator does not report offsets */
    struct cluster_group_place *places;
    size_t place_count;
};

/* Each coordinator is asked in a few requests, however many groups it has. */
struct cluster_groups {
    void (*done)(struct cluster_groups *groups); /* once, perhaps inside the call */
    struct arena arena;                          /* the caller's, of all that follows */
    struct cluster_group *list;                  /* out */
    size_t count;
    struct text fault; /* out, the caller's: whose groups are missing, and why; empty: none */
    /* private */
    struct cluster *cluster;
    struct cluster_visit *visits;
    size_t visit_count;
    size_t left;
};
/* On core 0. */
void cluster_groups_ask(struct cluster *cluster, struct cluster_groups *groups);
