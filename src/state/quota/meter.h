// Rate measurement in time windows, shared by cores without a lock.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <stdatomic.h>
#include <stdbool.h>

#include "lib/base/check.h"

/* count windows of size_ns each; the newest is still being filled. */
struct quota_windows {
    unsigned count;
    uint64_t size_ns;
};

/* Each core writes its own cells and reads the cells of all cores. A cell is one word, so that
 * readers see whole updates: the upper 16 bits hold the window's number modulo 2^16, and the lower
 * 48 bits the amount. */
struct quota_meter {
    _Atomic uint32_t refs;
    unsigned core_count;
    unsigned stride;          /* cells per core, in whole cache lines */
    _Atomic uint64_t full_ns; /* token bucket: time at which it is full */
    _Atomic uint64_t cells[];
};

/* Returns a meter with one reference, or NULL if out of memory. */
struct quota_meter *quota_meter_new(unsigned core_count, const struct quota_windows *windows);
size_t quota_meter_size(unsigned core_count, const struct quota_windows *windows);
struct quota_meter *quota_meter_ref(struct quota_meter *meter);
/* Returns true for the last reference. */
bool quota_meter_unref(struct quota_meter *meter);

/* The calling core and its time. */
struct quota_moment {
    unsigned core;
    uint64_t now_ns;
};
void quota_meter_add(struct quota_meter *meter, const struct quota_windows *windows,
                     struct quota_moment at, uint64_t amount);
/* Subtracts an amount added in this turn. */
void quota_meter_take_back(struct quota_meter *meter, const struct quota_windows *windows,
                           struct quota_moment at, uint64_t amount);
/* Copies this core's counts from the meter `from` to the meter `into`, which has no counts of this
 * core yet. */
void quota_meter_carry(struct quota_meter *into, const struct quota_meter *from,
                       struct quota_moment at);
/* Clears this core's counts. */
void quota_meter_clear(struct quota_meter *meter, unsigned core);
/* Returns the sum over all cores and windows. *out_span_ns is the time that the sum covers: from
 * the start of the oldest non-empty window, extended to at least count - 1 whole windows. */
uint64_t quota_meter_sum(const struct quota_meter *meter, const struct quota_windows *windows,
                         uint64_t now_ns, uint64_t *out_span_ns);
/* Milliseconds until the rate falls to limit_per_s; 0: within the limit. */
uint64_t quota_meter_delay_ms(uint64_t sum, uint64_t span_ns, double limit_per_s);

/* A token bucket that gains rate_per_s and holds burst_ns worth of tokens. quota_meter_draw() takes
 * count tokens from it, on any core, and returns the milliseconds until it is no longer overdrawn.
 * With strict, an overdrawn bucket refuses the tokens and *out_refused is set. */
struct quota_bucket {
    double rate_per_s;
    uint64_t burst_ns;
    bool strict;
};
uint64_t quota_meter_draw(struct quota_meter *meter, const struct quota_bucket *bucket,
                          uint64_t now_ns, uint64_t count, bool *out_refused);
