// The state that the files of the room share.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/s3/probe.h"
#include "service/bucket/bucket.h"
#include "store/tier/tier_pool.h"

/* One test of the bucket runs at a time. */
struct bucket_probe {
    struct tier_job job;
    struct admin_call *call; /* NULL if no test runs */
    struct s3_probe result;
    struct admin_page page;
    struct admin_pages pages;
};

struct bucket {
    struct bucket_options options;
    struct core *core;
    struct tier_pool *pool;
    struct bucket_probe probe;
};

/* --- probe.c --- */
void bucket_probe_init(struct bucket *bucket);
void bucket_probe_stop(struct bucket *bucket);
