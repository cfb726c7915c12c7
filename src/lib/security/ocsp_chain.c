// Splits a verified chain into pairs of certificate and issuer.
// SPDX-License-Identifier: Apache-2.0
#include "lib/security/ocsp_chain.h"

#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <stdlib.h>

struct link {
    struct security_ocsp of; /* owned references */
    uint8_t key[SECURITY_OCSP_CHAIN_KEY_SIZE];
};

struct security_ocsp_chain {
    X509 *own; /* owned reference; NULL if the client presented no certificate */
    size_t count;
    struct link links[];
};

static bool names_responder(X509 *certificate)
{
    STACK_OF(OPENSSL_STRING) *named = X509_get1_ocsp(certificate);
    bool has_any = sk_OPENSSL_STRING_num(named) > 0;
    X509_email_free(named);
    return has_any;
}

struct security_ocsp_chain *security_ocsp_chain_new(const struct ssl_st *ssl)
{
    STACK_OF(X509) *chain = SSL_get0_verified_chain(ssl);
    size_t size = (size_t)MAX(sk_X509_num(chain), 0);
    struct security_ocsp_chain *peer = calloc(1, sizeof(*peer) + size * sizeof(struct link));
    if (!peer)
        return NULL;
    if (sk_X509_num(chain) > 0 && X509_up_ref(sk_X509_value(chain, 0)))
        peer->own = sk_X509_value(chain, 0);
    for (int i = 0; i + 1 < sk_X509_num(chain); i++) {
        X509 *certificate = sk_X509_value(chain, i), *issuer = sk_X509_value(chain, i + 1);
        struct link *link = &peer->links[peer->count];
        if (!names_responder(certificate))
            continue;
        if (!X509_digest(certificate, EVP_sha256(), link->key, NULL) || !X509_up_ref(certificate)) {
            security_ocsp_chain_free(peer);
            return NULL;
        }
        CHECK(X509_up_ref(issuer));
        link->of = (struct security_ocsp){certificate, issuer};
        peer->count++;
    }
    return peer;
}

void security_ocsp_chain_free(struct security_ocsp_chain *peer)
{
    for (size_t i = 0; peer && i < peer->count; i++) {
        X509_free(peer->links[i].of.certificate);
        X509_free(peer->links[i].of.issuer);
    }
    if (peer)
        X509_free(peer->own);
    free(peer);
}

size_t security_ocsp_chain_count(const struct security_ocsp_chain *peer)
{
    return peer->count;
}

const struct security_ocsp *security_ocsp_chain_link(const struct security_ocsp_chain *peer,
                                                     size_t index)
{
    return &peer->links[index].of;
}

struct slice security_ocsp_chain_key(const struct security_ocsp_chain *peer, size_t index)
{
    return slice_make(peer->links[index].key, SECURITY_OCSP_CHAIN_KEY_SIZE);
}

void security_ocsp_chain_subject(const struct security_ocsp_chain *peer, struct text *out)
{
    char *subject = peer->own ? X509_NAME_oneline(X509_get_subject_name(peer->own), NULL, 0) : NULL;
    text_add_text(out, subject ? subject : "");
    OPENSSL_free(subject);
}
