// Users who log in by SCRAM: made by clients, kept in the catalogue, known on every core.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/broker.h"
#include "security/principal.h"
#include "security/scram.h"

extern const struct broker_module users_module;

#define USERS_SCRAM_MAX 100000 /* each with one hash; two hashes count twice */

/* Valid for this turn. NULL: the user has no keys of that hash. */
const struct security_scram_keys *users_scram_find(const struct core *core, struct slice name,
                                                   enum security_scram_hash hash);

/* The account of a user who has keys; null: $G, or there is no such user. A name belongs to one
 * account alone, since clients log in by the name. Valid for this turn. */
struct slice users_scram_account(const struct core *core, struct slice name);

struct users_scram_user {
    struct slice name;
    struct slice account; /* null: $G */
    const struct security_scram_keys *keys;
};
/* In no order, each user once for each hash; start with 0. False: no more. Valid for this turn. */
bool users_scram_next(const struct core *core, size_t *position, struct users_scram_user *out);
size_t users_scram_count(const struct core *core);
/* What made-up salts come from, the same after a restart; null: there never was a user. */
struct slice users_scram_secret(const struct core *core);

/* For an import: appends the key of the fact whose value is this UserScramCredentialRecord. False:
 * Leat does not accept the credential. */
struct text;
NODISCARD bool users_scram_import(struct slice record, struct text *out_key);
/* Appends key and value of a new secret, which must be stored with the first imported user. */
void users_scram_import_secret(struct os *os, struct text *out_key, struct text *out_value);

struct users_scram_change {
    struct slice name;
    struct slice account; /* null: $G */
    enum security_scram_hash hash;
    const struct security_scram_keys *keys; /* NULL: they are to go */
    /* Shared by all changes of a user: if one cannot be, none is. ERR_NOT_FOUND: nothing is there
     * to go. ERR_EXISTS: another account has a user of this name. */
    enum err *user_err;
};

/* Done when the changes are durable and every core has them. ERR_LIMIT, ERR_NO_MEMORY: there are
 * none. */
struct users_scram_alter {
    struct broker_call call;
    const struct users_scram_change *changes;
    size_t change_count;
};
void users_scram_alter(struct core *core, struct users_scram_alter *alter);
