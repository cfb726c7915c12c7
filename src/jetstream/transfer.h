// Advisories for stream backups and restores, and for the API audit.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/stream/state.h"

/* A backup or restore in progress. */
struct jetstream_transfer {
    const char *kind; /* "snapshot" or "restore"; NULL before the start */
    struct jetstream *js;
    uint32_t account;
    struct text stream; /* stream name */
    struct text client; /* client info as JSON; empty if unknown */
    int64_t start_ns;
    uint64_t size_bytes; /* received from the client */
};

/* Records the start time and the requesting client. */
void jetstream_transfer_begin(struct jetstream_transfer *transfer, const char *kind,
                              const struct jetstream_request *request, struct slice stream);
/* Publishes the start advisory. state is the stream's state as JSON, or empty for a restore. */
void jetstream_transfer_announce(const struct jetstream_transfer *transfer, struct slice state);
/* Publishes the completion advisory; reason is NULL on success. Does nothing if the transfer has
 * not started or has already ended. */
void jetstream_transfer_end(struct jetstream_transfer *transfer, const char *reason);
/* Publishes the API audit advisory after a response was sent. */
void jetstream_transfer_audit(const struct jetstream_request *request);
