// The read-only Iceberg REST catalogue.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "http/admin/admin.h"
#include "store/tier/tier_pool.h"

struct iceberg_catalog {
    struct core *core;
    struct tier_pool *pool;
    const struct s3_options *bucket;
    struct list requests; /* that wait for the bucket */
    size_t request_count;
    struct admin_page page;
    struct admin_pages pages;
};

/* The pool and the options must outlive the catalogue. */
void iceberg_catalog_init(struct iceberg_catalog *catalog, struct reactor *reactor,
                          struct tier_pool *pool, const struct s3_options *bucket);
/* Refuses the pending requests. Call after tier_pool_stop() and before admin_close(). A zeroed
 * catalogue is allowed. */
void iceberg_catalog_stop(struct iceberg_catalog *catalog);
