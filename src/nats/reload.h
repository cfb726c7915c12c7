// Applies a configuration to every core.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "nats/delivery/conn.h"

/* Core 0. As nats_reload(), for a configuration that has all its accounts. */
enum err nats_reload_apply(struct nats *nats, struct nats_config *config);
