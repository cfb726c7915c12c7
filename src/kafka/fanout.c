// Fans one request out into a broker call for each name, with at most 32 calls in flight.
// SPDX-License-Identifier: Apache-2.0
#include "kafka/fanout.h"

#include "lib/base/shrinkable.h"

#define CALLS_MAX SHRINKABLE("kafka: calls of a request at a time", 32u, 1)

static void fanout_release(struct kafka_request *request)
{
    list_for_each (node, &request->fanout->parts)
        arena_deinit(LIST_ENTRY(node, struct kafka_fanout_part, node)->arena);
}

void kafka_fanout_init(struct kafka_fanout *fanout, struct kafka_request *request,
                       void (*start)(struct kafka_fanout_part *part))
{
    *fanout = (struct kafka_fanout){.start = start};
    list_init(&fanout->parts);
    fanout->next = &fanout->parts;
    request->fanout = fanout;
    request->release = fanout_release;
}

void kafka_fanout_add(struct kafka_request *request, struct kafka_fanout_part *part,
                      struct broker_call *call, struct arena *arena)
{
    part->request = request;
    part->call = call;
    part->arena = arena;
    arena_init(arena, KAFKA_RESULT_SIZE_MAX);
    list_push_back(&request->fanout->parts, &part->node);
}

static void start_next(struct kafka_request *request)
{
    struct kafka_fanout *fanout = request->fanout;
    struct list *node = fanout->next;
    if (node == &fanout->parts)
        return;
    fanout->next = node->next;
    kafka_request_call_begin(request);
    struct kafka_fanout_part *part = LIST_ENTRY(node, struct kafka_fanout_part, node);
    if (fanout->is_refused)
        broker_call_fail(request->core, part->call, ERR_NO_MEMORY);
    else
        fanout->start(part);
}

void kafka_fanout_start(struct kafka_request *request)
{
    request->fanout->next = request->fanout->parts.next;
    for (unsigned i = 0; i < CALLS_MAX; i++)
        start_next(request);
}

enum err kafka_fanout_charge(struct kafka_fanout_part *part)
{
    size_t size = part->arena->size_total;
    if (!kafka_request_charge(part->request, 2 * size)) {
        arena_deinit(part->arena);
        part->request->fanout->is_refused = true;
        return ERR_NO_MEMORY;
    }
    part->request->arena_charged += size; /* so that the encoded copy is not charged again */
    return ERR_OK;
}

void kafka_fanout_end(struct kafka_fanout_part *part)
{
    start_next(part->request);
    kafka_request_call_end(part->request);
}
