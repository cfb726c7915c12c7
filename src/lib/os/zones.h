// Finds time zones by name in the system's files.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/map.h"
#include "lib/base/zone.h"

struct os;

/* Returns NULL if no zone has that name. `cache` is an initialized map that belongs to the calling
 * thread and owns the zones. The first call for a zone blocks to read a file of a few kilobytes. */
const struct zone *os_zones_get(struct os *os, struct map *cache, struct slice name);
/* After os_zones_get() has returned NULL: returns true if the name is at fault, and false if its
 * file or all files of zones cannot be read. */
bool os_zones_is_unknown(struct os *os, struct slice name);
/* Frees the zones and the map. */
void os_zones_deinit(struct map *cache);
