// A consumer with its surroundings: subscriptions, timers, its record, messages on their way.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/read.h"
#include "jetstream/state.h"

struct jetstream_outlet {
    struct tree_node node;
    struct slice name; /* of the consumer's configuration */
    struct jetstream_stream *stream;
    struct jetstream_consumer *consumer;
    int64_t created_ns;
    struct core_task task; /* carries out steps */
    struct core_timer timer;
    struct core_task interest_task;
    struct exchange_watch watch; /* the deliver subject of a push consumer */
    uint64_t guard_generation;   /* of the ACLs that were asked; 0: none yet */
    struct jetstream_maker maker;
    bool is_denied;               /* to a push consumer: who made it may not read the stream */
    bool is_refused;              /* no subscriber took its last push delivery */
    struct jetstream_wait wait;   /* for the next message */
    struct jetstream_step step;   /* being carried out */
    struct jetstream_found found; /* the message of step */
    int64_t read_ns;              /* when the wait began; 0: there was none since the last run */
    uint64_t lost_seq;            /* a message that the index has and the log does not; 0: none */
    struct jetstream_memo *memo;  /* on its way to the log of consumers, or NULL */
    struct core_task memo_task;
    struct core_timer memo_timer;
    uint64_t version_stored; /* of the consumer's state there */
    struct list acked;       /* who waits for the state to be durable */
    struct list hungry;      /* of the stream's hungry outlets */
    struct jetstream_concern *concerns;
    size_t concern_count;
    struct budget_overhead overhead;
};

/* A consumer's question whether somebody listens on a subject; arg: its struct jetstream_stream. */
bool jetstream_outlet_wants(void *arg, struct slice reply);

int jetstream_outlet_compare(const struct tree_node *a, const struct tree_node *b);
/* NULL: none. */
struct jetstream_outlet *jetstream_outlet_find(const struct jetstream_stream *stream,
                                               struct slice name);
struct jetstream_outlet *jetstream_outlet_after(const struct jetstream_stream *stream,
                                                struct slice name);
/* The same, from one that is there. */
struct jetstream_outlet *jetstream_outlet_next(const struct jetstream_outlet *outlet);
size_t jetstream_outlet_count(const struct jetstream_stream *stream);
/* Takes the consumer. NULL: out of memory. */
struct jetstream_outlet *jetstream_outlet_new(struct jetstream_stream *stream,
                                              struct jetstream_consumer *take_consumer,
                                              int64_t created_ns);
/* The consumer has another configuration. */
void jetstream_outlet_configured(struct jetstream_outlet *outlet);
/* Rights hold as long as the ACLs stay as they are: after a change requests for messages must be
 * made anew, and a push consumer needs the right of who made it. Call before a new request. */
void jetstream_outlet_judge(struct jetstream_outlet *outlet);
/* Something happened: steps may be due. */
void jetstream_outlet_wake(struct jetstream_outlet *outlet);
/* The same from a task: the steps come before this turn's output, not after one more poll. */
void jetstream_outlet_wake_soon(struct jetstream_outlet *outlet);
/* Ends the requests that wait with a status (NULL: in silence), and frees it. */
void jetstream_outlet_close(struct jetstream_outlet *outlet, const char *status);
/* The same for good: also in the log of consumers. Messages that only this one needed may go. */
void jetstream_outlet_delete(struct jetstream_outlet *outlet);
/* Whether the consumer knows how many messages it has left. Else it has counted some more of them,
 * as this turn's time allowed: ask again in a later one. */
bool jetstream_outlet_is_counted(struct jetstream_outlet *outlet);

/* Ends the waiting pull requests of all its consumers because the server stops. */
void jetstream_outlet_dismiss(struct jetstream_stream *stream);
/* The stream has another configuration. */
void jetstream_outlet_reconfigured(struct jetstream_stream *stream);
/* Of all outlets of the stream. */
void jetstream_outlet_removed(struct jetstream_stream *stream, uint64_t seq);
void jetstream_outlet_trimmed(struct jetstream_stream *stream, uint64_t seq);
void jetstream_outlet_purged(struct jetstream_stream *stream, uint64_t seq);
/* Messages up to stream->durable_seq may be delivered now. */
void jetstream_outlet_news(struct jetstream_stream *stream);
/* Whether some consumer needs the message. */
bool jetstream_outlet_is_needed(struct jetstream_stream *stream, uint64_t seq);
/* Whether some consumer would get a message on the subject. */
bool jetstream_outlet_is_wanted(const struct jetstream_stream *stream, struct slice subject);
