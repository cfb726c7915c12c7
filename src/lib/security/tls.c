// Creates one OpenSSL context per certificate from certificates, keys and rules.
// SPDX-License-Identifier: Apache-2.0
#include "lib/security/tls.h"

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <stdatomic.h>
#include <stdlib.h>

#include "lib/base/hex.h"
#include "lib/json/json.h"
#include "lib/security/certificate.h"
#include "lib/security/mapping.h"
#include "lib/security/staple.h"
#include "lib/security/tls_alert.h"
#include "lib/security/tls_keys.h"
#include "lib/security/tls_pin.h"

#define SESSION_ID ((const uint8_t *)"leat") /* sessions resume only within the same context */

/* Default ciphers, with the cheapest on CPUs with AES instructions first. */
#define CIPHERS_1_3 "TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256"

struct security_tls {
    _Atomic uint32_t refs;
    int64_t ends_ms;
    struct security_mapping *mapping;
    struct security_tls_peer peer;
    security_tls_admits_fn admits; /* NULL: every subject */
    void *admits_arg;
    size_t pin_count;
    uint8_t (*pins)[SECURITY_TLS_PIN_SIZE];
    struct slice staple; /* null if there is none or it is for another certificate */
    size_t context_count;
    SSL_CTX *contexts[SECURITY_TLS_KEYS_MAX]; /* one per certificate */
};

/* --- client certificates ---------------------------------------------------------------------- */

static struct security_tls_pin pin_of(X509 *certificate)
{
    struct security_tls_pin pin = {0};
    uint8_t *encoded = NULL;
    int size = certificate ? i2d_X509_PUBKEY(X509_get_X509_PUBKEY(certificate), &encoded) : 0;
    pin.is_set =
        size > 0 && EVP_Digest(encoded, (size_t)size, pin.digest, NULL, EVP_sha256(), NULL);
    OPENSSL_free(encoded);
    return pin;
}

struct security_tls_pin security_tls_pin_of(const struct ssl_st *ssl)
{
    return pin_of(SSL_get0_peer_certificate(ssl));
}

bool security_tls_pin_is_listed(const struct security_tls *tls, const struct security_tls_pin *pin)
{
    for (size_t i = 0; pin->is_set && i < tls->pin_count; i++)
        if (memcmp(tls->pins[i], pin->digest, SECURITY_TLS_PIN_SIZE) == 0)
            return true;
    return false;
}

static void add_digest(struct json_writer *w, const char *key,
                       const uint8_t digest[SECURITY_TLS_PIN_SIZE])
{
    json_raw(w, key, SLICE_LITERAL("\""));
    hex_add(w->out, slice_make(digest, SECURITY_TLS_PIN_SIZE));
    text_add_text(w->out, "\"");
}

static void add_certificate(struct json_writer *w, X509 *certificate)
{
    struct security_tls_pin pin = pin_of(certificate);
    uint8_t digest[EVP_MAX_MD_SIZE] = {0};
    struct text subject = {0};
    security_certificate_subject(certificate, &subject);
    bool has_digest = X509_digest(certificate, EVP_sha256(), digest, NULL);
    w->out->failed |= subject.failed || !pin.is_set || !has_digest;
    json_object(w, NULL);
    json_string_nonempty(w, "subject", text_slice(&subject));
    add_digest(w, "spki_sha256", pin.digest);
    add_digest(w, "cert_sha256", digest);
    json_end(w);
    text_deinit(&subject);
}

void security_tls_pin_describe(const struct ssl_st *ssl, const char *key, struct json_writer *w)
{
    X509 *first = SSL_get0_peer_certificate(ssl);
    STACK_OF(X509) *others = SSL_get_peer_cert_chain(ssl); /* at a server, without the first */
    if (!first)
        return;
    json_array(w, key);
    add_certificate(w, first);
    for (int i = 0; i < sk_X509_num(others); i++)
        add_certificate(w, sk_X509_value(others, i));
    json_end(w);
}

static bool is_pinned(const struct security_tls *tls, X509 *certificate)
{
    struct security_tls_pin pin = pin_of(certificate);
    return security_tls_pin_is_listed(tls, &pin);
}

static bool is_admitted(const struct security_tls *tls, X509 *certificate)
{
    struct text subject;
    if (tls->pin_count > 0 && !is_pinned(tls, certificate))
        return false;
    if (!tls->admits)
        return true;
    text_init(&subject);
    security_certificate_subject(certificate, &subject);
    bool is_known = !subject.failed && tls->admits(tls->admits_arg, text_slice(&subject));
    text_deinit(&subject);
    return is_known;
}

/* Called for each certificate of the chain, with the client's own last. */
static int verify(int is_fine, X509_STORE_CTX *store)
{
    SSL *ssl = X509_STORE_CTX_get_ex_data(store, SSL_get_ex_data_X509_STORE_CTX_idx());
    const struct security_tls *tls = SSL_CTX_get_app_data(SSL_get_SSL_CTX(ssl));
    if (!is_fine || X509_STORE_CTX_get_error_depth(store) > 0 ||
        is_admitted(tls, X509_STORE_CTX_get_current_cert(store)))
        return is_fine;
    X509_STORE_CTX_set_error(store, X509_V_ERR_CERT_REJECTED);
    return 0;
}

static bool has_issuer(const struct tls_keys *trusted, X509 *certificate)
{
    for (int i = 0; i < sk_X509_num(trusted->certificates); i++)
        if (X509_check_issued(sk_X509_value(trusted->certificates, i), certificate) == X509_V_OK)
            return true;
    return false;
}

static bool is_from_peer(X509_STORE_CTX *store, const X509 *certificate)
{
    const STACK_OF(X509) *sent = X509_STORE_CTX_get0_untrusted(store);
    for (int i = 0; i < sk_X509_num(sent); i++)
        if (sk_X509_value(sent, i) == certificate)
            return true;
    return false;
}

/* OpenSSL takes the first trusted certificate whose subject and key id fit, and tries no other if
 * that one has not signed. This function only selects the issuer; the chain is verified afterwards.
 * It checks no signature of the peer's own candidates, whose number the peer chooses. */
static int is_issuer(X509_STORE_CTX *store, X509 *certificate, X509 *issuer)
{
    int fit = X509_check_issued(issuer, certificate);
    if (fit != X509_V_OK && fit != X509_V_ERR_KEYUSAGE_NO_CERTSIGN)
        return 0;
    if (X509_self_signed(certificate, 0) == 1)
        return X509_cmp(certificate, issuer) == 0;
    if (is_from_peer(store, issuer))
        return 1;
    ERR_set_mark();
    bool has_signed = X509_verify(certificate, X509_get0_pubkey(issuer)) == 1;
    ERR_pop_to_mark();
    return has_signed;
}

static bool has_namesake(const struct tls_keys *trusted, int index)
{
    const X509 *certificate = sk_X509_value(trusted->certificates, index);
    for (int i = 0; i < index; i++)
        if (X509_subject_name_cmp(sk_X509_value(trusted->certificates, i), certificate) == 0)
            return true;
    return false;
}

/* Java and Go trust every certificate of a store, but OpenSSL trusts non-root certificates only
 * with X509_V_FLAG_PARTIAL_CHAIN. The flag is set only where needed, because it ends the verified
 * chain early, and the certificates above that point then get no OCSP check. */
static enum err add_anchors(SSL_CTX *context, const struct tls_keys *trusted)
{
    X509_STORE *store = SSL_CTX_get_cert_store(context);
    for (int i = 0; i < sk_X509_num(trusted->certificates); i++) {
        X509 *certificate = sk_X509_value(trusted->certificates, i);
        if (!X509_STORE_add_cert(store, certificate))
            return ERR_NO_MEMORY;
        if (X509_self_signed(certificate, 0) != 1 && !has_issuer(trusted, certificate))
            (void)X509_STORE_set_flags(store, X509_V_FLAG_PARTIAL_CHAIN);
        if (has_namesake(trusted, i))
            X509_STORE_set_check_issued(store, is_issuer);
    }
    return ERR_OK;
}

static enum err trust(SSL_CTX *context, const struct tls_keys *trusted)
{
    for (int i = 0; i < sk_X509_num(trusted->certificates); i++)
        if (!SSL_CTX_add_client_CA(context, sk_X509_value(trusted->certificates, i)))
            return ERR_NO_MEMORY;
    return add_anchors(context, trusted);
}

/* A listener that verifies no clients uses its CAs only to find the issuer for OCSP stapling, so an
 * unusable file is not an error. */
static enum err add_issuers(SSL_CTX *context, const struct security_tls_options *options)
{
    struct tls_keys trusted;
    struct diag ignored;
    enum err err = ERR_OK;
    if (!options->trusted.certificates.data)
        return ERR_OK;
    if (security_tls_keys_read(&options->trusted, false, &trusted, &ignored) == ERR_OK)
        err = add_anchors(context, &trusted);
    security_tls_keys_free(&trusted);
    ERR_clear_error();
    return err;
}

static enum err verify_clients(SSL_CTX *context, const struct security_tls_options *options,
                               struct diag *diag)
{
    struct tls_keys trusted;
    int mode = SSL_VERIFY_PEER;
    if (options->clients == SECURITY_TLS_CLIENTS_ANY)
        return add_issuers(context, options);
    if (options->clients == SECURITY_TLS_CLIENTS_REQUIRED)
        mode |= SSL_VERIFY_FAIL_IF_NO_PEER_CERT;
    SSL_CTX_set_verify(context, mode, verify);
    if (!options->trusted.certificates.data) {
        /* Do not fall back to the system's CAs, which issue certificates to anyone. */
        diag_set(diag, "client certificates are requested, but no CA is trusted: name the "
                       "authorities in ssl.truststore.location, or in ca_file of the block tls");
        return ERR_INVALID;
    }
    enum err err = security_tls_keys_read(&options->trusted, false, &trusted, diag);
    if (!err)
        err = trust(context, &trusted);
    security_tls_keys_free(&trusted);
    return err;
}

/* --- server certificates ---------------------------------------------------------------------- */

static int any_host_accept(int is_good, X509_STORE_CTX *store)
{
    int error = X509_STORE_CTX_get_error(store);
    if (is_good ||
        (error != X509_V_ERR_HOSTNAME_MISMATCH && error != X509_V_ERR_IP_ADDRESS_MISMATCH))
        return is_good;
    X509_STORE_CTX_set_error(store, X509_V_OK);
    return 1;
}

static bool knows_issuer(X509_STORE_CTX *store)
{
    STACK_OF(X509) *sent = X509_STORE_CTX_get0_untrusted(store);
    X509 *issuer = NULL;
    for (int i = 0; i < sk_X509_num(sent) && !issuer; i++)
        (void)X509_STORE_CTX_get1_issuer(&issuer, store, sk_X509_value(sent, i));
    X509_free(issuer);
    return issuer;
}

/* Parsing the system's bundle takes about 100 ms, and most contexts never need it. The system's
 * directory is read one certificate at a time, so the bundle is loaded only if that has no root.
 * The store's extra data marks that this has been done. */
static int verify_by_system(X509_STORE_CTX *store, void *arg)
{
    X509_STORE *trusted = X509_STORE_CTX_get0_store(store);
    CHECK(X509_STORE_lock(trusted));
    bool has_bundle = X509_STORE_get_ex_data(trusted, 0) != NULL;
    CHECK(X509_STORE_unlock(trusted));
    if (!has_bundle && !knows_issuer(store) && X509_STORE_set_default_paths(trusted)) {
        CHECK(X509_STORE_lock(trusted));
        (void)X509_STORE_set_ex_data(trusted, 0, trusted);
        CHECK(X509_STORE_unlock(trusted));
    }
    return X509_verify_cert(store);
}

static enum err verify_servers(SSL_CTX *context, const struct security_tls_options *options,
                               struct diag *diag)
{
    struct tls_keys trusted;
    SSL_CTX_set_verify(context, SSL_VERIFY_PEER,
                       options->skips_host_check ? any_host_accept : NULL);
    if (!options->trusted.certificates.data) {
        SSL_CTX_set_cert_verify_callback(context, verify_by_system, NULL);
        return SSL_CTX_set_default_verify_dir(context) ? ERR_OK : ERR_NO_MEMORY;
    }
    enum err err = security_tls_keys_read(&options->trusted, false, &trusted, diag);
    if (!err)
        err = add_anchors(context, &trusted);
    security_tls_keys_free(&trusted);
    return err;
}

/* --- own certificates ------------------------------------------------------------------------- */

/* SNI callback: selects the first certificate that matches the host, or else the default. */
static int select_by_sni(SSL *ssl, int *alert, void *arg)
{
    const struct security_tls *tls = arg;
    const char *name = SSL_get_servername(ssl, TLSEXT_NAMETYPE_host_name);
    for (size_t i = 0; name && i < tls->context_count; i++) {
        X509 *certificate = SSL_CTX_get0_certificate(tls->contexts[i]);
        if (X509_check_host(certificate, name, 0, 0, NULL) != 1)
            continue;
        SSL_set_SSL_CTX(ssl, tls->contexts[i]);
        break;
    }
    return SSL_TLSEXT_ERR_OK;
}

static enum err take_keys(struct security_tls *tls, SSL_CTX *context,
                          const struct security_tls_key *from, struct diag *diag)
{
    struct tls_keys keys;
    enum err err = security_tls_keys_read(from, true, &keys, diag);
    X509 *own = err ? NULL : sk_X509_shift(keys.certificates);
    if (own) {
        tls->ends_ms = MIN(tls->ends_ms, security_certificate_end_ms(own));
        ERR_clear_error();
        if (!SSL_CTX_use_certificate(context, own) || !SSL_CTX_use_PrivateKey(context, keys.key) ||
            !SSL_CTX_set1_chain(context, keys.certificates)) {
            diag_set(diag, "%s: OpenSSL rejects the certificate: %s", from->name,
                     ERR_reason_error_string(ERR_peek_error()));
            err = ERR_INVALID;
        }
    }
    X509_free(own);
    security_tls_keys_free(&keys);
    return err;
}

/* --- ciphers ---------------------------------------------------------------------------------- */

static void add_name(struct text *list, const char *name)
{
    text_add_format(list, "%s%s", list->size > 0 ? ":" : "", name);
}

/* OpenSSL uses its own cipher names and separate lists for TLS 1.3 and earlier versions. */
static enum err sort_ciphers(const char *names, struct text *old, struct text *new,
                             struct diag *diag)
{
    char name[80];
    while (*(names += strspn(names, ", "))) {
        size_t size = strcspn(names, ", ");
        if (size >= sizeof(name)) {
            diag_set(diag, "unrecognized cipher %.60s", names);
            return ERR_INVALID;
        }
        memcpy(name, names, size);
        name[size] = 0;
        names += size;
        const char *own = OPENSSL_cipher_name(name);
        if (strcmp(own, "(NONE)") == 0) {
            diag_set(diag, "unrecognized cipher %s", name);
            return ERR_INVALID;
        }
        add_name(strncmp(own, "TLS_", 4) == 0 ? new : old, own);
    }
    return old->failed || new->failed ? ERR_NO_MEMORY : ERR_OK;
}

static enum err set_ciphers(SSL_CTX *context, const struct security_tls_options *options,
                            struct diag *diag)
{
    struct text old, new;
    if (!options->ciphers)
        return SSL_CTX_set_ciphersuites(context, CIPHERS_1_3) ? ERR_OK : ERR_NO_MEMORY;
    text_init(&old);
    text_init(&new);
    enum err err = sort_ciphers(options->ciphers, &old, &new, diag);
    bool is_fine = err || ((old.size == 0 || SSL_CTX_set_cipher_list(context, old.data)) &&
                           SSL_CTX_set_ciphersuites(context, new.size > 0 ? new.data : ""));
    if (!is_fine)
        diag_set(diag, "OpenSSL has none of these ciphers: %.200s", options->ciphers);
    bool has_old = old.size > 0, has_new = new.size > 0;
    text_deinit(&old);
    text_deinit(&new);
    if (err || !is_fine)
        return err ? err : ERR_INVALID;
    /* Disable each protocol version that has no cipher. */
    if (!has_new)
        (void)SSL_CTX_set_max_proto_version(context, SECURITY_TLS_1_2);
    if (!has_old)
        (void)SSL_CTX_set_min_proto_version(context, SECURITY_TLS_1_3);
    return ERR_OK;
}

/* --- contexts --------------------------------------------------------------------------------- */

static enum err context_set(struct security_tls *tls, SSL_CTX *context, size_t index,
                            const struct security_tls_options *options, struct diag *diag)
{
    /* Without a policy, an outgoing handshake may outlive tls. */
    SSL_CTX_set_app_data(context, options->is_outgoing && !tls->peer.is_on ? NULL : tls);
    SSL_CTX_set_options(context, SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_COMPRESSION |
                                     SSL_OP_CIPHER_SERVER_PREFERENCE | SSL_OP_PRIORITIZE_CHACHA);
    SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF);
    if (tls->peer.is_on) /* a resumed session presents no certificate to check */
        SSL_CTX_set_options(context, SSL_OP_NO_TICKET);
    if (!options->is_outgoing) {
        SSL_CTX_set_tlsext_servername_callback(context, select_by_sni);
        SSL_CTX_set_tlsext_servername_arg(context, tls);
    }
    if (!SSL_CTX_set_min_proto_version(context, options->version_min) ||
        !SSL_CTX_set_max_proto_version(context, options->version_max) ||
        !SSL_CTX_set_num_tickets(context, tls->peer.is_on ? 0 : 1) ||
        !SSL_CTX_set_session_id_context(context, SESSION_ID, 4))
        return ERR_NO_MEMORY;
    if (tls->peer.is_on && !options->is_outgoing)
        security_tls_alert_prepare(context);
    if (options->curves && !SSL_CTX_set1_groups_list(context, options->curves)) {
        diag_set(diag, "OpenSSL does not have all of these curves: %.200s", options->curves);
        return ERR_INVALID;
    }
    enum err err = set_ciphers(context, options, diag);
    if (!err && index < options->key_count)
        err = take_keys(tls, context, &options->keys[index], diag);
    if (err)
        return err;
    return options->is_outgoing ? verify_servers(context, options, diag)
                                : verify_clients(context, options, diag);
}

static enum err contexts_make(struct security_tls *tls, const struct security_tls_options *options,
                              struct diag *diag)
{
    if (options->pin_count > 0) {
        tls->pins = calloc(options->pin_count, sizeof(*tls->pins));
        if (!tls->pins)
            return ERR_NO_MEMORY;
        memcpy(tls->pins, options->pins, options->pin_count * sizeof(*tls->pins));
        tls->pin_count = options->pin_count;
    }
    for (size_t i = 0; i < MAX(options->key_count, (size_t)1); i++) {
        SSL_CTX *context =
            SSL_CTX_new(options->is_outgoing ? TLS_client_method() : TLS_server_method());
        if (!context)
            return ERR_NO_MEMORY;
        tls->contexts[tls->context_count++] = context;
        enum err err = context_set(tls, context, i, options, diag);
        if (err)
            return err;
    }
    return ERR_OK;
}

/* Staples the OCSP response, unless it belongs to another certificate, such as the one before a
 * reload. */
static enum err take_staple(struct security_tls *tls, struct slice staple)
{
    uint8_t *copy = staple.size > 0 ? malloc(staple.size) : NULL;
    if (staple.size == 0)
        return ERR_OK;
    if (!copy)
        return ERR_NO_MEMORY;
    memcpy(copy, staple.data, staple.size);
    tls->staple = slice_make(copy, staple.size);
    if (!security_staple_use(tls->contexts[0], &tls->staple)) {
        free(copy);
        tls->staple = SLICE_NULL;
    }
    return ERR_OK;
}

enum err security_tls_new(const struct security_tls_options *options, struct security_tls **out,
                          struct diag *diag)
{
    struct security_tls *tls = calloc(1, sizeof(*tls));
    CHECK(options->is_outgoing
              ? options->key_count <= 1
              : options->key_count > 0 && options->key_count <= SECURITY_TLS_KEYS_MAX);
    if (!tls)
        return ERR_NO_MEMORY;
    tls->refs = 1;
    tls->ends_ms = INT64_MAX;
    tls->peer = options->peer;
    enum err err = security_mapping_new(options->rules, &tls->mapping, diag);
    if (!err)
        err = contexts_make(tls, options, diag);
    if (!err)
        err = take_staple(tls, options->staple);
    if (err)
        security_tls_unref(tls);
    else
        *out = tls;
    return err;
}

struct security_tls *security_tls_ref(struct security_tls *tls)
{
    atomic_fetch_add_explicit(&tls->refs, 1, memory_order_relaxed);
    return tls;
}

void security_tls_unref(struct security_tls *tls)
{
    if (!tls || atomic_fetch_sub(&tls->refs, 1) > 1)
        return;
    for (size_t i = 0; i < tls->context_count; i++)
        SSL_CTX_free(tls->contexts[i]);
    security_mapping_free(tls->mapping);
    free(tls->pins);
    free((void *)(uintptr_t)tls->staple.data);
    free(tls);
}

struct ssl_ctx_st *security_tls_context(struct security_tls *tls)
{
    SSL_CTX_up_ref(tls->contexts[0]);
    return tls->contexts[0];
}

bool security_tls_has_pins(const struct security_tls *tls)
{
    return tls->pin_count > 0;
}

bool security_tls_is_pinned(const struct security_tls *tls, const struct ssl_st *ssl)
{
    X509 *certificate = SSL_get0_peer_certificate(ssl);
    return certificate && is_pinned(tls, certificate);
}

bool security_tls_has_staple(const struct security_tls *tls)
{
    return tls->staple.size > 0;
}

int64_t security_tls_ends_ms(const struct security_tls *tls)
{
    return tls->ends_ms;
}

enum err security_tls_user(struct security_tls *tls, const struct ssl_st *ssl, struct text *out)
{
    struct text name;
    text_init(&name);
    enum err err = ERR_OK;
    if (security_certificate_name(ssl, &name))
        err = name.failed ? ERR_NO_MEMORY
                          : security_mapping_apply(tls->mapping, text_slice(&name), out);
    text_deinit(&name);
    return err;
}

const struct security_tls_peer *security_tls_peer(const struct ssl_st *ssl)
{
    static const struct security_tls_peer off = {.is_on = false};
    const struct security_tls *tls = SSL_CTX_get_app_data(SSL_get_SSL_CTX(ssl));
    return tls ? &tls->peer : &off;
}

enum err security_tls_check_replacement(const struct security_tls *before,
                                        const struct security_tls *after,
                                        const struct security_tls_changes *allowed,
                                        struct diag *diag)
{
    const X509 *old = SSL_CTX_get0_certificate(before->contexts[0]);
    const X509 *new = SSL_CTX_get0_certificate(after->contexts[0]);
    struct text names[2];
    enum err err = ERR_OK;
    if (!old || !new)
        return ERR_OK;
    text_init(&names[0]);
    text_init(&names[1]);
    security_certificate_subject(old, &names[0]);
    security_certificate_subject(new, &names[1]);
    if (names[0].failed || names[1].failed)
        err = ERR_NO_MEMORY;
    else if (!allowed->subject && !slice_equal(text_slice(&names[0]), text_slice(&names[1])))
        err = ERR_INVALID;
    if (err == ERR_INVALID)
        diag_set(diag,
                 "DistinguishedName does not match: %.*s was %.*s; ssl.allow.dn.changes=true "
                 "allows that",
                 (int)names[1].size, names[1].data, (int)names[0].size, names[0].data);
    text_deinit(&names[0]);
    text_deinit(&names[1]);
    if (err || allowed->hosts || security_certificate_has_names_of(new, old))
        return err;
    diag_set(diag, "SubjectAltNames do not match: the certificate lacks a name of the previous "
                   "one; ssl.allow.san.changes=true allows that");
    return ERR_INVALID;
}

void security_tls_describe(const struct ssl_st *ssl, struct security_tls_info *out)
{
    out->version = SSL_version(ssl) == SECURITY_TLS_1_3 ? "1.3" : "1.2";
    out->cipher = SSL_CIPHER_standard_name(SSL_get_current_cipher(ssl));
}

void security_tls_restrict(struct security_tls *tls, security_tls_admits_fn admits, void *arg)
{
    tls->admits = admits;
    tls->admits_arg = arg;
}
