// Applies the batches of the outbox to PostgreSQL, on the threads of the courier.
// SPDX-License-Identifier: Apache-2.0
//
// An unexpected id in the database means a restored backup, but a deposed task finds one too when
// its successor has moved on. The task therefore commits a transaction before it pauses. That
// succeeds only if it has had no successor.
#include "lib/database/batch.h"
#include "lib/json/json.h"
#include "sql/continuous/database.h"

struct writer {
    struct continuous_delivery delivery;
    struct continuous_courier_call call;
    struct database_session *session;
    /* The current attempt */
    struct arena arena;
    struct database_batch batch;
    struct text refused;
    enum err err;
    struct diag reason;
    bool has_asked; /* the transaction after ERR_SEQUENCE has begun */
};

static struct writer *writer_of(struct continuous_delivery *delivery)
{
    return CONTAINER_OF(delivery, struct writer, delivery);
}

/* --- on a thread ------------------------------------------------------------------------------ */

/* Lists the strings of an array, or the names of an object's members. */
static enum err names_read(struct slice json, struct arena *arena, const struct slice **out,
                           size_t *out_count)
{
    struct json_reader reader;
    struct json_token token;
    struct text names = {0};
    struct slice name;
    enum err err = ERR_OK;
    json_reader_init(&reader, json);
    bool is_array = json_next(&reader, &token) && token.kind == JSON_ARRAY;
    while (!err && json_next(&reader, &token))
        if (token.depth == 1 && token.kind == JSON_STRING && (is_array || token.is_key) &&
            !(err = json_unescape(&token, arena, &name)))
            text_add(&names, slice_make(&name, sizeof(name)));
    struct slice *list = arena_alloc_array(arena, names.size / sizeof(name) + 1, sizeof(name));
    if (list && names.size > 0)
        memcpy(list, names.data, names.size);
    *out = list;
    *out_count = names.size / sizeof(name);
    err = err ? err : reader.error ? ERR_CORRUPT : !list || names.failed ? ERR_NO_MEMORY : ERR_OK;
    text_deinit(&names);
    return err;
}

/* The columns come from the rows, because the query may have been replaced since their step. */
static enum err batch_read(struct writer *writer)
{
    const struct continuous_task *task = writer->delivery.task;
    size_t count = (size_t)LIST_ENTRY(task->outbox.next, struct continuous_batch, node)
                       ->build.header.record_count;
    struct database_batch *batch = &writer->batch;
    struct database_target *target = &batch->target;
    struct slice rest = continuous_delivery_rest(&writer->delivery);
    struct slice *rows = arena_alloc_array(&writer->arena, count, sizeof(*rows));
    struct record head, row;
    if (!rows)
        return ERR_NO_MEMORY;
    if (count < 2 || record_next(&rest, &head) || head.key.size != CONTINUOUS_DATABASE_IDS_SIZE)
        return ERR_CORRUPT;
    batch->previous_id = (int64_t)be64_get(head.key.data);
    batch->id = (int64_t)be64_get(head.key.data + CONTINUOUS_DATABASE_IDS_SIZE / 2);
    batch->rows = rows;
    for (; batch->count < count - 1; batch->count++) {
        if (record_next(&rest, &row))
            return ERR_CORRUPT;
        rows[batch->count] = row.value;
        batch->deletion_count += row.header_count > 0;
    }
    enum err err = names_read(head.value, &writer->arena, &target->keys, &target->key_count);
    return err ? err : names_read(rows[0], &writer->arena, &target->columns, &target->column_count);
}

static void attempt_run(struct continuous_courier_call *call, struct os *os)
{
    struct writer *writer = CONTAINER_OF(call, struct writer, call);
    writer->err = batch_read(writer);
    diag_set(&writer->reason, "The saved rows cannot be read: %s.", err_text(writer->err));
    if (!writer->err)
        writer->err = database_batch_apply(writer->session, &writer->batch, &writer->refused,
                                           &writer->reason);
}

/* --- on core 0 -------------------------------------------------------------------------------- */

/* The list may come from the database, where anyone could have changed it. */
static enum err refusals_apply(struct writer *writer)
{
    struct slice rest = continuous_delivery_rest(&writer->delivery);
    struct json_node *list;
    struct record row;
    int64_t index = -2; /* of the row that was read last; the batch's first record has -1 */
    enum err err =
        json_parse(text_slice(&writer->refused), JSON_TREE_UNIQUE, &writer->arena, &list);
    for (const struct json_node *each = err ? NULL : list->first; each && !err; each = each->next) {
        int64_t wanted = json_get_int(each, "row");
        struct slice message = slice_or_empty(json_get_string(each, "message"));
        struct diag reason;
        if (wanted < 0 || wanted <= index)
            return ERR_CORRUPT;
        for (; index < wanted; index++)
            if (record_next(&rest, &row))
                return ERR_CORRUPT;
        diag_set(&reason, "%.*s", (int)message.size, (const char *)message.data);
        err = continuous_delivery_reject(&writer->delivery, row, reason.text);
    }
    return err;
}

static void attempt_done(struct continuous_courier_call *call)
{
    struct writer *writer = CONTAINER_OF(call, struct writer, call);
    struct continuous_delivery *delivery = &writer->delivery;
    struct continuous_task *task = delivery->task;
    enum err err = task->must_stop ? ERR_CANCELLED : writer->err;
    bool is_applied = err == ERR_OK;
    if (is_applied)
        err = refusals_apply(writer);
    arena_deinit(&writer->arena);
    text_deinit(&writer->refused);
    if (is_applied)
        continuous_delivery_answered(delivery, continuous_delivery_rest(delivery).size, err);
    else if (task->must_stop || err == ERR_SEQUENCE)
        continuous_task_done(task, ERR_OK);
    else if (err == ERR_RECORD_INVALID)
        continuous_task_done(
            task, continuous_task_fail(task, CONTINUOUS_HALT_ERROR, "%s", writer->reason.text));
    else
        continuous_delivery_failed(delivery, &writer->reason, 0);
}

static enum err sequence_fail(struct writer *writer)
{
    struct continuous_task *task = writer->delivery.task;
    if (writer->has_asked)
        return continuous_task_fail(task, CONTINUOUS_HALT_ERROR, "%s", writer->reason.text);
    writer->has_asked = true;
    enum err err = continuous_output_touch(task);
    if (!err)
        continuous_port_commit(task);
    return err;
}

static enum err writer_send(struct continuous_delivery *delivery)
{
    struct writer *writer = writer_of(delivery);
    struct continuous_query *query = delivery->task->query;
    if (writer->err == ERR_SEQUENCE)
        return sequence_fail(writer);
    arena_init(&writer->arena, 0);
    writer->batch = (struct database_batch){
        .stops_at_refusal = query->definition->statement.options.on_error == SYNTAX_PAUSE_ON_ERROR};
    if (!continuous_database_name(query->continuous, query->definition, &writer->arena,
                                  &writer->batch.target))
        return ERR_NO_MEMORY;
    return continuous_delivery_send(delivery, &writer->call);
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
    arena_deinit(&writer->arena);
}

enum err continuous_database_open(struct continuous_task *task)
{
    static const struct continuous_delivery_ops ops = {writer_send, writer_cancel, writer_deinit};
    struct database *database = task->query->continuous->options.database;
    struct writer *writer = continuous_delivery_open(task, sizeof(*writer), &ops);
    if (!writer)
        return ERR_NO_MEMORY;
    writer->call = (struct continuous_courier_call){.run = attempt_run, .done = attempt_done};
    /* Without libpq there is no endpoint either, so the task will not pass its rights. */
    writer->session = database ? database->open(database) : NULL;
    return database && !writer->session ? ERR_NO_MEMORY : ERR_OK;
}
