// Keeps the dead letters of continuous queries from users who may not read a masked source.
// SPDX-License-Identifier: Apache-2.0
//
// A dead letter is a whole record, whatever the query selects. If a source has a mask, READ on the
// letters therefore also needs READ on that source. If the sources are not known, as after the
// query was dropped, every masked topic of the account counts as one.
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

/* Takes the stored name of any topic. Any core. */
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
/* Whether the topic has a mask, or may have dead letters of a topic that has one. */
bool broker_mask_letters_is_protected(const struct core *core, struct slice topic);
/* Changes with the masks, and while there are masks, with the sources of dead letters. It is 0 only
 * if there are no masks. */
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
    struct uuid id;       /* zero while the topic is being created */
    struct slice sources; /* stored names, each followed by a zero byte */
    bool has_unknown_sources;
    bool is_outdated; /* the query may have been replaced meanwhile */
};
/* Replaces the dead-letter topics on all cores with copies of these. Before the first call, every
 * topic with the suffix is pending. Core 0 only. Errors: ERR_NO_MEMORY. */
NODISCARD enum err broker_mask_letters_announce(struct core *core,
                                                const struct broker_mask_letters_topic *topics,
                                                size_t count);
