// Builds a listener's SASL rules: users by name, and the keys that sign tokens.
// SPDX-License-Identifier: Apache-2.0
#include "server/settings/sasl.h"

#include <stdlib.h>

#include "kafka/kafka.h"
#include "lib/conf/conf_file.h"
#include "server/settings/settings.h"

/* A fixed seed is safe: user names come only from the configuration, so clients cannot cause
 * collisions. */
#define USERS_SEED UINT64_C(0x6c6561745f73736c)

struct server_sasl_rules {
    struct server_sasl_rules *next;
    struct kafka_sasl_rules kafka;
    struct map users;
    struct security_bearer bearer;
    struct kafka_jwks_source source;
    const struct server_tls *source_tls; /* set if source has an https URL */
    struct os *os;
    struct security_gssapi *gssapi;
    struct arena arena;
};

static enum err load_keys(struct server_sasl_rules *rules, const struct server_sasl *sasl,
                          struct os *os, struct diag *diag)
{
    struct conf_file file = {.os = os};
    struct conf_source source = conf_file_source(&file);
    struct slice set = SLICE_NULL;
    enum err err = source.read(source.arg, sasl->key_set_file, &rules->arena, &set, diag);
    if (err)
        return err;
    err = security_bearer_load(&rules->bearer, set, &rules->arena, diag);
    struct diag why = *diag;
    if (err == ERR_INVALID)
        diag_set(diag, "cannot use the keys in %s: %s", sasl->key_set_file, why.text);
    return err;
}

static enum err open_source_tls(const struct kafka_jwks_source *source, struct security_tls **out,
                                struct diag *diag)
{
    const struct server_sasl_rules *rules = CONTAINER_OF(source, struct server_sasl_rules, source);
    return server_tls_open(rules->source_tls, rules->os, out, diag);
}

/* Checks only explicit trust settings: loading the system's CAs would slow down startup. */
static enum err check_source_tls(const struct server_sasl_rules *rules, struct diag *diag)
{
    const struct server_tls *tls = rules->source_tls;
    struct security_tls *loaded = NULL;
    if (!tls->trusted.certificates_file && !tls->trusted.certificates)
        return ERR_OK;
    enum err err = open_source_tls(&rules->source, &loaded, diag);
    security_tls_unref(loaded);
    return err;
}

/* Loads the signing keys from a file, or sets up the URL from which the Kafka room fetches them. */
static enum err find_keys(struct server_sasl_rules *rules, const struct server_sasl *sasl,
                          struct os *os, struct diag *diag)
{
    if (!sasl->key_set_file && !sasl->key_set.url)
        return ERR_OK;
    rules->bearer = (struct security_bearer){
        .issuer = sasl->issuer,
        .audiences = sasl->audiences,
        .audience_count = sasl->audience_count,
        .subject_claim = sasl->subject_claim,
        .skew_ms = sasl->skew_ms,
    };
    rules->kafka.bearer = &rules->bearer;
    if (sasl->key_set_file)
        return load_keys(rules, sasl, os, diag);
    rules->source = sasl->key_set;
    rules->kafka.source = &rules->source;
    if (!sasl->key_set_tls)
        return ERR_OK;
    rules->source_tls = sasl->key_set_tls;
    rules->os = os;
    rules->source.open_tls = open_source_tls;
    return check_source_tls(rules, diag);
}

enum err server_sasl_open(struct server_sasl_all *all, const struct server_sasl *sasl,
                          struct os *os, const struct kafka_sasl_rules **out_rules,
                          struct diag *diag)
{
    struct server_sasl_rules *rules = calloc(1, sizeof(*rules));
    if (!rules)
        return ERR_NO_MEMORY;
    rules->next = all->newest;
    all->newest = rules;
    rules->kafka = (struct kafka_sasl_rules){
        .mechanism_count = sasl->mechanism_count,
        .users = &rules->users,
        .frame_size_max = sasl->frame_size_max,
        .failure_delay_ms = sasl->failure_delay_ms,
        .is_for_nodes = sasl->is_for_nodes,
    };
    memcpy(rules->kafka.mechanisms, sasl->mechanisms, sizeof(sasl->mechanisms));
    memcpy(rules->kafka.session_max_ms, sasl->session_max_ms, sizeof(sasl->session_max_ms));
    arena_init(&rules->arena, 0);
    map_init(&rules->users, USERS_SEED);
    for (size_t i = 0; i < sasl->user_count; i++)
        if (!map_put(&rules->users, sasl->users[i].name, (void *)(uintptr_t)&sasl->users[i], NULL))
            return ERR_NO_MEMORY;
    *out_rules = &rules->kafka;
    enum err err = find_keys(rules, sasl, os, diag);
    if (!err && sasl->gssapi.keytab)
        err = security_gssapi_open(&sasl->gssapi, &rules->gssapi, diag);
    rules->kafka.gssapi = rules->gssapi;
    return err;
}

static const struct server_sasl *find(const struct server_settings *settings, const char *listener)
{
    for (size_t i = 0; i < settings->kafka_listener_count; i++)
        if (strcmp(settings->kafka_listeners[i].name, listener) == 0)
            return settings->kafka_listeners[i].sasl;
    return NULL;
}

enum err server_sasl_reload(struct kafka *kafka, struct listener *const *listeners,
                            const struct server_settings *before,
                            const struct server_settings *settings)
{
    enum err err = ERR_OK;
    for (size_t i = 0; i < before->kafka_listener_count && listeners[i]; i++) {
        const struct server_sasl *sasl = find(settings, before->kafka_listeners[i].name);
        if (!sasl || sasl->is_for_nodes)
            continue;
        enum err one = kafka_users_change(kafka, listeners[i], sasl->users, sasl->user_count);
        err = err ? err : one;
    }
    return err;
}

void server_sasl_close(struct server_sasl_all *all)
{
    for (struct server_sasl_rules *next, *rules = all->newest; rules; rules = next) {
        next = rules->next;
        security_bearer_deinit(&rules->bearer);
        security_gssapi_close(rules->gssapi);
        map_deinit(&rules->users);
        arena_deinit(&rules->arena);
        free(rules);
    }
    all->newest = NULL;
}
