// Counter streams, in which each message holds the sum of all increments on its subject.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/publish/batch.h"

/* Returns true if the subject's last value is known or cannot be determined. Returns false while it
 * is being read from the log; publishing resumes afterwards. */
bool jetstream_counters_fetch(struct jetstream_stream *stream, struct slice subject);
/* After jetstream_counters_fetch() has returned false for this message of the inbox, begins to read
 * the values that the following ones need, so that they can share its commit. */
void jetstream_counters_fetch_ahead(struct jetstream_stream *stream, size_t at);
/* Rewrites an increment into the message that is stored. On error, sets api_error and returns
 * false. */
NODISCARD bool jetstream_counters_apply(struct jetstream_stream *stream,
                                        struct jetstream_batch_item *item,
                                        struct jetstream_api_error *api_error);
/* Parses the value of a counter message; *out points into payload or the arena. A missing or
 * non-numeric value counts as 0. Returns ERR_INVALID if the payload is not JSON of the form
 * {"val":"5"}. */
enum err jetstream_counters_read(struct slice payload, struct arena *arena, struct slice *out);
/* Appends the payload {"val":"5"} with the sum of value and increment. */
void jetstream_counters_write(struct slice value, struct slice increment, struct text *out);
/* Returns the subject's last value and its Nats-Counter-Sources header (null if absent), valid
 * until the next call. Returns ERR_INVALID if the last message is not a valid counter message, and
 * ERR_NO_MEMORY if the value is not cached. */
enum err jetstream_counters_last(const struct jetstream_stream *stream, struct slice subject,
                                 struct slice *out_value, struct slice *out_sources);
/* Rewrites a message copied from a source. It holds the source's own total; the stream's counter
 * grows by the change of that total since the source's previous message. from is the subject in the
 * source. Returns ERR_INVALID if the message is not a counter message. */
enum err jetstream_counters_merge(const struct jetstream_stream *stream,
                                  struct jetstream_batch_item *item, struct slice source,
                                  struct slice from);
/* Caches an item from _apply or _merge as its subject's last message, with sequence seq. After
 * ERR_NO_MEMORY, the value is unknown until the message is in the log. */
enum err jetstream_counters_cache(struct jetstream_stream *stream,
                                  const struct jetstream_batch_item *item, uint64_t seq);
/* Discards the cached values from this sequence on, because the log did not accept them. */
void jetstream_counters_undo(struct jetstream_stream *stream, uint64_t seq);
/* Evicts the least recently used values while the cache is over its limit. */
void jetstream_counters_trim(struct jetstream_stream *stream);
void jetstream_counters_init(struct jetstream_stream *stream);
void jetstream_counters_deinit(struct jetstream_stream *stream);
