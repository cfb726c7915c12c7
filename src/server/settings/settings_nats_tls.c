// Reads the block 'tls' of nats-server.conf.
// SPDX-License-Identifier: Apache-2.0
#include "server/settings/settings_nats_tls.h"

#include "lib/base/hex.h"
#include "lib/conf/conf_scalar.h"
#include "lib/http/url.h"
#include "nats/auth/config_leaf.h"

#define AUTO_MS 50 /* handshake_first: auto */

/* One block, while it is read. */
struct reading {
    struct server_settings *settings;
    struct server_tls *tls;
    struct nats_config_tls *nats;
    struct diag *diag;
};

/* --- certificates ----------------------------------------------------------------------------- */

static enum err copy_path(const struct server_field_walk *walk, const struct conf_value *value,
                          const char **out)
{
    if (!server_field_is_scalar(value) || value->text.size == 0)
        return server_field_reject(walk, value, "the path of a PEM file");
    *out = (const char *)value->text.data;
    return ERR_OK;
}

static enum err apply_path(const struct server_field_walk *walk, const struct conf_value *value)
{
    return copy_path(walk, value, walk->target);
}

static enum err read_pair(const struct server_field_walk *walk, const struct conf_value *map,
                          struct server_tls_key *out)
{
    bool is_map = map->type == CONF_MAP;
    const struct conf_value *certificate = is_map ? conf_get(map, "cert_file") : NULL;
    const struct conf_value *key = is_map ? conf_get(map, "key_file") : NULL;
    if (!certificate || !key)
        return conf_complain(walk->diag, &map->place,
                             "each entry of 'certs' needs a cert_file and a key_file");
    enum err err = copy_path(walk, certificate, &out->certificates_file);
    return err ? err : copy_path(walk, key, &out->key_file);
}

static enum err apply_pairs(const struct server_field_walk *walk, const struct conf_value *value)
{
    struct server_tls *tls = walk->target;
    size_t count = 0;
    if (value->type != CONF_ARRAY || !value->items)
        return conf_complain(walk->diag, &value->place,
                             "'certs' must be a list of certificate and key pairs");
    if (tls->keys[0].certificates_file)
        return conf_complain(walk->diag, &value->place,
                             "'certs' and 'cert_file' cannot be used together");
    for (const struct conf_item *item = value->items; item; item = item->next) {
        if (count == SECURITY_TLS_KEYS_MAX)
            return conf_complain(walk->diag, &item->value.place, "more than %d certificates",
                                 SECURITY_TLS_KEYS_MAX);
        enum err err = read_pair(walk, &item->value, &tls->keys[count]);
        if (err)
            return err;
        count++;
    }
    tls->key_count = count;
    return ERR_OK;
}

/* --- clients ---------------------------------------------------------------------------------- */

static enum err apply_required(const struct server_field_walk *walk, const struct conf_value *value,
                               struct server_tls *tls)
{
    bool is_wanted = false;
    enum err err = server_field_read_flag(walk, value, &is_wanted);
    if (is_wanted)
        tls->clients = SECURITY_TLS_CLIENTS_REQUIRED;
    return err;
}

static enum err apply_verify(const struct server_field_walk *walk, const struct conf_value *value)
{
    struct server_tls *tls = walk->target;
    if (value->type != CONF_STRING || !conf_key_equal(value->text, "optional"))
        return apply_required(walk, value, tls);
    if (tls->clients == SECURITY_TLS_CLIENTS_ANY)
        tls->clients = SECURITY_TLS_CLIENTS_REQUESTED;
    return ERR_OK;
}

static enum err apply_map(const struct server_field_walk *walk, const struct conf_value *value)
{
    const struct reading *reading = walk->target;
    enum err err = server_field_read_flag(walk, value, &reading->nats->maps);
    return err ? err : apply_required(walk, value, reading->tls);
}

static bool read_pin(struct slice text, uint8_t out[SECURITY_TLS_PIN_SIZE])
{
    return text.size == SECURITY_TLS_PIN_SIZE * 2 && hex_read(text, HEX_LOWER, out);
}

static enum err apply_pins(const struct server_field_walk *walk, const struct conf_value *value)
{
    struct server_tls *tls = walk->target;
    size_t count = 0;
    if (value->type != CONF_ARRAY)
        return conf_complain(walk->diag, &value->place, "'pinned_certs' must be a list");
    for (const struct conf_item *item = value->items; item; item = item->next)
        count++;
    uint8_t(*pins)[SECURITY_TLS_PIN_SIZE] =
        arena_alloc_array(&walk->settings->arena, count + 1, sizeof(*pins));
    if (!pins)
        return ERR_NO_MEMORY;
    count = 0;
    for (const struct conf_item *item = value->items; item; item = item->next)
        if (!read_pin(item->value.text, pins[count++]))
            return conf_complain(walk->diag, &item->value.place,
                                 "a pinned certificate must be the SHA-256 of its public "
                                 "key, 64 digits 0-9 and a-f");
    tls->pins = (const uint8_t(*)[SECURITY_TLS_PIN_SIZE])pins;
    tls->pin_count = count;
    return ERR_OK;
}

/* --- the handshake ---------------------------------------------------------------------------- */

static enum err apply_timeout(const struct server_field_walk *walk, const struct conf_value *value)
{
    unsigned *out_ms = walk->target;
    int64_t time_ms = 0;
    if (value->type == CONF_FLOAT && value->number > 1e6)
        time_ms = 1000000000;
    else if (conf_scalar_time_ms(value, 1000, &time_ms) != ERR_OK)
        time_ms = 0;
    if (time_ms < 1 || time_ms > INT32_MAX)
        return conf_complain(walk->diag, &value->place,
                             "'%s' must be a time in seconds, such as 2 or \"2s\"", walk->name);
    *out_ms = (unsigned)time_ms;
    return ERR_OK;
}

static enum err apply_first(const struct server_field_walk *walk, const struct conf_value *value)
{
    unsigned *first_ms = walk->target;
    int64_t wait_ms = 0;
    if (value->type == CONF_BOOL)
        *first_ms = value->boolean ? NATS_CONFIG_TLS_FIRST : 0;
    else if (conf_key_equal(value->text, "true") || conf_key_equal(value->text, "on"))
        *first_ms = NATS_CONFIG_TLS_FIRST;
    else if (conf_key_equal(value->text, "false") || conf_key_equal(value->text, "off"))
        *first_ms = 0;
    else if (conf_key_equal(value->text, "auto") || conf_key_equal(value->text, "auto_fallback"))
        *first_ms = AUTO_MS;
    else if (value->type == CONF_STRING &&
             conf_scalar_duration_ms(value->text, &wait_ms) == ERR_OK && wait_ms > 0 &&
             wait_ms < INT32_MAX)
        *first_ms = (unsigned)wait_ms;
    else
        return conf_complain(
            walk->diag, &value->place,
            "'handshake_first' must be true, false, auto or a duration such as \"300ms\"");
    return ERR_OK;
}

static enum err apply_version(const struct server_field_walk *walk, const struct conf_value *value)
{
    struct server_tls *tls = walk->target;
    bool is_new = slice_equal_text(value->text, "1.3");
    if (!is_new && !slice_equal_text(value->text, "1.2"))
        return conf_complain(walk->diag, &value->place, "'min_version' is \"1.2\" or \"1.3\"");
    tls->version_min = is_new ? SECURITY_TLS_1_3 : SECURITY_TLS_1_2;
    return ERR_OK;
}

/* Joins a list into one string. name, unless NULL, translates each item to OpenSSL's name. */
static enum err join(const struct server_field_walk *walk, const struct conf_value *value,
                     const char *between, const char *(*name)(struct slice word), const char **out)
{
    struct text text;
    enum err err = ERR_OK;
    if (value->type != CONF_ARRAY || !value->items)
        return conf_complain(walk->diag, &value->place, "a list of names is expected");
    text_init(&text);
    for (const struct conf_item *item = value->items; item && !err; item = item->next) {
        const char *word = name ? name(item->value.text) : (const char *)item->value.text.data;
        if (!word)
            err = conf_complain(walk->diag, &item->value.place, "unrecognized curve '%.60s'",
                                (const char *)item->value.text.data);
        else if (*word)
            text_add_format(&text, "%s%s", text.size > 0 ? between : "", word);
    }
    if (!err)
        *out = (const char *)arena_copy(&walk->settings->arena, text_slice(&text)).data;
    text_deinit(&text);
    return err ? err : *out ? ERR_OK : ERR_NO_MEMORY;
}

static enum err apply_ciphers(const struct server_field_walk *walk, const struct conf_value *value)
{
    return join(walk, value, ",", NULL, walk->target);
}

/* Translates Go's curve names. Hybrid curves are dropped: their clients also offer a plain
 * curve. */
static const char *curve(struct slice word)
{
    static const char *const names[][2] = {
        {"X25519", "X25519"},      {"CurveP256", "P-256"}, {"CurveP384", "P-384"},
        {"CurveP521", "P-521"},    {"X25519MLKEM768", ""}, {"SecP384r1MLKEM1024", ""},
        {"SecP256r1MLKEM768", ""},
    };
    for (size_t i = 0; i < COUNT_OF(names); i++)
        if (slice_equal_text(word, names[i][0]))
            return names[i][1];
    return NULL;
}

static enum err apply_curves(const struct server_field_walk *walk, const struct conf_value *value)
{
    struct server_tls *tls = walk->target;
    enum err err = join(walk, value, ":", curve, &tls->curves);
    if (err || *tls->curves)
        return err;
    return conf_complain(walk->diag, &value->place,
                         "OpenSSL 3.0 has none of these curves: add X25519");
}

/* --- ocsp_peer -------------------------------------------------------------------------------- */

static enum err apply_seconds(const struct server_field_walk *walk, const struct conf_value *value)
{
    unsigned *out_s = walk->target;
    enum err err = apply_timeout(walk, value);
    *out_s /= 1000;
    return err;
}

/* This is the only time that may be 0. */
static enum err apply_skew(const struct server_field_walk *walk, const struct conf_value *value)
{
    unsigned *out_s = walk->target;
    *out_s = 0;
    return value->type == CONF_INTEGER && value->integer == 0 ? ERR_OK : apply_seconds(walk, value);
}

static enum err apply_peer(const struct server_field_walk *walk, const struct conf_value *value)
{
    struct server_tls *tls = walk->target;
    struct security_tls_peer *peer = &tls->peer;
    const struct server_field fields[] = {
        {{"verify"}, .flag = &peer->is_on},
        {{"warn_only"}, .flag = &peer->only_warns},
        {{"unknown_is_good"}, .flag = &peer->allows_unknown},
        {{"allow_when_ca_unreachable"}, .flag = &peer->allows_unreachable},
        {{"ca_timeout"}, .read = apply_timeout, .target = &peer->timeout_ms},
        {{"allowed_clockskew"}, .read = apply_skew, .target = &peer->skew_s},
        {{"cache_ttl_when_next_update_unset"}, .read = apply_seconds, .target = &peer->life_s},
        {.names = {NULL}},
    };
    const struct server_field_block block = {"ocsp_peer", fields, .naming = SERVER_FIELD_UNNAMED,
                                             .variables = SERVER_FIELD_SKIP_NONE};
    if (strcmp(tls->name, "resolver_tls") == 0)
        return conf_complain(walk->diag, &value->place,
                             "'ocsp_peer' is not implemented for resolver_tls: remove it");
    *peer = SERVER_TLS_PEER;
    if (value->type != CONF_MAP)
        return server_field_read_flag(walk, value, &peer->is_on);
    return server_field_read_block(walk, &block, value);
}

/* --- all fields ------------------------------------------------------------------------------- */

/* These are accepted only if they are false. */
static const struct {
    const char *name;
    const char *remedy;
} rejected[] = {
    {"allow_insecure_cipher_suites", "OpenSSL has no insecure ciphers: remove it"},
    {"verify_cert_and_check_known_urls", "it is for routes and gateways: use verify"},
    {"connection_rate_limit",
     "concurrent handshakes are already limited in number and time: remove it"},
    {"cert_store", "it is for Windows: name a PEM file in cert_file"},
    {"cert_match", "it is for Windows: name a PEM file in cert_file"},
    {"cert_match_by", "it is for Windows: name a PEM file in cert_file"},
    {"cert_match_skip_invalid", "it is for Windows: remove it"},
    {"ca_certs_match", "it is for Windows: name a PEM file in ca_file"},
};

static enum err apply_other(const struct conf_pair *pair, struct diag *diag)
{
    for (size_t i = 0; i < COUNT_OF(rejected); i++) {
        if (!conf_key_equal(pair->key, rejected[i].name))
            continue;
        if (server_field_is_false(&pair->value))
            return ERR_OK;
        return conf_complain(diag, &pair->place, "'%s' of tls is not implemented: %s",
                             rejected[i].name, rejected[i].remedy);
    }
    return conf_complain(diag, &pair->place, "'tls' has no field '%.80s'",
                         (const char *)pair->key.data);
}

/* The blocks of routes and of outgoing connections check each pair first, so this reads one. */
static enum err apply_field(struct reading *reading, const struct conf_pair *pair)
{
    struct server_tls *tls = reading->tls;
    const struct server_field_walk walk = {reading->settings, reading->diag,
                                           .naming = SERVER_FIELD_UNNAMED};
    const struct server_field fields[] = {
        {{"cert_file"}, .read = apply_path, .target = &tls->keys[0].certificates_file},
        {{"key_file"}, .read = apply_path, .target = &tls->keys[0].key_file},
        {{"ca_file"}, .read = apply_path, .target = &tls->trusted.certificates_file},
        {{"certs", "certificates"}, .read = apply_pairs, .target = tls},
        {{"verify"}, .read = apply_verify, .target = tls},
        {{"verify_and_map"}, .read = apply_map, .target = reading},
        {{"pinned_certs"}, .read = apply_pins, .target = tls},
        {{"timeout"}, .read = apply_timeout, .target = &reading->nats->timeout_ms},
        {{"handshake_first", "first", "immediate"},
         .read = apply_first,
         .target = &reading->nats->first_ms},
        {{"min_version"}, .read = apply_version, .target = tls},
        {{"cipher_suites"}, .read = apply_ciphers, .target = &tls->ciphers},
        {{"curve_preferences"}, .read = apply_curves, .target = tls},
        {{"insecure"}, .read = server_field_skip}, /* affects only outgoing connections */
        {{"ocsp_peer"}, .read = apply_peer, .target = tls},
        {.names = {NULL}},
    };
    enum err err = pair->is_used ? ERR_OK : server_field_read_pair(&walk, fields, pair);
    return err == ERR_NOT_FOUND ? apply_other(pair, reading->diag) : err;
}

static enum err tls_new(struct server_settings *settings, const char *name, struct server_tls **out)
{
    struct server_tls_key *keys =
        arena_alloc_array(&settings->arena, SECURITY_TLS_KEYS_MAX, sizeof(*keys));
    struct server_tls *tls = arena_alloc(&settings->arena, sizeof(*tls));
    if (!keys || !tls)
        return ERR_NO_MEMORY;
    server_tls_init(tls, name);
    tls->keys = keys;
    tls->key_count = 1;
    *out = tls;
    return ERR_OK;
}

/* Starts reading the top-level block, which is created on first use. */
static enum err begin(struct server_settings *settings, struct diag *diag, struct reading *out)
{
    enum err err = settings->tls ? ERR_OK : tls_new(settings, "tls", &settings->tls);
    *out = (struct reading){settings, settings->tls, &settings->nats->tls, diag};
    return err;
}

/* Checks the required fields of a block. */
static enum err check_block(const struct reading *reading, const struct conf_value *value)
{
    const struct server_tls_key *key = &reading->tls->keys[0];
    if (!key->certificates_file)
        return conf_complain(reading->diag, &value->place,
                             "'tls' needs a certificate: cert_file and key_file");
    if (!key->key_file)
        return conf_complain(reading->diag, &value->place,
                             "'tls' has a cert_file, but no key_file");
    return ERR_OK;
}

static enum err read_block(struct reading *reading, const struct conf_value *value)
{
    enum err err = ERR_OK;
    for (const struct conf_pair *pair = value->pairs; pair && !err; pair = pair->next)
        err = apply_field(reading, pair);
    return err ? err : check_block(reading, value);
}

enum err server_settings_nats_tls(const struct server_field_walk *walk,
                                  const struct conf_value *value)
{
    struct reading reading;
    if (server_field_is_false(value))
        return ERR_OK;
    if (value->type != CONF_MAP)
        return conf_complain(walk->diag, &value->place,
                             "'tls' must be a map: tls { cert_file: ... }");
    walk->settings->nats->tls.is_external = !value->pairs;
    if (!value->pairs)
        return ERR_OK;
    enum err err = begin(walk->settings, walk->diag, &reading);
    return err ? err : read_block(&reading, value);
}

enum err server_settings_nats_tls_listener(const struct server_field_walk *walk,
                                           const struct conf_value *value)
{
    const struct server_settings_nats_tls_owner *owner = walk->target;
    struct server_tls *tls = NULL;
    if (value->type != CONF_MAP)
        return conf_complain(walk->diag, &value->place,
                             "'tls' must be a map: tls { cert_file: ... }");
    enum err err = tls_new(walk->settings, owner->name, &tls);
    if (!err)
        err = read_block(&(struct reading){walk->settings, tls, owner->rules, walk->diag}, value);
    bool is_for_all = !err && tls->clients != SECURITY_TLS_CLIENTS_REQUIRED;
    if (is_for_all && (tls->pin_count > 0 || tls->peer.is_on))
        err = conf_complain(walk->diag, &value->place, "%s in tls needs verify: true",
                            tls->pin_count > 0 ? "pinned_certs" : "ocsp_peer");
    *owner->out = tls;
    return err;
}

/* Returns false for fields that would weaken an outgoing connection or that concern clients. */
static bool is_for_outgoing(const struct conf_pair *pair)
{
    static const char *const others[] = {"certs", "certificates", "pinned_certs", "verify_and_map"};
    for (size_t i = 0; i < COUNT_OF(others); i++)
        if (conf_key_equal(pair->key, others[i]))
            return false;
    return !conf_key_equal(pair->key, "insecure") || server_field_is_false(&pair->value);
}

enum err server_settings_nats_tls_servers(const struct server_field_walk *walk,
                                          const struct conf_value *value)
{
    struct server_settings *settings = walk->settings;
    const struct server_settings_nats_tls_port *port = walk->target;
    struct nats_config_tls options = {.timeout_ms = port->rules->tls_timeout_ms};
    struct server_tls *tls = NULL;
    struct server_tls *outgoing = arena_alloc(&settings->arena, sizeof(*outgoing));
    if (value->type != CONF_MAP)
        return conf_complain(walk->diag, &value->place,
                             "'tls' must be a map: tls { cert_file: ... }");
    enum err err = outgoing ? tls_new(settings, port->name, &tls) : ERR_NO_MEMORY;
    struct reading reading = {settings, tls, &options, walk->diag};
    const struct server_field_walk unnamed = {settings, walk->diag, .naming = SERVER_FIELD_UNNAMED};
    for (const struct conf_pair *pair = value->pairs; pair && !err; pair = pair->next) {
        bool is_off = pair->is_used || server_field_is_false(&pair->value);
        bool is_for_routes = conf_key_equal(pair->key, "pinned_certs") ||
                             conf_key_equal(pair->key, "verify_and_map") ||
                             (is_for_outgoing(pair) && !conf_key_equal(pair->key, "ocsp_peer"));
        if (conf_key_equal(pair->key, "verify_cert_and_check_known_urls"))
            err = server_field_read_flag(&unnamed, &pair->value, &port->rules->checks_known_urls);
        else if (!is_off && !is_for_routes)
            err = conf_complain(walk->diag, &pair->place,
                                "'%.80s' is not implemented for %s: put the CA of the "
                                "servers' certificates in ca_file",
                                (const char *)pair->key.data, port->kind);
        else
            err = apply_field(&reading, pair);
    }
    if (err)
        return err;
    tls->clients = SECURITY_TLS_CLIENTS_REQUIRED;
    *outgoing = *tls;
    outgoing->name = port->outgoing_name;
    outgoing->is_outgoing = true;
    outgoing->clients = SECURITY_TLS_CLIENTS_ANY;
    port->rules->maps = options.maps;
    port->rules->has_pins = tls->pin_count > 0;
    port->rules->tls_timeout_ms = options.timeout_ms;
    *port->out = tls;
    *port->out_outgoing = outgoing;
    return check_block(&reading, value);
}

static enum err read_outgoing(struct reading reading, const char *name,
                              const struct conf_value *value)
{
    struct server_tls *out = reading.tls;
    struct diag *diag = reading.diag;
    server_tls_init(out, name);
    out->is_outgoing = true;
    out->keys = arena_alloc_array(&reading.settings->arena, 1, sizeof(*out->keys));
    if (!out->keys)
        return ERR_NO_MEMORY;
    if (value && value->type != CONF_MAP)
        return conf_complain(diag, &value->place, "'%s' must be a map: %s { ca_file: ... }", name,
                             name);
    for (const struct conf_pair *pair = value ? value->pairs : NULL; pair; pair = pair->next) {
        if (!pair->is_used && !is_for_outgoing(pair))
            return conf_complain(diag, &pair->place,
                                 "'%.80s' of %s is not implemented: put the CA of the server's "
                                 "certificate in ca_file",
                                 (const char *)pair->key.data, name);
        enum err err = apply_field(&reading, pair);
        if (err)
            return err;
    }
    out->key_count = out->keys->certificates_file ? 1 : 0;
    return ERR_OK;
}

enum err server_settings_nats_tls_outgoing(struct server_settings *settings,
                                           const struct conf_value *value, struct server_tls *out,
                                           struct diag *diag)
{
    struct nats_config_tls ignored = {0};
    return read_outgoing((struct reading){settings, out, &ignored, diag}, "resolver_tls", value);
}

enum err server_settings_nats_tls_remote(struct server_settings *settings,
                                         const struct conf_value *value, struct server_tls *out,
                                         struct nats_config_tls *options, struct diag *diag)
{
    enum err err = read_outgoing((struct reading){settings, out, options, diag}, "tls", value);
    out->clients = SECURITY_TLS_CLIENTS_ANY; /* `verify` has no meaning for a client */
    return err;
}

enum err server_settings_nats_tls_option(struct server_settings *settings, const char *key,
                                         struct slice text, struct diag *diag)
{
    struct reading reading;
    struct conf_value value = {
        .type = CONF_STRING, .text = text, .place = {.file = "command line"}};
    enum err err = begin(settings, diag, &reading);
    if (err || !key)
        return err;
    if (!text.data) {
        value.type = CONF_BOOL;
        value.boolean = true;
    }
    return apply_field(&reading, &(struct conf_pair){
                                     .key = slice_text(key), .place = value.place, .value = value});
}

/* --- ocsp ------------------------------------------------------------------------------------- */

static enum err apply_mode(const struct server_field_walk *walk, const struct conf_value *value)
{
    static const char *const modes[] = {[SERVER_TLS_STAPLES_NEVER] = "never",
                                        [SERVER_TLS_STAPLES_AUTO] = "auto",
                                        [SERVER_TLS_STAPLES_MUST] = "must",
                                        [SERVER_TLS_STAPLES_ALWAYS] = "always"};
    for (size_t i = 0; i < COUNT_OF(modes); i++)
        if (conf_key_equal(value->text, modes[i])) {
            walk->settings->staples.staples = (enum server_tls_staples)i;
            return ERR_OK;
        }
    return conf_complain(walk->diag, &value->place,
                         "'mode' of ocsp must be auto, always, must or never");
}

static enum err add_responder(const struct server_field_walk *walk, const struct conf_value *value)
{
    struct server_tls *staples = &walk->settings->staples;
    struct http_url url;
    if (value->type != CONF_STRING || !http_url_parse(value->text, &url) || url.is_secure)
        return conf_complain(walk->diag, &value->place,
                             "the URL of a responder must begin with http://");
    const char **more =
        arena_alloc_array(&walk->settings->arena, staples->responder_count + 1, sizeof(*more));
    if (!more)
        return ERR_NO_MEMORY;
    for (size_t i = 0; i < staples->responder_count; i++)
        more[i] = staples->responders[i];
    more[staples->responder_count++] = (const char *)value->text.data;
    staples->responders = more;
    return ERR_OK;
}

static enum err apply_responders(const struct server_field_walk *walk,
                                 const struct conf_value *value)
{
    return server_field_read_each(walk, value, add_responder, NULL);
}

enum err server_settings_nats_tls_staples(const struct server_field_walk *walk,
                                          const struct conf_value *value)
{
    const struct server_field fields[] = {
        {{"mode"}, .read = apply_mode},
        {{"url", "urls"}, .read = apply_responders},
        {.names = {NULL}},
    };
    const struct server_field_block block = {"ocsp", fields, .variables = SERVER_FIELD_SKIP_NONE};
    bool is_off = server_field_is_false(value);
    walk->settings->staples =
        (struct server_tls){.staples = is_off ? SERVER_TLS_STAPLES_NEVER : SERVER_TLS_STAPLES_AUTO};
    if (value->type == CONF_BOOL)
        return ERR_OK;
    if (value->type != CONF_MAP)
        return server_field_reject(walk, value, "true, false, or { mode: ..., url: ... }");
    return server_field_read_block(walk, &block, value);
}

enum err server_settings_nats_tls_cache(const struct server_field_walk *walk,
                                        const struct conf_value *value)
{
    const struct conf_value *type = value->type == CONF_MAP ? conf_get(value, "type") : NULL;
    if ((value->type != CONF_MAP && value->type != CONF_BOOL) ||
        (type && !conf_key_equal(type->text, "none") && !conf_key_equal(type->text, "local")))
        return server_field_reject(walk, value,
                                   "true, false, or a block of the type local or none");
    walk->settings->skips_ocsp_cache =
        type ? conf_key_equal(type->text, "none") : server_field_is_false(value);
    return ERR_OK;
}

static void take_staples(const struct server_settings *settings, struct server_tls *tls)
{
    if (!tls)
        return;
    tls->staples = settings->staples.staples;
    tls->responders = settings->staples.responders;
    tls->responder_count = settings->staples.responder_count;
}

void server_settings_nats_tls_offer_staples(const struct server_settings *settings,
                                            struct server_tls *tls)
{
    take_staples(settings, tls);
    if (tls)
        tls->is_staple_optional = true;
}

/* OpenSSL cannot staple the certificate of the side that connects, so both sides of a route ask the
 * responder. Its outage refuses no peer, because that would split the cluster. */
static void check_routes(const struct server_settings *settings, struct server_tls *tls)
{
    enum server_tls_staples mode = settings->staples.staples;
    if (!tls || mode == SERVER_TLS_STAPLES_NEVER)
        return;
    tls->peer = SERVER_TLS_PEER;
    tls->peer.timeout_ms /= 2; /* within the time for a connection */
    tls->peer.is_on = true;
    tls->peer.allows_unreachable = tls->peer.allows_invalid = true;
    tls->peer.only_must_staple = mode != SERVER_TLS_STAPLES_ALWAYS;
}

enum err server_settings_nats_tls_finish(struct server_settings *settings, struct diag *diag)
{
    struct server_tls *tls = settings->tls;
    settings->nats->tls.is_on = tls != NULL;
    settings->nats->tls.verifies = tls && tls->clients == SECURITY_TLS_CLIENTS_REQUIRED;
    if (!tls && settings->nats->tls.is_external && !settings->nats->tls.is_optional) {
        diag_set(diag, "'tls' needs a certificate: cert_file and key_file");
        return ERR_INVALID;
    }
    if (tls && tls->peer.is_on && !settings->nats->tls.verifies) {
        diag_set(diag, "ocsp_peer of tls needs verify: true");
        return ERR_INVALID;
    }
    if (settings->monitoring_verifies &&
        !(settings->http_is_secure && settings->nats->tls.verifies)) {
        diag_set(diag, "monitoring { verify: true } needs https, and tls { verify: true }");
        return ERR_INVALID;
    }
    if (settings->http_is_secure && !tls) {
        diag_set(diag, "https needs a certificate: tls { cert_file, key_file }");
        return ERR_INVALID;
    }
    if (tls && (!tls->keys[0].certificates_file || !tls->keys[0].key_file)) {
        diag_set(diag, "TLS needs both cert_file and key_file (the options --tlscert and --tlskey "
                       "of 'leatd nats-server')");
        return ERR_INVALID;
    }
    if (tls && tls->pin_count > 0 && !settings->nats->tls.verifies) {
        diag_set(diag, "pinned_certs in tls needs verify: true");
        return ERR_INVALID;
    }
    if (tls) {
        settings->http_tls = *tls;
        settings->http_tls.name = "https";
    }
    if (tls && !settings->monitoring_verifies) {
        settings->http_tls.clients = SECURITY_TLS_CLIENTS_ANY;
        settings->http_tls.pin_count = 0;
        settings->http_tls.peer.is_on = false;
    }
    take_staples(settings, tls);
    take_staples(settings, settings->websocket.tls);
    take_staples(settings, settings->mqtt.tls);
    server_settings_nats_tls_offer_staples(settings, settings->nats_route.tls);
    check_routes(settings, settings->nats_route.tls);
    check_routes(settings, settings->nats_route.tls_outgoing);
    server_settings_nats_tls_offer_staples(settings, settings->gateway.tls);
    check_routes(settings, settings->gateway.tls);
    check_routes(settings, settings->gateway.tls_outgoing);
    return ERR_OK;
}
