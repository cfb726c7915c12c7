// Notices a consumer that keeps coming back from the follower to which its leader has sent it.
// SPDX-License-Identifier: Apache-2.0
//
// A leader does not know that an in-sync follower is damaged, is of an earlier release, or is out
// of the consumer's reach. The consumer would go back and forth for ever, so the leader serves it
// for a while.
#pragma once

#include "kafka/request.h"
#include "lib/base/map.h"
#include "lib/base/uuid.h"

/* The redirects of one connection, by partition. A zeroed struct has none. */
struct kafka_redirects {
    struct map map;
};

struct kafka_redirects_position {
    const struct uuid *topic_id;
    int32_t index;
    int64_t offset;
};

/* Whether the request's consumer may be sent to a follower now. */
bool kafka_redirects_allow(const struct kafka_request *request,
                           struct kafka_redirects_position position);
/* Call when a response sends it there. Without memory, the redirect is not counted. */
void kafka_redirects_add(const struct kafka_request *request,
                         struct kafka_redirects_position position);
/* Forgets all redirects, and frees their memory. */
void kafka_redirects_clear(struct kafka_redirects *redirects, struct core *core);
