// Removes a deleted user from the masks of its account, with one revocation for each mask.
// SPDX-License-Identifier: Apache-2.0
#include "broker/call.h"
#include "broker/user_rights.h"
#include "schema/mask/state.h"

static const struct broker_mask *mask_next(const struct masks *masks, struct slice account,
                                           struct slice user)
{
    const void *position = NULL;
    const struct broker_mask *mask = broker_mask_next(masks->core, user, &position);
    while (mask && !slice_equal(mask->account, account))
        mask = broker_mask_next(masks->core, user, &position);
    return mask;
}

/* Another change may have removed the user or the mask meanwhile. */
static void revoke_done(struct mask_request *request, enum err err)
{
    struct broker_user_rights_unmask *unmask = request->done_arg;
    unmask->mask_count += !err;
    if (!err || err == ERR_NOT_FOUND) {
        mask_unmask_serve(&request->masks->masker, unmask);
        return;
    }
    unmask->call.diag = request->diag;
    broker_call_finish(request->masks->core, &unmask->call, err);
}

void mask_unmask_serve(struct broker_masker *masker, struct broker_user_rights_unmask *unmask)
{
    struct masks *masks = CONTAINER_OF(masker, struct masks, masker);
    uint8_t prefix[BROKER_ACCOUNT_PREFIX_SIZE_MAX];
    const struct broker_mask *mask =
        mask_next(masks, broker_account_prefix(unmask->caller->principal, prefix), unmask->user);
    struct mask_request *request = mask ? mask_request_new_own(masks, unmask->caller, mask) : NULL;
    if (!request) {
        broker_call_finish(masks->core, &unmask->call, mask ? ERR_NO_MEMORY : ERR_OK);
        return;
    }
    request->done = revoke_done;
    request->done_arg = unmask;
    mask_change_revoke_own(request, unmask->user);
}
