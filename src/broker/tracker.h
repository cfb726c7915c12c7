// Reads a compacted topic of one partition in order, for a part of the server that keeps a copy.
// SPDX-License-Identifier: Apache-2.0
//
// The tracker has the position, and reads from whichever broker leads the partition. Its owner
// decides when to take the next step, and what the records mean. Core 0 only.
#pragma once

#include "broker/routed.h"
#include "cluster/reads.h"
#include "lib/base/text.h"

struct broker_tracker;

/* A record is valid during the callback. */
struct broker_tracker_record {
    struct slice key;
    struct slice value;
    int64_t offset;
    int64_t timestamp_ms;
    int64_t producer_id;
    struct slice records; /* all records of its batch, uncompressed */
};

struct broker_tracker_ops {
    /* Gets each record once, in log order, except those of aborted transactions. After an error the
     * step ends with it, and the next step begins with the same record. */
    enum err (*record)(struct broker_tracker *tracker, const struct broker_tracker_record *record);
    /* The records from tracker->offset to next - 1 are damaged, and will be skipped. If this is
     * NULL, the tracker never passes damage, and the step fails with ERR_CORRUPT. */
    void (*skipped)(struct broker_tracker *tracker, int64_t next);
    /* Ends a step, possibly synchronously. Errors: those of broker_routed_read() and of record, and
     * ERR_CANCELLED after a restart. ERR_OUT_OF_RANGE means that the log ends before offset. */
    void (*done)(struct broker_tracker *tracker, enum err err);
    size_t batch_size_max; /* after decompression; a larger batch counts as damage */
    bool uses_worker;      /* record runs on a worker thread, which owns the tracker until done */
    /* Another broker answers a read only when it has records, or after a short time. The reads have
     * a connection of their own, so only one tracker of a node may set this. */
    bool waits;
};

struct broker_tracker {
    int64_t offset; /* of the next record */
    int64_t end;    /* the result of broker_tracker_find_end(), or -1 */
    int64_t limit;  /* after a successful step: more can be read now if offset is below it */
    bool is_empty;  /* after a successful step: it was a read that found nothing */
    bool is_whole;  /* the same: it was a read, and no open transaction hides records from it */
    bool is_busy;   /* a step has begun, and done has not been called */
    /* private */
    const struct broker_tracker_ops *ops;
    struct core *core;
    bool is_restarted; /* since the step began */
    struct broker_routed_call call;
    struct cluster_read remote;
    struct core_work work;
    struct text batches;
    enum err err;
    int64_t damage_end;
};

void broker_tracker_init(struct broker_tracker *tracker, const struct broker_tracker_ops *ops,
                         struct core *core);
/* Call when no step is in progress, or after the reactor has stopped. */
void broker_tracker_deinit(struct broker_tracker *tracker);
/* Returns to the start of the topic, or of another topic. A step in progress delivers nothing. With
 * uses_worker, no step may be in progress. */
void broker_tracker_restart(struct broker_tracker *tracker);

/* Each of these two begins a step. Only one step may be in progress. */

/* Finds the offset below which all that is committed now lies. */
void broker_tracker_find_end(struct broker_tracker *tracker, const struct broker_topic *topic);
/* Reads the next records, at most about 1 MiB. */
void broker_tracker_read(struct broker_tracker *tracker, const struct broker_topic *topic);
