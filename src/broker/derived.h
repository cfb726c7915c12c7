// Keeps the copies of a masked source from users who may not read that source.
// SPDX-License-Identifier: Apache-2.0
//
// A topic is derived if the server fills it from other topics: a view, the target of a sink, dead
// letters, or a stream with a mirror or sources. If a source has a mask, READ on a derived topic
// also needs READ on that source. The mask through which a query has read the source is sufficient,
// too. If the sources are not known, every masked topic of the account counts as one.
// The sources still count after the server has stopped filling the topic (derived_links.h).
#pragma once

#include "broker/authorizer.h"

struct broker_mask;

enum broker_derived_kind {
    BROKER_DERIVED_TOPIC,
    BROKER_DERIVED_TABLE, /* of Iceberg, whose name counts as a topic in ACLs */
    BROKER_DERIVED_MQTT,  /* the messages of MQTT sinks; they have the name of their source */
};

enum broker_derived_verdict {
    BROKER_DERIVED_ALLOWED, /* only the rights on the topic itself decide */
    BROKER_DERIVED_MASKED,  /* the caller lacks READ on a masked source */
    BROKER_DERIVED_UNKNOWN, /* the caller lacks READ on a masked topic, which may be a source */
    BROKER_DERIVED_PENDING, /* the same, until this node knows the masks and the sources */
};

/* Takes the stored name of any topic. A NULL caller stands for a user who has all masks, but no
 * READ. Any core. */
enum broker_derived_verdict broker_derived_judge(const struct core *core,
                                                 const struct broker_caller *caller,
                                                 struct slice topic);
/* Like broker_derived_judge(), but BROKER_DERIVED_ALLOWED if the caller has neither READ on the
 * topic nor a mask for it, and so is refused anyway. */
enum broker_derived_verdict broker_derived_blame(const struct core *core,
                                                 const struct broker_caller *caller,
                                                 struct slice topic);
/* Returns a sentence for the user, or NULL for BROKER_DERIVED_ALLOWED. */
const char *broker_derived_reason(enum broker_derived_verdict verdict);
/* Whether the caller may read the Iceberg table with this name. */
bool broker_derived_allows_table(const struct core *core, const struct broker_caller *caller,
                                 struct slice name);
/* Whether the topic has a mask, or may have clear data of a topic that has one. */
bool broker_derived_is_protected(const struct core *core, struct slice topic);
/* Changes with the masks, and while there are masks, with the sources of derived topics. It is 0
 * only if there are no masks. */
uint64_t broker_derived_generation(const struct core *core);
/* Whether the topic may have sources, masked or not. */
bool broker_derived_is_possible(const struct core *core, struct slice topic);

/* --- removing a mask --- */

struct broker_derived_removal {
    const struct broker_mask *mask;        /* is deleted or replaced */
    const struct broker_mask *replacement; /* may be NULL */
};
/* Returns ERR_INVALID if a user could afterwards read data that the mask now keeps from that user.
 * Other errors: ERR_BUSY while the queries are not known, ERR_NO_MEMORY. Each has a message. Any
 * core. */
enum err broker_derived_removal_check(struct core *core,
                                      const struct broker_derived_removal *removal,
                                      struct diag *diag);

/* --- for the room that runs the queries --- */

struct broker_derived_output {
    enum broker_derived_kind kind;
    struct slice name; /* counts even if the topic was deleted or created again, for its copies */
    /* For each source its stored name, a zero byte, and in 8 bytes, big-endian, the id of the mask
     * through which it was read, or 0. */
    struct slice sources;
    bool has_unknown_sources;
};
struct broker_derived_queries {
    const struct broker_derived_output *outputs; /* each differs in its kind or its name */
    size_t output_count;
    uint64_t digest;  /* the sum of broker_derived_digest_of_state() over the state topics */
    bool is_outdated; /* queries may have been created or replaced meanwhile */
};
/* Replaces the outputs of queries on all cores with copies of these. Before the first call, every
 * topic is pending. Core 0 only. Errors: ERR_NO_MEMORY. */
enum err broker_derived_announce(struct core *core, const struct broker_derived_queries *queries);
/* Returns 0 unless this is the name of a state topic in a cluster. */
uint64_t broker_derived_digest_of_state(struct slice name);

/* --- private to the broker --- */

/* Returns 0 unless the topic is a stream with a mirror or sources. */
uint64_t broker_derived_digest_of_origins(const struct broker_topic *topic);
typedef bool (*broker_derived_copy_fn)(void *arg, enum broker_derived_kind kind, struct slice name);
/* Calls fn with all that may be derived, at least once each, until it returns false, which is then
 * the result. */
bool broker_derived_each_copy(const struct core *core, broker_derived_copy_fn fn, void *arg);
/* Whether it has clear data of a masked source, or of sources that will not become known. */
bool broker_derived_has_clear(const struct core *core, enum broker_derived_kind kind,
                              struct slice name);
/* Like broker_derived_judge(), for any kind, and as if the removal had happened. That may be NULL.
 */
enum broker_derived_verdict
broker_derived_judge_after(const struct core *core, const struct broker_caller *caller,
                           enum broker_derived_kind kind, struct slice name,
                           const struct broker_derived_removal *removal);
/* Whether this node knows the present sources of all queries, and the former ones. */
bool broker_derived_is_current(const struct core *core);
