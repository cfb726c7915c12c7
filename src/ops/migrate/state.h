// State shared by the files of this room.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/tracker.h"
#include "cluster/replication/joining.h"
#include "ops/migrate/copy.h"
#include "ops/migrate/migrate.h"

struct migrate_topic;

/* The MQTT state that the node had stored before it shared the sessions of a cluster. */
struct migrate_mqtt {
    enum { MIGRATE_MQTT_UNKNOWN, MIGRATE_MQTT_COUNTING, MIGRATE_MQTT_COUNTED } stage;
    enum err err; /* of the last attempt */
    uint64_t retained;
    uint64_t queued;
    uint64_t subscriptions;
    struct mqtt_shard *shard; /* while it is counted */
    struct broker_tracker tracker;
};

struct migrate {
    struct migrate_options options;
    struct core *core;
    struct cluster_homes *homes;
    struct migrate_replicas *replicas; /* as of the last request; NULL before the first */
    struct cluster_joining *joining;
    struct migrate_topic *topic; /* the topic being moved, or NULL */
    struct list reports;         /* ops/migrate/report.c: reports in progress */
    struct list commits;         /* ops/migrate/commit.c: one for each joining stream */
    struct migrate_mqtt mqtt;
    struct broker_topic_delete retire;
    struct cluster_joining_topic *retiring; /* the local topic being deleted, or NULL */
    struct core_task task;                  /* finds the next topic to delete */
    _Atomic bool is_stopping;
    struct admin_pages pages;
    struct admin_page page[4];
};

/* Returns NULL if the metadata is not loaded yet. */
const struct cluster_image *migrate_image(const struct migrate *migrate);
/* Whether the cluster topic of this name is absent, or is empty and in sync only on this node. */
bool migrate_may_fill(const struct migrate *migrate, const struct broker_topic *from);
/* Returns the reason why a topic must stay local, or NULL if it can join. */
const char *migrate_obstacle(const struct migrate *migrate, const struct broker_topic *topic);

/* --- survey.c --- */

/* The state of a replica whose topic has the name of a local topic. */
struct migrate_replica {
    struct store_log_key key;
    struct cluster_home *home; /* NULL if the replica has no log or no leader yet */
    int32_t leader;
    bool is_busy; /* it is served, or has I/O in flight */
    bool has_records;
};
/* Renews join->replicas from all cores, and then calls the handler of the request. */
void migrate_survey_start(struct migrate *migrate, struct slice query, struct admin_call *call,
                          admin_fn then);
/* Returns NULL if the last survey did not look for the replica. */
const struct migrate_replica *migrate_survey_find(const struct migrate *migrate,
                                                  const struct store_log_key *key);
void migrate_survey_close(struct migrate *migrate);

/* --- topic.c: moving one topic's records --- */

struct migrate_progress {
    enum { MIGRATE_WAITS, MIGRATE_COPIES, MIGRATE_HAS_MOVED, MIGRATE_HAS_FAILED } state;
    uint64_t bytes;
    const char *error_text; /* why it is waiting or has failed */
};
/* Reports the progress of the move. Returns false if no move is running and the last one was not
 * for this topic. A final result is reported only once. */
bool migrate_topic_progress(struct migrate *migrate, struct slice name,
                            struct migrate_progress *out);
/* Starts moving a topic. No other move may be running. */
void migrate_topic_move(struct migrate *migrate, const struct broker_topic *from,
                        struct migrate_progress *out);
/* Frees the last move. It must have ended, or the reactor must have stopped. */
void migrate_topic_close(struct migrate *migrate);

/* --- retire.c --- */

/* Deletes the next local topic whose records have moved, unless a deletion is in progress. */
void migrate_retire_next(struct migrate *migrate);

/* --- report.c --- */

/* Responds with all local topics and the offsets that the node's groups had committed. */
void migrate_report_start(struct migrate *migrate, struct admin_call *call);
/* Continues the reports that wait for migrate_mqtt_count(). */
void migrate_report_resume(struct migrate *migrate);
void migrate_report_close(struct migrate *migrate);

/* --- commit.c --- */

/* A jetstream_join_prepare_fn whose arg is the struct migrate. */
enum err migrate_commit_poll(void *arg, const struct broker_topic *from, const struct uuid *target,
                             struct diag *failure);
void migrate_commit_close(struct migrate *migrate);

/* --- mqtt.c --- */

/* Warns if the node has MQTT state of its own that it no longer serves. */
void migrate_mqtt_open(struct migrate *migrate);
/* Fills migrate->mqtt, and calls migrate_report_resume(), possibly synchronously. The caller holds
 * the broker until then. */
void migrate_mqtt_count(struct migrate *migrate);
void migrate_mqtt_close(struct migrate *migrate);

/* --- offsets.c --- */

/* Offsets that groups committed before the node was a member. */
struct migrate_offsets {
    struct core *core;
    const _Atomic bool *is_stopping;
    void (*done)(struct migrate_offsets *offsets, enum err err); /* possibly synchronously */
    struct map found;                                            /* of struct migrate_offset */
    /* private */
    const struct broker_topic *topic; /* a reference; NULL if there were no groups */
    uint32_t partition;
    struct broker_read read;
};
struct migrate_offset {
    struct slice key; /* the bytes follow this struct */
    struct slice group;
    struct slice topic; /* empty for a share group, which has only its name here */
    struct slice metadata;
    int32_t partition;
    int32_t leader_epoch;
    int64_t offset;
};
void migrate_offsets_start(struct migrate_offsets *offsets);
void migrate_offsets_deinit(struct migrate_offsets *offsets);
