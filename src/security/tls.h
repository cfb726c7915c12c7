// What listeners and outgoing connections need for TLS, made from certificates and keys as read.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "base/text.h"

struct ssl_ctx_st; /* OpenSSL's SSL_CTX */
struct ssl_st;

enum security_tls_limit {
    SECURITY_TLS_KEYS_MAX = 64,
    SECURITY_TLS_PIN_SIZE = 32,
    SECURITY_TLS_1_2 = 0x0303,
    SECURITY_TLS_1_3 = 0x0304,
};

/* Whether clients show a certificate. */
enum security_tls_clients {
    SECURITY_TLS_CLIENTS_ANY,       /* they are not asked for one */
    SECURITY_TLS_CLIENTS_REQUESTED, /* who has none is let in; a wrong one is not */
    SECURITY_TLS_CLIENTS_REQUIRED,
};

/* Whether clients' certificates are looked up (OCSP), and what of it counts. */
struct security_tls_peer {
    bool is_on;
    bool only_warns;     /* nobody is refused */
    bool takes_unknown;  /* a certificate that its issuer does not know */
    bool takes_silence;  /* nobody answers, and it was not revoked before */
    unsigned timeout_ms; /* of a question */
    unsigned skew_s;     /* between the clocks */
    unsigned life_s;     /* of a status that does not say when there is a newer one */
};

/* Texts in PEM, or certificates and key together in PKCS#12. */
struct security_tls_key {
    const char *name;          /* for what is said about it: a file, a setting */
    struct slice certificates; /* the server's own first, then those who signed it */
    struct slice key;          /* null: it stands with the certificates */
    const char *password;      /* NULL: none */
};

struct security_tls_options {
    bool is_outgoing; /* keys: one at most, for servers that want a certificate; trusted: who may
                         sign those of servers, null: whom the system trusts */
    bool skips_host_check; /* outgoing: a trusted certificate need not name the server's host */
    const struct security_tls_key *keys; /* the first is for clients that name nobody */
    size_t key_count;
    enum security_tls_clients clients;
    struct security_tls_key trusted; /* only certificates: who may sign those of clients */
    struct security_tls_peer peer;
    int version_min;
    int version_max;
    const char *ciphers; /* IANA's names with commas between them; NULL: OpenSSL's choice */
    const char *curves;  /* OpenSSL's names with colons; NULL: its choice */
    const uint8_t (*pins)[SECURITY_TLS_PIN_SIZE]; /* SHA-256 of public keys that clients may have */
    size_t pin_count;                             /* 0: any */
    struct slice staple; /* security/staple.h: status of the first certificate; null: none */
    struct slice rules;  /* security/mapping.h: names of users; empty: that of the certificate */
};

/* Does not change; counted across cores. */
struct security_tls;

/* ERR_INVALID with words, ERR_NO_MEMORY. Computes for some milliseconds. */
NODISCARD enum err security_tls_new(const struct security_tls_options *options,
                                    struct security_tls **out, struct diag *diag);
struct security_tls *security_tls_ref(struct security_tls *tls);
void security_tls_unref(struct security_tls *tls); /* NULL is allowed */
/* One reference for conn_secure. tls has to live until the handshake is over. */
struct ssl_ctx_st *security_tls_context(struct security_tls *tls);
/* The user that the client's certificate names, by the rules: appended to out, nothing if there is
 * no certificate. ERR_NOT_FOUND: no rule fits. On core 0, where handshakes of Kafka's clients are.
 */
NODISCARD enum err security_tls_user(struct security_tls *tls, const struct ssl_st *ssl,
                                     struct text *out);

/* How the client of an accepted connection is looked up; lives as long as its context. */
const struct security_tls_peer *security_tls_peer(const struct ssl_st *ssl);

/* What a certificate may have that replaces another one. */
struct security_tls_changes {
    bool subject; /* another distinguished name */
    bool hosts;   /* fewer alternative names */
};

struct security_tls_facts {
    const char *version; /* "1.3" */
    const char *cipher;  /* IANA's name */
};
/* Of a connection whose handshake is over. */
void security_tls_describe(const struct ssl_st *ssl, struct security_tls_facts *out);
/* Whether the names of the server's certificate go on, so that clients who compare them notice
 * nothing. ERR_INVALID with words. */
NODISCARD enum err security_tls_follows(const struct security_tls *before,
                                        const struct security_tls *after,
                                        const struct security_tls_changes *allowed,
                                        struct diag *diag);
/* Whether clients get the status of its certificate. */
bool security_tls_has_staple(const struct security_tls *tls);
/* When the first of its certificates ends, in milliseconds since 1970. */
int64_t security_tls_ends_ms(const struct security_tls *tls);
