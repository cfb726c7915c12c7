// Runs mirrors and sources, which copy the messages of other streams into a stream.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/source/source.h"

/* Creates the origin's side of a source of a cluster stream. config must outlive it. Returns NULL
 * if out of memory. */
struct jetstream_source *jetstream_copy_new_feed(struct jetstream_account *account,
                                                 const struct jetstream_source_config *config,
                                                 bool is_mirror,
                                                 void (*run)(struct core *, struct core_task *));
/* With is_deleted, the origin may remove the messages that only this source needed. */
void jetstream_copy_free(struct jetstream_source *source, bool is_deleted);
/* Makes the source forget what it knows about its origin. */
void jetstream_copy_restart(struct jetstream_source *source);
/* The next four functions need source->filter, which exists while the origin is open. The first two
 * may fail for a reason in source_consumer.h. */
enum err jetstream_copy_describe(const struct jetstream_source *source,
                                 struct jetstream_source_start *out);
/* Reads the first durable message from seq on that the source copies. Errors: ERR_AGAIN (the source
 * is woken), ERR_NO_MEMORY, and ERR_NOT_FOUND with *out_seq set for a deleted or damaged one. */
enum err jetstream_copy_read(struct jetstream_source *source, uint64_t seq, uint64_t *out_seq,
                             struct jetstream_read_result *out);
/* Returns the number of messages from seq on that the source copies. */
uint64_t jetstream_copy_count(const struct jetstream_source *source, uint64_t seq);
/* Acknowledges the copied messages to the source's consumer. Without one, removes them from an
 * interest or work-queue origin, unless they are still needed there. */
void jetstream_copy_release(struct jetstream_source *source);
/* Finds the accounts of external origins again. */
void jetstream_copy_accounts_changed(struct jetstream *js);
/* Creates the sources of a new stream, and attaches the sources that were waiting for it as their
 * origin. */
void jetstream_copy_start(struct jetstream_stream *stream);
/* Updates the sources after the stream's configuration has changed. */
void jetstream_copy_reconfigured(struct jetstream_stream *stream);
/* Called when the stream is being closed. */
void jetstream_copy_stop(struct jetstream_stream *stream);
/* Called when the stream has opened. */
void jetstream_copy_opened(struct jetstream_stream *stream);
/* Called when the stream's durable sequence advances. */
void jetstream_copy_notify(struct jetstream_stream *stream);
/* Returns the number of origin messages that remain to be copied. */
uint64_t jetstream_copy_lag(const struct jetstream_source *source);
/* Returns a mirror that serves DIRECT.GET for the stream with this name, or NULL. */
struct jetstream_stream *jetstream_copy_find_mirror(const struct jetstream_account *account,
                                                    struct slice name);
/* Writes the member "mirror" or "sources" of STREAM.INFO, if the stream has any. */
void jetstream_copy_info_write(struct json_writer *w, const struct jetstream_stream *stream);
/* Returns the time since the last contact with the origin, or -1 if there was none. */
int64_t jetstream_copy_idle_ns(const struct jetstream_source *source);
/* Whether this server or cluster should have the origin, but has no such stream. */
bool jetstream_copy_is_missing(const struct jetstream_source *source);
/* Writes the member "sources" of STREAM.WHY. */
void jetstream_copy_why_write(struct json_writer *w, const struct jetstream_stream *stream);
/* Formats the message for source->err. */
void jetstream_copy_why_error(const struct jetstream_source *source, struct diag *diag);
