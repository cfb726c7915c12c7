// The rights beyond READ that a user needs where a consumer affects others.
// SPDX-License-Identifier: Apache-2.0
//
// The consumers of a stream count as one Kafka group with the stream's name. DELETE on the stream,
// which allows a purge, replaces any right on that group. Users are run-as identities, and an empty
// one is not restricted.
#pragma once

#include "jetstream/stream/state.h"

#define JETSTREAM_SHARING_CONSUME                                                                  \
    "consuming from a work queue or from another user's consumer needs READ on the group with "    \
    "the stream's name"
#define JETSTREAM_SHARING_CHANGE                                                                   \
    "changing or deleting another user's consumer needs DELETE on the group with the stream's "    \
    "name"

/* Whether the user may take and acknowledge the messages of the creator's consumer. */
bool jetstream_sharing_may_consume(const struct jetstream_stream *stream, struct slice creator,
                                   struct slice user);
/* Whether the user may update, pause, reset, unpin or delete the creator's consumer. */
bool jetstream_sharing_may_change(const struct jetstream_stream *stream, struct slice creator,
                                  struct slice user);
