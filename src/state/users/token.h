// Delegation tokens: created by users for programs that authenticate on their behalf. KIP-48.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/broker.h"
#include "lib/base/uuid.h"
#include "lib/security/principal.h"

extern const struct broker_module users_token_module;

enum users_token_limit {
    USERS_TOKEN_COUNT_MAX = 10000,
    USERS_TOKEN_RENEWERS_MAX = 100, /* per token */
    USERS_TOKEN_HMAC_SIZE = 64,
};

/* Names are user names without "User:". Outside $G they have the account prefix of
 * broker/account.h. */
struct users_token {
    struct slice id;
    struct slice owner;
    struct slice requester; /* the user that created it */
    struct slice renewers;  /* encoded; read with users_token_renewer() */
    size_t renewer_count;
    int64_t issued_ms; /* wall clock, like the next two */
    int64_t max_ms;
    int64_t expires_ms;
    uint8_t hmac[USERS_TOKEN_HMAC_SIZE]; /* the password is its Base64 encoding */
};

/* Whether the server has the secret that tokens need. */
bool users_token_is_on(const struct core *core);
/* Returns NULL if the token does not exist or has expired. Valid for this turn. */
const struct users_token *users_token_find(const struct core *core, struct slice id);
/* Iterates over the unexpired tokens in no particular order. Start with position 0; returns NULL at
 * the end. */
const struct users_token *users_token_next(const struct core *core, size_t *position);
/* Includes expired tokens. */
size_t users_token_count(const struct core *core);
/* Removes the first name from a token's renewers. Returns false at the end. */
bool users_token_renewer(struct slice *renewers, struct slice *out_name);
/* Whether the user owns the token or may renew it. */
bool users_token_belongs(const struct users_token *token, struct slice user);

/* Done when the token is durable and visible on every core. ERR_LIMIT, ERR_NO_MEMORY. */
struct users_token_create {
    struct broker_call call;
    struct slice owner;
    struct slice requester;
    const struct slice *renewers; /* at most USERS_TOKEN_RENEWERS_MAX */
    size_t renewer_count;
    int64_t life_ms; /* 0 or less: the configured maximum */
    char out_id[UUID_TEXT_SIZE + 1];
    struct users_token out; /* its strings point to the fields above */
};
void users_token_create(struct core *core, struct users_token_create *create);

/* Changes a token's expiry time. ERR_NOT_FOUND: no token of the user's account has this HMAC;
 * ERR_TIMEOUT: it has expired; ERR_ACCESS: the user is neither its owner nor a renewer. */
struct users_token_change {
    struct broker_call call;
    struct slice hmac;
    struct slice user;
    int64_t period_ms;      /* from now; for a renewal, 0 or less means the configured period */
    bool is_renewal;        /* otherwise an expiry, which is immediate if the period is negative */
    int64_t out_expires_ms; /* after an immediate expiry, the present time */
};
void users_token_change(struct core *core, struct users_token_change *change);
