// Masks as read rights: decides whether a user reads a topic through a mask, and through which.
// SPDX-License-Identifier: Apache-2.0
//
// A masked user has no READ ACL, so broker_authorizer_allows() refuses that user. A path that
// serves masked users calls broker_mask_find() as well, and passes the result in broker_read.mask.
#pragma once

#include "broker/authorizer.h"
#include "broker/table.h"

/* On a cluster member, a mask is the cluster-wide broker setting with this prefix and its name. */
#define BROKER_MASK_SETTING "leat.mask."
/* Returns the name of the mask that a setting holds, or null for any other setting. */
struct slice broker_mask_setting_name(struct slice setting);

/* The start of an entry of BROKER_TABLE_MASK. The room that defines the rules owns the rest. */
struct broker_mask {
    struct table_entry entry;
    uint64_t id;          /* not 0; changes with the topics and the rules, but not with the users */
    struct slice account; /* broker_account.ids, or null for $G */
    struct slice name;
    struct slice topic; /* the name within the account, or the start of such names */
    bool is_prefix;
    bool has_key_rule;
    bool is_usable; /* if false, its users cannot read */
    const struct slice *users;
    size_t user_count;
};

/* Returns the id of the mask through which the caller reads the topic with this stored name.
 * Returns 0 if the caller has READ on the topic, or may not read it at all. Any core. */
uint64_t broker_mask_find(const struct core *core, const struct broker_caller *caller,
                          struct slice topic);
/* Whether the caller may read the topic in clear or through a mask. Sets *out_mask as
 * broker_mask_find() would. */
bool broker_mask_may_read(const struct core *core, const struct broker_caller *caller,
                          struct slice topic, uint64_t *out_mask);

enum broker_mask_verdict {
    BROKER_MASK_APPLIES,
    BROKER_MASK_NONE,     /* no mask names both the user and the topic */
    BROKER_MASK_CLEAR,    /* the user has READ */
    BROKER_MASK_DENIED,   /* an ACL denies READ */
    BROKER_MASK_HIDDEN,   /* the user lacks DESCRIBE */
    BROKER_MASK_SUBJECTS, /* the user's subject permissions do not cover the topic */
    BROKER_MASK_SEVERAL,
    BROKER_MASK_UNUSABLE,
    BROKER_MASK_KEYS,    /* the mask has a key rule, but the topic's keys are subjects */
    BROKER_MASK_DERIVED, /* the mask only has a prefix of a derived topic; see derived.h */
};
/* The decision of broker_mask_find() with its reason. Sets *out_mask unless the verdict is
 * BROKER_MASK_NONE; the mask is valid for this turn. */
enum broker_mask_verdict broker_mask_judge(const struct core *core,
                                           const struct broker_caller *caller, struct slice topic,
                                           const struct broker_mask **out_mask);

/* Whether the user is a user of any mask. */
bool broker_mask_has_user(const struct core *core, const struct security_principal *principal);
/* Iterates over the masks of the users with this name, in all accounts. Start with *position NULL;
 * returns NULL at the end. */
const struct broker_mask *broker_mask_next(const struct core *core, struct slice user,
                                           const void **position);
/* Whether the mask covers the topic with this stored name. */
bool broker_mask_covers(const struct broker_mask *mask, struct slice topic);
/* Returns a mask that covers the topic, whoever its users are, or NULL. With with_key_rule, only
 * masks with a key rule count. Scans all masks. */
const struct broker_mask *broker_mask_any(const struct core *core, struct slice topic,
                                          bool with_key_rule);
/* Returns the mask with this id, valid for this turn, or NULL. */
const struct broker_mask *broker_mask_get(const struct core *core, uint64_t id);

/* Whether the caller may receive a message that was read from this local topic through the mask,
 * which is 0 for a clear message. Returns ERR_OK, ERR_ACCESS, or ERR_NOT_FOUND if the topic belongs
 * to another account, whose exports decide. */
enum err broker_mask_may_receive(const struct core *core, const struct broker_caller *caller,
                                 const struct uuid *topic_id, uint64_t mask);

/* --- For the room that defines and applies the rules --- */

/* For the table's broker_table_kind. */
enum err broker_mask_compile(struct core *core, const struct map *entries, const void *base,
                             void **out);
void broker_mask_release(void *compiled);
/* Returns broker_options.mask_key. */
struct slice broker_mask_hash_key(const struct core *core);

struct broker_user_rights_unmask;
struct broker_masker {
    /* Runs on core 0 for a read that has a mask and has found records, all in memory. Replaces or
     * releases the records, and completes the read with broker_call_finish(). */
    void (*apply)(struct broker_masker *masker, struct broker_read *read);
    /* Runs on core 0, and completes the call with broker_call_finish(). */
    void (*unmask)(struct broker_masker *masker, struct broker_user_rights_unmask *unmask);
};
/* Call before the reactor runs. Without a masker, masked reads fail with ERR_ACCESS. */
void broker_mask_serve(struct broker *broker, struct broker_masker *masker);
/* Returns NULL if the broker has none. */
struct broker_masker *broker_mask_masker(const struct core *core);

/* --- Private to the broker --- */

/* Whether this member has no authorizer, and does not know that the topic's account has no masks.
 * A client's read then fails with ERR_MOVED. Any core. */
bool broker_mask_withholds(struct core *core, const struct uuid *topic_id);
/* Completes a read like broker_call_finish(), after its mask has been applied. */
void broker_mask_finish(struct core *core, struct broker_read *read, const struct uuid *topic_id,
                        int32_t partition, enum err err);
