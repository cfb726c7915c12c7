// The route /api/v1/publish.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "http/admin/admin.h"

/* A page handler; arg is the struct produce. */
void produce_publish(void *arg, struct slice query, struct admin_call *call);
