// Applies the accounts of the bus to JetStream.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/stream/state.h"

/* Creates $G and the configured accounts. */
enum err jetstream_accounts_open(struct jetstream *js);
void jetstream_accounts_close(struct jetstream *js);
/* Returns the configured account with this number, or NULL. It may subscribe to the bus. */
struct jetstream_account *jetstream_accounts_numbered(struct jetstream *js, uint32_t number);
