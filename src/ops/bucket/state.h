// The state that the files of the room share.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/broker.h"
#include "broker/registry/registry.h"
#include "lib/s3/probe.h"
#include "ops/bucket/bucket.h"
#include "store/tier/tier.h"
#include "store/tier/tier_branch.h"

struct json_writer;

/* A topic in the trash. */
struct bucket_deleted {
    struct uuid id; /* zero before the first, and after the last */
    int64_t deleted_ms;
    struct tier_extent extent;
    struct text description; /* empty if it cannot be decrypted */
};

/* One request of an operator runs at a time. */
struct bucket_routes {
    struct tier_job job;
    struct admin_call *call; /* NULL if none runs */
    struct s3_probe probe;
    struct tier_review review;
    struct text losses; /* the review borrows them */
    struct bucket_deleted deleted;
    struct admin_page page[4];
    struct admin_pages pages;
};

#define BUCKET_TOPICS_DIR "topics/"
#define BUCKET_TRASH_DIR  "trash/"

/* A topic's description, which is in one of these two directories. */
struct bucket_description {
    struct uuid id;
    bool is_sealed;
    bool is_trashed;
};

/* One job runs at a time. It finds the next marker that has aged, or purges that topic. */
struct bucket_trash {
    _Atomic bool is_held; /* true until the first check has ended */
    bool is_checked;
    bool is_busy;
    bool is_stale; /* a marker was written during this round */
    struct core_timer timer;
    uint64_t due_ns;
    uint64_t noted_ns; /* by then this node's last marker has aged, and is in every listing */
    unsigned failures;
    struct diag problem; /* empty after a success */
    struct tier_job job;
    /* The job owns these. */
    struct bucket_description marker; /* its id is zero before the first of a round, and after it */
    int64_t marked_ms;
    int64_t left_ms; /* until the next of the other markers has aged */
};

#define BUCKET_OVERTAKEN                                                                           \
    "the bucket has a later history than this data, so nothing is copied or deleted there; to "    \
    "continue after it, put the backup back, which discards the writes since, and start every "    \
    "node with --recover bucket; to give up its later records, run leat bucket release; if "       \
    "another server has replaced this one, stop this one"

/* The work of the ledger that must precede a job. */
enum bucket_need {
    BUCKET_STAMP = 1,
    BUCKET_CHECK = 2,   /* a comparison with the ledgers in the bucket */
    BUCKET_RELEASE = 4, /* the same, and all other histories are disregarded */
    BUCKET_ADOPT = 8,   /* the same, and the latest history of `seen` is continued */
};

struct bucket_ledger {
    struct tier_ledger names;
    const struct tier_ledger *seen; /* the writers and clusters of a restore, or NULL */
    struct tier_stamp stamp;        /* the latest stamp of this process */
    struct tier_stamp shared;       /* the latest stamp that was sent to the registry */
    uint64_t stored_count;          /* the change of `names` that the catalogue has */
    bool is_overtaken;
    bool may_diverge;   /* a node whose clients may write at the offsets of a later history */
    bool is_kept;       /* a standalone restore has changed a log, or has ended */
    bool is_backup;     /* a node's backup has started recently */
    bool is_behind;     /* see store_remote_behind_set() */
    uint64_t behind_ns; /* when both end; 0 until the bucket has answered */
    bool must_hold, must_share, must_publish;
    struct broker_registry *registry; /* NULL unless a cluster shares the ledger */
    struct broker_registry_listener listener;
    char key[24];
    struct list waiting; /* of jobs, for the next round */
    unsigned next_needs;
    bool is_due;
    struct core_timer timer;
    unsigned failures;
    struct diag problem; /* empty unless rounds keep failing */
    /* The current round. */
    bool is_busy, has_looked, is_numbered, is_saved;
    struct list served;
    unsigned needs;
    unsigned step;
    enum err err;
    struct diag diag;
    struct broker_registry_call call;
    struct tier_job job;
    /* The job owns these. */
    struct tier_branch *branches;
    struct text bytes;
    uint64_t published; /* the number of this process's ledger in the bucket */
    uint64_t sweep_ns;
};

struct bucket_gate {
    bool is_closed; /* tiered topics refuse writes */
    bool is_stored; /* the catalogue has the entry */
    bool is_backup;
    bool is_waiting; /* for the first round of the ledger */
    struct core_timer timer;
};

/* One job for a topic runs at a time. */
struct bucket_topics {
    struct map by_id; /* of the topics that have, or may have, objects */
    struct list due;  /* the subset with pending work */
    struct core_timer timer;
    struct broker_topic_listener local, cluster;
    struct tier_job job;
    struct bucket_topic *current; /* NULL if no job runs */
    struct tier_topic ids;        /* the job owns this and the next three */
    bool deletes;
    uint32_t crc;
    struct text description; /* empty: the job deletes the description */
    unsigned failures;
    struct diag problem; /* empty after a success */
    bool is_stamped;     /* the ledger has had a number since the last change of a topic */
    bool lacks_memory;   /* while the catalogue was read */
};

struct bucket {
    struct bucket_options options;
    struct core *core;
    struct transport *libcurl; /* NULL if the options have a transport */
    struct tier_pool *pool;
    struct tier *tier;
    struct tier_keys keys;
    bool is_rotating;       /* the earlier key is not known to be in the bucket */
    const char *cluster_id; /* in the descriptions; a standalone server has one too */
    char feature[32];
    int64_t recorded_key_id; /* by an earlier run; -1: none is recorded */
    struct bucket_routes routes;
    struct bucket_ledger ledger;
    struct bucket_gate gate;
    struct bucket_trash trash;
    struct bucket_topics topics;
    struct bucket_restore *restore; /* NULL unless the server was started to restore */
    struct diag restore_problem;    /* of a cluster's last attempt */
};

/* --- topics.c --- */
enum err bucket_topics_open(struct bucket *bucket);
void bucket_topics_start(struct bucket *bucket);
void bucket_topics_stop(struct bucket *bucket);
void bucket_topics_close(struct bucket *bucket);
bool bucket_topics_is_deleted(const struct bucket *bucket, const struct uuid *id);
/* Whether this node knows a topic that uses the objects of this id. */
bool bucket_topics_is_used(const struct bucket *bucket, const struct uuid *stored);

/* --- description.c --- */
struct bucket_key {
    char text[sizeof(BUCKET_TOPICS_DIR) + UUID_TEXT_SIZE + sizeof(".sealed")];
};
struct bucket_key bucket_description_key(struct bucket_description description);
/* Returns false if the key is not that of a description. */
NODISCARD bool bucket_description_parse(struct slice key, struct bucket_description *out);
/* Adds the stamp to a description in clear, and reads it; it is zero if there is none. */
void bucket_description_stamp_add(struct text *description, struct tier_stamp stamp);
struct tier_stamp bucket_description_stamp(struct slice description);
/* The others are for jobs. Replaces out with the stored bytes. */
enum err bucket_description_get(struct s3_client *client, struct bucket_description description,
                                struct text *out);
/* The same, but decrypted. Returns ERR_CORRUPT, described in diag, if no key fits. */
enum err bucket_description_read(struct bucket *bucket, struct s3_client *client,
                                 struct bucket_description description, struct text *out,
                                 struct diag *diag);
/* Sets is_sealed. Returns ERR_NOT_FOUND if the directory has no description of the id. */
enum err bucket_description_find(struct s3_client *client, struct bucket_description *description);
/* Moves the description into the trash or out of it. */
enum err bucket_description_move(struct s3_client *client, struct bucket_description from);
/* Records the deletion of the objects with this id. It can be repeated. */
enum err bucket_description_discard(struct s3_client *client, const struct uuid *stored);

/* --- ledger.c --- */
enum err bucket_ledger_open(struct bucket *bucket);
void bucket_ledger_start(struct bucket *bucket);
/* The waiting jobs end inside the call. */
void bucket_ledger_stop(struct bucket *bucket);
void bucket_ledger_close(struct bucket *bucket);
/* Takes a job with its core and lane, and calls tier_pool_forward() after the next round. The job
 * gets ERR_OFFLINE if that fails, and ERR_FENCED instead of a stamp if this server is overtaken. */
void bucket_ledger_submit(struct bucket *bucket, struct tier_job *job, unsigned needs);
/* The same with BUCKET_STAMP. The argument is the bucket. */
void bucket_ledger_stamp(void *arg, struct tier_job *job);
/* Call every few seconds. Returns false while the bucket may have a later history. */
bool bucket_ledger_tick(struct bucket *bucket);

/* --- gate.c --- */
void bucket_gate_init(struct bucket *bucket);
/* Call after bucket_topics_start(). */
void bucket_gate_start(struct bucket *bucket);
/* The ledgers have been compared, or a restore has ended. */
void bucket_gate_decide(struct bucket *bucket);
/* A round of the ledger has ended, with any result. */
void bucket_gate_end_wait(struct bucket *bucket);
/* Returns why tiered topics refuse writes, or NULL. */
const char *bucket_gate_warning(const struct bucket *bucket);

/* --- branch.c --- */
/* Both change the ledger according to the branches that the current round has found. The second
 * disregards the branches that continue a disregarded one, and on a release all that are related.
 */
enum err bucket_branch_adopt(struct bucket *bucket, struct diag *diag);
void bucket_branch_disregard(struct bucket_ledger *ledger, bool is_released);

/* --- trash.c --- */
void bucket_trash_init(struct bucket *bucket);
/* Checks the hold and the markers soon. */
void bucket_trash_wake(struct bucket *bucket);
/* This node has written a marker. */
void bucket_trash_note(struct bucket *bucket);
bool bucket_trash_is_held(const struct bucket *bucket);

/* --- deleted.c --- */
/* For a job: advances to the next topic in the trash. */
enum err bucket_deleted_find(struct bucket *bucket, struct s3_client *client,
                             struct bucket_deleted *deleted);
/* Adds the members of its JSON object, or none after the last topic. */
void bucket_deleted_write(const struct bucket *bucket, const struct bucket_deleted *deleted,
                          struct json_writer *w);

/* --- key.c --- */
void bucket_key_load(struct bucket *bucket);
enum err bucket_key_check(const struct bucket *bucket, struct diag *diag);
/* Completes a rotation, once the earlier key is in the bucket. Returns false if it must wait. */
bool bucket_key_settle(struct bucket *bucket);
/* The argument is the bucket. */
void bucket_key_record(void *arg);

/* --- choice.c --- */
/* A topic that a restore takes. */
struct bucket_chosen {
    struct bucket_description description;
    bool is_undescribed; /* only the data directory has it */
    int64_t deleted_ms;  /* 0 unless it is deleted, here and in the bucket */
    int64_t oldest_ms;   /* of a deleted topic, as in struct tier_extent */
};
struct bucket_choice {
    struct text own;         /* of struct uuid: the tiered topics of a standalone server */
    struct text topics;      /* of struct bucket_chosen */
    struct tier_ledger seen; /* as in struct bucket_ledger */
};
/* Call these three in order, the second in a job. That fails, with a message in diag, if there is
 * nothing to restore or the operator must choose. Afterwards, an earlier topic has priority for its
 * name. */
void bucket_choice_init(const struct bucket *bucket, struct bucket_choice *out);
enum err bucket_choice_make(struct bucket *bucket, struct s3_client *client,
                            struct bucket_choice *result, struct diag *diag);
void bucket_choice_order(const struct bucket *bucket, struct bucket_choice *result);
void bucket_choice_deinit(struct bucket_choice *result);

/* --- advice.c --- */
/* Another topic has the name of a topic that is not deleted, or of a deleted one. */
struct diag bucket_advice_name_taken(const struct bucket *bucket, struct slice name);
struct diag bucket_advice_stays_deleted(const struct bucket_chosen *topic, struct slice name);
/* A log of a standalone server cannot continue after its objects. */
struct diag bucket_advice_diverged(const struct bucket_chosen *topic);

/* --- restore.c --- */
enum err bucket_restore_open(struct bucket *bucket);
void bucket_restore_stop(struct bucket *bucket);
void bucket_restore_close(struct bucket *bucket);

/* --- routes.c --- */
void bucket_routes_init(struct bucket *bucket);
void bucket_routes_stop(struct bucket *bucket);
