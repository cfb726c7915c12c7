// Brings the outcome of a traced publish from the stream's leader back to the publisher's core.
// SPDX-License-Identifier: Apache-2.0
//
// A trace belongs to its node, and a message may be held, passed on or lost on its way. The trace
// therefore waits on the publisher's core, and the message takes only an id along. The stream gets
// a substitute, which sends the outcome back as a message of its own. The subject of that message
// is the stored subject, and its payload is the reason for a refusal.
#include <stdlib.h>

#include "jetstream/address/state.h"
#include "jetstream/config/api_error.h"
#include "jetstream/replica/replica.h"
#include "lib/base/units.h"

#define WAIT_NS   ((JETSTREAM_ADDRESS_WAIT_MS + 500) * NS_PER_MS)
#define CORE_BITS 16 /* the low bits of an id */

struct waiting {
    struct list node;
    uint64_t id;
    uint64_t deadline_ns;
    size_t size; /* bytes charged to the budget */
    struct bus_trace *trace;
    struct slice stream, subject; /* point into names */
    uint8_t names[];
};

struct substitute {
    struct bus_trace trace;
    struct jetstream *js; /* outlives the room, because a stream may report when it closes */
    uint64_t id;
    int32_t node;
    uint32_t account;
};

/* --- on the publisher's core ------------------------------------------------------------------ */

static void finish(struct jetstream_address *address, struct waiting *waiting,
                   struct bus_store_result result)
{
    list_remove(&waiting->node);
    (void)map_remove_u64(&address->traces.by_id, waiting->id);
    result.stream = waiting->stream;
    if (result.subject.size == 0)
        result.subject = waiting->subject;
    waiting->trace->done(waiting->trace, &result);
    budget_release(address->js->budget, waiting->size);
    free(waiting);
}

static void give_up(struct jetstream_address *address, uint64_t now_ns)
{
    struct bus_store_result unknown = {
        .reason = SLICE_LITERAL("the leader of the stream has not reported the outcome")};
    for (struct list *node; (node = list_first(&address->traces.all));) {
        struct waiting *waiting = LIST_ENTRY(node, struct waiting, node);
        if (waiting->deadline_ns > now_ns) {
            core_timer_set(address->core, &address->traces.timer, waiting->deadline_ns);
            return;
        }
        finish(address, waiting, unknown);
    }
}

static void expire(struct core *core, struct core_timer *timer)
{
    give_up(CONTAINER_OF(timer, struct jetstream_address, traces.timer), core_now_ns(core));
}

/* A trace that cannot wait must not cost its message. */
static bool end_early(struct bus_message *message, struct slice stream)
{
    struct bus_trace *trace = message->trace;
    bool is_only = trace->is_only;
    message->trace = NULL;
    trace->done(trace, &(struct bus_store_result){
                           .stream = stream,
                           .subject = message->subject,
                           .reason = SLICE_LITERAL("the server cannot wait for the outcome")});
    return !is_only;
}

bool jetstream_trace_wait(struct jetstream_target *target, struct jetstream_address_item *item)
{
    struct jetstream_address *address = target->address;
    struct jetstream_traces *traces = &address->traces;
    struct bus_message *message = &item->message;
    struct slice stream = target->entry->name;
    size_t size = sizeof(struct waiting) + stream.size + message->subject.size;
    uint64_t id = ++traces->count << CORE_BITS | core_id(address->core);
    if (address->is_draining || !budget_charge_passing(address->js->budget, size))
        return end_early(message, stream);
    struct waiting *waiting = malloc(size);
    if (!waiting || !map_put_u64(&traces->by_id, id, waiting, NULL)) {
        budget_release(address->js->budget, size);
        free(waiting);
        return end_early(message, stream);
    }
    *waiting = (struct waiting){
        .id = id,
        .deadline_ns = core_now_ns(address->core) + WAIT_NS,
        .size = size,
        .trace = message->trace,
        .stream = slice_make(waiting->names, stream.size),
        .subject = slice_make(waiting->names + stream.size, message->subject.size),
    };
    slice_put(slice_put(waiting->names, stream), message->subject);
    if (list_empty(&traces->all))
        core_timer_set(address->core, &traces->timer, waiting->deadline_ns);
    list_push_back(&traces->all, &waiting->node);
    item->frame.trace_id = id;
    item->frame.trace = message->trace->is_only ? JETSTREAM_FRAME_ONLY : JETSTREAM_FRAME_TRACED;
    if (message->trace->is_only)
        message->reply = SLICE_NULL;
    message->trace = NULL;
    return true;
}

void jetstream_trace_finish(struct jetstream_address *address,
                            const struct jetstream_address_item *outcome)
{
    struct waiting *waiting = map_get_u64(&address->traces.by_id, outcome->frame.trace_id);
    struct bus_store_result result = {
        .subject = outcome->message.subject,
        .reason = buf_range_slice(outcome->message.payload),
        .lacks_interest = outcome->frame.trace == JETSTREAM_FRAME_OUTCOME_WITHOUT_INTEREST,
    };
    if (waiting)
        finish(address, waiting, result);
}

/* --- the way back ----------------------------------------------------------------------------- */

void jetstream_trace_return(struct jetstream_address *address,
                            struct jetstream_address_item *outcome)
{
    outcome->core = outcome->frame.trace_id & ((1U << CORE_BITS) - 1);
    if (!address->is_draining && outcome->core < jetstream_node_home_count(address->js))
        (void)jetstream_handoff_add(address, JETSTREAM_HANDOFF_OUTCOME, outcome);
}

/* An outcome that cannot be sent is dropped, because its trace ends at the deadline. */
static void report(const struct substitute *to, const struct bus_store_result *result)
{
    struct jetstream_address *address = jetstream_address_of(to->js);
    struct buf *buf = address ? buf_new(result->reason.size + 2 + result->subject.size) : NULL;
    if (!buf)
        return;
    uint8_t *subject = slice_put(slice_put(buf->data, result->reason), SLICE_LITERAL("\r\n"));
    slice_put(subject, result->subject);
    struct jetstream_address_item outcome = {
        .frame = {.trace_id = to->id,
                  .trace = result->lacks_interest ? JETSTREAM_FRAME_OUTCOME_WITHOUT_INTEREST
                                                  : JETSTREAM_FRAME_OUTCOME},
        .message = {.account = to->account,
                    .subject = slice_make(subject, result->subject.size),
                    .payload = {buf, 0, (uint32_t)result->reason.size}},
    };
    uint8_t memory[JETSTREAM_FRAME_SIZE_MAX];
    struct bus_addressed addressed = {.endpoint = SLICE_LITERAL(JETSTREAM_ADDRESS_ENDPOINT),
                                      .envelope = jetstream_frame_write(&outcome.frame, memory),
                                      .message = outcome.message};
    const struct bus_peer *peer;
    if (to->node == BUS_NODE_NONE)
        jetstream_trace_return(address, &outcome);
    else if ((peer = address->peers->ops->find(address->peers, to->node)))
        (void)address->peers->ops->send(address->peers, peer, &addressed);
    buf_unref(buf);
}

static void served(struct bus_trace *trace, const struct bus_store_result *result)
{
    struct substitute *substitute = CONTAINER_OF(trace, struct substitute, trace);
    report(substitute, result);
    free(substitute);
}

static struct substitute substitute_of(const struct jetstream_address *address,
                                       const struct jetstream_address_item *item)
{
    return (struct substitute){{item->frame.trace == JETSTREAM_FRAME_ONLY, served},
                               address->js,
                               item->frame.trace_id,
                               item->from,
                               item->message.account};
}

void jetstream_trace_refuse(const struct jetstream_address *address,
                            const struct jetstream_address_item *item)
{
    struct substitute to = substitute_of(address, item);
    struct jetstream_api_error api_error;
    jetstream_api_error_set(&api_error, JETSTREAM_ERROR_CLUSTER_NOT_AVAIL);
    report(&to, &(struct bus_store_result){
                    .reason = slice_text(jetstream_api_error_description(&api_error))});
}

bool jetstream_trace_publish(struct jetstream_address *address, struct jetstream_stream *stream,
                             struct jetstream_address_item *item)
{
    struct substitute *substitute = stream ? malloc(sizeof(*substitute)) : NULL;
    if (stream && !substitute && item->frame.trace != JETSTREAM_FRAME_ONLY)
        return jetstream_replica_publish(stream, &item->message); /* the trace times out */
    if (substitute) {
        *substitute = substitute_of(address, item);
        item->message.trace = &substitute->trace;
        if (jetstream_replica_publish(stream, &item->message))
            return true;
    }
    item->message.trace = NULL;
    free(substitute);
    jetstream_trace_refuse(address, item);
    return false;
}

/* --- lifecycle -------------------------------------------------------------------------------- */

void jetstream_trace_open(struct jetstream_address *address)
{
    map_init(&address->traces.by_id, core_random(address->core));
    list_init(&address->traces.all);
    core_timer_init(&address->traces.timer, expire);
    /* An outcome for the node's previous process must not match. */
    address->traces.count = core_random(address->core);
}

void jetstream_trace_drain(struct jetstream_address *address)
{
    give_up(address, UINT64_MAX);
    core_timer_cancel(address->core, &address->traces.timer);
}

void jetstream_trace_close(struct jetstream_address *address)
{
    jetstream_trace_drain(address);
    map_deinit(&address->traces.by_id);
}
