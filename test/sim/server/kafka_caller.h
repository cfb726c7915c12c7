// A Kafka client of several partitions and coordinators, with one request in flight.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "sim/server/sim.h"

#define ADDED_ROUTES_MAX 16

/* A route is the index of a log in the ledger, for its leader, or one of these. */
enum route {
    ROUTE_GROUP = LOGS_MAX,
    ROUTE_TRANSACTION,
    ROUTE_ANY,   /* a random node */
    ROUTE_ADDED, /* the first result of callers_route_add() */
    ROUTE_COUNT = ROUTE_ADDED + ADDED_ROUTES_MAX
};

struct caller;

/* Returns an error code, which must be retriable, or 0 if it has dealt with the response. */
typedef int16_t (*caller_take_fn)(struct caller *caller, const void *response);

struct call {
    unsigned route;
    const struct kafka_codec *request_codec; /* NULL: only looks the route up */
    const struct kafka_codec *response_codec;
    int16_t version;
    void *request; /* in the caller's arena */
    caller_take_fn take;
    unsigned wait_ms; /* for which the server may hold the request */
};

struct caller {
    struct sim *sim;
    const char *name;
    const char *group;
    const char *transactional_id;
    void (*act)(struct caller *caller); /* makes the next call, or sets the timer */
    bool rests;      /* pauses after this call; otherwise the next one follows shortly */
    bool has_failed; /* a call has had no response or a retriable error; the client clears this */
    struct core_timer timer;
    struct arena arena; /* is reset before act() */
    struct call call;
    struct kafka_codec codec;
    struct {
        struct cluster_address address; /* the port is 0 while it is unknown */
        struct cluster_channel *channel;
    } routes[ROUTE_COUNT];
    struct cursor *cursor;              /* of the pending Fetch */
    const struct member *tried_retired; /* the node with a permanent fault that it has asked */
};

/* The position of a consumer with the isolation level read_committed. */
struct cursor {
    struct reader *reader;
    int64_t offset;
    /* Receives each message, including the aborted ones. May be NULL. */
    void (*observe)(struct sim *sim, uint32_t id, bool is_aborted);
};

/* Makes sure of two topics in the ledger, and configures the coordinators. */
void callers_configure(struct sim *sim);
void callers_coordinators_configure(struct sim *sim);
/* Appends lines to the properties of each node of the cluster, or of the single server. */
void callers_properties_add(struct sim *sim, const char *lines);
/* Returns a route to the leader of a partition outside the ledger. */
unsigned callers_route_add(const char *topic, int32_t index);
/* Makes the lookups of the route ignore other topics of its name. */
void callers_route_bind(unsigned route, const struct uuid *id);
/* These are zero until a caller has looked up the leader of that route. */
const struct uuid *callers_topic_id(unsigned route);
int32_t callers_leader_epoch(unsigned route);

void caller_start(struct caller *caller);
void caller_call(struct caller *caller, struct call call);
/* Returns false if the route is known. Otherwise its lookup is the next call. */
bool caller_looks_up(struct caller *caller, unsigned route);
/* These return a call for the partition of a route. A Fetch reads committed records. */
struct call caller_fetch_call(struct caller *caller, unsigned route, int64_t offset,
                              caller_take_fn take);
struct call caller_produce_call(struct caller *caller, unsigned route,
                                const struct codec_output *batch, caller_take_fn take);
void caller_fetch(struct caller *caller, struct cursor *cursor);
/* Asks for the group's stable offset of a log. take() passes the response to caller_offset(). */
void caller_offset_fetch(struct caller *caller, const struct log *log, caller_take_fn take);
/* Returns the error code. The offset is -1 if the group has none. */
int16_t caller_offset(const void *response, int64_t *out_offset, struct slice *out_metadata);

/* Copies an object into the caller's arena: NEW(caller, kafka_x_request, .field = 1). */
#define NEW(caller, type, ...)                                                                     \
    ((struct type *)memcpy(arena_alloc(&(caller)->arena, sizeof(struct type)),                     \
                           &(struct type){__VA_ARGS__}, sizeof(struct type)))

/* The two codecs of a struct call. */
#define API(name) &kafka_##name##_request_codec, &kafka_##name##_response_codec
