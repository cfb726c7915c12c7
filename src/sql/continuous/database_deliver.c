// Writes a sink's rows to PostgreSQL exactly once, on worker threads.
// SPDX-License-Identifier: Apache-2.0
//
// Leat and the database cannot commit together. The query therefore first commits its rows as a
// batch in its own state, the outbox. This file applies each batch in one database transaction,
// which also stores the batch's id, so that a batch is not applied twice after a crash.
//
// An unexpected id in the database means that it has lost commits, and the sink then writes the
// batches of its history again. But a deposed task finds such an id too, when its successor has
// moved on. The task therefore first commits a transaction, which succeeds only without a
// successor.
//
// While the outbox is empty, *checks* compare the progress and try the waiting rows again. A check
// that has anything to report asks the next step for a batch, even an empty one, so that dead
// letters, repeats and failures have only one path.
#include <inttypes.h>

#include "lib/base/backoff.h"
#include "lib/base/point.h"
#include "lib/base/units.h"
#include "lib/database/batch.h"
#include "lib/json/json.h"
#include "sql/continuous/database.h"
#include "sql/continuous/history.h"

/* The pauses between checks double, and are shorter while rows wait. */
#define IDLE_NS        (2 * NS_PER_S)
#define IDLE_NS_MAX    (64 * NS_PER_S)
#define WAITING_NS     (250 * NS_PER_MS)
#define WAITING_NS_MAX (16 * NS_PER_S)

/* The next action of the delivery. */
enum phase {
    PHASE_WRITE,  /* applies the first batch of the outbox */
    PHASE_COMMIT, /* stores the dead letters of a repeated batch, and proves that the task leads */
    PHASE_SEARCH,
    PHASE_REPEAT, /* applies the batch that the search has found */
};

struct writer {
    struct continuous_delivery delivery;
    struct continuous_courier_call call;
    struct database_session *session;
    enum phase phase;
    struct continuous_history_search search;
    int64_t wanted_id;   /* the previous id of the outbox's first batch */
    int64_t reported_id; /* see struct database_batch */
    struct core_timer timer;
    uint64_t check_ns; /* when the next check is due */
    unsigned check_count;
    bool needs_batch;
    struct diag check_failure; /* empty if the last check has succeeded */
    /* The current attempt */
    bool is_check;
    struct arena arena;
    struct database_batch batch;
    struct database_outcome outcome;
    enum err err;
    struct diag reason;
};

static struct writer *writer_of(struct continuous_delivery *delivery)
{
    return CONTAINER_OF(delivery, struct writer, delivery);
}

bool continuous_database_needs_batch(const struct continuous_task *task)
{
    return writer_of(task->delivery)->needs_batch;
}

/* --- on a thread ------------------------------------------------------------------------------ */

static enum err keys_read(struct slice json, struct arena *arena, struct database_target *target)
{
    struct json_node *root;
    enum err err = json_parse(json, JSON_TREE_VERBATIM, arena, &root);
    if (err)
        return err == ERR_INVALID ? ERR_CORRUPT : err;
    struct slice *keys = arena_alloc_array(arena, root->count, sizeof(*keys));
    target->keys = keys;
    target->key_count = 0;
    for (const struct json_node *key = root->first; key && keys; key = key->next)
        keys[target->key_count++] = key->text;
    return keys ? ERR_OK : ERR_NO_MEMORY;
}

static enum err records_read(struct writer *writer, const struct batch_header *header,
                             struct slice rest)
{
    struct database_batch *batch = &writer->batch;
    struct record head, row;
    if (header->record_count < 1 || record_next(&rest, &head) ||
        head.key.size != CONTINUOUS_DATABASE_IDS_SIZE)
        return ERR_CORRUPT;
    size_t count = (size_t)header->record_count - 1;
    struct database_row *rows = arena_alloc_array(&writer->arena, count, sizeof(*rows));
    if (!rows)
        return ERR_NO_MEMORY;
    batch->previous_id = (int64_t)be64_get(head.key.data);
    batch->id = (int64_t)be64_get(head.key.data + CONTINUOUS_DATABASE_IDS_SIZE / 2);
    batch->rows = rows;
    for (; batch->count < count; batch->count++) {
        if (record_next(&rest, &row))
            return ERR_CORRUPT;
        rows[batch->count] = (struct database_row){
            row.key, row.value, header->base_timestamp_ms + row.timestamp_delta_ms,
            .is_deletion = row.header_count > 0};
    }
    return keys_read(head.value, &writer->arena, &batch->target);
}

static enum err batch_read(struct writer *writer)
{
    const struct continuous_task *task = writer->delivery.task;
    struct slice found = text_slice(&writer->search.batch);
    struct batch_header header;
    if (writer->phase == PHASE_WRITE)
        return records_read(
            writer, &LIST_ENTRY(task->outbox.next, struct continuous_batch, node)->build.header,
            continuous_delivery_rest(&writer->delivery));
    if (batch_check(found, &header))
        return ERR_CORRUPT;
    return records_read(
        writer, &header,
        slice_make(found.data + BATCH_HEADER_SIZE, header.size - BATCH_HEADER_SIZE));
}

static void attempt_run(struct continuous_courier_call *call, struct os *os)
{
    struct writer *writer = CONTAINER_OF(call, struct writer, call);
    writer->err = writer->is_check ? ERR_OK : batch_read(writer);
    diag_set(&writer->reason, "The saved rows cannot be read: %s.", err_text(writer->err));
    if (!writer->err)
        writer->err = database_batch_apply(writer->session, &writer->batch, &writer->arena,
                                           &writer->outcome, &writer->reason);
}

static enum err search_run(struct continuous_task *task)
{
    struct writer *writer = writer_of(task->delivery);
    const struct continuous_definition *definition = task->query->definition;
    enum err err = continuous_history_search(task, &writer->search);
    if (!err && writer->search.state == CONTINUOUS_HISTORY_FOUND)
        writer->phase = PHASE_REPEAT;
    if (err || writer->search.state != CONTINUOUS_HISTORY_ABSENT)
        return err;
    return continuous_task_fail(
        task, CONTINUOUS_HALT_ERROR,
        DATABASE_PROGRESS_TABLE
        " has the batch %" PRId64 " for this sink, and the sink's history does not continue there. "
        "The database is older than the history or newer than this server, or the history is "
        "damaged. If it updates rows by key, stop its inputs' writers, repair its columns in %s, "
        "set that batch to %" PRId64 " and refused to '[]', and resume it. Start them when its lag "
        "is 0. If it only inserts, DROP it, delete its rows, and create it again.",
        writer->search.previous_id, (const char *)definition->statement.target.data,
        writer->wanted_id);
}

/* --- on core 0: the end of an attempt --------------------------------------------------------- */

static void check_schedule(struct writer *writer)
{
    const struct database_outcome *outcome = &writer->outcome;
    struct continuous_task *task = writer->delivery.task;
    uint64_t now_ns = core_now_ns(task->core);
    if (outcome->has_moved || outcome->has_new || (!writer->is_check && !outcome->waiting_count))
        writer->check_count = 0;
    if (outcome->waiting_count == 0)
        writer->check_ns = now_ns + backoff_delay(IDLE_NS, IDLE_NS_MAX, writer->check_count);
    else if (outcome->has_moved)
        writer->check_ns = now_ns;
    else if (writer->is_check)
        writer->check_ns = now_ns + backoff_delay(WAITING_NS, WAITING_NS_MAX, writer->check_count);
    else
        writer->check_ns =
            MIN(writer->check_ns, now_ns + (outcome->has_new ? WAITING_NS : WAITING_NS_MAX));
    writer->check_count += writer->is_check;
    core_timer_set(task->core, &writer->timer, writer->check_ns);
}

/* The log does not get the message, because that may quote a value. */
static void waiting_note(struct writer *writer)
{
    const struct database_outcome *outcome = &writer->outcome;
    struct continuous_task *task = writer->delivery.task;
    if (writer->is_check || outcome->waiting_count == 0)
        writer->check_failure.text[0] = 0;
    struct slice message = writer->check_failure.text[0] ? slice_text(writer->check_failure.text)
                                                         : slice_or_empty(outcome->message);
    if (task->waiting_count == 0 && outcome->waiting_count > 0)
        log_warn(core_logger(task->core), "continuous",
                 "query %s has rows that its table does not take yet; see sys.queries",
                 (const char *)task->query->definition->statement.name.data);
    task->waiting_count = (int64_t)outcome->waiting_count;
    diag_set(&task->waiting_reason,
             "%zu %s until the table takes %s; the option on_conflict = 'reject' gives up. %.*s",
             outcome->waiting_count, outcome->waiting_count == 1 ? "row waits" : "rows wait",
             outcome->waiting_count == 1 ? "it" : "them", (int)message.size,
             (const char *)message.data);
    writer->needs_batch = outcome->has_doomed;
    check_schedule(writer);
}

static enum err letters_add(struct writer *writer)
{
    const struct record_header deletion = {SLICE_LITERAL(CONTINUOUS_DATABASE_HEADER_OPERATION),
                                           SLICE_LITERAL("delete")};
    enum err err = ERR_OK;
    for (size_t i = 0; i < writer->outcome.refused_count && !err; i++) {
        const struct database_entry *entry = writer->outcome.refused[i];
        struct slice message = slice_or_empty(entry->message);
        const struct build_record record = {.timestamp_ms = entry->row.timestamp_ms,
                                            .key = entry->row.key,
                                            .value = entry->row.value,
                                            .headers = &deletion,
                                            .header_count = entry->row.is_deletion};
        diag_set(&writer->reason, "%.*s", (int)message.size, (const char *)message.data);
        err =
            continuous_output_reject(writer->delivery.task, record, "refused", writer->reason.text);
    }
    return err;
}

static void check_end(struct writer *writer, enum err err)
{
    struct continuous_task *task = writer->delivery.task;
    if (err == ERR_SEQUENCE)
        diag_set(&writer->reason, "The database has lost commits.");
    if (err) {
        writer->needs_batch = true;
        writer->check_failure = writer->reason;
        writer->check_ns = core_now_ns(task->core) +
                           backoff_delay(WAITING_NS, WAITING_NS_MAX, writer->check_count++);
    }
    task->is_woken |= writer->needs_batch;
    continuous_task_done(task, ERR_OK);
}

static void loss_note(struct writer *writer)
{
    if (writer->phase == PHASE_WRITE) {
        writer->wanted_id = writer->batch.previous_id;
        text_deinit(&writer->search.batch);
        writer->search = (struct continuous_history_search){0};
    }
    writer->search.previous_id = writer->outcome.found_id;
    writer->phase = PHASE_COMMIT;
}

static void repeat_note(struct writer *writer)
{
    struct continuous_task *task = writer->delivery.task;
    SOMETIMES("database: a lost batch is written again", true);
    if (writer->reported_id != writer->batch.previous_id || writer->reported_id == 0)
        log_warn(core_logger(task->core), "continuous",
                 "query %s writes commits again that its database has lost",
                 (const char *)task->query->definition->statement.name.data);
    writer->reported_id = writer->search.previous_id = writer->batch.id;
    writer->phase = PHASE_COMMIT;
}

static void attempt_done(struct continuous_courier_call *call)
{
    struct writer *writer = CONTAINER_OF(call, struct writer, call);
    struct continuous_delivery *delivery = &writer->delivery;
    struct continuous_task *task = delivery->task;
    enum err err = task->must_stop ? ERR_CANCELLED : writer->err;
    bool is_applied = !err && writer->outcome.found_id == writer->batch.id;
    bool must_pause = err == ERR_RECORD_INVALID || err == ERR_UNSUPPORTED ||
                      (err == ERR_NOT_FOUND && !writer->is_check);
    if (!err)
        waiting_note(writer);
    if (is_applied)
        err = letters_add(writer);
    arena_deinit(&writer->arena);
    if (task->must_stop) {
        continuous_task_done(task, ERR_OK);
    } else if (must_pause) {
        continuous_task_done(
            task, continuous_task_fail(task, CONTINUOUS_HALT_ERROR, "%s", writer->reason.text));
    } else if (writer->is_check) {
        check_end(writer, err);
    } else if (is_applied && writer->phase == PHASE_REPEAT) {
        repeat_note(writer);
        continuous_delivery_answered(delivery, 0, err);
    } else if (is_applied) {
        continuous_delivery_answered(delivery, continuous_delivery_rest(delivery).size, err);
    } else if (err == ERR_SEQUENCE) {
        loss_note(writer);
        continuous_task_done(task, ERR_OK);
    } else if (!err && writer->outcome.has_moved) {
        continuous_delivery_answered(delivery, 0, ERR_OK);
    } else {
        continuous_delivery_failed(delivery, err ? &writer->reason : &task->waiting_reason, 0);
    }
}

/* --- on core 0: the next action --------------------------------------------------------------- */

static enum err attempt_send(struct writer *writer, bool is_check)
{
    struct continuous_task *task = writer->delivery.task;
    const struct continuous_query *query = task->query;
    const struct syntax_options *options = &query->definition->statement.options;
    arena_deinit(&writer->arena);
    arena_init(&writer->arena, 0);
    writer->is_check = is_check;
    writer->batch =
        (struct database_batch){.previous_id = task->progress.batch_id,
                                .id = task->progress.batch_id,
                                .stops_at_refusal = options->on_error == SYNTAX_PAUSE_ON_ERROR,
                                .rejects_conflicts = options->rejects_conflicts,
                                .is_repeated = writer->phase == PHASE_REPEAT,
                                .reported_id = writer->reported_id,
                                .seed = core_random(task->core)};
    if (!continuous_database_target(query->continuous, query->definition, query->plan,
                                    &writer->arena, &writer->batch.target))
        return ERR_NO_MEMORY;
    return continuous_delivery_send(&writer->delivery, &writer->call);
}

static enum err writer_send(struct continuous_delivery *delivery)
{
    struct writer *writer = writer_of(delivery);
    struct continuous_task *task = delivery->task;
    if (writer->phase == PHASE_WRITE || writer->phase == PHASE_REPEAT)
        return attempt_send(writer, false);
    if (writer->phase == PHASE_SEARCH) {
        continuous_task_submit(task, search_run);
        return ERR_OK;
    }
    writer->phase = writer->search.previous_id == writer->wanted_id ? PHASE_WRITE : PHASE_SEARCH;
    text_deinit(&writer->search.batch);
    enum err err = continuous_output_touch(task);
    if (!err)
        continuous_port_commit(task);
    return err;
}

/* A check is an attempt without a batch. */
static bool writer_is_due(const struct continuous_delivery *delivery)
{
    const struct writer *writer = CONTAINER_OF(delivery, const struct writer, delivery);
    return core_now_ns(delivery->task->core) >= writer->check_ns;
}

static enum err writer_check(struct continuous_delivery *delivery)
{
    return attempt_send(writer_of(delivery), true);
}

static void timer_run(struct core *core, struct core_timer *timer)
{
    continuous_task_wake(CONTAINER_OF(timer, struct writer, timer)->delivery.task);
}

static bool writer_cancel(struct continuous_delivery *delivery)
{
    struct database_session *session = writer_of(delivery)->session;
    if (session)
        session->ops->cancel(session);
    return false;
}

static void writer_deinit(struct continuous_delivery *delivery)
{
    struct writer *writer = writer_of(delivery);
    if (writer->session)
        writer->session->ops->close(writer->session);
    core_timer_cancel(delivery->task->core, &writer->timer);
    text_deinit(&writer->search.batch);
    arena_deinit(&writer->arena);
    delivery->task->waiting_count = 0;
}

enum err continuous_database_open(struct continuous_task *task)
{
    static const struct continuous_delivery_ops ops = {writer_send, writer_cancel, writer_deinit,
                                                       writer_is_due, writer_check};
    struct database *database = task->query->continuous->options.database;
    struct writer *writer = continuous_delivery_open(task, sizeof(*writer), &ops);
    if (!writer)
        return ERR_NO_MEMORY;
    writer->call = (struct continuous_courier_call){.run = attempt_run, .done = attempt_done};
    core_timer_init(&writer->timer, timer_run);
    /* Without libpq there is no endpoint either, so the task will not pass its rights. */
    writer->session = database ? database->open(database) : NULL;
    return database && !writer->session ? ERR_NO_MEMORY : ERR_OK;
}
