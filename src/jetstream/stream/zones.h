// The cache of time zones used by schedules.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/gocompat/zone.h"
#include "jetstream/stream/state.h"

/* Returns NULL if no zone has that name. */
const struct jetstream_zone *jetstream_zones_get(struct jetstream *js, struct slice name);
void jetstream_zones_close(struct jetstream *js);
