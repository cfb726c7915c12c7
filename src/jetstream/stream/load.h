// Builds a stream's index from its log.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/stream/state.h"

/* Reads the log from the given offset, then calls jetstream_stream_opened(). */
void jetstream_load_start(struct jetstream_stream *stream, int64_t from);
/* Cancels the loading when the stream closes. The load is freed once no read is in flight. */
void jetstream_load_stop(struct jetstream_stream *stream);
