// Fuzzes stream configurations: an accepted one must survive a store and restore.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/config/stream_config.h"
#include "lib/json/json.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_stored(struct jetstream_stream_config *config)
{
    struct jetstream_api_error api_error;
    struct text text;
    text_init(&text);
    jetstream_stream_config_write(config, JETSTREAM_METADATA_FULL, &text);
    CHECK(json_is_object(text_slice(&text)));
    text_clear(&text);
    jetstream_stream_config_write(config, JETSTREAM_METADATA_OWN, &text);
    struct jetstream_stream_config *again = jetstream_stream_config_restore(text_slice(&text));
    CHECK(again && jetstream_stream_config_equal(config, again));
    CHECK(jetstream_stream_config_may_change(config, again, &api_error));
    jetstream_stream_config_free(again);
    text_deinit(&text);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct jetstream_stream_limits limits = {.duplicate_window_ns = -1};
    for (int action = JETSTREAM_STREAM_CREATE; action <= JETSTREAM_STREAM_UPDATE; action++) {
        struct jetstream_api_error api_error = {0};
        struct jetstream_stream_config *config =
            jetstream_stream_config_read(slice_make(data, size), SLICE_LITERAL("S"),
                                         (enum jetstream_stream_action)action, &limits, &api_error);
        CHECK(config || api_error.error != JETSTREAM_ERROR_NONE);
        if (config)
            check_stored(config);
        jetstream_stream_config_free(config);
    }
    jetstream_stream_config_free(jetstream_stream_config_restore(slice_make(data, size)));
    return 0;
}
