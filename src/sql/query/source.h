// A topic as a query sees it: the caller, and the offset range of each partition.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/routed.h"
#include "broker/tenant.h"
#include "sql/query/core_call.h"

#define QUERY_SOURCE_BEGIN_AGAIN "Subscribe again without after to get a new snapshot."

struct query_span {
    int64_t low;
    int64_t high; /* offset after the last stable record */
};

struct query_source {
    struct query_reply_queue *replies;
    const struct broker_caller *caller;
    const _Atomic bool *is_cancelled; /* the query's cancellation flag */
    const struct broker_topic *topic; /* holds a reference */
    struct query_span *spans; /* offset range of each partition when the source was opened */
    int64_t looked_ms;        /* the records after the spans became stable after this time */
    /* Reading fails with ERR_OUT_OF_RANGE if retention has removed records of a span. */
    bool is_strict;
    int64_t tombstones_ms; /* until this time, compaction keeps the tombstones in advanced spans */
    uint8_t name[BROKER_TOPIC_NAME_SIZE_MAX];
    size_t name_size;
};

enum query_source_status {
    QUERY_SOURCE_OK,
    QUERY_SOURCE_UNKNOWN,
    QUERY_SOURCE_FORBIDDEN,
    QUERY_SOURCE_FAILED,     /* diag has the reason */
    QUERY_SOURCE_UNREADABLE, /* likewise, but permanent: its CREATE SOURCE cannot be parsed */
};

/* Opens a topic; runs on the query thread. A name that differs only in case matches if it is
 * unambiguous. */
enum query_source_status query_source_open(struct query_source *source, struct slice name,
                                           struct diag *diag);
/* Advances each span to start at its previous end and to end at the newest stable record, and
 * adds the spans of new partitions. No reader may be open. Errors: ERR_ACCESS, ERR_NOT_FOUND (the
 * topic was deleted), ERR_OUT_OF_RANGE, ERR_IO. */
enum err query_source_advance(struct query_source *source, struct diag *diag);
/* Returns true if no partition has a committed record after its span, not even in a transaction
 * that is still open. */
bool query_source_is_at_end(struct query_source *source);
void query_source_close(struct query_source *source);
/* Describes ERR_OUT_OF_RANGE for a strict source. Any thread. */
void query_source_explain_loss(size_t partition, int64_t offset, struct diag *diag);
/* Returns the topic's name as the caller sees it. */
struct slice query_source_name(const struct query_source *source);
/* Returns the stored size of all partitions in bytes, or 0 if it is unknown. */
uint64_t query_source_size(const struct query_source *source);
/* Suggests the most similar topic that the caller may read, for a mistyped name. Returns false if
 * no name is similar. */
bool query_source_suggest(const struct query_source *source, struct slice name, char *out,
                          size_t out_size);
/* --- On core 0 --- */
bool query_source_is_allowed(const struct core *core, const struct query_source *source);
/* Initializes a read_committed request for a partition, with retries if its leader is down. */
void query_source_read_init(const struct query_source *source, int32_t partition,
                            struct broker_routed_call *look);
/* Returns true if a name, in its stored form, stands for a topic in a query. Runs on core 0. */
bool query_source_exists(struct core *core, const struct broker_caller *caller,
                         struct slice stored);
