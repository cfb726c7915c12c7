// Fetch sessions: what a consumer fetches is remembered, so that requests name only changes.
// SPDX-License-Identifier: Apache-2.0
//
// A partition of which the consumer or replica has everything rests: fetches leave it out until a
// watch reports a change. A fetch therefore costs nothing for idle partitions.
#pragma once

#include "broker/broker.h"
#include "lib/base/budget.h"
#include "lib/base/list.h"
#include "lib/base/map.h"
#include "lib/base/uuid.h"
#include "lib/security/principal.h"

/* KIP-227. */
#define KAFKA_SESSION_EPOCH_INITIAL 0
#define KAFKA_SESSION_EPOCH_FINAL   (-1)
/* A session that was not used for so long makes room for others. */
#define KAFKA_SESSION_IDLE_NS ((uint64_t)120 * 1000000000)
/* The partitions of a consumer's session stop resting after this time without a fetch. */
#define KAFKA_SESSION_REST_NS ((uint64_t)10 * 1000000000)

/* What is fetched of one partition. */
struct kafka_session_want {
    struct slice topic; /* empty when named by id */
    struct uuid topic_id;
    int32_t index;
    int32_t leader_epoch; /* -1: any */
    int32_t last_epoch;   /* of the last record fetched; -1: unknown */
    int32_t size_max_bytes;
    int64_t offset;
    int64_t log_start; /* of a replica's own log; -1: unknown */
    int64_t round;     /* the read round that a replica confirms */
};

struct kafka_session_rest;

struct kafka_session_partition {
    struct list node;                /* in the order of service, unless it rests */
    struct kafka_session_rest *rest; /* NULL: it does not rest */
    struct kafka_session_want want;
    int64_t high_watermark; /* as last told; -1: tell again */
    int64_t log_start;
    size_t key_size;
    uint8_t key[] COUNTED_BY(key_size);
};

/* Belongs to one core, as everything here. Not freed while somebody holds it. */
struct kafka_session {
    struct list node; /* least recently used first */
    struct kafka_sessions *sessions;
    struct map map;         /* partitions by key */
    struct list partitions; /* that do not rest */
    struct list resting;
    struct list served; /* rest after their last record, if the next request confirms that offset */
    size_t count;       /* of all three */
    size_t resting_count;          /* of the last two */
    struct broker_replica replica; /* that fetches; id -1: a consumer */
    void (*on_wake)(void *arg);    /* a partition has stopped resting; NULL: no fetch waits */
    void *wake_arg;
    bool has_woken;            /* that has happened since the fetch took its partitions */
    uint64_t guard_generation; /* of the ACLs that admitted a consumer's resting partitions */
    size_t charged;            /* of the budget */
    uint64_t used_ns;
    uint64_t created_ns;
    unsigned refs;
    int32_t id;
    const struct security_principal *owner; /* a reference; for others there is no such session */
    int32_t epoch;                          /* that the next request must have */
    bool by_id;                             /* topics are named by id */
    bool busy;                              /* a request is in flight */
    bool dropped;                           /* not found any more */
};

struct kafka_sessions {
    struct map map; /* by id */
    struct list list;
    struct list rests;       /* with active watches, even if their session is closed */
    struct list spare_rests; /* for reuse, since most records end one rest and begin another */
    size_t spare_count;
    struct core *core;       /* set with the timer */
    struct core_timer timer; /* ends the rests of consumers that have stopped fetching */
    struct budget *budget;
    size_t count;
    size_t count_max;
    uint64_t hurry_until_ns; /* until then, the fetches of replicas wait only briefly */
};

void kafka_session_cache_init(struct kafka_sessions *sessions, struct budget *budget,
                              size_t count_max, uint64_t seed);
/* No request is in flight. */
void kafka_session_cache_deinit(struct kafka_sessions *sessions);
/* Call when this node has begun to lead a partition. A follower adds it to its session only with
 * its next request, so the fetches of replicas wait only briefly for a while. */
void kafka_session_cache_hurry(struct kafka_sessions *sessions, uint64_t now_ns);
/* NULL when there is none (any more). */
struct kafka_session *kafka_session_cache_find(struct kafka_sessions *sessions, int32_t id);
/* A session for count partitions, held by the caller, or NULL when there is no room: all slots hold
 * sessions that are in use and no smaller. id: random. */
struct kafka_session *kafka_session_cache_new(struct kafka_sessions *sessions, size_t count,
                                              uint64_t now_ns, uint64_t random);
/* The same for a replica, which takes the place of a consumer's session if necessary. */
struct kafka_session *kafka_session_cache_new_replica(struct kafka_sessions *sessions,
                                                      const struct broker_replica *replica,
                                                      uint64_t now_ns, uint64_t random);

struct kafka_session *kafka_session_ref(struct kafka_session *session);
void kafka_session_unref(struct kafka_session *session);
/* Not found any more; freed when nobody holds it. */
void kafka_session_drop(struct kafka_session *session);
/* It is used now, for the request with the epoch that was expected. */
void kafka_session_use(struct kafka_session *session, uint64_t now_ns);
/* Adds or changes what is fetched of a partition. False: out of memory or budget. */
NODISCARD bool kafka_session_put(struct kafka_session *session,
                                 const struct kafka_session_want *want);
void kafka_session_forget(struct kafka_session *session, const struct kafka_session_want *want);
/* Sets up a watch that fires when a read that continues this one would have news. */
void kafka_session_watch_init(struct broker_watch *watch, const struct broker_read *read);
/* The partition rests until such a watch fires; the read has reached its end. Returns false if
 * memory is short, and the partition then stays as it is. */
bool kafka_session_rest(struct kafka_session *session, struct kafka_session_partition *partition,
                        struct broker_partition *watched, const struct broker_read *read);
/* Call after the changes of a request. Ends the rests of the served partitions that it has not
 * named, whose records the client wants again. */
void kafka_session_wake_served(struct kafka_session *session);
/* Ends all rests, without calling on_wake. */
void kafka_session_wake_all(struct kafka_session *session);

/* What a fetch has found in a partition. */
struct kafka_session_news {
    int16_t error;
    bool has_records;
    bool diverges;
    bool has_round; /* a read round that the replica has not confirmed */
    int64_t high_watermark;
    int64_t log_start;
};
/* Whether the answer must tell it; remembers what was told. A partition with records goes to the
 * end of the order, so that the others come first next time. */
bool kafka_session_update(struct kafka_session *session, struct kafka_session_partition *partition,
                          const struct kafka_session_news *news);
