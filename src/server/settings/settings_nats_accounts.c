// Reads accounts, their users and their limits.
// SPDX-License-Identifier: Apache-2.0
#include "server/settings/settings_nats_accounts.h"

#include "lib/base/nearest.h"
#include "server/settings/settings_jetstream.h"
#include "server/settings/settings_nats_auth.h"
#include "server/settings/settings_nats_imports.h"
#include "server/settings/settings_nats_mappings.h"

#define SYSTEM_ACCOUNT "$SYS"

static bool is_key(const struct conf_pair *pair, const char *name, const char *other)
{
    return conf_key_equal(pair->key, name) || (other && conf_key_equal(pair->key, other));
}

static enum err unknown(const struct conf_pair *pair, struct diag *diag)
{
    static const char *const taken[] = {
        "default_permissions", "exports",       "imports",
        "jetstream",           "limits",        "mappings",
        "max_connections",     "max_leafnodes", "max_payload",
        "max_subscriptions",   "msg_trace",     "users",
    };
    if (pair->is_used)
        return ERR_OK;
    struct nearest nearest;
    nearest_init(&nearest, pair->key);
    for (size_t i = 0; i < COUNT_OF(taken); i++)
        nearest_offer(&nearest, slice_text(taken[i]));
    if (nearest.best.data)
        return conf_complain(diag, &pair->place,
                             "unknown field '%s' in an account, did you mean '%s'?",
                             (const char *)pair->key.data, (const char *)nearest.best.data);
    return conf_complain(diag, &pair->place, "'%s' in an account is not implemented in Leat",
                         (const char *)pair->key.data);
}

static enum err read_limits(const struct conf_value *value, struct nats_account *out,
                            struct diag *diag)
{
    if (value->type != CONF_MAP)
        return conf_complain(diag, &value->place, "limits must be a map");
    for (const struct conf_pair *pair = value->pairs; pair; pair = pair->next) {
        int64_t number = pair->value.integer;
        bool is_leafs = is_key(pair, "max_leafnodes", "max_leafs");
        bool is_known = is_leafs || is_key(pair, "max_connections", "max_conn") ||
                        is_key(pair, "max_subscriptions", "max_subs") ||
                        is_key(pair, "max_payload", "max_pay");
        if (!is_known) {
            enum err err = unknown(pair, diag);
            if (err)
                return err;
            continue;
        }
        if (pair->value.type != CONF_INTEGER)
            return conf_complain(diag, &pair->value.place, "'%s' must be a number",
                                 (const char *)pair->key.data);
        if (is_key(pair, "max_connections", "max_conn"))
            out->connections_max = number < 0 ? INT64_MAX : number;
        else if (is_key(pair, "max_subscriptions", "max_subs"))
            out->limits.subscriptions_max = number;
        else if (is_leafs)
            out->leaves_max = number;
        else
            out->limits.payload_size_max = number;
        out->limits_leaves = is_leafs ? number >= 0 : out->limits_leaves;
    }
    return ERR_OK;
}

static enum err read_account(struct nats_config *config, const struct conf_value *value,
                             struct nats_account *out, struct diag *diag)
{
    const struct conf_value *users = NULL;
    enum err err = ERR_OK;
    for (const struct conf_pair *pair = value->pairs; !err && pair; pair = pair->next) {
        if (is_key(pair, "users", NULL))
            users = &pair->value;
        else if (is_key(pair, "default_permissions", NULL))
            err = server_settings_nats_auth_permissions(config, &pair->value,
                                                        &out->default_permissions, diag);
        else if (is_key(pair, "mappings", "maps"))
            err = server_settings_nats_mappings(config, &pair->value, out->name, &out->mappings,
                                                diag);
        else if (is_key(pair, "limits", NULL))
            err = read_limits(&pair->value, out, diag);
        else if (is_key(pair, "jetstream", NULL))
            err = server_settings_jetstream_account(&pair->value, &out->jetstream, diag);
        else if (is_key(pair, "msg_trace", "trace_dest"))
            err = server_settings_nats_imports_trace(config, &pair->value, out, diag);
        else if (is_key(pair, "exports", "imports"))
            continue; /* read once all accounts are known */
        else
            err = unknown(pair, diag);
    }
    if (err || !users)
        return err;
    config->account_users |= users->type == CONF_ARRAY && users->items;
    return server_settings_nats_auth_users(config, users, out, diag);
}

/* Creates an account; the name must be new. */
static enum err add_account(struct nats_config *config, struct slice name,
                            const struct conf_place *place, struct nats_account **out,
                            struct diag *diag)
{
    struct nats_account *account = arena_alloc_array(&config->arena, 1, sizeof(*account));
    if (slice_equal_text(name, SECURITY_ACCOUNT_GLOBAL))
        return conf_complain(diag, place, "\"$G\" is a Reserved Account");
    if (!account)
        return ERR_NO_MEMORY;
    *account = (struct nats_account){
        .name = arena_copy(&config->arena, name),
        .connections_max = INT64_MAX,
        .limits = {.subscriptions_max = -1, .payload_size_max = -1},
    };
    *out = account;
    enum err err = account->name.data ? nats_config_add_account(config, account) : ERR_NO_MEMORY;
    if (err == ERR_EXISTS)
        return conf_complain(diag, place, "Duplicate Account Entry: %s",
                             (const char *)account->name.data);
    return err;
}

enum err server_settings_nats_accounts(struct nats_config *config, const struct conf_value *value,
                                       struct diag *diag)
{
    struct nats_account *account;
    enum err err = ERR_OK;
    if (value->type == CONF_ARRAY) { /* names only */
        for (const struct conf_item *item = value->items; !err && item; item = item->next)
            err = add_account(config, item->value.text, &item->value.place, &account, diag);
        return err;
    }
    if (value->type != CONF_MAP)
        return conf_complain(diag, &value->place, "accounts must be a map");
    for (const struct conf_pair *pair = value->pairs; !err && pair; pair = pair->next) {
        if (pair->is_used)
            continue;
        if (pair->value.type != CONF_MAP)
            return conf_complain(diag, &pair->value.place, "Expected map entries for accounts");
        err = add_account(config, pair->key, &pair->place, &account, diag);
        if (!err)
            err = read_account(config, &pair->value, account, diag);
    }
    return err ? err : server_settings_nats_imports(config, value, diag);
}

/* If only the system account has users, nats-server admits all other clients to $G. */
static void open_global(struct nats_config *config)
{
    static const struct nats_user anonymous = {.name = SLICE_LITERAL("ANONYMOUS")};
    if (config->accounts.count != 1 || config->has_operator || config->has_authorization ||
        config->user_count == 0 || config->no_auth_name.data ||
        !nats_config_account(config, config->system_account))
        return;
    config->no_auth_user = &anonymous;
    config->is_open = true;
}

enum err server_settings_nats_accounts_finish(struct nats_config *config, struct diag *diag)
{
    const char *message = NULL;
    if (config->account_users && config->token.data)
        message = "Can not have a token and accounts";
    else if (config->account_users && config->single_user)
        message = "Can not have a single user/pass and accounts";
    if (message) {
        diag_set(diag, "%s", message);
        return ERR_INVALID;
    }
    if (!config->system_account.data) {
        config->system_account = SLICE_LITERAL(SYSTEM_ACCOUNT);
        open_global(config);
        return ERR_OK;
    }
    open_global(config);
    if (config->accounts.count == 0 || slice_equal_text(config->system_account, SYSTEM_ACCOUNT) ||
        nats_config_account(config, config->system_account))
        return ERR_OK;
    diag_set(diag, "error resolving system account: \"%s\" is not a defined account",
             (const char *)config->system_account.data);
    return ERR_INVALID;
}
