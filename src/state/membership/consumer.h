// A consumer group (KIP-848) as a pure state machine: the server computes the assignment.
// SPDX-License-Identifier: Apache-2.0
//
// Time, topics and records are passed in.
//
// The group epoch grows with every change of members, subscriptions or topics. The target
// assignment is computed for an epoch, at most once in interval_ms, which combines changes. Each
// member is reconciled with its target independently: it first revokes partitions (UNREVOKED), then
// gets the new epoch and all free partitions, and waits for the partitions that other members still
// own (UNRELEASED). A partition has at most one owner: the member to which it is assigned, or which
// has not finished revoking it (owners).
//
// Every change produces records (env->record) in the same call. The driver sends no answer before
// the records are durable. If they cannot be written, it rebuilds the group from its durable
// records (is_broken: the state is inconsistent and must not be used).
#pragma once

#include "lib/base/list.h"
#include "lib/base/map.h"
#include "state/membership/calls.h"
#include "state/membership/owners.h"
#include "state/membership/reconcile.h"
#include "state/membership/record.h"
#include "state/membership/topics.h"

#define CONSUMER_NEVER_MS INT64_MAX
/* Epochs of a heartbeat that leaves: permanently, or temporarily as a static member. */
#define CONSUMER_EPOCH_LEAVE        (-1)
#define CONSUMER_EPOCH_LEAVE_STATIC (-2)
/* Minimum interval between matches of a regular expression after topics or ACLs changed. */
#define CONSUMER_MATCH_MS 1000
/* With ACLs, all topics are matched again after this time, because the members may by then belong
 * to another user. */
#define CONSUMER_REFRESH_MS 600000
/* Limit on regular expressions of a group. */
#define CONSUMER_REGEXES_MAX 1000
/* After more topic changes than this since the last match, expressions are matched with all topics
 * again. */
#define CONSUMER_CHANGES_MAX 128
/* Limit on the steps for matching one expression against all topics: CONSUMER_REGEX_STEPS_MAX, plus
 * CONSUMER_REGEX_BYTE_STEPS_MAX for each byte of the topics' names. */
#define CONSUMER_REGEX_STEPS_MAX      10000000
#define CONSUMER_WORD_SIZE_MAX        256 /* limit on the name that topic_word() returns */
#define CONSUMER_REGEX_BYTE_STEPS_MAX 32

struct consumer_topic {
    struct uuid id;
    struct slice name; /* valid for this call */
    uint32_t partition_count;
};

struct consumer_env {
    int64_t now_ms;  /* monotonic; set before every call */
    int64_t wall_ms; /* set before every call */
    struct budget *budget;
    int32_t session_ms;   /* default; tune() sets the group's own */
    int32_t heartbeat_ms; /* default; tune() sets the group's own */
    int32_t interval_ms;  /* minimum between two target assignments; tune() sets the group's own */
    int32_t size_max;
    const char *assignor;  /* the default: "uniform" or "range" */
    const char *assignors; /* comma-separated allowed assignors */
    /* Sets session_ms, heartbeat_ms and interval_ms for a group. NULL: the same for all. */
    void (*tune)(struct consumer_env *env, struct slice group_id);
    uint64_t (*random)(struct consumer_env *env);
    /* Changes whenever a topic is created, grown or deleted. */
    uint64_t (*topics_generation)(struct consumer_env *env);
    /* Returns the name of the topic that changed in that generation, valid for this call, or null
     * if it is no longer known. */
    struct slice (*topic_change)(struct consumer_env *env, uint64_t generation);
    bool (*topic_named)(struct consumer_env *env, struct slice name, struct consumer_topic *out);
    bool (*topic_with_id)(struct consumer_env *env, const struct uuid *id,
                          struct consumer_topic *out);
    /* Finds the next topic in name order, or the first topic if name is null. */
    bool (*topic_after)(struct consumer_env *env, struct slice name, struct consumer_topic *out);
    /* Returns the name against which the group's expressions are matched, possibly stored in
     * memory, or null if the group cannot see the topic. If this callback is NULL, every topic is
     * matched by its own name. */
    struct slice (*topic_word)(struct slice group_id, struct slice topic,
                               uint8_t memory[CONSUMER_WORD_SIZE_MAX]);
    /* Changes whenever the ACLs change, and is 0 without an authorizer. Both callbacks are needed
     * only for heartbeats that have a caller. */
    uint64_t (*rights_generation)(struct consumer_env *env);
    bool (*may_describe)(struct consumer_env *env, const struct broker_caller *caller,
                         struct slice topic);
    /* Adds a record that must become durable together with all others of this call; value null: a
     * tombstone. Copies the bytes. */
    enum err (*record)(struct consumer_env *env, void *owner, enum consumer_fact fact,
                       struct slice name, struct slice value);
    /* Initialises the state of partitions that a share group will read; membership_share_begun()
     * reports completion. If the callback is NULL or returns ERR_UNSUPPORTED, the group initialises
     * them itself. */
    enum err (*share_begin)(struct consumer_env *env, void *owner, const struct group_part *parts,
                            size_t count);
};

struct consumer_member {
    struct list node; /* in order of joining */
    /* each separately allocated; null if not given */
    struct slice id;
    struct slice instance_id;
    struct slice rack_id;
    struct slice client_id;
    struct slice client_host;
    struct slice regex; /* null or empty: none */
    struct slice assignor;
    struct slice protocols; /* of a classic member, as in its record: array of (name, metadata) */
    struct topic_list *topics;
    int32_t rebalance_timeout_ms;
    bool is_classic;
    int32_t session_timeout_ms; /* of a classic member */
    int32_t epoch;
    int32_t previous_epoch;
    enum consumer_state state;
    struct group_parts assigned;
    struct group_parts revoking;
    struct group_parts target;
    bool has_target; /* present in the log, even if empty */
    int64_t session_deadline_ms;
    int64_t rebalance_deadline_ms; /* deadline for revoking partitions */
    int64_t join_deadline_ms;      /* a classic member's deadline for rejoining */
    int64_t sync_deadline_ms;      /* a classic member's deadline for fetching its assignment */
};

struct consumer_regex {
    struct list node;
    struct slice text; /* separately allocated */
    struct group_names topics;
    uint64_t version;    /* unique among all topic sets of the group, past ones included */
    uint64_t walk;       /* as in struct topic_list */
    uint64_t generation; /* topics generation at the last match */
    uint64_t rights;     /* rights generation at the last match */
    int64_t match_ms;    /* earliest time of the next match after a change */
    int64_t refresh_ms;  /* see CONSUMER_REFRESH_MS */
    bool is_matched;
    /* matching has become too expensive for the number of topics; `topics` holds the result of the
     * last successful match */
    bool is_refused;
};

struct group_consumer {
    struct consumer_env *env;
    struct slice id; /* borrowed */
    int32_t epoch;
    int32_t assignment_epoch;
    uint64_t hash;        /* hash of the subscribed topics */
    uint64_t hash_of;     /* inputs of the last hash: see consumer_target.c */
    uint64_t topics_seen; /* topics generation at the last hash; 0: never */
    int64_t target_ms;    /* time of the last target; CONSUMER_NEVER_MS: unknown */
    struct map members;
    struct map instances;
    struct list order;
    struct list regexes;
    struct map regex_by_text;
    uint64_t regex_version;
    struct topic_lists lists;
    struct owners owners; /* owner of each partition: struct consumer_member */
    int64_t deadline_ms;  /* nothing expires earlier */
    bool is_broken;
    struct record_writer writer;
};

/* --- consumer.c: calls of members --- */
void membership_consumer_init(struct group_consumer *group, struct consumer_env *env,
                              struct slice id, void *owner);
void membership_consumer_deinit(struct group_consumer *group);
/* Checks the fields against each other; ERR_INVALID or ERR_ASSIGNOR with a message. */
enum err membership_consumer_check(const struct consumer_env *env, struct group_beat *beat);
/* Applies a heartbeat. Errors: MEMBER_UNKNOWN, EPOCH_FENCED, FENCED (the instance id),
 * INSTANCE_HELD, GROUP_FULL, REGEX, NO_MEMORY. */
enum err membership_consumer_heartbeat(struct group_consumer *group, struct group_beat *beat);
/* Call at or after deadline_ms. */
void membership_consumer_expire(struct group_consumer *group);
/* Checks whether the member may commit offsets. Errors: MEMBER_UNKNOWN, EPOCH_STALE, and GENERATION
 * for a classic member. Sets *out_each if the epoch is older than the member's; the caller must
 * then check each partition (KIP-1251). */
enum err membership_consumer_commit_check(const struct group_consumer *group,
                                          struct slice member_id, int32_t epoch, bool *out_each);
/* Whether the member owns the partition and already did in that epoch. */
enum err membership_consumer_commit_check_part(const struct group_consumer *group,
                                               struct slice member_id, int32_t epoch,
                                               const struct group_part *part);
bool membership_consumer_is_subscribed(const struct group_consumer *group, struct slice topic);
/* Kafka's name of the state. */
const char *membership_consumer_state(const struct group_consumer *group);
/* Whether the group has members, and all use the classic protocol. */
bool membership_consumer_is_all_classic(const struct group_consumer *group);
/* Removes the member and its records; the group epoch grows. */
void membership_consumer_fence(struct group_consumer *group, struct consumer_member *member);
/* Like membership_consumer_fence() without a new epoch, to remove several members. */
void membership_consumer_drop(struct group_consumer *group, struct consumer_member *member);
void membership_consumer_bump(struct group_consumer *group);
/* Updates the group epoch, the target and the member's assignment. Call after a change of the
 * member, of its subscription (is_bumped) or of the topics. owned is NULL if the member has not
 * reported its partitions. */
enum err membership_consumer_advance(struct group_consumer *group, struct consumer_member *member,
                                     bool is_bumped, const struct group_parts *owned);
/* Extends the member's session from now. */
void membership_consumer_touch(struct group_consumer *group, struct consumer_member *member);
void membership_consumer_due(struct group_consumer *group, int64_t deadline_ms);
/* Fills the answer; group_result_release() frees its parts. */
enum err membership_consumer_answer(struct group_consumer *group,
                                    const struct consumer_member *member, struct group_beat *beat);

/* --- consumer_member.c: members and partition owners --- */
struct consumer_member *membership_consumer_member_find(const struct group_consumer *group,
                                                        struct slice id);
/* Adds a member with epoch 0 and no partitions. NULL: out of memory. */
struct consumer_member *membership_consumer_member_new(struct group_consumer *group,
                                                       struct slice id, struct slice instance_id);
/* Frees the member without writing records. */
void membership_consumer_member_free(struct group_consumer *group, struct consumer_member *member);
/* Gives the member a new id and epoch 0. */
enum err membership_consumer_member_rename(struct group_consumer *group,
                                           struct consumer_member *member, struct slice id);
/* Sets the member's assigned and revoking partitions; NULL leaves a set unchanged. Asserts that no
 * other member owns them. */
enum err membership_consumer_member_hold(struct group_consumer *group,
                                         struct consumer_member *member,
                                         const struct group_parts *assigned,
                                         const struct group_parts *revoking);
/* The partition's owner, or NULL. */
struct consumer_member *membership_consumer_member_owner(const struct group_consumer *group,
                                                         const struct group_part *part);
/* The owner's epoch when it got the partition; 0: no owner. */
int32_t membership_consumer_member_since(const struct group_consumer *group,
                                         const struct group_part *part);
void membership_consumer_member_since_set(struct group_consumer *group,
                                          const struct group_part *part, int32_t epoch);

/* --- consumer_target.c: the target assignment --- */
/* Matches the expression of the member that sent beat, if it is new or if topics or ACLs have
 * changed, and writes a changed result. As in Kafka, all members with this expression get the
 * topics that this one may describe. ERR_REGEX with a message. */
enum err membership_consumer_target_regex(struct group_consumer *group, struct slice text,
                                          struct group_beat *beat);
/* Finds the expression or adds it without topics. NULL: out of memory. */
struct consumer_regex *membership_consumer_target_regex_new(struct group_consumer *group,
                                                            struct slice text);
/* Frees all expressions; writes no records. */
void membership_consumer_target_forget(struct group_consumer *group);
/* The name of the assignor for the next target. */
const char *membership_consumer_target_assignor(const struct group_consumer *group);
/* Frees expressions used by no member. */
void membership_consumer_target_tidy(struct group_consumer *group);
/* Hashes the topics to which members subscribe. */
enum err membership_consumer_target_hash(struct group_consumer *group, uint64_t *out);
/* Computes the target for the group's epoch. */
enum err membership_consumer_target_make(struct group_consumer *group);
/* Returns the milliseconds until the target for the group's epoch may be computed, or 0 if that
 * target exists or may be computed now. */
int32_t membership_consumer_target_wait_ms(const struct group_consumer *group);
/* The epoch for members to reach with their next heartbeat. */
int32_t membership_consumer_target_epoch(const struct group_consumer *group);

/* --- consumer_reconcile.c: moves one member towards its target --- */
/* Moves the member one step towards its target. Sets *out_changed if its partitions, epoch or state
 * changed. */
enum err membership_consumer_reconcile(struct group_consumer *group, struct consumer_member *member,
                                       const struct group_parts *owned, bool *out_changed);
/* Whether other members still own partitions of the member's target. */
bool membership_consumer_reconcile_is_waiting(const struct group_consumer *group,
                                              const struct consumer_member *member);

/* --- consumer_record.c: records in Kafka's format --- */
/* Each writes through env->record; an error sets is_broken. */
void membership_consumer_record_epoch(struct group_consumer *group);
void membership_consumer_record_member(struct group_consumer *group,
                                       const struct consumer_member *member);
void membership_consumer_record_current(struct group_consumer *group,
                                        const struct consumer_member *member);
void membership_consumer_record_regex(struct group_consumer *group,
                                      const struct consumer_regex *regex);
/* Writes tombstones for all the group's records. */
void membership_consumer_record_none(struct group_consumer *group);
/* Applies one loaded record; the order does not matter. Call membership_consumer_record_restored()
 * after the last. Errors: ERR_CORRUPT, ERR_TRUNCATED, ERR_NO_MEMORY. */
enum err membership_consumer_record_restore(struct group_consumer *group, enum consumer_fact fact,
                                            struct slice name, struct slice value);
/* Removes members without a member record; restarts sessions. */
void membership_consumer_record_restored(struct group_consumer *group);
/* These two functions write and read a record's key. name is the member id or the expression, and
 * is empty for other records. Reading returns ERR_UNSUPPORTED for other kinds of keys. */
enum err membership_consumer_record_key(struct codec_output *out, enum consumer_fact fact,
                                        struct slice group_id, struct slice name);
enum err membership_consumer_record_key_read(struct slice bytes, enum consumer_fact *out_fact,
                                             struct slice *out_group, struct slice *out_name);

/* --- consumer_classic.c: members that use the classic protocol --- */
/* These functions have the same results as their membership_classic_* counterparts, but do not set
 * call->err. */
enum err membership_consumer_classic_join(struct group_consumer *group, struct group_join *join);
enum err membership_consumer_classic_sync(struct group_consumer *group, struct group_sync *sync);
enum err membership_consumer_classic_heartbeat(struct group_consumer *group,
                                               const struct group_heartbeat *heartbeat);
void membership_consumer_classic_leave(struct group_consumer *group, struct group_leaver *leavers,
                                       size_t count);

/* --- consumer_convert.c: conversion between classic and consumer groups --- */
struct group;
/* Returns why a classic group cannot become a consumer group, in Kafka's words, or NULL. All
 * members must be consumers with readable subscriptions, and assignments without user data. */
const char *membership_consumer_convert_obstacle(struct consumer_env *env,
                                                 const struct group *classic);
/* Copies the members of the classic group into this empty group and writes all records. */
enum err membership_consumer_convert_take(struct group_consumer *group,
                                          const struct group *classic);
/* Copies all members, which must use the classic protocol, into the empty classic group.
 * ERR_CORRUPT, ERR_NO_MEMORY. */
enum err membership_consumer_convert_give(const struct group_consumer *group,
                                          struct group *classic);

/* --- subscription.c: subscriptions and assignments of classic consumers --- */
struct group_subscription {
    int16_t version;
    /* the names point into the bytes that were read; membership_subscription_free() frees the
     * array */
    struct slice *topics;
    size_t topic_count;
    /* only partitions of existing topics; the budget is charged for owned_room parts */
    struct group_parts owned;
    size_t owned_room;
    struct slice rack; /* null: none */
};
/* Decodes a classic consumer's subscription. Errors: ERR_CORRUPT, ERR_NO_MEMORY. */
enum err membership_subscription_read(struct consumer_env *env, struct slice bytes,
                                      struct group_subscription *out);
void membership_subscription_free(struct consumer_env *env, struct group_subscription *words);
/* Reads a leader's assignment: partitions of existing topics, charged to the budget. */
enum err membership_subscription_assignment_read(struct consumer_env *env, struct slice bytes,
                                                 struct group_parts *out, size_t *out_room);
/* Whether an assignment has user data, which the server's assignors would lose. */
bool membership_subscription_assignment_has_data(struct slice bytes);
/* Appends an assignment in the given version. */
enum err membership_subscription_assignment_write(struct consumer_env *env, int16_t version,
                                                  const struct group_parts *parts,
                                                  struct codec_output *out);
/* Encodes a list of protocols as in a record. */
enum err membership_subscription_protocols_write(const struct group_protocol *protocols,
                                                 size_t count, struct codec_output *out);
/* Reads the next protocol from *rest, which begins after the count. Returns false at the end. */
bool membership_subscription_protocol_next(struct slice *rest, struct group_protocol *out);
/* Reads the count and advances *rest. */
size_t membership_subscription_protocol_count(struct slice *rest);
