// A stream whose index cannot be trusted is read from its log again, without a restart.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/state.h"

/* The stream is closed and begins anew, with its consumers as they are. Publishes and requests wait
 * meanwhile; clients that wait for messages ask again. */
void jetstream_reopen(struct jetstream_stream *stream);
/* The log has lost messages that the index has. Publishes and requests wait from now on; the stream
 * is reopened when nothing of it is on its way to the disk any more. */
void jetstream_reopen_soon(struct jetstream_stream *stream);
/* The log cannot be read. The stream is offline, and is reopened after a pause that grows with each
 * failure. */
void jetstream_reopen_later(struct jetstream_stream *stream, enum err err);
void jetstream_reopen_init(struct jetstream_stream *stream);
