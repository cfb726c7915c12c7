// The state of mirrors and sources, and the messages that their origins must keep.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/source/source_position.h"
#include "jetstream/stream/read.h"
#include "jetstream/stream/state.h"

struct jetstream_filter;
struct jetstream_remote_session;

/* The facts about an origin that a source needs before it copies. */
struct jetstream_source_start {
    char identity[JETSTREAM_IDENTITY_SIZE];
    bool is_restored;   /* the origin has messages that are older than itself */
    uint64_t first_seq; /* where to begin if nothing has been copied yet */
};

/* Why a source has the lag that it has. */
struct jetstream_source_cause {
    const char *code; /* a stable word for programs */
    char why[256];
    const char *fix;                  /* NULL if there is nothing to do */
    struct jetstream_api_error error; /* for STREAM.INFO; JETSTREAM_ERROR_NONE if there is none */
};

/* The runtime state of a stream's mirror, or of one of its sources.
 *
 * In a cluster, the two streams may have different leaders and cores, so there are two such structs
 * (jetstream/feed). The destination's has no origin and reads through js->feed_ops. The origin's
 * has no destination; it keeps messages from being removed, and its task runs when there are new
 * ones. A source whose origin is on another server has no origin either (jetstream/remote). */
struct jetstream_source {
    struct list node;                          /* among the stream's own sources */
    struct list copier;                        /* among the origin's copiers, or in js->orphans */
    struct list external;                      /* in js->externals, or unlinked */
    struct jetstream_account *account;         /* of the destination */
    struct jetstream_account *origin_account;  /* NULL if no import leads to the origin */
    struct jetstream_account *distant_account; /* in its place, if another region has the origin */
    struct jetstream_stream *stream;           /* the destination */
    bool is_mirror;
    void *feed;                               /* the state of jetstream/feed, or NULL */
    struct jetstream_remote_session *session; /* the state of jetstream/remote, or NULL */
    struct slice run_as;  /* at the origin in a cluster: the destination's creator */
    uint64_t skipped_seq; /* a mirror will never copy the messages up to here */
    uint64_t kept_seq;    /* at the origin: the last sequence of which a copy is committed */
    struct jetstream_stream *origin;              /* NULL if no stream has that name */
    const struct jetstream_source_config *config; /* in stream->config */
    struct text key;                              /* jetstream_source_config_key() */
    struct arena arena;
    /* one per mapping; if its `parts` is NULL, the subject is unchanged */
    struct subject_transform *transforms;
    struct jetstream_filter *filter; /* on the origin's index, while both streams are open */
    struct jetstream_wait wait;      /* waits for a message of the origin */
    struct core_task task;
    bool has_yielded; /* crowd.h */
    struct core_timer retry;
    struct jetstream_source_position *position; /* for a source, once it has started */
    uint64_t next_seq;         /* next origin sequence to copy; 0 if not known yet */
    uint64_t replaced_seq;     /* the last one that a removed source may have copied */
    uint64_t released_seq;     /* the origin was notified that copies up to here are durable */
    uint64_t lag;              /* last known lag */
    int64_t polled_ns;         /* when the origin was last polled; 0 if never */
    bool is_blocked;           /* the destination accepts no messages for now */
    bool is_full;              /* the reason is its limits, or that it is sealed */
    bool is_recreated;         /* it has found that the origin was created again */
    uint64_t missed_first_seq; /* the last range that a foreign origin removed before the copy, */
    uint64_t missed_seq;       /* up to and including this sequence; 0 if none */
    unsigned failures;         /* consecutive runs that ended with an error */
    enum err err;              /* the last error */
    enum err logged;           /* the last one in the log, until a message is copied */
};

/* A stream's place among mirrors and sources. */
struct jetstream_sources {
    struct list own;            /* struct jetstream_source: its mirror or its sources */
    struct list copiers;        /* struct jetstream_source whose origin it is */
    struct list positions;      /* struct jetstream_source_position */
    uint64_t positions_seq;     /* last local sequence that the loaded positions cover */
    uint64_t positions_version; /* version of the positions in memory */
    uint64_t positions_stored;  /* version of the newest durable record */
};

static inline struct jetstream_source *jetstream_source_copier_at(const struct list *node)
{
    return LIST_ENTRY((struct list *)(uintptr_t)node, struct jetstream_source, copier);
}

/* How a stream reaches an origin that is not on its core. After ERR_AGAIN, the source is woken. */
struct jetstream_source_ops {
    /* Errors: ERR_AGAIN, ERR_NOT_FOUND (there is no such stream), and those of the network. */
    enum err (*start)(struct jetstream_source *source, struct jetstream_source_start *out);
    /* Returns the first message from source->next_seq on. The errors are those of start, and
     * ERR_FENCED if the origin is no longer the stream that start has described. */
    enum err (*next)(struct jetstream_source *source, uint64_t *out_seq,
                     struct jetstream_read_result *out);
    /* Tells the origin which copies are committed. A source that reads does that anyway. */
    void (*report)(struct jetstream_source *source);
    /* Frees source->feed or source->session. */
    void (*stop)(struct jetstream_source *source);
};

/* Whether the origin is outside this server or cluster. */
static inline bool jetstream_source_is_foreign(const struct jetstream_source *source)
{
    return source->stream && !source->origin_account;
}

/* Whether the source reads its origin through a struct jetstream_source_ops. */
static inline bool jetstream_source_is_remote(const struct jetstream_source *source)
{
    return jetstream_source_is_foreign(source) ||
           (source->stream && source->stream->js->role == JETSTREAM_ROLE_HOME);
}

void jetstream_source_init_all(struct jetstream_sources *sources);
/* Whether the source can read its origin. */
bool jetstream_source_is_attached(const struct jetstream_source *source);
/* Returns the sequence that the source's configuration starts at, or 0. */
uint64_t jetstream_source_start_seq(const struct jetstream_source *source);
/* Schedules the source's task, unless it waits for a read or a retry. */
void jetstream_source_wake(struct jetstream_source *source);

/* Called when the stream can accept messages again. */
void jetstream_source_resume(struct jetstream_stream *stream);

/* Returns the last origin sequence that the destination has stored durably. */
uint64_t jetstream_source_kept_seq(const struct jetstream_source *source);
/* Returns the account of the origin, or NULL if the source is external and no import leads to it.
 */
struct jetstream_account *jetstream_source_account_of(const struct jetstream_source *source);
/* Whether a mirror or source of the stream still needs this message, or matches the subject. */
bool jetstream_source_any_needs(const struct jetstream_stream *stream, uint64_t seq);
bool jetstream_source_any_matches(const struct jetstream_stream *stream, struct slice subject);
/* Whether the message is within the filters and the start position of a mirror or source. */
bool jetstream_source_any_selects(const struct jetstream_stream *stream, uint64_t seq);
