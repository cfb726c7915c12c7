// A task: the part of a query that owns one partition of its state topic.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "sql/continuous/follow.h"
#include "sql/continuous/port.h"
#include "sql/continuous/revision.h"
#include "sql/continuous/sink.h"
#include "sql/continuous/state.h"
#include "sql/query/decode.h"

#define CONTINUOUS_TASK_PAUSED       "A user paused the query."
#define CONTINUOUS_TASK_RATE_SECONDS 10

/* The first byte of the runtime's own keys in the state topic. Each step ends with its progress and
 * then the sink's records. The keys of an outbox go on with a big-endian 32-bit number, and the
 * values are batches. The last files of an Iceberg table are described in lake.c.
 */
#define CONTINUOUS_TASK_KEY_PROGRESS 'r'
#define CONTINUOUS_TASK_KEY_OUTBOX   'o'
#define CONTINUOUS_TASK_KEY_FILES    't'

/* The mark of a state file that has steps which are not committed; see is_holding. */
#define CONTINUOUS_TASK_UNCOMMITTED INT64_MAX

/* Why a task does not run, and what makes it run again. A change to one of its topics does so in
 * each case. */
enum continuous_halt {
    CONTINUOUS_HALT_NONE,
    CONTINUOUS_HALT_RETRY,  /* a shortage: a delay */
    CONTINUOUS_HALT_RIGHTS, /* the return of the creator's rights */
    CONTINUOUS_HALT_ERROR,  /* an error or a user: RESUME */
    CONTINUOUS_HALT_LOSS,   /* input is lost: RESUME, which skips it */
};

/* Whether a receiver that refuses all rows is itself at fault. A step ends the doubt. */
enum continuous_doubt {
    CONTINUOUS_DOUBT_NONE,
    CONTINUOUS_DOUBT_REPORTED,  /* the task has paused for that reason */
    CONTINUOUS_DOUBT_DISMISSED, /* a statement has then started it again */
};

enum continuous_state {
    CONTINUOUS_STATE_RUNNING, /* a query has the greatest state of its tasks */
    CONTINUOUS_STATE_STARTING,
    CONTINUOUS_STATE_RETRYING,
    CONTINUOUS_STATE_PAUSED,
    CONTINUOUS_STATE_DROPPING,
};

/* The committed state of a task. Core 0 owns it. */
struct continuous_status {
    enum continuous_state state;
    struct diag reason;
    bool is_known; /* the task has restored its counts */
    struct continuous_counts counts;
    int64_t lag; /* -1: unknown */
    uint64_t state_size;
    int64_t watermark_ms;
    int64_t previous_watermark_ms; /* before the last step */
    size_t behind_input;
    int32_t behind_partition;    /* holds the watermark back; -1: none */
    int64_t output_watermark_ms; /* for queries that read the view */
    bool has_pending;            /* output is waiting for the watermark, or input to be read */
    bool is_behind;              /* see frontier.c for these two */
    int64_t frontier;
    struct continuous_second {
        int64_t second;
        int64_t records_in;
        int64_t records_out;
    } seconds[CONTINUOUS_TASK_RATE_SECONDS];
};

/* The status of a task as a node of the cluster has published it. */
struct continuous_published {
    struct continuous_status status;
    struct uuid state_id;
    int64_t definition_offset; /* in __queries, of the definition that the task runs */
    int32_t node;              /* -1: no node has published one */
    bool has_loss;             /* the task is halted with CONTINUOUS_HALT_LOSS */
};
/* In status.c. Leaves status.seconds as it is. Errors: ERR_CORRUPT, ERR_NO_MEMORY. */
enum err continuous_status_decode(struct slice value, struct continuous_published *out);

struct continuous_input {
    struct continuous_task *task;
    size_t index;
    const struct continuous_topic *stored;
    const struct operator_input *planned;
    struct query_source source; /* its topic is NULL if there is none of this name */
    struct text earlier_ids;    /* of struct uuid, if a cluster has restored the topic */
    struct query_decode decode;
    uint64_t mask; /* the creator's, as of the last look; 0 if none */
    struct continuous_follow_checked checked;
    /* reread.c */
    int64_t goal_ms;    /* the time of the look that gave the partitions their goals; 0 if none */
    bool begins_again;  /* this step reads the table from its beginning */
    bool is_read_again; /* it has not reached the end since then */
    /* The status of the view, or of the first stage, that writes it, before the last look. */
    struct continuous_view {
        bool is_present;
        bool is_pending;
        bool is_behind;
        bool is_waking;    /* its watermark is withheld for a while */
        uint64_t known_ns; /* is_behind covers all output that was committed before this time */
        int64_t watermark_ms;
        int64_t frontier;
    } view;
};

/* A number that only grows. It is fulfilled, and becomes value at the offset end. */
struct continuous_promise {
    int64_t fulfilled;
    int64_t value;
    int64_t end;
};

struct continuous_partition {
    struct broker_watch watch; /* core 0 owns it at all times */
    struct continuous_input *input;
    uint32_t index;
    bool is_read;         /* by this task */
    int64_t position;     /* committed; -1 if the partition is to be read from its beginning */
    int64_t restored_end; /* of the records that it had under an earlier id, or -1 */
    /* the results of the last look */
    int64_t log_start;
    int64_t stable; /* a step that replays history lowers it meanwhile */
    int64_t looked; /* the same offset, for core 0 to read during a step */
    int64_t end;
    int32_t leader;
    int64_t goal; /* reread.c */
    /* frontier.c */
    struct continuous_promise frontier;
    struct continuous_promise watermark;
    int64_t given_ms;     /* the watermark of the last read */
    int64_t candidate_ms; /* the watermark of its own records at candidate_ns */
    uint64_t candidate_ns;
};

/* A topic that the task writes. */
struct continuous_destination {
    const struct broker_topic *topic; /* a reference; NULL if it is missing or not needed */
    bool uses_outbox;                 /* its batches go there instead of into the transaction */
    struct continuous_slot {
        struct continuous_batch *batch; /* the last one of this step */
        int32_t sequence;
    } * slots; /* one for each partition */
};

enum continuous_stage {
    CONTINUOUS_STAGE_STOPPED,
    CONTINUOUS_STAGE_CLAIM,
    CONTINUOUS_STAGE_RESTORE,
    CONTINUOUS_STAGE_DELIVER,
    CONTINUOUS_STAGE_LOOK,
    CONTINUOUS_STAGE_STEP,
    CONTINUOUS_STAGE_COMMIT,
    CONTINUOUS_STAGE_FINISH,
    CONTINUOUS_STAGE_TRIM,
    CONTINUOUS_STAGE_TIDY, /* of the target */
    CONTINUOUS_STAGE_WAIT,
    CONTINUOUS_STAGE_CLOSE,  /* after a halt, or in order to stop */
    CONTINUOUS_STAGE_HALTED, /* only follows the lag and the rights */
};

struct continuous_task {
    struct continuous_query *query;
    struct core *core;
    uint32_t index;
    enum operator_stage role;
    const struct continuous_sink_ops *sink; /* chosen at each start */
    /* Core 0 owns these at all times. */
    struct continuous_status status;
    struct continuous_published published;
    uint32_t published_crc; /* of the record that this node has published last */
    bool is_announcing;     /* a status with is_behind is being appended */
    bool is_announced;      /* its newest status has is_behind, and is committed */
    enum continuous_stage stage;
    enum continuous_halt halt;
    bool is_busy;     /* a job or a call of the port is pending */
    bool is_woken;    /* something may have changed since the last look */
    bool is_stepping; /* a step has begun whose output has not reached the target */
    bool has_tidied;  /* a step that is due comes next */
    bool is_polling;  /* the look is followed by a step only if it has news */
    bool must_stop;
    bool must_restart; /* after it has stopped */
    unsigned failure_count;
    uint64_t step_ns;        /* when the last step began */
    uint64_t limit_check_ns; /* when the account's limit is to be checked again */
    uint64_t due_ns;         /* when the waiting task should look again; 0 if it need not */
    bool is_measuring;       /* a look for the lag is pending beside a long step */
    int64_t step_lag;        /* when the step began */
    /* share.c */
    size_t held_size;   /* the size reported to continuous_threads_hold() */
    size_t outbox_size; /* its part of continuous.outbox_size */
    size_t window_size; /* limits the steps of a sink with an outbox */
    uint64_t outbox_ns; /* when the outbox of this step was committed, or 0 */
    size_t step_size_max;
    /* Rows that the receiver has not taken yet, although they have left the outbox. */
    int64_t waiting_count;
    struct diag waiting_reason;
    struct continuous_follow_attempt attempt;
    struct core_timer timer;
    /* The rest belongs to the thread while a job runs. Every failure discards it. */
    struct continuous_job job;
    enum err (*work)(struct continuous_task *task); /* the job's function */
    struct continuous_port port;
    struct broker_caller caller; /* the creator, as of the last look */
    enum continuous_halt failure;
    struct diag diag;                /* the reason for the failure */
    struct continuous_input *inputs; /* the last one of a keyed task is the by-key topic */
    size_t input_count;
    struct continuous_partition *partitions; /* of all inputs */
    size_t partition_count;
    struct continuous_destination target;
    struct continuous_destination dead;
    struct continuous_destination state;
    struct continuous_destination by_key;
    struct continuous_destination history;
    struct continuous_lake *lake;                /* private to lake.c, which has no target topic */
    struct continuous_delivery *delivery;        /* of a sink with is_external */
    enum continuous_doubt doubt;                 /* about its outbox; a failure keeps it */
    struct continuous_follow_addition *addition; /* of a failed step, or NULL */
    size_t cache_size;
    size_t step_size;
    size_t loan_size_max;
    size_t loan_size; /* of the current step, which it has in place of step_size; or 0 */
    struct operator_task *evaluator;
    struct operator_mark mark;
    bool is_file_old;       /* tombstones that the file lacks may have been removed */
    int64_t restore_offset; /* the next one to apply; -1 when the task has restored all */
    struct continuous_progress progress;
    struct continuous_revision revision;
    uint64_t state_size;
    uint64_t look_ns;              /* 0 before the first look */
    uint64_t idle_from_ns;         /* no partition is idle before this time */
    int64_t serial;                /* continuous.serial before the last look */
    bool is_behind;                /* after the last step */
    bool awaits_view;              /* a view's watermark will apply without further news */
    size_t rotation;               /* gives partitions with equal watermarks their turns */
    struct operator_result result; /* of the last step; only its numbers stay valid */
    bool has_moved;                /* the last step changed something */
    bool is_holding;               /* the sink keeps steps, to commit them with later ones */
    struct list batches;           /* of the step's transaction */
    struct list outbox;            /* batches for a target that takes no transactions */
    size_t output_size;            /* of both lists, charged to the budget */
};

/* --- task.c: on core 0 --- */
uint32_t continuous_task_count(const struct continuous_definition *definition);
/* Gives a query stopped tasks, unless it has tasks. Errors: ERR_NO_MEMORY. */
enum err continuous_task_new_all(struct continuous_query *query);
/* Starts the tasks of a query that is ready and has a plan; in a cluster only those whose partition
 * of the state topic this node leads. Errors: ERR_NO_MEMORY. */
enum err continuous_task_start_all(struct continuous_query *query);
/* continuous_proceed() is called whenever one of them has stopped. */
void continuous_task_stop_all(struct continuous_query *query);
bool continuous_task_are_stopped(const struct continuous_query *query);
void continuous_task_free_all(struct continuous_query *query);
/* Restarts the query's tasks if they use the topic, which was created, changed or deleted. */
void continuous_task_notice(struct continuous_query *query, struct slice stored);
/* Adds the growth of the status's counts to its rates. */
void continuous_task_count_rate(struct core *core, const struct continuous_counts *before,
                                struct continuous_status *status);
/* Has a step run as soon as the option commit allows. */
void continuous_task_wake(struct continuous_task *task);
/* Ends continuous_port_measure(), which found that the inputs have grown by this much. */
void continuous_task_measured(struct continuous_task *task, int64_t growth);
/* Keeps partitions from becoming idle for a while, because producers may not have reached them. */
void continuous_task_disturb(struct continuous_task *task);
/* Runs the work on a thread, and then calls continuous_task_done() with its result. */
void continuous_task_submit(struct continuous_task *task,
                            enum err (*work)(struct continuous_task *task));
/* Ends the pending call. An error without continuous_task_fail() counts as a shortage. */
void continuous_task_done(struct continuous_task *task, enum err err);
/* Records why the job or call fails, on the thread that runs it. Returns an error. */
enum err continuous_task_fail(struct continuous_task *task, enum continuous_halt halt,
                              const char *format, ...) PRINTF_LIKE(3, 4);

/* --- topics.c: on core 0 --- */
/* Finds the task's topics, of which missing ones are left out, and opens its sink. Errors:
 * ERR_NO_MEMORY, or the sink's error. */
enum err continuous_topics_open(struct continuous_task *task);
/* Sets task.target, for a sink that writes a topic. Errors: ERR_NO_MEMORY. */
enum err continuous_topics_open_target(struct continuous_task *task);
void continuous_topics_close(struct continuous_task *task);
/* Fails the task if a topic is missing. */
enum err continuous_topics_check(struct continuous_task *task);
/* Returns a phrase such as "is sealed" if the topic is a stream that takes no rows, or else NULL.
 */
const char *continuous_topics_refusal(const struct broker_topic *topic);
/* Returns true if the topic is a stream that keeps only the newest messages of each subject. */
bool continuous_topics_limits_subjects(const struct broker_topic *topic);
/* Returns the max_msg_size of a stream, or -1 if the topic has none. On any thread. */
int64_t continuous_topics_message_size_max(const struct broker_topic *topic);

/* --- frontier.c: on core 0 --- */
/* Notes the status of the views that the task reads. Call it before a look. Returns whether one
 * that is read as a stream is behind. */
bool continuous_frontier_follow(struct continuous_task *task);
/* Wakes the tasks that follow the status of this task. */
void continuous_frontier_wake_readers(const struct continuous_task *task);
/* Wakes the views before the query, so that their frontiers reach its serial number. */
void continuous_frontier_request(const struct continuous_query *query);
/* --- frontier.c: on a thread --- */
/* Completes a read whose offset_next is set. */
void continuous_frontier_describe(struct continuous_partition *partition,
                                  struct operator_read *read);
/* Moves the frontier in the progress after a step. Returns true if the backfill has just ended. */
bool continuous_frontier_note(struct continuous_task *task);

/* --- task_status.c: on core 0 --- */
int64_t continuous_task_lag(const struct continuous_task *task);
/* Copies the counts and the frontier, which must be committed, to the status. */
void continuous_task_note_progress(struct continuous_task *task);
/* Updates the status when the output of a step has reached the target. */
void continuous_task_note_step(struct continuous_task *task);

/* --- parallel.c: on core 0 --- */
enum operator_stage continuous_parallel_role(const struct continuous_definition *definition,
                                             uint32_t index);
bool continuous_parallel_is_idle(const struct continuous_task *task);
/* Combines the watermarks of the query's tasks: those of their input, or of their output. */
int64_t continuous_parallel_watermark(const struct continuous_query *query, bool is_output);
/* Returns true if the task must let another task of the first stage catch up in event time. */
bool continuous_parallel_is_ahead(const struct continuous_task *task);
/* Wakes the tasks that may have waited for this one to catch up. */
void continuous_parallel_wake(const struct continuous_task *task);

/* --- restore.c and step.c: jobs --- */
/* Opens the state file if necessary, and applies some of what it lacks. */
enum err continuous_restore_run(struct continuous_task *task);
/* Returns the default of on_idle, for a task that has restored its progress. */
enum operator_on_idle continuous_step_on_idle(const struct continuous_task *task);
enum err continuous_restore_remove_files(const struct continuous_query *query);
/* Deletes the files of those queries of the cluster that are not in the catalogue. */
enum err continuous_restore_sweep(const struct continuous *continuous);
/* Reads and evaluates. If that leaves batches, they must be committed before the step is finished;
 * otherwise it is finished already. */
enum err continuous_step_run(struct continuous_task *task);
/* Gives the reads to the operator, and sets task.result. revision is NULL in an ordinary step. */
enum err continuous_step_evaluate(struct continuous_task *task, struct continuous_reads *reads,
                                  const struct operator_revision *revision);
/* Returns true if the operator has taken all records that the last look found. */
bool continuous_step_is_whole(const struct continuous_task *task,
                              const struct continuous_reads *reads);
/* Ends a step whose rows the sink has taken: builds its transaction, or finishes it if it needs
 * none. */
enum err continuous_step_end(struct continuous_task *task);
enum err continuous_step_finish(struct continuous_task *task);
/* Reports an error of the operator as the task's failure. */
enum err continuous_step_fail(struct continuous_task *task, enum err err);
/* Copies the positions and the size of the state from the operator, after its commit. */
void continuous_step_note(struct continuous_task *task);

/* --- input.c: on a thread --- */
/* The input of one step. */
struct continuous_reads {
    struct arena arena;
    struct operator_read *list;
    size_t count;
    size_t size;         /* charged to the budget */
    size_t decoded_size; /* of what schemas have decoded */
    bool is_whole;       /* all partitions were read as far as the last look found them */
    bool is_outdated;    /* a table is read from its beginning, so the list is obsolete */
    struct query_batches batches;
    struct codec_output unpacked;
    struct text scratch;
    struct text marks;
};
/* Moves the operator to the positions at which the step begins. */
enum err continuous_input_seek(struct continuous_task *task);
/* Makes the reads empty. The caller releases them. */
void continuous_input_begin(struct continuous_task *task, struct continuous_reads *reads);
/* Returns memory that is charged to the budget until the reads are released, or NULL. */
void *continuous_input_reserve(struct continuous_task *task, struct continuous_reads *reads,
                               size_t size);
/* Returns true from a RESUME after lost input until the task has caught up. */
bool continuous_input_may_skip(const struct continuous_task *task);
/* Returns true if the topic loses old records only because newer ones replace them. */
bool continuous_input_keeps_latest(const struct broker_topic *topic, const char *name);
enum err continuous_input_read(struct continuous_task *task, struct continuous_reads *reads);
void continuous_input_release(struct continuous_task *task, struct continuous_reads *reads);

/* --- reread.c: on a thread --- */
/* Moves the positions of a table with is_changing to its beginning, for continuous_input_seek(). */
void continuous_reread_begin(struct continuous_input *input);
/* Call it for a gap in the unread offsets of such a table. It may do the same, or fail the task. */
enum err continuous_reread_check(struct continuous_input *input);
/* Updates the progress after the evaluation of a step. */
void continuous_reread_note(struct continuous_task *task);

/* --- output.c --- */
/* Adds a record to the step's batches. Only the thread that runs the task's stage calls these.
 * Errors: ERR_TOO_LARGE if the record alone exceeds max.message.bytes, ERR_NO_MEMORY. */
enum err continuous_output_add(struct continuous_task *task,
                               const struct continuous_destination *destination, uint32_t partition,
                               const struct build_record *record);
/* Adds a dead letter, or counts it as skipped. */
enum err continuous_output_dead_letter(struct continuous_task *task,
                                       const struct build_record *record);
/* Applies on_error to a row that the target does not take. reason is its Leat-Reason. */
enum err continuous_output_reject(struct continuous_task *task, struct build_record record,
                                  const char *reason, const char *message);
/* Prepends headers to those of the record. Returns false if out of memory. */
NODISCARD bool continuous_output_prepend(struct build_record *record,
                                         const struct record_header *first, size_t count,
                                         struct arena *arena);
/* Adds a record to the outbox of a sink that has no target topic. */
enum err continuous_output_enqueue(struct continuous_task *task, const struct build_record *record,
                                   bool begins_batch);
/* On core 0: frees the first batch of the outbox, and completes task.batches with its deletion. */
enum err continuous_output_dequeue(struct continuous_task *task);
/* On core 0: removes the records in the first size bytes of that batch, which must leave some, and
 * completes task.batches with the rest. */
enum err continuous_output_requeue(struct continuous_task *task, size_t size);
/* On core 0: completes task.batches with a record that changes nothing, for a commit that only
 * proves that the task has no successor. */
enum err continuous_output_touch(struct continuous_task *task);
/* Adds a record for the task's partition of the state topic. */
enum err continuous_output_state(struct continuous_task *task, int64_t wall_ms, struct slice key,
                                 struct slice value);
/* Adds such a record for each batch of the outbox. */
enum err continuous_output_save(struct continuous_task *task, int64_t wall_ms);
/* Completes the batches with all of task.result but its rows, and adds it to the progress. For a
 * step that is held, it only adds to the batches of dead letters. */
enum err continuous_output_build(struct continuous_task *task);
/* Returns the memory of the task's batches. */
size_t continuous_output_size(struct continuous_task *task);
/* Applies a record of the outbox that was found in the state topic. On a thread. */
enum err continuous_output_restore(struct continuous_task *task, struct slice key,
                                   struct slice value);
/* Returns a batch that deletes a record of the outbox, or NULL if out of memory. */
struct continuous_batch *continuous_output_tombstone(struct continuous_task *task, uint32_t number);
void continuous_output_free(struct continuous_batch *take_batch);
/* Frees all batches and releases their charge. */
void continuous_output_clear(struct continuous_task *task);
