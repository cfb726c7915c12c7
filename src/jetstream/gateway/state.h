// The state of the gateway room, and the functions that its files share.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/registry/registry.h"
#include "jetstream/gateway/gateway.h"
#include "jetstream/gateway/gateway_frame.h"
#include "jetstream/meta/directory.h"
#include "lib/bus/peers.h"

/* A question to the meta leader of another region. The caller sets the first four members, and owns
 * the struct and the region's name until done. */
struct jetstream_gateway_ask {
    struct slice region;
    enum jetstream_gateway_kind kind;
    uint64_t deadline_ns;
    /* The answer is null if the region has given none. */
    void (*done)(struct jetstream_gateway_ask *ask, struct slice answer);
    struct jetstream_gateway *gateway;
    uint64_t id;
    struct core_timer timer;
};

/* A question that has arrived. Its slices are valid during the call that gets it. */
struct jetstream_gateway_question {
    struct slice region;
    uint64_t id;
    struct slice body;
};

struct jetstream_region {
    struct jetstream_gateway_region view;
    struct list node;
    struct jetstream_gateway *gateway;
    /* gateway_copy.c */
    struct jetstream_gateway_ask poll;
    bool is_polling; /* until the answer is committed */
    uint64_t poll_ns;
    uint64_t poll_timeout_ns;
    uint64_t asked_ns;  /* when the last poll was sent */
    uint64_t copied_ns; /* when the last poll with a complete and committed answer was sent */
    /* Since the poll was sent, the region has pushed these shards, or got a claim granted. */
    bool is_pushed[JETSTREAM_SHARD_COUNT];
    bool has_claimed;
    uint8_t text[];
};

struct jetstream_gateway {
    struct jetstream *js;
    const struct jetstream_gateway_mode *mode;
    struct broker_registry *registry;
    struct broker_registry_listener entries;
    struct jetstream_gateway_tables *tables;
    struct list regions;
    struct core_timer tick;
    bool is_incomplete; /* memory ran out for an entry, so all are read again */
    bool is_stopping;

    /* gateway_ask.c */
    struct bus_endpoint endpoint;
    struct map asks; /* by id */
    uint64_t ask_id;

    /* gateway_own.c */
    struct jetstream_directory_listener streams; /* in a cluster */
    struct broker_topic_listener topics;         /* on a single server */
    uint64_t acl_generation;
    uint64_t digests[JETSTREAM_SHARD_COUNT];
    bool is_current[JETSTREAM_SHARD_COUNT]; /* the digest is that of the present streams */

    struct list claims; /* gateway_claim.c */
};

/* One write to the keys of a region, in the present term. */
struct jetstream_gateway_write {
    struct slice region;
    enum jetstream_gateway_state state; /* UNKNOWN leaves the state as it is */
    const struct slice *shards; /* NULL, or one for each index: null if unchanged, empty if gone */
    jetstream_gateway_done_fn done; /* may be NULL */
    void *arg;
};

/* --- gateway.c --- */

/* Returns the meta leader's term, or 0 unless this node leads and knows all its streams. */
uint64_t jetstream_gateway_term(const struct jetstream_gateway *gateway);
/* Finds or adds a region. Returns NULL if out of memory. */
struct jetstream_region *jetstream_gateway_region(struct jetstream_gateway *gateway,
                                                  struct slice name);
/* Brings the view of all regions up to date. Returns false if out of memory. */
bool jetstream_gateway_survey(struct jetstream_gateway *gateway);
/* The index after the last shard stands for the state. Returns a null slice if out of memory. */
struct slice jetstream_gateway_key(const char *prefix, struct slice region, unsigned index,
                                   struct arena *arena);
/* done is not called after an error. */
enum err jetstream_gateway_write(struct jetstream_gateway *gateway,
                                 const struct jetstream_gateway_write *write);

/* --- gateway_conflict.c --- */

#define JETSTREAM_GATEWAY_CONFLICTS "conflict/" /* the prefix of its keys */

/* Adds the changes that keep the conflicts of the shards which the write replaces, at most one for
 * each. Returns false if out of memory. */
NODISCARD bool jetstream_gateway_conflict_keep(const struct jetstream_gateway *gateway,
                                               const struct jetstream_gateway_write *write,
                                               struct arena *arena,
                                               struct broker_registry_change *changes,
                                               size_t *count);

/* --- gateway_ask.c --- */

void jetstream_gateway_ask_open(struct jetstream_gateway *gateway);
void jetstream_gateway_ask_stop(struct jetstream_gateway *gateway);
void jetstream_gateway_ask_close(struct jetstream_gateway *gateway);
/* A body that has failed is not sent, and gets no answer. */
void jetstream_gateway_ask_send(struct jetstream_gateway *gateway,
                                struct jetstream_gateway_ask *ask, const struct text *body);
/* A null answer reports a failure. */
void jetstream_gateway_ask_answer(struct jetstream_gateway *gateway,
                                  const struct jetstream_gateway_question *question,
                                  struct slice answer);
/* Answers with one byte when the write is committed. Its done must be NULL. */
void jetstream_gateway_ask_answer_after(struct jetstream_gateway *gateway,
                                        const struct jetstream_gateway_question *question,
                                        struct jetstream_gateway_write write, uint8_t answer);

/* --- gateway_own.c --- */

void jetstream_gateway_own_close(struct jetstream_gateway *gateway);
/* Appends the shards whose digests differ from the given ones, as many as one turn and one answer
 * allow. Returns whether that was all. */
bool jetstream_gateway_own_add_changed(struct jetstream_gateway *gateway,
                                       const uint64_t digests[JETSTREAM_SHARD_COUNT],
                                       struct text *out);
void jetstream_gateway_own_add(struct jetstream_gateway *gateway, unsigned index, struct text *out);

/* --- gateway_copy.c and gateway_claim.c --- */

/* Polls the region if that is due. */
void jetstream_gateway_copy_poll(struct jetstream_region *region);
/* Polls the region now, unless it is silent or a poll is in flight. */
void jetstream_gateway_copy_poll_early(struct jetstream_region *region);
void jetstream_gateway_copy_serve_poll(struct jetstream_gateway *gateway,
                                       const struct jetstream_gateway_question *question);
void jetstream_gateway_copy_serve_push(struct jetstream_gateway *gateway,
                                       const struct jetstream_gateway_question *question);
void jetstream_gateway_claim_serve(struct jetstream_gateway *gateway,
                                   const struct jetstream_gateway_question *question);
