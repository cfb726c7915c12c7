// Disconnects a single client or puts it into lame duck mode.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include <stdbool.h>
#include <stdint.h>

struct nats;

/* Called on core 0. reason is nats-server's error text, or NULL on success. */
typedef void (*nats_kick_fn)(void *arg, const char *reason);

/* Core 0. Closes the connection with this id or, if is_lame_duck, sends it a lame duck INFO. */
void nats_kick_client(struct nats *nats, uint64_t id, bool is_lame_duck, nats_kick_fn fn,
                      void *arg);
