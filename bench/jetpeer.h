// A NATS connection of the JetStream load generator: publishes, receives and sends requests.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "bench/link.h"
#include "lib/base/slice.h"

struct jetpeer {
    struct link link;
    uint8_t *in;
    size_t in_start; /* start of the unparsed input */
    size_t in_end;
    uint8_t *out;
    size_t out_size;
};

struct jetpeer_message {
    struct slice subject;
    struct slice reply;   /* null if there is no reply subject */
    struct slice header;  /* empty if there are no headers */
    struct slice payload; /* valid until the next read */
};

/* Connects and subscribes to "_INBOX.<inbox>". Exits the program on failure. */
void jetpeer_open(struct jetpeer *peer, uint16_t port, const char *inbox);
/* Reads the available input without blocking. Returns false if there is none. */
bool jetpeer_read(struct jetpeer *peer);
/* Parses the next complete message from the input. Returns false if there is none. */
bool jetpeer_next(struct jetpeer *peer, struct jetpeer_message *out);
/* Queues a message for the next flush; reply may be null. */
void jetpeer_put(struct jetpeer *peer, struct slice subject, struct slice reply,
                 struct slice payload);
/* Queues a message that may have a header block, from "NATS/1.0" to the empty line. */
void jetpeer_put_message(struct jetpeer *peer, const struct jetpeer_message *message);
void jetpeer_flush(struct jetpeer *peer);
/* Waits until one of the peers is readable. Exits the program on timeout. */
void jetpeer_wait(const struct jetpeer *peers, size_t count);
/* Sends a request to the API. */
void jetpeer_ask(struct jetpeer *peer, const char *subject, const char *body);
/* Waits for `count` responses and exits the program if one is an error. No other message may be in
 * flight. */
void jetpeer_answers(struct jetpeer *peer, size_t count);
