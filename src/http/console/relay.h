// Serves an HTTP request through an internal Kafka or NATS connection of its user.
// SPDX-License-Identifier: Apache-2.0
//
// The protocol's own code thus authorizes, scopes, routes and audits what the console asks for.
#pragma once

#include "http/console/state.h"

/* The first member of a struct from malloc(), which is freed when the connection has closed. The
 * caller sets the first three fields. */
struct console_relay {
    struct admin_call *call; /* NULL once the response is complete */
    struct conn_taken (*input)(struct console_relay *relay, struct slice bytes);
    /* For a streamed response: called every second. If NULL, the request has a timeout. */
    void (*tick)(struct console_relay *relay);
    bool has_events;  /* the streamed response consists of server-sent events */
    bool has_begun;   /* set after admin_begin() */
    struct list node; /* in console->subscriptions, if the response is streamed */
    struct conn *conn;
    struct core_timer timer;
};

/* Connects to the protocol's front end. Returns false after sending an error response and freeing
 * the relay. */
bool console_relay_open(struct console_relay *take_relay, const struct console *console,
                        const struct console_protocol *protocol);
/* Closes the connection and returns the call, whose response the caller must complete. */
struct admin_call *console_relay_finish(struct console_relay *relay);
/* Finishes with an error: a status, or the last line of a response that has begun. */
void console_relay_fail(struct console_relay *relay, int status, const char *message);

/* Completes the call, given the Kafka response without its length. */
typedef void (*console_relay_respond_fn)(struct admin_call *call, struct slice frame);
/* Sends a Kafka request that changes something, without its length, like /api/v1/kafka/alter. It
 * either calls respond or sends an error response, possibly synchronously. */
void console_kafka_relay_send(const struct console *console, struct admin_call *call,
                              struct slice frame, console_relay_respond_fn respond);
