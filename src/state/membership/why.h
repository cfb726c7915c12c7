// Why a consumer group does not move: one reason, decided from gathered facts alone.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/arena.h"
#include "lib/base/text.h"

struct group_why_member {
    struct slice id;
    struct slice instance; /* null: not static */
    struct slice client;
    struct slice host;
    size_t partition_count; /* assigned to it */
    struct slice assigned;  /* share groups: in words; null in others */
};

struct group_why_partition {
    struct slice topic;
    int32_t partition;
    bool exists;
    int32_t leader;          /* -1: offline */
    int member;              /* index into members; -1: nobody reads it */
    bool subscribed;         /* by some member */
    int64_t committed;       /* -1: nothing committed */
    int64_t committed_later; /* the same, a moment later; -2: not looked at */
    int64_t start;           /* of the log; -1: not known */
    int64_t end;
    int64_t stable; /* the last stable offset; -1: not known */
    /* Of a share group: committed is where it starts, and the server tells the lag. */
    bool shared;
    int64_t told_lag; /* -1: not known */
    int64_t told_lag_later;
    bool barren; /* up to there lie no records, only marks, gaps, and what was aborted */
    /* The oldest open transaction; producer -1: none known. */
    int64_t open_producer;
    int64_t open_offset;
    int64_t open_last_ms;
    struct slice open_id; /* its transactional id; may be null */
};

enum group_why_state {
    GROUP_WHY_MISSING, /* there is no such group */
    GROUP_WHY_LOADING, /* its coordinator is not ready */
    GROUP_WHY_EMPTY,
    GROUP_WHY_JOINING, /* waits for members to join again */
    GROUP_WHY_SYNCING, /* waits for the leader's assignment, or for members to take theirs */
    GROUP_WHY_STABLE,
    GROUP_WHY_FOREIGN, /* no group of consumers: members with another protocol */
};

struct group_why_facts {
    struct slice group;
    enum group_why_state state;
    bool modern; /* KIP-848 */
    bool share;  /* KIP-932 */
    struct group_why_member *members;
    size_t member_count;
    struct group_why_partition *partitions;
    size_t partition_count;
    int64_t now_ms;
    int64_t watched_ms; /* between committed and committed_later */
};

enum group_why_reason {
    GROUP_WHY_NO_GROUP,
    GROUP_WHY_COORDINATOR,
    GROUP_WHY_NOT_CONSUMERS,
    GROUP_WHY_NO_MEMBERS,
    GROUP_WHY_REBALANCING,
    GROUP_WHY_NO_TOPIC,
    GROUP_WHY_OFFLINE,
    GROUP_WHY_BELOW_START,
    GROUP_WHY_BEHIND_END,
    GROUP_WHY_NOT_ASSIGNED,
    GROUP_WHY_NOT_SUBSCRIBED,
    GROUP_WHY_OPEN_TRANSACTION,
    GROUP_WHY_NEVER_COMMITTED,
    GROUP_WHY_NOT_COMMITTING,
    GROUP_WHY_NOT_ACKNOWLEDGED, /* share groups: records wait, or members hold them */
    GROUP_WHY_MOVING,
    GROUP_WHY_CAUGHT_UP,
    GROUP_WHY_NOTHING_READ, /* no topic is subscribed to, or nothing was read of it yet */
};

struct group_why_answer {
    enum group_why_reason reason;
    bool stuck;                                  /* somebody has to do something */
    const struct group_why_partition *partition; /* NULL: the group as a whole */
    const struct group_why_member *member;       /* NULL: none in particular */
    int64_t lag;                                 /* of all partitions, as far as known */
    const char *what;                            /* sentences, in the arena */
    const char *fix;                             /* NULL: nothing to do */
};

/* A partition of which only the name is known yet. */
struct group_why_partition membership_why_partition(struct slice topic, int32_t partition);
/* Kafka's name for the state of a group; others are GROUP_WHY_MISSING. */
enum group_why_state membership_why_state(struct slice name);
/* Decides. Of several reasons the one comes first without whose removal the others would not help.
 * ERR_NO_MEMORY. */
enum err membership_why_decide(const struct group_why_facts *facts, struct arena *arena,
                               struct group_why_answer *out);
/* What a reader of committed records can still get of a partition, or what a share group has not
 * done with; 0 when it is not known. */
int64_t membership_why_lag(const struct group_why_partition *partition);
/* Whether the reason may be one of a moment: look at the offsets again. */
bool membership_why_may_pass(const struct group_why_answer *answer);
/* Short name such as "no-members", for programs. */
const char *membership_why_name(enum group_why_reason reason);
