// Counts the pending operations that a drain must wait for.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/stream/state.h"

/* Each pending broker call or worker job takes a hold. Releasing the last hold calls
 * js->holds_released, if it is set. */
void jetstream_drain_hold(struct jetstream *js);
void jetstream_drain_release(struct jetstream *js);
