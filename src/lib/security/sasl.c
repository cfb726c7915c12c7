// Runs the SASL exchanges for PLAIN, SCRAM, OAUTHBEARER and GSSAPI.
// SPDX-License-Identifier: Apache-2.0
#include "lib/security/sasl.h"

#include <openssl/crypto.h>
#include <stdio.h>

#include "lib/base/base64.h"
#include "lib/security/password.h"

#define WRONG_PASSWORD "Authentication failed: Invalid username or password"

static const char *const names[SECURITY_SASL_COUNT] = {
    [SECURITY_SASL_PLAIN] = "PLAIN",
    [SECURITY_SASL_SCRAM_SHA_256] = "SCRAM-SHA-256",
    [SECURITY_SASL_SCRAM_SHA_512] = "SCRAM-SHA-512",
    [SECURITY_SASL_OAUTHBEARER] = "OAUTHBEARER",
    [SECURITY_SASL_GSSAPI] = "GSSAPI",
};

const char *security_sasl_name(enum security_sasl_mechanism mechanism)
{
    return names[mechanism];
}

bool security_sasl_find(struct slice name, enum security_sasl_mechanism *out)
{
    for (unsigned i = 0; i < SECURITY_SASL_COUNT; i++)
        if (slice_equal_text(name, names[i])) {
            *out = (enum security_sasl_mechanism)i;
            return true;
        }
    return false;
}

void security_sasl_init(struct security_sasl *sasl, const struct security_sasl_options *options)
{
    *sasl = (struct security_sasl){
        .mechanism = options->mechanism,
        .bearer = options->bearer,
        .gssapi.gssapi = options->gssapi,
        .now_ms = options->now_ms,
        .scram.user = options->user,
    };
    /* 18 random bytes encode to 24 printable characters. */
    (void)base64_write(slice_make(options->random, SECURITY_SCRAM_NONCE_SIZE / 4 * 3),
                       BASE64_PADDED, sasl->nonce);
    arena_init(&sasl->arena, SECURITY_BEARER_TOKEN_SIZE_MAX * 2);
}

void security_sasl_deinit(struct security_sasl *sasl)
{
    security_gssapi_end(&sasl->gssapi);
    arena_deinit(&sasl->arena);
    OPENSSL_cleanse(&sasl->keys, sizeof(sasl->keys));
}

static enum security_sasl_next fail(struct security_sasl *sasl, const char *error_text)
{
    sasl->reply = slice_text(error_text);
    return SECURITY_SASL_FAILED;
}

static enum security_sasl_next finish(struct security_sasl *sasl, enum security_login login,
                                      struct slice reply)
{
    sasl->login = login;
    sasl->reply = reply;
    return SECURITY_SASL_DONE;
}

static enum security_sasl_next fail_credentials(struct security_sasl *sasl)
{
    (void)snprintf(sasl->error_text, sizeof(sasl->error_text),
                   "Authentication failed during authentication due to invalid credentials with "
                   "SASL mechanism %s",
                   names[sasl->mechanism]);
    return fail(sasl, sasl->error_text);
}

/* --- PLAIN (RFC 4616): authorization id, NUL, name, NUL, password ----------------------------- */

static enum security_sasl_next plain_take(struct security_sasl *sasl, struct slice message)
{
    struct slice parts[3] = {SLICE_NULL}, rest = message;
    size_t count = 0;
    for (;;) {
        const uint8_t *end = rest.size > 0 ? memchr(rest.data, 0, rest.size) : NULL;
        size_t size = end ? (size_t)(end - rest.data) : rest.size;
        if (count < COUNT_OF(parts))
            parts[count] = slice_make(rest.data, size);
        count++;
        if (!end)
            break;
        rest = slice_make(end + 1, rest.size - size - 1);
    }
    if (count != COUNT_OF(parts)) {
        (void)snprintf(sasl->error_text, sizeof(sasl->error_text),
                       "Invalid SASL/PLAIN response: expected 3 tokens, got %zu", count);
        return fail(sasl, sasl->error_text);
    }
    if (parts[1].size == 0)
        return fail(sasl, "Authentication failed: username not specified");
    if (parts[2].size == 0)
        return fail(sasl, "Authentication failed: password not specified");
    if (parts[0].size > 0 && !slice_equal(parts[0], parts[1]))
        return fail(sasl, "Authentication failed: Client requested an authorization id that is "
                          "different from username");
    if (parts[2].size > SECURITY_SCRAM_MESSAGE_MAX)
        return fail(sasl, WRONG_PASSWORD);
    sasl->name = parts[1];
    sasl->given_password = parts[2];
    return SECURITY_SASL_LOOKUP;
}

static enum security_sasl_next plain_end(struct security_sasl *sasl, bool is_right)
{
    return is_right ? finish(sasl, SECURITY_LOGIN_PASSWORD, SLICE_LITERAL(""))
                    : fail(sasl, WRONG_PASSWORD);
}

static bool has_plaintext(const struct security_credential *credential)
{
    return credential->password.data &&
           (credential->is_plaintext || !security_password_is_hash(credential->password));
}

/* Kafka's tools read their properties files as ISO 8859-1, and so send each non-ASCII byte of a
 * UTF-8 password as a character of its own. Returns whether given is that form of stored. */
static bool is_latin1_form(struct slice stored, struct slice given)
{
    uint8_t bytes[SECURITY_SCRAM_MESSAGE_MAX];
    size_t size = 0;
    CHECK(given.size <= sizeof(bytes));
    for (size_t at = 0; at < given.size; at++) {
        uint8_t byte = given.data[at];
        if (byte >= 0x80) {
            if ((byte & 0xfe) != 0xc2 || ++at == given.size || (given.data[at] & 0xc0) != 0x80)
                return false;
            byte = (uint8_t)(byte << 6 | (given.data[at] & 0x3f));
        }
        bytes[size++] = byte;
    }
    bool is_same = security_password_is_same(stored, slice_make(bytes, size));
    explicit_bzero(bytes, size);
    return is_same;
}

static enum security_sasl_next plain_credential(struct security_sasl *sasl,
                                                const struct security_credential *credential)
{
    sasl->stored_password = credential->password;
    if (has_plaintext(credential))
        return plain_end(sasl,
                         security_password_is_same(credential->password, sasl->given_password) ||
                             is_latin1_form(credential->password, sasl->given_password));
    if (!credential->password.data && !credential->keys)
        return plain_end(sasl, false);
    if (credential->keys)
        sasl->keys = *credential->keys;
    return SECURITY_SASL_WORK;
}

/* --- SCRAM ------------------------------------------------------------------------------------ */

static enum security_sasl_next scram_end(struct security_sasl *sasl)
{
    if (!security_scram_final(&sasl->scram, &sasl->keys, sasl->message))
        return fail_credentials(sasl);
    if (sasl->is_token)
        sasl->name = sasl->owner;
    return finish(sasl, sasl->is_token ? SECURITY_LOGIN_DELEGATION_TOKEN : SECURITY_LOGIN_SCRAM,
                  slice_make(sasl->scram.reply, sasl->scram.reply_size));
}

static enum security_sasl_next scram_take(struct security_sasl *sasl, struct slice message)
{
    if (sasl->has_offered) {
        sasl->message = message;
        return sasl->needs_keys ? SECURITY_SASL_WORK : scram_end(sasl);
    }
    if (!security_scram_first(&sasl->scram, message))
        return fail_credentials(sasl);
    sasl->is_token = sasl->scram.is_token;
    sasl->name = slice_make(sasl->scram.name, sasl->scram.name_size);
    return SECURITY_SASL_LOOKUP;
}

/* Copies the token's data, because the token may be deleted before the client responds. */
static bool keep_token(struct security_sasl *sasl, const struct security_credential *credential)
{
    sasl->owner = arena_copy(&sasl->arena, credential->owner);
    sasl->expires_ms = credential->expires_ms;
    return sasl->owner.data != NULL;
}

/* An unknown user also gets a salt and fails only at the proof. */
static enum security_sasl_next scram_credential(struct security_sasl *sasl,
                                                const struct security_credential *credential)
{
    enum security_scram_hash hash = sasl->mechanism == SECURITY_SASL_SCRAM_SHA_512
                                        ? SECURITY_SCRAM_SHA_512
                                        : SECURITY_SCRAM_SHA_256;
    sasl->keys = (struct security_scram_keys){.hash = hash};
    if (credential->keys && credential->keys->hash == hash)
        sasl->keys = *credential->keys;
    else if (!security_scram_salt(&sasl->keys, credential->secret, sasl->name))
        return fail_credentials(sasl);
    else if (has_plaintext(credential)) {
        sasl->stored_password = credential->password;
        sasl->needs_keys = true;
        if (sasl->is_token && !keep_token(sasl, credential))
            return fail_credentials(sasl);
    }
    sasl->has_offered = true;
    sasl->reply = security_scram_offer(&sasl->scram, &sasl->keys, sasl->nonce);
    return SECURITY_SASL_RESPOND;
}

/* --- OAUTHBEARER ------------------------------------------------------------------------------ */

/* As RFC 7628 requires, the client receives this error and replies with one byte; only then does
 * the login fail. */
#define INVALID_TOKEN "{\"status\":\"invalid_token\"}"

static enum security_sasl_next bearer_take(struct security_sasl *sasl, struct slice message)
{
    if (sasl->has_offered)
        return fail(sasl, INVALID_TOKEN);
    sasl->message = message;
    return SECURITY_SASL_WORK;
}

static enum security_sasl_next bearer_work(struct security_sasl *sasl)
{
    struct slice token, other;
    struct security_bearer_claims claims;
    if (!security_bearer_message(sasl->message, &token, &other))
        return fail(sasl, "Authentication failed: Invalid OAUTHBEARER client first message");
    sasl->why = security_bearer_check(sasl->bearer, token, sasl->now_ms, &sasl->arena, &claims);
    if (!sasl->why && !security_principal_name_is_valid(claims.subject))
        sasl->why = "the token's subject is not a valid user name";
    if (sasl->why) {
        sasl->has_offered = true;
        sasl->reply = SLICE_LITERAL(INVALID_TOKEN);
        return SECURITY_SASL_RESPOND;
    }
    if (other.size > 0 && !slice_equal(other, claims.subject))
        return fail(sasl, "Authentication failed: Client requested an authorization id that is "
                          "different from the token's principal name");
    sasl->name = claims.subject;
    sasl->expires_ms = claims.expires_ms;
    return finish(sasl, SECURITY_LOGIN_OAUTHBEARER, SLICE_LITERAL(""));
}

/* --- GSSAPI ----------------------------------------------------------------------------------- */

static enum security_sasl_next gssapi_work(struct security_sasl *sasl)
{
    struct slice reply;
    if (security_gssapi_step(&sasl->gssapi, sasl->message, &sasl->arena, &reply) != ERR_OK) {
        sasl->why = sasl->gssapi.why.text;
        return fail_credentials(sasl);
    }
    if (sasl->gssapi.stage == SECURITY_GSSAPI_DONE) {
        sasl->name = sasl->gssapi.name;
        return finish(sasl, SECURITY_LOGIN_GSSAPI, reply);
    }
    sasl->reply = reply;
    return SECURITY_SASL_RESPOND;
}

/* --- dispatch --------------------------------------------------------------------------------- */

enum security_sasl_next security_sasl_step(struct security_sasl *sasl, struct slice message)
{
    switch (sasl->mechanism) {
    case SECURITY_SASL_PLAIN:
        return plain_take(sasl, message);
    case SECURITY_SASL_OAUTHBEARER:
        return bearer_take(sasl, message);
    case SECURITY_SASL_GSSAPI:
        sasl->message = message;
        return SECURITY_SASL_WORK;
    default:
        return scram_take(sasl, message);
    }
}

enum security_sasl_next security_sasl_set_credential(struct security_sasl *sasl,
                                                     const struct security_credential *credential)
{
    struct security_credential kept = *credential;
    if (kept.password.size > 0) { /* the user may be changed or deleted during the exchange */
        kept.password = arena_copy(&sasl->arena, kept.password);
        if (!kept.password.data)
            return fail_credentials(sasl);
    }
    sasl->account = arena_copy(&sasl->arena, kept.account);
    if (kept.account.data && !sasl->account.data)
        return fail_credentials(sasl);
    return sasl->mechanism == SECURITY_SASL_PLAIN ? plain_credential(sasl, &kept)
                                                  : scram_credential(sasl, &kept);
}

enum security_sasl_next security_sasl_work(struct security_sasl *sasl)
{
    if (sasl->mechanism == SECURITY_SASL_OAUTHBEARER)
        return bearer_work(sasl);
    if (sasl->mechanism == SECURITY_SASL_GSSAPI)
        return gssapi_work(sasl);
    if (sasl->mechanism == SECURITY_SASL_PLAIN)
        return plain_end(sasl,
                         sasl->stored_password.data
                             ? security_password_check(sasl->stored_password, sasl->given_password)
                             : security_scram_check(&sasl->keys, sasl->given_password));
    if (!security_scram_derive(&sasl->keys, sasl->stored_password))
        return fail_credentials(sasl);
    return scram_end(sasl);
}
