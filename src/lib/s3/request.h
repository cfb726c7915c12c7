// A signed request with its retries.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/s3/state.h"

struct s3_request {
    const char *key; /* NULL: the request is for the bucket */
    struct slice query;
    const char *before_host, *after_host; /* as for s3_sign(); may be NULL */
    uint64_t *count;                      /* of attempts */
    /* The caller sets the method, the body and the response. */
    struct transport_exchange exchange;
};

/* Returns ERR_OK for a status of 2xx. Errors are described in client->diag. */
enum err s3_request_send(struct s3_client *client, struct s3_request *request);
