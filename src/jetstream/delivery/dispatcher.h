// A dispatcher runs one consumer: its subscriptions, timers, stored record and deliveries.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/delivery/held.h"
#include "jetstream/delivery/holders.h"
#include "jetstream/delivery/permit.h"
#include "jetstream/stream/read.h"
#include "jetstream/stream/state.h"

struct interest_match;

struct jetstream_dispatcher {
    struct tree_node node;
    struct slice name; /* points into the consumer's configuration */
    struct jetstream_stream *stream;
    struct jetstream_consumer *consumer;
    int64_t created_ns;
    int64_t clock_ns;      /* the wall clock minus the monotonic one, for the consumer's times */
    struct core_task task; /* executes the consumer's steps */
    bool has_yielded;      /* crowd.h */
    struct core_timer timer;
    struct core_task interest_task;
    struct bus_watch watch;  /* the deliver subject of a push consumer */
    uint64_t acl_generation; /* ACL generation last checked; 0 if none */
    struct jetstream_creator_cache creator;
    bool is_denied;       /* push consumer whose creator may not read the stream */
    uint64_t mask;        /* the creator's, at acl_generation; 0 if none */
    uint64_t reader;      /* the asker of a push consumer's deliveries, normally its creator */
    bool is_stopped;      /* the next message is damaged, or its mask cannot parse it */
    uint64_t omitted_seq; /* a message that the mask omits; 0 if none */
    bool is_refused;      /* no subscriber accepted the last push delivery, or granted a permit */
    struct jetstream_wait wait;         /* waits for the next message to be read */
    struct jetstream_step step;         /* the step being executed */
    struct jetstream_read_result found; /* the message of step */
    int64_t read_ns;                    /* when the wait began; 0 if none since the last run */
    uint64_t damaged_seq;               /* the damaged message at which it has stopped, or 0 */
    uint64_t lost_seq;                  /* a message in the index but not in the log; 0 if none */
    uint64_t version_stored;            /* consumer version in the stored record */
    bool is_restored;      /* it may have made deliveries that its record did not have */
    int64_t restored_ms;   /* when the record that it comes from was written; 0 if unknown */
    bool has_record;       /* it comes from a record, or a cut has one */
    bool has_changes;      /* it may have a second record: state_store.h */
    uint32_t tag;          /* of its last whole record */
    struct list waiters;   /* in the stream's list of waiting dispatchers */
    struct jetstream_consumer_match *matches;
    size_t match_count;
    struct budget_overhead match_overhead;
    struct list unmatched;  /* in the stream's list while it may hold an unmatched message, */
    uint64_t unmatched_seq; /* which is at or below this sequence */
    struct budget_overhead overhead;
    struct jetstream_permit permit;
    struct jetstream_held held;
    struct jetstream_holder holder;
    union { /* Only the stream's store uses these. */
        struct {
            struct jetstream_state_write *write; /* pending write of the record, or NULL */
            struct core_task write_task;
            struct core_timer write_timer;
            struct list acked; /* callbacks that wait for the state to be durable */
        };
        struct list changed; /* in the cut writer's list */
    };
};

/* The consumers of one stream. */
struct jetstream_dispatchers {
    struct tree by_name;
    size_t feeding_count;       /* those for which jetstream_dispatcher_feeds_copy() holds */
    struct list waiters;        /* dispatchers that wait for messages */
    uint64_t notified_seq;      /* the waiters were notified of messages up to here */
    struct interest *matches;   /* consumer_match.h; NULL if there are few consumers */
    struct subject_set filters; /* the filters in matches */
    struct list unmatched;      /* dispatchers that hold messages outside their filters */
    struct jetstream_holders holders;
    /* The last dispatcher found to need a message, or NULL. It probably needs the next too. */
    struct jetstream_dispatcher *slowest;
};

void jetstream_dispatcher_init_all(struct jetstream_dispatchers *dispatchers);

/* Returns whether the consumer belongs to a mirror or source of another domain or region. */
static inline bool jetstream_dispatcher_feeds_copy(const struct jetstream_consumer_config *config)
{
    return config->is_direct || config->is_sourcing;
}

/* Consumer callback: whether a subject has a subscriber. arg is the struct jetstream_stream. */
bool jetstream_dispatcher_has_interest(void *arg, struct slice reply);

/* Return the dispatcher with this name, or the next one in name order. NULL if there is none. */
struct jetstream_dispatcher *jetstream_dispatcher_find(const struct jetstream_stream *stream,
                                                       struct slice name);
struct jetstream_dispatcher *jetstream_dispatcher_after(const struct jetstream_stream *stream,
                                                        struct slice name);
/* Returns the dispatcher after this one, or NULL. */
struct jetstream_dispatcher *
jetstream_dispatcher_next(const struct jetstream_dispatcher *dispatcher);
size_t jetstream_dispatcher_count(const struct jetstream_stream *stream);
/* Takes ownership of the consumer. Returns NULL if out of memory. */
struct jetstream_dispatcher *jetstream_dispatcher_new(struct jetstream_stream *stream,
                                                      struct jetstream_consumer *take_consumer,
                                                      int64_t created_ns);
/* Called when the consumer's configuration has changed. */
void jetstream_dispatcher_configured(struct jetstream_dispatcher *dispatcher);
/* Called on the new core of a stream that has moved. */
void jetstream_dispatcher_moved(struct jetstream_dispatcher *dispatcher);
/* Rechecks authorization. After an ACL change, pending pull requests are expired so that clients
 * resend them, and a push consumer needs its creator's permission. Call it before a new request. */
void jetstream_dispatcher_authorize(struct jetstream_dispatcher *dispatcher);
/* Call it before describing a consumer. A push consumer checks its creator's rights when it runs,
 * which it may not have done since they changed or since the stream was loaded. */
void jetstream_dispatcher_review(struct jetstream_dispatcher *dispatcher);
/* Returns the time for a call of the consumer, after moving its waits if the clock has jumped. */
int64_t jetstream_dispatcher_now_ns(struct jetstream_dispatcher *dispatcher);
/* Schedules the dispatcher, because steps may be due. Call it after each change of the consumer. */
void jetstream_dispatcher_wake(struct jetstream_dispatcher *dispatcher);
/* Like jetstream_dispatcher_wake(), for use in a task: the steps run before this turn's output is
 * sent, not after the next poll. */
void jetstream_dispatcher_wake_soon(struct jetstream_dispatcher *dispatcher);
/* Ends the pending pull requests with a status (silently if NULL), and frees the dispatcher. */
void jetstream_dispatcher_close(struct jetstream_dispatcher *dispatcher, const char *status);
/* Whether the consumer's pending count is known. If not, this call has spent the rest of the turn
 * counting; call it again in a later turn. */
bool jetstream_dispatcher_is_counted(struct jetstream_dispatcher *dispatcher);

/* Ends the pending pull requests of all the stream's consumers with this status. */
void jetstream_dispatcher_dismiss(struct jetstream_stream *stream, const char *status);
/* Resumes the stream's consumers, and the requests that wait for it. */
void jetstream_dispatcher_resume(struct jetstream_stream *stream);
/* Called when the stream's configuration has changed. */
void jetstream_dispatcher_reconfigured(struct jetstream_stream *stream);
/* Notifies the dispatchers that may hold a message of its removal. match is the result of
 * jetstream_consumer_match_message() before the removal. */
void jetstream_dispatcher_removed(struct jetstream_stream *stream, uint64_t seq,
                                  const struct interest_match *match);
/* Notify all dispatchers of the stream that the messages below seq were removed. */
void jetstream_dispatcher_trimmed(struct jetstream_stream *stream, uint64_t seq);
void jetstream_dispatcher_purged(struct jetstream_stream *stream, uint64_t seq);
/* Wakes the dispatchers that can deliver the messages up to stream->durable_seq. */
void jetstream_dispatcher_notify(struct jetstream_stream *stream);
/* Whether the consumer's filters match the subject. */
bool jetstream_dispatcher_matches(const struct jetstream_dispatcher *dispatcher,
                                  struct slice subject);
/* Whether any consumer, mirror or source still needs the message. */
bool jetstream_dispatcher_any_needs(struct jetstream_stream *stream, uint64_t seq);
/* Whether any consumer, mirror or source would receive a message on the subject. */
bool jetstream_dispatcher_any_matches(const struct jetstream_stream *stream, struct slice subject);
