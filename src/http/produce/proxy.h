// The produce routes of Confluent's REST Proxy.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "http/admin/admin.h"

/* Page handlers; arg is the struct produce. */
void produce_proxy_v2(void *arg, struct slice query, struct admin_call *call);
void produce_proxy_v3(void *arg, struct slice query, struct admin_call *call);
