// A time series: the last half hour in fine steps, and the last day in coarse steps.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/text.h"

enum monitor_series_limit {
    MONITOR_SERIES_SECONDS = 10, /* length of a fine step */
    MONITOR_SERIES_FINE = 180,
    MONITOR_SERIES_PART = 30, /* fine steps per coarse step */
    MONITOR_SERIES_COARSE = 288,
};

/* A zeroed struct is a series whose past values are all 0. Unknown values are NAN. */
struct monitor_series {
    float fine[MONITOR_SERIES_FINE];     /* ring, indexed by step */
    float coarse[MONITOR_SERIES_COARSE]; /* ring of means over fine steps */
    double sum;                          /* sum for the current coarse step */
    unsigned unknown;                    /* unknown fine steps in it */
};

/* Steps are consecutive and count from 0. */
void monitor_series_add(struct monitor_series *series, uint64_t step, double value);
/* Marks all values before step as unknown. */
void monitor_series_forget(struct monitor_series *series, uint64_t step);
/* Appends the series as "[1,null,2.5]", oldest first. count is the number of steps taken so far. */
void monitor_series_write(const struct monitor_series *series, uint64_t count, bool is_coarse,
                          struct text *out);
