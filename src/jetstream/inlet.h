// Mirrors and sources at work: copy the messages of other streams into a stream.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/read.h"
#include "jetstream/state.h"

struct jetstream_bookmark;
struct jetstream_filter;

/* One origin of a stream. */
struct jetstream_inlet {
    struct list node;                      /* in stream->inlets */
    struct list following;                 /* in origin->followers, or in js->orphans */
    struct jetstream_stream *stream;       /* that gets the messages */
    struct jetstream_stream *origin;       /* NULL: there is no stream of that name */
    const struct jetstream_origin *config; /* in stream->config */
    struct text key;                       /* jetstream_origin_key() */
    struct arena arena;
    struct subject_transform *transforms; /* as many as mappings; without parts: no new name */
    struct jetstream_filter *filter; /* of the origin's messages, while both streams are open */
    struct jetstream_wait wait;      /* for a message of the origin */
    struct core_task task;
    struct core_timer retry;
    struct jetstream_bookmark *bookmark; /* of a source, once it has begun */
    uint64_t next_seq;                   /* of the origin, to be copied; 0: not known yet */
    uint64_t released_seq; /* the origin was told that all up to this one are kept here */
    uint64_t lag;          /* when the origin was there last */
    int64_t heard_ns;      /* when the origin was looked at last; 0: never */
    bool is_blocked;       /* the stream takes nothing now */
    unsigned failures;     /* runs in a row that ended with an error */
    enum err err;          /* why it took nothing last */
};

static inline bool jetstream_inlet_is_mirror(const struct jetstream_inlet *inlet)
{
    return inlet->stream->config->mirror_count > 0;
}

/* The stream is there: it gets its inlets, and becomes the origin of those that wait for it. */
void jetstream_inlet_start(struct jetstream_stream *stream);
/* The stream has another configuration; before is the one that the inlets know. */
void jetstream_inlet_reconfigured(struct jetstream_stream *stream);
/* The stream is being closed. */
void jetstream_inlet_stop(struct jetstream_stream *stream);
/* The stream has opened. */
void jetstream_inlet_opened(struct jetstream_stream *stream);
/* More of the stream is durable. */
void jetstream_inlet_news(struct jetstream_stream *stream);
/* The stream may take messages again. */
void jetstream_inlet_resume(struct jetstream_stream *stream);

/* Messages of the origin that are still to be copied. */
uint64_t jetstream_inlet_lag(const struct jetstream_inlet *inlet);
/* Whether a copy still needs the stream's message, or would want one on the subject. */
bool jetstream_inlet_needs(const struct jetstream_stream *stream, uint64_t seq);
bool jetstream_inlet_wants(const struct jetstream_stream *stream, struct slice subject);

/* A mirror that answers DIRECT.GET for a stream of this name; NULL: none. */
struct jetstream_stream *jetstream_inlet_stand_in(const struct jetstream_account *account,
                                                  struct slice name);
/* Adds the members "mirror" and "sources" of STREAM.INFO, with a comma before them. */
void jetstream_inlet_write(const struct jetstream_stream *stream, struct text *out);
