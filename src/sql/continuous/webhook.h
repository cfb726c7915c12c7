// The sink that sends rows to an HTTP endpoint, at least once.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "sql/continuous/delivery.h"

/* The first header of each record in the outbox. Adjacent records with one id are one request. */
#define CONTINUOUS_WEBHOOK_HEADER_ID "Leat-Webhook-Id"

/* The id of a request whose body is an array of its rows begins with this. The outbox thus decides
 * the form of the body, also after a replacement has changed the option batch. */
#define CONTINUOUS_WEBHOOK_BATCH_PREFIX "set_"

extern const struct continuous_sink_ops continuous_webhook_ops;

#define CONTINUOUS_WEBHOOK_ID_SIZE 36
/* Writes a new id, without a NUL. */
void continuous_webhook_id(struct os *os, bool is_array, char out[CONTINUOUS_WEBHOOK_ID_SIZE]);

/* --- webhook_deliver.c --- */
enum err continuous_webhook_open(struct continuous_task *task);
