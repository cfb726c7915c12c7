// The audit log: configuration changes and denied requests, as records of an internal topic.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/broker.h"
#include "lib/base/text.h"
#include "lib/json/json.h"

extern const struct broker_module audit_module;

#define AUDIT_TOPIC "__audit_log"
/* Limit on the bytes of events queued for writing; further events are only counted. */
#define AUDIT_QUEUE_SIZE_MAX ((size_t)8 << 20)
/* Limits on the distinct denials tracked per minute. */
#define AUDIT_REFUSALS_MAX      1024
#define AUDIT_REFUSALS_SIZE_MAX ((size_t)1 << 20)

enum audit_kind {
    AUDIT_CHANGE,
    AUDIT_REFUSAL, /* an identical event within a minute is counted, not written */
};

/* Whether leat.audit.log is on. */
bool audit_is_on(struct core *core);
/* Queues an event; any core may call it. event is one JSON object without secrets, and is
 * copied. */
void audit_write(struct core *core, enum audit_kind kind, const struct text *event);
/* Opens an event in an empty text and writes its first members: event, api and principal. */
void audit_begin(struct json_writer *w, const char *event, const char *api, struct slice user);
/* Closes the event, passes it to audit_write() and frees the text, which is then empty. */
void audit_end(struct core *core, enum audit_kind kind, struct json_writer *w);
/* Writes the counts of repeated and omitted denials. Call on core 0, before the broker drains. */
void audit_finish(struct core *core);
