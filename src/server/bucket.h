// Opens the bucket that the settings describe.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "server/server.h"

/* Does nothing without a bucket. Call after the store has opened, and before the broker. */
enum err server_bucket_open(struct server *server, struct diag *diag);
/* Replaces server_topics_start(), which it calls after the restore: the configured topics must not
 * be created with new ids. */
void server_bucket_restore(struct server *server);
/* Call when the cluster is open. */
void server_bucket_announce(struct server *server);
