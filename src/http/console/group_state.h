// Collects the state of a group as input for state/membership/why.h.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/authorizer.h"
#include "broker/routed.h"
#include "cluster/groups.h"
#include "lib/base/map.h"
#include "state/group/group.h"
#include "state/membership/why.h"
#include "state/share/share.h"
#include "state/transaction/transaction.h"

/* Core 0 only. The caller sets the first four fields and waits for done after each call. */
struct console_group_state {
    struct core *core;
    struct broker_caller caller; /* the result includes only topics that the caller may describe */
    struct slice group;
    void (*done)(struct console_group_state *info);
    /* The results. */
    struct group_why_facts why;
    bool failed; /* out of memory */
    /* private */
    bool is_polling;   /* set when the offsets are polled again */
    int member;        /* index of the member being processed */
    struct map topics; /* by name */
    struct arena arena;
    struct group_list list;
    struct group_describe describe;
    struct arena *described; /* holds the member names; may be NULL */
    union {
        struct group_fetch fetch;
        struct share_start_call starts;
    } offsets;
    struct cluster_groups remote; /* done is set if another node is the coordinator */
    size_t next;                  /* index of the partition being queried */
    size_t scanned_count;
    unsigned round;
    int64_t from; /* offset of the next read in that partition */
    struct broker_routed_call look;
    struct broker_producers producers;
    struct transaction_list transactions;
};

void console_group_state_collect(struct console_group_state *info);
/* Fetches the committed offsets again, to detect progress. */
void console_group_state_poll(struct console_group_state *info);
/* Must not be called while a call is in flight. */
void console_group_state_deinit(struct console_group_state *info);
