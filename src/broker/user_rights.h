// The rights that are removed together with a user: its ACLs and its entries in masks.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/authorizer.h"

/* Whether a resource is open to everyone once its last ACL is removed. */
bool broker_user_rights_protect_resources(const struct core *core);

/* Removes a user from all masks of the caller's account, one after the other. The caller needs the
 * rights to change masks. The struct and its slices must stay valid until done. */
struct broker_user_rights_unmask {
    struct broker_call call;
    const struct broker_caller *caller;
    struct slice user;
    size_t mask_count; /* out: the masks that have lost the user, also after an error */
};
void broker_user_rights_unmask(struct core *core, struct broker_user_rights_unmask *unmask);
