// A consumer's state and internal functions, private to the state machine.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <stdckdint.h>

#include "jetstream/consumer/consumer.h"
#include "jetstream/consumer/unacked.h"
#include "jetstream/consumer/undo.h"
#include "jetstream/index/filter.h"
#include "lib/base/list.h"
#include "lib/base/text.h"
#include "lib/base/tree.h"

#define JETSTREAM_PIN_SIZE 22
#define JETSTREAM_NEVER_NS INT64_MAX

/* Adds a client's duration to a time. The sum saturates, because clients give INT64_MAX for
 * "never". */
static inline int64_t jetstream_consumer_after(int64_t time_ns, int64_t duration_ns)
{
    int64_t sum_ns;
    if (ckd_add(&sum_ns, time_ns, duration_ns))
        return duration_ns > 0 ? JETSTREAM_NEVER_NS : INT64_MIN;
    return sum_ns;
}

/* The reason why delivery is blocked. */
enum jetstream_hold {
    JETSTREAM_HOLD_NONE,
    JETSTREAM_HOLD_PAUSED,
    JETSTREAM_HOLD_SUBSCRIBER, /* the deliver subject has no subscriber */
    JETSTREAM_HOLD_COPY,       /* a mirror or source takes the messages */
    JETSTREAM_HOLD_REQUEST,    /* no pull request is waiting */
    JETSTREAM_HOLD_FIT,        /* no waiting request may take this message */
    JETSTREAM_HOLD_FLOW,       /* waiting for a flow control response */
    JETSTREAM_HOLD_UNACKED,    /* max_ack_pending is reached */
    JETSTREAM_HOLD_MESSAGE,    /* all messages are delivered */
    JETSTREAM_HOLD_DURABLE,    /* the next message is not durable yet */
    JETSTREAM_HOLD_READ,       /* the next message is being read */
    JETSTREAM_HOLD_RATE,
    JETSTREAM_HOLD_REPLAY,
    JETSTREAM_HOLD_MEMORY,
};

/* An unacknowledged message that has reached max_deliver. */
struct jetstream_exhausted {
    struct tree_node node;
    uint64_t seq;
    uint32_t count;
};

/* For deliver policy last_per_subject: the heads, which are the last message of each subject at the
 * time the consumer was created. */
struct jetstream_heads {
    uint64_t *seqs; /* ascending; removed entries are flagged with JETSTREAM_HEAD_GONE */
    size_t at;
    size_t count;
    size_t capacity;
    size_t left;    /* neither delivered nor removed */
    uint64_t until; /* later messages are delivered normally; 0: no heads */
    enum {
        JETSTREAM_HEADS_FOUND,
        JETSTREAM_HEADS_COLLECT,
        JETSTREAM_HEADS_SORT,
        JETSTREAM_HEADS_VERIFY,
    } stage;
    bool is_start;     /* the heads determine the start position */
    bool has_removals; /* messages were removed during the search */
    size_t filter;     /* index of the filter being scanned */
    struct text name;  /* last subject scanned */
    size_t heaped;     /* entries not in the heap yet */
    size_t unsorted;
    size_t verified;
};
#define JETSTREAM_HEAD_GONE (UINT64_C(1) << 63)

/* Ranges of messages that the consumer no longer needs. */
struct jetstream_finished {
    struct jetstream_finished_range {
        uint64_t first;
        uint64_t last;
    } * ranges;
    size_t at;
    size_t count;
    size_t capacity;
};

/* Additional state of a push consumer. */
struct jetstream_push {
    bool has_subscriber;
    bool is_copied;           /* jetstream_consumer_copy_bind() */
    bool owes_heartbeat;      /* jetstream_consumer_resume() */
    int64_t heartbeat_ns;     /* when the next heartbeat is due */
    int64_t window;           /* bytes allowed without a flow control response; 0: no limit */
    int64_t window_used;      /* bytes */
    int64_t window_requested; /* bytes covered by the pending flow control request */
    char flow_id[5];          /* last token of that request's subject; empty: none pending */
    int64_t rate_until_ns;    /* when the rate limiter's bucket is full again */
};

/* Consecutive first deliveries that reached no subscriber. */
struct jetstream_refused {
    uint64_t first_seq;
    uint64_t count;
    uint64_t consumer_seq; /* of the last one */
};

/* The steps that a failed write may undo: undo.h. */
struct jetstream_undo {
    const struct jetstream_undo_removals *removals; /* NULL: nothing is logged */
    struct jetstream_undo_mark needed;
    struct jetstream_undo_step *steps;
    size_t count;
    size_t capacity;
};

struct jetstream_consumer {
    struct jetstream_consumer_config *config;
    const struct jetstream_stream_config *stream;
    struct jetstream_index *index;
    struct jetstream_filter *filter;
    struct budget *budget;
    struct slice account;
    struct slice domain;
    struct slice ack_scope;
    jetstream_consumer_interest_fn has_interest;
    void *interest_arg;
    jetstream_consumer_read_fn read; /* NULL: every message can be sent */
    void *read_arg;
    uint64_t random;
    uint64_t version;
    bool may_lag; /* the state that it was restored from; see jetstream_consumer_resume() */

    uint64_t next_seq;   /* first sequence not yet delivered */
    uint64_t proven_seq; /* no message that matches the filters was skipped from here on */
    struct jetstream_filter_range run;
    struct jetstream_heads heads;
    struct jetstream_position delivered;
    uint64_t delivered_before; /* delivered.stream_seq before the latest first delivery */
    struct jetstream_refused refused;
    struct jetstream_position ack_floor;
    struct jetstream_unacked unacked;
    struct jetstream_undo undo;
    struct tree exhausted;   /* of jetstream_exhausted.node */
    uint64_t trimmed_seq;    /* unacknowledged messages below this were removed */
    int64_t pause_until_ns;  /* 0: not paused */
    bool has_pause_advisory; /* a pause advisory is due */

    uint64_t replay_until;     /* replay policy original: last sequence at creation; 0: instant */
    int64_t replay_message_ns; /* timestamp and send time of the last replayed message */
    int64_t replay_sent_ns;

    struct list requests;          /* of jetstream_pull.node */
    struct jetstream_pull *served; /* just completed; valid until the next step */
    size_t request_count;
    size_t one_shot_count;            /* requests with no_wait */
    int64_t checked_ns;               /* time of the last interest check of all requests */
    int64_t requests_ns;              /* lower bound for the next request expiry or heartbeat */
    char pin[JETSTREAM_PIN_SIZE + 1]; /* empty: no client is pinned */
    int64_t pinned_ns;
    int64_t pin_until_ns;
    struct jetstream_push push;
    struct jetstream_busy *busy; /* a chain; NULL if no address is paused */

    struct list events;                    /* of jetstream_event.node */
    struct jetstream_event *current_event; /* the event last returned; valid until the next step */
    struct jetstream_finished finished;
    int64_t delay_ns;      /* see jetstream_consumer_delay_set() */
    int64_t active_ns;     /* time of the last client activity */
    int64_t hold_until_ns; /* for rate limit and replay */
    int64_t deadline_ns;
    enum jetstream_hold hold;
};

/* The next message to deliver. */
struct jetstream_next {
    struct jetstream_message message;             /* null subject: only seq is set so far */
    struct jetstream_unacked_message *redelivery; /* NULL for a first delivery */
    struct jetstream_delivery delivery;
};
/* Returns the size that the client counts: subject, ack subject, headers and payload. */
int64_t jetstream_consumer_size(const struct jetstream_consumer *consumer,
                                struct jetstream_next *next);
/* Records a first delivery. Space in `unacked` and `finished` must have been reserved. */
void jetstream_consumer_delivered(struct jetstream_consumer *consumer, uint64_t seq,
                                  int64_t now_ns);
uint64_t jetstream_consumer_random(struct jetstream_consumer *consumer);
/* Writes size - 1 random letters and digits, and a NUL. */
void jetstream_consumer_random_text(struct jetstream_consumer *consumer, char *out, size_t size);
/* Returns the number of messages not yet delivered. */
uint64_t jetstream_consumer_pending(struct jetstream_consumer *consumer);

/* --- consumer_start.c: the start position --- */

/* Sets the start position. Can fail with ERR_NO_MEMORY. */
enum err jetstream_consumer_start(struct jetstream_consumer *consumer);
/* Makes seq the next sequence, for a reset. On ERR_NO_MEMORY nothing changes. */
enum err jetstream_consumer_start_again(struct jetstream_consumer *consumer, uint64_t seq);
/* Finds proven_seq after the filters have changed. */
void jetstream_consumer_find_skipped(struct jetstream_consumer *consumer);
/* Moves the consumer's positions to just before the first head, once the heads are found. */
void jetstream_consumer_start_at_heads(struct jetstream_consumer *consumer);
/* Returns the sequence for the next first delivery, or 0 if there is none. */
uint64_t jetstream_consumer_first_new(struct jetstream_consumer *consumer);
/* Advances past a message that was delivered or cannot be delivered. */
void jetstream_consumer_advance(struct jetstream_consumer *consumer, uint64_t seq);
/* Undoes the latest jetstream_consumer_advance(), for a message that was not delivered after all.
 */
void jetstream_consumer_rewind(struct jetstream_consumer *consumer, uint64_t seq);

/* --- consumer_heads.c: the last message of each subject --- */

/* Starts the search for the heads from next_seq to `until`. Can fail with ERR_NO_MEMORY. */
enum err jetstream_consumer_heads_find(struct jetstream_consumer *consumer, uint64_t until);
/* Continues the search. Returns true if it is complete or none is running. */
bool jetstream_consumer_heads_find_some(struct jetstream_consumer *consumer);
/* Restarts an unfinished search after the filters have changed. */
void jetstream_consumer_heads_restart(struct jetstream_consumer *consumer);
void jetstream_consumer_heads_free(struct jetstream_consumer *consumer);
/* Marks a head as delivered or removed. */
void jetstream_consumer_heads_remove(struct jetstream_consumer *consumer, uint64_t seq);
void jetstream_consumer_heads_put_back(struct jetstream_consumer *consumer, uint64_t seq);
/* Drops all heads below `seq`. */
void jetstream_consumer_heads_trim(struct jetstream_consumer *consumer, uint64_t seq);
bool jetstream_consumer_heads_has(const struct jetstream_consumer *consumer, uint64_t seq);

/* --- consumer_ack.c: completing deliveries --- */

/* Queues the messages whose ack deadline has passed for redelivery. Returns false if out of
 * memory. */
bool jetstream_consumer_ack_expire(struct jetstream_consumer *consumer, int64_t now_ns);
/* Gives up a message that has reached max_deliver. Returns false if out of memory. */
bool jetstream_consumer_ack_give_up(struct jetstream_consumer *consumer,
                                    struct jetstream_unacked_message *message);
/* Acknowledges all messages up to `done`, as for ack policy flow_control. */
void jetstream_consumer_ack_until(struct jetstream_consumer *consumer,
                                  const struct jetstream_position *done);
/* Drops an unacknowledged message that is no longer in the stream. */
void jetstream_consumer_ack_drop(struct jetstream_consumer *consumer,
                                 struct jetstream_unacked_message *message, bool has_advisory);
/* Drops one message below trimmed_seq. Returns false if there is none. */
bool jetstream_consumer_ack_trim(struct jetstream_consumer *consumer);
void jetstream_consumer_ack_clear(struct jetstream_consumer *consumer);
NODISCARD bool jetstream_consumer_exhausted_add(struct jetstream_consumer *consumer, uint64_t seq,
                                                uint32_t count);
struct jetstream_exhausted *
jetstream_consumer_exhausted_find(const struct jetstream_consumer *consumer, uint64_t seq);
/* Makes the messages after kept_seq undelivered. The heads are left to the caller. */
void jetstream_consumer_forget_after(struct jetstream_consumer *consumer, uint64_t kept_seq);

/* --- undo.c --- */

/* Call these before next_seq moves to end_seq without deliveries, and before a removed message
 * leaves the unacknowledged ones. */
void jetstream_undo_skipping(struct jetstream_consumer *consumer, uint64_t end_seq);
void jetstream_undo_dropping(struct jetstream_consumer *consumer,
                             const struct jetstream_unacked_message *message);
void jetstream_undo_clear(struct jetstream_consumer *consumer);

/* --- consumer_busy.c: paused addresses --- */

/* Returns the hash by which a pause knows its address. */
uint64_t jetstream_consumer_busy_address(struct slice to);
/* Returns the end of the pauses of the address, or of any address if it is null; 0 if it has none.
 */
int64_t jetstream_consumer_busy_until(const struct jetstream_consumer *consumer, struct slice to,
                                      int64_t now_ns);
void jetstream_consumer_busy_clear(struct jetstream_consumer *consumer);

/* --- consumer_pull.c: requests --- */

/* Returns whether a request has this jetstream_consumer_busy_address(). */
bool jetstream_consumer_pull_has(const struct jetstream_consumer *consumer, uint64_t address);
/* Finds a request for the message, charges the message to it, and sets out->to and out->pin_id. */
bool jetstream_consumer_pull_take(struct jetstream_consumer *consumer, struct jetstream_next *next,
                                  int64_t now_ns, struct jetstream_step *out);
/* Collects the requests for a delivery run, stopping at the first that needs per-message checks.
 * Returns the number of messages that they can take round-robin. */
uint64_t jetstream_consumer_pull_plan_run(const struct jetstream_consumer *consumer, int64_t now_ns,
                                          struct jetstream_delivery_run *out);
/* Records that the run's requests received `count` messages. */
void jetstream_consumer_pull_served(struct jetstream_consumer *consumer,
                                    const struct jetstream_delivery_run *run, size_t count,
                                    int64_t now_ns);
/* Ends expired requests and, with is_end, no_wait requests. Sends heartbeats that are due. */
void jetstream_consumer_pull_poll(struct jetstream_consumer *consumer, bool is_end, int64_t now_ns);
/* Drops the requests whose reply subject has no subscriber. */
void jetstream_consumer_pull_check(struct jetstream_consumer *consumer, int64_t now_ns);
/* Drops all requests without sending a status. */
void jetstream_consumer_pull_clear(struct jetstream_consumer *consumer);
void jetstream_consumer_pull_shift(struct jetstream_consumer *consumer, int64_t delta_ns);
/* Moves a time, unless it is 0 or JETSTREAM_NEVER_NS. */
static inline void jetstream_consumer_shift_time(int64_t *time_ns, int64_t delta_ns)
{
    if (*time_ns != 0 && *time_ns != JETSTREAM_NEVER_NS &&
        __builtin_add_overflow(*time_ns, delta_ns, time_ns))
        *time_ns = JETSTREAM_NEVER_NS;
}
void jetstream_consumer_pull_free(struct jetstream_consumer *consumer,
                                  struct jetstream_pull *request);

/* --- consumer_pin.c: policy pinned_client --- */

void jetstream_consumer_pin_assign(struct jetstream_consumer *consumer, struct slice group,
                                   int64_t now_ns);
void jetstream_consumer_pin_clear(struct jetstream_consumer *consumer);
void jetstream_consumer_pin_extend(struct jetstream_consumer *consumer, int64_t now_ns);
void jetstream_consumer_pin_expire(struct jetstream_consumer *consumer, int64_t now_ns);

/* --- consumer_push.c --- */

void jetstream_consumer_push_start(struct jetstream_consumer *consumer, int64_t now_ns);
/* Returns true if no pause and no rate limit holds the message; otherwise sets hold_until_ns. */
bool jetstream_consumer_push_allowed(struct jetstream_consumer *consumer,
                                     struct jetstream_next *next, int64_t now_ns);
/* Updates the heartbeat timer and flow control after a message is sent. */
void jetstream_consumer_push_sent(struct jetstream_consumer *consumer, struct jetstream_next *next,
                                  int64_t now_ns);
/* Appends the reply subject of the pending flow control request. */
void jetstream_consumer_flow_subject(const struct jetstream_consumer *consumer, struct text *out);
/* Sends a heartbeat if one is due. */
void jetstream_consumer_push_poll(struct jetstream_consumer *consumer, int64_t now_ns);
/* Queues a heartbeat status. */
void jetstream_consumer_heartbeat(struct jetstream_consumer *consumer, struct bus_reply to);

/* --- consumer_event.c: steps queued for jetstream_consumer_next() --- */

/* Queues a status. `format` gives the header block without its final empty line. The status is
 * dropped if out of memory. */
void jetstream_consumer_event_status(struct jetstream_consumer *consumer, struct bus_reply to,
                                     struct slice reply, const char *format, ...) PRINTF_LIKE(4, 5);
void jetstream_consumer_event_acked(struct jetstream_consumer *consumer, struct bus_reply to);
/* An advisory that is being written. */
struct jetstream_advisory_draft {
    const char *subject;
    const char *type;
    struct text text;
    struct json_writer writer;
};
/* Starts an advisory, such as subject ADVISORY.CONSUMER.PAUSE with type advisory.v1.consumer_pause.
 * Returns the writer for the members after "stream" and "consumer". */
struct json_writer *jetstream_consumer_event_begin(const struct jetstream_consumer *consumer,
                                                   struct jetstream_advisory_draft *draft,
                                                   const char *subject, const char *type);
/* Queues the advisory and frees the draft's text. */
void jetstream_consumer_event_advisory(struct jetstream_consumer *consumer,
                                       struct jetstream_advisory_draft *draft);
/* Queues the consumer's expiry through inactivity. */
void jetstream_consumer_event_expired(struct jetstream_consumer *consumer);
/* Reserves space so that the next jetstream_consumer_event_finished() cannot fail. */
NODISCARD bool jetstream_consumer_event_reserve(struct jetstream_consumer *consumer);
/* Queues a range of finished messages. Does nothing unless retention is interest or work queue. */
void jetstream_consumer_event_finished(struct jetstream_consumer *consumer, uint64_t first,
                                       uint64_t last);
/* Takes back the most recently finished message, which is still needed. */
void jetstream_consumer_event_withdraw(struct jetstream_consumer *consumer, uint64_t seq);
bool jetstream_consumer_event_next(struct jetstream_consumer *consumer, struct jetstream_step *out);
void jetstream_consumer_event_free(struct jetstream_consumer *consumer);
