// The memory that compiled ACLs use.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/security/acl.h"

/* Returns the size of the set in bytes, excluding its base. */
size_t security_acl_size(const struct security_acl_set *set);
