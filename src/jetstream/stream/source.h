// Mirrors and sources, which copy the messages of other streams into a stream.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/stream/read.h"
#include "jetstream/stream/state.h"

struct jetstream_source_position;
struct jetstream_filter;

/* The runtime state of a stream's mirror, or of one of its sources. */
struct jetstream_source {
    struct list node;                             /* in stream->sources */
    struct list following;                        /* in origin->followers, or in js->orphans */
    struct jetstream_stream *stream;              /* the destination */
    struct jetstream_stream *origin;              /* NULL if no stream has that name */
    const struct jetstream_source_config *config; /* in stream->config */
    struct text key;                              /* jetstream_source_config_key() */
    struct arena arena;
    /* one per mapping; if its `parts` is NULL, the subject is unchanged */
    struct subject_transform *transforms;
    struct jetstream_filter *filter; /* on the origin's index, while both streams are open */
    struct jetstream_wait wait;      /* waits for a message of the origin */
    struct core_task task;
    struct core_timer retry;
    struct jetstream_source_position *position; /* for a source, once it has started */
    uint64_t next_seq;     /* next origin sequence to copy; 0 if not known yet */
    uint64_t released_seq; /* the origin was notified that copies up to here are durable */
    uint64_t lag;          /* last known lag */
    int64_t polled_ns;     /* when the origin was last polled; 0 if never */
    bool is_blocked;       /* the destination accepts no messages for now */
    unsigned failures;     /* consecutive runs that ended with an error */
    enum err err;          /* the last error */
};

static inline bool jetstream_source_is_mirror(const struct jetstream_source *source)
{
    return source->stream->config->mirror_count > 0;
}

/* Creates the sources of a new stream, and attaches the sources that were waiting for it as their
 * origin. */
void jetstream_source_start(struct jetstream_stream *stream);
/* Updates the sources after the stream's configuration has changed. */
void jetstream_source_reconfigured(struct jetstream_stream *stream);
/* Called when the stream is being closed. */
void jetstream_source_stop(struct jetstream_stream *stream);
/* Called when the stream has opened. */
void jetstream_source_opened(struct jetstream_stream *stream);
/* Called when the stream's durable sequence advances. */
void jetstream_source_notify(struct jetstream_stream *stream);
/* Called when the stream can accept messages again. */
void jetstream_source_resume(struct jetstream_stream *stream);

/* Returns the number of origin messages that remain to be copied. */
uint64_t jetstream_source_lag(const struct jetstream_source *source);
/* Whether a mirror or source of the stream still needs this message, or matches the subject. */
bool jetstream_source_any_needs(const struct jetstream_stream *stream, uint64_t seq);
bool jetstream_source_any_matches(const struct jetstream_stream *stream, struct slice subject);

/* Returns a mirror that serves DIRECT.GET for the stream with this name, or NULL. */
struct jetstream_stream *jetstream_source_find_mirror(const struct jetstream_account *account,
                                                      struct slice name);
/* Writes the member "mirror" or "sources" of STREAM.INFO, if the stream has any. */
void jetstream_source_info_write(struct json_writer *w, const struct jetstream_stream *stream);
