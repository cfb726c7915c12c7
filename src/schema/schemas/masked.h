// Refuses changes that would give another meaning to a schema id in the records of a masked topic.
// SPDX-License-Identifier: Apache-2.0
//
// A mask finds fields by their names in the writer's schema. With a schema that has other names
// under the same id, it would show the fields of existing records in clear.
#pragma once

#include "schema/schemas/call.h"

/* Returns whether a schema of a masked topic refers to this version, directly or not. */
bool schemas_masked_is_imported(struct schemas_call *call, struct slice subject, int32_t version);
/* Returns whether a mask depends on one of the subject's soft-deleted versions. */
bool schemas_masked_needs_deleted(struct schemas_call *call, struct slice subject);
/* These return false after failing the call. The first is for a permanent deletion. */
bool schemas_masked_may_remove(struct schemas_call *call, struct slice subject, int32_t version);
bool schemas_masked_may_add(struct schemas_call *call, const struct schemas_entry *entry);
