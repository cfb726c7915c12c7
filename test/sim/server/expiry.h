// The clients' model of the stream of the workload "expiry". Times are the world's.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "sim/server/nats_client.h"

#define EXPIRY_STREAM   "LIMITED"
#define EXPIRY_SEQS_MAX 32768
#define EXPIRY_SIDE     4 /* a key is the subject lim.ROW.COLUMN */
#define EXPIRY_KEYS     (EXPIRY_SIDE * EXPIRY_SIDE)
#define EXPIRY_ALL_KEYS ((1u << EXPIRY_KEYS) - 1)
#define TTL_NEVER       (-1)
#define TTL_LONG_S      3600 /* longer than a history */

/* 0 means no limit. */
struct expiry_limits {
    unsigned count;
    unsigned size;
    unsigned count_per_key;
};

struct expiry_message {
    uint64_t sent_ns; /* of a marker: a time before it was stored */
    uint64_t seq;     /* 0: not known */
    unsigned key;
    unsigned payload_size;
    unsigned size; /* as max_bytes counts it */
    int ttl_s;
    bool is_rollup;
    bool is_marker;
};

/* A sequence of the stream. A time is 0 until its event. */
struct expiry_slot {
    const struct expiry_message *message; /* NULL: no client has seen it */
    uint64_t known_ns;
    uint64_t absent_ns;   /* a client has found that it is gone */
    uint64_t deleted_ns;  /* its deletion was confirmed */
    unsigned doomed_keys; /* a client has asked to delete it if it has one of these keys */
};

struct expiry_model {
    struct sim *sim;
    struct expiry_limits limits;
    struct expiry_limits earlier_limits;
    uint64_t lowered_ns; /* the earlier limits applied until then */
    unsigned age_ms;
    int marker_ttl_s;
    struct expiry_message messages[EXPIRY_SEQS_MAX]; /* by id, from 1 */
    uint32_t message_count;
    struct expiry_slot slots[EXPIRY_SEQS_MAX];
    uint64_t last_seq;
    uint64_t durable_ns; /* when the last acknowledged message was sent */
    uint64_t loss_ns;    /* of a single server, as far as the model has allowed for it */
    uint64_t quiet_ns;   /* since then, nothing delays an expiry; 0: something may */
};

/* Messages that were in the stream at the same time. */
struct expiry_statistics {
    unsigned count;
    unsigned size;
    unsigned counts[EXPIRY_KEYS];
};

struct expiry_filter {
    char subject[16];
    unsigned keys;
};

/* --- expiry_model.c --------------------------------------------------------------------------- */

struct expiry_filter expiry_filter_of(unsigned key);
struct expiry_filter expiry_filter_choose(struct sim *sim);
/* Returns the id of a message with these header lines, which may be empty. */
uint32_t expiry_message_add(struct expiry_model *model, struct expiry_message message,
                            const char *headers);
/* The result is valid until the next call. */
struct slice expiry_payload(const struct expiry_model *model, uint32_t id);
/* Returns whether the message at this sequence is known to have one of these keys. */
bool expiry_has_key(const struct expiry_model *model, uint64_t seq, unsigned keys);
/* Returns the time by which a known message must expire, or UINT64_MAX if not in this history. */
uint64_t expiry_due_ns(const struct expiry_model *model, uint64_t seq);
/* Whether a single server may have undone the expiry of a message, with an earlier clock. */
bool expiry_may_return(const struct expiry_model *model, uint64_t seq);

/* These record and check what a response shows. Its request was sent at asked_ns. */
void expiry_acked(struct expiry_model *model, uint64_t seq, uint32_t id);
void expiry_present(struct expiry_model *model, uint64_t seq, const struct nats_received *received,
                    uint64_t asked_ns);
void expiry_absent(struct expiry_model *model, uint64_t seq, uint64_t asked_ns);
void expiry_statistics_add(const struct expiry_model *model, struct expiry_statistics *statistics,
                           uint64_t seq);

/* Requires a cause for each absence. Call it last, when most of the later messages are known. */
void expiry_absences_check(struct expiry_model *model);

/* --- expiry_consumers.c ----------------------------------------------------------------------- */

void expiry_consumers_start(struct expiry_model *model);
/* Call when the stream no longer changes, and has these messages. Stops the consumers. */
void expiry_consumers_check(const struct expiry_statistics *stored);
