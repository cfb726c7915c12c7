// Share groups: readers that fetch records of shared partitions and acknowledge each. KIP-932.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/broker.h"
#include "state/group/settings.h"
#include "state/group/share.h"
#include "state/share/cursor.h"

/* For broker_options.modules, after group_module. */
extern const struct broker_module share_module;

/* Calls are served on core 0. Slices stay valid until done. */

struct share_lock {
    int64_t first;
    int64_t next;
    int16_t count; /* deliveries, including this one */
};

struct cluster_share;
struct share_cursor;
struct share_call;

/* One partition of a call: named by the caller, or part of the session. */
struct share_call_part {
    struct uuid topic_id;
    int32_t index;
    const struct cursor_ack *acks;
    size_t ack_count;
    bool forgotten; /* remove the partition from the session */
    /* out */
    enum err err; /* NOT_FOUND: no such partition; INVALID: not initialised for the group; also the
                     errors of broker_read */
    enum err ack_err; /* ACCESS: not locked by this member; INVALID; also the errors of an append */
    struct broker_read read; /* valid while lock_count > 0; free with share_call_release */
    struct share_lock *locks;
    size_t lock_count;
    bool is_first; /* this is the session's first fetch that has found the partition ready */
    /* private to the broker */
    struct share_call *call;
    struct share_cursor *cursor;
    struct list waiting;
    uint64_t wake_count; /* of the cursor, when the call last looked at it */
    size_t lock_capacity;
    int64_t batch_first; /* first offset of the in-flight batch that was locked last */
    bool is_read;
    bool is_listed; /* as in struct session_part */
};

struct share_call {
    struct broker_call call; /* err: NOT_FOUND (no session), SEQUENCE (session epoch), INVALID,
                                PROTOCOL (not a share group), GROUP_ID, LIMIT, LOADING */
    struct slice group_id;
    struct slice member_id;
    const struct broker_caller *caller; /* selects the masks of the reads; may be NULL */
    uint64_t client; /* owner of the session, which ends with share_client_gone() */
    int32_t epoch;   /* of the session; 0: open, -1: close */
    bool is_fetch;
    bool is_exact; /* at most record_max records; else whole batches */
    int32_t split; /* without is_exact: an in-flight batch of this many offsets does not grow */
    bool is_renewing;
    int32_t wait_ms;
    int64_t size_min;   /* minimum bytes to wait for */
    int64_t size_max;   /* 0: acknowledge only */
    int64_t record_max; /* 0: acknowledge only */
    struct share_call_part *named;
    size_t named_count;
    struct arena arena; /* for the results; owned by the caller */
    /* out */
    struct share_call_part **parts; /* the named ones first, then the others unless they rest */
    size_t part_count;
    int32_t lock_ms;
    /* private to the broker */
    size_t part_capacity;
    size_t rotated_count; /* of the parts that the call began with; the others have woken since */
    struct group_settings settings;
    int64_t probed; /* readable bytes found while waiting for size_min */
    bool has_probed;
    struct list node;
    struct core_timer timer;
    struct share_session *session;
    size_t pending; /* cursors whose state is not durable yet */
    size_t next;
    int64_t size;
    int64_t records;
    bool is_reading;
    bool is_waiting;
    bool is_over;
    bool is_final;
};
/* Applies the acknowledgements. With is_fetch it then fetches records, waiting for them if
 * necessary. */
void share_serve(struct core *core, struct share_call *call);
/* Releases the records read. */
void share_call_release(struct share_call *call);

/* A client has disconnected: closes its sessions, releases its locks and ends its waiting calls. */
struct share_gone {
    struct broker_call call;
    uint64_t client;
    bool is_stop; /* the server is stopping: released locks do not count as failed deliveries */
};
void share_client_gone(struct core *core, struct share_gone *gone);

/* --- For administrators: offsets of share groups --- */

struct share_start_call;
struct share_start {
    struct uuid topic_id;
    int32_t index;
    int64_t start; /* -1: unknown */
    int64_t lag;   /* out; -1: unknown */
    enum err err;  /* out: NOT_FOUND, and the errors of broker_offset_find */
    /* private to the broker */
    struct share_start_call *call;
    struct broker_offset_find find;
    struct broker_partition_state state;
    int64_t over; /* finished records after start */
};

/* A call that describes the start offset and lag of each part, or sets the start offsets; a
 * negative start deletes the offset. If the group does not exist, setting offsets creates it, and
 * describing it returns no offsets. */
struct share_start_call {
    struct broker_call call; /* err: NOT_FOUND (diag), NOT_EMPTY, GROUP_ID, LOADING */
    struct slice group_id;
    bool is_all; /* describe: all initialised partitions; parts is out, in arena */
    struct arena arena;
    struct share_start *parts;
    size_t part_count;
    /* private to the broker */
    enum err failed;
    size_t pending;
};
void share_describe_offsets(struct core *core, struct share_start_call *describe);
void share_alter_offsets(struct core *core, struct share_start_call *alter);

/* Deletes the group's offsets of whole topics. */
struct share_forget_topic {
    struct uuid id;
    bool was_there; /* out */
};
struct share_forget {
    struct broker_call call; /* err: NOT_FOUND (diag), NOT_EMPTY, GROUP_ID, LOADING */
    struct slice group_id;
    struct share_forget_topic *topics;
    size_t topic_count;
};
void share_delete_offsets(struct core *core, struct share_forget *forget);

/* --- For brokers of a cluster: the share state that this node coordinates --- */

struct share_state_call {
    /* err: see cluster/shares.h; also NOT_FOUND (no such partition), MOVED, LOADING, and the errors
     * of an append */
    struct broker_call call;
    struct cluster_share *share; /* the request; its done callback is not called */
    struct arena arena;          /* for the response; owned by the caller */
    /* private to the broker */
    struct broker_append append;
    struct share_state_partition *partition;
};
void share_state_coordinator_serve(struct core *core, struct share_state_call *keep);
