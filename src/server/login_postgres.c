// Checks the logins of PostgreSQL clients, with the users, delays and limits of the HTTP port.
// SPDX-License-Identifier: Apache-2.0
#include "server/login_attempt.h"
#include "state/users/scram.h"

static const struct security_principal *identify(void *arg, const struct postgres_client *client)
{
    return server_login_attempt_guest(arg, client->ssl, client->tls);
}

static bool has_password(void *arg, struct slice user)
{
    return server_login_attempt_has_password(arg, user);
}

static bool delay(struct server_login_attempt *attempt)
{
    return attempt->done != NULL;
}

static void end(struct server_login_attempt *attempt, bool is_throttled)
{
    if (!attempt->done) {
        security_principal_unref(attempt->principal);
        return;
    }
    attempt->done(attempt->client, &(struct postgres_verdict){.is_final = true,
                                                              .is_throttled = is_throttled,
                                                              .reply = attempt->sasl.reply,
                                                              .take_principal = attempt->principal,
                                                              .stamp = attempt->stamp});
}

static void *begin(void *arg, const struct postgres_client *client, bool is_cleartext,
                   postgres_verdict_fn done, void *done_arg)
{
    static const struct server_login_attempt_ops ops = {"postgres", "PostgreSQL", delay, end, NULL};
    struct server_login *login = arg;
    struct os *os = core_os(reactor_core(login->reactor, 0));
    struct server_login_attempt *attempt = server_login_attempt_new(login, &ops, done_arg);
    if (!attempt)
        return NULL;
    CHECK(client->user.size <= SECURITY_NAME_SIZE_MAX);
    attempt->done = done;
    attempt->peer = *client->peer;
    attempt->has_certificate = client->ssl != NULL;
    attempt->given.user = slice_make(
        memcpy(attempt->text + 1, client->user.data, client->user.size), client->user.size);
    struct security_sasl_options options = {.mechanism = is_cleartext ? SECURITY_SASL_PLAIN
                                                                      : SECURITY_SASL_SCRAM_SHA_256,
                                            .user = attempt->given.user};
    os->ops->random(os, options.random, sizeof(options.random));
    security_sasl_init(&attempt->sasl, &options);
    return attempt;
}

/* The salt of a user without SCRAM keys comes from a secret that the Kafka port also uses. */
static enum security_sasl_next offer(struct server_login_attempt *attempt)
{
    struct server_login *login = attempt->login;
    const struct core *core = reactor_core(login->reactor, 0);
    struct slice secret = users_scram_secret(core);
    struct security_credential credential;
    if (attempt->sasl.is_token)
        return SECURITY_SASL_FAILED;
    server_login_attempt_find(attempt, &credential);
    /* The exchange has only this mechanism, whose credential may have the older password. */
    if (credential.keys && credential.keys->hash != SECURITY_SCRAM_SHA_256)
        credential.keys = NULL;
    credential.secret = secret.data ? secret : slice_make(login->secret, sizeof(login->secret));
    return security_sasl_set_credential(&attempt->sasl, &credential);
}

static void step(void *arg, struct slice message)
{
    struct server_login_attempt *attempt = arg;
    uint8_t *copy = attempt->text + 2 + attempt->given.user.size;
    attempt->began_ns = core_now_ns(reactor_core(attempt->login->reactor, 0));
    attempt->next = SECURITY_SASL_FAILED;
    if (attempt->given.user.size + message.size <= SERVER_LOGIN_TEXT_SIZE_MAX) {
        message = slice_make(memcpy(copy, message.data, message.size), message.size);
        if (attempt->sasl.mechanism == SECURITY_SASL_PLAIN) {
            attempt->given.pass = message;
            server_login_attempt_check(attempt);
            return;
        }
        attempt->next = security_sasl_step(&attempt->sasl, message);
    }
    if (attempt->next == SECURITY_SASL_LOOKUP)
        attempt->next = offer(attempt);
    if (attempt->next == SECURITY_SASL_RESPOND)
        attempt->done(attempt->client, &(struct postgres_verdict){.reply = attempt->sasl.reply});
    else
        server_login_attempt_continue(attempt);
}

/* A check that has begun is completed, so that its failure counts. */
static void cancel(void *arg)
{
    struct server_login_attempt *attempt = arg;
    attempt->done = NULL;
    if (!attempt->is_checking)
        server_login_attempt_free(attempt);
}

const struct postgres_login_ops server_login_postgres_ops = {
    .identify = identify,
    .has_password = has_password,
    .begin = begin,
    .step = step,
    .cancel = cancel,
    .renew = server_login_renew,
};
