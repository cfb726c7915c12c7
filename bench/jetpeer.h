// A NATS connection of the JetStream load generator: messages out, messages in, requests.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "bench/link.h"
#include "lib/base/slice.h"

struct jetpeer {
    struct link link;
    uint8_t *in;
    size_t in_start; /* of what has not been looked at */
    size_t in_end;
    uint8_t *out;
    size_t out_size;
};

struct jetpeer_message {
    struct slice subject;
    struct slice reply;   /* null: none */
    struct slice header;  /* empty: none */
    struct slice payload; /* valid until the next read */
};

/* Connects and subscribes to "_INBOX.<inbox>". Ends the program when that cannot be done. */
void jetpeer_open(struct jetpeer *peer, uint16_t port, const char *inbox);
/* Reads what is there without waiting; false: nothing. */
bool jetpeer_read(struct jetpeer *peer);
/* The next whole message of what was read. */
bool jetpeer_next(struct jetpeer *peer, struct jetpeer_message *out);
/* Adds a message to what the next flush sends; reply may be null. */
void jetpeer_put(struct jetpeer *peer, struct slice subject, struct slice reply,
                 struct slice payload);
void jetpeer_flush(struct jetpeer *peer);
/* Waits until one of the peers has something to read; ends the program when none ever has. */
void jetpeer_wait(const struct jetpeer *peers, size_t count);
/* Sends a request to the API. */
void jetpeer_ask(struct jetpeer *peer, const char *subject, const char *body);
/* Waits for so many answers; ends the program when one is an error. No other message may be on its
 * way. */
void jetpeer_answers(struct jetpeer *peer, size_t count);
