// Finds the server certificate's issuer and staples OCSP responses to handshakes.
// SPDX-License-Identifier: Apache-2.0
#include "lib/security/staple.h"

#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#define STATUS_REQUEST 5 /* the TLS extension that must-staple requires */
#define SKEW_SECONDS   300

static bool must_staple(const X509 *certificate)
{
    TLS_FEATURE *features =
        certificate ? X509_get_ext_d2i(certificate, NID_tlsfeature, NULL, NULL) : NULL;
    bool is_must = false;
    for (int i = 0; i < sk_ASN1_INTEGER_num(features) && !is_must; i++)
        is_must = ASN1_INTEGER_get(sk_ASN1_INTEGER_value(features, i)) == STATUS_REQUEST;
    TLS_FEATURE_free(features);
    return is_must;
}

bool security_staple_is_required(struct security_tls *tls)
{
    SSL_CTX *context = security_tls_context(tls);
    bool is_must = must_staple(SSL_CTX_get0_certificate(context));
    SSL_CTX_free(context);
    return is_must;
}

bool security_staple_is_required_of_peer(const struct ssl_st *ssl)
{
    return must_staple(SSL_get0_peer_certificate(ssl));
}

/* Finds the certificate's issuer in its chain or among the trusted client CAs. Returns a new
 * reference, or NULL. */
static X509 *issuer_of(SSL_CTX *context, X509 *certificate)
{
    STACK_OF(X509) *chain = NULL;
    (void)SSL_CTX_get0_chain_certs(context, &chain);
    for (int i = 0; i < sk_X509_num(chain); i++) {
        X509 *issuer = sk_X509_value(chain, i);
        if (X509_check_issued(issuer, certificate) == X509_V_OK)
            return X509_up_ref(issuer) ? issuer : NULL;
    }
    X509 *found = NULL;
    X509_STORE_CTX *search = X509_STORE_CTX_new();
    if (search && X509_STORE_CTX_init(search, SSL_CTX_get_cert_store(context), NULL, NULL))
        (void)X509_STORE_CTX_get1_issuer(&found, search, certificate);
    X509_STORE_CTX_free(search);
    return found;
}

/* Finds the server's own certificate and its issuer. The caller frees out->issuer. Returns false if
 * the issuer is unknown. */
static bool own(SSL_CTX *context, struct security_ocsp *out)
{
    out->certificate = SSL_CTX_get0_certificate(context);
    out->issuer = out->certificate ? issuer_of(context, out->certificate) : NULL;
    return out->issuer;
}

static enum err refuse(struct diag *diag)
{
    diag_set(diag, "the issuer of the certificate is not known: add its certificate to cert_file, "
                   "or to ca_file");
    return ERR_INVALID;
}

enum err security_staple_url(struct security_tls *tls, struct slice responder, struct text *out,
                             struct text *out_content, struct diag *diag)
{
    struct security_ocsp of;
    SSL_CTX *context = security_tls_context(tls);
    enum err err = own(context, &of) ? security_ocsp_url(&of, responder, out, out_content, diag)
                                     : refuse(diag);
    X509_free(of.issuer);
    SSL_CTX_free(context);
    return err;
}

enum err security_staple_read(struct security_tls *tls, struct slice der,
                              struct security_ocsp_status *out, struct diag *diag)
{
    struct security_ocsp of;
    SSL_CTX *context = security_tls_context(tls);
    enum err err =
        own(context, &of) ? security_ocsp_read(&of, der, SKEW_SECONDS, out, diag) : refuse(diag);
    X509_free(of.issuer);
    SSL_CTX_free(context);
    return err;
}

/* --- clients ---------------------------------------------------------------------------------- */

static int staple_callback(SSL *ssl, void *arg)
{
    const struct slice *der = arg;
    uint8_t *copy = OPENSSL_memdup(der->data, der->size);
    if (!copy)
        return SSL_TLSEXT_ERR_NOACK;
    SSL_set_tlsext_status_ocsp_resp(ssl, copy, (long)der->size);
    return SSL_TLSEXT_ERR_OK;
}

bool security_staple_use(struct ssl_ctx_st *context, const struct slice *der)
{
    struct security_ocsp of;
    bool is_own = own(context, &of) && security_ocsp_matches(&of, *der);
    X509_free(of.issuer);
    if (!is_own)
        return false;
    SSL_CTX_set_tlsext_status_cb(context, staple_callback);
    SSL_CTX_set_tlsext_status_arg(context, (void *)(uintptr_t)der);
    return true;
}
