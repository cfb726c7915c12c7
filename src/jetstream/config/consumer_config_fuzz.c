// Fuzzes consumer configurations: an accepted one must survive a store and restore.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/config/consumer_config.h"
#include "lib/json/json.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_stored(struct jetstream_consumer_config *config)
{
    struct jetstream_api_error api_error;
    struct text text;
    text_init(&text);
    jetstream_consumer_config_write(config, JETSTREAM_METADATA_FULL, &text);
    CHECK(json_is_object(text_slice(&text)));
    text_clear(&text);
    jetstream_consumer_config_write(config, JETSTREAM_METADATA_OWN, &text);
    struct jetstream_consumer_config *again = jetstream_consumer_config_restore(text_slice(&text));
    CHECK(again && slice_equal(config->name, again->name));
    CHECK(config->has_default_inactive || jetstream_consumer_config_equal(config, again));
    CHECK(jetstream_consumer_config_may_change(config, again, &api_error));
    jetstream_consumer_config_free(again);
    text_deinit(&text);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const struct jetstream_consumer_subject subjects[] = {
        {.stream = SLICE_LITERAL("S"), .random = 7},
        {.stream = SLICE_LITERAL("S"), .name = SLICE_LITERAL("C")},
        {.stream = SLICE_LITERAL("S"), .name = SLICE_LITERAL("C"), .is_durable = true},
    };
    struct slice subject = SLICE_LITERAL("s.>");
    const struct jetstream_stream_config stream = {.subjects = &subject, .subject_count = 1};
    for (size_t i = 0; i < COUNT_OF(subjects); i++) {
        enum jetstream_consumer_action action;
        struct jetstream_api_error api_error = {0};
        struct jetstream_consumer_config *config = jetstream_consumer_config_read(
            slice_make(data, size), &subjects[i], &stream, &action, &api_error);
        CHECK(config || api_error.error != JETSTREAM_ERROR_NONE);
        if (config)
            check_stored(config);
        jetstream_consumer_config_free(config);
    }
    jetstream_consumer_config_free(jetstream_consumer_config_restore(slice_make(data, size)));
    return 0;
}
