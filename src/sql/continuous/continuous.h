// Continuous queries: stores their definitions and runs them, exactly once.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/bus/bus.h"
#include "lib/endpoint/endpoint.h"
#include "sql/query/query.h"
#include "state/audit/action.h"

struct continuous; /* all functions run on core 0 */
struct cluster;
struct continuous_follow_addition;
struct database;
struct mqtt;
struct mqtt_publisher_ops;
struct query_declaration;
struct s3_options;
struct transport;

enum continuous_limit {
    CONTINUOUS_DEFINITIONS_MAX = 1000, /* sources, views and sinks of one account */
    CONTINUOUS_FUNCTIONS_MAX = 1000,   /* of one account, besides those */
    CONTINUOUS_STATEMENTS_MAX = 256,   /* statements that wait for their turn */
};

/* Where a user is defined. */
enum continuous_login {
    CONTINUOUS_LOGIN_ANONYMOUS,
    CONTINUOUS_LOGIN_NATS,        /* a user or the token of the NATS configuration */
    CONTINUOUS_LOGIN_KAFKA,       /* a user with a password, or a SCRAM user */
    CONTINUOUS_LOGIN_CERTIFICATE, /* a certificate that maps to no configured user */
};

/* The user with whose rights a query runs. */
struct continuous_creator {
    enum continuous_login login;
    struct slice account;
    struct slice name;
    uint8_t address[SECURITY_ACL_ADDRESS_SIZE]; /* for ACLs that name a host */
};

struct continuous_options {
    struct reactor *reactor;
    struct query *query;
    struct bus *bus; /* has the limits of the accounts */
    const char *data_dir;
    struct slice view_prefix;        /* null means "kafka" */
    bool is_member;                  /* of a cluster */
    struct cluster *cluster;         /* NULL unless the member can lead partitions */
    const struct s3_options *bucket; /* for Iceberg tables; NULL without a bucket */
    struct endpoint_list endpoints;
    struct transport *transport; /* for the endpoints of HTTP; NULL if there are none */
    struct database *database;   /* the same for PostgreSQL */
    struct mqtt *mqtt;           /* NULL on a standalone server without MQTT */
    const struct mqtt_publisher_ops *publisher;
    bool has_bucket_key;
    bool is_encrypted;
    int64_t earlier_sqlite; /* the version that ran the queries of releases before 0.6, or 0 */
    /* Returns a reference to the creator's current principal, or NULL if the user is gone. */
    const struct security_principal *(*creator_find)(void *arg,
                                                     const struct continuous_creator *creator);
    void *creator_arg;
};

/* Starts the stored queries once the reactor runs. Without any, it creates no topic, thread or
 * file. */
enum err continuous_open(const struct continuous_options *options, struct continuous **out);
/* Stops all queries and refuses statements; broker_drain() waits for that. Accepts NULL. */
void continuous_stop(struct continuous *continuous);
/* Returns true if a query has not stopped. After the reactor has stopped, the process must then
 * exit without freeing anything. Accepts NULL. */
bool continuous_is_active(const struct continuous *continuous);
/* Call after the reactor has stopped, and before query_close(). Accepts NULL. */
void continuous_close(struct continuous *continuous);

/* Waits until the definitions have been read, which takes a moment after the start. */
struct continuous_waiter {
    struct list node;
    void (*done)(struct continuous_waiter *waiter);
};
bool continuous_is_loading(const struct continuous *continuous);
/* Call only while continuous_is_loading(). */
void continuous_wait(struct continuous *continuous, struct continuous_waiter *waiter);

/* The outcome of a statement; valid during the callback. */
struct continuous_result {
    enum err err; /* ERR_INVALID, ERR_ACCESS, or an error after which the client may try again */
    struct diag message;
    size_t offset;           /* of the error in the statement; SIZE_MAX if unknown */
    enum syntax_fault fault; /* of the error ERR_INVALID */
    const char *operation;   /* "create", "alter" or "drop"; NULL for EXPLAIN and syntax errors */
    const char *kind;        /* "source", "view", "sink" or "plain view" */
    const char *action;      /* such as "created", "replaced", "dropped" or "unchanged" */
    bool is_stored; /* the catalogue has changed, even if a later part of the work failed */
    enum audit_action audit_action; /* set with operation */
    struct slice name;
    struct slice statement;
    struct slice *plan; /* the lines of EXPLAIN */
    size_t plan_count;
};

struct continuous_request {
    struct slice sql;                   /* copied; syntax_is_definition() is true for it */
    const struct broker_caller *caller; /* copied, with a reference to the principal */
    enum syntax_dialect dialect;        /* for a definition that names none */
    bool is_read_only;                  /* only EXPLAIN is allowed */
    /* Only a sink sets this, to add columns to itself; see follow.c. It is borrowed. */
    const struct continuous_follow_addition *addition;
    /* Called once, when the change is durable, possibly synchronously. */
    void (*done)(void *arg, const struct continuous_result *result);
    void *arg;
};
/* Executes CREATE, ALTER, REFRESH, DROP or EXPLAIN CREATE. Statements run one at a time. */
void continuous_execute(struct continuous *continuous, const struct continuous_request *request);

/* Tells an ad-hoc query what the definitions say about a topic. */
void continuous_describe(const struct continuous *continuous, const struct broker_topic *topic,
                         struct query_declaration *out);
/* Their argument is the address of a pointer to the service, which is opened after sql/query. */
extern const struct query_views_ops continuous_plain_ops;
