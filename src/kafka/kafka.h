// The face of the Kafka room: opens its state on each core and its listeners.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/broker.h"
#include "broker/topic_config.h"
#include "lib/reactor/conn.h"
#include "lib/security/tls.h"

struct cluster;
struct kafka;
struct kafka_sasl_rules;
struct kafka_sasl_user;

/* Settings of single listeners, listener.name.<name>.*, that clients may change. On any core. */
struct kafka_listener_settings {
    /* As broker_settings_alter. */
    void (*alter)(void *arg, struct core *core, struct broker_settings_alter *alter);
    /* What clients have set. */
    void (*each)(void *arg, struct core *core, config_entry_fn fn, void *fn_arg);
    void *arg;
};

/* The settings of this node that the broker's table lacks, or that replace its values. */
struct kafka_node_settings {
    const struct config_entry *entries; /* they must outlive the room */
    size_t count;
    /* Checks a cluster-wide value. Returns ERR_NOT_FOUND for a setting of the broker's table or an
     * unknown one, and ERR_INVALID with a message. May be NULL. */
    enum err (*check)(struct slice name, struct slice value, struct diag *diag);
    bool has_only_leat; /* no broker of the cluster knows other settings than this node */
};

struct kafka_options {
    struct broker *broker;
    struct reactor *reactor;
    struct logger *logger;
    const char *data_dir;                     /* what DescribeLogDirs says */
    struct kafka_listener_settings listeners; /* zeroed: there are none */
    struct kafka_node_settings node;          /* likewise */
};

struct kafka_listener_options {
    const char *name; /* as long as the room; NULL: PLAINTEXT */
    const struct sockaddr_storage *address;
    socklen_t address_size;
    /* What clients of this listener are told to dial; lives as long as the room. NULL, 0: the
     * address and the port that they dialled. */
    const char *advertised_host;
    uint16_t advertised_port;
    struct security_tls *tls;            /* a reference is added; NULL: bytes are plain */
    const struct kafka_sasl_rules *sasl; /* as long as the room; NULL: clients need no login */
    bool has_both_families;              /* 0.0.0.0 accepts IPv6 too */
};

enum err kafka_open(const struct kafka_options *options, struct kafka **out);
struct reactor *kafka_reactor(const struct kafka *kafka);
/* Before the reactor runs: this node is a member of the cluster, and answers clients for it. */
struct cluster_options;
void kafka_join(struct kafka *kafka, struct cluster *cluster,
                const struct cluster_options *options);
/* After the reactor has stopped. */
void kafka_close(struct kafka *kafka);
enum err kafka_listen(struct kafka *kafka, const struct kafka_listener_options *options,
                      struct listener **out, struct diag *diag);
/* Core 0: new connections of a listener that has TLS get this one. A reference is added. */
void kafka_secure(struct kafka *kafka, const struct listener *listener, struct security_tls *tls);
/* Core 0: the configuration's users of a listener are now these; copied. Connections of those who
 * are gone, or have another password, end with their next request. */
enum err kafka_users_change(struct kafka *kafka, const struct listener *listener,
                            const struct kafka_sasl_user *users, size_t count);

/* For logins with a password that come by another way than Kafka's protocol. */
struct security_credential;
/* What is stored of a user, whichever listener knows it: valid in this turn. */
void kafka_password_find(const struct core *core, struct slice name,
                         struct security_credential *out);
