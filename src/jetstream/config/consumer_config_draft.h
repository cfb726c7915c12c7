// A consumer configuration as requested, including fields that are validated but not kept.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/config/consumer_config.h"

struct jetstream_consumer_draft {
    struct jetstream_consumer_config config; /* must be first: both share one allocation */
    struct slice stream;
    bool has_config;
    enum jetstream_consumer_action action;
    bool is_pedantic; /* a default that would change a value is an error */
    struct slice durable;
    bool has_start_time;
    bool has_pause;
    struct slice filter;       /* filter_subject */
    struct slice *filter_list; /* filter_subjects */
    size_t filter_list_count;
    enum { JETSTREAM_REPLAY_INSTANT, JETSTREAM_REPLAY_ORIGINAL } replay;
    int64_t ack_pending_max;   /* account or server limit; 0 and -1: no limit */
    int64_t request_batch_max; /* server limit; 0: no limit */
    struct slice generated_name;
};

/* Applies defaults and validates. Returns false and sets `api_error` on error. */
NODISCARD bool jetstream_consumer_config_check(struct jetstream_consumer_draft *draft,
                                               const struct jetstream_stream_config *stream,
                                               struct jetstream_api_error *api_error);
/* Parses sample_frequency into sample_percent. */
NODISCARD bool jetstream_consumer_config_read_sample(struct jetstream_consumer_config *config,
                                                     struct jetstream_api_error *api_error);
