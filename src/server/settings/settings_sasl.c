// Reads sasl.*: mechanisms, JAAS entries, tokens and sessions.
// SPDX-License-Identifier: Apache-2.0
#include "server/settings/settings_sasl.h"

#include <ctype.h>
#include <stdio.h>
#include <strings.h>

#include "lib/http/url.h"
#include "lib/security/jaas.h"
#include "lib/security/kerberos_rules.h"
#include "server/settings/sasl.h"
#include "server/settings/settings_jaas.h"
#include "server/settings/settings_kafka.h"
#include "server/settings/settings_listeners.h"
#include "server/settings/settings_security.h"
#include "server/settings/settings_users.h"

#define SHOWN              ((size_t)80)
#define FRAME_SIZE_DEFAULT 524288
#define SKEW_SECONDS       30
#define FILE_URL           "file:"
#define KEYS_SETTING       "sasl.oauthbearer.jwks.endpoint.url"
#define KEYS_REFRESH_MS    3600000 /* Kafka's defaults */
#define KEYS_RETRY_MS      100
#define KEYS_RETRY_MAX_MS  10000
#define MECHANISMS         "PLAIN, SCRAM-SHA-256, SCRAM-SHA-512, OAUTHBEARER and GSSAPI"
#define KERBEROS_EXAMPLE                                                                           \
    "com.sun.security.auth.module.Krb5LoginModule required useKeyTab=true "                        \
    "keyTab=\"/etc/leat/kafka.keytab\" principal=\"kafka/host.example.org@EXAMPLE.ORG\";"

struct walk {
    struct server_settings *settings;
    const struct server_kafka_listener *listener;
    struct server_sasl *sasl;
    struct diag *diag;
};

/* Finds a listener's setting, preferring the mechanism-specific form ("plain.sasl.jaas.config") if
 * mechanism is given. */
static const struct conf_pair *find(const struct walk *walk, const char *mechanism,
                                    const char *setting)
{
    char name[96];
    const struct conf_pair *pair = NULL;
    if (mechanism) {
        (void)snprintf(name, sizeof(name), "%s.%s", mechanism, setting);
        pair = server_settings_security_get(walk->settings, walk->listener->name, name);
    }
    return pair ? pair
                : server_settings_security_get(walk->settings, walk->listener->name, setting);
}

static struct slice text_of(const struct walk *walk, const char *setting)
{
    const struct conf_pair *pair = find(walk, NULL, setting);
    return pair ? pair->value.text : SLICE_NULL;
}

static enum err read_number(const struct walk *walk, const struct conf_pair *pair,
                            const char *setting, int64_t most, int64_t *out)
{
    int64_t number;
    if (!pair)
        return ERR_OK;
    if (server_settings_kafka_number(&pair->value, setting, &number) != ERR_OK)
        return server_settings_kafka_complain(&pair->value, setting, walk->diag);
    if (number < 0 || number > most)
        return conf_complain(walk->diag, &pair->value.place, "%s must be between 0 and %lld",
                             setting, (long long)most);
    *out = number;
    return ERR_OK;
}

/* --- mechanisms ------------------------------------------------------------------------------- */

static bool is_enabled(const struct server_sasl *sasl, enum security_sasl_mechanism mechanism)
{
    for (size_t i = 0; i < sasl->mechanism_count; i++)
        if (sasl->mechanisms[i] == mechanism)
            return true;
    return false;
}

static enum err read_mechanisms(const struct walk *walk)
{
    static const enum security_sasl_mechanism usual[] = {
        SECURITY_SASL_SCRAM_SHA_512, SECURITY_SASL_SCRAM_SHA_256, SECURITY_SASL_PLAIN};
    const struct conf_pair *pair = find(walk, NULL, "sasl.enabled.mechanisms");
    bool has_users = server_settings_users_exist(walk->settings, walk->listener->name);
    struct server_sasl *sasl = walk->sasl;
    struct slice list = pair ? pair->value.text : SLICE_NULL, word;
    if (!pair && !has_users)
        sasl->mechanisms[sasl->mechanism_count++] = SECURITY_SASL_GSSAPI; /* Kafka's default */
    for (size_t i = 0; i < COUNT_OF(usual) && !pair && has_users; i++)
        sasl->mechanisms[sasl->mechanism_count++] = usual[i];
    while ((word = server_settings_listeners_take(&list, ",")).data) {
        enum security_sasl_mechanism mechanism;
        if (!security_sasl_find(word, &mechanism))
            return conf_complain(walk->diag, &pair->value.place,
                                 "there is no mechanism %.*s: choose from " MECHANISMS,
                                 (int)MIN(word.size, SHOWN), (const char *)word.data);
        if (!is_enabled(sasl, mechanism))
            sasl->mechanisms[sasl->mechanism_count++] = mechanism;
    }
    return ERR_OK;
}

/* Returns the mechanism as a setting prefix: "plain", "scram-sha-256". */
static const char *lower_name(enum security_sasl_mechanism mechanism, char out[32])
{
    (void)snprintf(out, 32, "%s", security_sasl_name(mechanism));
    for (char *at = out; *at; at++)
        *at = (char)tolower((unsigned char)*at);
    return out;
}

static enum err read_sessions(const struct walk *walk)
{
    static const char setting[] = "connections.max.reauth.ms";
    char name[32];
    enum err err = ERR_OK;
    for (unsigned i = 0; i < SECURITY_SASL_COUNT && !err; i++)
        err = read_number(walk,
                          find(walk, lower_name((enum security_sasl_mechanism)i, name), setting),
                          setting, INT64_MAX, &walk->sasl->session_max_ms[i]);
    return err;
}

/* --- JAAS entries and users ------------------------------------------------------------------- */

static bool ends_with(struct slice text, const char *end)
{
    size_t size = strlen(end);
    return text.size >= size && memcmp(text.data + text.size - size, end, size) == 0;
}

static enum err parse_jaas(const struct walk *walk, const struct conf_pair *pair,
                           struct security_jaas *out)
{
    enum err err = security_jaas_parse(pair->value.text, &walk->settings->arena, out, walk->diag);
    struct diag why = *walk->diag;
    if (err == ERR_INVALID)
        return conf_complain(walk->diag, &pair->value.place,
                             "sasl.jaas.config is not an entry like 'org.apache.kafka."
                             "common.security.plain.PlainLoginModule required "
                             "user_alice=\"secret\";': %s",
                             why.text);
    return err;
}

/* Finds the entry of a login module in sasl.jaas.config or, without that setting, in the JAAS file.
 * The class name is null if there is no entry. */
static enum err find_entry(const struct walk *walk, const char *mechanism, const char *class_end,
                           struct server_jaas_entry *out)
{
    const struct conf_pair *pair = find(walk, mechanism, "sasl.jaas.config");
    if (!pair)
        return server_settings_jaas_find(walk->settings, walk->listener->name, class_end, out,
                                         walk->diag);
    out->place = pair->value.place;
    return parse_jaas(walk, pair, &out->module);
}

static enum err read_users(const struct walk *walk)
{
    const struct server_sasl *sasl = walk->sasl;
    struct server_users_input input = {
        .listener = walk->listener,
        .has_plain = is_enabled(sasl, SECURITY_SASL_PLAIN),
        .has_scram = is_enabled(sasl, SECURITY_SASL_SCRAM_SHA_256) ||
                     is_enabled(sasl, SECURITY_SASL_SCRAM_SHA_512),
        .allows_file = !find(walk, NULL, "plain.sasl.jaas.config"),
    };
    input.setting = input.has_plain ? find(walk, "plain", "sasl.jaas.config") : NULL;
    enum err err = input.setting ? parse_jaas(walk, input.setting, &input.module) : ERR_OK;
    if (err)
        return err;
    if (!ends_with(input.module.class_name, ".PlainLoginModule"))
        input.setting = NULL;
    return server_settings_users(walk->settings, &input, walk->sasl, walk->diag);
}

/* --- Kerberos --------------------------------------------------------------------------------- */

/* Returns the option's value as a C string, or NULL if absent. The last duplicate wins. */
static const char *jaas_option(const struct walk *walk, const struct security_jaas *jaas,
                               const char *key)
{
    struct slice found = SLICE_NULL;
    for (size_t i = 0; i < jaas->option_count; i++)
        if (slice_equal_text(jaas->options[i].key, key))
            found = jaas->options[i].value;
    return found.size > 0 ? (const char *)arena_copy(&walk->settings->arena, found).data : NULL;
}

/* Clients request tickets by service name, so the name must match the principal of the key. */
static enum err check_service(const struct walk *walk, const char *principal)
{
    static const char setting[] = "sasl.kerberos.service.name";
    const struct conf_pair *pair = find(walk, NULL, setting);
    size_t size = strcspn(principal, "/@");
    if (!pair || slice_equal(pair->value.text, slice_make(principal, size)))
        return ERR_OK;
    return conf_complain(walk->diag, &pair->value.place,
                         "%s is %.*s, but the principal of the server is %.200s", setting,
                         (int)MIN(pair->value.text.size, SHOWN),
                         (const char *)pair->value.text.data, principal);
}

static enum err read_rules(const struct walk *walk)
{
    static const char setting[] = "sasl.kerberos.principal.to.local.rules";
    const struct conf_pair *pair = find(walk, NULL, setting);
    struct diag why = {""};
    struct slice rules = pair ? pair->value.text : SLICE_NULL;
    enum err err = security_kerberos_rules_check(rules, &why);
    walk->sasl->gssapi.rules = rules;
    return err == ERR_INVALID
               ? conf_complain(walk->diag, &pair->value.place, "%s: %s", setting, why.text)
               : err;
}

static enum err read_kerberos(const struct walk *walk)
{
    struct security_gssapi_options *gssapi = &walk->sasl->gssapi;
    struct server_jaas_entry entry;
    if (!is_enabled(walk->sasl, SECURITY_SASL_GSSAPI))
        return ERR_OK;
    enum err err = find_entry(walk, "gssapi", ".Krb5LoginModule", &entry);
    if (err)
        return err;
    if (!entry.module.class_name.data)
        return conf_complain(
            walk->diag, &walk->listener->place,
            "the listener %.80s has no Kerberos key for GSSAPI, which is Kafka's default%s: set "
            "sasl.enabled.mechanisms to PLAIN, SCRAM-SHA-256, SCRAM-SHA-512 or OAUTHBEARER, or "
            "configure Kerberos with sasl.jaas.config=" KERBEROS_EXAMPLE,
            walk->listener->name, server_settings_jaas_why(walk->settings));
    gssapi->keytab = jaas_option(walk, &entry.module, "keyTab");
    gssapi->principal = jaas_option(walk, &entry.module, "principal");
    if (!ends_with(entry.module.class_name, ".Krb5LoginModule") || !gssapi->keytab ||
        !gssapi->principal)
        return conf_complain(walk->diag, &entry.place,
                             "for GSSAPI, sasl.jaas.config must name a key: " KERBEROS_EXAMPLE);
    err = check_service(walk, gssapi->principal);
    return err ? err : read_rules(walk);
}

/* --- tokens ----------------------------------------------------------------------------------- */

static enum err read_audiences(const struct walk *walk)
{
    struct slice list = text_of(walk, "sasl.oauthbearer.expected.audience"), word;
    size_t count = 1;
    for (size_t i = 0; i < list.size; i++)
        count += list.data[i] == ',';
    struct slice *audiences = arena_alloc_array(&walk->settings->arena, count, sizeof(*audiences));
    if (!audiences)
        return ERR_NO_MEMORY;
    walk->sasl->audiences = audiences;
    while ((word = server_settings_listeners_take(&list, ",")).data)
        audiences[walk->sasl->audience_count++] = word;
    return ERR_OK;
}

/* As in Kafka, the TLS settings for the JWKS endpoint are options of the JAAS entry. */
static enum err apply_source_option(const struct walk *walk, const struct conf_place *place,
                                    const struct security_jaas_option *option,
                                    struct server_tls *tls)
{
    static const char name_check[] = "ssl.endpoint.identification.algorithm";
    const struct {
        const char *name;
        const char **place; /* NULL: ignored, the type is detected from the file */
    } known[] = {
        {"ssl.truststore.location", &tls->trusted.certificates_file},
        {"ssl.truststore.certificates", &tls->trusted.certificates},
        {"ssl.truststore.password", &tls->trusted.password},
        {"ssl.truststore.type", NULL},
        {"ssl.keystore.location", &tls->keys->certificates_file},
        {"ssl.keystore.certificate.chain", &tls->keys->certificates},
        {"ssl.keystore.key", &tls->keys->key},
        {"ssl.keystore.password", &tls->keys->password},
        {"ssl.key.password", &tls->keys->key_password},
        {"ssl.keystore.type", NULL},
    };
    if (option->key.size < 4 || memcmp(option->key.data, "ssl.", 4) != 0 ||
        (slice_equal_text(option->key, name_check) && slice_equal_text(option->value, "https")))
        return ERR_OK;
    for (size_t i = 0; i < COUNT_OF(known); i++) {
        if (!slice_equal_text(option->key, known[i].name))
            continue;
        if (known[i].place)
            *known[i].place = (const char *)arena_copy(&walk->settings->arena, option->value).data;
        return known[i].place && !*known[i].place ? ERR_NO_MEMORY : ERR_OK;
    }
    return conf_complain(walk->diag, place,
                         "the option %.*s of sasl.jaas.config is not implemented: remove it",
                         (int)MIN(option->key.size, SHOWN), (const char *)option->key.data);
}

static enum err read_source_tls(const struct walk *walk)
{
    static const char class_end[] = ".OAuthBearerLoginModule";
    struct server_tls *tls = arena_alloc(&walk->settings->arena, sizeof(*tls));
    struct server_jaas_entry entry;
    if (!tls)
        return ERR_NO_MEMORY;
    server_tls_init(tls, KEYS_SETTING);
    tls->is_outgoing = true;
    tls->keys = arena_alloc_array(&walk->settings->arena, 1, sizeof(*tls->keys));
    enum err err = tls->keys ? find_entry(walk, "oauthbearer", class_end, &entry) : ERR_NO_MEMORY;
    if (!err && !ends_with(entry.module.class_name, class_end))
        entry.module.option_count = 0; /* the entry is for another mechanism */
    for (size_t i = 0; !err && i < entry.module.option_count; i++)
        err = apply_source_option(walk, &entry.place, &entry.module.options[i], tls);
    if (!err && !tls->keys->password)
        tls->keys->password = tls->keys->key_password;
    tls->key_count = !err && (tls->keys->certificates_file || tls->keys->certificates) ? 1 : 0;
    walk->sasl->key_set_tls = tls;
    return err;
}

static enum err read_source(const struct walk *walk, const struct conf_value *address)
{
    struct http_url url;
    struct kafka_jwks_source *source = &walk->sasl->key_set;
    struct {
        const char *setting;
        int64_t value;
    } times[] = {
        {"sasl.oauthbearer.jwks.endpoint.refresh.ms", KEYS_REFRESH_MS},
        {"sasl.oauthbearer.jwks.endpoint.retry.backoff.ms", KEYS_RETRY_MS},
        {"sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms", KEYS_RETRY_MAX_MS},
    };
    if (!http_url_parse(address->text, &url))
        return conf_complain(walk->diag, &address->place,
                             KEYS_SETTING
                             " must be an address such as https://login.example.org/keys, "
                             "or a file: file:///etc/leat/keys.json");
    for (size_t i = 0; i < COUNT_OF(times); i++) {
        enum err err = read_number(walk, find(walk, "oauthbearer", times[i].setting),
                                   times[i].setting, INT32_MAX, &times[i].value);
        if (err)
            return err;
    }
    source->url = (const char *)address->text.data;
    source->refresh_ms = (uint64_t)MAX(times[0].value, (int64_t)1);
    source->retry_ms = (uint64_t)times[1].value;
    source->retry_max_ms = (uint64_t)times[2].value;
    return url.is_secure ? read_source_tls(walk) : ERR_OK;
}

/* Kafka accepts unsigned tokens by default; Leat requires a key set. */
static enum err read_tokens(const struct walk *walk)
{
    static const char skew[] = "sasl.oauthbearer.clock.skew.seconds";
    const struct conf_pair *url = find(walk, "oauthbearer", KEYS_SETTING);
    struct server_sasl *sasl = walk->sasl;
    int64_t skew_seconds = SKEW_SECONDS;
    if (!is_enabled(sasl, SECURITY_SASL_OAUTHBEARER))
        return ERR_OK;
    if (!url)
        return conf_complain(walk->diag, &walk->listener->place,
                             "OAUTHBEARER needs the keys that sign tokens (JWKS): set " KEYS_SETTING
                             "=https://login.example.org/keys");
    const char *path = (const char *)url->value.text.data;
    bool is_file = strncasecmp(path, FILE_URL, strlen(FILE_URL)) == 0;
    path += is_file ? strlen(FILE_URL) : 0;
    if (is_file)
        sasl->key_set_file = strncmp(path, "///", 3) == 0 ? path + 2 : path;
    sasl->issuer = text_of(walk, "sasl.oauthbearer.expected.issuer");
    sasl->subject_claim = text_of(walk, "sasl.oauthbearer.sub.claim.name");
    enum err err = is_file ? ERR_OK : read_source(walk, &url->value);
    if (!err)
        err = read_number(walk, find(walk, NULL, skew), skew, 86400, &skew_seconds);
    sasl->skew_ms = skew_seconds * 1000;
    return err ? err : read_audiences(walk);
}

/* Rejects custom callback handlers, which might admit different clients than Leat would. */
static enum err check_handlers(const struct walk *walk)
{
    static const char setting[] = "sasl.server.callback.handler.class";
    static const char known[] = "OAuthBearerValidatorCallbackHandler";
    char name[32];
    for (size_t i = 0; i < walk->sasl->mechanism_count; i++) {
        enum security_sasl_mechanism mechanism = walk->sasl->mechanisms[i];
        const struct conf_pair *pair = find(walk, lower_name(mechanism, name), setting);
        if (pair && !(mechanism == SECURITY_SASL_OAUTHBEARER && ends_with(pair->value.text, known)))
            return conf_complain(walk->diag, &pair->place,
                                 "Leat cannot run Java classes such as %.*s: define users "
                                 "in kafka { users { ... } } and remove the line",
                                 (int)MIN(pair->value.text.size, SHOWN),
                                 (const char *)pair->value.text.data);
    }
    return ERR_OK;
}

enum err server_settings_sasl(struct server_settings *settings,
                              struct server_kafka_listener *listener, struct diag *diag)
{
    static const char frame[] = "sasl.server.max.receive.size";
    static const char delay[] = "connection.failed.authentication.delay.ms";
    struct server_sasl *sasl = arena_alloc(&settings->arena, sizeof(*sasl));
    struct walk walk = {.settings = settings, .listener = listener, .sasl = sasl, .diag = diag};
    int64_t frame_size = FRAME_SIZE_DEFAULT, delay_ms = SERVER_SASL_FAILURE_DELAY_MS;
    if (!sasl)
        return ERR_NO_MEMORY;
    *sasl = (struct server_sasl){0};
    server_settings_security_use(settings, listener->name, true);
    enum err err = read_mechanisms(&walk);
    err = err ? err : check_handlers(&walk);
    err = err ? err : read_users(&walk);
    err = err ? err : read_tokens(&walk);
    err = err ? err : read_kerberos(&walk);
    err = err ? err : read_sessions(&walk);
    err = err ? err : read_number(&walk, find(&walk, NULL, frame), frame, INT32_MAX, &frame_size);
    err = err ? err : read_number(&walk, find(&walk, NULL, delay), delay, 60000, &delay_ms);
    sasl->frame_size_max = (int32_t)frame_size;
    sasl->failure_delay_ms = (int32_t)delay_ms;
    listener->sasl = sasl;
    settings->token_secret = text_of(&walk, "delegation.token.secret.key");
    return err;
}
