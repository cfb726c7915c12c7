// Keeps two ring buffers; each coarse value is the mean of its fine values.
// SPDX-License-Identifier: Apache-2.0
#include "server/series.h"

#include <math.h>

void server_series_add(struct server_series *series, uint64_t step, double value)
{
    series->fine[step % SERVER_SERIES_FINE] = (float)value;
    series->sum += isnan(value) ? 0 : value;
    series->unknown += isnan(value);
    if ((step + 1) % SERVER_SERIES_PART != 0)
        return;
    unsigned known = SERVER_SERIES_PART - series->unknown;
    series->coarse[step / SERVER_SERIES_PART % SERVER_SERIES_COARSE] =
        known > 0 ? (float)(series->sum / known) : NAN;
    series->sum = 0;
    series->unknown = 0;
}

void server_series_forget(struct server_series *series, uint64_t step)
{
    for (size_t i = 0; i < SERVER_SERIES_FINE; i++)
        series->fine[i] = NAN;
    for (size_t i = 0; i < SERVER_SERIES_COARSE; i++)
        series->coarse[i] = NAN;
    series->sum = 0;
    series->unknown = step % SERVER_SERIES_PART;
}

void server_series_write(const struct server_series *series, uint64_t count, bool is_coarse,
                         struct text *out)
{
    const float *ring = is_coarse ? series->coarse : series->fine;
    uint64_t size = is_coarse ? SERVER_SERIES_COARSE : SERVER_SERIES_FINE;
    uint64_t end = is_coarse ? count / SERVER_SERIES_PART : count;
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
