// A Kafka Streams group (KIP-1071) as a pure state machine: the server assigns the tasks.
// SPDX-License-Identifier: Apache-2.0
//
// This is the state machine of consumer.h with tasks instead of partitions: epochs, targets and
// reconciliation are the same. The group also has a topology, which its first member supplies and
// which never changes. The server derives the tasks and the internal topics from it.
//
// A task is a group_part: its topic encodes the role and the subtopology's index, and its index is
// the partition (membership_streams_task). A task is active on at most one member, and a process
// runs it at most once, in any role.
//
// Time, topics and records go through consumer_env, as in consumer.h: no response is sent before
// the records of its call are durable; is_broken means that the state is inconsistent.
#pragma once

#include "state/membership/streams_topology.h"

#define STREAMS_EPOCH_LEAVE        (-1)
#define STREAMS_EPOCH_LEAVE_STATIC (-2)

/* The group's effective settings. */
struct group_streams_config {
    int32_t session_ms;
    int32_t heartbeat_ms;
    int32_t interval_ms;      /* minimum between two targets */
    int32_t initial_delay_ms; /* before the first target of a group that was empty */
    int32_t standby_count;    /* standby replicas of each stateful task */
    int32_t size_max;
    /* passed on to the members */
    int32_t offset_interval_ms; /* between two reports of task offsets */
    int64_t recovery_lag;       /* up to which a task counts as restored */
};

/* An instance of the application; each of its threads is a member. */
struct streams_process {
    struct slice id; /* separately allocated */
    uint32_t number; /* unique among all processes of the group, past ones included */
    size_t member_count;
};

struct group_streams_member {
    struct list node; /* in order of joining */
    /* each separately allocated; null if not given */
    struct slice id;
    struct slice instance_id;
    struct slice rack_id;
    struct slice client_id;
    struct slice client_host;
    struct slice endpoint_host;
    struct slice tags;                          /* as in its record: array of (key, value) */
    struct slice offsets[STREAMS_OFFSET_KINDS]; /* encoded as last reported; in no record */
    uint16_t endpoint_port;
    struct streams_process *process;
    int32_t topology_epoch;
    int32_t rebalance_timeout_ms;
    int32_t epoch; /* STREAMS_EPOCH_LEAVE_STATIC while its place is kept */
    int32_t previous_epoch;
    enum consumer_state state;
    struct group_parts assigned;
    struct group_parts revoking;
    struct group_parts target;
    bool has_target; /* present in the log, even if empty */
    bool is_behind;  /* it has reported other tasks than assigned, and has not got them since */
    int64_t session_deadline_ms;
    int64_t rebalance_deadline_ms; /* for revoking tasks */
};

struct group_streams {
    struct consumer_env *env;
    struct slice id; /* borrowed */
    int32_t epoch;
    int32_t assignment_epoch;
    int32_t validated_epoch; /* topology epoch, once all its topics exist; else -1 */
    int32_t standby_count;   /* value used for the last target */
    /* The topology epochs whose description a Kafka broker has stored, and has failed to store; -1:
     * none. They are only kept for the next such broker. */
    int32_t description_epochs[2];
    uint64_t hash;        /* hash of the topology's topics */
    uint64_t topics_seen; /* topics generation of the plan; 0: none */
    struct slice record;  /* encoded topology, separately allocated; or null */
    struct arena arena;   /* holds the decoded topology */
    size_t arena_charged;
    struct streams_topology topology;
    struct streams_plan plan;
    struct map members;
    struct map instances; /* static members by instance id */
    struct map processes;
    uint32_t process_last; /* last process number issued */
    struct list order;
    struct owners active;               /* owners of active tasks: struct group_streams_member */
    struct owners held;                 /* owners of tasks in any role, per process */
    struct slice shutdown_by;           /* member that requested a shutdown, or null */
    int32_t endpoint_epoch;             /* grows when an endpoint or its tasks change */
    struct group_streams_config config; /* settings at the last heartbeat */
    int64_t target_ms;                  /* time of the last target; CONSUMER_NEVER_MS: unknown */
    int64_t delay_ms;                   /* end of the initial delay; CONSUMER_NEVER_MS: none */
    int64_t deadline_ms;                /* nothing is due earlier */
    bool is_broken;
    struct record_writer writer;
};

/* --- streams_check.c --- */
/* Sorts the tags and the task offsets, and checks the fields against each other; ERR_INVALID or
 * ERR_TOPOLOGY with a message. */
enum err membership_streams_check(struct streams_heartbeat *beat);

/* --- streams.c --- */
void membership_streams_init(struct group_streams *group, struct consumer_env *env, struct slice id,
                             void *owner);
void membership_streams_deinit(struct group_streams *group);
/* Applies a heartbeat. Errors: INVALID, TOPOLOGY, MEMBER_UNKNOWN, EPOCH_FENCED, FENCED,
 * INSTANCE_HELD and GROUP_FULL, each with a message; NO_MEMORY. */
enum err membership_streams_heartbeat(struct group_streams *group, struct streams_heartbeat *beat,
                                      const struct group_streams_config *config);
/* Call at or after deadline_ms. */
void membership_streams_expire(struct group_streams *group);
/* Kafka's name of the state. */
const char *membership_streams_state(const struct group_streams *group);
/* Recomputes the plan if topics have changed. On ERR_TOPOLOGY (diag) or ERR_NO_MEMORY the old plan
 * is kept. */
enum err membership_streams_refresh(struct group_streams *group, struct diag *diag);

/* --- streams_member.c: members and task ownership --- */
struct group_part membership_streams_task(enum streams_role role, size_t subtopology,
                                          int32_t partition);
enum streams_role membership_streams_task_role(const struct group_part *task);
size_t membership_streams_task_subtopology(const struct group_part *task);
struct group_streams_member *membership_streams_member_find(const struct group_streams *group,
                                                            struct slice id);
/* Adds a member with epoch 0 and no tasks. NULL: out of memory. Writes no records. */
struct group_streams_member *membership_streams_member_new(struct group_streams *group,
                                                           struct slice id,
                                                           struct slice instance_id);
/* Gives a static member the id of its successor, and the epoch 0. Writes no records. */
enum err membership_streams_member_rename(struct group_streams *group,
                                          struct group_streams_member *member, struct slice id);
void membership_streams_member_free(struct group_streams *group,
                                    struct group_streams_member *member);
/* Sets the member's process. A member that moves to another process loses all its tasks. */
enum err membership_streams_member_process(struct group_streams *group,
                                           struct group_streams_member *member,
                                           struct slice process_id);
/* Sets the member's tasks, which no other member may own. */
enum err membership_streams_member_hold(struct group_streams *group,
                                        struct group_streams_member *member,
                                        const struct group_parts *assigned,
                                        const struct group_parts *revoking);
/* Whether the member could get the task now. */
bool membership_streams_member_can_own(const struct group_streams *group,
                                       const struct group_streams_member *member,
                                       const struct group_part *task);
/* Moves the member towards its target. owned is NULL if the member has not reported its tasks. */
enum err membership_streams_member_reconcile(struct group_streams *group,
                                             struct group_streams_member *member,
                                             const struct group_parts *owned);
/* Extends the member's session from now. */
void membership_streams_member_touch(struct group_streams *group,
                                     struct group_streams_member *member);

/* --- streams_view.c: read-only views of the group --- */
/* Lists the tasks of one role by subtopology. Returns false if out of memory. */
NODISCARD bool membership_streams_view_tasks(const struct group_streams *group,
                                             const struct group_parts *tasks,
                                             enum streams_role role, struct arena *arena,
                                             struct streams_parts_list *out);
/* Lists the partitions assigned to the members at each endpoint. */
NODISCARD bool membership_streams_view_endpoints(const struct group_streams *group,
                                                 struct streams_heartbeat *beat);
/* Writes Kafka's message about the required tags that the member lacks. Returns false for none. */
bool membership_streams_view_missing_tags(const struct group_streams_member *member,
                                          struct slice required, struct diag *out);
/* Describes the group, its members and its topology. May return ERR_NO_MEMORY. */
enum err membership_streams_view_all(const struct group_streams *group, struct group_describe *out);
/* Checks whether the member may commit offsets. Errors: MEMBER_UNKNOWN, EPOCH_STALE. Sets *out_each
 * if the epoch is older than the member's; the caller must then check each partition. */
enum err membership_streams_view_commit(const struct group_streams *group, struct slice member_id,
                                        int32_t epoch, bool *out_each);
/* Whether the member has owned the partition's task since that epoch. */
enum err membership_streams_view_commit_part(const struct group_streams *group,
                                             struct slice member_id, int32_t epoch,
                                             const struct streams_parts *part);
/* Whether the group has members and reads the topic. */
bool membership_streams_view_reads(const struct group_streams *group, struct slice topic);

/* --- streams_target.c --- */
/* Computes the target for the group's epoch. It is empty while topics are missing or have wrong
 * partition counts. */
enum err membership_streams_target_compute(struct group_streams *group);

/* --- streams_record.c: records in Kafka's format --- */
/* Each writes through env->record; an error sets is_broken. */
void membership_streams_record_member(struct group_streams *group,
                                      const struct group_streams_member *member);
void membership_streams_record_topology(struct group_streams *group);
void membership_streams_record_epoch(struct group_streams *group);
void membership_streams_record_target(struct group_streams *group,
                                      const struct group_streams_member *member);
void membership_streams_record_current(struct group_streams *group,
                                       const struct group_streams_member *member);
/* Writes tombstones for all the group's records, in the order that Kafka brokers require. */
void membership_streams_record_none(struct group_streams *group);
/* Applies one loaded record. Pass the topology first, then the members, then the other records, and
 * call membership_streams_record_restored() after the last. Records of unknown members are ignored.
 * Errors: ERR_CORRUPT, ERR_TRUNCATED, ERR_UNSUPPORTED, ERR_NO_MEMORY. */
enum err membership_streams_record_restore(struct group_streams *group, enum consumer_fact fact,
                                           struct slice name, struct slice value);
/* Restarts sessions. */
void membership_streams_record_restored(struct group_streams *group,
                                        const struct group_streams_config *config);
/* Decodes the record and installs it as the group's topology. */
enum err membership_streams_record_take_topology(struct group_streams *group, struct slice record);
/* Reads the next key and value from an encoded list, such as a member's tags; *count is the number
 * of pairs left. Returns false at the end, or for corrupt data, which leaves *count above 0. */
NODISCARD bool membership_streams_record_tag_next(struct slice *rest, size_t *count,
                                                  struct streams_pair *out);
/* Reads the number of pairs and advances *rest. Returns 1 for corrupt data, so that
 * membership_streams_record_tag_next() fails. */
size_t membership_streams_record_tag_count(struct slice *rest);
