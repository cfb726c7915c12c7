// Members and assignment of a share group, as a pure state machine. KIP-932.
// SPDX-License-Identifier: Apache-2.0
//
// Every partition is assigned to at least one member that subscribes to its topic; if there are
// more members than partitions, several members share one. Members do not wait for each other to
// revoke partitions: each has its target with its next heartbeat.
//
// The group epoch grows with every change of members, subscriptions or topics. The target is
// computed during a heartbeat, at most once in interval_ms, which combines changes: members that
// join together get equal shares. New partitions are first initialised and assigned with the next
// target. They stay initialised until an administrator deletes their offsets or
// their topic is deleted.
//
// Time, topics and records go through consumer_env, as in consumer.h: no answer is sent
// before the records of its call are durable; is_broken means that the state is inconsistent.
#pragma once

#include "state/membership/calls.h"
#include "state/membership/consumer.h"

#define SHARE_EPOCH_LEAVE (-1)

/* The group's effective settings, for one call. */
struct group_share_terms {
    int32_t session_ms;
    int32_t heartbeat_ms;
    int32_t interval_ms; /* minimum between two targets */
    int32_t size_max;
};

/* A sorted set of topic ids. */
struct share_topics {
    struct uuid *ids;
    size_t count;
};

struct group_share_member {
    struct list node; /* in order of joining */
    /* each separately allocated; null if not given */
    struct slice id;
    struct slice rack_id;
    struct slice client_id;
    struct slice client_host;
    struct topic_list *topics;
    int32_t epoch;
    int32_t previous_epoch;
    struct group_parts assigned;
    struct group_parts target;
    bool has_target; /* present in the log, even if empty */
    int64_t session_deadline_ms;
    struct group_parts making; /* the new target while it is being computed */
    size_t wanted_count;       /* number of partitions in that target */
};

struct group_share {
    struct consumer_env *env;
    struct slice id; /* borrowed */
    int32_t epoch;
    int32_t assignment_epoch;
    uint64_t hash;        /* hash of the subscribed topics */
    uint64_t topics_seen; /* topics generation at the last hash; 0: never */
    uint64_t hash_of;     /* inputs of the last hash: see share_target.c */
    /* fingerprint of the subscriptions at the last initialisation of their partitions; 0:
     * unknown */
    uint64_t begun_of;
    struct map members;
    struct list order;
    struct topic_lists lists;
    struct group_parts parts; /* initialised partitions */
    bool is_pending;          /* some of parts are unassigned */
    bool is_beginning;        /* initialisation in flight, until membership_share_begun() */
    uint8_t *marks;           /* scratch for computing is_pending */
    int64_t target_ms;        /* time of the last target; CONSUMER_NEVER_MS: unknown */
    int64_t deadline_ms;      /* nothing expires earlier */
    bool is_broken;
    struct record_writer writer;
};

/* --- share.c --- */
/* Kafka's rule: a member id is at most as long as a UUID string. */
bool membership_share_is_member_id(struct slice id);
void membership_share_init(struct group_share *group, struct consumer_env *env, struct slice id,
                           void *owner);
void membership_share_deinit(struct group_share *group);
/* Applies a heartbeat. Errors: MEMBER_UNKNOWN, EPOCH_FENCED, GROUP_FULL, LIMIT, NO_MEMORY. */
enum err membership_share_beat(struct group_share *group, struct share_beat *beat,
                               const struct group_share_terms *terms);
/* Call at or after deadline_ms. */
void membership_share_expire(struct group_share *group);
struct group_share_member *membership_share_member_find(const struct group_share *group,
                                                        struct slice id);
/* Adds a member with epoch 0 and no partitions. NULL: out of memory. Writes no records. */
struct group_share_member *membership_share_member_new(struct group_share *group, struct slice id);
void membership_share_member_free(struct group_share *group, struct group_share_member *member);
/* Extends the member's session from now. */
void membership_share_touch(struct group_share *group, struct group_share_member *member,
                            int32_t session_ms);
bool membership_share_has(const struct group_share *group, const struct uuid *topic_id,
                          int32_t index);
/* Adds initialised partitions. */
enum err membership_share_begin(struct group_share *group, const struct group_part *parts,
                                size_t count);
/* Completes consumer_env.share_begin. The given partitions were initialised; the others will be
 * retried. */
enum err membership_share_begun(struct group_share *group, const struct group_part *parts,
                                size_t count);
/* Whether any partition of the topic is initialised. */
bool membership_share_has_topic(const struct group_share *group, const struct uuid *topic_id);
/* Removes the partitions of these topics. */
enum err membership_share_forget(struct group_share *group, const struct share_topics *topics);
/* Removes the partitions of deleted topics. */
enum err membership_share_tidy(struct group_share *group);
void membership_share_topics_sort(struct share_topics *topics);
bool membership_share_topics_have(const struct share_topics *topics, const struct uuid *topic_id);

/* --- share_target.c --- */
/* Hashes the existing topics to which members subscribe. */
enum err membership_share_target_hash(struct group_share *group, uint64_t *out);
/* Computes the target for the group's epoch from the initialised partitions. */
enum err membership_share_target_make(struct group_share *group);
/* Initialises all partitions to which members subscribe. */
enum err membership_share_target_begin(struct group_share *group);
/* Recomputes is_pending. */
void membership_share_target_check(struct group_share *group);
/* Milliseconds until a target may be computed. */
int32_t membership_share_target_wait_ms(const struct group_share *group, int32_t interval_ms);

/* --- share_record.c: records in Kafka's format --- */
/* Each writes through env->record; an error sets is_broken. */
void membership_share_record_member(struct group_share *group,
                                    const struct group_share_member *member);
void membership_share_record_epoch(struct group_share *group);
void membership_share_record_current(struct group_share *group,
                                     const struct group_share_member *member);
void membership_share_record_parts(struct group_share *group);
/* Writes tombstones for all the group's records. */
void membership_share_record_none(struct group_share *group);
/* Applies one loaded record; the order does not matter. Call membership_share_record_restored()
 * after the last. Errors: ERR_CORRUPT, ERR_TRUNCATED, ERR_UNSUPPORTED, ERR_NO_MEMORY. */
enum err membership_share_record_restore(struct group_share *group, enum consumer_fact fact,
                                         struct slice name, struct slice value);
/* Removes members without a member record; restarts sessions. */
void membership_share_record_restored(struct group_share *group, int32_t session_ms);
