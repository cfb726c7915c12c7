// A NATS client of the simulation.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "sim/server/peer.h"

struct nats_received {
    struct slice subject;
    struct slice reply;
    struct slice headers;
    struct slice data;
    uint64_t sid;   /* 1 is the inbox, and 2 the filter */
    int status;     /* 0 if it has none */
    uint64_t token; /* of the request that it answers; otherwise 0 */
};

struct nats_peer {
    struct peer peer;
    const char *user;   /* also its password; may be NULL */
    const char *filter; /* a subscription beside its inbox; may be NULL */
    void (*receive)(struct nats_peer *client, const struct nats_received *message);
    uint64_t connection_count;
};

struct nats_outgoing {
    const char *subject;
    uint64_t token;      /* of the response; 0: no reply subject */
    const char *headers; /* lines with their ends; may be NULL */
    struct slice data;
};

/* Set peer.act and receive first. The name must outlive the client. */
void nats_peer_start(struct nats_peer *client, struct sim *sim, const char *name);
void nats_peer_send(struct nats_peer *client, struct nats_outgoing message);
/* Repeats a request to the JetStream API of a member (NULL: any of the hub) until it succeeds. */
void nats_insist(struct sim *sim, struct member *member, const char *verb, const char *body);

/* Whether a response has neither a status nor an error. */
bool nats_is_success(const struct nats_received *response);
/* Returns the source text of a member of a JSON object, or an empty slice. */
struct slice json_member(struct slice object, const char *key);
/* Returns the nth token of a subject or line, counted from its end. */
struct slice token_from_end(struct slice text, char separator, unsigned n);
/* Returns 0 unless the text is a number. */
uint64_t number_in(struct slice text);
