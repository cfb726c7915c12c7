// A pure state machine that decides which message a consumer delivers, to whom and when.
// SPDX-License-Identifier: Apache-2.0
//
// The owner reports events through these functions. It then executes the steps returned by
// jetstream_consumer_next() until that returns false, and calls it again at
// jetstream_consumer_deadline().
#pragma once

#include "jetstream/config/consumer_config.h"
#include "jetstream/index/filter.h"
#include "lib/bus/asker.h"
#include "lib/json/json.h"

struct jetstream_consumer;

struct jetstream_position {
    uint64_t consumer_seq;
    uint64_t stream_seq;
    int64_t last_active_ns; /* 0: never */
};

/* Returns true if the reply subject of a request has a subscriber. */
typedef bool (*jetstream_consumer_interest_fn)(void *arg, struct slice reply);

struct jetstream_consumer_options {
    struct jetstream_consumer_config *take_config;
    /* must stay valid until jetstream_consumer_set_stream() replaces it */
    const struct jetstream_stream_config *stream;
    struct jetstream_index *index; /* must outlive the consumer */
    struct budget *budget;
    struct slice account;   /* for advisories; may be null; outlives the consumer */
    struct slice domain;    /* of JetStream; may be null; outlives the consumer */
    struct slice ack_scope; /* see jetstream_ack_subject_reset(); outlives the consumer */
    jetstream_consumer_interest_fn has_interest; /* NULL: always true */
    void *interest_arg;
    uint64_t random; /* for pin ids and flow control subjects */
    int64_t now_ns;  /* since the Unix epoch, like all times here */
};
/* Creates a consumer whose start position follows from the configuration and the index. Returns
 * NULL if out of memory. */
struct jetstream_consumer *jetstream_consumer_new(const struct jetstream_consumer_options *options);
void jetstream_consumer_free(struct jetstream_consumer *consumer);
const struct jetstream_consumer_config *
jetstream_consumer_config_of(const struct jetstream_consumer *consumer);
/* Replaces the configuration, which must have passed jetstream_consumer_config_may_change(). A new
 * deliver subject counts as unsubscribed until jetstream_consumer_interest() is called. On
 * ERR_NO_MEMORY nothing changes. */
enum err jetstream_consumer_configure(struct jetstream_consumer *consumer,
                                      struct jetstream_consumer_config *take_config,
                                      int64_t now_ns);

/* Call when the stream's configuration has been replaced. */
void jetstream_consumer_set_stream(struct jetstream_consumer *consumer,
                                   const struct jetstream_stream_config *stream);

/* Called before a delivery is counted, except in a delivery run. ERR_OK means that the message can
 * be sent. After ERR_NO_MEMORY the consumer retries after a pause; after any other error it waits
 * for the next jetstream_consumer_next(). The callback must not call the consumer. */
typedef enum err (*jetstream_consumer_read_fn)(void *arg, uint64_t seq);
void jetstream_consumer_set_reader(struct jetstream_consumer *consumer,
                                   jetstream_consumer_read_fn read, void *arg);

/* --- Input events --- */

/* Handles a CONSUMER.MSG.NEXT request. The body is parsed strictly; errors yield a status
 * message. */
void jetstream_consumer_pull(struct jetstream_consumer *consumer, struct bus_reply reply,
                             struct slice body, int64_t now_ns);
/* Reports that the reply subject of a pull request has lost its last subscriber. */
void jetstream_consumer_pull_cancel(struct jetstream_consumer *consumer, struct slice reply);
/* Ends every waiting request as if it had expired. */
void jetstream_consumer_time_out(struct jetstream_consumer *consumer);
/* Reports whether the deliver subject of a push consumer has subscribers. */
void jetstream_consumer_interest(struct jetstream_consumer *consumer, bool is_there,
                                 int64_t now_ns);

/* The numbers in an ack subject. */
struct jetstream_delivery {
    uint64_t count; /* delivery count of this message */
    uint64_t stream_seq;
    uint64_t consumer_seq;
    int64_t time_ns; /* message timestamp */
    uint64_t pending;
};
/* Handles an acknowledgement; `body` is +ACK, -NAK, +WPI, +TERM, +NXT and so on. `reply` is the
 * reply subject of a double ack or of +NXT, and may be null. */
void jetstream_consumer_ack(struct jetstream_consumer *consumer,
                            const struct jetstream_delivery *delivery, struct slice body,
                            struct bus_reply reply, int64_t now_ns);
/* Passes over the message for which the reader has just failed, without delivering it. */
void jetstream_consumer_skip(struct jetstream_consumer *consumer, uint64_t seq);
/* Reports that the message of the last step was not delivered because `to` has no subscriber. */
void jetstream_consumer_undelivered(struct jetstream_consumer *consumer,
                                    const struct jetstream_delivery *delivery, struct slice to);
/* Like jetstream_consumer_undelivered(), for a report that arrives later. Reports arrive in order.
 * First deliveries are taken back once the reports reach the newest delivery without a gap. */
void jetstream_consumer_refused(struct jetstream_consumer *consumer,
                                const struct jetstream_delivery *delivery, struct slice to);
/* Handles a flow control response, which is any publish to the request's reply subject. `done`
 * holds its headers Nats-Last-Consumer and Nats-Last-Stream, or 0. With ack policy flow_control, it
 * acknowledges all messages up to that position. */
void jetstream_consumer_flow(struct jetstream_consumer *consumer, struct slice subject,
                             const struct jetstream_position *done);
/* Reports that a message was removed from the index. Returns true if a step may now be ready. */
bool jetstream_consumer_removed(struct jetstream_consumer *consumer, uint64_t seq);
/* Reports that a stream limit removed all messages below `seq`. Returns true if a step may now be
 * ready. */
bool jetstream_consumer_trimmed(struct jetstream_consumer *consumer, uint64_t seq);
/* Reports that STREAM.PURGE removed all messages below `seq`. The positions advance without
 * advisories. */
void jetstream_consumer_purged(struct jetstream_consumer *consumer, uint64_t seq);
/* Drops the pending messages that the stream no longer has, without advisories. A restored state
 * may be older than their removal, and they would count towards max_ack_pending. */
void jetstream_consumer_forget_removed(struct jetstream_consumer *consumer);
/* Reports that a failed write has lost the messages after kept_seq up to last_seq, whose sequences
 * will be used again. Afterwards the consumer can only be encoded and freed. */
void jetstream_consumer_truncated(struct jetstream_consumer *consumer, uint64_t kept_seq,
                                  uint64_t last_seq);
/* Handles CONSUMER.PAUSE; until_ns 0 resumes. */
void jetstream_consumer_pause(struct jetstream_consumer *consumer, int64_t until_ns);
/* Handles CONSUMER.RESET; `seq` 0 resets to the ack floor. */
NODISCARD bool jetstream_consumer_reset(struct jetstream_consumer *consumer, uint64_t seq,
                                        uint64_t *out_seq, struct jetstream_api_error *api_error);
/* Handles CONSUMER.UNPIN. */
NODISCARD bool jetstream_consumer_unpin(struct jetstream_consumer *consumer, struct slice group,
                                        struct jetstream_api_error *api_error);
/* Ends every waiting request with a status such as "409 Consumer Deleted". Call it when the
 * consumer is deleted or closed. */
void jetstream_consumer_end(struct jetstream_consumer *consumer, const char *status);
/* Drops every waiting request and passes its status to the callback. */
void jetstream_consumer_dismiss(struct jetstream_consumer *consumer, const char *status,
                                void (*notify)(void *arg, struct bus_reply reply,
                                               struct slice header),
                                void *arg);

/* --- Output steps --- */

enum jetstream_step_kind {
    JETSTREAM_STEP_MESSAGE, /* send the message `delivery.stream_seq` to `to` */
    JETSTREAM_STEP_STATUS,  /* send the header block `text` to `to`; `reply` is for flow control */
    /* double ack: send an empty message to `to` once all acks so far are durable */
    JETSTREAM_STEP_ACKED,
    /* publish an advisory; `text` has the fields after "timestamp", `to` is the subject without
     * $JS.EVENT., such as ADVISORY.CONSUMER.MAX_DELIVERIES.S.C */
    JETSTREAM_STEP_ADVISORY,
    /* the consumer no longer needs the messages from finished_first to delivery.stream_seq;
     * interest and work-queue streams may remove them */
    JETSTREAM_STEP_FINISHED,
    JETSTREAM_STEP_EXPIRED, /* inactive for too long: delete the consumer */
};
/* Valid until the next call for this consumer. */
struct jetstream_step {
    enum jetstream_step_kind kind;
    struct slice to;
    uint64_t asker; /* of the request that the step answers, or 0 */
    struct slice reply;
    struct slice text;
    struct slice type;   /* advisory type, e.g. io.nats.jetstream.advisory.v1.max_deliver */
    struct slice pin_id; /* value of the Nats-Pin-Id header, or null */
    struct jetstream_delivery delivery;
    uint64_t finished_first;
    bool is_last; /* the message completes its pull request */
};
/* Returns the next step. Only messages up to durable_seq are delivered. Returns false if there is
 * nothing to do until the next event or the deadline. */
bool jetstream_consumer_next(struct jetstream_consumer *consumer, uint64_t durable_seq,
                             int64_t now_ns, struct jetstream_step *out);

#define JETSTREAM_DELIVERY_RUN_REQUESTS_MAX 16
#define JETSTREAM_DELIVERY_RUN_MESSAGES_MAX 256

/* A run of first deliveries that jetstream_consumer_next() would return consecutively for waiting
 * pull requests. Message i of the run goes to to[i % to_count]. */
struct jetstream_delivery_run {
    size_t count;                    /* messages */
    struct jetstream_delivery first; /* the other deliveries count up from this one */
    struct slice to[JETSTREAM_DELIVERY_RUN_REQUESTS_MAX];
    size_t to_count;
    uint64_t batch; /* batch size of the first request */
};

/* Returns false if no run is available. Otherwise jetstream_consumer_run_commit() may follow,
 * with no other call for this consumer in between. */
bool jetstream_consumer_run_next(struct jetstream_consumer *consumer, uint64_t durable_seq,
                                 int64_t now_ns, struct jetstream_delivery_run *out);
/* Records that the first `count` messages of the run were sent. */
void jetstream_consumer_run_commit(struct jetstream_consumer *consumer,
                                   const struct jetstream_delivery_run *run, size_t count,
                                   int64_t now_ns);
/* The clock has jumped by delta_ns. Every wait keeps its remaining duration, except for a pause,
 * whose end is a date. */
void jetstream_consumer_shift(struct jetstream_consumer *consumer, int64_t delta_ns);
/* After a slow read, the steps have the time at which that read began. The ack wait of their
 * deliveries starts this much later. The delay applies until the next call. */
void jetstream_consumer_delay_set(struct jetstream_consumer *consumer, int64_t delay_ns);
/* Returns INT64_MAX if there is no deadline. */
int64_t jetstream_consumer_deadline(const struct jetstream_consumer *consumer);
/* Returns true if the message is still undelivered or unacknowledged. */
bool jetstream_consumer_needs(struct jetstream_consumer *consumer, uint64_t seq);
/* Returns true if the consumer's state proves that it has delivered the message and is done with
 * it. That is false for a message that its start position, a reset or an earlier filter skipped. */
bool jetstream_consumer_has_finished(struct jetstream_consumer *consumer, uint64_t seq);
/* A consumer holds the messages for which jetstream_consumer_removed() has an effect. After a
 * change of its filters, these may include messages that the filters do not match. Returns an upper
 * bound for their sequences, or 0 if there is none. Visits all unacknowledged messages. */
uint64_t jetstream_consumer_last_unmatched(struct jetstream_consumer *consumer);
/* Returns a lower bound for the messages that the consumer holds, or UINT64_MAX if it holds none.
 */
uint64_t jetstream_consumer_first_held(const struct jetstream_consumer *consumer);
/* Returns false if the consumer holds no message at or below `seq`. */
bool jetstream_consumer_holds_up_to(const struct jetstream_consumer *consumer, uint64_t seq);
/* Like jetstream_filter_count_some(), for the messages not yet delivered. Until it returns true,
 * the consumer cannot be used and does not expire. */
bool jetstream_consumer_count_some(struct jetstream_consumer *consumer, int64_t now_ns);
/* No message at or after the returned sequence has been delivered or skipped. */
uint64_t jetstream_consumer_next_seq(const struct jetstream_consumer *consumer);
/* Returns the stream sequence of the ack floor. */
uint64_t jetstream_consumer_floor_seq(const struct jetstream_consumer *consumer);
/* Returns true if the consumer could deliver a new message now: it has a request or a subscriber,
 * and is below max_ack_pending. */
bool jetstream_consumer_is_waiting(const struct jetstream_consumer *consumer);

/* --- Copying: a mirror or source takes the messages in place of a subscriber --- */

/* While it is copied, the consumer sends no messages, takes no acknowledgements from clients, and
 * does not expire. Its ack policy must be flow_control. */
void jetstream_consumer_copy_bind(struct jetstream_consumer *consumer, bool is_copied,
                                  int64_t now_ns);
/* Returns the first message that is unacknowledged or undelivered, or 0 if there is none. */
uint64_t jetstream_consumer_copy_first(struct jetstream_consumer *consumer);
/* Finds the first such message from *seq on, and counts it and the earlier ones as delivered.
 * Errors: ERR_AGAIN (there is none, a pause or max_ack_pending applies) and ERR_NO_MEMORY. */
enum err jetstream_consumer_copy_next(struct jetstream_consumer *consumer, uint64_t durable_seq,
                                      int64_t now_ns, uint64_t *seq);
/* Acknowledges the delivered messages up to seq. */
void jetstream_consumer_copy_ack(struct jetstream_consumer *consumer, uint64_t seq, int64_t now_ns);
/* Returns the number of unacknowledged and undelivered messages from seq on. */
uint64_t jetstream_consumer_copy_lag(struct jetstream_consumer *consumer, uint64_t seq);

/* --- State --- */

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
/* Writes [{"group":...,"pinned_client_id":...}], or nothing if there are no priority groups. */
void jetstream_consumer_write_groups(struct json_writer *w, const char *key,
                                     const struct jetstream_consumer *consumer);
/* Appends a human-readable reason why nothing is being delivered, such as "1000 messages are
 * unacknowledged, max_ack_pending is 1000". */
void jetstream_consumer_explain(struct jetstream_consumer *consumer, int64_t now_ns,
                                struct text *out);
/* Returns a suggested remedy for that reason, or NULL if no action is needed. */
const char *jetstream_consumer_remedy(struct jetstream_consumer *consumer, int64_t now_ns);

/* Consumer state imported from another server. */
struct jetstream_unacked_message;
struct jetstream_consumer_imported {
    struct jetstream_position delivered;
    struct jetstream_position ack_floor;
    const struct jetstream_unacked_message *unacked; /* sorted by seq */
    size_t count;
};
/* Encodes imported state in the format of jetstream_consumer_encode(). */
void jetstream_consumer_encode_imported(const struct jetstream_consumer_imported *imported,
                                        struct text *out);
/* Appends the stored form of the configuration, with the times of the last activity. With
 * may_lag, the consumer continues to deliver, and its stored position may fall behind. */
void jetstream_consumer_encode_config(const struct jetstream_consumer *consumer, bool may_lag,
                                      struct text *out);
/* Encodes the durable state: positions, unacknowledged messages and delivery counts. */
void jetstream_consumer_encode(const struct jetstream_consumer *consumer, struct text *out);
/* Likewise, for a state that may lag. */
void jetstream_consumer_encode_lagging(const struct jetstream_consumer *consumer, struct text *out);
/* Loads encoded state into a new consumer. After ERR_CORRUPT or ERR_NO_MEMORY the consumer can only
 * be freed. */
enum err jetstream_consumer_restore(struct jetstream_consumer *consumer, struct slice state,
                                    int64_t now_ns);
/* Call after jetstream_consumer_encode(). If that state has at least count_min messages, tracks the
 * changes since, and returns true. */
bool jetstream_consumer_track(struct jetstream_consumer *consumer, size_t count_min);
void jetstream_consumer_untrack(struct jetstream_consumer *consumer);
/* Encodes all changes since jetstream_consumer_track(). Returns false, and appends nothing, if they
 * are not tracked, or if encoding them has by now cost as much as the whole state. */
NODISCARD bool jetstream_consumer_encode_changes(struct jetstream_consumer *consumer,
                                                 struct text *out);
/* Like jetstream_consumer_restore(), for a state with its later changes, which may be null. */
enum err jetstream_consumer_restore_changed(struct jetstream_consumer *consumer, struct slice state,
                                            struct slice changes, int64_t now_ns);
/* Prepares a restored push consumer for a subscriber of the previous leader, which had messages up
 * to last_seq. It sends a heartbeat as soon as it is idle. If its stored state may lag, it skips
 * every consumer sequence that the previous leader may have used, so the subscriber sees a gap. */
void jetstream_consumer_resume(struct jetstream_consumer *consumer, uint64_t last_seq);
/* Whether it is a pull consumer whose stored state may lag. It must not deliver, because its client
 * does not compare the sequence in a heartbeat, and would not notice that it lacks messages. */
bool jetstream_consumer_is_lost(const struct jetstream_consumer *consumer);
/* Returns a counter that increases whenever the durable state changes. */
uint64_t jetstream_consumer_version(const struct jetstream_consumer *consumer);
