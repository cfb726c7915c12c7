// The progress that a client must make inside a large request while others need its memory.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/units.h"

/* A client has stalled if it sends fewer bytes in this time. */
#define CONN_STALL_SIZE 1024u
#define CONN_STALL_NS   (5 * NS_PER_S)
