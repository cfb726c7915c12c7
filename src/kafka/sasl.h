// SASL authentication of a connection, and the requests allowed in each stage. KIP-12, 152, 368.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "kafka/jwks.h"
#include "kafka/request.h"
#include "lib/base/map.h"
#include "lib/security/sasl.h"
#include "lib/security/throttle.h"

enum kafka_sasl_limit {
    KAFKA_SASL_OPEN_MAX = 1024,      /* logins in progress per core; a new one evicts the oldest */
    KAFKA_SASL_REAUTH_MIN_MS = 1000, /* minimum interval between logins of a connection */
};

/* A user defined in the configuration. */
struct kafka_sasl_user {
    struct slice name;
    struct slice password; /* plain, or a bcrypt hash */
    bool is_plaintext;     /* the password is no hash, even if it looks like one */
    struct slice account;  /* null: $G */
    /* The generation of the user set that introduced this password; see kafka/users.h. */
    uint64_t since;
};

/* The authentication rules of a listener. They must stay valid until the Kafka front end is
 * closed. */
struct kafka_sasl_rules {
    enum security_sasl_mechanism mechanisms[SECURITY_SASL_COUNT]; /* in the order sent to clients */
    size_t mechanism_count;
    int64_t session_max_ms[SECURITY_SASL_COUNT]; /* by mechanism; 0: until the credentials expire */
    const struct map *users;                     /* struct kafka_sasl_user by name */
    const struct security_bearer *bearer;        /* NULL: no OAUTHBEARER */
    const struct kafka_jwks_source *source;      /* JWKS endpoint; NULL: bearer has the keys */
    const struct security_gssapi *gssapi;        /* NULL: no GSSAPI */
    int32_t frame_size_max;                      /* applies until the login completes */
    int32_t failure_delay_ms;                    /* from the request to the failure response */
    bool is_for_nodes;                           /* stored SCRAM users cannot log in */
};

/* Whether any listener's configuration defines a user with this name. */
bool kafka_sasl_is_configured(const struct core *core, struct slice name);

struct kafka_sasl;

/* The logins of one core. */
struct kafka_sasl_core {
    struct list open; /* logins in progress, oldest first */
    /* Logins that wait for a worker thread. A core uses at most half of the worker threads for
     * logins, so that other work is not delayed. */
    struct list waiting;
    unsigned open_count;
    unsigned open_max;
    unsigned working_count;
    struct security_throttle throttle;
    struct metric_counter done;
    struct metric_counter failed;
};
void kafka_sasl_core_init(struct kafka_sasl_core *logins);

/* Creates the state for a new connection on a SASL listener. Returns NULL if out of memory. */
struct kafka_sasl *kafka_sasl_new(struct kafka_conn *conn, const struct kafka_sasl_rules *rules);
/* Call after the connection has closed and its requests have been cancelled. NULL is allowed. */
void kafka_sasl_release(struct kafka_sasl *sasl);

/* The following functions accept NULL for a listener without SASL. */
/* Whether a login is in progress. Frames are then limited to a small size, and each must be
 * answered before the next is read. */
bool kafka_sasl_is_open(const struct kafka_sasl *sasl);
int32_t kafka_sasl_frame_size_max(const struct kafka_sasl *sasl, int32_t otherwise);
/* Whether the next frame is a raw SASL token without a request header. */
bool kafka_sasl_is_raw(const struct kafka_sasl *sasl);
/* Whether the request is allowed in the current stage; if not, the caller closes the connection and
 * logs *out_why. All earlier requests must have been answered. */
bool kafka_sasl_admits(struct kafka_sasl *sasl, const struct wire_kafka_frame *frame,
                       const char **out_why);
/* Whether the user still exists with the password used at login. sasl must not be NULL. */
bool kafka_sasl_is_known(struct kafka_sasl *sasl);
