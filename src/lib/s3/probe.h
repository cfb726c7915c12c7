// Tests whether a bucket serves all requests that Leat makes.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/s3/s3.h"

struct s3_probe {
    bool has_conditional_write; /* a second PUT with If-None-Match was refused */
};

/* Writes, reads, lists and deletes one object with a random name below "leat/probes/". Errors are
 * described by s3_client_error(). */
enum err s3_probe(struct s3_client *client, struct s3_probe *out);
