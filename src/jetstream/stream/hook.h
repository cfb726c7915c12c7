// The hook of a stream on its partition.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/stream/state.h"

/* Sets the callbacks of stream->hook. */
void jetstream_hook_init(struct jetstream_stream *stream);
