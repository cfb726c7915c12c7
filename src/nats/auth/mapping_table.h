// The subject mappings in the configuration of an account.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/err.h"
#include "lib/base/text.h"
#include "nats/auth/account.h"
#include "nats/auth/config.h"

struct nats_mapping_target {
    struct slice subject; /* in the syntax of subject_transform_make() */
    int64_t weight;       /* percent of the messages */
    struct slice cluster; /* a cluster that has targets uses only these; empty: any other */
};

/* Applies nats_account_expand() to the source and the targets. Returns false if out of memory. */
NODISCARD bool nats_mapping_table_expand(struct nats_config *config, struct slice account,
                                         struct slice *source, struct nats_mapping_target *targets);
/* Appends a mapping that sends each message to one of the targets. If the weights add up to less
 * than 100, the remainder keeps its subject, or is dropped if the source itself is a target.
 * Strings must live as long as the configuration. Returns ERR_INVALID with a message in diag. */
enum err nats_mapping_table_add(struct nats_config *config, struct nats_mapping **list,
                                struct slice source, const struct nats_mapping_target *targets,
                                struct diag *diag);
/* Appends the mapped subject, or nothing if the message is to be dropped. Returns false if no
 * mapping matches. */
bool nats_mapping_table_apply(const struct nats_mapping *list, struct slice cluster,
                              struct slice subject, uint64_t random, struct text *out);
