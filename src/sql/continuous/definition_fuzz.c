// Fuzzes the readers of definitions, progress and statuses; the first two make a round trip.
// SPDX-License-Identifier: Apache-2.0
#include <stdint.h>

#include "sql/continuous/task.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct continuous_definition *one = NULL, *two = NULL;
    struct continuous_progress first, second;
    struct text text;
    text_init(&text);
    if (continuous_definition_decode(slice_make(data, size), &one) == ERR_OK) {
        continuous_definition_encode(one, &text);
        CHECK(continuous_definition_decode(text_slice(&text), &two) == ERR_OK);
        CHECK(slice_equal(one->statement.text, two->statement.text));
        CHECK(slice_equal(one->creator.name, two->creator.name));
        CHECK(slice_equal(one->plan, two->plan));
        CHECK(one->input_count == two->input_count && one->phase == two->phase);
    }
    if (!one) {
        CHECK(continuous_definition_salvage(SLICE_LITERAL("qv"), slice_make(data, size), &one) ==
              ERR_OK);
        CHECK(one->is_unreadable && one->target.name);
    }
    text_clear(&text);
    if (continuous_definition_decode_progress(slice_make(data, size), 1, &first) == ERR_OK) {
        continuous_definition_encode_progress(&first, 1, &text);
        CHECK(continuous_definition_decode_progress(text_slice(&text), 1, &second) == ERR_OK);
        CHECK(first.counts.records_in == second.counts.records_in);
        CHECK(uuid_equal(&first.topic_ids[0], &second.topic_ids[0]));
    }
    struct continuous_published published = {0};
    if (continuous_status_decode(slice_make(data, size), &published) == ERR_OK)
        CHECK(published.status.state <= CONTINUOUS_STATE_PAUSED);
    continuous_definition_free(one);
    continuous_definition_free(two);
    text_deinit(&text);
    return 0;
}
