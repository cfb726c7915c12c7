// Chooses the SCRAM credential of a user that a login with a plain password is checked against.
// SPDX-License-Identifier: Apache-2.0
//
// Kafka's tools set the two mechanisms separately, so they may have different passwords. Only the
// newer one counts. That is the SHA-256 credential, unless a table records that a later SHA-512
// credential has superseded it. The metadata of a cluster has no such order, so the nodes share
// the table through the registry.
#pragma once

#include "state/users/scram.h"

extern const struct broker_module users_password_module;

/* Returns the newer credential, or NULL if the user has none. Valid for this turn. */
const struct security_scram_keys *users_password_find(const struct core *core, struct slice name);
/* Returns the other credential, or NULL unless the two were set separately, and so may have
 * different passwords. */
const struct security_scram_keys *users_password_find_older(const struct core *core,
                                                            struct slice name);
/* Whether the user had the newer credential when the stamp was taken. */
bool users_password_is_current(const struct core *core, struct slice name,
                               const struct users_scram_stamp *stamp);

/* A change of a user's credentials that has been stored. */
struct users_password_change {
    struct slice name;
    bool supersedes; /* it has set the SHA-512 credential, and left the other one unchanged */
};

/* Done when the order is durable and visible on every core. */
struct users_password_note {
    struct broker_call call;
    const struct users_password_change *changes;
    size_t change_count;
};
void users_password_note(struct core *core, struct users_password_note *note);
