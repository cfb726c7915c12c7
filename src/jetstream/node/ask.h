// Questions from one part of JetStream to another, on any node and core, with a timeout.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/node/node.h"

#define JETSTREAM_ASK_ALL_NODES (-2) /* this node and every Leat node to which it has a route */

/* --- Answering --- */

/* A question that has arrived. It is valid until jetstream_ask_answer(). */
struct jetstream_question {
    struct jetstream *js; /* the front or a home; the handler runs on its core */
    struct uuid topic_id; /* of JETSTREAM_ASK_HOME */
    struct slice body;
    struct text out; /* the answer */
    void *arg;       /* of the responder */
};

struct jetstream_responder {
    const char *name; /* part of the protocol between nodes; at most 255 bytes */
    /* Must call jetstream_ask_answer() once, immediately or later. */
    void (*serve)(struct jetstream_question *question);
    void *arg;
    bool needs_front; /* a question to a home gets ERR_INVALID */
    struct list node;
};

/* Registers a responder for all cores. Call it before the reactor runs. */
void jetstream_ask_serve(struct jetstream *js, struct jetstream_responder *responder);
/* Sends question->out or an error, and frees the question. Call it on the question's core. */
void jetstream_ask_answer(struct jetstream_question *question, enum err err);

/* --- Asking --- */

enum jetstream_ask_target {
    JETSTREAM_ASK_MAIN,  /* the front, for example that of the meta leader */
    JETSTREAM_ASK_HOME,  /* the home of topic_id, for example at the stream's leader */
    JETSTREAM_ASK_HOMES, /* every home; each gives its own answer */
};

struct jetstream_answer {
    int32_t node;
    /* The responder's error, or ERR_TIMEOUT, ERR_CLOSED (there is no route, the route broke, or the
     * server stops), ERR_UNSUPPORTED (the node has no such responder) or ERR_NO_MEMORY. With these,
     * a node has one answer for all its homes. */
    enum err err;
    struct slice text;
};

/* The caller fills in this struct, and owns it until done is called. */
struct jetstream_ask {
    const char *name; /* of the responder */
    /* A node id, which may be this node's, or JETSTREAM_ASK_ALL_NODES. The directory has the ids of
     * the meta leader and of each stream's leader. */
    int32_t node;
    enum jetstream_ask_target target;
    struct uuid topic_id;
    struct slice body; /* copied by jetstream_ask_send() */
    unsigned timeout_ms;
    /* Called once, on core 0, and never before jetstream_ask_send() returns. The answers are valid
     * during the call. There is at least one for each node that was asked. */
    void (*done)(struct jetstream_ask *ask, const struct jetstream_answer *answers, size_t count);
};

/* Call it for the front. A question is delivered at most once. After ERR_NO_MEMORY, done is not
 * called. */
enum err jetstream_ask_send(struct jetstream *js, struct jetstream_ask *ask);

/* The name of a responder of JETSTREAM_ASK_MAIN, which takes no body. It answers when its node has
 * all that the registry had committed before, and all its cores route the streams' subjects
 * accordingly. Ask all nodes before a creation or an update is confirmed, and ignore errors. */
#define JETSTREAM_ASK_SYNC "sync"
