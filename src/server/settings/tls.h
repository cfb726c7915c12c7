// The TLS configuration, and the creation of TLS contexts from it.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/arena.h"
#include "lib/conf/conf.h"
#include "lib/os/os.h"
#include "lib/security/tls.h"

/* File paths or inline PEM; NULL if not given. */
struct server_tls_key {
    const char *certificates_file;
    const char *certificates; /* inline PEM */
    /* If both key_file and key are NULL, the private key is stored with the certificates. */
    const char *key_file;
    const char *key;
    const char *password;
    const char *key_password; /* as in struct security_tls_key */
};

/* OCSP stapling modes, as in nats-server. */
enum server_tls_staples {
    SERVER_TLS_STAPLES_NEVER,
    SERVER_TLS_STAPLES_AUTO,   /* certificates with Must-Staple */
    SERVER_TLS_STAPLES_MUST,   /* the same, and a good status is required to run */
    SERVER_TLS_STAPLES_ALWAYS, /* all certificates; a good status is required to run */
};

struct server_tls {
    const char *name;      /* listener or block name, for messages */
    bool is_outgoing;      /* as in struct security_tls_options */
    bool skips_host_check; /* likewise */
    struct server_tls_key *keys;
    size_t key_count;
    struct server_tls_key trusted; /* CA certificates for verifying the peer */
    enum security_tls_clients clients;
    int version_min;
    int version_max;
    const char *rules;   /* principal mapping rules, or NULL */
    const char *ciphers; /* this and the next fields: see struct security_tls_options */
    const char *curves;
    const uint8_t (*pins)[SECURITY_TLS_PIN_SIZE];
    size_t pin_count;
    struct security_tls_peer peer;
    enum server_tls_staples staples;
    bool is_staple_optional; /* whatever the mode, only a revocation stops the server */
    const char **responders; /* OCSP URLs; if empty, the certificate's own is used */
    size_t responder_count;
    struct slice staple;                 /* latest OCSP response, or null */
    struct security_tls_changes allowed; /* changes allowed through Kafka's admin API */
};

/* Defaults for OCSP checks of client certificates. */
#define SERVER_TLS_PEER                                                                            \
    ((struct security_tls_peer){.timeout_ms = 2000, .skew_s = 30, .life_s = 3600})

/* Sets the defaults for everything except keys. */
void server_tls_init(struct server_tls *tls, const char *name);
/* Makes a deep copy in arena. May return ERR_NO_MEMORY. */
enum err server_tls_copy(const struct server_tls *from, struct arena *arena,
                         struct server_tls *out);
/* Reads the files and creates a context, on any thread. Returns ERR_INVALID or a file system error,
 * with a message in diag. */
enum err server_tls_open(const struct server_tls *tls, struct os *os, struct security_tls **out,
                         struct diag *diag);
/* The same, but reads through source; used while the settings are loaded. */
enum err server_tls_open_from(const struct server_tls *tls, const struct conf_source *source,
                              struct security_tls **out, struct diag *diag);
/* Appends the first key with its certificates, and the trusted certificates, as PEM that Java
 * reads. Errors as in server_tls_open(). */
enum err server_tls_export(const struct server_tls *tls, struct os *os, struct text *out_keys,
                           struct text *out_trusted, struct diag *diag);
/* Returns whether a certificate is trusted by both. Unreadable files count as empty. */
bool server_tls_share_authority(const struct server_tls *one, const struct server_tls *other,
                                struct os *os);
/* Returns a fingerprint that changes whenever one of the files changes. */
uint64_t server_tls_stamp(const struct server_tls *tls, struct os *os);
