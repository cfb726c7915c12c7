// The produce routes of Confluent's REST Proxy.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "service/admin/admin.h"

/* Page handlers; arg is the struct rest. */
void rest_proxy_v2(void *arg, struct slice query, struct admin_call *call);
void rest_proxy_v3(void *arg, struct slice query, struct admin_call *call);
