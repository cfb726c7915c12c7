// The SASL configuration, and the listener rules that are built from it.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "kafka/sasl.h"
#include "lib/os/os.h"
#include "server/settings/tls.h"

/* connection.failed.authentication.delay.ms */
#define SERVER_SASL_FAILURE_DELAY_MS 100

/* Its strings and arrays live as long as the settings. */
struct server_sasl {
    enum security_sasl_mechanism mechanisms[SECURITY_SASL_COUNT];
    size_t mechanism_count;
    int64_t session_max_ms[SECURITY_SASL_COUNT];
    const struct kafka_sasl_user *users; /* names are unique */
    size_t user_count;
    const char *key_set_file;             /* JWKS file for OAUTHBEARER, or NULL */
    struct kafka_jwks_source key_set;     /* remote JWKS; url is NULL if unused */
    const struct server_tls *key_set_tls; /* set if key_set has an https URL */
    struct slice issuer;                  /* this and the next fields: see struct security_bearer */
    const struct slice *audiences;
    size_t audience_count;
    struct slice subject_claim;
    int64_t skew_ms;
    struct security_gssapi_options gssapi; /* disabled if keytab is NULL */
    int32_t frame_size_max;
    int32_t failure_delay_ms;
    /* Only `users` can log in. A reload keeps them, because it also keeps the outgoing login. */
    bool is_for_nodes;
};

/* The rules of all listeners; initially zeroed. */
struct server_sasl_all {
    struct server_sasl_rules *newest;
};

/* Builds a listener's rules. sasl must outlive them; *out_rules is valid until server_sasl_close().
 * Returns ERR_INVALID or an error from reading the key file, with a message in diag. */
enum err server_sasl_open(struct server_sasl_all *all, const struct server_sasl *sasl,
                          struct os *os, const struct kafka_sasl_rules **out_rules,
                          struct diag *diag);
struct kafka;
struct listener;
struct server_settings;
/* Applies the users in settings to the listeners that still exist there. listeners is in the order
 * of before. On ERR_NO_MEMORY some listeners keep their old users. */
enum err server_sasl_reload(struct kafka *kafka, struct listener *const *listeners,
                            const struct server_settings *before,
                            const struct server_settings *settings);
/* Call when no connection uses the rules any more. */
void server_sasl_close(struct server_sasl_all *all);
