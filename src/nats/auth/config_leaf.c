// Answers questions about the block `leafnodes`.
// SPDX-License-Identifier: Apache-2.0
#include "nats/auth/config_leaf.h"

#define PART_MAX 999999

uint64_t nats_config_leaf_version(struct slice text)
{
    size_t at = text.size > 0 && text.data[0] == 'v';
    uint64_t version = 0;
    for (unsigned i = 0; i < 3; i++) {
        size_t start = at;
        uint64_t part = 0;
        while (at < text.size && text.data[at] >= '0' && text.data[at] <= '9' && part <= PART_MAX)
            part = part * 10 + (uint64_t)(text.data[at++] - '0');
        if (at == start || part > PART_MAX ||
            (i < 2 && (at == text.size || text.data[at++] != '.')))
            return 0;
        version = version * (PART_MAX + 1) + part;
    }
    return version;
}

bool nats_config_leaf_has_anonymous(const struct nats_config *config, struct slice account)
{
    for (const struct nats_config_remote *at = config->leaf ? config->leaf->remotes : NULL; at;
         at = at->next)
        if (!at->user.data && slice_equal(at->account, account))
            return true;
    return false;
}
