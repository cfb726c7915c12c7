// Server-sent events: the rows of a topic for a browser's EventSource or for curl.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "http/admin/http.h"

struct admin_call;

#define ADMIN_EVENTS_TYPE "text/event-stream"
/* A comment line, which keeps proxies from closing a quiet stream. */
#define ADMIN_EVENTS_HEARTBEAT ":\n\n"

/* Appends the SUBSCRIBE statement that serves the request. Returns an error message, or NULL. */
const char *admin_events_statement(const struct admin_http_request *request, struct text *out);
/* Appends an event for each of these whole lines of the statement's JSON output. */
void admin_events_add(struct text *out, struct slice lines, bool is_event_source);
/* Whether the unsent output of all HTTP clients exceeds its share of the memory, and this one lags
 * with more than an equal part of that share. */
bool admin_call_exceeds_share(const struct admin_call *call);
