// The code that the sinks into webhooks, PostgreSQL and MQTT share.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "sql/continuous/task.h"

/* --- external.c: operations of struct continuous_sink_ops, and their parts --- */
/* Returns the endpoint of the sink, or NULL if it is missing or not for the sink's creator. */
const struct endpoint *continuous_external_endpoint(const struct continuous *continuous,
                                                    const struct continuous_definition *definition);
enum err continuous_external_resolve(struct continuous_change *change);
/* Requires that the caller may use the endpoint. */
enum err continuous_external_authorize(const struct continuous *continuous,
                                       const struct continuous_definition *definition,
                                       const struct broker_caller *caller, struct diag *diag);
/* Refuses a query whose rows change, unless it writes change events. */
enum err continuous_external_check_messages(struct continuous_change *change);
/* Applies on_error to a row that has no value, and so makes no message. */
enum err continuous_external_skip(struct continuous_task *task, const struct build_record *record);

/* --- delivery.c: on core 0 --- */
struct continuous_delivery;

struct continuous_delivery_ops {
    /* Begins an attempt with some of continuous_delivery_rest(), which later ends with
     * continuous_delivery_answered() or continuous_delivery_failed(). Not after an error. */
    enum err (*send)(struct continuous_delivery *delivery);
    /* Ends the current and all later attempts early. Returns true if it has abandoned one, which
     * will not report its end. */
    bool (*cancel)(struct continuous_delivery *delivery);
    void (*deinit)(struct continuous_delivery *delivery);
    /* Optional together: work at the receiver while the outbox is empty. idle begins it, and it
     * ends with continuous_task_done(). Not after an error. */
    bool (*is_idle_due)(const struct continuous_delivery *delivery);
    enum err (*idle)(struct continuous_delivery *delivery);
};

/* The first member of a sink's state for one start of a task. */
struct continuous_delivery {
    const struct continuous_delivery_ops *ops;
    struct continuous_task *task;
    struct core_timer timer; /* set while the task waits to repeat an attempt */
    size_t done_size;        /* of the records of the first batch that have their answer */
    unsigned failure_count;
    uint64_t retry_ns;                    /* no attempt begins before */
    struct continuous_courier_call *call; /* of the last attempt, or NULL */
};

/* Sets task.delivery to zeroed memory of this size. Returns it, or NULL if out of memory. */
void *continuous_delivery_open(struct continuous_task *task, size_t size,
                               const struct continuous_delivery_ops *ops);
/* Returns the records of the outbox's first batch that have no answer yet. */
struct slice continuous_delivery_rest(const struct continuous_delivery *delivery);
/* Begins an attempt on a thread of the sink's endpoint. The call must last as long as the delivery.
 * If the task stops while the call waits for a thread, its done is not called. Errors: those of
 * continuous_courier_send(). */
enum err continuous_delivery_send(struct continuous_delivery *delivery,
                                  struct continuous_courier_call *call);
/* Returns the call of the task's last attempt, or NULL. */
const struct continuous_courier_call *continuous_delivery_call(const struct continuous_task *task);
/* Applies on_error to a row that the receiver has refused. */
enum err continuous_delivery_reject(struct continuous_delivery *delivery, struct record row,
                                    const char *reason);
/* Ends an attempt after which this many further bytes of the records have their answer. */
void continuous_delivery_answered(struct continuous_delivery *delivery, size_t size, enum err err);
/* Ends an attempt that has changed the records without an answer. It commits them in place of their
 * batch, together with the dead letters of the others. */
void continuous_delivery_save(struct continuous_delivery *delivery);
/* Ends an attempt that is repeated after a pause, which lasts at least pause_ns. */
void continuous_delivery_failed(struct continuous_delivery *delivery, const struct diag *reason,
                                uint64_t pause_ns);

enum err continuous_delivery_admit(struct continuous_task *task);
bool continuous_delivery_is_due(const struct continuous_task *task);
void continuous_delivery_run(struct continuous_task *task);
void continuous_delivery_cancel(struct continuous_task *task);
void continuous_delivery_discard(struct continuous_task *task);
void continuous_delivery_close(struct continuous_task *task);

/* The members of struct continuous_sink_ops that these sinks share. */
#define CONTINUOUS_DELIVERY_SINK_OPS                                                               \
    .is_external = true, .resolve = continuous_external_resolve,                                   \
    .admit = continuous_delivery_admit, .must_deliver = continuous_delivery_is_due,                \
    .deliver = continuous_delivery_run, .cancel = continuous_delivery_cancel,                      \
    .discard = continuous_delivery_discard, .close = continuous_delivery_close,                    \
    .saved_key = CONTINUOUS_TASK_KEY_OUTBOX, .restore = continuous_output_restore
