// Corrects the excuse of a memory budget after a part of the loaded state has left the memory.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/budget.h"

/* Whether budget_excuse() has excused any overhead. */
bool budget_has_excuse(const struct budget *budget);
/* Lowers the excuse to what budget_excuse() would grant for the present state. Any core. */
void budget_excuse_revise(struct budget *budget);
