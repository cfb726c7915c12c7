// TLS as the configuration has it, and the contexts that are made of it.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "base/arena.h"
#include "os/os.h"
#include "security/tls.h"
#include "server/conf.h"

/* Paths or texts; NULL: not given. */
struct server_tls_key {
    const char *certificates_file;
    const char *certificates; /* the text itself */
    const char *key_file;     /* neither this nor key: it stands with the certificates */
    const char *key;
    const char *password;
};

/* For which certificates clients get a status with them (OCSP): nats-server's modes. */
enum server_tls_staples {
    SERVER_TLS_STAPLES_NEVER,
    SERVER_TLS_STAPLES_AUTO,   /* those that demand it */
    SERVER_TLS_STAPLES_MUST,   /* the same; without a good one the server does not run */
    SERVER_TLS_STAPLES_ALWAYS, /* all, and without a good one the server does not run */
};

struct server_tls {
    const char *name;      /* of the listener or the block, for use in messages */
    bool is_outgoing;      /* as in struct security_tls_options */
    bool skips_host_check; /* likewise */
    struct server_tls_key *keys;
    size_t key_count;
    struct server_tls_key trusted; /* only certificates: who may sign those of the other side */
    enum security_tls_clients clients;
    int version_min;
    int version_max;
    const char *rules;   /* NULL: none */
    const char *ciphers; /* as in struct security_tls_options, like the next ones */
    const char *curves;
    const uint8_t (*pins)[SECURITY_TLS_PIN_SIZE];
    size_t pin_count;
    struct security_tls_peer peer;
    enum server_tls_staples staples;
    const char **responders; /* who knows the status; none: whom the certificate names */
    size_t responder_count;
    struct slice staple;                 /* the status that was fetched last; null: none */
    struct security_tls_changes allowed; /* to those who replace the certificate over Kafka's API */
};

/* Rules for clients' certificates that are looked up, before other ones are set. */
#define SERVER_TLS_PEER                                                                            \
    ((struct security_tls_peer){.timeout_ms = 2000, .skew_s = 30, .life_s = 3600})

/* With the defaults of all but keys. */
void server_tls_init(struct server_tls *tls, const char *name);
/* Everything that it points to lies in arena afterwards. ERR_NO_MEMORY. */
NODISCARD enum err server_tls_copy(const struct server_tls *from, struct arena *arena,
                                   struct server_tls *out);
/* Reads the files; on any thread. ERR_INVALID and what the kernel said, with words. */
NODISCARD enum err server_tls_open(const struct server_tls *tls, struct os *os,
                                   struct security_tls **out, struct diag *diag);
/* The same while settings are read. */
NODISCARD enum err server_tls_open_from(const struct server_tls *tls,
                                        const struct server_conf_source *source,
                                        struct security_tls **out, struct diag *diag);
/* A number that changes when one of the files does. */
uint64_t server_tls_stamp(const struct server_tls *tls, struct os *os);
