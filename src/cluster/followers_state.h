// The follower of one leader, shared by followers.c and followers_answer.c.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "cluster/followers.h"
#include "wire/kafka_fetch.h"
#include "wire/kafka_list_offsets.h"

#define FOLLOWERS_NS_PER_MS UINT64_C(1000000)
#define FOLLOWERS_RETRY_MS  1000

enum follower_purpose {
    FOLLOWER_COPIES,
    FOLLOWER_LOOKS,  /* the disk is full: only the leader's log start is wanted */
    FOLLOWER_PROBES, /* for a repair: the records are checked and discarded */
};

/* A partition that is fetched from the leader. It may outlive its replica. */
struct follower_part {
    struct store_log_key key;
    struct list due_node;                      /* the next Fetch must check it */
    struct kafka_fetch_request_partition sent; /* the state in the leader's fetch session */
    enum follower_purpose purpose;             /* the purpose of `sent` */
    int64_t end;                               /* the replica's log end offset at that time */
    struct {
        int64_t base;  /* of the batch, where the empty replica begins */
        int64_t start; /* of the leader's log, which refuses a Fetch of an earlier offset */
        int32_t epoch; /* of that leader */
    } inside;          /* the leader's log begins inside a batch; all 0: it does not */
    bool is_in_session;
    bool is_outdated; /* an answer was not applied, and the leader repeats it only for a partition
                         that leaves the session and is added again */
};

struct cluster_follower {
    struct cluster_followers *all;
    struct cluster_follower *next;
    int32_t leader;
    struct cluster_channel *channel;
    struct core_timer timer;
    struct arena arena; /* for the request in flight */
    struct map parts;   /* by key */
    struct list due;    /* parts that are not in the session, or may have changed */
    size_t session_count;
    int32_t session_id;    /* 0: the leader has not assigned one */
    int32_t session_epoch; /* of the next Fetch; 0: it names all partitions */
    unsigned under_way;    /* appends and cuts of this turn */
    size_t unsynced_bytes; /* of the appends */
    size_t turns;
    bool is_in_answer; /* the turn cannot end yet */
    bool is_ahead;     /* a copy of the last answer is behind */
    bool is_failing;   /* the log says so */
    bool lacks_space;  /* at the last Fetch */
    struct kafka_fetch_request fetch;
    struct kafka_list_offsets_request list_offsets;
    struct store_log_key lost; /* that list_offsets is about */
    char name[48];
};

struct cluster_followers {
    struct cluster_followers_options options;
    struct cluster_follower *first;
};

/* --- followers.c --- */
/* Begins the next turn after this time. */
void cluster_followers_go_on(struct cluster_follower *follower, uint64_t wait_ms);
/* Whether the next Fetch can begin. */
bool cluster_followers_is_free(const struct cluster_follower *follower);
/* Whether this follower fetches the replica. replica may be NULL. */
bool cluster_followers_owns(const struct cluster_follower *follower,
                            const struct cluster_replica *replica);
/* Marks the partition for the next Fetch. Returns NULL if the follower has no such part. */
struct follower_part *cluster_followers_part_due(struct cluster_follower *follower,
                                                 const struct store_log_key *key);
/* The next Fetch names all partitions and opens a new session. */
void cluster_followers_session_end(struct cluster_follower *follower);

/* --- followers_answer.c: cluster_ask.done, with the follower as arg --- */
void cluster_followers_fetched(void *arg, const void *message, const char *why);
void cluster_followers_listed(void *arg, const void *message, const char *why);
