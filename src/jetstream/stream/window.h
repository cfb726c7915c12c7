// The cache of log reads, called windows, which all streams of a core share.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/stream/record_iter.h"
#include "jetstream/stream/state.h"

enum jetstream_window_stage {
    JETSTREAM_WINDOW_QUEUED, /* too many files are being read */
    JETSTREAM_WINDOW_READING,
    JETSTREAM_WINDOW_PINNED, /* its readers have been woken, and have not run yet */
    JETSTREAM_WINDOW_CACHED,
};

struct jetstream_window_key {
    struct tree_node node;
    struct jetstream_stream *stream; /* NULL once the window is dropped */
    uint64_t mask;                   /* only readers with the same mask share a window */
    int64_t first;
};

struct jetstream_window {
    struct jetstream_window_key key;
    int64_t next; /* it covers the offsets key.first to next - 1; only one until it is read */
    enum jetstream_window_stage stage;
    enum err err;     /* why the window has no records */
    bool is_file;     /* the log did not have it in memory */
    bool is_awaited;  /* no reader has used it since one was woken */
    bool is_followed; /* it has been decided whether to read the next window ahead */
    int64_t at;       /* the iterator has passed all offsets below this one */
    size_t taken;     /* messages that readers have taken */
    size_t size;      /* its share of the cache's size */
    uint64_t sweep;   /* the cache's sweep_count when it was last used */
    uint64_t pinned_ns;
    struct list node;  /* in one of the cache's lists */
    struct list waits; /* struct jetstream_wait */
    struct core_task task;
    struct jetstream *js;
    struct broker_read read;
    struct jetstream_record_iter iter;
};

struct jetstream_windows {
    struct tree by_offset;
    struct list queued;            /* oldest first */
    struct list busy;              /* reading or pinned */
    struct list cached;            /* most recently used first */
    struct jetstream_window *last; /* the window that was used last, or NULL */
    size_t file_count;             /* busy windows that read a file */
    size_t cached_count;
    size_t cached_size;
    struct jetstream *js;
    struct jetstream_windows *counted; /* the cache that has total_size; it may be this one */
    _Atomic size_t total_size;         /* the sum of cached_size over all cores */
    struct core_timer sweep_timer;     /* set while the cache exceeds its part */
    uint64_t sweep_count;
};

/* Puts the caches of both instances under one limit. Call before the first read of `js`, and close
 * `owner` last. Returns false if out of memory. */
NODISCARD bool jetstream_window_share(struct jetstream *js, struct jetstream *owner);
/* Returns the window that covers the offset key->first, or NULL. */
struct jetstream_window *jetstream_window_find(const struct jetstream_window_key *key);
/* Returns the nearest window that begins before that offset, or NULL. */
const struct jetstream_window *jetstream_window_before(const struct jetstream_window_key *key);
/* Whether a read of a file would have to wait for others. */
bool jetstream_window_is_congested(const struct jetstream *js);
/* Reads at least one batch, from an offset that no window covers. Each wait that the caller adds to
 * the window is woken once, and must then search again. Returns NULL if out of memory. */
struct jetstream_window *jetstream_window_open(const struct jetstream_window_key *key,
                                               size_t size_max);
/* Makes a window that has been read the most recently used one. */
void jetstream_window_use(struct jetstream_window *window);
/* Makes searches miss the window, which may be freed inside the call. */
void jetstream_window_drop(struct jetstream_window *window);
/* Returns the stream's first window if `after` is NULL, and otherwise the next one, or NULL. */
struct jetstream_window *jetstream_window_next(const struct jetstream_stream *stream,
                                               const struct jetstream_window *after);
/* Empties a list of struct jetstream_wait, and calls each. */
void jetstream_window_wake(struct list *waits);
/* Call after the reactor has stopped. */
void jetstream_window_close(struct jetstream *js);
