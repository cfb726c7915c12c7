// Takes a connection from its first byte to its login: TLS, startup parameters and passwords.
// SPDX-License-Identifier: Apache-2.0
#include <openssl/crypto.h>

#include "http/admin/origin.h"
#include "lib/base/slice_prefix.h"
#include "lib/security/certificate.h"
#include "sql/postgres/state.h"

#define HANDSHAKE_MS           10000
#define LOGIN_MESSAGE_SIZE_MAX 4096
#define MECHANISM              "SCRAM-SHA-256"

/* The codes of Authentication messages. */
enum request { ASK_NOTHING = 0, ASK_CLEARTEXT = 3, ASK_SASL = 10, SASL_CONTINUE, SASL_FINAL };

struct postgres_client postgres_startup_client(const struct postgres_session *session)
{
    const struct ssl_st *ssl = conn_tls(session->conn);
    return (struct postgres_client){.user = text_slice(&session->user),
                                    .peer = conn_peer_address(session->conn),
                                    .ssl =
                                        ssl && security_certificate_is_verified(ssl) ? ssl : NULL,
                                    .tls = session->tls};
}

/* --- logins ----------------------------------------------------------------------------------- */

static void add_request(struct postgres_session *session, enum request request, struct slice data)
{
    size_t at = wire_postgres_begin(&session->out, 'R');
    wire_postgres_add_int32(&session->out, request);
    text_add(&session->out, slice_or_empty(data));
    wire_postgres_end(&session->out, at);
}

static void admit(struct postgres_session *session, const struct security_principal *take_principal)
{
    struct postgres *postgres = session->postgres;
    struct os *os = core_os(postgres->core);
    struct text *out = &session->out;
    session->principal = take_principal;
    session->phase = POSTGRES_READY;
    if (!postgres_renew(session)) /* a reload may have happened during the login */
        return;
    session->id = postgres->id_last = postgres->id_last % INT32_MAX + 1;
    os->ops->random(os, &session->secret, sizeof(session->secret));
    session->committed = session->initial;
    postgres_execute_end(session, false);
    session->reported = session->scope.current;
    add_request(session, ASK_NOTHING, SLICE_NULL);
    postgres_settings_report(&session->reported, NULL, out);
    size_t at = wire_postgres_begin(out, 'S');
    wire_postgres_add_string(out, SLICE_LITERAL("session_authorization"));
    wire_postgres_add_string(out, session->principal->name);
    wire_postgres_end(out, at);
    at = wire_postgres_begin(out, 'K');
    wire_postgres_add_int32(out, session->id);
    wire_postgres_add_int32(out, session->secret);
    wire_postgres_end(out, at);
    postgres_protocol_ready(session);
}

static bool is_untrusted(const struct postgres_session *session,
                         const struct security_principal *principal)
{
    return principal && principal->login == SECURITY_LOGIN_NONE &&
           !admin_origin_is_local(conn_peer_address(session->conn),
                                  session->postgres->options.trusted_networks);
}

static void refuse_password(struct postgres_session *session)
{
    const struct postgres_options *options = &session->postgres->options;
    const struct postgres_client client = postgres_startup_client(session);
    const struct security_principal *guest = options->login->identify(options->login_arg, &client);
    struct diag message;
    diag_set(&message, "Password authentication failed for the user \"%.200s\".%s",
             session->user.data,
             is_untrusted(session, guest)
                 ? " Without a login, SQL is available only from the local machine and from the "
                   "networks in console { trusted_networks }."
                 : "");
    security_principal_unref(guest);
    postgres_fatal(session, "28P01", message.text);
}

static void on_verdict(void *arg, const struct postgres_verdict *verdict)
{
    struct postgres_session *session = arg;
    if (verdict->is_final)
        session->attempt = NULL;
    if (session->phase == POSTGRES_CLOSING) {
        security_principal_unref(verdict->take_principal);
    } else if (!verdict->is_final) {
        add_request(session, SASL_CONTINUE, verdict->reply);
        session->phase = POSTGRES_PROVING;
    } else if (verdict->take_principal) {
        if (!session->postgres->options.asks_cleartext)
            add_request(session, SASL_FINAL, verdict->reply);
        session->stamp = verdict->stamp;
        admit(session, verdict->take_principal);
    } else if (verdict->is_throttled) {
        postgres_fatal(session, "53300", "Too many logins have failed. Try again later.");
    } else {
        refuse_password(session);
    }
    postgres_flush(session);
}

/* The server decides whether a password is needed. A name that has one must give it, even if
 * clients without a login are admitted. A client that is not admitted without one is always asked,
 * so that it does not learn which users exist. */
static void begin_login(struct postgres_session *session)
{
    const struct postgres_options *options = &session->postgres->options;
    const struct postgres_client client = postgres_startup_client(session);
    const struct security_principal *guest = options->login->identify(options->login_arg, &client);
    bool is_certified = guest && guest->login == SECURITY_LOGIN_CERTIFICATE &&
                        slice_equal(guest->name, client.user);
    if (guest && !is_untrusted(session, guest) &&
        (is_certified || !options->login->has_password(options->login_arg, client.user))) {
        admit(session, guest);
        return;
    }
    security_principal_unref(guest);
    session->attempt = options->login->begin(options->login_arg, &client, options->asks_cleartext,
                                             on_verdict, session);
    if (!session->attempt) {
        postgres_fatal(session, "53200", err_text(ERR_NO_MEMORY));
        return;
    }
    session->phase = POSTGRES_GREETED;
    if (options->asks_cleartext)
        add_request(session, ASK_CLEARTEXT, SLICE_NULL);
    else
        add_request(session, ASK_SASL, SLICE_LITERAL(MECHANISM "\0\0"));
}

static void take_password(struct postgres_session *session, const struct wire_postgres_frame *frame)
{
    const struct postgres_options *options = &session->postgres->options;
    struct slice mechanism, message = frame->body;
    bool is_valid = frame->type == 'p' && session->phase != POSTGRES_CHECKING;
    if (is_valid && options->asks_cleartext)
        is_valid = wire_postgres_read_password(frame->body, &message);
    else if (is_valid && session->phase == POSTGRES_GREETED)
        is_valid = wire_postgres_read_sasl(frame->body, &mechanism, &message) &&
                   slice_equal_text(mechanism, MECHANISM);
    if (!is_valid) {
        postgres_fatal(session, "08P01", "The message is not the next one of the login.");
        return;
    }
    session->phase = POSTGRES_CHECKING;
    options->login->step(session->attempt, message);
}

/* --- startup packets -------------------------------------------------------------------------- */

static bool set(struct postgres_session *session, struct slice name, struct slice value,
                struct postgres_error *error)
{
    size_t index;
    return postgres_settings_find(name, &index, error) &&
           postgres_settings_set(&session->initial, index, value, &session->postgres->zones, error);
}

/* Takes a word of the parameter "options", in which a backslash protects a space. */
static bool take_word(struct slice *rest, struct text *out)
{
    size_t at = 0;
    text_clear(out);
    while (at < rest->size && rest->data[at] == ' ')
        at++;
    for (; at < rest->size && rest->data[at] != ' '; at++) {
        at += rest->data[at] == '\\' && at + 1 < rest->size;
        text_add(out, slice_make(&rest->data[at], 1));
    }
    *rest = slice_make(rest->data + at, rest->size - at);
    return out->size > 0 || out->failed;
}

/* Applies "-c name=value" and "--name=value". */
static bool set_options(struct postgres_session *session, struct slice rest,
                        struct postgres_error *error)
{
    struct text word = {0};
    bool is_valid = true;
    while (is_valid && take_word(&rest, &word)) {
        struct slice text = text_slice(&word);
        size_t start =
            slice_has_prefix_text(text, "-c") || slice_has_prefix_text(text, "--") ? 2 : 0;
        const char *sign = word.failed ? NULL : strchr(word.data, '=');
        if (sign)
            is_valid =
                set(session, slice_make(word.data + start, (size_t)(sign - word.data) - start),
                    slice_text(sign + 1), error);
        else if (word.failed || !slice_equal_text(text, "-c"))
            is_valid = postgres_command_fail(error, "42601",
                                             "The parameter options accepts only -c name=value.");
    }
    text_deinit(&word);
    return is_valid;
}

/* Tells the client the newest minor version, and the extensions that the server does not know. */
static void negotiate(struct postgres_session *session, const struct wire_postgres_startup *startup)
{
    struct slice rest = startup->parameters, name, value;
    struct text names = {0};
    uint32_t count = 0;
    while (wire_postgres_next_parameter(&rest, &name, &value))
        if (slice_has_prefix_text(name, "_pq_.")) {
            wire_postgres_add_string(&names, name);
            count++;
        }
    if (count > 0 || startup->minor > 0) {
        size_t at = wire_postgres_begin(&session->out, 'v');
        wire_postgres_add_int32(&session->out, 3 << 16);
        wire_postgres_add_int32(&session->out, count);
        text_add(&session->out, text_slice(&names));
        session->out.failed |= names.failed;
        wire_postgres_end(&session->out, at);
    }
    text_deinit(&names);
}

static bool take_parameters(struct postgres_session *session, struct slice rest,
                            struct postgres_error *error)
{
    struct slice name, value, user = SLICE_NULL, database = SLICE_NULL;
    while (wire_postgres_next_parameter(&rest, &name, &value)) {
        if (slice_equal_text(name, "user"))
            user = value;
        else if (slice_equal_text(name, "database"))
            database = value;
        else if (slice_equal_text(name, "options")
                     ? !set_options(session, value, error)
                     : !slice_has_prefix_text(name, "_pq_.") && !set(session, name, value, error))
            return false;
    }
    database = database.size > 0 ? database : user;
    if (user.size == 0 || MAX(user.size, database.size) > SECURITY_NAME_SIZE_MAX ||
        !text_is_utf8(user) || !text_is_utf8(database))
        return postgres_command_fail(error, "28000",
                                     "The startup packet has no valid user or database name.");
    text_add(&session->user, user);
    text_add(&session->database, database);
    return !(session->user.failed || session->database.failed) ||
           postgres_command_fail(error, "53200", "%s", err_text(ERR_NO_MEMORY));
}

static void take_login(struct postgres_session *session,
                       const struct wire_postgres_startup *startup)
{
    struct postgres_error error;
    if (session->tls && !conn_tls(session->conn)) {
        postgres_fatal(session, "28000", "This listener requires TLS. Set sslmode=verify-full.");
        return;
    }
    negotiate(session, startup);
    if (take_parameters(session, startup->parameters, &error))
        begin_login(session);
    else
        postgres_fatal(session, error.code, error.message.text);
}

/* A cancellation needs no TLS, because libpq before version 17 sends it without. */
static void take_cancel(struct postgres_session *session,
                        const struct wire_postgres_startup *startup)
{
    list_for_each (node, &session->postgres->sessions) {
        struct postgres_session *other = LIST_ENTRY(node, struct postgres_session, node);
        if (other->phase == POSTGRES_READY && other->id == startup->id &&
            CRYPTO_memcmp(&other->secret, &startup->secret, sizeof(other->secret)) == 0)
            postgres_job_cancel(other, "The statement was cancelled by the user.");
    }
    session->phase = POSTGRES_CLOSING;
    conn_close(session->conn);
}

/* Bytes behind the request were sent before the handshake, so an attacker may have added them. */
static void take_encryption(struct postgres_session *session, bool is_tls, bool has_more)
{
    bool *has_asked = is_tls ? &session->has_asked_tls : &session->has_asked_gss;
    if (*has_asked || has_more || conn_tls(session->conn)) {
        postgres_fatal(session, "08P01",
                       "The request for encryption is repeated, or data follows it.");
        return;
    }
    *has_asked = true;
    text_add_text(&session->out, is_tls && session->tls ? "S" : "N");
    postgres_flush(session);
    if (is_tls && session->tls && session->phase == POSTGRES_STARTING)
        conn_secure(session->conn, security_tls_context(session->tls), HANDSHAKE_MS);
}

static void take_packet(struct postgres_session *session, struct slice body, bool has_more)
{
    struct wire_postgres_startup startup;
    enum err err = wire_postgres_read_startup(body, &startup);
    if (err == ERR_UNSUPPORTED)
        postgres_fatal(session, "0A000", "The server supports only version 3.0 of the protocol.");
    else if (err)
        postgres_fatal(session, "08P01", "The startup packet is malformed.");
    else if (startup.request == WIRE_POSTGRES_LOGIN)
        take_login(session, &startup);
    else if (startup.request == WIRE_POSTGRES_CANCEL)
        take_cancel(session, &startup);
    else
        take_encryption(session, startup.request == WIRE_POSTGRES_TLS, has_more);
}

struct conn_taken postgres_startup_input(struct postgres_session *session, struct slice input)
{
    struct wire_postgres_frame frame;
    bool is_first = session->phase == POSTGRES_STARTING;
    enum err err = is_first ? wire_postgres_frame_startup(input, &frame)
                            : wire_postgres_frame(input, LOGIN_MESSAGE_SIZE_MAX, &frame);
    if (err == ERR_AGAIN)
        return (struct conn_taken){.wanted = frame.size};
    if (err)
        postgres_fatal(session, "08P01",
                       "The message has an invalid length. This port is for PostgreSQL clients.");
    else if (is_first)
        take_packet(session, frame.body, input.size > frame.size);
    else
        take_password(session, &frame);
    postgres_flush(session);
    return (struct conn_taken){.consumed = err ? input.size : frame.size};
}
