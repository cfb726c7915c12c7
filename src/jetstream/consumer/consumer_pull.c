// Waiting pull requests: their batch limits, expiry and service order.
// SPDX-License-Identifier: Apache-2.0
#include <inttypes.h>
#include <stdlib.h>

#include "jetstream/config/request.h"
#include "jetstream/consumer/consumer_state.h"
#include "jetstream/gocompat/time.h"
#include "lib/base/slice_prefix.h"
#include "lib/bus/bus.h"

#define CLOCK_STEP_NS   INT64_C(1000000)
#define PENDING_HEADERS "Nats-Pending-Messages: %" PRId64 "\r\nNats-Pending-Bytes: %" PRId64 "\r\n"
/* Sorts after every explicit priority. */
#define PRIORITY_NONE INT64_MAX
/* Minimum interval between interest checks of all requests while max_waiting is reached. */
#define CHECK_NS INT64_C(1000000000)
/* A request can cross a gateway this much earlier than the interest in its reply subject. */
#define ANNOUNCEMENT_NS INT64_C(2000000000)
/* Memory limit for parsing a request body. */
#define REQUEST_SIZE_MAX ((size_t)64 * 1024)

struct jetstream_pull {
    struct list node; /* in consumer.requests */
    size_t size;
    struct bus_reply reply;
    struct slice group; /* null if not given */
    int64_t batch;      /* messages still to deliver */
    int64_t delivered;  /* messages delivered so far */
    int64_t bytes;      /* bytes still allowed; 0: no limit */
    int64_t expires_ns; /* JETSTREAM_NEVER_NS: never */
    int64_t heartbeat_ns;
    int64_t heartbeat_at_ns;
    int64_t min_pending;
    int64_t min_ack_pending;
    int64_t priority;
    int64_t announced_by_ns; /* until then, it has a client even without interest */
    bool is_distant;         /* it is from another region, which cannot refuse a delivery */
    bool no_wait;
    bool has_pin;
    char pin[JETSTREAM_PIN_SIZE + 1];
    uint8_t strings[];
};

static struct jetstream_pull *pull_of(struct list *node)
{
    return LIST_ENTRY(node, struct jetstream_pull, node);
}

static bool is_abandoned(const struct jetstream_consumer *consumer, struct jetstream_pull *request,
                         int64_t now_ns)
{
    if (!consumer->has_interest ||
        consumer->has_interest(consumer->interest_arg, request->reply.subject))
        request->announced_by_ns = INT64_MIN;
    else if (now_ns >= request->announced_by_ns)
        return true;
    return false;
}

/* --- the request list --- */

static bool add(struct jetstream_consumer *consumer, const struct jetstream_request_pull *parsed,
                struct bus_reply reply, int64_t now_ns)
{
    size_t size = sizeof(struct jetstream_pull) + reply.subject.size + parsed->group.size;
    if (consumer->budget && !budget_charge_passing(consumer->budget, size))
        return false;
    struct jetstream_pull *request = malloc(size);
    if (!request) {
        if (consumer->budget)
            budget_release(consumer->budget, size);
        return false;
    }
    uint8_t *group = request->strings + reply.subject.size;
    *request = (struct jetstream_pull){
        .size = size,
        .reply = {slice_make(request->strings, reply.subject.size), reply.asker},
        .group = parsed->group.size > 0 ? slice_make(group, parsed->group.size) : SLICE_NULL,
        .batch = parsed->batch,
        .bytes = parsed->max_bytes,
        .expires_ns = JETSTREAM_NEVER_NS,
        .heartbeat_ns = parsed->heartbeat_ns,
        .heartbeat_at_ns = JETSTREAM_NEVER_NS,
        .min_pending = parsed->min_pending,
        .min_ack_pending = parsed->min_ack_pending,
        .priority = parsed->has_options ? parsed->priority : PRIORITY_NONE,
        .no_wait = parsed->no_wait,
        .has_pin = parsed->pin_id.size > 0};
    memcpy(request->strings, reply.subject.data, reply.subject.size);
    if (parsed->group.size > 0)
        memcpy(group, parsed->group.data, parsed->group.size);
    if (parsed->pin_id.size == JETSTREAM_PIN_SIZE)
        memcpy(request->pin, parsed->pin_id.data, JETSTREAM_PIN_SIZE);
    /* The clock has millisecond resolution. Without one more millisecond, the request could expire
     * before a client timeout of the same length. */
    int64_t start_ns = now_ns + CLOCK_STEP_NS;
    if (parsed->expires_ns > 0 &&
        __builtin_add_overflow(start_ns, parsed->expires_ns, &request->expires_ns))
        request->expires_ns = JETSTREAM_NEVER_NS;
    if (parsed->heartbeat_ns > 0)
        request->heartbeat_at_ns = start_ns + parsed->heartbeat_ns;
    request->is_distant = slice_has_prefix_text(reply.subject, BUS_ROUTED_PREFIX);
    request->announced_by_ns = request->is_distant ? now_ns + ANNOUNCEMENT_NS : INT64_MIN;
    if (request->is_distant)
        (void)is_abandoned(consumer, request, now_ns); /* interest that is known needs no wait */
    struct list *at = &consumer->requests;
    if (consumer->config->priority == JETSTREAM_PRIORITY_PRIORITIZED)
        while (at->prev != &consumer->requests && pull_of(at->prev)->priority > request->priority)
            at = at->prev;
    list_insert_before(at, &request->node);
    consumer->request_count++;
    consumer->one_shot_count += request->no_wait;
    consumer->requests_ns =
        MIN(consumer->requests_ns, MIN(request->expires_ns, request->heartbeat_at_ns));
    return true;
}

static void take_out(struct jetstream_consumer *consumer, struct jetstream_pull *request)
{
    list_remove(&request->node);
    consumer->request_count--;
    consumer->one_shot_count -= request->no_wait;
}

void jetstream_consumer_pull_free(struct jetstream_consumer *consumer,
                                  struct jetstream_pull *request)
{
    if (request && consumer->budget)
        budget_release(consumer->budget, request->size);
    free(request);
}

static void drop(struct jetstream_consumer *consumer, struct jetstream_pull *request)
{
    take_out(consumer, request);
    jetstream_consumer_pull_free(consumer, request);
}

/* Ends the request with a status that reports its remaining messages and bytes. */
static void end(struct jetstream_consumer *consumer, struct jetstream_pull *request,
                const char *status)
{
    jetstream_consumer_event_status(consumer, request->reply, SLICE_NULL,
                                    "NATS/1.0 %s\r\n" PENDING_HEADERS, status, request->batch,
                                    request->bytes);
    drop(consumer, request);
}

void jetstream_consumer_pull_clear(struct jetstream_consumer *consumer)
{
    list_for_each_safe (node, following, &consumer->requests)
        drop(consumer, pull_of(node));
    jetstream_consumer_pull_free(consumer, consumer->served);
    consumer->served = NULL;
    jetstream_consumer_busy_clear(consumer);
}

bool jetstream_consumer_pull_has(const struct jetstream_consumer *consumer, uint64_t address)
{
    list_for_each (node, &consumer->requests)
        if (jetstream_consumer_busy_address(pull_of(node)->reply.subject) == address)
            return true;
    return false;
}

/* Returns whether the request's address is paused, and then schedules the end of that. */
static bool is_paused(struct jetstream_consumer *consumer, const struct jetstream_pull *request,
                      int64_t now_ns)
{
    int64_t until_ns = consumer->busy
                           ? jetstream_consumer_busy_until(consumer, request->reply.subject, now_ns)
                           : 0;
    if (until_ns > 0)
        consumer->requests_ns = MIN(consumer->requests_ns, until_ns);
    return until_ns > 0;
}

void jetstream_consumer_pull_shift(struct jetstream_consumer *consumer, int64_t delta_ns)
{
    jetstream_consumer_busy_clear(consumer); /* the notice of a lasting pause is repeated */
    list_for_each (node, &consumer->requests) {
        jetstream_consumer_shift_time(&pull_of(node)->expires_ns, delta_ns);
        jetstream_consumer_shift_time(&pull_of(node)->heartbeat_at_ns, delta_ns);
    }
}

void jetstream_consumer_pull_check(struct jetstream_consumer *consumer, int64_t now_ns)
{
    consumer->checked_ns = now_ns;
    list_for_each_safe (node, following, &consumer->requests)
        if (is_abandoned(consumer, pull_of(node), now_ns))
            drop(consumer, pull_of(node));
}

void jetstream_consumer_pull_cancel(struct jetstream_consumer *consumer, struct slice reply)
{
    list_for_each_safe (node, following, &consumer->requests)
        if (slice_equal(pull_of(node)->reply.subject, reply))
            drop(consumer, pull_of(node));
}

void jetstream_consumer_dismiss(struct jetstream_consumer *consumer, const char *status,
                                void (*notify)(void *arg, struct bus_reply reply,
                                               struct slice header),
                                void *arg)
{
    struct text header;
    text_init(&header);
    list_for_each_safe (node, following, &consumer->requests) {
        struct jetstream_pull *request = pull_of(node);
        text_clear(&header);
        text_add_format(&header, "NATS/1.0 %s\r\n" PENDING_HEADERS "\r\n", status, request->batch,
                        request->bytes);
        if (!header.failed)
            notify(arg, request->reply, text_slice(&header));
        drop(consumer, request);
    }
    text_deinit(&header);
}

void jetstream_consumer_end(struct jetstream_consumer *consumer, const char *status)
{
    list_for_each_safe (node, following, &consumer->requests) {
        jetstream_consumer_event_status(consumer, pull_of(node)->reply, SLICE_NULL,
                                        "NATS/1.0 %s\r\n", status);
        drop(consumer, pull_of(node));
    }
}

void jetstream_consumer_time_out(struct jetstream_consumer *consumer)
{
    list_for_each_safe (node, following, &consumer->requests)
        end(consumer, pull_of(node), "408 Request Timeout");
}

void jetstream_consumer_pull_poll(struct jetstream_consumer *consumer, bool is_end, int64_t now_ns)
{
    if (now_ns < consumer->requests_ns && !(is_end && consumer->one_shot_count > 0))
        return;
    consumer->requests_ns = JETSTREAM_NEVER_NS;
    list_for_each_safe (node, following, &consumer->requests) {
        struct jetstream_pull *request = pull_of(node);
        if (now_ns >= request->expires_ns) {
            end(consumer, request, "408 Request Timeout");
            consumer->active_ns = now_ns;
            continue;
        }
        /* A no_wait request with an expiry waits for its first message only. */
        bool awaits_link =
            is_paused(consumer, request, now_ns) && consumer->hold == JETSTREAM_HOLD_FIT;
        if (is_end && request->no_wait && !awaits_link &&
            (request->expires_ns == JETSTREAM_NEVER_NS || request->delivered > 0)) {
            jetstream_consumer_event_status(consumer, request->reply, SLICE_NULL,
                                            "NATS/1.0 404 No Messages\r\n");
            drop(consumer, request);
            continue;
        }
        if (now_ns >= request->heartbeat_at_ns) {
            jetstream_consumer_heartbeat(consumer, request->reply);
            request->heartbeat_at_ns = now_ns + request->heartbeat_ns;
        }
        consumer->requests_ns =
            MIN(consumer->requests_ns, MIN(request->expires_ns, request->heartbeat_at_ns));
    }
}

/* --- matching a message to a request --- */

enum fit { FIT_YES, FIT_LATER, FIT_NEVER };

/* Checks whether the request comes from the pinned client, or its client could be pinned. */
static enum fit fit_pin(const struct jetstream_consumer *consumer,
                        const struct jetstream_pull *request)
{
    if (consumer->config->priority != JETSTREAM_PRIORITY_PINNED)
        return FIT_YES;
    if (request->has_pin)
        return consumer->pin[0] && strcmp(request->pin, consumer->pin) == 0 ? FIT_YES : FIT_NEVER;
    return consumer->pin[0] ? FIT_LATER : FIT_YES;
}

/* Checks whether the backlog reaches the thresholds of an overflow request. */
static enum fit fit_overflow(struct jetstream_consumer *consumer,
                             const struct jetstream_pull *request,
                             const struct jetstream_next *next)
{
    if (consumer->config->priority != JETSTREAM_PRIORITY_OVERFLOW ||
        (request->min_pending <= 0 && request->min_ack_pending <= 0))
        return FIT_YES;
    uint64_t pending = next->delivery.pending + 1;
    if (request->min_pending > 0 && (uint64_t)request->min_pending <= pending)
        return FIT_YES;
    if (request->min_ack_pending > 0 &&
        (uint64_t)request->min_ack_pending <= consumer->unacked.count)
        return FIT_YES;
    return FIT_LATER;
}

/* Requests of equal priority are served round-robin. */
static void requeue(struct jetstream_consumer *consumer, struct jetstream_pull *request)
{
    struct list *at = request->node.next;
    if (at == &consumer->requests)
        return;
    if (consumer->config->priority != JETSTREAM_PRIORITY_PRIORITIZED)
        at = &consumer->requests;
    while (at != &consumer->requests && pull_of(at)->priority <= request->priority)
        at = at->next;
    list_remove(&request->node);
    list_insert_before(at, &request->node);
}

static void count_served(struct jetstream_consumer *consumer, struct jetstream_pull *request,
                         int64_t now_ns)
{
    request->delivered++;
    request->batch--;
    consumer->active_ns = now_ns;
    if (request->batch > 0) {
        requeue(consumer, request);
        if (request->heartbeat_ns > 0)
            request->heartbeat_at_ns = now_ns + request->heartbeat_ns;
        return;
    }
    if (request->bytes > 0)
        jetstream_consumer_event_status(consumer, request->reply, SLICE_NULL,
                                        "NATS/1.0 409 Batch Completed\r\n" PENDING_HEADERS,
                                        request->batch, request->bytes);
    take_out(consumer, request);
    consumer->served = request;
}

static void serve(struct jetstream_consumer *consumer, struct jetstream_pull *request,
                  int64_t now_ns, struct jetstream_step *out)
{
    out->to = request->reply.subject;
    out->asker = request->reply.asker;
    if (consumer->config->priority == JETSTREAM_PRIORITY_PINNED) {
        if (!request->has_pin && request->group.size > 0) {
            jetstream_consumer_pin_assign(consumer, request->group, now_ns);
            memcpy(request->pin, consumer->pin, sizeof(request->pin));
            request->has_pin = true;
        }
        out->pin_id = slice_text(consumer->pin);
    }
    count_served(consumer, request, now_ns);
    out->is_last = request->batch <= 0 && request->bytes <= 0;
}

uint64_t jetstream_consumer_pull_plan_run(const struct jetstream_consumer *consumer, int64_t now_ns,
                                          struct jetstream_delivery_run *out)
{
    int64_t rounds = JETSTREAM_DELIVERY_RUN_MESSAGES_MAX;
    out->to_count = 0;
    list_for_each (node, &consumer->requests) {
        const struct jetstream_pull *request = pull_of(node);
        if (request->bytes > 0 || now_ns >= request->expires_ns ||
            out->to_count == COUNT_OF(out->to) ||
            jetstream_consumer_busy_until(consumer, request->reply.subject, now_ns) > 0)
            return out->to_count;
        if (out->to_count == 0)
            out->batch = (uint64_t)(request->batch + request->delivered);
        out->to[out->to_count++] = request->reply.subject;
        rounds = MIN(rounds, MAX(request->batch, INT64_C(1)));
    }
    return (uint64_t)rounds * out->to_count;
}

void jetstream_consumer_pull_served(struct jetstream_consumer *consumer,
                                    const struct jetstream_delivery_run *run, size_t count,
                                    int64_t now_ns)
{
    /* Full rounds leave the order unchanged, and only the last round can complete a request. */
    size_t rounds = MAX(count / run->to_count, (size_t)1) - 1;
    for (struct list *node = consumer->requests.next; rounds > 0 && node != &consumer->requests;
         node = node->next) {
        pull_of(node)->delivered += (int64_t)rounds;
        pull_of(node)->batch -= (int64_t)rounds;
    }
    for (count -= rounds * run->to_count; count > 0; count--) {
        jetstream_consumer_pull_free(consumer, consumer->served);
        consumer->served = NULL;
        count_served(consumer, pull_of(consumer->requests.next), now_ns);
    }
}

/* Deducts the message from the request's remaining bytes. Returns false if it does not fit. */
static bool take_bytes(const struct jetstream_consumer *consumer, struct jetstream_pull *request,
                       struct jetstream_next *next)
{
    int64_t size = request->bytes > 0 ? jetstream_consumer_size(consumer, next) : 0;
    if (size > request->bytes)
        return false;
    if (size > 0 && size == request->bytes)
        request->batch = 1;
    request->bytes -= size;
    return true;
}

bool jetstream_consumer_pull_take(struct jetstream_consumer *consumer, struct jetstream_next *next,
                                  int64_t now_ns, struct jetstream_step *out)
{
    size_t passed = 0;
    struct list *before = &consumer->requests; /* paused requests keep their places */
    /* A queued status that ends a request must be sent before the next message. */
    while (passed < consumer->request_count && list_empty(&consumer->events)) {
        struct jetstream_pull *request = pull_of(before->next);
        if (now_ns >= request->expires_ns) {
            end(consumer, request, "408 Request Timeout");
            continue;
        }
        if (request->is_distant && is_abandoned(consumer, request, now_ns)) {
            drop(consumer, request);
            continue;
        }
        enum fit fit = fit_pin(consumer, request);
        if (fit == FIT_NEVER) {
            end(consumer, request, "423 Nats-Wrong-Pin-Id");
        } else if (is_paused(consumer, request, now_ns)) {
            before = &request->node;
            passed++;
        } else if (fit == FIT_LATER || fit_overflow(consumer, request, next) == FIT_LATER) {
            list_remove(&request->node);
            list_push_back(&consumer->requests, &request->node);
            passed++;
        } else if (!take_bytes(consumer, request, next)) {
            end(consumer, request, "409 Message Size Exceeds MaxBytes");
        } else {
            serve(consumer, request, now_ns, out);
            return true;
        }
    }
    return false;
}

/* --- new requests --- */

/* Returns false, with the status in `out`, if the request exceeds the consumer's limits. */
static bool check_limits(const struct jetstream_consumer_config *config,
                         const struct jetstream_request_pull *parsed, struct text *out)
{
    if (config->max_batch > 0 && parsed->batch > config->max_batch) {
        text_add_format(out, "409 Exceeded MaxRequestBatch of %" PRId64, config->max_batch);
    } else if (config->max_expires_ns > 0 && parsed->expires_ns > config->max_expires_ns) {
        text_add_text(out, "409 Exceeded MaxRequestExpires of ");
        jetstream_time_write_duration(out, config->max_expires_ns);
    } else if (config->max_bytes > 0 && parsed->max_bytes > config->max_bytes) {
        text_add_format(out, "409 Exceeded MaxRequestMaxBytes of %" PRId64, config->max_bytes);
    }
    return out->size == 0;
}

static bool has_group(const struct jetstream_consumer_config *config, struct slice group)
{
    for (size_t i = 0; i < config->priority_group_count; i++)
        if (slice_equal(config->priority_groups[i], group))
            return true;
    return false;
}

/* Returns NULL if the request is valid for the consumer's priority policy, else a status. */
static const char *check_priority(struct jetstream_consumer *consumer,
                                  const struct jetstream_request_pull *parsed, int64_t now_ns)
{
    const struct jetstream_consumer_config *config = consumer->config;
    enum jetstream_priority policy = config->priority;
    if (!parsed->has_options)
        return NULL;
    if ((parsed->min_pending || parsed->min_ack_pending) && policy != JETSTREAM_PRIORITY_OVERFLOW)
        return "400 Bad Request - Not a Overflow Priority consumer";
    if (parsed->pin_id.size > 0 && policy != JETSTREAM_PRIORITY_PINNED)
        return "400 Bad Request - Not a Pinned Client Priority consumer";
    if (parsed->priority < 0 || parsed->priority > 9)
        return "400 Bad Request - Priority must be between 0 and 9";
    if (policy == JETSTREAM_PRIORITY_NONE)
        return NULL;
    if (parsed->group.size == 0)
        return "400 Bad Request - Priority Group missing";
    if (!has_group(config, parsed->group))
        return "400 Bad Request - Invalid Priority Group";
    if (consumer->pin[0] && parsed->pin_id.size > 0) {
        if (!slice_equal_text(parsed->pin_id, consumer->pin))
            return "423 Nats-Pin-Id mismatch";
        jetstream_consumer_pin_extend(consumer, now_ns);
    }
    return NULL;
}

/* Checks a no_wait request. Returns NULL if it may be queued, else a status. */
static const char *check_no_wait(struct jetstream_consumer *consumer,
                                 const struct jetstream_request_pull *parsed, int64_t now_ns)
{
    uint64_t available = jetstream_consumer_pending(consumer) + consumer->unacked.queued;
    uint64_t requested = 0;
    consumer->active_ns = now_ns;
    if (available == 0)
        return parsed->expires_ns == 0 ? "404 No Messages" : NULL;
    jetstream_consumer_pull_poll(consumer, false, now_ns);
    jetstream_consumer_pull_check(consumer, now_ns);
    list_for_each (node, &consumer->requests)
        requested += (uint64_t)MAX(pull_of(node)->batch, 0);
    return available < requested ? "408 Requests Pending" : NULL;
}

/* Queues the request, or returns an error status. NULL means that no status is sent. */
static const char *enter(struct jetstream_consumer *consumer, struct bus_reply reply,
                         const struct jetstream_request_pull *parsed, int64_t now_ns)
{
    size_t waiting_max = (size_t)MAX(consumer->config->max_waiting, 1);
    const char *refusal = check_priority(consumer, parsed, now_ns);
    if (refusal)
        return refusal;
    if (consumer->request_count >= waiting_max)
        jetstream_consumer_pull_poll(consumer, false, now_ns);
    if (consumer->request_count >= waiting_max && now_ns - consumer->checked_ns >= CHECK_NS)
        jetstream_consumer_pull_check(consumer, now_ns);
    if (parsed->no_wait)
        refusal = check_no_wait(consumer, parsed, now_ns);
    if (refusal)
        return refusal;
    consumer->active_ns = now_ns;
    if (consumer->request_count < waiting_max && add(consumer, parsed, reply, now_ns))
        return NULL;
    /* A client that uses heartbeats would retry at once, so it gets no status. */
    return parsed->heartbeat_ns > 0 ? NULL : "409 Exceeded MaxWaiting";
}

void jetstream_consumer_pull(struct jetstream_consumer *consumer, struct bus_reply reply,
                             struct slice body, int64_t now_ns)
{
    struct jetstream_request_pull parsed;
    struct diag diag = {.text = ""};
    struct arena arena;
    struct text limit;
    const char *refusal = NULL;
    if (reply.subject.size == 0)
        return;
    arena_init(&arena, REQUEST_SIZE_MAX);
    text_init(&limit);
    if (consumer->config->deliver_subject.size > 0)
        refusal = "409 Consumer is push based";
    else if (!jetstream_request_pull(body, &arena, &parsed, &diag))
        refusal = "400 Bad Request - ";
    else if (!check_limits(consumer->config, &parsed, &limit))
        refusal = limit.data;
    else
        refusal = enter(consumer, reply, &parsed, now_ns);
    if (refusal)
        jetstream_consumer_event_status(consumer, reply, SLICE_NULL, "NATS/1.0 %s%s\r\n", refusal,
                                        diag.text);
    text_deinit(&limit);
    arena_deinit(&arena);
}
