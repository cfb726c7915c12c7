// NATS request-reply on a subject of an account, from inside the server.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/text.h"
#include "lib/bus/bus.h"
#include "lib/reactor/reactor.h"

enum console_request_limit {
    CONSOLE_REQUEST_CLIENT_S = 5,     /* the timeout for the reply of a client */
    CONSOLE_REQUEST_JETSTREAM_S = 30, /* JetStream may have to wait for controllers or a leader */
};

/* The caller sets the first four fields and keeps the struct alive until done is called. */
struct console_request {
    struct core *core; /* core 0 */
    struct bus *bus;
    bool is_for_jetstream; /* false if a client may reply */
    /* May be called synchronously. Errors: ERR_NOT_FOUND (no responders), ERR_TIMEOUT,
     * ERR_NO_MEMORY. */
    void (*done)(struct console_request *request, enum err err);
    /* The results. */
    struct text reply; /* the payload; the done callback must deinit it */
    uint64_t time_ns;
    /* private */
    struct bus_service service;
    struct core_timer timer;
    uint64_t started_ns;
    bool has_reply;
    char inbox[48];
};

/* The message's slices must stay valid until done is called, possibly synchronously. */
void console_request_send(struct console_request *request,
                          const struct bus_outbound_message *outbound);
