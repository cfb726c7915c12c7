// Authorizes the records of an HTTP request and appends them to one topic.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/broker.h"
#include "http/produce/produce.h"
#include "http/produce/record.h"

/* The caller sets records, count and done. */
struct produce_writer {
    const struct produce *produce;
    struct admin_call *call;
    struct arena arena; /* for the records and their bytes */
    struct produce_record *records;
    size_t count;
    /* Responds to the call. The writer is freed afterwards. */
    void (*done)(struct produce_writer *writer);

    /* Set if a function has refused the whole request. */
    int status;
    const char *error;
    uint64_t retry_ms; /* with the status 429 */

    const struct broker_topic *topic; /* set by produce_writer_open() */
    struct slice name;                /* as the user knows it */
    size_t charged_size;
    size_t run_count; /* partitions with an append in flight */
};

/* Returns NULL if there is no memory. */
struct produce_writer *produce_writer_new(const struct produce *produce, struct admin_call *call);
/* Charges memory that the request will need to the budget. Returns false after a refusal. */
NODISCARD bool produce_writer_charge(struct produce_writer *writer, size_t size);
/* Releases what has been charged beyond this size. */
void produce_writer_limit_charge(struct produce_writer *writer, size_t size);
/* Finds the topic and checks the right to write to it. The name must live as long as the writer.
 * Returns false after a refusal. */
NODISCARD bool produce_writer_open(struct produce_writer *writer, struct slice name);
/* Sets the status of each record that the topic or the user's permissions do not allow. Returns the
 * first record that has a status, or NULL. */
const struct produce_record *produce_writer_check(struct produce_writer *writer);
/* Refuses the whole request, and returns false. The message must live as long as the writer. */
bool produce_writer_refuse(struct produce_writer *writer, int status, const char *error);
/* Appends the checked records that have no status, unless the request was refused or exceeds the
 * user's quota. Calls done, possibly synchronously. */
void produce_writer_finish(struct produce_writer *take_writer);
/* Responds with a JSON text, which is then freed, and with Retry-After if the writer has one. */
void produce_writer_respond(const struct produce_writer *writer, int status,
                            const char *content_type, struct text *take_body);
