// Sizes that the simulation may reduce, so that a short history fills every cache and queue.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <stdint.h>

/* Only the simulation defines this function. It returns a size in [least, usual], which is the same
 * for the same arguments throughout a history. */
__attribute__((weak)) uint64_t shrinkable_choose(const char *name, uint64_t usual, uint64_t least);

/* Is the usual size, and has its type. In the simulation it may be as small as `least`, and the
 * server must then be as correct as before, only slower. A reduced size is the usual one divided by
 * a power of two, or `least`. The name is a string literal. */
#ifdef NDEBUG
#define SHRINKABLE(name, usual, least) (usual)
#else
#define SHRINKABLE(name, usual, least)                                                             \
    (shrinkable_choose ? (__typeof__(usual))shrinkable_choose(name, usual, least) : (usual))
#endif
