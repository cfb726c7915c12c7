// Messages of one turn on their way from an origin into the log of its copy.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/inlet.h"

struct jetstream_haul;

/* NULL: no memory. */
struct jetstream_haul *jetstream_haul_new(struct jetstream_inlet *inlet);
/* Adds the origin's message. ERR_TOO_LARGE: what was added must be sent first. ERR_BUSY: the
 * copy's last value is being read; jetstream_inlet_resume() follows. ERR_INVALID: the copy counts,
 * but not the message. ERR_NO_MEMORY. */
NODISCARD enum err jetstream_haul_add(struct jetstream_haul *haul, uint64_t seq,
                                      const struct jetstream_found *found);
/* Gives the messages to the log of the copy and frees the haul. ERR_BUSY: the log has not taken
 * them yet, and perhaps never will; jetstream_inlet_resume() follows. Any other error: it has not.
 */
NODISCARD enum err jetstream_haul_send(struct jetstream_haul *take_haul);
/* Moves the end of the stream's log forward, so that the next message gets the sequence seq. */
NODISCARD enum err jetstream_haul_skip_to(struct jetstream_stream *stream, uint64_t seq);
