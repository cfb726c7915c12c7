// The ACLs that a request to the schema registry needs.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/authorizer.h"
#include "schema/schemas/routes.h"

/* Checks the caller's ACLs, and sets request->refuses_imports. If the missing right is not one on
 * reading or writing the topic, request->denied names it, in the arena. Errors: ERR_ACCESS,
 * ERR_NO_MEMORY. */
enum err server_schemas_rights_check(const struct core *core, const struct broker_caller *caller,
                                     struct schemas_request *request, struct arena *arena);
