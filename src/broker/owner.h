// Changes of topics and settings: made on core 0, one at a time for each topic.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/binding.h"
#include "broker/state.h"
#include "broker/topic_name.h"

struct spread;

/* State of core 0 beyond its copy of the topics. */
struct owner {
    struct map locks;        /* by topic name: changes in progress */
    struct map collisions;   /* topic_name.c: claims by name with '.' replaced by '_' */
    struct topic_gone *gone; /* topic_name.c: names of recently deleted topics; NULL: none */
    uint64_t gone_seed[2];
    struct binding_claims bindings; /* binding.c: claims of topics on subjects */
    size_t change_count;            /* unanswered calls */
    size_t partition_count;         /* including topics being created */
    struct broker_call refresh; /* re-resolves topic settings after the broker's settings changed */
    bool refresh_running;
    bool refresh_again;
    struct slice refresh_name; /* the last topic refreshed; NULL: none */
    char refresh_bytes[256];
    struct list refresh_waiting; /* calls that this pass answers */
    struct list refresh_next;    /* calls for the next pass */
    int64_t producer_next;
    int64_t producer_end; /* ids below it are durably reserved */
    bool producer_busy;
    struct list producer_waiting;
    /* Returns nats.subjects of a cluster's topic, or a null slice. NULL without a registry. */
    struct slice (*cluster_subjects)(struct core *core, const struct uuid *id);
};

static inline struct owner *broker_owner_of(const struct core *core)
{
    return broker_core(core)->broker->owner;
}

/* Starts a change and counts it until broker_owner_end(). False: refused and answered with an
 * error. */
bool broker_owner_begin(struct core *core, struct broker_call *call);
void broker_owner_end(struct core *core, struct broker_call *call, enum err err);

/* Locks the topic name for the call. ERR_AGAIN: locked by another call; call->serve runs again when
 * the name is free. */
enum err broker_owner_lock(struct core *core, struct slice name, struct broker_call *call);
void broker_owner_unlock(struct core *core, struct slice name);

/* An update for all cores: a topic put or removed, the broker's settings, or what apply does. */
struct spread_part {
    struct core_message message;
    struct spread *spread;
    struct view_entry *entry;
};
typedef void (*spread_done_fn)(struct core *core, void *arg);
struct spread {
    const struct broker_topic *topic; /* a reference */
    struct settings_version *settings;
    void (*apply)(struct core *core, void *arg); /* NULL: none */
    bool remove;
    bool is_of_cluster; /* the topic */
    bool is_new;        /* every part has a view_entry */
    unsigned left;
    spread_done_fn done; /* every core has the update; the spread is freed afterwards */
    void *arg;
    struct spread_part parts[];
};
/* topic_name: allocates a view_entry per core; null: none. NULL: out of memory. */
struct spread *broker_owner_spread_new(struct core *core, struct slice topic_name);
void broker_owner_spread_free(struct spread *spread, unsigned core_count);
void broker_owner_spread(struct core *core, struct spread *take_spread);

/* --- settings_alter.c --- */
void broker_settings_refresh(struct core *core);
enum err broker_settings_pairs_apply(struct topic_settings *settings,
                                     const struct broker_setting_pair *pairs, size_t count,
                                     struct diag *diag);

/* --- topic_create.c, topic_change.c; the topic's name is locked --- */

/* ERR_LIMIT: raising the topic's partition count from before to count exceeds a limit. */
enum err broker_topic_count_check(struct core *core, int32_t count, int32_t before,
                                  struct diag *diag);
struct partitions_new {
    struct uuid id;
    struct topic_settings *settings;
    uint32_t first;
    uint32_t count;
};
/* Creates partitions with this core as home; all or none. */
enum err broker_topic_partitions_new(struct core *core, const struct partitions_new *options,
                                     struct broker_partition **out);
void broker_topic_partitions_drop(struct broker_partition **partitions, uint32_t count);

typedef void (*topic_change_done_fn)(struct core *core, struct broker_call *call, enum err err);
/* A new version of a topic. */
struct topic_put {
    const struct broker_topic *old;
    struct topic_settings *settings;
    uint32_t partition_count;
    struct broker_partition **partitions;
    struct broker_call *call;
    topic_change_done_fn done; /* the name is already unlocked */
    bool is_known;             /* the catalogue has this version: no durable change */
};
/* Publishes a new version. ERR_OK: done follows. After an error nothing has changed and the name is
 * still locked. */
enum err broker_topic_put(struct core *core, const struct topic_put *put);
/* Finds the topic and locks its name; ERR_NOT_FOUND, ERR_AGAIN (see broker_owner_lock). */
enum err broker_topic_lock(struct core *core, const struct uuid *id, struct broker_call *call,
                           const struct broker_topic **out);

/* --- topic_name.c --- */
/* Applies the rules of broker/topic_name.h; ERR_INVALID with a message. */
enum err broker_topic_name_check(struct slice name, struct diag *diag);
/* The same for a topic that a client or the configuration creates, which cannot be an internal one.
 */
enum err broker_topic_name_check_new(struct slice name, struct diag *diag);
/* Reserves the name; ERR_INVALID: an existing name differs only in '.' and '_'. */
enum err broker_topic_name_claim(struct owner *owner, struct slice name, struct diag *diag);
void broker_topic_name_release(struct owner *owner, struct slice name);
/* Records the deletion of a topic of this name. */
void broker_topic_name_deleted(struct core *core, struct slice name);
/* Whether a topic of this name was deleted recently and not created since. */
bool broker_topic_name_is_back(struct core *core, struct slice name);
void broker_topic_name_free_all(struct owner *owner);

/* --- facts.c --- */
struct text;
struct fact_topic {
    struct uuid id;
    struct slice name;
    bool internal;
    uint32_t partition_count;
    int64_t created_ms;
    struct topic_settings *settings;
};
#define FACT_TOPIC_KEY_SIZE (6 + 16)
void broker_facts_topic_key(const struct uuid *id, uint8_t out[FACT_TOPIC_KEY_SIZE]);
/* Out of memory sets out->failed. */
void broker_facts_topic_encode(const struct fact_topic *topic, struct text *out);
/* name points into value; settings get the explicit values, unresolved. */
enum err broker_facts_topic_decode(struct slice key, struct slice value, struct fact_topic *topic,
                                   struct diag *diag);
bool broker_facts_is_topic(struct slice key);
void broker_facts_number_encode(int64_t number, struct text *out);
enum err broker_facts_number_decode(struct slice value, int64_t *out);
#define FACT_CLUSTER_KEY          "cluster-id"
#define FACT_PRODUCER_KEY         "producer-ids"
#define FACT_SETTINGS_CLUSTER_KEY "settings-cluster"
#define FACT_SETTINGS_NODE_KEY    "settings-node"
