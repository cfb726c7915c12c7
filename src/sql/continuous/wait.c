// Tells in the status of a task what it is waiting for, and which queries are using that.
// SPDX-License-Identifier: Apache-2.0
//
// A name may reveal what another user or account does, so the status names only queries with the
// same creator. The server's log names the others too.
#include "lib/base/slice_prefix.h"
#include "lib/base/units.h"
#include "sql/continuous/delivery.h"
#include "sql/continuous/share.h"
#include "sql/continuous/shared.h"

#define WAITS     "The query waits for "
#define LONG_NS   (3 * NS_PER_S)
#define NAMES_MAX 3

enum resource {
    RESOURCE_NONE,
    RESOURCE_MEMORY,
    RESOURCE_OUTPUT,
    RESOURCE_THREAD,
    RESOURCE_REQUEST
};

/* Returns how much of the resource for which the task waits the other one has. */
static size_t use_of(const struct continuous_task *other, const struct continuous_task *task,
                     enum resource resource)
{
    const struct continuous_courier_call *call = continuous_delivery_call(other);
    switch (resource) {
    case RESOURCE_MEMORY:
        return continuous_share_size(other);
    case RESOURCE_OUTPUT:
        return other->held_size;
    case RESOURCE_THREAD:
        return other->job.state == CONTINUOUS_JOB_RUNNING;
    default:
        return call && call->state == CONTINUOUS_JOB_RUNNING &&
               call->lane == continuous_delivery_call(task)->lane;
    }
}

static bool has_same_creator(const struct continuous_query *a, const struct continuous_query *b)
{
    return slice_equal(a->definition->creator.account, b->definition->creator.account) &&
           slice_equal(a->definition->creator.name, b->definition->creator.name);
}

struct user {
    const struct continuous_query *query;
    size_t use;
};

/* Lists the queries that have most of the resource. Returns how many have some. */
static size_t users_find(const struct continuous_task *task, enum resource resource, bool lists_all,
                         struct user list[NAMES_MAX + 1])
{
    size_t count = 0;
    list_for_each (node, &task->query->continuous->queries) {
        struct user user = {LIST_ENTRY(node, struct continuous_query, node), 0};
        for (size_t i = 0; i < user.query->task_count; i++)
            user.use += use_of(&user.query->tasks[i], task, resource);
        count += user.use > 0;
        if (!lists_all && !has_same_creator(user.query, task->query))
            continue;
        size_t at = NAMES_MAX;
        for (; at > 0 && list[at - 1].use < user.use; at--)
            list[at] = list[at - 1];
        list[at] = user;
    }
    return count;
}

/* Writes the sentence, and then one such as "These queries use it: a, b, c and 2 more." */
static void describe(const struct continuous_task *task, enum resource resource, bool lists_all,
                     const char *sentence, struct diag *out)
{
    struct user list[NAMES_MAX + 1] = {0};
    struct text names = {0};
    size_t count = users_find(task, resource, lists_all, list), named = 0;
    for (; named < NAMES_MAX && list[named].use > 0; named++)
        text_add_format(&names, "%s%s", named > 0 ? ", " : "",
                        (const char *)list[named].query->definition->statement.name.data);
    if (named < count)
        text_add_format(&names, named > 0 ? " and %zu more" : "%zu of other users", count - named);
    if (count == 0 || names.failed)
        diag_set(out, "%s", sentence);
    else
        diag_set(out, "%s These queries use it: %s.", sentence, names.data);
    text_deinit(&names);
}

static enum resource resource_of(const struct continuous_task *task)
{
    const struct continuous_threads *threads = &task->query->continuous->threads;
    const struct continuous_courier_call *call = continuous_delivery_call(task);
    uint64_t now_ns = core_now_ns(task->core);
    if (call && call->state == CONTINUOUS_JOB_WAITING && now_ns - call->sent_ns >= LONG_NS)
        return RESOURCE_REQUEST;
    bool is_stepping =
        task->stage == CONTINUOUS_STAGE_STEP || task->stage == CONTINUOUS_STAGE_COMMIT;
    if (is_stepping && budget_is_full(threads->host.memory->budget))
        return RESOURCE_MEMORY;
    if (task->job.state != CONTINUOUS_JOB_WAITING || now_ns - task->job.since_ns < LONG_NS)
        return RESOURCE_NONE;
    return threads->full_ns != 0 && now_ns - threads->full_ns >= LONG_NS ? RESOURCE_OUTPUT
                                                                         : RESOURCE_THREAD;
}

void continuous_wait_report(struct continuous_task *task)
{
    static const char *const sentences[] = {
        [RESOURCE_MEMORY] = WAITS "memory, because the server is low on it.",
        [RESOURCE_OUTPUT] = WAITS "the memory for output that is being committed.",
        [RESOURCE_THREAD] = WAITS "the pool of threads.",
        [RESOURCE_REQUEST] = WAITS "its endpoint's share of the requests in flight."};
    struct continuous_status *status = &task->status;
    enum resource resource = resource_of(task);
    bool was_waiting = slice_has_prefix_text(slice_text(status->reason.text), WAITS);
    /* A busy server is normal, and a failure explains more than the waits that follow it. */
    bool is_stalled = resource == RESOURCE_MEMORY || resource == RESOURCE_OUTPUT;
    bool has_failed = !was_waiting && status->state == CONTINUOUS_STATE_RETRYING;
    if ((!resource && !was_waiting) || (has_failed && !is_stalled))
        return;
    if (!was_waiting && resource != RESOURCE_THREAD) {
        describe(task, resource, true, sentences[resource], &status->reason);
        log_warn(core_logger(task->core), "continuous", "query %s: %s",
                 (const char *)task->query->definition->statement.name.data, status->reason.text);
    }
    status->reason.text[0] = 0;
    if (resource)
        describe(task, resource, false, sentences[resource], &status->reason);
    status->state = is_stalled                                ? CONTINUOUS_STATE_RETRYING
                    : task->stage == CONTINUOUS_STAGE_RESTORE ? CONTINUOUS_STATE_STARTING
                                                              : CONTINUOUS_STATE_RUNNING;
    continuous_status_publish(task->query->continuous->shared);
}

enum err continuous_wait_fail_files(struct continuous_task *task)
{
    struct diag reason;
    describe(task, RESOURCE_MEMORY, false, "The running queries use half of the server's memory.",
             &reason);
    return continuous_task_fail(task, CONTINUOUS_HALT_RETRY,
                                "%s Raise the setting memory, or drop some queries.", reason.text);
}
