// Amazon's Signature Version 4.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/s3/secret.h"

struct s3_sign_request {
    const char *method;
    struct slice host;  /* with its port */
    struct slice path;  /* encoded */
    struct slice query; /* encoded and sorted */
    /* Further headers, as sorted lines "name:value\n": those before and those after host. */
    const char *before_host, *after_host;
    const char *payload_hash;
    const char *region;
    int64_t time_ms;
};

/* Appends all headers of the request, with Authorization, as lines "name:value\n". */
void s3_sign(struct text *out, const struct s3_sign_request *request,
             const struct s3_secret *secret);
/* Appends the text with percent escapes. */
void s3_sign_encode(struct text *out, struct slice text, bool keeps_slashes);
