// Operator mode: an operator signs accounts, accounts sign users, and users bring their tokens.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "base/text.h"
#include "nats/claims.h"
#include "nats/config.h"
#include "nats/login.h"

/* Adds an operator that the configuration trusts. ERR_INVALID with words in diag. */
NODISCARD enum err nats_operator_trust(struct nats_config *config, struct slice token,
                                       struct diag *diag);
/* Trusts an operator by its public key alone (trusted_keys). Errors as above. */
NODISCARD enum err nats_operator_trust_key(struct nats_config *config, struct slice key,
                                           struct diag *diag);
/* Whether the key belongs to such an operator. */
bool nats_operator_trusts(const struct nats_config *config, struct slice issuer);
/* Whether the account may sign with the key. */
bool nats_operator_has_signer(const struct nats_account *account, struct slice key);
/* Adds the account of a token that a trusted operator has signed, and a reference to claims.
 * ERR_INVALID with words in diag. */
NODISCARD enum err nats_operator_add(struct nats_config *config, struct nats_claims *claims,
                                     struct diag *diag);
/* Connects exports and imports once all accounts are added. skipped: gets a line for each import
 * that no export allows; NULL: such a one is ERR_INVALID with words in diag. */
NODISCARD enum err nats_operator_finish(struct nats_config *config, struct text *skipped,
                                        struct diag *diag);
/* Adds a line for each claim of an account that has no effect on this server. */
void nats_operator_list_ignored(const struct nats_config *config, struct text *out);

/* What is known of a client already. */
enum nats_operator_trust {
    NATS_OPERATOR_KNOWN = 1,   /* it has logged in with this token: signatures are not checked */
    NATS_OPERATOR_VOUCHED = 2, /* a callout has made the token for it: the client has no key */
};
/* Judges a login by token. trusts: bits of enum nats_operator_trust. Takes about 0.2 ms unless the
 * client is known: on a helper thread. */
struct nats_verdict nats_operator_judge(const struct nats_config *config,
                                        const struct nats_credentials *given, unsigned trusts);
/* The token of a principal that logged in with one, or that a callout has let in. */
struct slice nats_operator_token(const struct security_principal *principal);
