// Gives the room bucket its settings.
// SPDX-License-Identifier: Apache-2.0
#include "server/bucket.h"

#include "server/state.h"

enum err server_bucket_open(struct server *server, struct diag *diag)
{
    const struct server_settings *settings = server->options.settings;
    const struct bucket_options options = {.reactor = server->reactor, .s3 = settings->bucket.s3};
    return settings->bucket.is_on ? bucket_open(&options, &server->bucket, diag) : ERR_OK;
}
