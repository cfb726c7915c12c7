// Subject mappings of an account: messages published on one subject are delivered on another.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "nats/conn.h"

struct nats_mapping_target {
    struct slice subject; /* as subject_transform_make() reads it */
    int64_t weight;       /* percent of the messages */
};

/* Adds a mapping at the end of a list, for each message to one of the targets. What is missing to
 * 100 percent keeps its subject, unless a target is the source itself: then it is lost. Texts live
 * as long as the configuration. ERR_INVALID with words in diag. */
NODISCARD enum err nats_mapping_add(struct nats_config *config, struct nats_mapping **list,
                                    struct slice source, const struct nats_mapping_target *targets,
                                    struct diag *diag);
/* Adds the subject under which a message is delivered; an empty text: the message is lost. False:
 * no mapping matches. */
bool nats_mapping_apply(const struct nats_mapping *list, struct slice subject, uint64_t random,
                        struct text *out);
/* Like nats_mapping_apply(), with the mapping that a JetStream domain adds to every account:
 * "$JS.<domain>.API.x" becomes "$JS.API.x", or "x" for the subjects of buckets. */
bool nats_mapping_find(struct nats_core *home, const struct nats_mapping *list,
                       struct slice subject, struct text *out);
/* Publishes a message under its mapped subject. False: no mapping matches. */
bool nats_mapping_handle(struct nats_conn *conn, const struct wire_nats_request *request);
