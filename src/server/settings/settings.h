// What the server was told to be: defaults, then the configuration file, then the command line.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/authorizer.h"
#include "broker/plan.h"
#include "broker/settings.h"
#include "cluster/cluster.h"
#include "jetstream/stream/server_limits.h"
#include "lib/base/log.h"
#include "lib/base/uuid.h"
#include "lib/conf/conf.h"
#include "lib/endpoint/endpoint.h"
#include "lib/s3/s3.h"
#include "nats/auth/config.h"
#include "ops/repair/settings.h"
#include "server/settings/address.h"
#include "server/settings/diagnostics.h"
#include "server/settings/tls.h"
#include "store/store.h"

enum server_settings_limit {
    SERVER_SETTINGS_CORES_MAX = 1024,
    SERVER_SETTINGS_LISTENERS_MAX = 64,
    SERVER_SETTINGS_MEMORY_MIN_BYTES = 32 << 20,
    SERVER_SETTINGS_MEMORY_DEFAULT_BYTES = 512 << 20,
    SERVER_SETTINGS_SCRUB_RATE_DEFAULT = 4 << 20,
};

enum server_act {
    SERVER_ACT_RUN,
    SERVER_ACT_CHECK, /* the file is fine; say so and leave */
    SERVER_ACT_VERSION,
    SERVER_ACT_HELP,
    SERVER_ACT_DECRYPT,
    SERVER_ACT_SIGNAL, /* send one to a server that runs, and leave */
};

struct config_entry;
struct server_topic_places;
struct server_settings_secret;
struct server_settings_jaas;
struct server_sasl;

struct server_kafka_listener {
    struct server_address address;
    const char *name;               /* in capitals; PLAINTEXT when none was given */
    const char *advertised_host;    /* NULL: the address that the client dialled */
    uint16_t advertised_port;       /* 0: the port that it dialled */
    const struct server_tls *tls;   /* NULL: bytes are plain */
    const struct server_sasl *sasl; /* NULL: clients need no login */
    bool is_localhost;              /* the address was given by that name */
    struct conf_place place;
};

/* Values that settings_listeners.c puts together when all is read; NULL: not given. */
struct server_kafka_words {
    const struct conf_value *advertised;
    const struct conf_value *protocols;
    const struct conf_value *controllers;
    const struct conf_value *control;
};

/* Of the authorizer, as settings_authorizer.c keeps them; NULL: not given. */
struct server_guard_words {
    const struct conf_pair *super_users;
    const struct conf_pair *allows_without;
    bool is_on;
};

/* Filled by server_settings_load; every text and array lies in its arena. */
/* Operator mode of nats-server.conf; NULL: not set. */
struct server_settings_operator {
    const struct conf_value *tokens;
    const struct conf_value *keys; /* trusted_keys, in place of tokens */
    const struct conf_value *resolver;
    const struct conf_value *preload;
    const struct conf_value *tls;
    const struct conf_value *sentinel;
    const struct conf_value *pins;
    const struct conf_source *source; /* of files, while settings are loaded */
};

/* Of a node under Kafka's controllers, as settings_cluster.c keeps them. */
struct server_settings_cluster {
    bool is_on;
    bool stays_fenced;
    bool holds_partitions;
    bool is_named;     /* leat.cluster.member is given */
    bool is_implied;   /* it is not, and the file is that of a broker under controllers */
    bool has_own_data; /* with is_implied: the data folder is a standalone server's, so is_on is
                          false */
    struct conf_place place;      /* where it was switched on */
    const char *id;               /* which cluster it must be; NULL: any */
    const char *rack;             /* NULL: none */
    const char *between;          /* the listener for other brokers; NULL: PLAINTEXT */
    const char *between_protocol; /* names that listener, if nothing else does; NULL: not given */
    const char *group_protocols;  /* group.coordinator.rebalance.protocols; NULL: all */
    const char *cordoned;         /* not NULL: replicas do not come here by themselves */
    const char *selector;         /* replica.selector.class, if it is the one for racks */
    /* Of Kafka's own topics when this node makes them; 0: Kafka's defaults. */
    int offsets_replicas;
    int transactions_replicas;
    int transactions_in_sync_min;
    int shares_replicas;
    int shares_in_sync_min;
    int in_sync_min;  /* of topics for which the cluster sets none; 0: one */
    int heartbeat_ms; /* 0: Kafka's default */
    int lag_ms;       /* of a replica in sync; 0: Kafka's default */
    int stall_ms;     /* without progress of a replica in sync; 0: no limit */
    int session_ms;   /* after which the controllers take a broker for dead; likewise */
    const struct server_tls *controller_tls; /* NULL: bytes are plain */
    const struct server_tls *between_tls;
    const struct cluster_login *controller_login; /* NULL: none */
    const struct cluster_login *between_login;
    struct repair_settings repair;
    struct cluster_address *controllers;
    size_t controller_count;
    struct cluster_endpoint *endpoints;
    size_t endpoint_count;
    bool names_controllers; /* the settings have their addresses, whether or not they are used */
    /* Leat runs the controllers; see settings_setup.c. There are then no controllers above, the
     * last Kafka listener is for replication, and an endpoint may lack its host. */
    bool is_self_managed;
    struct {
        const char *listen_host; /* NULL: every interface */
        const char *host;        /* at which other nodes reach this one; NULL: not configured */
        uint16_t port;
        uint16_t advertised_port;
        int replicas;  /* default.replication.factor */
        bool recovers; /* --recover controller */
    } own;             /* this node's controller, if is_self_managed */
};

/* Inputs from the environment of a Java broker. They are valid only while the settings load. */
struct server_settings_java {
    const struct conf_source *source;   /* NULL without --kafka-env and server.properties */
    bool is_bitnami;                    /* the variables are those of Bitnami's image */
    struct slice inter_broker_listener; /* inter.broker.listener.name; may be null */
    struct server_settings_jaas *jaas;  /* the JAAS file, once it has been read */
};

enum server_key_kind {
    SERVER_KEY_NONE,
    SERVER_KEY_TEXT,
    SERVER_KEY_FILE,
    SERVER_KEY_CREDENTIAL,
    SERVER_KEY_COMMAND,
};

/* Where a master key comes from. */
struct server_key_source {
    enum server_key_kind kind;
    const char *text;             /* the key, the path, the credential's name or the program */
    const char *const *arguments; /* of a command, from its program on; NULL ends them */
    struct conf_place place;
};

/* How connections get their core. */
enum server_placement {
    SERVER_PLACEMENT_LOAD,
    SERVER_PLACEMENT_SPREAD,
    SERVER_PLACEMENT_ROTATE,
};

#define SERVER_PLACEMENT_NAMES                                                                     \
    {                                                                                              \
        "load", "spread", "rotate"                                                                 \
    }

struct server_settings {
    struct arena arena;
    enum server_act act;
    struct {
        bool is_on;
        int64_t storage_size_max; /* max_file_store; -1: no limit */
        int64_t memory_size_max;  /* max_memory_store */
        struct jetstream_server_limits limits;
        struct slice *tags; /* server_tags */
        size_t tag_count;
        struct slice unique_tag;
        bool has_scoped_acks; /* js_ack_fc_v2 */
    } jetstream;
    struct {
        struct server_key_source key;
        struct server_key_source previous;
        bool is_chacha; /* the cipher that wraps the data key */
    } encryption;
    struct {
        bool is_on;
        bool recovers;             /* --recover bucket */
        bool accepts_key;          /* --recover bucket-key */
        int64_t before_ms;         /* --before; 0 without it */
        const char *from;          /* --from; NULL without it */
        uint64_t writer;           /* --ledger; 0 without it */
        const struct uuid *topics; /* one for each --topic */
        size_t topic_count;
        struct conf_place place;
        struct s3_options s3; /* without os and transport */
        const char *key_file; /* NULL: objects are stored in clear */
        struct slice key;     /* the content of that file */
        const char *previous_key_file;
        struct slice previous_key;
    } bucket;
    bool is_nats_server;    /* started as nats-server: its options, its words, no Kafka */
    const char *signal;     /* for SERVER_ACT_SIGNAL, as nats-server takes it */
    const char *file;       /* of the configuration; NULL: none */
    const char *kafka_file; /* in Java's Properties syntax; NULL: none */
    bool has_cluster_id;
    struct uuid cluster_id;   /* of a new data folder */
    bool has_kafka_variables; /* KAFKA_... of the environment count, as in Kafka's images */
    struct server_diagnostics report;
    const char *data;       /* the folder of all logs, as written; NULL: nothing is to be kept */
    const char *kafka_data; /* the same as log.dirs has it; NULL: it was not given */
    struct conf_place kafka_data_place;
    unsigned core_count; /* 0: all */
    enum server_placement placement;
    uint64_t memory_bytes;
    uint64_t scrub_bytes_per_second; /* of all cores; 0: none */
    unsigned recover;                /* what the start may do without: enum store_recover, or'ed */
    enum log_level log_level;
    struct server_kafka_listener *kafka_listeners;
    size_t kafka_listener_count;
    bool kafka_is_default; /* nobody named Kafka's listeners */
    struct server_kafka_words kafka_words;
    struct server_settings_secret *kafka_secrets; /* settings_security.c: newest first */
    int *kafka_ranks; /* settings_kafka.c: of the names that gave the values */
    struct server_guard_words guard_words;
    struct server_settings_cluster cluster;
    const struct broker_authorizer_options
        *authorizer;                      /* NULL: no authorizer, everybody may do everything */
    const struct conf_value *kafka_users; /* the block users; NULL: not given */
    struct slice token_secret;            /* of delegation tokens; null: there are none */
    const char *mask_key_file;            /* NULL if there is none */
    struct slice mask_key;                /* the secret of hash rules; null if there is none */
    bool kafka_anonymous;                 /* Kafka listeners without a login are intended */
    bool kafka_has_nats_users; /* the password users of `authorization` log in with SASL, too */
    struct server_settings_java java;
    bool has_nats;
    struct server_settings_operator nats_operator;
    const struct conf_value *nats_callout; /* until the end of the reading; NULL: none */
    bool nats_is_default; /* nobody named the address: when it is taken, NATS is left out */
    bool nats_anonymous;  /* no_auth_user names the anonymous user */
    struct server_address nats_address;
    struct nats_config *nats; /* one reference */
    struct {
        bool is_port; /* nobody named the host: that of NATS */
        struct server_address address;
        struct server_tls *tls; /* NULL: none */
        bool no_tls;            /* it may have none */
        bool anonymous;         /* its no_auth_user names the anonymous user */
    } websocket, mqtt;          /* the rest of these blocks is in nats */
    struct {
        bool has_port;
        bool is_port; /* no host is named, so it is that of NATS */
        struct server_address address;
        struct server_tls *tls;          /* NULL: none */
        struct server_tls *tls_outgoing; /* the same files, for routes that this server opens */
        struct conf_place place;
        bool is_by_option;     /* the command line names the address */
        bool is_seed;          /* `seed: true` opens the port without routes */
        const char *mistake;   /* in a block without routes; NULL: none */
        const char *objection; /* why such a block has no effect; NULL: none */
    } nats_route;              /* the rest of the block `cluster` is in nats */
    struct {
        bool has_port;
        bool is_port; /* no host is named, so it is that of NATS */
        struct server_address address;
        struct server_tls *tls;          /* NULL: none */
        struct server_tls *tls_outgoing; /* the same files, for gateways that this server opens */
        struct conf_place place;
    } gateway; /* the rest of the block `gateway` is in nats */
    struct {
        const struct conf_value *block;   /* NULL: none */
        const struct conf_value *domains; /* default_js_domain; NULL: none */
        struct server_address address;
        struct server_tls *tls;               /* NULL: none */
        bool has_remote_without_user;         /* an entry of remotes lacks leat_user */
    } leaf;                                   /* the rest of the block `leafnodes` is in nats */
    const struct conf_value *endpoints_block; /* NULL: none */
    struct endpoint_list endpoints;
    bool has_http;
    bool http_is_default; /* nobody named the address: when it is taken, there is no console */
    bool console_is_read_only;
    struct slice console_networks; /* trusted without a login, with commas between; null: none */
    struct slice event_origins;    /* as in struct admin_options */
    bool http_has_kafka_names;     /* a client certificate names the same user as at a Kafka port */
    bool monitoring_asks_login;
    bool monitoring_has_login_key;
    struct slice monitoring_hosts;   /* as hosts in struct admin_options */
    bool monitoring_verifies;        /* https is for clients with a certificate */
    struct slice monitoring_origins; /* as allowed_origins in struct admin_options */
    bool http_is_secure;
    struct server_tls http_tls;     /* then; made of the block 'tls', but for all clients */
    struct server_tls *tls;         /* the block of that name; NULL: none */
    struct security_tls *added_tls; /* a reference to its context if a reload adds the block */
    bool skips_ocsp_cache;
    struct server_tls staples;          /* of the key ocsp: its modes and responders alone */
    bool http_is_port;                  /* nobody named its host: that of NATS */
    struct server_address http_address; /* of the monitoring */
    struct slice http_base_path;
    bool has_registry; /* the schema registry has a port of its own */
    bool registry_is_port;
    bool registry_is_secure; /* it uses http_tls */
    struct server_address registry_address;
    struct {
        bool is_on;
        bool is_secure;   /* it uses http_tls */
        bool has_tls_key; /* the block sets is_secure, instead of the default */
        bool asks_cleartext;
        bool is_port; /* its host is that of NATS */
        struct server_address address;
    } postgres;
    bool has_postgres_dialect;  /* sql_dialect */
    int64_t earlier_sqlite;     /* 3.46.1 is 3046001; 0 if it is not set */
    const char *pid_file;       /* NULL: none */
    const char *log_file;       /* what is said goes there; NULL: to stderr */
    const char *ports_file_dir; /* NULL: none */
    struct broker_plan plan;    /* topics that are to be there */
    const struct server_topic_places *const *plan_places; /* settings_topics.c: of its topics */
    struct broker_settings broker;                        /* its texts live as long as this */
    struct broker_setting_pair *ignored; /* of Kafka's, without effect: only shown */
    size_t idle_count;
    /* The settings as written: the file, and Kafka's properties and variables. */
    struct conf_value file_map;
    struct conf_value properties_map;
    /* The Kafka settings in effect that broker lacks, or for which it has a standalone server's
     * value; see settings_effective.h. */
    struct config_entry *effective;
    size_t effective_count;
};

struct server_settings_input {
    int argument_count; /* with the program's name */
    const char *const *arguments;
    const struct conf_source *source;
};

/* ERR_INVALID and the source's errors come with words in diag that name the file and line or the
 * option. Call server_settings_deinit in every case. */
enum err server_settings_load(struct server_settings *settings,
                              const struct server_settings_input *input, struct diag *diag);
/* Returns the number of Kafka listeners that are meant for clients. They come first. */
size_t server_settings_kafka_client_count(const struct server_settings *settings);
/* Returns whether the users of NATS alone decide if a client needs a login. Without a NATS port,
 * they do so only if there is no Kafka listener, and no other port requires a login. */
bool server_settings_nats_asks_names(const struct server_settings *settings);
void server_settings_deinit(struct server_settings *settings);
/* The words of --help. */
const char *server_settings_help(void);
/* The same for who started it as nats-server. */
const char *server_settings_nats_help(void);
