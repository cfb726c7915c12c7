// Passes calls to core 0, and their replies back to the query thread.
// SPDX-License-Identifier: Apache-2.0
#include "sql/query/core_call.h"

#include <stdlib.h>

enum err query_core_call_queue_open(struct query_reply_queue *replies, struct core *core)
{
    *replies = (struct query_reply_queue){.core = core, .queue = os_queue_new(core_os(core))};
    return replies->queue ? ERR_OK : ERR_NO_MEMORY;
}

void query_core_call_queue_stop(struct query_reply_queue *replies)
{
    os_queue_push(replies->queue, &replies->sentinel);
}

bool query_core_call_queue_close(struct query_reply_queue *replies)
{
    if (replies->in_flight_count > 0)
        return false;
    if (!replies->is_stopped)
        (void)os_queue_pop(replies->queue);
    os_queue_free(replies->queue);
    return true;
}

static void call_arrives(struct core *core, struct core_message *message)
{
    struct query_core_call *core_call = CONTAINER_OF(message, struct query_core_call, message);
    if (core_call->replies->is_abandoned)
        return;
    core_call->replies->running_count++;
    core_call->run(core, core_call);
}

void query_core_call_send(struct query_reply_queue *replies, struct query_core_call *core_call)
{
    core_call->replies = replies;
    core_call->message = (struct core_message){.run = call_arrives};
    core_call->is_in_flight = true;
    replies->in_flight_count++;
    core_send_from_outside(replies->core, &core_call->message);
}

bool query_core_call_wait(struct query_core_call *core_call)
{
    struct query_reply_queue *replies = core_call->replies;
    while (core_call->is_in_flight && !replies->is_stopped) {
        struct os_work *reply = os_queue_pop(replies->queue);
        if (reply == &replies->sentinel) {
            replies->is_stopped = true;
            break;
        }
        CONTAINER_OF(reply, struct query_core_call, reply)->is_in_flight = false;
        replies->in_flight_count--;
    }
    return !core_call->is_in_flight;
}

void query_core_call_reply(struct query_core_call *core_call)
{
    core_call->replies->running_count--;
    os_queue_push(core_call->replies->queue, &core_call->reply);
}
