// The planner of the versions 0.3 and 0.4, for their stored plans.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "sql/operator/operator.h"

/* An operator_frozen_fn. */
void frozen_plan(struct operator_planner *planner);
