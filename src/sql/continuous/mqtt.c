// Saves the rows of a step with their subjects, and publishes each batch of the outbox as a whole.
// SPDX-License-Identifier: Apache-2.0
#include "sql/continuous/mqtt.h"

#include <stdlib.h>

#include "lib/base/point.h"
#include "lib/base/shrinkable.h"
#include "mqtt/publisher.h"
#include "sql/continuous/change.h"
#include "sql/continuous/delivery.h"

/* A batch that has this size or this many rows takes no further one. A crash repeats one batch. */
#define FULL_SIZE      SHRINKABLE("continuous: batch for MQTT", (size_t)256 << 10, 64)
#define BATCH_ROWS_MAX 1024

/* --- CREATE and steps ------------------------------------------------------------------------- */

static const char *devices_kind(const struct continuous_topic *target)
{
    return "mqtt";
}

static enum err devices_authorize(const struct continuous *continuous,
                                  const struct continuous_definition *definition,
                                  const struct broker_caller *caller, struct diag *diag)
{
    if (!caller->principal->is_system)
        return ERR_OK;
    diag_set(diag, "A user of the system account cannot publish to MQTT clients.");
    return ERR_ACCESS;
}

static enum err devices_check(struct continuous_change *change)
{
    const struct continuous_options *options = &change->continuous->options;
    if (!options->publisher || !options->publisher->is_on(options->mqtt))
        return continuous_change_fail(change, ERR_INVALID, MQTT_PUBLISHER_OFF);
    if (!operator_plan_record_column(change->plan, "_subject"))
        return continuous_change_fail(change, ERR_INVALID,
                                      "A sink into MQTT needs a column _subject, such as 'cmd.' || "
                                      "device AS _subject for the MQTT topic cmd/DEVICE.");
    return continuous_external_check_messages(change);
}

static enum err devices_write(struct continuous_task *task, enum err err,
                              const struct continuous_reads *reads)
{
    size_t count = 0, size = 0;       /* of the open batch */
    CHECK(list_empty(&task->outbox)); /* the numbers of its batches begin again with each step */
    for (size_t i = 0; i < task->result.output_count && !err; i++) {
        const struct operator_output *output = &task->result.outputs[i];
        const struct record_header subject = {SLICE_LITERAL(RECORD_SUBJECT_HEADER),
                                              output->subject};
        struct build_record record = output->record;
        record.headers = &subject;
        record.header_count = 1;
        if (!record.value.data) {
            err = continuous_external_skip(task, &record);
            continue;
        }
        if (count == BATCH_ROWS_MAX || size >= FULL_SIZE)
            count = size = 0;
        size += record.key.size + subject.value.size + record.value.size;
        task->progress.counts.records_out++;
        err = continuous_output_enqueue(task, &record, count++ == 0);
    }
    return err ? err : continuous_step_end(task);
}

/* --- delivery, on core 0 ---------------------------------------------------------------------- */

struct sender {
    struct continuous_delivery delivery;
    struct mqtt_publisher publisher;
    struct mqtt_publisher_message *messages; /* for BATCH_ROWS_MAX; NULL between attempts */
};

static struct sender *sender_of(struct continuous_delivery *delivery)
{
    return CONTAINER_OF(delivery, struct sender, delivery);
}

static void messages_free(struct sender *sender)
{
    free(sender->messages);
    sender->messages = NULL;
}

static void attempt_done(struct mqtt_publisher *publisher)
{
    struct sender *sender = CONTAINER_OF(publisher, struct sender, publisher);
    struct continuous_delivery *delivery = &sender->delivery;
    struct slice all = continuous_delivery_rest(delivery), rest = all;
    struct record row;
    enum err err = ERR_OK;
    for (size_t i = 0; i < publisher->done_count && !err; i++) {
        CHECK(record_next(&rest, &row) == ERR_OK); /* it has been read before */
        if (sender->messages[i].refusal)
            err = continuous_delivery_reject(delivery, row, sender->messages[i].refusal);
    }
    messages_free(sender);
    SOMETIMES("continuous: messages for MQTT are repeated", publisher->failure);
    if (err || !publisher->failure) {
        continuous_delivery_answered(delivery, all.size - rest.size, err);
        return;
    }
    struct diag reason;
    diag_set(&reason, "%s", publisher->failure);
    delivery->done_size += all.size - rest.size;
    continuous_delivery_failed(delivery, &reason, 0);
}

static enum err sender_send(struct continuous_delivery *delivery)
{
    struct sender *sender = sender_of(delivery);
    struct continuous_task *task = delivery->task;
    struct slice rest = continuous_delivery_rest(delivery);
    size_t count = 0;
    if (!(sender->messages = malloc(BATCH_ROWS_MAX * sizeof(*sender->messages))))
        return ERR_NO_MEMORY;
    while (rest.size > 0 && count < BATCH_ROWS_MAX) {
        struct record row;
        struct record_header subject;
        if (record_next(&rest, &row) || record_headers_next(&row.headers, &subject)) {
            messages_free(sender);
            return ERR_CORRUPT;
        }
        sender->messages[count++] =
            (struct mqtt_publisher_message){.subject = subject.value, .payload = row.value};
    }
    sender->publisher = (struct mqtt_publisher){
        .mqtt = task->query->continuous->options.mqtt,
        .core = task->core,
        .caller = &task->caller,
        .messages = sender->messages,
        .count = count,
        .stops_at_refusal =
            task->query->definition->statement.options.on_error == SYNTAX_PAUSE_ON_ERROR,
        .done = attempt_done};
    task->query->continuous->options.publisher->send(&sender->publisher);
    return ERR_OK;
}

static bool sender_cancel(struct continuous_delivery *delivery)
{
    struct sender *sender = sender_of(delivery);
    if (!sender->messages)
        return false;
    delivery->task->query->continuous->options.publisher->cancel(&sender->publisher);
    messages_free(sender);
    return true;
}

static void sender_deinit(struct continuous_delivery *delivery)
{
    CHECK(!sender_of(delivery)->messages);
}

static enum err devices_open(struct continuous_task *task)
{
    static const struct continuous_delivery_ops ops = {
        .send = sender_send, .cancel = sender_cancel, .deinit = sender_deinit};
    return continuous_delivery_open(task, sizeof(struct sender), &ops) ? ERR_OK : ERR_NO_MEMORY;
}

const struct continuous_sink_ops continuous_mqtt_ops = {
    CONTINUOUS_DELIVERY_SINK_OPS, .save = continuous_output_save,
    .kind = devices_kind,         .authorize = devices_authorize,
    .check = devices_check,       .create = continuous_settle_store,
    .open = devices_open,         .write = devices_write,
};
