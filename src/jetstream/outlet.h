// A dispatcher runs one consumer: its subscriptions, timers, stored record and deliveries.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/read.h"
#include "jetstream/state.h"

struct jetstream_outlet {
    struct tree_node node;
    struct slice name; /* points into the consumer's configuration */
    struct jetstream_stream *stream;
    struct jetstream_consumer *consumer;
    int64_t created_ns;
    struct core_task task; /* executes the consumer's steps */
    struct core_timer timer;
    struct core_task interest_task;
    struct exchange_watch watch; /* the deliver subject of a push consumer */
    uint64_t guard_generation;   /* ACL generation last checked; 0 if none */
    struct jetstream_maker maker;
    bool is_denied;               /* push consumer whose creator may not read the stream */
    bool is_refused;              /* no subscriber accepted the last push delivery */
    struct jetstream_wait wait;   /* waits for the next message to be read */
    struct jetstream_step step;   /* the step being executed */
    struct jetstream_found found; /* the message of step */
    int64_t read_ns;              /* when the wait began; 0 if none since the last run */
    uint64_t lost_seq;            /* a message in the index but not in the log; 0 if none */
    struct jetstream_memo *memo;  /* pending write of the record, or NULL */
    struct core_task memo_task;
    struct core_timer memo_timer;
    uint64_t version_stored; /* consumer version in the stored record */
    struct list acked;       /* callbacks that wait for the state to be durable */
    struct list hungry;      /* in the stream's list of waiting dispatchers */
    struct jetstream_concern *concerns;
    size_t concern_count;
    struct budget_overhead overhead;
};

/* Consumer callback: whether a subject has a subscriber. arg is the struct jetstream_stream. */
bool jetstream_outlet_wants(void *arg, struct slice reply);

int jetstream_outlet_compare(const struct tree_node *a, const struct tree_node *b);
/* Return the dispatcher with this name, or the next one in name order. NULL if there is none. */
struct jetstream_outlet *jetstream_outlet_find(const struct jetstream_stream *stream,
                                               struct slice name);
struct jetstream_outlet *jetstream_outlet_after(const struct jetstream_stream *stream,
                                                struct slice name);
/* Returns the dispatcher after this one, or NULL. */
struct jetstream_outlet *jetstream_outlet_next(const struct jetstream_outlet *outlet);
size_t jetstream_outlet_count(const struct jetstream_stream *stream);
/* Takes ownership of the consumer. Returns NULL if out of memory. */
struct jetstream_outlet *jetstream_outlet_new(struct jetstream_stream *stream,
                                              struct jetstream_consumer *take_consumer,
                                              int64_t created_ns);
/* Called when the consumer's configuration has changed. */
void jetstream_outlet_configured(struct jetstream_outlet *outlet);
/* Rechecks authorization. After an ACL change, pending pull requests are expired so that clients
 * resend them, and a push consumer needs its creator's permission. Call it before a new request. */
void jetstream_outlet_judge(struct jetstream_outlet *outlet);
/* Schedules the dispatcher, because steps may be due. */
void jetstream_outlet_wake(struct jetstream_outlet *outlet);
/* Like _wake, for use in a task: the steps run before this turn's output, not after the next
 * poll. */
void jetstream_outlet_wake_soon(struct jetstream_outlet *outlet);
/* Ends the pending pull requests with a status (silently if NULL), and frees the dispatcher. */
void jetstream_outlet_close(struct jetstream_outlet *outlet, const char *status);
/* Closes the dispatcher and erases its record. Messages that only this consumer needed may be
 * removed. */
void jetstream_outlet_delete(struct jetstream_outlet *outlet);
/* Whether the consumer's pending count is known. If not, this call has counted for the rest of the
 * turn; call it again in a later turn. */
bool jetstream_outlet_is_counted(struct jetstream_outlet *outlet);

/* Ends the pending pull requests of all the stream's consumers at shutdown. */
void jetstream_outlet_dismiss(struct jetstream_stream *stream);
/* Called when the stream's configuration has changed. */
void jetstream_outlet_reconfigured(struct jetstream_stream *stream);
/* Notify all dispatchers of the stream that messages were removed. */
void jetstream_outlet_removed(struct jetstream_stream *stream, uint64_t seq);
void jetstream_outlet_trimmed(struct jetstream_stream *stream, uint64_t seq);
void jetstream_outlet_purged(struct jetstream_stream *stream, uint64_t seq);
/* Wakes the dispatchers that can deliver the messages up to stream->durable_seq. */
void jetstream_outlet_news(struct jetstream_stream *stream);
/* Whether any consumer, mirror or source still needs the message. */
bool jetstream_outlet_is_needed(struct jetstream_stream *stream, uint64_t seq);
/* Whether any consumer, mirror or source would receive a message on the subject. */
bool jetstream_outlet_is_wanted(const struct jetstream_stream *stream, struct slice subject);
