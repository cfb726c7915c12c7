// The expiry of messages by age and by TTL.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/config/publish_headers.h"
#include "jetstream/retention/limits.h"

/* Removes the messages that have expired, or a first part of them, and sets the expiry timer. */
void jetstream_expiry_apply(struct jetstream_stream *stream);
/* Removes the messages whose TTL had ended when a message with that time was stored, so that they
 * do not count for the limits. A start that reads the log thus decides as the running stream did.
 */
void jetstream_expiry_before_limits(struct jetstream_stream *stream, int64_t time_ms);
/* Sets the expiry timer for the next message to expire. */
void jetstream_expiry_watch(struct jetstream_stream *stream);
/* Sets the expiry timer earlier if a new message expires first. ttl_s is as in
 * jetstream_publish_headers. */
void jetstream_expiry_watch_new(struct jetstream_stream *stream, int64_t time_ms, int64_t ttl_s);

/* Returns when a TTL ends, without overflow: a publisher may request any positive ttl_s. */
static inline int64_t jetstream_expiry_ttl_end(int64_t time_ms, int64_t ttl_s)
{
    return time_ms + MIN(ttl_s, INT64_MAX / 2000) * 1000;
}

/* Gives a stored message the timer that its headers request, if any. The timer ends when the
 * message is removed. May fail with ERR_NO_MEMORY. */
enum err jetstream_expiry_add(struct jetstream_stream *stream, uint64_t seq, int64_t time_ms,
                              const struct jetstream_publish_headers *headers);
/* Discards all timers. */
void jetstream_expiry_forget(struct jetstream_stream *stream);
void jetstream_expiry_init(struct jetstream_stream *stream);
void jetstream_expiry_deinit(struct jetstream_stream *stream);
