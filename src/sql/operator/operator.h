// Plans continuous queries and evaluates them in steps, without I/O other than the state file.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/record/build.h"
#include "sql/query/fields.h"
#include "sql/query/meter.h"
#include "sql/syntax/syntax.h"

#define OPERATOR_NO_TIME INT64_MIN /* a watermark that is not known yet */
#define OPERATOR_NEVER   INT64_MAX

enum operator_limit {
    OPERATOR_INPUTS_MAX = 32,
    OPERATOR_SELECT_SIZE_MAX = 64 << 10,
    OPERATOR_PLACES_MAX = 10000, /* the N of a top-N query */
    /* A record whose rows are larger than this together is a dead letter. No changelog record and
     * no record of the by-key topic is larger than twice this size. */
    OPERATOR_ROWS_SIZE_MAX = 16 << 20,
};

/* --- Plans --- */

struct operator_plan; /* immutable; any number of threads may use it */

/* Makes a plan of version 1 or 2 from the text of its SELECT. sql/frozen has this function. */
struct operator_planner;
typedef void (*operator_frozen_fn)(struct operator_planner *planner);

/* The description of a topic when a query is created. It is borrowed until planning ends. */
struct operator_topic {
    struct slice name;                     /* the topic's exact name; null: as in the query */
    const struct syntax_statement *source; /* its CREATE SOURCE, or NULL */
    const struct operator_plan *view;      /* the view that writes it, or NULL */
    int64_t delay_ms;                      /* by which the rows of that view may be out of order */
    const struct query_fields *sample;     /* the fields of its newest records, or NULL */
    const struct query_fields *fields;     /* if set, the complete list of its fields */
};

struct operator_plan_request {
    const struct syntax_statement *statement; /* CREATE MATERIALIZED VIEW or CREATE SINK */
    /* Called for each use of a topic. An error, with its message in diag, ends the planning. */
    enum err (*describe)(void *arg, struct slice name, struct operator_topic *out,
                         struct diag *diag);
    void *arg;
    struct query_meter *meter;
    operator_frozen_fn frozen; /* for an earlier plan of version 1 or 2 */
    bool needs_stages;         /* no other operator is chosen, which must not change the result */
    const struct operator_plan *earlier;      /* whose state the query must keep, or NULL */
    const enum plan_meaning *earlier_meaning; /* of that plan, or NULL if it is not recorded */
    enum plan_meaning meaning;                /* of a plan that keeps no state */
};
/* Chooses the operator. SQLite must be initialized. Errors, all described in error: ERR_INVALID for
 * a query that is wrong or refused, ERR_NO_MEMORY, and those of describe and of the meter. */
enum err operator_plan_new(const struct operator_plan_request *request, struct operator_plan **out,
                           struct syntax_error *error);
/* Returns bytes from which operator_plan_load() makes the same plan on any node: the statement, and
 * the columns and times of its topics as they were at CREATE. */
struct slice operator_plan_saved(const struct operator_plan *plan);
/* Errors: those of operator_plan_new(), and ERR_CORRUPT. */
enum err operator_plan_load(struct slice saved, operator_frozen_fn frozen,
                            struct query_meter *meter, struct operator_plan **out,
                            struct syntax_error *error);
/* Returns the delay of a stream's watermark, unless its view gives that watermark. */
int64_t operator_plan_delay(const struct operator_plan *plan, size_t input);
/* Returns the members of the JSON values that the query writes, for struct query_declaration. */
const struct query_fields *operator_plan_fields(const struct operator_plan *plan);
/* Returns true if the rows change, and the fields with is_view_key identify them. */
bool operator_plan_has_key_fields(const struct operator_plan *plan);
/* Returns the name of a column that sets a part of the record, such as _key, or NULL. name selects
 * one such column, unless it is NULL. */
const char *operator_plan_record_column(const struct operator_plan *plan, const char *name);
const struct query_fields *operator_plan_input_fields(const struct operator_plan *plan,
                                                      size_t input);
/* Returns true if the query uses the field that has this index in the input. */
bool operator_plan_uses_field(const struct operator_plan *plan, size_t input, size_t field);
/* Returns true if the plan can continue with the positions and the state of the earlier one. */
bool operator_plan_continues(const struct operator_plan *plan, const struct operator_plan *earlier);
/* Returns true if both plans have the same SELECT, apart from blanks and comments. */
bool operator_plan_has_same_select(const struct operator_plan *plan,
                                   const struct operator_plan *earlier);
/* Returns false if a source now gives other values to a column that the earlier plan used. */
bool operator_plan_has_same_columns(const struct operator_plan *plan,
                                    const struct operator_plan *earlier);
/* For a plan that continues the earlier one, and has the same columns: returns true if it would
 * have computed the same state from the records so far. */
bool operator_plan_has_same_state(const struct operator_plan *plan,
                                  const struct operator_plan *earlier);
/* Returns a column that the reader takes from the input, and that the view's new plan lacks or
 * writes in a type that the reader would round. Returns NULL if there is none. */
const char *operator_plan_lost_column(const struct operator_plan *reader, size_t input,
                                      const struct operator_plan *plan,
                                      const struct operator_plan *earlier);
/* Replaces a new plan with an equivalent one that continues the earlier one, if there is such a
 * plan. Errors: ERR_NO_MEMORY and those of the meter. */
enum err operator_plan_inherit(struct operator_plan **plan, const struct operator_plan *earlier,
                               struct query_meter *meter);
void operator_plan_free(struct operator_plan *plan); /* NULL is allowed */

/* A topic that the query reads. A topic that is used both as a stream and through LATEST is two
 * inputs. */
struct operator_input {
    struct slice name;
    bool is_table; /* LATEST: every task reads all of it, from its beginning */
    /* A table whose rows are in the changelog, so that they outlast its records. */
    bool is_stored;
    bool is_changing; /* a stored table whose records replace and delete rows */
    /* Its view supplies the watermark; see operator_read.watermark_ms. */
    bool is_watermark_given;
    /* The members of struct operator_record that the query uses. The others may be left null. */
    bool uses_key;
    bool uses_value;
    bool uses_subject;
    bool uses_time_types;
    bool uses_marks;
};

struct operator_summary {
    const struct syntax_statement *statement;
    const char *kind; /* "pass", "fold", "hold", "rank" or "chain" */
    struct operator_input inputs[OPERATOR_INPUTS_MAX];
    size_t input_count;
    bool is_changing;    /* later output replaces earlier output of its key: compact the topic */
    bool is_split;       /* parallelism needs the stages OPERATOR_SPLIT and OPERATOR_KEYED */
    bool waits;          /* output waits for the watermark */
    bool uses_watermark; /* also only to drop late records or old state */
    bool is_ordered;     /* by ORDER BY, which holds only within a partition of the target */
    bool can_restate;    /* it changes rows, and its state determines all of them */
    bool has_wildcard;   /* it may read fields that it does not name; not set for a chain */
    /* Describes the layout of the state; see operator_plan_continues(). */
    struct slice signature;
    /* Of the result of operator_plan_new(). PLAN_MEANING_COUNT if it is not known. */
    enum plan_meaning meaning;
    const char *note; /* a warning for the creator, or NULL */
    /* The rows of EXPLAIN. */
    struct operator_property {
        const char *name;
        const char *value;
    } * properties;
    size_t property_count;
};
const struct operator_summary *operator_plan_summary(const struct operator_plan *plan);

/* --- Tasks --- */

struct operator_task; /* one thread at a time may use it */

enum operator_stage {
    OPERATOR_WHOLE, /* reads the inputs and writes the target */
    /* Reads the inputs and writes the by-key topic, which has one partition for each task. */
    OPERATOR_SPLIT,
    /* Reads its partition of the by-key topic as the input number summary.input_count, and tables
     * if it needs them. Writes the target. */
    OPERATOR_KEYED,
};

struct operator_options {
    const struct operator_plan *plan; /* must outlive the task */
    const char *path;                 /* of the state file, whose directory exists */
    const char *vfs;                  /* the name of a SQLite VFS; NULL: the default */
    struct query_meter *meter;        /* for cancellation; a failed call clears its err */
    enum operator_stage stage;
    uint32_t task_index;    /* below the option parallelism */
    size_t cache_size;      /* in bytes, of SQLite's page cache, and again of state in memory */
    size_t step_size;       /* a step stops when it has produced about this many bytes */
    size_t record_size_max; /* of an output record's key, value and headers together */
    size_t generation;      /* a file of another one is replaced */
    bool may_revise;        /* steps may have a revision */
    bool keeps_functions;   /* see library.h */
    uint64_t seed;          /* for hash tables */
};

/* All functions below that can fail describe the error in operator_message() and roll back.
 *   ERR_NO_MEMORY, ERR_DISK_FULL, ERR_IO, ERR_CANCELLED, ERR_TIMEOUT: try again later.
 *   ERR_CORRUPT: the file is damaged. Call operator_reset() and restore it.
 *   ERR_INVALID: an error that belongs to no single record. Pause the query.
 *   ERR_OUT_OF_RANGE: the same, but a step with may_skip passes it. */

/* Opens the file. One that is missing, damaged or made for another plan is replaced by an empty
 * one. Time before this call does not count as idle time, so close the task of a paused query. */
enum err operator_open(const struct operator_options *options, struct operator_task **out,
                       struct diag *diag);
void operator_close(struct operator_task *task); /* rolls back; NULL is allowed */
const char *operator_message(const struct operator_task *task);
/* Replaces the file with an empty one. After an error the task can only be closed. */
enum err operator_reset(struct operator_task *task);

/* Returns the values of the last operator_commit(), or 0 for an empty file. A chain writes its file
 * only at some commits, so after a crash it has the state and the mark of an earlier one. */
struct operator_mark {
    int64_t offset;  /* the file contains the changelog below this offset */
    int64_t time_ms; /* for the caller, to recognize a file that is older than the tombstones */
};
struct operator_mark operator_mark(const struct operator_task *task);
/* Applies a committed changelog record; a null value is a tombstone. Keys that do not begin with
 * 'p', 'g', 'h' or 'n' are ignored. Call operator_commit() at the end, and at will in between. */
enum err operator_restore(struct operator_task *task, struct slice key, struct slice value);
/* Makes the step or the restored records permanent. A step without changelog records needs no Kafka
 * transaction, but it must be committed here too. */
enum err operator_commit(struct operator_task *task, struct operator_mark mark);
/* Undoes everything since the last commit. After an error the task can only be closed. */
enum err operator_rollback(struct operator_task *task);

/* Sets the number of an input's partitions. Call it for each input before the first step, and
 * between steps when it changes. Errors: ERR_NO_MEMORY. */
enum err operator_set_partitions(struct operator_task *task, size_t input, uint32_t count);
struct operator_position {
    bool is_read;         /* this task reads the partition */
    bool is_idle;         /* as of the last step */
    int64_t offset_next;  /* -1: nothing was read yet, and the caller chooses the start */
    int64_t watermark_ms; /* read the partitions with the lowest first */
};
struct operator_position operator_position(const struct operator_task *task, size_t input,
                                           uint32_t partition);
/* Sets a position between steps. The next step stores it, unless that step is rolled back. Moving
 * backwards in a table without is_stored forgets the rows of that partition. */
void operator_seek(struct operator_task *task, size_t input, uint32_t partition, int64_t offset);
/* Announces that all partitions of a table with is_changing are read again from their beginning.
 * The output waits for their ends, and the rows that did not appear again are then deleted. It
 * lasts like operator_seek(). */
void operator_reread(struct operator_task *task, size_t input);
uint64_t operator_state_size(const struct operator_task *task); /* in bytes, at the last commit */

/* --- Steps --- */

struct operator_record {
    int64_t offset;
    int64_t timestamp_ms;
    struct slice whole; /* as stored, with its length prefix */
    struct slice raw_key;
    struct slice raw_value;
    struct slice key; /* the raw bytes, or what a schema decodes them to */
    struct slice value;
    struct slice subject;
    struct slice time_types;
    struct slice marks;      /* of the value, from query_decode_marked(); suitably aligned */
    bool has_unknown_schema; /* makes it a dead letter */
};

/* Consecutive committed records of one partition, from its position on. */
struct operator_read {
    size_t input;
    uint32_t partition;
    const struct operator_record *records;
    size_t count;        /* may be 0 */
    int64_t offset_next; /* after the records, and after any markers and gaps that follow */
    /* Nothing follows, and no transaction is open. A partition without a read in a step is not at
     * its end. For an input with is_watermark_given, set it only while the view has no pending
     * output (operator_result.has_pending), because it allows the partition to become idle. */
    bool is_at_end;
    /* The partition has not been read up to where it, or the sources of its view, ended when the
     * query was created. */
    bool is_backfill;
    /* A view writes the partition, but gives no watermark for the time column. The watermark of the
     * partition's records then counts only up to watermark_ms. */
    bool is_capped;
    /* For an input with is_watermark_given: the least operator_result.watermark_ms of the view's
     * tasks whose output up to then is below offset_next, or OPERATOR_NO_TIME. */
    int64_t watermark_ms;
};

/* The work of a step after CREATE OR REPLACE. The task keeps a table that has for each key of the
 * output the row that the target should have, and the one that it has. */
struct operator_revision {
    enum operator_revise_action {
        OPERATOR_REPLAY,  /* an ordinary step, within the bounds of the watermark */
        OPERATOR_CLEAR,   /* empties the table */
        OPERATOR_RESTATE, /* outputs all rows of the state, if the plan has can_restate */
        OPERATOR_COMPARE, /* notes the records as the rows of the target */
        OPERATOR_RELEASE, /* outputs the differences, and empties the table */
    } action;
    /* For the output of REPLAY and RESTATE. */
    enum operator_revise_output { OPERATOR_WRITE, OPERATOR_DISCARD, OPERATOR_COLLECT } output;
    int64_t watermark_ms_min;
    int64_t watermark_ms_max;
    const struct operator_record *records; /* only whole, raw_key and raw_value are used */
    size_t record_count;
};
/* Finds how far a task of any plan has written its output, from its last changelog records 'p' and
 * 'b', which may be null. Appends for each stream input the number of its partitions and
 * their positions, as values of values.h. Returns the watermark. */
int64_t operator_revise_boundary(struct slice progress, struct slice earlier, size_t stream_count,
                                 struct text *out);
/* Returns 31 bits that are equal for plans whose watermarks are comparable, or 0 without one. */
uint32_t operator_revise_time_id(const struct operator_plan *plan);

/* The default of the option on_idle. WAIT leaves the choice to the statement. */
enum operator_on_idle {
    OPERATOR_IDLE_WAIT,
    OPERATOR_IDLE_ADVANCE,
    OPERATOR_IDLE_UNKNOWN, /* it waits, with a warning while that holds output back */
};
#define OPERATOR_IDLE_ADVICE                                                                       \
    "Results wait for a later record, although version 0.3, which created the query, wrote them "  \
    "by the clock. Choose with CREATE OR REPLACE and the option on_idle = 'advance' or 'wait'."

/* A step may take only some of the records; operator_position() tells where to go on. It takes
 * records of streams only if every partition of every table has a read with is_at_end. */
struct operator_step {
    const struct operator_read *reads;
    size_t read_count;
    const struct operator_revision *revision; /* or NULL */
    int64_t wall_ms;                          /* since 1970 */
    int64_t monotonic_ms;                     /* measures idle time */
    int64_t idle_from_ms;                     /* no partition is idle before this monotonic time */
    bool may_skip;                            /* a user has resumed the query after a loss */
    enum operator_on_idle on_idle;
};

struct query_value;
struct operator_output {
    struct build_record record;
    /* The input's partition, to be taken modulo the target's count; -1: choose by the key. */
    int32_t partition;
    bool is_deletion;     /* for PostgreSQL, instead of a tombstone: the value is the old row */
    struct slice subject; /* the column _subject, or null */
    /* For a sink into a table, instead of the members above: a value for each of
     * operator_plan_fields() that is NULL or fits its type. Timestamps are in microseconds. */
    const struct query_value *cells;
};

#define OPERATOR_HEADER_REASON    "Leat-Reason"
#define OPERATOR_HEADER_MESSAGE   "Leat-Message"
#define OPERATOR_HEADER_TOPIC     "Leat-Topic"
#define OPERATOR_HEADER_PARTITION "Leat-Partition"
#define OPERATOR_HEADER_OFFSET    "Leat-Offset"

struct operator_dead_letter {
    struct build_record record; /* with the headers that give its origin and reason */
    /* "late", "no_time", "not_json", "bad_value", "unknown_schema", "sql_error" or "too_large" */
    const char *reason;
    const char *message;
    size_t input;
    uint32_t partition;
    int64_t offset; /* -1 for a row of a group or window, which has no single origin */
};

struct operator_change {
    struct slice key;
    struct slice value; /* null: a tombstone */
};

/* Valid until the next step. It may point into the records of the step. */
struct operator_result {
    const struct operator_output *outputs;
    size_t output_count;
    const struct operator_dead_letter *dead_letters; /* whatever on_error says */
    size_t dead_letter_count;
    const struct operator_change *changes; /* in order, until the commit; none if nothing changed */
    size_t change_count;
    uint64_t record_count; /* records taken from streams */
    uint64_t late_count;
    uint64_t rounded_count;     /* timestamps in the rows of a table that have lost nanoseconds */
    int64_t input_watermark_ms; /* the query's watermark */
    /* The partition that holds it back; behind_partition is -1 if there is none. */
    size_t behind_input;
    int32_t behind_partition;
    int64_t watermark_ms; /* of the output, for views that read it */
    const char *warning;  /* about times or columns that look wrong, or NULL */
    bool has_pending;     /* state is waiting for the watermark */
    bool is_withheld;     /* the output does not yet reflect the records that were taken */
    bool is_revised;      /* CLEAR, RESTATE or RELEASE has ended */
    bool has_more;        /* the next step is due at once, and takes no records */
    /* The monotonic time at which a step is due even without new records, or OPERATOR_NEVER. */
    int64_t due_ms;
};

void operator_set_step_size(struct operator_task *task, size_t size); /* between steps */
/* Evaluates one step, which the caller then commits or rolls back. */
enum err operator_step(struct operator_task *task, const struct operator_step *step,
                       struct operator_result *out);
