// The object that names the server which has restored a log last. For jobs of the pool.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "store/tier/tier_walk.h"

struct tier_owner {
    char id[UUID_TEXT_SIZE + 1]; /* empty if the log was never restored */
    int32_t epoch;
    uint64_t writer; /* of the restore; it is stored only with has_ledger */
    bool has_ledger; /* the log may have objects that release 0.4 does not see */
};
enum err tier_owner_get(const struct tier_scope *scope, struct tier_owner *out);
enum err tier_owner_put(const struct tier_scope *scope, const struct tier_owner *owner);
/* Returns ERR_FENCED if another server, or a later copy of this one, has restored the log, unless
 * the ledger has closed that writer. Otherwise it records self->has_ledger. */
enum err tier_owner_check(const struct tier_scope *scope, const struct tier_owner *self);
