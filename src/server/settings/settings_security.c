// Looks up Kafka's TLS and SASL settings per listener, and builds the TLS configuration.
// SPDX-License-Identifier: Apache-2.0
#include "server/settings/settings_security.h"

#include <strings.h>

#include "lib/security/sasl.h"
#include "server/settings/settings_images.h"
#include "server/settings/settings_listeners.h"

#define LISTENER_PREFIX "listener.name."
#define SHOWN           80

enum meaning { MEANING_KNOWN, MEANING_IGNORED, MEANING_REJECTED };

struct name {
    const char *name;
    enum meaning meaning;
    const char *words;
};

static const struct name names[] = {
#define SSL_KNOWN(text)            {.name = text, .meaning = MEANING_KNOWN},
#define SSL_IGNORED(text, why)     {.name = text, .meaning = MEANING_IGNORED, .words = why},
#define SSL_REJECTED(text, remedy) {.name = text, .meaning = MEANING_REJECTED, .words = remedy},
#include "server/settings/kafka_ssl.def"
#define SASL_KNOWN(text)            {.name = text, .meaning = MEANING_KNOWN},
#define SASL_IGNORED(text, why)     {.name = text, .meaning = MEANING_IGNORED, .words = why},
#define SASL_REJECTED(text, remedy) {.name = text, .meaning = MEANING_REJECTED, .words = remedy},
#include "server/settings/kafka_sasl.def"
};

/* A setting as written; the last assignment of a name wins. */
struct server_settings_secret {
    struct server_settings_secret *next;
    const struct conf_pair *pair;
    struct slice listener; /* null if it applies to all */
    struct slice setting;
    const struct name *name; /* NULL if left to other readers */
    bool is_wanted;          /* used by a listener */
    bool is_used;            /* used by outgoing connections, so it is not reported as ignored */
};

static bool begins(struct slice text, const char *start)
{
    size_t size = strlen(start);
    return text.size > size && strncasecmp((const char *)text.data, start, size) == 0;
}

static struct slice skip(struct slice text, size_t size)
{
    return slice_make(text.data + size, text.size - size);
}

/* Strips the prefix of a mechanism-specific setting such as "plain.sasl.jaas.config". */
static struct slice without_mechanism(struct slice setting)
{
    for (unsigned i = 0; i < SECURITY_SASL_COUNT; i++) {
        const char *mechanism = security_sasl_name((enum security_sasl_mechanism)i);
        size_t size = strlen(mechanism);
        if (begins(setting, mechanism) && setting.size > size + 1 && setting.data[size] == '.')
            return skip(setting, size + 1);
    }
    return setting;
}

static const struct name *find_name(struct slice setting)
{
    setting = without_mechanism(setting);
    for (size_t i = 0; i < COUNT_OF(names); i++)
        if (conf_key_equal(setting, names[i].name))
            return &names[i];
    return NULL;
}

/* Splits listener.name.<name>.<setting>. Listener names contain no dots. */
static void split(struct slice key, struct slice *listener, struct slice *setting)
{
    *listener = SLICE_NULL;
    *setting = key;
    if (!begins(key, LISTENER_PREFIX))
        return;
    struct slice rest = skip(key, strlen(LISTENER_PREFIX));
    const uint8_t *dot = memchr(rest.data, '.', rest.size);
    if (!dot)
        return;
    *listener = slice_make(rest.data, (size_t)(dot - rest.data));
    *setting = skip(rest, listener->size + 1);
}

bool server_settings_security_is_known(struct slice key)
{
    struct slice listener, setting;
    split(key, &listener, &setting);
    return !begins(setting, "ssl.") || find_name(setting);
}

static bool is_empty(const struct conf_value *value)
{
    return value->type == CONF_STRING && value->text.size == 0;
}

enum err server_settings_security_apply(struct server_settings *settings,
                                        const struct conf_pair *pair, struct diag *diag)
{
    struct server_settings_secret secret = {.pair = pair};
    split(pair->key, &secret.listener, &secret.setting);
    secret.name = find_name(secret.setting);
    if (!secret.name && !begins(secret.setting, "ssl.") && !begins(secret.setting, "sasl.") &&
        !secret.listener.data)
        return ERR_NOT_FOUND;
    if (secret.name && (pair->value.type == CONF_MAP || pair->value.type == CONF_ARRAY))
        return conf_complain(diag, &pair->value.place, "%s must be a single value",
                             secret.name->name);
    struct server_settings_secret *kept = arena_alloc(&settings->arena, sizeof(*kept));
    if (!kept)
        return ERR_NO_MEMORY;
    *kept = secret;
    kept->next = settings->kafka_secrets;
    settings->kafka_secrets = kept;
    return secret.name ? ERR_OK : ERR_NOT_FOUND;
}

static bool is_for(const struct server_settings_secret *secret, const char *listener)
{
    return conf_key_equal(secret->listener, listener);
}

const struct conf_pair *server_settings_security_get(const struct server_settings *settings,
                                                     const char *listener, const char *setting)
{
    const struct server_settings_secret *found = NULL;
    for (const struct server_settings_secret *each = settings->kafka_secrets; each;
         each = each->next) {
        if (!conf_key_equal(each->setting, setting))
            continue;
        if (each->listener.data && is_for(each, listener))
            return is_empty(&each->pair->value) ? NULL : each->pair;
        if (!each->listener.data && !found)
            found = each;
    }
    return found && !is_empty(&found->pair->value) ? found->pair : NULL;
}

/* --- TLS -------------------------------------------------------------------------------------- */

struct walk {
    struct server_settings *settings;
    const char *listener;
    struct diag *diag;
    bool has_login; /* SASL_SSL */
};

static const char *get(const struct walk *walk, const char *setting)
{
    const struct conf_pair *pair =
        server_settings_security_get(walk->settings, walk->listener, setting);
    return pair ? (const char *)pair->value.text.data : NULL;
}

static enum err complain(const struct walk *walk, const char *setting, const char *words)
{
    const struct conf_pair *pair =
        server_settings_security_get(walk->settings, walk->listener, setting);
    return conf_complain(walk->diag, &pair->place, "%.*s %s, not '%.*s'",
                         (int)MIN(pair->key.size, (size_t)SHOWN), (const char *)pair->key.data,
                         words, (int)MIN(pair->value.text.size, (size_t)SHOWN),
                         (const char *)pair->value.text.data);
}

/* The reader detects the actual format: keytool also writes PKCS#12 under the name JKS. */
static enum err check_type(const struct walk *walk, const char *setting)
{
    const char *type = get(walk, setting);
    if (!type || strcasecmp(type, "JKS") == 0 || strcasecmp(type, "PKCS12") == 0 ||
        strcasecmp(type, "PEM") == 0)
        return ERR_OK;
    return complain(walk, setting, "must be JKS, PEM or PKCS12");
}

static enum err read_clients(const struct walk *walk, struct server_tls *tls)
{
    static const char *const words[] = {
        [SECURITY_TLS_CLIENTS_ANY] = "none",
        [SECURITY_TLS_CLIENTS_REQUESTED] = "requested",
        [SECURITY_TLS_CLIENTS_REQUIRED] = "required",
    };
    const struct conf_pair *pair =
        server_settings_security_get(walk->settings, walk->listener, "ssl.client.auth");
    const char *value = pair ? (const char *)pair->value.text.data : NULL;
    if (walk->has_login && pair && !begins(pair->key, LISTENER_PREFIX))
        return ERR_OK; /* as in Kafka, SASL_SSL honours only the per-listener form */
    for (size_t i = 0; value && i < COUNT_OF(words); i++)
        if (strcasecmp(value, words[i]) == 0) {
            tls->clients = (enum security_tls_clients)i;
            return ERR_OK;
        }
    return value ? complain(walk, "ssl.client.auth", "must be none, requested or required")
                 : ERR_OK;
}

/* Takes the same values as ssl.client.auth. With requested, a certificate whose status is unknown
 * or unavailable is accepted. */
static enum err read_status(const struct walk *walk, struct server_tls *tls)
{
    const char *value = get(walk, "ssl.client.ocsp");
    if (!value)
        return ERR_OK;
    bool is_required = strcasecmp(value, "required") == 0;
    bool is_requested = strcasecmp(value, "requested") == 0;
    if (!is_required && !is_requested && strcasecmp(value, "none") != 0)
        return complain(walk, "ssl.client.ocsp", "must be none, requested or required");
    if ((is_required || is_requested) && !walk->has_login &&
        tls->clients == SECURITY_TLS_CLIENTS_ANY)
        return complain(walk, "ssl.client.ocsp", "needs ssl.client.auth=required or requested");
    tls->peer = SERVER_TLS_PEER;
    tls->peer.is_on = is_required || is_requested;
    tls->peer.allows_unknown = tls->peer.allows_unreachable = is_requested;
    return ERR_OK;
}

static bool is_outdated(struct slice version)
{
    static const char *const outdated[] = {"TLSv1.1", "TLSv1", "SSLv3", "SSLv2", "SSLv2Hello"};
    for (size_t i = 0; i < COUNT_OF(outdated); i++)
        if (conf_key_equal(version, outdated[i]))
            return true;
    return false;
}

static enum err read_versions(const struct walk *walk, struct server_tls *tls)
{
    static const char setting[] = "ssl.enabled.protocols";
    static const char words[] = "must be TLSv1.2, TLSv1.3 or both, separated by a comma";
    const struct conf_pair *pair =
        server_settings_security_get(walk->settings, walk->listener, setting);
    struct slice list = pair ? pair->value.text : SLICE_NULL, word;
    bool has_old = false, has_new = false, has_outdated = false;
    while ((word = server_settings_listeners_take(&list, ", ")).data) {
        if (conf_key_equal(word, "TLSv1.2"))
            has_old = true;
        else if (conf_key_equal(word, "TLSv1.3"))
            has_new = true;
        else if (is_outdated(word))
            has_outdated = true;
        else
            return complain(walk, setting, words);
    }
    if (has_outdated && !has_old && !has_new)
        return complain(walk, setting, words);
    if (has_outdated)
        server_diagnostics_ignored_once(
            &walk->settings->report, "versions before TLSv1.2 in ssl.enabled.protocols",
            "they are insecure, and Leat never offers them", &pair->place);
    if (has_old && !has_new)
        tls->version_max = SECURITY_TLS_1_2;
    if (has_new && !has_old)
        tls->version_min = SECURITY_TLS_1_3;
    return ERR_OK;
}

static enum err read_allowed(const struct walk *walk, const char *setting, bool *out)
{
    const char *value = get(walk, setting);
    *out = value && strcasecmp(value, "true") == 0;
    return *out || !value || strcasecmp(value, "false") == 0
               ? ERR_OK
               : complain(walk, setting, "must be true or false");
}

/* The Apache and Confluent images replace a setting with their variable if they see "SSL://" in the
 * advertised listeners. They never replace the setting of a single listener. */
static enum err get_of_image(const struct walk *walk, const char *setting, const char *variable,
                             const char **out)
{
    struct server_settings *settings = walk->settings;
    const struct conf_value *advertised = settings->kafka_words.advertised;
    const struct conf_pair *own = server_settings_security_get(settings, walk->listener, setting);
    const struct conf_pair *image =
        server_settings_security_get(settings, walk->listener, variable);
    bool replaces = advertised && advertised->type == CONF_STRING &&
                    strstr((const char *)advertised->text.data, "SSL://");
    *out = own ? (const char *)own->value.text.data : NULL;
    if (!image || (own && (!replaces || begins(own->key, LISTENER_PREFIX))))
        return ERR_OK;
    if (!settings->java.source)
        return conf_complain(walk->diag, &image->place,
                             "%s is a variable of Kafka's images (--kafka-env): use %s here",
                             variable, setting);
    return server_settings_images_secret(settings, image, strstr(setting, "password") != NULL, out,
                                         walk->diag);
}

static bool is_pem(const struct walk *walk)
{
    const char *type = get(walk, "ssl.keystore.type");
    return type && strcasecmp(type, "PEM") == 0;
}

static enum err read_trusted(const struct walk *walk, struct server_tls *tls)
{
    struct server_tls_key trusted = {.certificates = get(walk, "ssl.truststore.certificates")};
    if (tls->clients == SECURITY_TLS_CLIENTS_ANY && !tls->is_outgoing) {
        /* The images do not look at their variables then. */
        trusted.certificates_file = get(walk, "ssl.truststore.location");
        trusted.password = get(walk, "ssl.truststore.password");
    } else {
        enum err err = get_of_image(walk, "ssl.truststore.location", "ssl.truststore.filename",
                                    &trusted.certificates_file);
        err = err ? err
                  : get_of_image(walk, "ssl.truststore.password", "ssl.truststore.credentials",
                                 &trusted.password);
        if (err)
            return err;
    }
    if (trusted.certificates_file || trusted.certificates)
        tls->trusted = trusted;
    return ERR_OK;
}

static enum err read_all(const struct walk *walk, struct server_tls *tls)
{
    tls->rules = get(walk, "ssl.principal.mapping.rules");
    if (get(walk, "ssl.cipher.suites"))
        tls->ciphers = get(walk, "ssl.cipher.suites");
    enum err err = check_type(walk, "ssl.keystore.type");
    err = err ? err : check_type(walk, "ssl.truststore.type");
    err = err ? err : read_clients(walk, tls);
    err = err ? err : read_trusted(walk, tls);
    err = err ? err : read_status(walk, tls);
    err = err ? err : read_allowed(walk, "ssl.allow.dn.changes", &tls->allowed.subject);
    err = err ? err : read_allowed(walk, "ssl.allow.san.changes", &tls->allowed.hosts);
    return err ? err : read_versions(walk, tls);
}

/* Bitnami's image has fixed file names, and requires client certificates by default. */
static enum err read_bitnami(const struct walk *walk, struct server_tls *tls)
{
    struct server_settings *settings = walk->settings;
    bool has_pem = is_pem(walk);
    enum err err = server_settings_images_file(
        settings, has_pem ? "certs/kafka.keystore.pem" : "certs/kafka.keystore.jks",
        &tls->keys->certificates_file);
    if (err || !tls->keys->certificates_file)
        return err;
    if (has_pem)
        err =
            server_settings_images_file(settings, "certs/kafka.keystore.key", &tls->keys->key_file);
    if (!walk->has_login)
        tls->clients = SECURITY_TLS_CLIENTS_REQUIRED;
    tls->trusted.password = get(walk, "ssl.truststore.password");
    return err ? err
               : server_settings_images_file(settings,
                                             has_pem ? "certs/kafka.truststore.pem"
                                                     : "certs/kafka.truststore.jks",
                                             &tls->trusted.certificates_file);
}

/* Leaves key_count at 0 if no certificate is configured. */
static enum err read_key(const struct walk *walk, struct server_tls *tls)
{
    struct server_tls_key *key = arena_alloc_array(&walk->settings->arena, 1, sizeof(*key));
    if (!key)
        return ERR_NO_MEMORY;
    tls->keys = key;
    key->certificates = get(walk, "ssl.keystore.certificate.chain");
    key->key = get(walk, "ssl.keystore.key");
    enum err err = get_of_image(walk, "ssl.keystore.location", "ssl.keystore.filename",
                                &key->certificates_file);
    err = err ? err
              : get_of_image(walk, "ssl.keystore.password", "ssl.keystore.credentials",
                             &key->password);
    err = err ? err
              : get_of_image(walk, "ssl.key.password", "ssl.key.credentials", &key->key_password);
    if (!err && !key->certificates_file && !key->certificates && !walk->settings->tls)
        err = read_bitnami(walk, tls);
    /* PKCS#12 uses the keystore password; PEM has only the key password */
    if (!key->password)
        key->password = key->key_password;
    tls->key_count = key->certificates_file || key->certificates ? 1 : 0;
    return err;
}

void server_settings_security_use(struct server_settings *settings, const char *listener,
                                  bool is_login)
{
    for (struct server_settings_secret *each = settings->kafka_secrets; each; each = each->next)
        if (begins(each->setting, "ssl.") != is_login &&
            (!each->listener.data || is_for(each, listener)))
            each->is_wanted = true;
}

/* Fails if the listener uses a setting that Leat rejects. */
static enum err check_rejected(const struct walk *walk)
{
    for (size_t i = 0; i < COUNT_OF(names); i++) {
        const struct conf_pair *pair =
            server_settings_security_get(walk->settings, walk->listener, names[i].name);
        if (pair && names[i].meaning == MEANING_REJECTED)
            return conf_complain(walk->diag, &pair->place,
                                 "Kafka's setting '%.*s' is not implemented: %s",
                                 (int)MIN(pair->key.size, (size_t)SHOWN),
                                 (const char *)pair->key.data, names[i].words);
    }
    return ERR_OK;
}

enum err server_settings_security_tls(struct server_settings *settings,
                                      struct server_kafka_listener *listener, bool has_login,
                                      struct diag *diag)
{
    struct walk walk = {settings, listener->name, diag, has_login};
    server_settings_security_use(settings, listener->name, false);
    enum err err = check_rejected(&walk);
    if (err)
        return err;
    struct server_tls *tls = arena_alloc(&settings->arena, sizeof(*tls));
    if (!tls)
        return ERR_NO_MEMORY;
    server_tls_init(tls, listener->name);
    err = read_key(&walk, tls);
    if (err)
        return err;
    if (tls->key_count == 0 && settings->tls) {
        *tls = *settings->tls;
        tls->name = listener->name;
        tls->staples = SERVER_TLS_STAPLES_NEVER; /* Kafka clients do not request OCSP staples */
    } else if (tls->key_count == 0) {
        return conf_complain(
            diag, &listener->place,
            "the listener %.80s needs a certificate: name a PEM file with its private key and "
            "certificates in ssl.keystore.location",
            listener->name);
    }
    listener->tls = tls;
    return read_all(&walk, tls);
}

/* Whether ssl.endpoint.identification.algorithm is empty, which turns the host name check off.
 * server_settings_security_get() cannot tell an empty value from a missing one. */
static bool skips_host_check(struct server_settings *settings, const char *listener)
{
    const struct server_settings_secret *found = NULL;
    for (struct server_settings_secret *each = settings->kafka_secrets; each; each = each->next) {
        if (!conf_key_equal(each->setting, "ssl.endpoint.identification.algorithm") ||
            (each->listener.data && !is_for(each, listener)))
            continue;
        each->is_used = true;
        if (!found || (each->listener.data && !found->listener.data))
            found = each;
    }
    return found && is_empty(&found->pair->value);
}

enum err server_settings_security_outgoing(struct server_settings *settings, const char *listener,
                                           const struct server_tls **out, struct diag *diag)
{
    struct walk walk = {settings, listener, diag, false};
    struct server_tls *tls = arena_alloc(&settings->arena, sizeof(*tls));
    server_settings_security_use(settings, listener, false);
    enum err err = tls ? check_rejected(&walk) : ERR_NO_MEMORY;
    if (err)
        return err;
    server_tls_init(tls, listener);
    tls->is_outgoing = true;
    err = read_key(&walk, tls);
    err = err ? err : read_all(&walk, tls);
    tls->skips_host_check = skips_host_check(settings, listener);
    tls->clients = SECURITY_TLS_CLIENTS_ANY; /* these apply only to incoming connections */
    tls->peer.is_on = false;
    tls->rules = NULL;
    *out = tls;
    return err;
}

/* --- unused settings -------------------------------------------------------------------------- */

void server_settings_security_finish(struct server_settings *settings)
{
    for (const struct server_settings_secret *each = settings->kafka_secrets; each;
         each = each->next) {
        bool is_known = each->name && each->name->meaning == MEANING_KNOWN;
        struct server_diagnostics_note note = {
            .name = (const char *)each->pair->key.data,
            .words = each->is_wanted && each->name ? each->name->words : "no listener uses it",
            .place = each->pair->place,
        };
        bool is_of_member = settings->cluster.is_on && begins(each->setting, "sasl.mechanism.");
        if (each->name && !(is_known && each->is_wanted) && !is_of_member && !each->is_used)
            server_diagnostics_ignored(&settings->report, &note);
    }
}
