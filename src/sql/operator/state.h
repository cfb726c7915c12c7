// The plan and the task, and the functions that the files of this room share.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/map.h"
#include "sql/operator/operator.h"
#include "sql/plan/chain.h"
#include "sql/query/pushdown.h"
#include "sql/query/row.h"
#include "sql/query/sandbox.h"
#include "sql/query/values.h"
#include "sql/syntax/select.h"

#define OPERATOR_TIME_MS_MAX    (INT64_C(1) << 60) /* so that sums with durations cannot overflow */
#define OPERATOR_FOREVER        INT64_MAX          /* the time of state that belongs to no window */
#define OPERATOR_FOREIGN_RECORD "The by-key topic has a record that no task wrote."

enum operator_state_limit {
    OPERATOR_PROBES_MAX = 8, /* indexes on the rows of one input */
    OPERATOR_PROBE_COLUMNS_MAX = 4,
    OPERATOR_TERMS_MAX = 256, /* keys, sort terms, aggregates or columns of a group */
    OPERATOR_COLUMNS_MAX = 2000,
    OPERATOR_PIECE_BITS = 16, /* of the id of a held row, for its index in its piece */
};

/* --- Plans --- */

/* The versions of saved plans after the first; see plan_saved.c. */
enum operator_plan_version {
    OPERATOR_PLAN_TYPED = 2,
    OPERATOR_PLAN_STAGED,
    OPERATOR_PLAN_FUSED,
    OPERATOR_PLAN_FAST
};

/* The last three are the forms of hold. */
enum operator_kind {
    OPERATOR_PASS,
    OPERATOR_FOLD,
    OPERATOR_RANK,
    OPERATOR_CHAIN,
    OPERATOR_WINDOWS,
    OPERATOR_SESSIONS,
    OPERATOR_SPANS,
};

/* Columns that a join compares with =. Their hash is indexed. */
struct operator_probe {
    int columns[OPERATOR_PROBE_COLUMNS_MAX];
    int count;
};

/* The columns of an input are those of every topic, then its fields, then those of its window. */
struct operator_source {
    struct query_fields fields;
    struct slice declared_time; /* null without a WATERMARK */
    int64_t delay_ms;
    int time_column;
    int column_count; /* without those of the window */
    int route_column; /* of a span: rows with equal values go to the same task; -1 if none */
    bool has_window;
    bool uses_fields;
    bool needs_time; /* chain: a record without a time is a dead letter */
    bool is_untimed; /* chain: it does not hold the watermark back */
    int *slots;      /* for each column, its index in used, or -1 */
    int *used;       /* the columns that the query reads, in ascending order */
    size_t used_count;
    struct operator_probe probes[OPERATOR_PROBES_MAX];
    int probe_count;
};

enum operator_role {
    OPERATOR_MEMBER,
    OPERATOR_OMITTED,
    OPERATOR_KEY,
    OPERATOR_VALUE,
    OPERATOR_HEADERS,
    OPERATOR_TIMESTAMP,
    OPERATOR_SUBJECT,
};

struct operator_column {
    enum operator_role role;
    uint8_t mark;                 /* for values that have lost their own, as in a sort */
    struct syntax_data_type type; /* decides the form of the output; ANY in plans of version 1 */
    const char *name;
    struct slice label; /* the name in JSON, with its colon */
    int64_t lag_ms;     /* at most this much below the output's watermark; -1 if it is no time */
};

enum operator_function {
    OPERATOR_COUNT,
    OPERATOR_SUM,
    OPERATOR_TOTAL,
    OPERATOR_AVG,
    OPERATOR_MIN,
    OPERATOR_MAX,
    OPERATOR_DISTINCT,
};

struct operator_order {
    bool is_descending;
    bool has_nulls_first;
};

struct operator_plan {
    struct arena arena;
    struct syntax_statement statement;
    struct operator_summary summary;
    struct operator_source sources[OPERATOR_INPUTS_MAX];
    struct slice saved;
    int64_t version;
    operator_frozen_fn frozen;
    struct query_fields fields; /* of the output */
    enum operator_kind kind;
    /* The rows of scan_sql are the results, except in fold and rank. There they consist of
     * key_count keys, extra_count more values, and the arguments or columns; result_sql then reads
     * one row of the table leat_row, whose columns are row_columns. */
    const char *scan_sql;
    const char *result_sql;
    const char *row_columns;
    size_t scan_count;
    size_t key_count; /* in windows and sessions: keys that follow the results */
    size_t extra_count;
    const struct operator_direct *direct; /* evaluates most records instead, or NULL */
    bool is_streaming; /* one run of scan_sql may read many records; see scan.c */
    bool is_copy;      /* the output is the input record */
    bool is_final;
    struct operator_column *columns;
    size_t column_count;
    /* The types of operator_defaults.keys, or NULL. Like those of columns, they decide the form. */
    const struct syntax_data_type *key_types;
    int64_t timestamp_lag_ms; /* like operator_column.lag_ms, for the records' timestamps */
    int64_t size_ms;          /* of windows, or the gap of sessions; 0 without them */
    int64_t slide_ms;
    /* fold */
    enum operator_function functions[OPERATOR_TERMS_MAX];
    size_t function_count;
    struct slice layout;              /* see plan_keep.c */
    size_t terms[OPERATOR_TERMS_MAX]; /* for each term of GROUP BY, its column in leat_row */
    size_t term_count;
    /* rank */
    struct operator_order orders[OPERATOR_TERMS_MAX];
    size_t place_column; /* in leat_row */
    int64_t place_count;
    bool is_first_only; /* deduplication */
    /* hold */
    size_t driver; /* the input whose rows are evaluated one by one */
    int64_t before_ms;
    int64_t after_ms;
    int session_columns[OPERATOR_TERMS_MAX];
    size_t session_count;
    /* chain; the topic->tag of a SCAN is the index of its input */
    struct plan_chain chain;
    bool has_lookups[PLAN_TABLE + 1]; /* among the stages of each part */
    int **scan_columns;               /* for each SCAN, the columns of its input that it names */
};

/* --- Connections (table.c) --- */

struct operator_task;
struct operator_connection {
    sqlite3 *db;
    struct query_sandbox sandbox;
    const struct operator_plan *plan;
    struct operator_plan *learning; /* while planning: receives the used columns and the probes */
    struct operator_task *task;     /* NULL while planning */
};
/* Restricts the connection, and adds the tables leat_new_I, which has the current row of input I,
 * leat_held_I, which has its stored rows, and leat_row. Returns SQLite's result code. */
NODISCARD int operator_table_add_all(struct operator_connection *connection);
/* Returns the mark that all known values of a field have, or 0. */
uint8_t operator_table_mark(const struct query_field *field);

/* --- Tasks --- */

/* A record, or what was kept of it. */
struct operator_row {
    const struct operator_record *record; /* NULL: the columns are in values */
    struct query_value *values;           /* of the used columns, or NULL */
    size_t input;
    uint32_t partition;
    int64_t offset;
    int64_t timestamp_ms;
    int64_t time_ms;
    struct slice raw_key;
};

struct operator_partition {
    int64_t offset_next;
    int64_t watermark_ms;
    int64_t arrival_ms; /* monotonic; OPERATOR_NO_TIME before the first step */
    int64_t cap_ms;     /* with is_capped: see operator_read.is_capped */
    bool is_capped;
    bool is_at_end;
    bool is_idle;
    bool must_clear; /* of a table */
};

struct operator_partitions {
    struct operator_partition *list;
    uint32_t count;
    bool is_counted; /* the caller has set count */
};

/* With the positions, this is the changelog record 'p'. */
struct operator_progress {
    int64_t watermark_ms;
    int64_t output_watermark_ms;
    /* The end of the last closed window, or the time and id of the last evaluated row. */
    int64_t done_ms;
    int64_t done_id;
    int64_t emitted_count; /* rows of a window that is partly written */
    int64_t piece_next;
    bool has_more;
    bool is_idle;
    struct text done_key; /* the last group of a window that is partly written */
};

enum operator_sql {
#define SQL(name, text) OPERATOR_SQL_##name,
#include "sql/operator/file.def"
#undef SQL
    OPERATOR_SQL_COUNT
};

/* Takes the rows that the current record has produced. */
typedef void (*operator_consume_fn)(struct operator_task *task, struct slice rows);
/* Makes the next row the current one. Returns false at the end, also when it is called again. */
typedef bool (*operator_next_fn)(struct operator_task *task);

struct operator_kind_ops {
    operator_consume_fn consume;
    /* The others may be NULL. */
    void (*flush)(struct operator_task *task); /* after the input of a step */
    /* Does what the watermark allows, until the step is full. */
    void (*close)(struct operator_task *task);
    /* Returns the watermark that the next work waits for, or OPERATOR_NEVER. */
    int64_t (*pending)(struct operator_task *task);
    /* Outputs the current rows from the position on, which is empty at first. Returns false, with
     * a new position, if the step became full first. */
    bool (*restate)(struct operator_task *task, struct text *position);
};
extern const struct operator_kind_ops operator_fold_ops, operator_rank_ops, operator_hold_ops;

struct operator_fields {
    struct query_row_context context;
    struct query_row row;
};

/* Functions that take a task record their first error in err, and do nothing useful after it. */
struct operator_task {
    struct operator_options options;
    const struct operator_plan *plan;
    struct operator_connection connection;
    struct operator_prepared *prepared[OPERATOR_SQL_COUNT];
    sqlite3_stmt *scan;
    sqlite3_stmt *result;
    enum err err;
    struct diag diag;
    struct operator_mark mark;
    uint64_t state_size;
    size_t charged_size; /* see memory.h */
    struct operator_progress progress;
    struct text stored; /* the record 'p' as the changelog has it */
    /* The inputs, then the by-key topic, then the tasks that write it. */
    struct operator_partitions partitions[OPERATOR_INPUTS_MAX + 2];
    struct operator_fields *fields; /* for each input, while the file is open */
    /* A column that the schema of its latest record lacked, or NULL. */
    const struct query_field *absent;
    struct diag warning; /* about that column */
    int nan_count; /* the NaNs that SQLite has read for this record, less those in its results */
    bool has_tombstones; /* the file's table of that name may have rows */
    /* The step */
    const struct operator_step *step;
    struct operator_result *out;
    size_t read_index;
    size_t record_index;
    size_t produced_size;
    struct arena arena;  /* for the result */
    struct text outputs; /* arrays of the result's structs */
    struct text dead_letters;
    struct text changes;
    /* The current row (scan.c) */
    struct operator_row row;
    bool has_row;
    bool is_first_row; /* of operator_scan_run() */
    bool is_extracted;
    operator_next_fn next;
    operator_consume_fn consume;
    struct text rows;
    struct slice shipped; /* KEYED: the row that the first stage has computed */
    /* The rows that the tables show */
    int64_t window_start_ms;
    int64_t window_end_ms;
    int64_t only_id; /* the only visible row of window_input, or -1 */
    size_t only_input;
    struct text session_key;
    const struct query_value *result_row;
    /* fold and rank: the groups of the step */
    struct map groups;
    struct arena group_arena;
    /* hold */
    struct operator_piece {
        struct text rows;
        int64_t number;
        int64_t count;
    } pieces[OPERATOR_INPUTS_MAX];
    struct operator_resident *resident; /* NULL until it is used */
    struct operator_rows *sweep;
    int64_t swept_ms; /* sessions: like done_ms and done_id, but from the start after a restore */
    int64_t swept_id;
    struct operator_chain *chain; /* NULL for the other operators */
    /* Scratch space, which lasts only for a step or a restore */
    struct query_value *values[5]; /* OPERATOR_COLUMNS_MAX each; see enum operator_scratch */
    struct text key, value, loaded, column, json, name;
};
enum operator_scratch {
    OPERATOR_SCANNED,
    OPERATOR_HELD,
    OPERATOR_LOADED,
    OPERATOR_RESULTS,
    OPERATOR_TAKEN, /* the row that a stage of a chain is taking */
};

static inline int64_t operator_state_floor(int64_t time_ms, int64_t unit_ms)
{
    return time_ms - (time_ms % unit_ms + unit_ms) % unit_ms;
}

/* Returns the units of an input's time column in one millisecond. */
static inline int64_t operator_state_time_unit(const struct operator_source *source)
{
    int field = source->time_column - QUERY_COLUMN_FIELDS;
    return field >= 0 && source->fields.list[field].type.kind == SYNTAX_TIMESTAMP &&
                   source->fields.list[field].type.precision == 6
               ? 1000
               : 1;
}

/* The input may also be the by-key topic, or the list of its senders. */
static inline bool operator_state_is_table(const struct operator_task *task, size_t input)
{
    return input < task->plan->summary.input_count && task->plan->summary.inputs[input].is_table;
}

static inline int64_t operator_state_watermark(const struct operator_partition *partition)
{
    return partition->is_capped ? MIN(partition->watermark_ms, partition->cap_ms)
                                : partition->watermark_ms;
}

static inline bool operator_state_is_large(const struct operator_task *task)
{
    return task->err || task->produced_size + task->groups.count * 256 >= task->options.step_size;
}

/* Whether the step should end, because of its size or its time. Work that a later step would have
 * to repeat is followed by query_meter_begin_slice(), so that each step makes progress. */
static inline bool operator_state_is_full(const struct operator_task *task)
{
    return operator_state_is_large(task) || task->options.meter->is_overdue;
}

/* file.c */
void operator_file_fail(struct operator_task *task, enum err err, const char *message);
/* Records the error for a result code of SQLite. Returns true for SQLITE_ROW. */
bool operator_file_check(struct operator_task *task, int result);
/* Fails the task if a text has run out of memory, and returns its bytes. */
struct slice operator_file_bytes(struct operator_task *task, const struct text *text);
void *operator_file_allocate(struct operator_task *task, struct arena *arena, size_t size);
struct slice operator_file_copy(struct operator_task *task, struct arena *arena,
                                struct slice bytes);
void operator_file_open(struct operator_task *task);
/* Prepares a statement of the plan, unless sql is NULL. */
void operator_file_prepare_user(struct operator_task *task, const char *sql, sqlite3_stmt **out);
void operator_file_close(struct operator_task *task);
void operator_file_remove(struct operator_task *task);
void operator_file_execute(struct operator_task *task, const char *sql);
struct operator_query {
    enum operator_sql sql;
    size_t input;
    int probe;
    int64_t numbers[3];     /* ?1 to ?3 */
    struct slice blobs[2];  /* ?4 and ?5; they are copied */
    const uint64_t *hashes; /* from ?6 on */
};
/* Runs a statement to its first row. Returns NULL if there is none; otherwise the caller must run
 * it to its end with operator_file_next(), or reset it. */
sqlite3_stmt *operator_file_query(struct operator_task *task, const struct operator_query *query);
sqlite3_stmt *operator_file_next(struct operator_task *task, sqlite3_stmt *rows);
/* Returns the first column of the first row, or OPERATOR_NEVER if it is missing or NULL. */
int64_t operator_file_number(struct operator_task *task, const struct operator_query *query);
struct slice operator_file_blob(struct operator_task *task, sqlite3_stmt *rows, int column);
/* Returns a column that was stored as ?5, after checking its CRC. */
struct slice operator_file_data(struct operator_task *task, sqlite3_stmt *rows, int column);
void operator_file_take(struct operator_task *task, struct slice *bytes, struct query_value *out,
                        size_t count);

/* entry.c: state that is addressed by a time and a key, in the file and in the changelog */
/* Returns null if there is no such entry. The value is valid until the next call. */
struct slice operator_entry_get(struct operator_task *task, int64_t time_ms, struct slice key);
/* A null value deletes the entry. */
void operator_entry_set(struct operator_task *task, int64_t time_ms, struct slice key,
                        struct slice value);
void operator_entry_restore(struct operator_task *task, struct slice key, struct slice value);
void operator_entry_purge(struct operator_task *task, int64_t below_ms);
/* For the option ttl: sets the time from which the entries that begin with key are kept. */
void operator_entry_touch(struct operator_task *task, struct slice key, int64_t time_ms);
void operator_entry_expire(struct operator_task *task);
int64_t operator_entry_next_expiry(struct operator_task *task);
/* Returns the step's groups in the order of their keys. A group begins with the slice of its key.
 */
void **operator_entry_sort_groups(struct operator_task *task);

/* revise.c */
/* Does the work of step->revision. For OPERATOR_REPLAY, call it after the evaluation. */
void operator_revise_step(struct operator_task *task, const struct operator_kind_ops *ops);
void operator_revise_restore(struct operator_task *task, struct slice key, struct slice value);
/* Call it after the evaluation, before task->stored is replaced. */
void operator_revise_note(struct operator_task *task, bool had_more);

/* progress.c */
void operator_progress_resize(struct operator_task *task, size_t input, uint32_t count);
bool operator_progress_reads(const struct operator_task *task, size_t input, uint32_t partition);
void operator_progress_encode(const struct operator_task *task, bool is_tables, struct text *out);
/* Null bytes give the initial state. */
void operator_progress_decode(struct operator_task *task, bool is_tables, struct slice bytes);
/* Notes which partitions have records and which are at their end. */
void operator_progress_begin(struct operator_task *task);
/* KEYED: notes that a task of the first stage is not idle, before that is stored. */
void operator_progress_wake(struct operator_task *task);
/* Moves the watermark after the input of a step. */
void operator_progress_advance(struct operator_task *task, int64_t pending_ms);
/* Returns true if all partitions of the streams are idle. */
bool operator_progress_is_idle(const struct operator_task *task);
int64_t operator_progress_due(const struct operator_task *task, int64_t pending_ms);
/* The time of the oldest rows that open windows contain. */
int64_t operator_progress_open_from(const struct operator_task *task);
/* The end of the first open window that contains the time; OPERATOR_NEVER stays as it is. */
int64_t operator_progress_window_end(const struct operator_task *task, int64_t time_ms);

/* scan.c */
/* Sets which members of struct operator_record the used columns need. */
void operator_scan_needs(const struct operator_source *source, struct operator_input *input);
/* Prepare and end the reading of fields, for one connection. */
void operator_scan_open(struct operator_task *task);
void operator_scan_close(struct operator_task *task);
/* Returns the fields of the current record. */
struct query_row *operator_scan_fields(struct operator_task *task);
struct query_value operator_scan_column(struct operator_task *task, int column);
/* Writes a dead letter and returns false if the fields of the current record cannot be read. */
bool operator_scan_check(struct operator_task *task);
/* Returns the bytes that identify the current record's row in a table, or null if it has none. Call
 * it before any field is read. They are valid until the next call. */
struct slice operator_scan_name(struct operator_task *task);
/* Returns false if the current record has no time. */
NODISCARD bool operator_scan_time(struct operator_task *task, int64_t *out_ms);
/* Appends the origin of the current row, or its used columns. */
void operator_scan_put_origin(struct operator_task *task, struct text *out);
void operator_scan_put_columns(struct operator_task *task, struct text *out);
void operator_scan_take_origin(struct operator_task *task, struct slice *bytes,
                               struct operator_row *out);
/* Passes the rows of the current record to consume, and moves to the next record. */
bool operator_scan_advance(struct operator_task *task);
/* Runs the statement for every row that next gives. Without one, a row is its used columns. */
void operator_scan_run(struct operator_task *task, sqlite3_stmt *statement, operator_next_fn next,
                       operator_consume_fn consume);
/* Steps a user's statement. Returns SQLITE_ROW with the row in out, SQLITE_DONE, or SQLITE_ERROR
 * with a message in diag. In the last case err is set only if the data is not at fault. */
int operator_scan_step(struct operator_task *task, sqlite3_stmt *statement,
                       struct query_value *out);

/* direct.c */
/* Puts the row of the current record, if it has one, into task->rows. Returns false if SQLite must
 * evaluate the record. */
bool operator_direct_run(struct operator_task *task);

/* input.c */
/* Reads the tables, and then the streams if the tables are complete. Returns whether they are. */
bool operator_input_read(struct operator_task *task, operator_consume_fn consume);
/* The parts of this, for a chain: makes a record the current one, checks it and notes its time, and
 * ends a read whose records were all taken. admit returns false for a dead letter. */
void operator_input_set_row(struct operator_task *task, const struct operator_read *read,
                            const struct operator_record *record);
bool operator_input_admit(struct operator_task *task, struct operator_partition *partition);
void operator_input_finish(struct operator_task *task, const struct operator_read *read);
/* SPLIT: writes rows, or the watermark, to the by-key topic. */
void operator_input_ship(struct operator_task *task, struct slice rows);
void operator_input_ship_watermark(struct operator_task *task);
/* Writes task->value to the partition of the by-key topic that the hash chooses. */
void operator_input_ship_value(struct operator_task *task, uint64_t hash);
/* KEYED: applies the current record and returns true, unless it has a row. */
bool operator_input_take_watermark(struct operator_task *task);

/* output.c */
struct operator_defaults {
    const struct operator_row *row; /* gives the key and partition; NULL: keys do */
    const struct query_value *keys;
    size_t key_count;
    int64_t timestamp_ms;
    bool is_tombstone;
};
/* Writes a result row. If it cannot be written, writes a dead letter and returns false. */
bool operator_output_add(struct operator_task *task, const struct query_value *results,
                         const struct operator_defaults *defaults);
/* Writes the results of the current row, all or none. */
void operator_output_pass(struct operator_task *task, struct slice rows);
/* In cells.c. Like operator_output_add(), for a sink into a table. */
bool operator_cells_add(struct operator_task *task, const struct query_value *results,
                        const struct operator_row *row);
/* SQLite has no NaN, so that of an Iceberg sink is a marked NULL. */
bool operator_cells_is_nan(const struct query_value *value);
/* Makes the record a dead letter, because SQL has taken a NaN for NULL. */
void operator_cells_reject_nan(struct operator_task *task, const struct operator_row *row);
void operator_output_append(struct operator_task *task, const struct operator_output *output);
void operator_output_reject(struct operator_task *task, const struct operator_row *row,
                            const char *reason, const char *message);
/* The changelog key is the concatenation of head and key. */
void operator_output_change(struct operator_task *task, struct slice head, struct slice key,
                            struct slice value);

/* held.c: the stored rows of an input */
/* data is a row's origin and used columns. */
void operator_held_insert(struct operator_task *task, int64_t id, struct slice data);
void operator_held_insert_piece(struct operator_task *task, int64_t number, struct slice bytes);
/* Reads a row's origin, and its columns into values[OPERATOR_LOADED]. hashes are zero at first, and
 * get the hash of each probe. */
void operator_held_describe(struct operator_task *task, struct slice data, struct operator_row *out,
                            uint64_t hashes[OPERATOR_PROBES_MAX]);
/* Writes a piece, or its tombstone, to the changelog. */
void operator_held_change(struct operator_task *task, size_t input, int64_t number,
                          struct slice value);
/* Appends the key of the session of a row, given its used columns. */
void operator_held_put_session(const struct operator_plan *plan, const struct query_value *values,
                               struct text *out);
void operator_held_add(struct operator_task *task, struct slice columns);
void operator_held_flush(struct operator_task *task);
void operator_held_restore(struct operator_task *task, struct slice key, struct slice value);
/* Runs a DELETE that returns ids, and writes tombstones for the pieces that it empties. */
void operator_held_delete(struct operator_task *task, const struct operator_query *query);
