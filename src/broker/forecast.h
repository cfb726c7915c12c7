// Forecasts when the disk will be full, from the trend of its free space.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/broker.h"

#define BROKER_FORECAST_SAMPLE_MS 10000
#define BROKER_FORECAST_SAMPLES   2160 /* six hours */

/* A zeroed struct has no samples. */
struct broker_forecast_samples {
    uint64_t free_bytes[BROKER_FORECAST_SAMPLES];
    uint64_t count;
};

/* Adds the sample that follows the last one by BROKER_FORECAST_SAMPLE_MS. Returns the time in
 * milliseconds until no space is left, or -1 if the samples do not foresee that. */
int64_t broker_forecast_add(struct broker_forecast_samples *samples, uint64_t free_bytes);

/* Samples the data directory's file system, and warns if it will be full within a day. */
extern const struct broker_module broker_forecast_module;
/* Returns the last result of broker_forecast_add(), or -1 without the module. Any core. */
int64_t broker_forecast_full_in_ms(const struct core *core);
