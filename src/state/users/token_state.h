// The table of delegation tokens and its records; private to this room.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/table.h"
#include "lib/record/form.h"
#include "state/users/token.h"

extern const struct broker_table_kind users_token_table;

/* Like users_scram_entry_adopt(). */
struct table_entry *users_token_entry_adopt(struct core *core, struct slice record, enum err *err);

/* Computes the token's HMAC. Returns false if OpenSSL is out of memory. */
NODISCARD bool users_token_sign(struct slice secret, struct slice id,
                                uint8_t out[USERS_TOKEN_HMAC_SIZE]);

/* Encodes a token as a DelegationTokenRecord of Kafka's metadata log. Fails only if appending to
 * out fails. */
enum err users_token_record_encode(const struct users_token *token, struct codec_output *out);
/* Appends a name in the encoding of a token's owner, requester and renewers. */
void users_token_record_put_user(struct form_out *w, struct slice name);
/* Decodes a token. The strings point into value, and the HMAC is not set. May return
 * ERR_CORRUPT. */
enum err users_token_record_decode(struct slice value, struct users_token *out);
