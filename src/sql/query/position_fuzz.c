// Fuzzes positions: one that is accepted lies within the topic, and can be written and read again.
// SPDX-License-Identifier: Apache-2.0
#include "sql/query/position.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct broker_topic topic = {.partition_count = 3};
    struct query_span spans[3] = {{0, 0}, {5, 100}, {0, INT64_MAX}}, before[3];
    struct query_source source = {.topic = &topic, .spans = spans, .looked_ms = 1000};
    struct text text = {0};
    struct diag diag = {0};
    if (!query_position_apply(slice_make(data, size), &source, &diag)) {
        CHECK(diag.text[0]);
        return 0;
    }
    CHECK(spans[0].high == 0 && spans[1].high <= 100 && source.looked_ms <= 1000);
    memcpy(before, spans, sizeof(spans));
    query_position_add(&text, &source);
    CHECK(text.failed || query_position_apply(text_slice(&text), &source, &diag));
    CHECK(memcmp(before, spans, sizeof(spans)) == 0);
    text_deinit(&text);
    return 0;
}
