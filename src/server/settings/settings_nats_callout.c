// Reads auth_callout, which delegates authentication to an external service.
// SPDX-License-Identifier: Apache-2.0
#include "server/settings/settings_nats_callout.h"

#include "nats/auth/callout_policy.h"
#include "server/settings/field.h"

static enum err complain(const struct server_field_walk *walk, const struct conf_value *value,
                         const char *message)
{
    return value->text.data ? conf_complain(walk->diag, &value->place, "%s: \"%s\"", message,
                                            (const char *)value->text.data)
                            : conf_complain(walk->diag, &value->place, "%s", message);
}

static enum err reject_key(const struct server_field_walk *walk, const struct conf_value *value)
{
    return conf_complain(walk->diag, &walk->pair->place, "unknown field '%s' in auth_callout",
                         (const char *)walk->pair->key.data);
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

static enum err read_user(const struct server_field_walk *walk, const struct conf_value *value)
{
    if (!value->text.data || !is_user(walk->settings->nats, value->text))
        return complain(walk, value, "an auth_user of the callout is not a defined user");
    return server_field_read_text(walk, value, walk->target);
}

static enum err read_allowed_account(const struct server_field_walk *walk,
                                     const struct conf_value *value)
{
    if (!value->text.data || !is_account(walk->settings->nats, value->text))
        return complain(walk, value, "an allowed account of the callout is not a defined account");
    return server_field_read_text(walk, value, walk->target);
}

static enum err read_names(const struct server_field_walk *walk, const struct conf_value *value)
{
    if (value->type != CONF_ARRAY)
        return complain(walk, value, "an array of names is expected");
    return server_field_read_list(walk, value, walk->target);
}

static enum err read_issuer(const struct server_field_walk *walk, const struct conf_value *value)
{
    uint8_t key[SECURITY_NKEY_BYTES];
    enum err err = server_field_read_text(walk, value, walk->target);
    if (err || security_nkey_decode(value->text, SECURITY_NKEY_ACCOUNT, key))
        return err;
    return complain(walk, value, "the callout's issuer is not a valid public account nkey");
}

static enum err read_account(const struct server_field_walk *walk, const struct conf_value *value)
{
    enum err err = server_field_read_text(walk, value, walk->target);
    if (err || is_account(walk->settings->nats, value->text))
        return err;
    return complain(walk, value, "the callout's account is not a defined account");
}

static enum err read_xkey(const struct server_field_walk *walk, const struct conf_value *value)
{
    struct nats_callout *callout = walk->target;
    callout->has_xkey = true;
    if (value->text.data && security_nkey_decode(value->text, SECURITY_NKEY_CURVE, callout->xkey))
        return ERR_OK;
    return complain(walk, value, "the callout's xkey is not a valid public xkey");
}

static enum err read_fields(const struct server_field_walk *walk, const struct conf_value *value,
                            struct nats_callout *out)
{
    static const char *const hints[] = {"issuer", "account",          "auth_users",
                                        "xkey",   "allowed_accounts", NULL};
    struct server_field_list users = {read_user, .item_size = sizeof(struct slice)};
    struct server_field_list accounts = {read_allowed_account, .item_size = sizeof(struct slice)};
    const struct server_field fields[] = {
        {{"issuer"}, .read = read_issuer, .target = &out->issuer},
        {{"account", "acc"}, .read = read_account, .target = &out->account},
        {{"auth_users", "users"}, .read = read_names, .target = &users},
        {{"allowed_accounts"}, .read = read_names, .target = &accounts},
        {{"xkey", "key"}, .read = read_xkey, .target = out},
        {.names = {NULL}},
    };
    const struct server_field_block block = {"auth_callout", fields, .hints = hints,
                                             .other = reject_key};
    enum err err = server_field_read_block(walk, &block, value);
    out->users = users.items;
    out->user_count = users.count;
    out->accounts = accounts.items;
    out->account_count = accounts.count;
    return err;
}

/* Restricts the users of the callout's account, so that only auth_users see callout requests. */
static enum err restrict_users(struct nats_config *config)
{
    const struct nats_callout *callout = config->callout;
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
    const struct server_field_walk walk = {settings, .diag = diag};
    struct nats_callout *callout = arena_alloc_array(&config->arena, 1, sizeof(*callout));
    if (!callout)
        return ERR_NO_MEMORY;
    if (config->has_operator)
        return complain(&walk, value,
                        "operators do not allow authorization callouts to be configured directly");
    if (value->type != CONF_MAP)
        return complain(&walk, value, "auth_callout must be a map");
    callout->account = SLICE_LITERAL(SECURITY_ACCOUNT_GLOBAL);
    enum err err = read_fields(&walk, value, callout);
    if (err)
        return err;
    if (!callout->issuer.data)
        return complain(&walk, value, "Authorization callouts require an issuer to be specified");
    if (callout->user_count == 0)
        return complain(&walk, value,
                        "Authorization callouts require authorized users to be specified");
    config->callout = callout;
    return restrict_users(config);
}
