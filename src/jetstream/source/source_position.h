// A stream's position in each of its sources, which outlives the copied messages.
// SPDX-License-Identifier: Apache-2.0
//
// Each copied message names its origin in the header Nats-Stream-Source, in nats-server's format:
// "<stream> <sequence> <filters> <targets> <subject> <identity>". Because these messages can be
// removed, the positions are also kept in a record of the state store (state_store.h): one line
// with the stream's last sequence that the record covers, then "<sequence> <identity> <key>" per
// source. A line "<sequence> <time> *seen <key>" has the field `seen`.
//
// The header of a message has no place for the time of `seen`, so the record batch has it, in the
// two fields that are unused without a producer id: bits 31 and up in the producer's epoch, and
// the others in the base sequence.
#pragma once

#include "jetstream/stream/state.h"
#include "jetstream/stream/state_store.h"

#define JETSTREAM_SOURCE_POSITION_RECORD "*sources" /* not a valid consumer name */
#define JETSTREAM_SOURCE_POSITION_MIRROR "*mirror"  /* the key of a mirror's position */

#define JETSTREAM_IDENTITY_SIZE 8
#define JETSTREAM_COPIES_MAX    32

/* The newest message that a remote origin has delivered. An origin that has a later message up to
 * this sequence has returned to an earlier state, and uses its sequences again. */
struct jetstream_source_seen {
    uint64_t seq; /* 0: not known */
    int64_t time_ms;
};
#define JETSTREAM_SOURCE_SEEN_HEADER "Leat-Last-Seen" /* "<sequence> <time>", in a request */

struct jetstream_source_position {
    struct list node;                       /* among the stream's positions */
    uint64_t seq;                           /* last origin sequence copied */
    uint64_t kept_seq;                      /* last origin sequence with a durable copy */
    char identity[JETSTREAM_IDENTITY_SIZE]; /* identifies the origin stream */
    struct jetstream_source_seen seen;
    struct {
        uint64_t own_seq; /* once this local sequence is durable, */
        uint64_t seq;     /* so are the copies up to this origin sequence */
    } copies[JETSTREAM_COPIES_MAX];
    size_t copy_count;
    size_t key_size;
    uint8_t key[] COUNTED_BY(key_size); /* jetstream_source_config_key() */
};

static inline struct jetstream_source_position *jetstream_source_position_at(struct list *node)
{
    return LIST_ENTRY(node, struct jetstream_source_position, node);
}

/* Returns the text before the separator, and removes both from *rest. */
struct slice jetstream_source_position_word(struct slice *rest, char blank);
/* Computes the identity that distinguishes a stream from a later one with the same name. */
void jetstream_source_position_identify(const struct jetstream_stream *stream,
                                        char out[JETSTREAM_IDENTITY_SIZE]);
/* Returns the position for key, creating it if needed. Returns NULL if out of memory. */
struct jetstream_source_position *jetstream_source_position_get(struct jetstream_stream *stream,
                                                                struct slice key);
/* Records that the origin's messages up to seq are in the stream's log, ending at own_seq. */
void jetstream_source_position_advance(struct jetstream_stream *stream,
                                       struct jetstream_source_position *position, uint64_t seq,
                                       uint64_t own_seq);
/* Returns false unless the text is "<sequence> <time>". */
bool jetstream_source_position_parse_seen(struct slice text, struct jetstream_source_seen *out);
/* Called when the stream's durable sequence advances. */
void jetstream_source_position_durable(struct jetstream_stream *stream);

/* Loads the stored positions. Call it before the log is read. */
void jetstream_source_position_load(struct jetstream_stream *stream);
/* Serialize and parse the positions. Reading ignores a state that is older than the current one. */
void jetstream_source_position_write(const struct jetstream_stream *stream, struct text *out);
void jetstream_source_position_read(struct jetstream_stream *stream, struct slice state);
/* Adds the time of `seen` to a batch of copies, so that it is as durable as they are. */
void jetstream_source_position_stamp(const struct jetstream_source_position *position,
                                     struct batch_header *batch);
/* Updates the positions from the header of a copied message found in the log. */
void jetstream_source_position_recover(struct jetstream_stream *stream, uint64_t own_seq,
                                       struct slice header, const struct batch_header *batch);
/* Stores a local stream's positions if they changed. done is called when they are durable, possibly
 * synchronously. */
void jetstream_source_position_store(struct jetstream_stream *stream, jetstream_state_done_fn done,
                                     void *arg);
/* Begins to store the changed positions of an open stream, unless its cuts carry them. */
void jetstream_source_position_save(struct jetstream_stream *stream);
/* Adds a cluster stream's changed positions, as of its last message, to the cut that is being
 * captured. Returns false if out of memory. */
NODISCARD bool jetstream_source_position_cut(struct jetstream_stream *stream);
/* Stores the positions of all streams, and calls done, possibly synchronously. */
void jetstream_source_position_store_all(struct jetstream *js, void (*done)(struct jetstream *js));
/* Frees the positions. */
void jetstream_source_position_close(struct jetstream_stream *stream);
