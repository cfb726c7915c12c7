// Sends the requests of the outbox, one at a time.
// SPDX-License-Identifier: Apache-2.0
//
// A refused request with several rows is split into two with new ids. These are committed to the
// outbox before either is sent. Otherwise a restart would send the whole request again, and a
// receiver that now accepts it could not recognize the rows that it already has.
//
// A wrong key or a wrong form of the body gets the same status as a bad row, but for every row. A
// refused row is therefore only *doubted* until the receiver accepts another or the batch ends, and
// a long series of refusals pauses the sink with these rows still in the outbox.
#include "lib/base/point.h"
#include "lib/base/slice_prefix.h"
#include "lib/base/units.h"
#include "lib/endpoint/webhook.h"
#include "lib/json/json.h"
#include "sql/continuous/webhook.h"

#define RETRY_AFTER_MS_MAX 300000
#define REFUSALS_MAX       20 /* consecutive ones; a batch of the outbox has more requests */
#define CONFLICTS_MAX      4  /* attempts of a request whose id is new to the receiver */

struct webhook {
    struct continuous_delivery delivery;
    struct continuous_courier_call call;
    struct transport_session *session;
    struct endpoint_webhook_request request;
    struct endpoint_webhook_outcome outcome;
    struct slice sent; /* the records of the pending request */
    size_t sent_count;
    struct text body;
    bool may_be_known;       /* an earlier attempt of that request may have taken effect */
    unsigned conflict_count; /* of that request */
    bool has_ended_batch;    /* so an earlier run of the task has sent none of the rest */
    unsigned refusal_count;  /* since the last accepted request */
    size_t doubted_size;     /* of the first records that have no answer yet */
    struct text reasons;     /* for each of them, with its NUL */
};

static struct webhook *webhook_of(struct continuous_delivery *delivery)
{
    return CONTAINER_OF(delivery, struct webhook, delivery);
}

/* Reads a record of the outbox. Returns a null id if it is damaged. */
static struct slice row_next(struct slice *rest, struct record *out)
{
    struct record_header id;
    if (record_next(rest, out) || record_headers_next(&out->headers, &id) ||
        !slice_equal_text(id.key, CONTINUOUS_WEBHOOK_HEADER_ID) ||
        id.value.size != CONTINUOUS_WEBHOOK_ID_SIZE)
        return SLICE_NULL;
    return id.value;
}

/* --- answers ---------------------------------------------------------------------------------- */

/* Applies on_error to the doubted rows, and ends the attempt with this many further bytes. */
static void rows_settle(struct webhook *webhook, size_t accepted_size)
{
    struct continuous_delivery *delivery = &webhook->delivery;
    struct slice all = continuous_delivery_rest(delivery);
    struct slice rest = slice_make(all.data, webhook->doubted_size);
    size_t size = webhook->doubted_size + accepted_size;
    struct record row;
    enum err err = webhook->reasons.failed ? ERR_NO_MEMORY : ERR_OK;
    for (const char *reason = webhook->reasons.data; !err && rest.size > 0;
         reason += strlen(reason) + 1) {
        CHECK(record_next(&rest, &row) == ERR_OK); /* it has been read before */
        err = continuous_delivery_reject(delivery, row, reason);
    }
    text_deinit(&webhook->reasons);
    webhook->doubted_size = 0;
    webhook->has_ended_batch |= size == all.size;
    continuous_delivery_answered(delivery, size, err);
}

static void row_refuse(struct webhook *webhook)
{
    struct continuous_delivery *delivery = &webhook->delivery;
    struct continuous_task *task = delivery->task;
    const char *reason = webhook->outcome.reason.text;
    bool doubts = task->query->definition->statement.options.on_error == SYNTAX_DEAD_LETTER &&
                  task->doubt != CONTINUOUS_DOUBT_DISMISSED;
    if (doubts && ++webhook->refusal_count == REFUSALS_MAX) {
        task->doubt = CONTINUOUS_DOUBT_REPORTED;
        continuous_task_done(
            task, continuous_task_fail(
                      task, CONTINUOUS_HALT_ERROR,
                      "The receiver has refused %d consecutive rows, so its key or the form of the "
                      "rows may be wrong. After RESUME, the waiting rows that it still refuses "
                      "become dead letters. %s",
                      REFUSALS_MAX, reason));
        return;
    }
    text_add(&webhook->reasons, slice_make(reason, strlen(reason) + 1));
    webhook->doubted_size += webhook->sent.size;
    if (doubts && webhook->doubted_size < continuous_delivery_rest(delivery).size)
        continuous_delivery_answered(delivery, 0, ERR_OK);
    else
        rows_settle(webhook, 0);
}

/* All ids have one size, so the new ones replace the old one in the records. */
static void request_split(struct webhook *webhook)
{
    struct slice rest = webhook->sent;
    struct record row;
    char id[CONTINUOUS_WEBHOOK_ID_SIZE];
    for (size_t i = 0; i < webhook->sent_count; i++) {
        if (i == 0 || i == webhook->sent_count / 2)
            continuous_webhook_id(core_os(webhook->delivery.task->core), true, id);
        struct slice old = row_next(&rest, &row);
        CHECK(old.data); /* it has been read before */
        memcpy((uint8_t *)old.data, id, sizeof(id));
    }
    continuous_delivery_save(&webhook->delivery);
}

/* A conflict of a new id may pass, like a lock. If it stays, the body causes it. */
static enum endpoint_webhook_verdict verdict_resolve(struct webhook *webhook)
{
    if (webhook->outcome.verdict != ENDPOINT_WEBHOOK_CONFLICT)
        return webhook->outcome.verdict;
    bool is_restored = !webhook->delivery.task->is_stepping && !webhook->has_ended_batch;
    if (webhook->may_be_known || is_restored)
        return ENDPOINT_WEBHOOK_ACCEPTED;
    return ++webhook->conflict_count < CONFLICTS_MAX ? ENDPOINT_WEBHOOK_DECLINED
                                                     : ENDPOINT_WEBHOOK_REFUSED;
}

/* --- requests --------------------------------------------------------------------------------- */

static void request_run(struct continuous_courier_call *call, struct os *os)
{
    struct webhook *webhook = CONTAINER_OF(call, struct webhook, call);
    webhook->request.wall_ms = os->ops->wall_ms(os);
    endpoint_webhook_send(webhook->session, &webhook->request, &webhook->outcome);
}

static void request_done(struct continuous_courier_call *call)
{
    struct webhook *webhook = CONTAINER_OF(call, struct webhook, call);
    struct continuous_delivery *delivery = &webhook->delivery;
    const struct endpoint_webhook_outcome *outcome = &webhook->outcome;
    text_deinit(&webhook->body);
    if (delivery->task->must_stop) {
        continuous_task_done(delivery->task, ERR_CANCELLED);
        return;
    }
    webhook->may_be_known |= outcome->was_resent;
    enum endpoint_webhook_verdict verdict = verdict_resolve(webhook);
    bool is_failed = verdict == ENDPOINT_WEBHOOK_UNKNOWN || verdict == ENDPOINT_WEBHOOK_DECLINED;
    SOMETIMES("continuous: a webhook is repeated", is_failed);
    if (is_failed) {
        webhook->may_be_known |= verdict == ENDPOINT_WEBHOOK_UNKNOWN;
        continuous_delivery_failed(delivery, &outcome->reason,
                                   (uint64_t)MIN(outcome->retry_after_ms, RETRY_AFTER_MS_MAX) *
                                       NS_PER_MS);
        return;
    }
    webhook->may_be_known = false;
    webhook->conflict_count = 0;
    if (verdict == ENDPOINT_WEBHOOK_ACCEPTED) {
        webhook->refusal_count = 0;
        rows_settle(webhook, webhook->sent.size);
    } else if (verdict == ENDPOINT_WEBHOOK_GONE) {
        continuous_task_done(delivery->task,
                             continuous_task_fail(delivery->task, CONTINUOUS_HALT_ERROR, "%s",
                                                  outcome->reason.text));
    } else if (webhook->sent_count > 1) {
        request_split(webhook);
    } else {
        row_refuse(webhook);
    }
}

/* Collects the rows that share the next id. Errors: ERR_CORRUPT, ERR_NO_MEMORY. */
static enum err request_build(struct webhook *webhook)
{
    struct endpoint_webhook_request *request = &webhook->request;
    struct slice all = continuous_delivery_rest(&webhook->delivery);
    all = slice_make(all.data + webhook->doubted_size, all.size - webhook->doubted_size);
    struct slice rest, after = all;
    struct record row;
    request->id = row_next(&after, &row);
    if (!request->id.data)
        return ERR_CORRUPT;
    bool is_array = slice_has_prefix_text(request->id, CONTINUOUS_WEBHOOK_BATCH_PREFIX);
    request->body = row.value;
    webhook->sent_count = 0;
    do {
        text_add_text(&webhook->body, webhook->sent_count++ == 0 ? "[" : ",");
        text_add(&webhook->body, is_array ? row.value : SLICE_LITERAL(""));
        rest = after;
    } while (rest.size > 0 && slice_equal(row_next(&after, &row), request->id));
    text_add_text(&webhook->body, "]");
    if (is_array)
        request->body = text_slice(&webhook->body);
    request->is_json = is_array || json_is_valid(request->body);
    webhook->sent = slice_make(all.data, all.size - rest.size);
    return webhook->body.failed ? ERR_NO_MEMORY : ERR_OK;
}

static enum err webhook_send(struct continuous_delivery *delivery)
{
    struct webhook *webhook = webhook_of(delivery);
    struct continuous_query *query = delivery->task->query;
    webhook->request.endpoint = continuous_external_endpoint(query->continuous, query->definition);
    CHECK(webhook->request.endpoint); /* the task has just checked the rights */
    enum err err = request_build(webhook);
    return err ? err : continuous_delivery_send(delivery, &webhook->call);
}

static bool webhook_cancel(struct continuous_delivery *delivery)
{
    struct transport_session *session = webhook_of(delivery)->session;
    if (session)
        session->ops->cancel(session);
    return false;
}

static void webhook_deinit(struct continuous_delivery *delivery)
{
    struct webhook *webhook = webhook_of(delivery);
    if (webhook->session)
        webhook->session->ops->close(webhook->session);
    text_deinit(&webhook->body);
    text_deinit(&webhook->reasons);
}

enum err continuous_webhook_open(struct continuous_task *task)
{
    static const struct continuous_delivery_ops ops = {
        .send = webhook_send, .cancel = webhook_cancel, .deinit = webhook_deinit};
    struct transport *transport = task->query->continuous->options.transport;
    struct webhook *webhook = continuous_delivery_open(task, sizeof(*webhook), &ops);
    if (!webhook)
        return ERR_NO_MEMORY;
    webhook->call = (struct continuous_courier_call){.run = request_run, .done = request_done};
    /* Without a transport there is no endpoint either, so the task will not pass its rights. */
    webhook->session = transport ? transport->open(transport) : NULL;
    return transport && !webhook->session ? ERR_NO_MEMORY : ERR_OK;
}
