// The Kafka conversation on one connection: frames in, handlers, answers out in order.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "kafka/request.h"
#include "kafka/usage.h"
#include "lib/reactor/conn.h"
#include "lib/security/principal.h"
#include "state/quota/quota.h"

struct kafka_listener;

#define KAFKA_LENGTH_SIZE 4 /* before each frame */

/* Requests outstanding on one connection; above it input waits. */
#define KAFKA_CONN_REQUESTS_MAX 1024

extern const struct conn_ops kafka_conn_ops; /* listener arg: struct kafka_listener * */

/* Sends what is answered at the head of the line, then lets input go on. */
void kafka_conn_advance(struct kafka_conn *conn);
/* Closes the connection in a later turn. Its outstanding requests get no response. */
void kafka_conn_close(struct kafka_conn *conn);
/* Returns the arrival of the oldest request that is yet to get its response, or UINT64_MAX. */
uint64_t kafka_conn_oldest_ns(const struct kafka_conn *conn);
/* Moves the connection to this core between two requests, and keeps it there unless that is core 0.
 */
void kafka_conn_place(struct kafka_conn *conn, unsigned core_id);
/* The listener that it came through: kafka/state.h. */
const struct kafka_listener *kafka_conn_listener(const struct kafka_conn *conn);
struct conn *kafka_conn_conn(const struct kafka_conn *conn);
/* What the quotas of this connection's clients are counted by. */
struct quota_client *kafka_conn_quota(struct kafka_conn *conn);
/* Who is calling: security_principal_anonymous before a login, and where none is asked for. */
const struct security_principal *kafka_conn_principal(const struct kafka_conn *conn);
/* From now on. take_principal: one reference. */
void kafka_conn_set_principal(struct kafka_conn *conn,
                              const struct security_principal *take_principal);
/* NULL: no login is asked for. */
struct kafka_sasl;
struct kafka_sasl *kafka_conn_sasl(const struct kafka_conn *conn);
/* Since when the handler at work has been running; 0: none is, or nobody asks. */
uint64_t kafka_conn_began_ns(const struct kafka_conn *conn);
/* Runs a part of a request's handler, measured when somebody has a quota of time. */
void kafka_conn_run(struct kafka_request *request, void (*run)(struct kafka_request *request));

/* The followers to which its consumers were sent. */
struct kafka_redirects;
struct kafka_redirects *kafka_conn_redirects(struct kafka_conn *conn);

/* What it has carried. */
struct kafka_usage *kafka_conn_usage(struct kafka_conn *conn);

/* What ends its share sessions when it goes, made when first asked for; its client is a number that
 * no other connection has. NULL: out of memory. */
struct share_gone;
struct share_gone *kafka_conn_share(struct kafka_conn *conn);

/* Longer names of software are not kept. */
#define KAFKA_SOFTWARE_SIZE_MAX 64
/* What the client said that it is, in ApiVersions; empty when it did not. */
struct kafka_software {
    char name[KAFKA_SOFTWARE_SIZE_MAX + 1];
    char version[KAFKA_SOFTWARE_SIZE_MAX + 1];
};
struct kafka_software *kafka_conn_software(struct kafka_conn *conn);
