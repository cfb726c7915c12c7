// One signed HTTP request to an endpoint, as in Standard Webhooks.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/endpoint/endpoint.h"
#include "lib/transport/transport.h"

struct endpoint_webhook_request {
    const struct endpoint *endpoint;
    struct slice id; /* the same for each repetition; only letters, digits and _ */
    struct slice body;
    bool is_json;
    int64_t wall_ms;
};

enum endpoint_webhook_verdict {
    ENDPOINT_WEBHOOK_UNKNOWN, /* the request should be repeated; it may have taken effect */
    ENDPOINT_WEBHOOK_ACCEPTED,
    ENDPOINT_WEBHOOK_DECLINED, /* it should be repeated, and has had no effect */
    ENDPOINT_WEBHOOK_REFUSED,  /* the receiver does not accept this body */
    ENDPOINT_WEBHOOK_CONFLICT, /* it knows the id, or the body conflicts with its state */
    ENDPOINT_WEBHOOK_GONE,     /* it wants no further requests */
};

struct endpoint_webhook_outcome {
    enum endpoint_webhook_verdict verdict;
    bool was_resent;        /* an attempt without a response has preceded the verdict */
    int64_t retry_after_ms; /* from Retry-After, or 0 */
    struct diag reason;     /* a sentence, unless the request was accepted */
};

/* Appends the header lines of the request. */
void endpoint_webhook_headers(const struct endpoint_webhook_request *request, struct text *out);
/* Blocks for at most the endpoint's timeout. */
void endpoint_webhook_send(struct transport_session *session,
                           const struct endpoint_webhook_request *request,
                           struct endpoint_webhook_outcome *out);
