// TLS contexts for listeners and outgoing connections, built from certificates and keys.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/text.h"

struct ssl_ctx_st; /* OpenSSL's SSL_CTX */
struct ssl_st;

enum security_tls_limit {
    SECURITY_TLS_KEYS_MAX = 64,
    SECURITY_TLS_PIN_SIZE = 32,
    SECURITY_TLS_1_2 = 0x0303,
    SECURITY_TLS_1_3 = 0x0304,
};

/* Whether clients must present a certificate. */
enum security_tls_clients {
    SECURITY_TLS_CLIENTS_ANY,       /* no certificate is requested */
    SECURITY_TLS_CLIENTS_REQUESTED, /* optional, but an invalid one is rejected */
    SECURITY_TLS_CLIENTS_REQUIRED,
};

/* The policy for OCSP checks of the other side's certificate. */
struct security_tls_peer {
    bool is_on;
    bool only_warns;         /* log failures but reject no client */
    bool allows_unknown;     /* accept the status "unknown" */
    bool allows_unreachable; /* accept if the responder is unreachable, unless known revoked */
    bool allows_invalid;     /* a responder that reports its own failure counts as unreachable */
    bool only_must_staple;   /* check only certificates with the must-staple extension */
    unsigned timeout_ms;     /* per OCSP request */
    unsigned skew_s;         /* allowed clock skew */
    unsigned life_s;         /* lifetime of a response without nextUpdate */
};

/* PEM data, or certificates and key together in PKCS#12 or JKS. */
struct security_tls_key {
    const char *name;          /* file or setting name, for messages */
    struct slice certificates; /* the server's certificate first, then its issuers */
    struct slice key;          /* null if the key is included in certificates */
    const char *password;      /* may be NULL */
    const char *key_password; /* tried for a private key that password does not open; may be NULL */
};

struct security_tls_options {
    /* Set for connections that this server opens. keys then holds at most one client certificate,
     * and trusted holds the CAs for servers (null: the system trust store). */
    bool is_outgoing;
    bool skips_host_check;               /* outgoing: do not verify the server's host name */
    const struct security_tls_key *keys; /* the first is the default without SNI */
    size_t key_count;
    enum security_tls_clients clients;
    struct security_tls_key trusted; /* certificates only: the CAs for clients */
    struct security_tls_peer peer;
    int version_min;
    int version_max;
    const char *ciphers; /* comma-separated IANA names; NULL for OpenSSL's default */
    const char *curves;  /* colon-separated OpenSSL names; NULL for its default */
    const uint8_t (*pins)[SECURITY_TLS_PIN_SIZE]; /* SHA-256 of the allowed client public keys */
    size_t pin_count;                             /* 0 disables pinning */
    struct slice
        staple; /* OCSP response for the first certificate (lib/security/staple.h), or null */
    struct slice rules; /* user name mapping (lib/security/mapping.h); empty uses the subject */
};

/* Immutable and reference-counted across cores. */
struct security_tls;

/* Takes a few milliseconds. Returns ERR_INVALID with a message in diag, or ERR_NO_MEMORY. */
enum err security_tls_new(const struct security_tls_options *options, struct security_tls **out,
                          struct diag *diag);
struct security_tls *security_tls_ref(struct security_tls *tls);
void security_tls_unref(struct security_tls *tls); /* NULL is allowed */
/* Returns a new reference for conn_secure. tls must live until the handshake is complete. */
struct ssl_ctx_st *security_tls_context(struct security_tls *tls);
/* Maps the client's certificate to a user name and appends it to out; appends nothing without a
 * certificate. Returns ERR_NOT_FOUND if no rule matches. Call it on core 0, where the handshakes of
 * Kafka clients run. */
enum err security_tls_user(struct security_tls *tls, const struct ssl_st *ssl, struct text *out);

bool security_tls_has_pins(const struct security_tls *tls);
/* Returns true if the connection's peer has a certificate whose key is among the pins of tls. The
 * handshake must be complete, and may have used another context. */
bool security_tls_is_pinned(const struct security_tls *tls, const struct ssl_st *ssl);

/* Returns the OCSP policy of a connection, valid as long as its context. */
const struct security_tls_peer *security_tls_peer(const struct ssl_st *ssl);

/* The ways in which a replacement certificate may differ from the old one. */
struct security_tls_changes {
    bool subject; /* another distinguished name */
    bool hosts;   /* fewer alternative names */
};

struct security_tls_info {
    const char *version; /* "1.3" */
    const char *cipher;  /* IANA's name */
};
/* Describes a connection whose handshake is complete. */
void security_tls_describe(const struct ssl_st *ssl, struct security_tls_info *out);
/* Validates that the new server certificate keeps the names of the old one, except for the changes
 * in `allowed`, so that clients can still verify the server. Returns ERR_INVALID with a message in
 * diag. */
enum err security_tls_check_replacement(const struct security_tls *before,
                                        const struct security_tls *after,
                                        const struct security_tls_changes *allowed,
                                        struct diag *diag);
/* Returns whether an OCSP response is stapled. */
bool security_tls_has_staple(const struct security_tls *tls);
/* Returns the earliest expiry of its certificates, in milliseconds since 1970. */
int64_t security_tls_ends_ms(const struct security_tls *tls);

/* Has the handshakes of a listener refuse a client unless `admits` accepts the subject of its
 * certificate. Call it before the context is used. `admits` runs on the handshake's core. */
typedef bool (*security_tls_admits_fn)(void *arg, struct slice subject);
void security_tls_restrict(struct security_tls *tls, security_tls_admits_fn admits, void *arg);
