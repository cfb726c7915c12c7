// A consumer's state, and what its files do for each other; private to the state machine.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "base/list.h"
#include "base/text.h"
#include "base/tree.h"
#include "jetstream/consumer.h"
#include "jetstream/filter.h"
#include "jetstream/unacked.h"

#define JETSTREAM_PIN_SIZE 22
#define JETSTREAM_NEVER_NS INT64_MAX

/* Why no message is delivered. */
enum jetstream_hold {
    JETSTREAM_HOLD_NONE,
    JETSTREAM_HOLD_PAUSED,
    JETSTREAM_HOLD_SUBSCRIBER, /* nobody listens on the deliver subject */
    JETSTREAM_HOLD_REQUEST,    /* no request waits */
    JETSTREAM_HOLD_FIT,        /* requests wait, but none may have this message */
    JETSTREAM_HOLD_FLOW,       /* an answer to flow control is missing */
    JETSTREAM_HOLD_UNACKED,    /* max_ack_pending */
    JETSTREAM_HOLD_MESSAGE,    /* all are delivered */
    JETSTREAM_HOLD_DURABLE,    /* the next message is not durable yet */
    JETSTREAM_HOLD_READ,       /* the next message is being read */
    JETSTREAM_HOLD_RATE,
    JETSTREAM_HOLD_REPLAY,
    JETSTREAM_HOLD_MEMORY,
};

/* A message that was delivered as often as allowed and never acknowledged. */
struct jetstream_spent {
    struct tree_node node;
    uint64_t seq;
    uint32_t count;
};

/* Of deliver policy last_per_subject: the last message of each subject when the consumer was made.
 */
struct jetstream_heads {
    uint64_t *seqs; /* ascending; those that were removed since have JETSTREAM_HEAD_GONE */
    size_t at;
    size_t count;
    size_t capacity;
    size_t left;    /* not delivered, not removed */
    uint64_t until; /* behind it every message is delivered; 0: there are no heads */
    enum {
        JETSTREAM_HEADS_FOUND,
        JETSTREAM_HEADS_COLLECT,
        JETSTREAM_HEADS_SORT,
        JETSTREAM_HEADS_PROVE,
    } stage;
    bool is_start;     /* the consumer begins with them */
    bool is_disturbed; /* messages went while they were being found */
    size_t filter;     /* whose subjects are looked at, */
    struct text name;  /* and the last one of them */
    size_t heaped;     /* not in the heap yet */
    size_t unsorted;
    size_t proved;
};
#define JETSTREAM_HEAD_GONE (UINT64_C(1) << 63)

/* Messages that the consumer will not need again. */
struct jetstream_finished {
    struct jetstream_finished_range {
        uint64_t first;
        uint64_t last;
    } * ranges;
    size_t at;
    size_t count;
    size_t capacity;
};

/* What push consumers have besides. */
struct jetstream_push {
    bool has_subscriber;
    int64_t heartbeat_ns;  /* when the next one is due */
    int64_t window;        /* limit on bytes without an answer to flow control; 0: none */
    int64_t window_used;   /* bytes */
    int64_t window_asked;  /* bytes that the open request for an answer covers */
    char flow_id[5];       /* last part of that request's subject; empty: none is open */
    int64_t rate_until_ns; /* when the rate limit has forgotten all that was sent */
};

struct jetstream_consumer {
    struct jetstream_consumer_config *config;
    const struct jetstream_stream_config *stream;
    struct jetstream_index *index;
    struct jetstream_filter *filter;
    struct budget *budget;
    struct slice account;
    jetstream_consumer_wants_fn wants;
    void *wants_arg;
    jetstream_consumer_read_fn read; /* NULL: every message can be sent */
    void *read_arg;
    uint64_t random;
    uint64_t version;

    uint64_t next_seq; /* messages from here on were never delivered */
    struct jetstream_run run;
    struct jetstream_heads heads;
    struct jetstream_position delivered;
    uint64_t delivered_before; /* stream_seq before the last first delivery */
    struct jetstream_position ack_floor;
    struct jetstream_unacked unacked;
    struct tree spent;      /* of jetstream_spent.node */
    uint64_t trimmed_seq;   /* unacknowledged messages below it were removed */
    int64_t pause_until_ns; /* 0: not paused */
    bool is_pause_news;     /* an advisory is due */

    uint64_t replay_until; /* replay policy original: the last message when it began; 0: instant */
    int64_t replay_message_ns; /* time of the last message, and when it was sent */
    int64_t replay_sent_ns;

    struct list requests;          /* of jetstream_pull.node */
    struct jetstream_pull *served; /* has its last message; valid until the next step */
    size_t request_count;
    size_t one_shot_count; /* requests with no_wait */
    int64_t checked_ns;    /* when all clients were asked for */
    int64_t requests_ns;   /* when one of them expires or wants a heartbeat; or earlier */
    char pin[JETSTREAM_PIN_SIZE + 1]; /* empty: no client is pinned */
    int64_t pinned_ns;
    int64_t pin_until_ns;
    struct jetstream_push push;

    struct list events;            /* of jetstream_event.node */
    struct jetstream_event *shown; /* valid until the next step */
    struct jetstream_finished finished;
    int64_t active_ns;     /* when clients last showed interest */
    int64_t hold_until_ns; /* for rate limit and replay */
    int64_t deadline_ns;
    enum jetstream_hold hold;
};

/* The message to be delivered next. */
struct jetstream_next {
    struct jetstream_message message;        /* without a subject: only its sequence is known yet */
    struct jetstream_unacked_message *again; /* NULL: its first delivery */
    struct jetstream_delivery delivery;
};
/* The bytes that the client counts: subject, acknowledgement's subject, headers and payload. */
int64_t jetstream_consumer_size(const struct jetstream_consumer *consumer,
                                struct jetstream_next *next);
/* The message has its first delivery, for which there is room in unacked and finished. */
void jetstream_consumer_delivered(struct jetstream_consumer *consumer, uint64_t seq,
                                  int64_t now_ns);
uint64_t jetstream_consumer_random(struct jetstream_consumer *consumer);
/* Writes size - 1 random letters and digits, and a NUL. */
void jetstream_consumer_random_text(struct jetstream_consumer *consumer, char *out, size_t size);
/* Messages that were never delivered. */
uint64_t jetstream_consumer_pending(struct jetstream_consumer *consumer);
bool jetstream_consumer_is_paused(const struct jetstream_consumer *consumer, int64_t now_ns);

/* --- consumer_start.c: where it begins --- */

/* ERR_NO_MEMORY. */
NODISCARD enum err jetstream_consumer_start(struct jetstream_consumer *consumer);
/* The heads are found: the consumer's positions are before them. */
void jetstream_consumer_start_at_heads(struct jetstream_consumer *consumer);
/* The next message for a first delivery; 0: none. */
uint64_t jetstream_consumer_first_new(struct jetstream_consumer *consumer);
/* It was delivered, or cannot be. */
void jetstream_consumer_pass(struct jetstream_consumer *consumer, uint64_t seq);
/* It was not delivered after all; no other one was since. */
void jetstream_consumer_pass_back(struct jetstream_consumer *consumer, uint64_t seq);

/* --- consumer_heads.c: the last message of each subject --- */

/* Begins to find those from next_seq to until. ERR_NO_MEMORY. */
NODISCARD enum err jetstream_consumer_heads_find(struct jetstream_consumer *consumer,
                                                 uint64_t until);
/* Goes on. True: they are found, or there are none to find. */
bool jetstream_consumer_heads_find_some(struct jetstream_consumer *consumer);
/* The filters are others: what is not found yet is found by these. */
void jetstream_consumer_heads_find_again(struct jetstream_consumer *consumer);
void jetstream_consumer_heads_free(struct jetstream_consumer *consumer);
/* The message is delivered, or gone. */
void jetstream_consumer_heads_remove(struct jetstream_consumer *consumer, uint64_t seq);
void jetstream_consumer_heads_put_back(struct jetstream_consumer *consumer, uint64_t seq);
/* All below seq are gone. */
void jetstream_consumer_heads_trim(struct jetstream_consumer *consumer, uint64_t seq);
bool jetstream_consumer_heads_has(const struct jetstream_consumer *consumer, uint64_t seq);

/* --- consumer_ack.c: what ends a delivery --- */

/* Moves messages whose deadline has passed to those that are delivered again. False: no memory. */
bool jetstream_consumer_ack_expire(struct jetstream_consumer *consumer, int64_t now_ns);
/* The message was delivered as often as allowed. False: no memory. */
bool jetstream_consumer_ack_give_up(struct jetstream_consumer *consumer,
                                    struct jetstream_unacked_message *message);
/* Ack policy flow_control: all until there. */
void jetstream_consumer_ack_until(struct jetstream_consumer *consumer,
                                  const struct jetstream_position *done);
/* The message does not exist any more. */
void jetstream_consumer_ack_drop(struct jetstream_consumer *consumer,
                                 struct jetstream_unacked_message *message, bool has_advisory);
/* Drops one message below trimmed_seq; false: there is none. */
bool jetstream_consumer_ack_trim(struct jetstream_consumer *consumer);
void jetstream_consumer_ack_clear(struct jetstream_consumer *consumer);
NODISCARD bool jetstream_consumer_spent_add(struct jetstream_consumer *consumer, uint64_t seq,
                                            uint32_t count);
struct jetstream_spent *jetstream_consumer_spent_find(const struct jetstream_consumer *consumer,
                                                      uint64_t seq);

/* --- consumer_pull.c: requests --- */

/* Finds a request for the message, takes its share and fills in out->to and out->pin_id. */
bool jetstream_consumer_pull_take(struct jetstream_consumer *consumer, struct jetstream_next *next,
                                  int64_t now_ns, struct jetstream_step *out);
/* Fills in the requests of a stretch, up to one that must be looked at. Returns the number of
 * messages that they take in turn. */
uint64_t jetstream_consumer_pull_turns(const struct jetstream_consumer *consumer, int64_t now_ns,
                                       struct jetstream_stretch *out);
/* The requests of the stretch have got count messages. */
void jetstream_consumer_pull_served(struct jetstream_consumer *consumer,
                                    const struct jetstream_stretch *stretch, size_t count,
                                    int64_t now_ns);
/* Ends expired requests, and with is_end those that do not wait; sends heartbeats. */
void jetstream_consumer_pull_tidy(struct jetstream_consumer *consumer, bool is_end, int64_t now_ns);
/* Drops the requests whose clients are gone. */
void jetstream_consumer_pull_check(struct jetstream_consumer *consumer, int64_t now_ns);
/* Ends all without a word. */
void jetstream_consumer_pull_clear(struct jetstream_consumer *consumer);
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
/* Whether the rate limit allows the message now; else sets hold_until_ns. */
bool jetstream_consumer_push_may(struct jetstream_consumer *consumer, struct jetstream_next *next,
                                 int64_t now_ns);
/* The message is on its way. */
void jetstream_consumer_push_sent(struct jetstream_consumer *consumer, struct jetstream_next *next,
                                  int64_t now_ns);
/* Adds the subject on which the open request of flow control wants its answer. */
void jetstream_consumer_flow_subject(const struct jetstream_consumer *consumer, struct text *out);
/* Sends a heartbeat that is due. */
void jetstream_consumer_push_tidy(struct jetstream_consumer *consumer, int64_t now_ns);
/* Adds the header block of a heartbeat to the events. */
void jetstream_consumer_heartbeat(struct jetstream_consumer *consumer, struct slice to);

/* --- consumer_event.c: steps that wait for jetstream_consumer_next() --- */

/* format gives the header block without its last empty line. Without memory it is not sent. */
void jetstream_consumer_event_status(struct jetstream_consumer *consumer, struct slice to,
                                     struct slice reply, const char *format, ...) PRINTF_LIKE(4, 5);
void jetstream_consumer_event_acked(struct jetstream_consumer *consumer, struct slice to);
/* subject: such as ADVISORY.CONSUMER.PAUSE; type: such as advisory.v1.consumer_pause; format gives
 * the fields behind stream and consumer. */
void jetstream_consumer_event_advisory(struct jetstream_consumer *consumer, const char *subject,
                                       const char *type, const char *format, ...) PRINTF_LIKE(4, 5);
/* The consumer's end for lack of interest. */
void jetstream_consumer_event_expired(struct jetstream_consumer *consumer);
/* Room for one jetstream_consumer_event_finished(), which cannot fail then. */
NODISCARD bool jetstream_consumer_event_reserve(struct jetstream_consumer *consumer);
/* Only streams with interest or work-queue retention want to know. */
void jetstream_consumer_event_finished(struct jetstream_consumer *consumer, uint64_t first,
                                       uint64_t last);
/* The message that finished last is still needed. */
void jetstream_consumer_event_withdraw(struct jetstream_consumer *consumer, uint64_t seq);
bool jetstream_consumer_event_next(struct jetstream_consumer *consumer, struct jetstream_step *out);
void jetstream_consumer_event_free(struct jetstream_consumer *consumer);
