// What goes from a stream: by its limits, by age, by request; and how the log hears of it.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/state.h"

/* The log hears soon that a message is gone, which the index does not have. */
void jetstream_limits_tell(struct jetstream_stream *stream, uint64_t seq);
/* One message, or all below seq; consumers hear of it. Returns the number of messages. */
uint64_t jetstream_limits_remove(struct jetstream_stream *stream, uint64_t seq);
uint64_t jetstream_limits_trim(struct jetstream_stream *stream, uint64_t seq);
/* The log cannot return the message. The index forgets it, as if it were made from the log. */
void jetstream_limits_lose(struct jetstream_stream *stream, uint64_t seq);
/* Like _trim, because a client wants it so. */
uint64_t jetstream_limits_purge(struct jetstream_stream *stream, uint64_t seq);
/* Removes what max_msgs_per_subject does not allow of the subject, then what max_msgs and max_bytes
 * do not. */
void jetstream_limits_apply(struct jetstream_stream *stream, struct slice subject);
/* Removes the first message if max_msgs and max_bytes do not allow all. False: they do. */
bool jetstream_limits_remove_first(struct jetstream_stream *stream);
/* What comes before a message and is not in the index yet. */
struct jetstream_staged {
    uint64_t messages;
    uint64_t bytes;
    uint64_t of_subject; /* of these messages, those with its subject */
};
/* Whether a message can be refused because of those before it. Key-value buckets without a limit on
 * their size have a policy for that and no use for it. */
bool jetstream_limits_may_refuse(const struct jetstream_stream_config *config);
/* Why discard: new refuses a message; NULL: it does not. */
const char *jetstream_limits_refuse(const struct jetstream_stream *stream, struct slice subject,
                                    uint32_t size, bool is_rollup,
                                    const struct jetstream_staged *staged);
/* Sets the timer of the next message that gets too old. */
void jetstream_limits_watch(struct jetstream_stream *stream);
/* Moves that timer forward if a new message expires earlier. ttl_s: as in jetstream_asked. */
void jetstream_limits_watch_new(struct jetstream_stream *stream, int64_t time_ms, int64_t ttl_s);
/* When a time to live ends; a publisher may ask for any positive ttl_s. */
static inline int64_t jetstream_limits_ttl_end(int64_t time_ms, int64_t ttl_s)
{
    return time_ms + MIN(ttl_s, INT64_MAX / 2000) * 1000;
}
/* A message with a time to live. ERR_NO_MEMORY. */
NODISCARD enum err jetstream_limits_add_ttl(struct jetstream_stream *stream, uint64_t seq,
                                            int64_t until_ms);

/* Messages that are not like others when they get old. */
enum jetstream_special {
    JETSTREAM_SPECIAL_NONE,
    JETSTREAM_SPECIAL_ETERNAL, /* Nats-TTL: never */
    JETSTREAM_SPECIAL_MARKER,  /* leaves no marker itself */
};
NODISCARD enum err jetstream_limits_set_special(struct jetstream_stream *stream, uint64_t seq,
                                                enum jetstream_special special);

/* Forgets times to live and special messages. */
void jetstream_limits_forget(struct jetstream_stream *stream);
void jetstream_limits_init(struct jetstream_stream *stream);
void jetstream_limits_deinit(struct jetstream_stream *stream);
/* Whether nothing is going, or on its way to the log. */
bool jetstream_limits_are_settled(const struct jetstream_stream *stream);
/* Writes all removals so far to the log. done may be NULL; it is called when they are durable,
 * including those of messages that are not durable themselves yet. After an error the next flush
 * repeats the removals. */
typedef void (*jetstream_limits_done_fn)(void *arg, enum err err);
void jetstream_limits_flush(struct jetstream_stream *stream, jetstream_limits_done_fn done,
                            void *arg);
/* True: all removals before the request's first call of this function are durable. False: the
 * request will be served again, or was refused with error, whose text takes a reason. */
NODISCARD bool jetstream_limits_settle(struct jetstream_stream *stream,
                                       struct jetstream_request *request,
                                       enum jetstream_error error);
