// The state that the files of the masking service share.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/account.h"
#include "broker/mask.h"
#include "broker/routed.h"
#include "cluster/cluster.h"
#include "lib/json/json.h"
#include "schema/mask/mask.h"
#include "schema/mask/repeaters.h"
#include "schema/mask/rewrite.h"

#define MASK_COUNT_MAX     10000
#define MASK_NAME_SIZE_MAX 128
#define MASK_PAGE_COUNT    8

/* An entry of the broker's table. Its key is the account's prefix followed by the mask's name. */
struct mask_entry {
    struct broker_mask mask;
    struct arena arena;
    struct slice json;
    struct mask_definition definition; /* zeroed if json is invalid */
    const char *problem;               /* why the mask is not usable, or NULL */
    /* These members change, on core 0. */
    uint64_t omitted_count;
    uint64_t warned_ns;
};

struct masks {
    struct mask_options options;
    struct core *core;
    struct broker_masker masker;
    struct list jobs; /* of struct mask_job, waiting for a worker thread */
    unsigned running_count;
    size_t reserved_size;  /* by the running jobs */
    bool has_oversized;    /* a running job needs more memory than it has reserved */
    struct list rewriters; /* idle, the most recently used first */
    unsigned rewriter_count;
    struct core_timer rewriter_timer;
    struct mask_repeaters repeaters;
    struct list changes; /* the first one is in progress */
    struct core_task change_task;
    bool is_stopping;
    bool has_adopted; /* the masks of a cluster */
    struct {
        struct broker_topic_listener local, cluster;
        struct core_timer timer;
        struct broker_call store;
        bool is_storing;
        bool has_failed; /* the last attempt has, and was logged */
    } copies;
    struct admin_page pages[MASK_PAGE_COUNT];
    struct admin_pages set;
};

/* --- table.c --- */

/* An invalid definition gives an entry without users, which can be listed and deleted. Returns NULL
 * if out of memory. */
struct mask_entry *mask_table_entry_new(struct core *core, struct slice key, struct slice json);
/* The masks are entries of the broker's table, and valid for this turn. */
const struct mask_entry *mask_table_find(const struct core *core, struct slice key);
/* Halts a member of a cluster that has masks, or last had some, but no authorizer. */
void mask_table_halt_check(struct masks *masks);

/* --- copies.c --- */

void mask_copies_init(struct masks *masks);
void mask_copies_deinit(struct masks *masks);
/* For broker_table_kind.replaced. */
void mask_copies_table_replaced(struct core *core, enum broker_table_id id);

/* --- read.c --- */

/* The application of a mask to the records of one read. */
struct mask_job {
    /* Called once on core 0, possibly synchronously. After an error the read has been released. */
    void (*done)(struct mask_job *job, enum err err); /* possibly synchronously */
    struct masks *masks;
    struct broker_read *read;
    struct mask_rewrite rewrite; /* the caller may set rule_hits, and read the counts in done */
    /* private */
    struct list node;
    struct core_work work;
    struct mask_entry *entry;
    const struct broker_topic *topic;
    struct idle_rewriter *rewriter;
    struct schemas_reader_find find;
    uint8_t topic_name[BROKER_TOPIC_NAME_SIZE_MAX];
    uint8_t *input;      /* a contiguous copy of the read's chunks, if there are several */
    struct buf *reserve; /* never written: it charges the budget for the memory of the run */
    enum err err;
};
/* Replaces the records of job->read, which has some, with their masked form. */
void mask_read_apply(struct mask_job *job, const struct mask_entry *entry,
                     const struct broker_topic *topic);
void mask_read_init(struct masks *masks);
void mask_read_deinit(struct masks *masks);

/* --- request.c --- */

/* An HTTP request, from its arrival until its response. */
struct mask_request {
    struct masks *masks;
    struct admin_call *call; /* NULL for a request of the server itself, which ends with done */
    void (*done)(struct mask_request *request, enum err err);
    void *done_arg;
    struct arena arena;
    struct broker_caller caller;
    struct slice account; /* the prefix of the caller's account, or null for $G */
    const struct json_node *body;
    struct slice name; /* the member "name", or null */
    struct slice key;  /* of the entry with that name in the caller's account */
    struct diag diag;
    uint8_t prefix[BROKER_ACCOUNT_PREFIX_SIZE_MAX];
};
/* Parses the request. Returns NULL after responding with an error. */
struct mask_request *mask_request_new(struct masks *masks, struct admin_call *call);
/* Returns a request about the mask without an HTTP call, or NULL if out of memory. */
struct mask_request *mask_request_new_own(struct masks *masks, const struct broker_caller *caller,
                                          const struct broker_mask *mask);
/* Like mask_request_new(), for a request that only reads, and is refused until the masks are
 * loaded. */
struct mask_request *mask_request_new_read(struct masks *masks, struct admin_call *call);
/* Like mask_request_new(), and also refuses the request unless the caller may change masks. */
struct mask_request *mask_request_new_change(struct masks *masks, struct admin_call *call);
/* Begins the audit event of a change of the resource that the request names. */
void mask_request_audit_begin(const struct mask_request *request, const char *operation,
                              const char *resource, struct json_writer *w);
/* Whether the caller has this right on the cluster. If not, the request has been ended. */
bool mask_request_is_allowed(struct mask_request *request, enum security_acl_operation operation);
/* Responds with the error and the message in request->diag, and frees the request. */
void mask_request_fail(struct mask_request *request, enum err err);
/* Closes the writer's object, sends it, and frees the text and the request. */
void mask_request_respond(struct mask_request *request, struct json_writer *w);
/* Finds the mask that the request names. Returns NULL and sets the message if there is none. */
const struct mask_entry *mask_request_entry(struct mask_request *request);
/* Returns the stored form of a name in the caller's account, or null if out of memory. */
struct slice mask_request_topic(struct mask_request *request, struct slice name);
/* Concatenates the two in the request's arena. Returns null if out of memory. */
struct slice mask_request_join(struct mask_request *request, const char *start, struct slice rest);
/* Fills in a caller for another user of the same account, at the requester's address. */
void mask_request_as(const struct mask_request *request, struct slice user,
                     struct security_principal *principal, struct broker_caller *out);

/* --- check.c: a function that returns false sets request->diag --- */

/* Iterates over the topics that the mask covers, starting with NULL. */
const struct broker_topic *mask_check_next_topic(struct mask_request *request,
                                                 const struct broker_mask *mask,
                                                 const struct broker_topic *topic);
/* Returns the rule that hides the keys of the mask's topics, or NULL if its only topic has subjects
 * and they need not be hidden. */
const char *mask_check_key_rule(struct mask_request *request, const struct broker_mask *mask,
                                bool keys_repeat);
/* Whether each rule of a new mask has matched in the trial, as far as it must. */
struct mask_trial;
bool mask_check_matches(struct mask_request *request, const struct mask_entry *entry,
                        const struct mask_trial *trial);
/* Whether the mask's key rule suits all topics that the mask covers. */
bool mask_check_keys(struct mask_request *request, const struct broker_mask *mask);
/* Checks that no user gains access if the entry replaces the mask of the request. The entry is NULL
 * for a deletion. Fails as broker_derived_removal_check() does. */
enum err mask_check_removal(struct mask_request *request, const struct mask_entry *entry);
/* Whether the user has neither READ nor a second mask on the topics that the mask covers. */
bool mask_check_user(struct mask_request *request, const struct broker_mask *mask,
                     struct slice user);

/* --- trial.c --- */

/* The application of a mask to the newest records of its topics. */
struct mask_trial {
    /* Called in a later turn. After an error, request->diag may have a message. */
    void (*done)(struct mask_trial *trial, enum err err);
    struct mask_request *request;
    /* out; the first is in the request's arena, and has a count for each rule */
    uint64_t *hits;
    uint64_t record_count;
    uint64_t omitted_count;
    uint64_t repeat_count; /* see struct mask_rewrite */
    /* private */
    struct mask_entry *entry;         /* a reference to a copy that omits unparsable records */
    const struct broker_topic *topic; /* a reference */
    bool is_for_all;
    int64_t records_max;
    int32_t partition;
    int64_t offset; /* of the next read; -1 until the end of the partition is known */
    int64_t end;
    struct core_task task;
    struct broker_routed_call look;
    struct mask_job job;
};
/* Reads the topic. If that is NULL, reads the mask's topics until every rule has matched. The
 * request's member "records" sets the number for each partition. After an error, done is not
 * called. */
enum err mask_trial_run(struct mask_trial *trial, const struct mask_entry *entry,
                        const struct broker_topic *topic);

/* --- the endpoints; arg is the struct masks --- */

void mask_report_list(void *arg, struct slice query, struct admin_call *call);
void mask_report_why(void *arg, struct slice query, struct admin_call *call);
void mask_trial_start(void *arg, struct slice query, struct admin_call *call);
void mask_change_create(void *arg, struct slice query, struct admin_call *call);
void mask_change_allow(void *arg, struct slice query, struct admin_call *call);
void mask_change_revoke(void *arg, struct slice query, struct admin_call *call);
void mask_change_delete(void *arg, struct slice query, struct admin_call *call);
void mask_copies_release(void *arg, struct slice query, struct admin_call *call);
/* Like mask_change_revoke(), for an authorized request of mask_request_new_own(). The name of the
 * user must stay valid until the request's done, which may be called inside the call. */
void mask_change_revoke_own(struct mask_request *request, struct slice user);
/* For broker_masker.unmask. */
void mask_unmask_serve(struct broker_masker *masker, struct broker_user_rights_unmask *unmask);
/* Starts the first of masks->changes. */
void mask_change_run(struct core *core, struct core_task *task);
