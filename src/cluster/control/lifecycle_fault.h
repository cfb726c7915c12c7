// Reports whether an exception in the active controller prevents this node's registration.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "cluster/control/lifecycle.h"

/* Returns true from a registration that ends with UNKNOWN_SERVER_ERROR until one succeeds. */
bool cluster_lifecycle_has_fault(const struct cluster_lifecycle *lifecycle);
