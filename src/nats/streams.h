// One core's table of the subjects that streams listen to, in every account, for ACL checks.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "nats/conn.h"

struct nats_streams;

/* Reads the existing streams and follows their changes; call before the reactor runs. NULL: out of
 * memory. */
struct nats_streams *nats_streams_new(struct nats_core *home);
/* NULL is allowed. */
void nats_streams_free(struct nats_streams *streams);
/* The stored topic name of the stream that takes messages on the subject; null: there is none.
 * account is a result of broker_account_prefix(). If memory ran out, the result is a name on which
 * no user has rights. Reserved subjects, such as inboxes, belong to no stream. */
struct slice nats_streams_find(struct nats_streams *streams, struct slice account,
                               struct slice subject);
