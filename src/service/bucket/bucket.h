// The server's bucket: its client, its threads and its pages.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/s3/s3.h"
#include "service/admin/admin.h"

struct bucket;

struct bucket_options {
    struct reactor *reactor;
    struct s3_options s3; /* checked; bucket_open() sets os and transport */
};

/* Loads libcurl and starts the threads. It makes no request. */
NODISCARD enum err bucket_open(const struct bucket_options *options, struct bucket **out,
                               struct diag *diag);
/* Call after the reactor has stopped, before any other room is closed. NULL is allowed. */
void bucket_stop(struct bucket *bucket);
/* Call after reactor_close(). NULL is allowed. */
void bucket_close(struct bucket *bucket);

/* Returns complete options for s3_client_open(). Such a client must close before the bucket. */
const struct s3_options *bucket_client_options(const struct bucket *bucket);
struct admin_pages *bucket_pages(struct bucket *bucket);
