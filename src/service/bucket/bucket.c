// Opens and closes the bucket.
// SPDX-License-Identifier: Apache-2.0
#include <stdlib.h>

#include "service/bucket/state.h"

enum err bucket_open(const struct bucket_options *options, struct bucket **out, struct diag *diag)
{
    struct bucket *bucket = calloc(1, sizeof(*bucket));
    enum err err = ERR_NO_MEMORY;
    if (bucket) {
        struct s3_options *s3 = &bucket->options.s3;
        bucket->options = *options;
        bucket->core = reactor_core(options->reactor, 0);
        s3->os = core_os(bucket->core);
        bucket_probe_init(bucket);
        err = s3_transport_load(s3->os, &s3->transport, diag);
    }
    if (!err)
        err = tier_pool_open(&bucket->options.s3, &bucket->pool);
    if (err && !diag->text[0])
        diag_set(diag, "cannot start the client of the bucket: %s", err_text(err));
    if (err)
        bucket_close(bucket);
    else
        *out = bucket;
    return err;
}

void bucket_stop(struct bucket *bucket)
{
    if (!bucket)
        return;
    tier_pool_stop(bucket->pool);
    bucket_probe_stop(bucket);
}

void bucket_close(struct bucket *bucket)
{
    if (!bucket)
        return;
    tier_pool_close(bucket->pool);
    s3_transport_unload(bucket->options.s3.transport);
    free(bucket);
}

const struct s3_options *bucket_client_options(const struct bucket *bucket)
{
    return &bucket->options.s3;
}

struct admin_pages *bucket_pages(struct bucket *bucket)
{
    return &bucket->probe.pages;
}
