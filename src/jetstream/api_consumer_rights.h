// Refuses the requests for a consumer that its user's mask or rights do not allow.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/api.h"
#include "jetstream/delivery/dispatcher.h"

/* The effect of a request on a consumer. */
enum jetstream_api_consumer_use {
    JETSTREAM_API_CONSUMER_CONSUMES = 1,
    JETSTREAM_API_CONSUMER_CHANGES = 2,
    /* A change of the position or the filter can remove messages, too. */
    JETSTREAM_API_CONSUMER_STEERS =
        JETSTREAM_API_CONSUMER_CONSUMES | JETSTREAM_API_CONSUMER_CHANGES,
};

/* These two return false after rejecting the request. */
bool jetstream_api_consumer_rights_may_use(struct jetstream_request *request,
                                           const struct jetstream_dispatcher *dispatcher,
                                           enum jetstream_api_consumer_use use);
bool jetstream_api_consumer_rights_may_create(struct jetstream_request *request,
                                              const struct jetstream_stream *stream);
/* Ends a pull request with a status. */
void jetstream_api_consumer_rights_end_pull(struct jetstream_request *request, struct slice header);
