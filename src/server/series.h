// A time series: the last half hour in fine steps, and the last day in coarse steps.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "base/text.h"

enum server_series_limit {
    SERVER_SERIES_SECONDS = 10, /* length of a fine step */
    SERVER_SERIES_FINE = 180,
    SERVER_SERIES_PART = 30, /* fine steps per coarse step */
    SERVER_SERIES_COARSE = 288,
};

/* A zeroed series has always been 0. Unknown values are NAN. */
struct server_series {
    float fine[SERVER_SERIES_FINE];     /* ring, indexed by step */
    float coarse[SERVER_SERIES_COARSE]; /* ring of means over fine steps */
    double sum;                         /* sum for the current coarse step */
    unsigned unknown;                   /* unknown fine steps in it */
};

/* Steps are consecutive and count from 0. */
void server_series_add(struct server_series *series, uint64_t step, double value);
/* Marks all values before step as unknown. */
void server_series_forget(struct server_series *series, uint64_t step);
/* Appends the series as "[1,null,2.5]", oldest first. count is the number of steps taken so far. */
void server_series_write(const struct server_series *series, uint64_t count, bool is_coarse,
                         struct text *out);
