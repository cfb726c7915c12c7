// Decides which message a consumer delivers, to whom and when; a pure state machine.
// SPDX-License-Identifier: Apache-2.0
//
// Events go in through functions. Whoever owns the consumer then carries out what
// jetstream_consumer_next() returns until it returns false, and comes back at
// jetstream_consumer_deadline().
#pragma once

#include "jetstream/consumer_config.h"
#include "jetstream/filter.h"

struct jetstream_consumer;

struct jetstream_position {
    uint64_t consumer_seq;
    uint64_t stream_seq;
    int64_t last_active_ns; /* 0: never */
};

/* Whether somebody listens on the reply subject of a request. */
typedef bool (*jetstream_consumer_wants_fn)(void *arg, struct slice reply);

struct jetstream_consumer_options {
    struct jetstream_consumer_config *take_config;
    const struct jetstream_stream_config *stream; /* until _set_stream() */
    struct jetstream_index *index;                /* outlives the consumer */
    struct budget *budget;
    struct slice account;              /* for advisories; outlives the consumer; null: none */
    jetstream_consumer_wants_fn wants; /* NULL: somebody does */
    void *wants_arg;
    uint64_t random; /* for pin ids and flow control subjects */
    int64_t now_ns;  /* since 1970, as all times here */
};
/* The place where it begins follows from the configuration and the index. NULL: out of memory. */
struct jetstream_consumer *jetstream_consumer_new(const struct jetstream_consumer_options *options);
void jetstream_consumer_free(struct jetstream_consumer *consumer);
const struct jetstream_consumer_config *
jetstream_consumer_config_of(const struct jetstream_consumer *consumer);
/* Replaces the configuration after jetstream_consumer_config_may_change(). A new deliver subject
 * has no subscriber before jetstream_consumer_interest() says so. ERR_NO_MEMORY: unchanged. */
NODISCARD enum err jetstream_consumer_configure(struct jetstream_consumer *consumer,
                                                struct jetstream_consumer_config *take_config,
                                                int64_t now_ns);

/* The stream has another configuration. */
void jetstream_consumer_set_stream(struct jetstream_consumer *consumer,
                                   const struct jetstream_stream_config *stream);

/* Asked before a delivery is counted, unless it is part of a stretch. ERR_OK: the message can be
 * sent. ERR_NO_MEMORY: the consumer asks again after a pause. After any other result it waits for
 * the next call of jetstream_consumer_next(). Must not call the consumer. */
typedef enum err (*jetstream_consumer_read_fn)(void *arg, uint64_t seq);
void jetstream_consumer_set_reader(struct jetstream_consumer *consumer,
                                   jetstream_consumer_read_fn read, void *arg);

/* --- What happens --- */

/* A request of CONSUMER.MSG.NEXT: its body is read strictly, and refused with a status. */
void jetstream_consumer_pull(struct jetstream_consumer *consumer, struct slice reply,
                             struct slice body, int64_t now_ns);
/* The reply subject of a pull request has lost its last subscriber. */
void jetstream_consumer_gone(struct jetstream_consumer *consumer, struct slice reply);
/* Every waiting request ends as when its time is over. */
void jetstream_consumer_time_out(struct jetstream_consumer *consumer);
/* A push consumer's deliver subject has subscribers, or has lost them. */
void jetstream_consumer_interest(struct jetstream_consumer *consumer, bool is_there,
                                 int64_t now_ns);

/* The numbers in an acknowledgement's subject. */
struct jetstream_delivery {
    uint64_t count; /* of deliveries of this message */
    uint64_t stream_seq;
    uint64_t consumer_seq;
    int64_t time_ns; /* of the message */
    uint64_t pending;
};
/* An acknowledgement with its body: +ACK, -NAK, +WPI, +TERM, +NXT ... reply: for the answer of a
 * double acknowledgement and for +NXT; null: none. */
void jetstream_consumer_ack(struct jetstream_consumer *consumer,
                            const struct jetstream_delivery *delivery, struct slice body,
                            struct slice reply, int64_t now_ns);
/* Nobody listens on the subject `to` of the last step, a message: it was not delivered. */
void jetstream_consumer_undelivered(struct jetstream_consumer *consumer,
                                    const struct jetstream_delivery *delivery, struct slice to);
/* An answer to flow control: something was published on the subject of the request. done: what its
 * headers Nats-Last-Consumer and Nats-Last-Stream say, else 0; with ack policy flow_control it
 * acknowledges all until there. */
void jetstream_consumer_flow(struct jetstream_consumer *consumer, struct slice subject,
                             const struct jetstream_position *done);
/* The message was removed from the index. True: there may be a step now. */
bool jetstream_consumer_removed(struct jetstream_consumer *consumer, uint64_t seq);
/* A limit of the stream removed all below seq. True: there may be a step now. */
bool jetstream_consumer_trimmed(struct jetstream_consumer *consumer, uint64_t seq);
/* STREAM.PURGE removed all below seq: the positions follow, without advisories. */
void jetstream_consumer_purged(struct jetstream_consumer *consumer, uint64_t seq);
/* CONSUMER.PAUSE; 0: resume. */
void jetstream_consumer_pause(struct jetstream_consumer *consumer, int64_t until_ns);
/* CONSUMER.RESET; seq 0: to the acknowledgement floor. */
NODISCARD bool jetstream_consumer_reset(struct jetstream_consumer *consumer, uint64_t seq,
                                        uint64_t *out_seq, struct jetstream_fault *fault);
/* CONSUMER.UNPIN. */
NODISCARD bool jetstream_consumer_unpin(struct jetstream_consumer *consumer, struct slice group,
                                        struct jetstream_fault *fault);
/* The consumer is being deleted or closed: every waiting request gets a status, such as
 * "409 Consumer Deleted". */
void jetstream_consumer_end(struct jetstream_consumer *consumer, const char *status);
/* At shutdown, drops every waiting request and calls `tell` with its status. */
void jetstream_consumer_dismiss(struct jetstream_consumer *consumer,
                                void (*tell)(void *arg, struct slice reply, struct slice header),
                                void *arg);

/* --- What is to be done --- */

enum jetstream_step_kind {
    JETSTREAM_STEP_MESSAGE,  /* send the message `delivery.stream_seq` to `to` */
    JETSTREAM_STEP_STATUS,   /* send `text`, a whole header block, to `to` (reply: flow control) */
    JETSTREAM_STEP_ACKED,    /* a double acknowledgement: answer `to` with an empty message once all
                                acks until    now are durable */
    JETSTREAM_STEP_ADVISORY, /* publish an event: `text` has the fields behind "timestamp"; `to`:
                                its subject without $JS.EVENT., such as
                                ADVISORY.CONSUMER.MAX_DELIVERIES.S.C */
    JETSTREAM_STEP_FINISHED, /* the consumer will not need the messages from finished_first to
                                delivery.stream_seq again: interest and work-queue streams may
                                remove them */
    JETSTREAM_STEP_EXPIRED,  /* inactive for too long: delete the consumer */
};
/* Valid until the next call for this consumer. */
struct jetstream_step {
    enum jetstream_step_kind kind;
    struct slice to;
    struct slice reply;
    struct slice text;
    struct slice type;   /* of an advisory: io.nats.jetstream.advisory.v1.max_deliver */
    struct slice pin_id; /* for the header Nats-Pin-Id; null: none */
    struct jetstream_delivery delivery;
    uint64_t finished_first;
    bool is_last; /* the message ends its pull request */
};
/* durable_seq: messages up to this one may be delivered. False: nothing until an event or the
 * deadline. */
bool jetstream_consumer_next(struct jetstream_consumer *consumer, uint64_t durable_seq,
                             int64_t now_ns, struct jetstream_step *out);

#define JETSTREAM_STRETCH_REQUESTS_MAX 16
#define JETSTREAM_STRETCH_MESSAGES_MAX 256

/* Messages that jetstream_consumer_next() would give one after another, to requests that wait, each
 * for the first time. Message i of the stretch goes to to[i % to_count]. */
struct jetstream_stretch {
    size_t count;                    /* messages */
    struct jetstream_delivery first; /* the numbers of the others follow from these */
    struct slice to[JETSTREAM_STRETCH_REQUESTS_MAX];
    size_t to_count;
    uint64_t batch; /* messages that the first request has asked for */
};

/* False: there is no stretch. Else _pass may follow, and no other call of the consumer before. */
bool jetstream_consumer_stretch(struct jetstream_consumer *consumer, uint64_t durable_seq,
                                int64_t now_ns, struct jetstream_stretch *out);
/* The first count messages of the stretch were sent. */
void jetstream_consumer_stretch_pass(struct jetstream_consumer *consumer,
                                     const struct jetstream_stretch *stretch, size_t count,
                                     int64_t now_ns);
/* INT64_MAX: none. */
int64_t jetstream_consumer_deadline(const struct jetstream_consumer *consumer);
/* Whether the consumer has still to deliver the message, or waits for its acknowledgement. */
bool jetstream_consumer_needs(struct jetstream_consumer *consumer, uint64_t seq);
/* As jetstream_filter_count_some(), for the messages that were never delivered. Until it returns
 * true nobody can use the consumer, which stays. */
bool jetstream_consumer_count_some(struct jetstream_consumer *consumer, int64_t now_ns);
/* No message from there on was delivered, or passed over. */
uint64_t jetstream_consumer_next_seq(const struct jetstream_consumer *consumer);
/* Whether a new message may concern the consumer now: it has a request or a subscriber, and room
 * for unacknowledged messages. */
bool jetstream_consumer_is_hungry(const struct jetstream_consumer *consumer);

/* --- What it knows --- */

struct jetstream_consumer_state {
    struct jetstream_position delivered;
    struct jetstream_position ack_floor;
    uint64_t ack_pending;
    uint64_t redelivered;
    uint64_t waiting;
    uint64_t pending;
    bool push_bound;
    bool paused;
    int64_t pause_remaining_ns;
};
void jetstream_consumer_state(struct jetstream_consumer *consumer, int64_t now_ns,
                              struct jetstream_consumer_state *out);
/* Adds [{"group":...,"pinned_client_id":...}], or nothing without groups. */
void jetstream_consumer_write_groups(const struct jetstream_consumer *consumer, struct text *out);
/* Why nothing is delivered now, for a person: "1000 messages are unacknowledged, max_ack_pending is
 * 1000". */
void jetstream_consumer_why(struct jetstream_consumer *consumer, int64_t now_ns, struct text *out);
/* What helps against it; NULL: nobody has to do anything. */
const char *jetstream_consumer_fix(struct jetstream_consumer *consumer, int64_t now_ns);

/* What another server knows of a consumer. */
struct jetstream_unacked_message;
struct jetstream_consumer_known {
    struct jetstream_position delivered;
    struct jetstream_position ack_floor;
    const struct jetstream_unacked_message *unacked; /* in order of seq */
    size_t count;
};
/* As jetstream_consumer_encode(). */
void jetstream_consumer_encode_known(const struct jetstream_consumer_known *known,
                                     struct text *out);
/* The durable state: positions, unacknowledged messages, counts of deliveries. */
void jetstream_consumer_encode(const struct jetstream_consumer *consumer, struct text *out);
/* Replaces the state of a new consumer. ERR_CORRUPT, ERR_NO_MEMORY: it can only be freed. */
NODISCARD enum err jetstream_consumer_restore(struct jetstream_consumer *consumer,
                                              struct slice state, int64_t now_ns);
/* Grows when the durable state has changed. */
uint64_t jetstream_consumer_version(const struct jetstream_consumer *consumer);
