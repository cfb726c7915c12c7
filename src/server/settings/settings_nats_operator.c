// Reads the JWTs of the operator and of its accounts.
// SPDX-License-Identifier: Apache-2.0
#include "server/settings/settings_nats_operator.h"

#include <strings.h>

#include "lib/conf/conf_encoding.h"
#include "lib/conf/conf_scalar.h"
#include "lib/http/url.h"
#include "nats/auth/operator.h"
#include "server/settings/settings_nats_tls.h"

#define INTERVAL_MS 60000 /* these defaults are nats-server's */
#define TIMEOUT_MS  1900
#define TIME_MAX_MS (INT64_C(366) * 86400000)

static enum err save_unless_false(const struct server_field_walk *walk,
                                  const struct conf_value *value)
{
    const struct conf_value **out = walk->target;
    *out = server_field_is_false(value) ? NULL : value;
    return ERR_OK;
}

static enum err note_algorithm(const struct server_field_walk *walk, const struct conf_value *value)
{
    bool *has_own = walk->target;
    *has_own |= value->type == CONF_STRING && (conf_key_equal(value->text, "ed25519-nkey") ||
                                               conf_key_equal(value->text, "ed25519"));
    return ERR_OK;
}

static enum err check_algorithms(const struct server_field_walk *walk,
                                 const struct conf_value *value)
{
    bool has_own = false;
    enum err err = server_field_read_each(walk, value, note_algorithm, &has_own);
    return err || has_own ? err
                          : conf_complain(walk->diag, &value->place,
                                          "allowed_algorithms must have ed25519-nkey, because Leat "
                                          "verifies only Ed25519 signatures");
}

enum err server_settings_nats_operator(const struct server_field_walk *walk,
                                       const struct conf_pair *pair)
{
    struct server_settings_operator *mode = &walk->settings->nats_operator;
    const struct server_field fields[] = {
        {{"operator", "operators", "roots", "root", "root_operators", "root_operator"},
         .later = &mode->tokens},
        {{"trusted", "trusted_keys"}, .later = &mode->keys},
        {{"resolver", "account_resolver", "accounts_resolver"}, .later = &mode->resolver},
        {{"resolver_preload"}, .later = &mode->preload},
        {{"resolver_tls"}, .later = &mode->tls},
        {{"default_sentinel"}, .read = save_unless_false, .target = &mode->sentinel},
        {{"resolver_pinned_accounts"}, .read = save_unless_false, .target = &mode->pins},
        {{"allowed_algorithms"}, .read = check_algorithms},
        {.names = {NULL}},
    };
    return server_field_read_pair(walk, fields, pair);
}

static enum err add_location(const struct conf_value *value, enum err err, struct diag *diag)
{
    struct diag why = *diag;
    return err == ERR_INVALID ? conf_complain(diag, &value->place, "%s", why.text) : err;
}

static bool is_token(struct slice text)
{
    return text.size > 2 && memcmp(text.data, "ey", 2) == 0;
}

/* Replaces a path with the JWT in that file, skipping any surrounding comment lines. */
static enum err read_token(struct server_settings *settings, struct slice *token, struct diag *diag)
{
    const struct conf_source *source = settings->nats_operator.source;
    struct slice rest = SLICE_NULL;
    if (!source)
        return ERR_INVALID;
    enum err err =
        conf_encoding_read(source, (const char *)token->data, &settings->arena, &rest, diag);
    while (!err && rest.size > 0 && !is_token(rest)) {
        const uint8_t *end = memchr(rest.data, '\n', rest.size);
        size_t size = end ? (size_t)(end - rest.data) + 1 : rest.size;
        rest = slice_make(rest.data + size, rest.size - size);
    }
    size_t size = 0;
    while (size < rest.size && rest.data[size] > ' ')
        size++;
    *token = slice_make(rest.data, size);
    return err;
}

static enum err trust(const struct server_field_walk *walk, const struct conf_value *value)
{
    struct server_settings *settings = walk->settings;
    struct diag *diag = walk->diag;
    if (settings->nats_operator.keys)
        return add_location(value, nats_operator_trust_key(settings->nats, value->text, diag),
                            diag);
    if (value->type != CONF_STRING)
        return conf_complain(diag, &value->place,
                             "operator must be a JWT or the path of a JWT file");
    struct slice token = value->text;
    enum err err = is_token(token) ? ERR_OK : read_token(settings, &token, diag);
    if (!err)
        err = nats_operator_trust(settings->nats, token, diag);
    return add_location(value, err, diag);
}

/* --- the resolver ----------------------------------------------------------------------------- */

/* Returns the contents of URL(...), without quotes, or null if text has another form. */
static struct slice url_of(struct slice text)
{
    static const char start[] = "URL(";
    const uint8_t *at = text.data;
    size_t size = text.size;
    if (size < strlen(start) + 1 || strncasecmp((const char *)at, start, strlen(start)) != 0 ||
        at[size - 1] != ')')
        return SLICE_NULL;
    at += strlen(start);
    size -= strlen(start) + 1;
    while (size > 0 && (*at == ' ' || *at == '"')) {
        at++;
        size--;
    }
    while (size > 0 && (at[size - 1] == ' ' || at[size - 1] == '"'))
        size--;
    return slice_make(at, size);
}

/* Configures a URL resolver. Account keys are appended after a trailing slash. */
static enum err use_url_resolver(struct server_settings *settings, struct slice address,
                                 struct diag *diag)
{
    struct nats_config *config = settings->nats;
    const struct server_settings_operator *mode = &settings->nats_operator;
    struct http_url url;
    struct server_tls tls;
    struct text text;
    if (!http_url_parse(address, &url) || mode->preload) {
        diag_set(diag, mode->preload ? "resolver_preload cannot be used with a URL resolver"
                                     : "the resolver must be an address such as "
                                       "URL(https://accounts.example.org/jwt/v1/accounts/)");
        return ERR_INVALID;
    }
    text_init(&text);
    text_add(&text, address);
    if (address.data[address.size - 1] != '/')
        text_add_text(&text, "/");
    config->resolver_url = text.failed ? SLICE_NULL : arena_copy(&config->arena, text_slice(&text));
    text_deinit(&text);
    if (!config->resolver_url.data)
        return ERR_NO_MEMORY;
    if (!url.is_secure || !mode->tls)
        return ERR_OK;
    enum err err = server_settings_nats_tls_outgoing(settings, mode->tls, &tls, diag);
    return err || !mode->source
               ? err
               : server_tls_open_from(&tls, mode->source, &config->resolver_tls, diag);
}

static bool is_word(const struct conf_value *value, const char *word)
{
    return value && value->type == CONF_STRING && conf_key_equal(value->text, word);
}

/* Leaves *ms unchanged if the key is absent or 0. */
static enum err read_time(const struct conf_value *map, const char *key, int64_t *ms,
                          struct diag *diag)
{
    const struct conf_value *value = conf_get(map, key);
    int64_t time_ms = 0;
    if (value && (conf_scalar_time_ms(value, 1000, &time_ms) != ERR_OK || time_ms < 0))
        return conf_complain(diag, &value->place,
                             "'%s' of the resolver must be a duration such as \"2m\"", key);
    if (time_ms > 0)
        *ms = MIN(time_ms, TIME_MAX_MS);
    return ERR_OK;
}

static bool is_true(const struct conf_value *value)
{
    return value && value->type == CONF_BOOL && value->boolean;
}

/* Reads resolver { type: full, dir: "./jwt", ... }. */
static enum err read_directory(struct server_settings *settings, const struct conf_value *map,
                               struct diag *diag)
{
    const struct conf_value *type = conf_get(map, "type");
    const struct conf_value *dir = conf_get(map, "dir");
    if (is_word(type, "mem") || is_word(type, "memory"))
        return ERR_OK;
    const struct conf_value *limit = conf_get(map, "limit");
    bool is_cache = is_word(type, "cache");
    if (!is_cache && !is_word(type, "full"))
        return conf_complain(diag, &map->place,
                             "the type of the resolver must be full, cache or memory");
    if (!dir || dir->type != CONF_STRING || dir->text.size == 0)
        return conf_complain(diag, &map->place,
                             "dir has no value and needs to point to a directory");
    int64_t interval_ms = INTERVAL_MS, timeout_ms = TIMEOUT_MS;
    enum err err = read_time(map, is_cache ? "ttl" : "interval", &interval_ms, diag);
    if (!err)
        err = read_time(map, "timeout", &timeout_ms, diag);
    if (err)
        return err;
    settings->nats->resolver = (struct nats_config_resolver){
        .dir = (const char *)arena_copy(&settings->nats->arena, dir->text).data,
        .is_cache = is_cache,
        .allows_delete = is_cache || is_true(conf_get(map, "allow_delete")),
        .deletes_files = is_cache || is_true(conf_get(map, "hard_delete")),
        .count_max = !is_cache && limit && limit->type == CONF_INTEGER ? limit->integer : 0,
        .interval_ms = interval_ms,
        .timeout_ms = timeout_ms,
    };
    if (!settings->nats->resolver.dir)
        return ERR_NO_MEMORY;
    return settings->nats_operator.source ? ERR_OK : ERR_INVALID;
}

static enum err read_resolver(struct server_settings *settings, struct diag *diag)
{
    const struct conf_value *value = settings->nats_operator.resolver;
    if (!value && settings->nats->operator_url.data)
        return use_url_resolver(settings, settings->nats->operator_url, diag);
    /* nats-server then has no accounts. It ignores preloaded ones, so such a file is refused. */
    if (!value && settings->nats_operator.keys && !settings->nats_operator.preload)
        return ERR_OK;
    if (!value) {
        diag_set(diag, "operators require an account resolver to be configured");
        return ERR_INVALID;
    }
    struct slice url = value->type == CONF_STRING ? url_of(value->text) : SLICE_NULL;
    if (url.data)
        return add_location(value, use_url_resolver(settings, url, diag), diag);
    if (value->type == CONF_MAP)
        return read_directory(settings, value, diag);
    return is_word(value, "memory") || is_word(value, "mem")
               ? ERR_OK
               : conf_complain(diag, &value->place,
                               "this resolver is not implemented in Leat: use 'resolver: "
                               "MEMORY' with resolver_preload, 'resolver: URL(https://...)' "
                               "or 'resolver { type: full, dir: ... }'");
}

/* --- accounts --------------------------------------------------------------------------------- */

/* The directory of nats-server's full resolver, with one file <account key>.jwt per account. Other
 * programs write to it, so an invalid file is reported and skipped. */
struct folder {
    struct server_settings *settings;
    struct text skipped;
    enum err err;
    bool has_system; /* there is a file or a preloaded JWT for the system account, valid or not */
};

/* Returns NULL if the account has no valid JWT in the directory. */
static struct nats_claims *read_account(struct folder *folder, struct slice key)
{
    struct server_settings *settings = folder->settings;
    const struct conf_source *source = settings->nats_operator.source;
    struct nats_claims *claims = NULL;
    struct slice token;
    struct diag diag = {""};
    struct text path;
    text_init(&path);
    text_add_format(&path, "%s/%.*s.jwt", settings->nats->resolver.dir, (int)key.size,
                    (const char *)key.data);
    enum err err = path.failed
                       ? ERR_NO_MEMORY
                       : source->read(source->arg, path.data, &settings->arena, &token, &diag);
    while (!err && token.size > 0 && token.data[token.size - 1] <= ' ')
        token.size--;
    if (!err)
        err = nats_claims_new(token, NULL, &claims, &diag);
    if (!err && !slice_equal(claims->jwt.subject, key))
        err = nats_claims_error(&diag, &claims->jwt,
                                "the JWT's subject does not match its file name");
    if (!err && !nats_operator_trusts(settings->nats, claims->jwt.issuer))
        err = nats_claims_error(&diag, &claims->jwt, "no trusted operator has signed it");
    folder->has_system |= err != ERR_NOT_FOUND && slice_equal(key, settings->nats->system_account);
    if (err && err != ERR_NOT_FOUND)
        text_add_format(&folder->skipped, "%s\n", diag.text[0] ? diag.text : err_text(err));
    if (err) {
        nats_claims_unref(claims);
        claims = NULL;
    }
    text_deinit(&path);
    return claims;
}

static void add_file(void *arg, const char *name, bool is_directory)
{
    static const char end[] = ".jwt";
    struct folder *folder = arg;
    struct nats_config *config = folder->settings->nats;
    struct slice key = slice_make(name, SECURITY_NKEY_TEXT_SIZE);
    uint8_t bytes[SECURITY_NKEY_BYTES];
    struct diag diag = {""};
    if (is_directory || folder->err || strlen(name) != key.size + strlen(end) ||
        strcmp(name + key.size, end) != 0 ||
        !security_nkey_decode(key, SECURITY_NKEY_ACCOUNT, bytes) ||
        nats_config_account(config, key))
        return;
    struct nats_claims *claims = read_account(folder, key);
    enum err err = claims ? nats_operator_add(config, claims, &diag) : ERR_OK;
    if (err == ERR_INVALID)
        text_add_format(&folder->skipped, "%s\n", diag.text);
    else
        folder->err = err;
    nats_claims_unref(claims);
}

/* If the directory also has the account, the newer JWT wins. */
static enum err preload_one(struct folder *folder, const struct conf_pair *pair, struct diag *diag)
{
    struct server_settings *settings = folder->settings;
    struct nats_claims *claims = NULL;
    uint8_t bytes[SECURITY_NKEY_BYTES];
    enum err err = nats_claims_new(pair->value.text, NULL, &claims, diag);
    if (!err && !slice_equal(claims->jwt.subject, pair->key))
        err = nats_claims_error(diag, &claims->jwt,
                                "the JWT's subject is not the account key it is listed under");
    struct nats_claims *kept = !err && settings->nats->resolver.dir &&
                                       security_nkey_decode(pair->key, SECURITY_NKEY_ACCOUNT, bytes)
                                   ? read_account(folder, pair->key)
                                   : NULL;
    bool is_newer = kept && kept->jwt.issued_s > claims->jwt.issued_s;
    folder->has_system |= slice_equal(pair->key, settings->nats->system_account);
    if (!err && !is_newer && !nats_operator_trusts(settings->nats, claims->jwt.issuer))
        text_add_format(&folder->skipped, "token of %s: no trusted operator has signed it\n",
                        (const char *)pair->key.data);
    else if (!err)
        err = nats_operator_add(settings->nats, is_newer ? kept : claims, diag);
    nats_claims_unref(claims);
    nats_claims_unref(kept);
    return add_location(&pair->value, err, diag);
}

static enum err add_directory(struct folder *folder, struct diag *diag)
{
    const struct server_settings_operator *mode = &folder->settings->nats_operator;
    const struct conf_source *source = mode->source;
    struct nats_config_resolver *resolver = &folder->settings->nats->resolver;
    enum err err =
        source->list ? source->list(source->arg, resolver->dir, add_file, folder) : ERR_UNSUPPORTED;
    resolver->is_missing = err == ERR_NOT_FOUND; /* the server creates it */
    if (!err || resolver->is_missing)
        return folder->err;
    diag_set(diag,
             "cannot read the resolver directory %s: %s; it must have a file <account>.jwt for "
             "each account",
             resolver->dir, err_text(err));
    return add_location(mode->resolver, ERR_INVALID, diag);
}

/* The system account must exist before its JWT does, because the resolver works through it. Its
 * users may log in only if there is no JWT anywhere that could revoke them. */
static enum err add_stand_in(const struct folder *folder, struct diag *diag)
{
    struct nats_config *config = folder->settings->nats;
    uint8_t bytes[SECURITY_NKEY_BYTES];
    if (!nats_config_can_fetch(config) || !config->operator_keys ||
        !security_nkey_decode(config->system_account, SECURITY_NKEY_ACCOUNT, bytes) ||
        nats_config_account(config, config->system_account))
        return ERR_OK;
    struct nats_claims *claims =
        nats_claims_new_stand_in(config->system_account, config->operator_keys->key,
                                 folder->has_system || config->resolver_url.data);
    enum err err = claims ? nats_operator_add(config, claims, diag) : ERR_NO_MEMORY;
    nats_claims_unref(claims);
    return err;
}

static enum err add_accounts(struct server_settings *settings, struct diag *diag)
{
    const struct conf_value *value = settings->nats_operator.preload;
    bool has_directory = settings->nats->resolver.dir != NULL;
    struct folder folder = {.settings = settings};
    enum err err = ERR_OK;
    if (value && value->type != CONF_MAP)
        return conf_complain(diag, &value->place, "resolver_preload must be a map of JWTs");
    text_init(&folder.skipped);
    for (const struct conf_pair *pair = value ? value->pairs : NULL; pair && !err;
         pair = pair->next)
        err = preload_one(&folder, pair, diag);
    if (!err && has_directory)
        err = add_directory(&folder, diag);
    if (!err)
        err = add_stand_in(&folder, diag);
    if (!err)
        err = nats_operator_finish(settings->nats, &folder.skipped, diag);
    if (!err)
        nats_operator_list_ignored(settings->nats, &folder.skipped);
    if (!err && folder.skipped.size > 0)
        settings->nats->skipped = arena_copy(&settings->nats->arena, text_slice(&folder.skipped));
    text_deinit(&folder.skipped);
    return err;
}

static enum err read_pin(const struct server_field_walk *walk, const struct conf_value *value)
{
    uint8_t bytes[SECURITY_NKEY_BYTES];
    if (!security_nkey_decode(value->text, SECURITY_NKEY_ACCOUNT, bytes))
        return conf_complain(walk->diag, &value->place,
                             "a pinned account key is not a valid public account nkey");
    return server_field_read_text(walk, value, walk->target);
}

enum err server_settings_nats_operator_finish(struct server_settings *settings, struct diag *diag)
{
    struct nats_config *config = settings->nats;
    const struct server_settings_operator *mode = &settings->nats_operator;
    const struct conf_value *tokens = mode->tokens ? mode->tokens : mode->keys;
    if (!tokens && mode->sentinel)
        return conf_complain(diag, &mode->sentinel->place,
                             "default sentinel requires operators and accounts");
    if (!tokens && mode->pins)
        return conf_complain(diag, &mode->pins->place,
                             "resolver_pinned_accounts requires an operator");
    if (!tokens)
        return ERR_OK;
    const char *message = NULL;
    if (mode->tokens && mode->keys)
        message = "'operator' and 'trusted_keys' exclude each other: remove one of them";
    else if (config->accounts.count > 0)
        message = "operators do not allow Accounts to be configured directly";
    else if (config->users.count > 0 || config->token.data)
        message = "operators do not allow users to be configured directly";
    else if (config->no_auth_name.data)
        message = "no_auth_user not compatible with Trusted Operator";
    if (message) {
        diag_set(diag, "%s", message);
        return ERR_INVALID;
    }
    const struct server_field_walk walk = {settings, .diag = diag};
    struct server_field_list pins = {read_pin, .item_size = sizeof(*config->pins)};
    enum err err = server_field_read_each(&walk, tokens, trust, NULL);
    if (!err && mode->pins)
        err = server_field_read_list(&walk, mode->pins, &pins);
    config->pins = pins.items;
    config->pin_count = pins.count;
    if (!err && mode->sentinel)
        err = add_location(mode->sentinel,
                           nats_operator_set_sentinel(settings->nats, mode->sentinel->text, diag),
                           diag);
    if (!err)
        err = read_resolver(settings, diag);
    return err ? err : add_accounts(settings, diag);
}
