// The rights on the subjects of the schema registry.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/authorizer.h"

/* Whether the ACLs of the caller's account allow the operation on "_schemas" or on
 * "_schemas:SUBJECT". name is not a stored name, because a subject may be longer than those. Call
 * only if an authorizer is configured. */
bool broker_authorizer_schemas_allows(const struct core *core, const struct broker_caller *caller,
                                      enum security_acl_operation operation, struct slice name);
/* Returns why the caller may not produce to the topic with this stored name even with WRITE, or
 * NULL. A record in the registry's topic can also defeat a mask, by giving a schema other names. */
const char *broker_authorizer_schemas_refusal(const struct core *core,
                                              const struct broker_caller *caller,
                                              struct slice topic);
