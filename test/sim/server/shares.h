// The model of a share group: the deliveries and the verdicts of each offset of a topic.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "sim/server/kafka_caller.h"

#define SHARES_GROUP   "workers"
#define SHARES_LOCK_MS 1000

enum verdict {
    VERDICT_GAP,
    VERDICT_ACCEPT,
    VERDICT_RELEASE,
    VERDICT_REJECT,
    VERDICT_RENEW,
    VERDICT_COUNT
};

/* Times that end in _at are those of the ledger's clock, and 0 means never. */
struct shared_offset {
    unsigned delivery_count;                /* that members have seen */
    int16_t count_max;                      /* that the server has reported */
    uint64_t delivered_at;                  /* for the last time */
    unsigned verdict_counts[VERDICT_COUNT]; /* sent, and not refused */
    uint64_t fetched_at;                    /* when the latest fetch that got it was sent */
    uint64_t finished_at;                   /* by a confirmed verdict */
    bool is_accepted;
    bool needs_letter;
    bool has_letter;
    bool is_skipped;      /* the server has logged that it gets no letter, or none with a value */
    uint64_t released_at; /* by a confirmed verdict, after this number of deliveries: */
    int16_t released_count;
};

struct shared_topic {
    struct sim *sim;
    struct reader reader; /* is not in the ledger, because lost responses use deliveries up */
    unsigned route;
    int16_t count_limit;
    /* When each fetch without a response was sent. It may have acquired any record. */
    uint64_t lost_ats[ENTRIES_MAX];
    size_t lost_count;
    unsigned reset_count; /* failed writes of the state, which end all locks */
    uint64_t served_at;
    int64_t start; /* of the group, as last described */
    struct shared_offset offsets[OFFSETS_MAX];
};

/* Starts a member that subscribes to this topic. */
void shares_member_start(struct shared_topic *topic);
void shares_members_stop(void);
