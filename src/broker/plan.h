// Topics declared by a plan (the configuration file): checked with and without data, then applied.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/broker.h"
#include "lib/base/text.h"
#include "lib/reactor/reactor.h"

/* The desired state of a topic. */
struct broker_plan_topic {
    struct slice name;
    int32_t partition_count;                    /* -1: the existing count, or the default */
    const struct broker_setting_pair *settings; /* settings not listed stay unchanged */
    size_t setting_count;
    bool is_initial; /* applies only at creation; an existing topic stays as it is */
};
struct broker_plan {
    const struct broker_plan_topic *topics;
    size_t count;
};

enum broker_plan_part {
    BROKER_PLAN_TOPIC, /* its name, or the topic as a whole */
    BROKER_PLAN_PARTITIONS,
    BROKER_PLAN_SETTING,
};
/* The invalid place in a plan. */
struct broker_plan_fault {
    size_t topic;
    enum broker_plan_part part;
    size_t setting; /* index in the topic's settings */
};

/* Checks all that needs no data: names, counts, settings, overlapping subjects. ERR_INVALID or
 * ERR_LIMIT with a message and out_fault, ERR_NO_MEMORY. Any thread. */
enum err broker_plan_check(const struct broker_plan *plan, const struct broker_settings *settings,
                           struct slice view_prefix, struct broker_plan_fault *out_fault,
                           struct diag *diag);

enum broker_plan_limit {
    BROKER_PLAN_MAKING_MAX = 64,
};

/* The caller owns the memory until done. */
struct broker_plan_apply {
    const struct broker_plan *plan;
    void (*done)(struct broker_plan_apply *apply); /* on core 0, never synchronously */
    void *arg;
    enum err err; /* out: an error of broker_topic_create, _grow or broker_settings_alter */
    struct diag diag;
    struct broker_plan_fault fault;
    size_t created_count; /* out */
    size_t changed_count; /* out: successful calls that changed topics */
    bool is_partial;      /* out: the caller must still apply the plan to the cluster's topics */
    /* private to the broker */
    struct core *core;
    size_t next;
    bool is_making;   /* second pass: subjects dropped by one topic are free for another */
    bool is_changing; /* the next topic is being grown or altered */
    bool is_resting;  /* waits for the task */
    struct core_task task;
    size_t making_count;
    struct broker_plan_making *making; /* BROKER_PLAN_MAKING_MAX */
    struct broker_plan_making *free;
    struct text surplus;
    struct broker_setting_change *changes;
    struct broker_topic_grow grow;
    struct broker_settings_alter alter;
};
/* Core 0. Checks the whole plan against the existing topics first, then creates, grows and alters
 * each topic that differs; creates up to BROKER_PLAN_MAKING_MAX topics at a time, whose facts share
 * commits. Changes made before an error stay. Concurrent changes by clients may make a call fail,
 * or may remain. In a cluster it only changes the local topics that exist, and creates none. */
void broker_plan_apply(struct core *core, struct broker_plan_apply *apply);
/* Sets out to the subjects of `now` that `planned` lacks, with commas. Either may be NULL. */
enum err broker_plan_surplus(const struct broker_binding *now, const struct broker_binding *planned,
                             struct text *out);
/* Frees the memory of an apply that will not finish; no effect on one that is zeroed or done. */
void broker_plan_forget(struct broker_plan_apply *apply);
