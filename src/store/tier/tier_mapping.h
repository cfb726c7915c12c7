// Maps a partition that a cluster has restored to the objects of the earlier topic.
// SPDX-License-Identifier: Apache-2.0
//
// The controller gives the topic a new id, and begins its leader epochs at 0. Its objects stay
// under the earlier id, where the epochs continue: the log's epoch e is shift + e there. The log
// has all earlier records in its epoch 0. The bucket therefore looks as if one server had written
// it, and can be restored again. The functions with a client run on the threads of the pool.
#pragma once

#include "store/log/store_log.h"
#include "store/tier/tier_walk.h"

struct tier_mapping {
    struct uuid stored; /* the topic id in the keys; that of the topic if it was not restored */
    int32_t shift;      /* 0 if the partition was not restored, and the rest is then empty */
    int64_t first;      /* the restored records */
    int64_t end;
    struct epochs epochs;
};

void tier_mapping_dir(struct tier_scope *scope, const struct uuid *topic, uint32_t partition);
/* Uses the scope's client and diag. With is_patient, it returns ERR_BUSY if a restore may still
 * write the mapping. The caller frees out->epochs, also after an error. */
enum err tier_mapping_load(const struct tier_scope *scope, const struct store_log_key *key,
                           bool is_patient, struct tier_mapping *out);

/* Each fills the empty `out` with the epochs in the other numbering. */
enum err tier_mapping_to_bucket(const struct tier_mapping *mapping, const struct epochs *of_log,
                                struct epochs *out);
enum err tier_mapping_to_log(const struct tier_mapping *mapping, const struct epochs *of_bucket,
                             struct epochs *out);

static inline int32_t tier_mapping_shift(const struct tier_scope *scope)
{
    return scope->mapping ? scope->mapping->shift : 0;
}
