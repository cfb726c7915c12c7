// State of the fetch session with one leader, shared by fetcher.c and fetcher_response.c.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "cluster/replication/fetcher.h"
#include "lib/wire/kafka_fetch.h"
#include "lib/wire/kafka_list_offsets.h"

#define FETCHER_RETRY_MS 1000

enum fetch_purpose {
    FETCH_REPLICATE,
    FETCH_LOG_START, /* the disk is full: only the leader's log start is wanted */
    FETCH_PROBE,     /* for a repair: the records are checked and discarded */
};

/* A partition that is fetched from the leader. It may outlive its replica. */
struct fetch_partition {
    struct store_log_key key;
    struct list due_node;                      /* linked if the next Fetch must check it */
    struct kafka_fetch_request_partition sent; /* the state in the leader's fetch session */
    enum fetch_purpose purpose;                /* the purpose of `sent` */
    int64_t end; /* the replica's log end offset when `sent` was filled */
    struct {
        int64_t base;  /* base offset of the batch; the empty replica restarts there */
        int64_t start; /* the leader's log start offset; it rejects a Fetch below it */
        int32_t epoch; /* that leader's epoch */
    } inside;          /* set if the leader's log starts inside a batch; otherwise all 0 */
    bool is_in_session;
    /* A response was not applied. The leader resends the data only if the partition is removed from
     * the session and added again. */
    bool is_outdated;
};

struct cluster_fetch_session {
    struct cluster_fetcher *all;
    struct cluster_fetch_session *next;
    int32_t leader;
    struct cluster_channel *channel;
    struct core_timer timer;
    struct arena arena; /* for the request in flight */
    struct map parts;   /* by key */
    struct list due;    /* partitions that are not in the session, or may have changed */
    size_t session_count;
    int32_t session_id;    /* 0: the leader has not assigned one */
    int32_t session_epoch; /* for the next Fetch; 0 means a full Fetch */
    unsigned in_flight;    /* pending appends and truncations */
    size_t unsynced_bytes; /* size of the pending appends */
    size_t rounds;
    uint64_t sent_ns; /* of the last request */
    bool is_overdue;  /* that request lacks a replica whose leader has just been elected */
    bool is_urgent;   /* that request has a replica which its leader has not confirmed yet */
    bool is_busy;     /* a request is in flight or being processed */
    bool is_ahead;    /* a replica in the last response lags and fetches ahead */
    bool is_failing;  /* a fetch failure has been logged */
    bool lacks_space; /* the disk was full at the last Fetch */
    struct kafka_fetch_request fetch;
    struct kafka_list_offsets_request list_offsets;
    struct store_log_key lost; /* the partition that list_offsets queries */
    char name[48];
};

struct cluster_fetcher {
    struct cluster_fetcher_options options;
    struct cluster_fetch_session *first;
};

/* --- fetcher.c --- */
/* Schedules the next round after wait_ms. */
void cluster_fetcher_schedule(struct cluster_fetch_session *session, uint64_t wait_ms);
/* Whether the next Fetch can begin. */
bool cluster_fetcher_is_free(const struct cluster_fetch_session *session);
/* Whether this session is responsible for fetching the replica, which may be NULL. */
bool cluster_fetcher_owns(const struct cluster_fetch_session *session,
                          const struct cluster_replica *replica);
/* Marks the partition for the next Fetch. Returns NULL if it is not in session->parts. */
struct fetch_partition *cluster_fetcher_part_due(struct cluster_fetch_session *session,
                                                 const struct store_log_key *key);
/* Ends the session; the next Fetch lists all partitions and opens a new one. */
void cluster_fetcher_session_end(struct cluster_fetch_session *session);

/* --- fetcher_response.c: response callbacks; arg is the struct cluster_fetch_session --- */
void cluster_fetcher_fetched(void *arg, const void *message, const char *why);
void cluster_fetcher_listed(void *arg, const void *message, const char *why);
