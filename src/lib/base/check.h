// Assertions that stay on in release builds, and small common macros.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <stddef.h>
#include <stdint.h>

/* Reports file, line and expression on stderr and aborts. */
_Noreturn void check_failed(const char *file, int line, const char *expression);

/* For impossible states, on in every build. Never for anything that a peer, a disk or a user can
 * cause. */
#define CHECK(x) ((x) ? (void)0 : check_failed(__FILE__, __LINE__, #x))

/* A CHECK that is too expensive for release builds. */
#ifdef NDEBUG
#define DCHECK(x) ((void)sizeof(x))
#else
#define DCHECK(x) CHECK(x)
#endif

#define COUNT_OF(array)                     (sizeof(array) / sizeof((array)[0]))
#define CONTAINER_OF(pointer, type, member) ((type *)((char *)(pointer)-offsetof(type, member)))
#define MIN(a, b)                           ((a) < (b) ? (a) : (b))
#define MAX(a, b)                           ((a) > (b) ? (a) : (b))
/* For a result that reports a failure and is not an enum err. */
#define NODISCARD __attribute__((warn_unused_result))
/* Bounds a flexible array by the member that holds the number of its allocated elements. That
 * member must be set before the array is used. A copy beyond the bound aborts the process. */
#define COUNTED_BY(member) __attribute__((counted_by(member)))
/* For small code on a hot path that gcc would call. */
#define INLINE inline __attribute__((always_inline))
/* Keeps rarely needed code out of a hot caller. */
#define NOINLINE               __attribute__((noinline))
#define PRINTF_LIKE(at, first) __attribute__((format(printf, at, first)))
