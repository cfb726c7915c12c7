// A stream configuration as requested, including fields that are validated but not kept.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/config/stream_config.h"

struct jetstream_stream_draft {
    struct jetstream_stream_config config; /* must be first: both share one allocation */
    bool is_pedantic;                      /* a default that would change a value is an error */
    bool has_limits;
    bool has_transform;
    struct slice preferred_server; /* rejected if set */
};

/* Applies defaults and validates. Returns false and sets `api_error` on error. */
NODISCARD bool jetstream_stream_config_check(struct jetstream_stream_draft *draft,
                                             enum jetstream_stream_action action,
                                             const struct jetstream_stream_limits *limits,
                                             struct jetstream_api_error *api_error);
/* Validates a subject transform. On error, returns false and sets `api_error` to bad_source or
 * bad_target. */
NODISCARD bool jetstream_stream_config_check_mapping(const struct jetstream_transform *mapping,
                                                     enum jetstream_error bad_source,
                                                     enum jetstream_error bad_target,
                                                     struct jetstream_api_error *api_error);
bool jetstream_stream_config_same_mirror(const struct jetstream_stream_config *a,
                                         const struct jetstream_stream_config *b);
