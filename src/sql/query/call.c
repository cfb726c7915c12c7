// Steps through a query's rows, and suspends the query when its client is slow.
// SPDX-License-Identifier: Apache-2.0
#include "sql/query/call.h"

#include <inttypes.h>
#include <stdlib.h>

#include "lib/base/shrinkable.h"
#include "lib/json/json.h"
#include "sql/query/json.h"
#include "sql/query/postgres.h"
#include "sql/query/subscription.h"
#include "sql/query/tail.h"

#define CHUNK_SIZE    SHRINKABLE("query: output chunk", (size_t)64 << 10, 1)
#define CHUNK_TIME_NS UINT64_C(100000000)
#define SLICE_NS      UINT64_C(50000000) /* after it, a query yields to one without a thread */

/* Why a turn has ended. */
enum pause {
    PAUSE_NONE, /* all rows of the query or of its round have been produced */
    PAUSE_FOR_CLIENT,
    PAUSE_FOR_THREAD,
    PAUSE_FOR_RECORDS,
    PAUSE_FOR_GOOD,
};

static enum err call_fail(struct query_call *call, enum err err, const char *reason)
{
    call->meter.err = err;
    diag_set(&call->meter.diag, "%s", reason);
    return err;
}

/* --- parameters ------------------------------------------------------------------------------- */

static int bind_value(struct query_call *call, int index, struct slice value)
{
    struct text scratch;
    int64_t integer;
    double real;
    int result = SQLITE_OK;
    text_init(&scratch);
    switch (query_json_kind(value)) {
    case QUERY_JSON_TEXT:
        value = query_json_text(value, &scratch);
        if (!value.data) {
            result = SQLITE_ERROR;
            break;
        }
        __attribute__((fallthrough));
    case QUERY_JSON_NESTED:
        result = sqlite3_bind_text64(call->statement, index, (const char *)value.data, value.size,
                                     SQLITE_TRANSIENT, SQLITE_UTF8);
        break;
    case QUERY_JSON_NUMBER:
        if (query_json_integer(value, &integer))
            result = sqlite3_bind_int64(call->statement, index, integer);
        else if (query_json_real(value, &real))
            result = sqlite3_bind_double(call->statement, index, real);
        else
            result = SQLITE_ERROR;
        break;
    case QUERY_JSON_BOOL:
        result = sqlite3_bind_int(call->statement, index, value.data[0] == 't');
        break;
    case QUERY_JSON_NULL:
        result = sqlite3_bind_null(call->statement, index);
        break;
    default:
        result = SQLITE_ERROR;
    }
    text_deinit(&scratch);
    return result;
}

/* Binds each parameter ":name" to the member "name" of the request's parameters. */
static enum err bind_all(struct query_call *call)
{
    int count = sqlite3_bind_parameter_count(call->statement);
    for (int i = 1; i <= count; i++) {
        const char *name = sqlite3_bind_parameter_name(call->statement, i);
        struct slice value =
            name ? query_json_member(call->request.parameters, name + 1) : SLICE_NULL;
        if (value.data && bind_value(call, i, value) == SQLITE_OK)
            continue;
        diag_set(&call->meter.diag, "The parameter %s has no value.", name ? name : "?");
        return call->meter.err = ERR_INVALID;
    }
    return ERR_OK;
}

/* --- output ----------------------------------------------------------------------------------- */

/* Runs on core 0. */
static void chunk_arrives(struct core *core, struct core_message *message)
{
    struct query_call *call = CONTAINER_OF(message, struct query_call, chunk_message);
    call->has_chunk_arrived = true;
    call->has_dropped_output = atomic_load(&call->meter.is_cancelled);
    if (call->has_dropped_output)
        query_continue(call);
    else
        call->request.output(call->request.arg, text_slice(&call->chunk));
}

/* Hands the pending output to core 0. Returns false if core 0 still has the previous chunk. */
static bool chunk_send(struct query_call *call)
{
    struct text *text = &call->output.text;
    if (atomic_load(&call->chunk_state) != QUERY_CALL_FREE)
        return false;
    struct text free_text = call->chunk;
    call->chunk = *text;
    *text = free_text;
    text_clear(text);
    call->end.has_begun = true;
    atomic_store(&call->chunk_state, QUERY_CALL_OUT);
    call->chunk_message = (struct core_message){.run = chunk_arrives};
    core_send_from_outside(call->replies.core, &call->chunk_message);
    return true;
}

/* A query that waits for new records has no limits unless the request sets them. */
static void take_limits(struct query_call *call)
{
    const struct query_limits *limits = &call->request.limits;
    call->rows_max = limits->rows ? limits->rows : call->is_tail ? UINT64_MAX : QUERY_ROWS_MAX;
    call->meter.bytes_max = limits->bytes   ? limits->bytes
                            : call->is_tail ? UINT64_MAX
                                            : QUERY_BYTES_MAX;
}

/* --- query lifecycle -------------------------------------------------------------------------- */

static enum err begin(struct query_call *call)
{
    struct slice sql = call->request.sql;
    call->is_tail = call->is_subscription || query_tail_strip(&sql);
    take_limits(call);
    call->engine.replies = &call->replies;
    call->engine.meter = &call->meter;
    call->engine.caller = &call->caller;
    call->engine.is_tail = call->is_tail;
    call->engine.schedule = call->is_tail ? NULL : call->turn.schedule;
    call->engine.typed_output = call->request.typed_output;
    call->engine.has_untyped_parameters = call->request.parameters.size > 0;
    call->engine.dialect = call->request.dialect;
    call->engine.time_zone = call->request.time_zone;
    /* CSV cannot carry an error. Delay the first output so that an early failure gets an error
     * status. */
    if (call->request.format == QUERY_FORMAT_CSV)
        call->sent_ns = call->meter.os->ops->mono_ns(call->meter.os);
    enum err err = query_engine_open(&call->engine);
    if (!err && call->request.postgres)
        err = query_postgres_configure(call);
    if (!err && call->is_subscription)
        err = query_subscription_open(call, &sql);
    if (!err)
        err = query_engine_prepare(&call->engine, sql, &call->statement);
    if (!err && !call->request.postgres)
        err = bind_all(call);
    if (!err && call->is_tail)
        err = call->is_subscription ? query_subscription_begin(call) : query_tail_begin(call);
    if (err)
        return err;
    if (call->request.postgres)
        return query_postgres_begin(call);
    if (query_output_init(&call->output, call->request.format, &call->engine, call->statement))
        return call_fail(call, ERR_NO_MEMORY, err_text(ERR_NO_MEMORY));
    if (call->request.has_statistics && call->request.format == QUERY_FORMAT_JSON)
        query_output_add_columns(&call->output, call->statement);
    return ERR_OK;
}

static bool only_describes(const struct query_call *call)
{
    return call->request.postgres && call->request.postgres->mode == QUERY_POSTGRES_DESCRIBE;
}

static void add_end(struct query_call *call)
{
    struct json_writer *w = JSON_WRITER(&call->output.text, JSON_PLAIN);
    bool is_due = call->meter.err ? call->end.has_begun : call->request.has_statistics;
    if (call->request.postgres && !call->meter.err && !only_describes(call))
        query_postgres_add_note(call);
    if (call->request.format == QUERY_FORMAT_CSV && !call->meter.err)
        call->end.note = query_engine_take_note(&call->engine);
    if (call->request.format != QUERY_FORMAT_JSON || !is_due)
        return;
    json_object(w, NULL);
    if (call->meter.err) {
        json_object(w, "@error");
        json_text(w, "message", call->meter.diag.text);
    } else {
        json_object(w, "@end");
        json_uint(w, "rows", call->rows);
        json_uint(w, "records", call->meter.records);
        json_uint(w, "bytes", call->meter.bytes);
        json_uint(w, "milliseconds", call->spent_ns / 1000000);
        const struct diag note = query_engine_take_note(&call->engine);
        json_string_nonempty(w, "note", slice_text(note.text));
    }
    json_end(w);
    json_end(w);
    text_add_text(w->out, "\n");
}

/* Records the result and closes SQLite, after the last row or an error. */
static void finish(struct query_call *call)
{
    if (call->meter.err && !call->end.has_begun)
        text_clear(&call->output.text);
    add_end(call);
    call->end.err = call->meter.err;
    call->end.message = call->meter.diag.text;
    sqlite3_finalize(call->statement);
    query_subscription_close(call);
    call->end.offset = call->engine.error_at;
    call->end.fault = call->engine.fault;
    query_engine_close(&call->engine);
    query_meter_settle(call->meter.memory);
}

/* Appends the current row of call->statement. Returns false after an error. */
static bool add_row(struct query_call *call)
{
    if (call->rows == call->rows_max) {
        diag_set(&call->meter.diag,
                 "The query returns more rows than its limit of %" PRIu64
                 ". Add a LIMIT, or raise limits.rows (leat sql --max-rows).",
                 call->rows_max);
        call->meter.err = ERR_LIMIT;
        return false;
    }
    enum err err = ERR_OK;
    if (call->request.postgres) {
        err = query_postgres_add_row(call);
    } else {
        query_output_add_row(&call->output, call->statement);
        if (call->output.text.failed)
            err = call_fail(call, ERR_NO_MEMORY, err_text(ERR_NO_MEMORY));
    }
    call->rows++;
    return !err;
}

static void end_round(struct query_call *call)
{
    sqlite3_stmt *rows = call->statement;
    if (call->request.postgres)
        query_postgres_add_note(call);
    call->statement = call->subscription ? query_subscription_end_round(call) : NULL;
    if (call->statement)
        (void)add_row(call);
    call->statement = rows;
}

/* Produces at most one row. Returns true if there may be more. */
static bool step(struct query_call *call)
{
    query_meter_set_current(&call->meter);
    int result = sqlite3_step(call->statement);
    query_meter_set_current(NULL);
    if (call->meter.err) /* SQLite tolerates some failed allocations */
        return false;
    if (result == SQLITE_ROW)
        return (call->subscription && query_subscription_omits(call)) || add_row(call);
    if (result != SQLITE_DONE)
        (void)query_engine_fail(&call->engine, result);
    else if (call->is_tail)
        end_round(call);
    return false;
}

/* Sends pending output periodically, so that finished rows do not wait for slow ones. */
static void send_soon(struct query_call *call, uint64_t now_ns)
{
    if (call->output.text.size > 0 && now_ns - call->sent_ns >= CHUNK_TIME_NS && chunk_send(call))
        call->sent_ns = now_ns;
}

static void tick(struct query_meter *meter, uint64_t now_ns)
{
    struct query_call *call = CONTAINER_OF(meter, struct query_call, meter);
    atomic_store_explicit(&call->shown_records, meter->records, memory_order_relaxed);
    atomic_store_explicit(&call->shown_bytes, meter->bytes, memory_order_relaxed);
    if (call->rows > 0 || !call->request.delays_names)
        send_soon(call, now_ns);
    query_schedule_check(&call->turn, now_ns);
}

static enum pause produce_rows(struct query_call *call)
{
    struct os *os = call->meter.os;
    uint64_t start_ns = os->ops->mono_ns(os);
    while (step(call)) {
        uint64_t now_ns = os->ops->mono_ns(os);
        if (call->output.text.size < CHUNK_SIZE)
            send_soon(call, now_ns);
        else if (chunk_send(call))
            call->sent_ns = now_ns;
        else
            return PAUSE_FOR_CLIENT;
        if (now_ns - start_ns >= SLICE_NS && query_schedule_must_yield(&call->turn))
            return PAUSE_FOR_THREAD;
    }
    return PAUSE_NONE;
}

/* Begins or continues the statement, and accounts for the time. */
static enum pause evaluate(struct query_call *call)
{
    struct os *os = call->meter.os;
    uint64_t start_ns = os->ops->mono_ns(os);
    enum err err = ERR_OK;
    call->meter.deadline_ns = start_ns + call->left_ns;
    call->meter.on_tick = tick;
    if (call->phase == QUERY_CALL_NEW)
        err = begin(call);
    else if (call->phase == QUERY_CALL_SUSPENDED)
        err = query_tail_resume(call);
    if (!err && call->phase == QUERY_CALL_SUSPENDED && call->subscription)
        query_subscription_resume(call);
    call->phase = QUERY_CALL_RUNNING;
    enum pause pause = err || only_describes(call) ? PAUSE_NONE : produce_rows(call);
    uint64_t end_ns = os->ops->mono_ns(os);
    call->spent_ns += end_ns - start_ns;
    if (!call->is_tail)
        call->left_ns = call->meter.deadline_ns - MIN(end_ns, call->meter.deadline_ns);
    return pause;
}

static enum pause advance(struct query_call *call)
{
    if (call->phase < QUERY_CALL_FLUSHING || call->phase == QUERY_CALL_SUSPENDED) {
        enum pause pause = evaluate(call);
        if (pause != PAUSE_NONE)
            return pause;
        bool goes_on = call->is_tail && !call->meter.err && !only_describes(call);
        call->phase = goes_on ? QUERY_CALL_FLUSHING : QUERY_CALL_ENDING;
        if (!goes_on)
            finish(call);
    }
    if (call->output.text.size > 0 && call->meter.err != ERR_CANCELLED && !chunk_send(call))
        return PAUSE_FOR_CLIENT;
    if (call->phase == QUERY_CALL_FLUSHING)
        return PAUSE_FOR_RECORDS;
    return atomic_load(&call->chunk_state) == QUERY_CALL_FREE ? PAUSE_FOR_GOOD : PAUSE_FOR_CLIENT;
}

/* Passes the query to core 0 or to its pool. Another thread may run or free it from then on. */
static void hand_over(struct query_call *call, enum pause pause)
{
    int out = QUERY_CALL_OUT;
    if (pause == PAUSE_FOR_GOOD) {
        query_output_deinit(&call->output);
        core_send_from_outside(call->replies.core, &call->end_message);
    } else if (pause == PAUSE_FOR_RECORDS) {
        call->phase = QUERY_CALL_SUSPENDED;
        query_tail_suspend(call);
    } else if (pause == PAUSE_FOR_THREAD ||
               !atomic_compare_exchange_strong(&call->chunk_state, &out, QUERY_CALL_AWAITED)) {
        query_schedule_requeue(&call->turn);
    }
}

void query_call_run(struct query_call *call)
{
    query_schedule_begin(&call->turn);
    enum pause pause = advance(call);
    query_schedule_end(&call->turn, call->phase != QUERY_CALL_RUNNING ? QUERY_TURN_IDLE
                                    : pause == PAUSE_FOR_CLIENT       ? QUERY_TURN_FOR_CLIENT
                                                                      : QUERY_TURN_FOR_THREAD);
    hand_over(call, pause);
}

struct query_progress query_progress(const struct query_call *call)
{
    return (struct query_progress){atomic_load(&call->shown_records),
                                   atomic_load(&call->shown_bytes)};
}
