// Runs the message schedules of a stream.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/stream/stream.h"

/* Called before a message is indexed. The message may create, replace or cancel a schedule, or set
 * its next due time. May fail with ERR_NO_MEMORY. */
enum err jetstream_scheduler_apply(struct jetstream_stream *stream,
                                   const struct jetstream_stored_message *msg);
/* Sets the timer for the next schedule. The stream must be open. */
void jetstream_scheduler_watch(struct jetstream_stream *stream);
void jetstream_scheduler_init(struct jetstream_stream *stream);
void jetstream_scheduler_stop(struct jetstream_stream *stream);
