// Watches the partitions of a query's topics, and reruns the query on new records.
// SPDX-License-Identifier: Apache-2.0
#include "service/query/tail.h"

#include <ctype.h>
#include <stdlib.h>

#include "service/query/lookup.h"
#include "service/query/topic.h"

#define REMOTE_NS UINT64_C(200000000) /* interval for polling the end offsets on other nodes */

struct tail_watch {
    struct broker_watch watch;
    struct query_tail *tail;
};

/* State of a suspended query; owned by core 0. */
struct query_tail {
    struct core_message message;
    struct query_call *call;
    struct tail_watch *watches; /* for the partitions that this node leads */
    size_t count;
    size_t armed;
    struct broker_routed_batch remote; /* for the partitions that other nodes lead */
    int64_t *remote_highs;             /* their end offsets in the last round */
    struct core_timer remote_timer;
    bool is_polling; /* a poll of their end offsets is in flight */
    _Atomic bool is_waking;
};

/* --- parsing ---------------------------------------------------------------------------------- */

static void drop_blanks(struct slice *text)
{
    while (text->size > 0 && isspace(text->data[text->size - 1]))
        text->size--;
}

static bool take_word(struct slice *text, const char *word)
{
    size_t size = strlen(word);
    struct slice rest = *text;
    drop_blanks(&rest);
    if (rest.size <= size || !isspace(rest.data[rest.size - size - 1]) ||
        sqlite3_strnicmp((const char *)rest.data + rest.size - size, word, (int)size) != 0)
        return false;
    *text = slice_make(rest.data, rest.size - size);
    return true;
}

bool query_tail_strip(struct slice *sql)
{
    struct slice rest = *sql;
    drop_blanks(&rest);
    if (rest.size > 0 && rest.data[rest.size - 1] == ';')
        rest.size--;
    if (!take_word(&rest, "CHANGES") || !take_word(&rest, "EMIT"))
        return false;
    *sql = rest;
    return true;
}

/* --- validation ------------------------------------------------------------------------------- */

/* Inspects SQLite's bytecode. Returns true if the query needs all records at once. */
static bool needs_all(struct query_call *call)
{
    static const char *const steps[] = {"AggStep", "AggStep1", "SorterOpen", "DecrJumpZero"};
    struct slice sql = call->engine.sql;
    sqlite3_stmt *program = NULL;
    bool is_found = false;
    char *text = sqlite3_mprintf("EXPLAIN %.*s", (int)sql.size, (const char *)sql.data);
    call->engine.is_trusted = true;
    if (text && sqlite3_prepare_v2(call->engine.db, text, -1, &program, NULL) == SQLITE_OK)
        while (!is_found && sqlite3_step(program) == SQLITE_ROW) {
            const char *plan = (const char *)sqlite3_column_text(program, 5);
            is_found = plan &&
                       /* only the plans of recent.h contain SELECT, and they sort */
                       strstr(plan, " SELECT ");
            for (size_t i = 0; i < COUNT_OF(steps); i++)
                is_found |= strcmp((const char *)sqlite3_column_text(program, 1), steps[i]) == 0;
        }
    sqlite3_finalize(program);
    call->engine.is_trusted = false;
    sqlite3_free(text);
    return is_found;
}

static enum err refuse(struct query_call *call, const char *reason)
{
    call->meter.err = ERR_INVALID;
    diag_set(&call->meter.diag, "%s", reason);
    return ERR_INVALID;
}

enum err query_tail_begin(struct query_call *call)
{
    if (!call->engine.topics)
        return refuse(call, "EMIT CHANGES needs a topic.");
    if (needs_all(call))
        return refuse(call, "EMIT CHANGES streams records as they arrive: it does not support "
                            "aggregates, GROUP BY, ORDER BY or LIMIT.");
    for (struct query_topic *topic = call->engine.topics; topic; topic = topic->next)
        for (uint32_t i = 0; i < topic->source.topic->partition_count; i++)
            topic->source.spans[i].low = topic->source.spans[i].high;
    return ERR_OK;
}

/* --- waiting, on core 0 ----------------------------------------------------------------------- */

static void tail_free(struct query_tail *tail)
{
    if (!tail)
        return;
    free(tail->watches);
    free(tail->remote.list);
    free(tail->remote_highs);
    free(tail);
}

/* Requeues a woken query once no watch or poll is in flight. */
static void tail_end(struct query_tail *tail)
{
    struct query_call *call = tail->call;
    if (!tail->is_waking || tail->armed > 0 || tail->is_polling)
        return;
    call->tail = NULL;
    tail_free(tail);
    os_queue_push(call->work_queue, &call->work);
}

/* The caller must call tail_end() afterwards. */
static void tail_wake(struct query_tail *tail)
{
    struct core *core = tail->call->replies->core;
    if (tail->is_waking)
        return;
    tail->is_waking = true;
    core_timer_cancel(core, &tail->remote_timer);
    for (size_t i = 0; i < tail->count; i++)
        broker_watch_disarm(core, &tail->watches[i].watch);
}

static void watch_done(struct broker_call *done)
{
    struct query_tail *tail = CONTAINER_OF(done, struct tail_watch, watch.call)->tail;
    tail->armed--;
    tail_wake(tail);
    tail_end(tail);
}

/* A partition whose leader is unavailable counts as having no new records. */
static void remote_poll_done(struct broker_routed_batch *looks)
{
    struct query_tail *tail = CONTAINER_OF(looks, struct query_tail, remote);
    struct core *core = tail->call->replies->core;
    bool has_records = false;
    for (size_t i = 0; i < looks->count; i++) {
        const struct broker_routed_call *look = &looks->list[i];
        has_records |= look->err ? look->err == ERR_NOT_FOUND || look->err == ERR_ACCESS
                                 : look->end > tail->remote_highs[i];
    }
    tail->is_polling = false;
    if (has_records)
        tail_wake(tail);
    else if (!tail->is_waking)
        core_timer_set(core, &tail->remote_timer, core_now_ns(core) + REMOTE_NS);
    tail_end(tail);
}

static void remote_poll(struct core *core, struct core_timer *timer)
{
    struct query_tail *tail = CONTAINER_OF(timer, struct query_tail, remote_timer);
    tail->is_polling = true;
    broker_routed_all_ends(core, &tail->remote);
}

static void partition_watch(struct core *core, struct query_tail *tail,
                            const struct query_source *source, uint32_t index)
{
    const struct broker_topic *now =
        broker_topic_find_id(core, BROKER_SCOPE_BOTH, &source->topic->id);
    struct broker_partition *partition =
        broker_partition_at(now ? now : source->topic, (int32_t)index);
    int64_t high = source->spans[index].high;
    if (partition) {
        struct tail_watch *watch = &tail->watches[tail->count++];
        *watch = (struct tail_watch){
            .watch = {.call.done = watch_done, .offset = high, .read_committed = true},
            .tail = tail};
        tail->armed++;
        broker_watch_arm(core, partition, &watch->watch);
        return;
    }
    struct broker_routed_call *look = &tail->remote.list[tail->remote.count];
    query_source_read_init(source, (int32_t)index, look);
    look->may_retry = false;
    look->is_cancelled = &tail->is_waking;
    tail->remote_highs[tail->remote.count++] = high;
}

static void tail_arrives(struct core *core, struct core_message *message)
{
    struct query_tail *tail = CONTAINER_OF(message, struct query_tail, message);
    struct query_call *call = tail->call;
    call->tail = tail;
    tail->remote.done = remote_poll_done;
    core_timer_init(&tail->remote_timer, remote_poll);
    for (struct query_topic *topic = call->engine.topics; topic; topic = topic->next)
        for (uint32_t i = 0; i < topic->source.topic->partition_count; i++)
            partition_watch(core, tail, &topic->source, i);
    if (tail->remote.count > 0)
        core_timer_set(core, &tail->remote_timer, core_now_ns(core) + REMOTE_NS);
    if (atomic_load(&call->meter.is_cancelled))
        query_tail_wake(call);
}

void query_tail_wake(struct query_call *call)
{
    if (!call->tail)
        return;
    tail_wake(call->tail);
    tail_end(call->tail);
}

/* --- rounds, on the query's thread ------------------------------------------------------------ */

void query_tail_suspend(struct query_call *call)
{
    struct query_tail *tail = calloc(1, sizeof(*tail));
    size_t count = 0;
    bool is_whole = tail != NULL;
    for (const struct query_topic *topic = call->engine.topics; topic; topic = topic->next)
        count += topic->source.topic->partition_count;
    if (tail) {
        tail->watches = calloc(count, sizeof(*tail->watches));
        tail->remote.list = calloc(count, sizeof(*tail->remote.list));
        tail->remote_highs = calloc(count, sizeof(*tail->remote_highs));
        is_whole = tail->watches && tail->remote.list && tail->remote_highs;
    }
    if (!is_whole) {
        tail_free(tail);
        call->meter.err = ERR_NO_MEMORY;
        diag_set(&call->meter.diag, "%s", err_text(ERR_NO_MEMORY));
        os_queue_push(call->work_queue, &call->work);
        return;
    }
    tail->message.run = tail_arrives;
    tail->call = call;
    core_send_from_outside(call->replies->core, &tail->message);
}

enum err query_tail_resume(struct query_call *call)
{
    struct query_meter *meter = &call->meter;
    if (!query_meter_check(meter))
        return meter->err;
    (void)sqlite3_reset(call->statement);
    for (struct query_topic *topic = call->engine.topics; topic; topic = topic->next) {
        query_lookup_drop(topic);
        enum err err = query_source_advance(&topic->source, &meter->diag);
        if (err) {
            meter->err = err;
            return err;
        }
    }
    return ERR_OK;
}
