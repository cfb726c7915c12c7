// Keeps two ring buffers; each coarse value is the mean of its fine values.
// SPDX-License-Identifier: Apache-2.0
#include "ops/monitor/series.h"

#include <math.h>

void monitor_series_add(struct monitor_series *series, uint64_t step, double value)
{
    series->fine[step % MONITOR_SERIES_FINE] = (float)value;
    series->sum += isnan(value) ? 0 : value;
    series->unknown += isnan(value);
    if ((step + 1) % MONITOR_SERIES_PART != 0)
        return;
    unsigned known = MONITOR_SERIES_PART - series->unknown;
    series->coarse[step / MONITOR_SERIES_PART % MONITOR_SERIES_COARSE] =
        known > 0 ? (float)(series->sum / known) : NAN;
    series->sum = 0;
    series->unknown = 0;
}

void monitor_series_forget(struct monitor_series *series, uint64_t step)
{
    for (size_t i = 0; i < MONITOR_SERIES_FINE; i++)
        series->fine[i] = NAN;
    for (size_t i = 0; i < MONITOR_SERIES_COARSE; i++)
        series->coarse[i] = NAN;
    series->sum = 0;
    series->unknown = step % MONITOR_SERIES_PART;
}

void monitor_series_write(const struct monitor_series *series, uint64_t count, bool is_coarse,
                          struct text *out)
{
    const float *ring = is_coarse ? series->coarse : series->fine;
    uint64_t size = is_coarse ? MONITOR_SERIES_COARSE : MONITOR_SERIES_FINE;
    uint64_t end = is_coarse ? count / MONITOR_SERIES_PART : count;
    text_add_text(out, "[");
    for (uint64_t i = end > size ? end - size : 0; i < end; i++) {
        if (isnan(ring[i % size]))
            text_add_text(out, "null");
        else
            text_add_format(out, "%.6g", (double)ring[i % size]);
        text_add_text(out, i + 1 < end ? "," : "");
    }
    text_add_text(out, "]");
}
