// Collects a large request, and fails instead of waiting if there is no memory for it.
// SPDX-License-Identifier: Apache-2.0
//
// A connection's input buffer waits for memory while it keeps what it has. Several large requests
// in such buffers could each wait for the memory of the others.
#pragma once

#include "http/admin/http.h"
#include "lib/reactor/conn.h"

/* The time for a request to arrive, and the rate in bytes per second that extends it. */
#define ADMIN_UPLOAD_MS       10000
#define ADMIN_UPLOAD_RATE_MIN 4096

/* The uploads that have a buffer. */
struct admin_uploads {
    struct list list;
    size_t size; /* of their buffers */
};

struct admin_upload {
    struct conn *conn;
    struct admin_uploads *all;
    struct list node;       /* in all->list */
    struct buf_range bytes; /* the head and the body so far; holds a reference */
    size_t size_max;        /* of the head and the body, without the framing of chunks */
    bool has_chunks;
    uint64_t start_ns;
    uint64_t progress_ns;    /* when the size last passed a multiple of CONN_STALL_SIZE */
    struct core_timer timer; /* closes the connection of a sender that is too slow */
};

/* Prepares for a request whose head has arrived. No memory is taken yet. */
void admin_upload_init(struct admin_upload *upload, struct conn *conn, struct admin_uploads *all,
                       const struct admin_http_request *request, size_t body_size_max);
/* Frees the bytes. It may be called repeatedly, and on an upload that is all zero. */
void admin_upload_deinit(struct admin_upload *upload);
/* Appends the input up to the end of the request, or all of it if the body is chunked. Returns
 * false, and appends nothing, if the budget has no room, or if several uploads together would take
 * more than a quarter of it. Stalled uploads are closed before that happens. */
NODISCARD bool admin_upload_add(struct admin_upload *upload, struct slice input);
