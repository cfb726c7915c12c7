// Reads auth_callout, which delegates authentication to an external service.
// SPDX-License-Identifier: Apache-2.0
#include "server/settings/settings_nats_callout.h"

#include "lib/base/nearest.h"
#include "nats/auth/callout_policy.h"

struct reading {
    struct nats_config *config;
    struct nats_callout *callout;
    struct diag *diag;
};

static bool is_key(const struct conf_pair *pair, const char *name, const char *other)
{
    return conf_key_equal(pair->key, name) || (other && conf_key_equal(pair->key, other));
}

static enum err complain(const struct reading *reading, const struct conf_value *value,
                         const char *message)
{
    return value->text.data ? conf_complain(reading->diag, &value->place, "%s: \"%s\"", message,
                                            (const char *)value->text.data)
                            : conf_complain(reading->diag, &value->place, "%s", message);
}

static enum err unknown(const struct reading *reading, const struct conf_pair *pair)
{
    static const char *const taken[] = {"issuer", "account", "auth_users", "xkey",
                                        "allowed_accounts"};
    struct nearest nearest;
    if (pair->is_used)
        return ERR_OK;
    nearest_init(&nearest, pair->key);
    for (size_t i = 0; i < COUNT_OF(taken); i++)
        nearest_offer(&nearest, slice_text(taken[i]));
    const char *key = (const char *)pair->key.data;
    if (nearest.best.data)
        return conf_complain(reading->diag, &pair->place,
                             "unknown field '%s' in auth_callout, did you mean '%s'?", key,
                             (const char *)nearest.best.data);
    return conf_complain(reading->diag, &pair->place, "unknown field '%s' in auth_callout", key);
}

static bool is_account(const struct nats_config *config, struct slice name)
{
    return slice_equal_text(name, SECURITY_ACCOUNT_GLOBAL) || nats_config_account(config, name);
}

/* An empty name, such as that from an empty variable, matches no client. */
static bool is_user(const struct nats_config *config, struct slice name)
{
    return name.size == 0 || nats_config_user(config, name) ||
           slice_equal(name, config->websocket.access.user.name) ||
           slice_equal(name, config->mqtt.access.user.name);
}

/* A kind of name that must be defined in the configuration. */
struct kind {
    bool (*is_known)(const struct nats_config *config, struct slice name);
    const char *unknown; /* error message */
};

static const struct kind user_kind = {is_user, "an auth_user of the callout is not a defined user"};
static const struct kind account_kind = {
    is_account, "an allowed account of the callout is not a defined account"};

static enum err read_names(const struct reading *reading, const struct conf_value *value,
                           const struct kind *kind, const struct slice **out, size_t *out_count)
{
    struct arena *arena = &reading->config->arena;
    size_t count = 0;
    if (value->type != CONF_ARRAY)
        return complain(reading, value, "an array of names is expected");
    for (const struct conf_item *item = value->items; item; item = item->next)
        count++;
    struct slice *names = arena_alloc_array(arena, MAX(count, (size_t)1), sizeof(*names));
    if (!names)
        return ERR_NO_MEMORY;
    count = 0;
    for (const struct conf_item *item = value->items; item; item = item->next) {
        if (!item->value.text.data || !kind->is_known(reading->config, item->value.text))
            return complain(reading, &item->value, kind->unknown);
        names[count] = arena_copy(arena, item->value.text);
        if (!names[count++].data)
            return ERR_NO_MEMORY;
    }
    *out = names;
    *out_count = count;
    return ERR_OK;
}

static enum err read_text(const struct reading *reading, const struct conf_value *value,
                          struct slice *out)
{
    if (!value->text.data)
        return complain(reading, value, "a string is expected");
    *out = arena_copy(&reading->config->arena, value->text);
    return out->data ? ERR_OK : ERR_NO_MEMORY;
}

static enum err read_issuer(const struct reading *reading, const struct conf_value *value)
{
    uint8_t key[SECURITY_NKEY_BYTES];
    enum err err = read_text(reading, value, &reading->callout->issuer);
    if (err || security_nkey_decode(value->text, SECURITY_NKEY_ACCOUNT, key))
        return err;
    return complain(reading, value, "the callout's issuer is not a valid public account nkey");
}

static enum err read_pair(const struct reading *reading, const struct conf_pair *pair)
{
    struct nats_callout *callout = reading->callout;
    const struct conf_value *value = &pair->value;
    if (is_key(pair, "issuer", NULL))
        return read_issuer(reading, value);
    if (is_key(pair, "account", "acc")) {
        enum err err = read_text(reading, value, &callout->account);
        return err || is_account(reading->config, callout->account)
                   ? err
                   : complain(reading, value, "the callout's account is not a defined account");
    }
    if (is_key(pair, "auth_users", "users"))
        return read_names(reading, value, &user_kind, &callout->users, &callout->user_count);
    if (is_key(pair, "allowed_accounts", NULL))
        return read_names(reading, value, &account_kind, &callout->accounts,
                          &callout->account_count);
    if (!is_key(pair, "xkey", "key"))
        return unknown(reading, pair);
    callout->has_xkey = true;
    return value->text.data && security_nkey_decode(value->text, SECURITY_NKEY_CURVE, callout->xkey)
               ? ERR_OK
               : complain(reading, value, "the callout's xkey is not a valid public xkey");
}

/* Restricts the users of the callout's account, so that only auth_users see callout requests. */
static enum err restrict_users(const struct reading *reading)
{
    struct nats_config *config = reading->config;
    const struct nats_callout *callout = reading->callout;
    struct nats_user *user;
    size_t position = 0;
    while ((user = map_next(&config->users, &position)) != NULL) {
        struct slice account =
            user->account ? user->account->name : SLICE_LITERAL(SECURITY_ACCOUNT_GLOBAL);
        if (!slice_equal(account, callout->account))
            continue;
        user->permissions =
            nats_callout_policy_permissions(callout, user->permissions, user->name, &config->arena);
        if (!user->permissions)
            return ERR_NO_MEMORY;
    }
    return ERR_OK;
}

enum err server_settings_nats_callout_finish(struct server_settings *settings, struct diag *diag)
{
    const struct conf_value *value = settings->nats_callout;
    struct nats_config *config = settings->nats;
    if (!value)
        return ERR_OK;
    struct reading reading = {
        .config = config,
        .callout = arena_alloc_array(&config->arena, 1, sizeof(*reading.callout)),
        .diag = diag,
    };
    if (!reading.callout)
        return ERR_NO_MEMORY;
    if (config->has_operator)
        return complain(&reading, value,
                        "operators do not allow authorization callouts to be configured directly");
    if (value->type != CONF_MAP)
        return complain(&reading, value, "auth_callout must be a map");
    reading.callout->account = SLICE_LITERAL(SECURITY_ACCOUNT_GLOBAL);
    enum err err = ERR_OK;
    for (const struct conf_pair *pair = value->pairs; !err && pair; pair = pair->next)
        err = read_pair(&reading, pair);
    if (err)
        return err;
    if (!reading.callout->issuer.data)
        return complain(&reading, value,
                        "Authorization callouts require an issuer to be specified");
    if (reading.callout->user_count == 0)
        return complain(&reading, value,
                        "Authorization callouts require authorized users to be specified");
    config->callout = reading.callout;
    return restrict_users(&reading);
}
