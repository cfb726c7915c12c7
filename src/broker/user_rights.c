// Passes the removal of a user from its masks to the masker.
// SPDX-License-Identifier: Apache-2.0
#include "broker/user_rights.h"

#include "broker/call.h"
#include "broker/mask.h"
#include "broker/state.h"

bool broker_user_rights_protect_resources(const struct core *core)
{
    const struct broker_authorizer_options *options = broker_of(core)->authorizer;
    return options && options->allows_without;
}

static void unmask_serve(struct core *core, struct broker_call *call)
{
    struct broker_masker *masker = broker_of(core)->masker;
    if (masker)
        masker->unmask(masker, CONTAINER_OF(call, struct broker_user_rights_unmask, call));
    else
        broker_call_finish(core, call, ERR_OK);
}

void broker_user_rights_unmask(struct core *core, struct broker_user_rights_unmask *unmask)
{
    broker_call_to_owner(core, &unmask->call, unmask_serve);
}
