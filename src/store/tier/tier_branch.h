// The copies of ledgers in the bucket. The functions with a client are for jobs of the pool.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/s3/s3.h"
#include "store/tier/tier_ledger.h"

struct tier_branch {
    struct tier_branch *next;
    struct tier_stamp stamp; /* of the write that has stored it */
    int64_t modified_ms;
    bool is_damaged; /* the ledger then has only the stamp */
    struct tier_ledger ledger;
};
/* Returns the stored ledgers whose stamps are unknown. The caller frees them, also on an error. */
enum err tier_branch_find(const struct tier_ledger *ledger, struct s3_client *client,
                          struct tier_branch **out);
void tier_branch_free(struct tier_branch *list);
/* Whether the branch has, or may have, a later or another history of the same server or cluster. */
bool tier_branch_overtakes(const struct tier_branch *branch, const struct tier_ledger *ledger);
/* The option `guard` of a client, whose argument is the ledger. */
enum err tier_branch_guard(void *ledger, struct s3_client *client, struct diag *diag);
/* Stores an encoded ledger, and deletes the same writer's earlier one, if that number is not 0. */
enum err tier_branch_put(struct s3_client *client, struct tier_stamp stamp, struct slice bytes,
                         uint64_t earlier);
/* Deletes the old ledgers that this stored one has replaced or disregards. */
enum err tier_branch_sweep(struct s3_client *client, struct slice bytes);
