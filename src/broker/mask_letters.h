// Keeps what queries derive from a masked source from users who may not read that source.
// SPDX-License-Identifier: Apache-2.0
//
// The derived topics are those of views, the targets of sinks, and dead letters. If a source has a
// mask, READ on such a topic also needs READ on that source, or the mask through which the query
// has read it. If the sources are not known, as for the dead letters of a dropped query, every
// masked topic of the account counts as one.
#pragma once

#include "broker/authorizer.h"

#define BROKER_MASK_LETTERS_SUFFIX ".dead"

enum broker_mask_letters_verdict {
    BROKER_MASK_LETTERS_ALLOWED, /* only the rights on the topic itself decide */
    BROKER_MASK_LETTERS_MASKED,  /* the caller lacks READ on a masked source */
    BROKER_MASK_LETTERS_UNKNOWN, /* the caller lacks READ on a masked topic, which may be a source
                                  */
    BROKER_MASK_LETTERS_PENDING, /* the same, until this node has read the queries' definitions */
};

/* Takes the stored name of any topic. A NULL caller stands for a user who has all masks, but no
 * READ. Any core. */
enum broker_mask_letters_verdict broker_mask_letters_judge(const struct core *core,
                                                           const struct broker_caller *caller,
                                                           struct slice topic);
/* Like broker_mask_letters_judge(), but BROKER_MASK_LETTERS_ALLOWED if the caller has neither READ
 * on the topic nor a mask for it, and so is refused anyway. */
enum broker_mask_letters_verdict broker_mask_letters_blame(const struct core *core,
                                                           const struct broker_caller *caller,
                                                           struct slice topic);
/* Returns a sentence for the user, or NULL for BROKER_MASK_LETTERS_ALLOWED. */
const char *broker_mask_letters_reason(enum broker_mask_letters_verdict verdict);
/* Whether the topic has a mask, or may have clear data of a topic that has one. */
bool broker_mask_letters_is_protected(const struct core *core, struct slice topic);
/* Changes with the masks, and while there are masks, with the sources of derived topics. It is 0
 * only if there are no masks. */
uint64_t broker_mask_letters_generation(const struct core *core);

struct broker_settings_alter;
struct broker_topic;
/* Once their query is dropped, only these settings distinguish dead letters from other topics. */
#define BROKER_MASK_LETTERS_SETTINGS                                                               \
    "max.message.bytes=2147483647 and message.timestamp.after.max.ms=9223372036854775807"
/* Returns ERR_INVALID and a message in the call if the change would take these settings from dead
 * letters that a mask protects. Any core. */
NODISCARD enum err broker_mask_letters_check_change(const struct core *core,
                                                    const struct broker_topic *topic,
                                                    struct broker_settings_alter *alter);
/* Whether a mask protects the dead letters now, but would not without their query. */
bool broker_mask_letters_needs_query(const struct core *core, const struct broker_topic *topic);

struct broker_mask_letters_topic {
    struct slice name;
    struct uuid id; /* zero if any topic with the name is meant */
    /* For each source its stored name, a zero byte, and in 8 bytes, big-endian, the id of the mask
     * through which it was read, or 0. */
    struct slice sources;
    bool has_unknown_sources;
};
/* Replaces the derived topics on all cores with copies of these, whose names differ. is_outdated
 * means that queries may have been created or replaced meanwhile. Before the first call, every
 * topic that may be derived is pending. Core 0 only. Errors: ERR_NO_MEMORY. */
NODISCARD enum err broker_mask_letters_announce(struct core *core,
                                                const struct broker_mask_letters_topic *topics,
                                                size_t count, bool is_outdated);
