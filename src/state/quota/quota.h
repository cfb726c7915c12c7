// Client quotas: rules for users, client ids and addresses, and their enforcement.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/broker.h"

extern const struct broker_module quota_module;

/* Kinds of limits; the numbers are stored on disk. */
enum quota_key {
    QUOTA_PRODUCE, /* bytes per second of produce requests */
    QUOTA_FETCH,   /* bytes per second of records sent */
    QUOTA_REQUEST, /* percentage of one core's time spent on requests */
    QUOTA_CHANGE,  /* partitions created and deleted per second */
    QUOTA_CONNECT, /* connections per second */
    QUOTA_COUNT
};
/* Kafka's name, such as "producer_byte_rate". */
const char *quota_name(enum quota_key key);
NODISCARD bool quota_find(struct slice name, enum quota_key *out);

enum quota_part { QUOTA_USER, QUOTA_CLIENT, QUOTA_ADDRESS, QUOTA_PART_COUNT };
/* Kafka's name, such as "client-id". */
const char *quota_part_name(enum quota_part part);
NODISCARD bool quota_part_find(struct slice name, enum quota_part *out);

#define QUOTA_NAME_SIZE_MAX 1024
#define QUOTA_RULES_MAX     65536

/* The subject of a rule: a user, a client id, both together, or an address. */
struct quota_entity {
    bool has[QUOTA_PART_COUNT];
    /* null: the default rule, for names without a rule of their own */
    struct slice names[QUOTA_PART_COUNT];
};

struct quota_rule {
    struct quota_entity entity;
    unsigned set; /* one bit for each quota_key that has a limit */
    double limits[QUOTA_COUNT];
};

struct quota_op {
    enum quota_key key;
    bool remove;
    double limit;
};
struct quota_change {
    struct quota_entity entity;
    const struct quota_op *ops;
    size_t op_count;
};
/* Validates a change. Returns ERR_INVALID with a message if the entity or a limit is invalid, or if
 * a key does not apply to the entity. */
enum err quota_check(const struct quota_change *change, struct diag *diag);

/* Applies all changes or none; each must have passed quota_check(). Done when durable and in effect
 * on every core. ERR_LIMIT: too many rules. */
struct quota_alter {
    struct broker_call call;
    const struct quota_change *changes; /* valid until done */
    size_t change_count;
};
void quota_alter(struct core *core, struct quota_alter *alter);

/* In a cluster, on core 0: replaces the rules in memory with the cluster's. Each change sets limits
 * and has passed quota_check(); the changes of one entity are adjacent. ERR_NO_MEMORY. */
enum err quota_adopt(struct core *core, const struct quota_change *changes, size_t count);

/* Iterates over the current rules, in no particular order; start with 0. Valid for this turn. */
const struct quota_rule *quota_next(struct core *core, size_t *position);

/* --- Enforcement: on the connection's core; times are core_now_ns() --- */

/* Whether any rule limits this key. This costs one memory load if there are no rules. */
bool quota_is_set(struct core *core, enum quota_key key);

/* Whether any rule exists. */
bool quota_any(struct core *core);

struct quota_local;
/* A connection's cached rules; zeroed at first. */
struct quota_client {
    uint64_t generation; /* generation of the cached rules; 0: not looked up yet */
    char *id;
    size_t id_size;
    struct {
        struct quota_local *local; /* NULL: no limit, or no memory for the meter */
        double limit;              /* 0: none */
    } shares[QUOTA_COUNT];
};
/* Call before the connection closes or leaves the core. */
void quota_client_deinit(struct core *core, struct quota_client *client);
struct quota_who {
    /* The account's broker_account.ids, or null for $G. It is the prefix of the names in the
     * account's rules, and also the name of the account's default rule. */
    struct slice account;
    struct slice user;
    struct slice id;
};
/* Call before each use: looks up the rules for this user and client id. */
void quota_client_set(struct core *core, struct quota_client *client, const struct quota_who *who);
/* Counts an amount in bytes or nanoseconds. Returns the milliseconds for which the client must wait
 * to be within its limit. */
uint64_t quota_client_add(struct core *core, struct quota_client *client, enum quota_key key,
                          uint64_t amount);
/* For Fetch: like quota_client_add(), but does not count a refused amount, which is not sent. An
 * amount above the client's burst passes once the recent windows are empty. */
uint64_t quota_client_try(struct core *core, struct quota_client *client, enum quota_key key,
                          uint64_t amount, bool *out_refused);
/* The largest amount allowed at once. */
uint64_t quota_client_burst(struct core *core, const struct quota_client *client,
                            enum quota_key key);
/* Counts `count` created or deleted partitions against the client's token bucket. With strict, they
 * are refused while the bucket is overdrawn. */
uint64_t quota_client_change(struct core *core, struct quota_client *client, uint64_t count,
                             bool strict, bool *out_refused);
/* Counts a connection from this address. Returns 0 if it is allowed, or else the milliseconds after
 * which to close it. */
uint64_t quota_connect(struct core *core, struct slice address);
