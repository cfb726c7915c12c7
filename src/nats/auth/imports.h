// The exports, imports and activation tokens in account JWTs.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/text.h"
#include "nats/auth/claims.h"
#include "nats/auth/config.h"

/* Sets claims->activations and claims->flaw. Returns false if out of memory. */
NODISCARD bool nats_imports_read(struct nats_claims *claims);
/* Applies the claim `trace`. */
void nats_imports_set_trace(struct nats_account *account);
/* Adds the valid exports of the account. */
enum err nats_imports_add_exports(struct nats_config *config, const struct nats_account *account);
/* Call after all exports are added. An import that no export allows adds a line to skipped, or is
 * an error if skipped is NULL. */
enum err nats_imports_add(struct nats_config *config, struct nats_account *account,
                          struct text *skipped, struct diag *diag);
