// Reads accounts, their users and their limits.
// SPDX-License-Identifier: Apache-2.0
#include "server/settings/settings_nats_accounts.h"

#include "server/settings/settings_jetstream.h"
#include "server/settings/settings_nats_auth.h"
#include "server/settings/settings_nats_imports.h"
#include "server/settings/settings_nats_mappings.h"

#define SYSTEM_ACCOUNT "$SYS"

static const struct server_field_range any_number = {SERVER_FIELD_INTEGER, INT64_MIN, INT64_MAX,
                                                     .words = "a number"};

static enum err read_block(const struct server_field_walk *walk, const struct server_field *fields,
                           const struct conf_value *value)
{
    static const char *const hints[] = {"default_permissions",
                                        "exports",
                                        "imports",
                                        "jetstream",
                                        "limits",
                                        "mappings",
                                        "max_connections",
                                        "max_leafnodes",
                                        "max_payload",
                                        "max_subscriptions",
                                        "msg_trace",
                                        "users",
                                        NULL};
    const struct server_field_block block = {"an account", fields, SERVER_FIELD_PROSE,
                                             SERVER_FIELD_AS_WRITTEN, .hints = hints};
    return server_field_read_block(walk, &block, value);
}

static enum err read_leaves_max(const struct server_field_walk *walk,
                                const struct conf_value *value)
{
    struct nats_account *out = walk->target;
    enum err err = server_field_read_number(walk, value, &any_number, &out->leaves_max);
    out->limits_leaves = out->leaves_max >= 0;
    return err;
}

static enum err read_limits(const struct server_field_walk *walk, const struct conf_value *value)
{
    struct nats_account *out = walk->target;
    const struct server_field fields[] = {
        {{"max_connections", "max_conn"}, .number64 = &out->connections_max, .range = &any_number},
        {{"max_subscriptions", "max_subs"},
         .number64 = &out->limits.subscriptions_max,
         .range = &any_number},
        {{"max_payload", "max_pay"},
         .number64 = &out->limits.payload_size_max,
         .range = &any_number},
        {{"max_leafnodes", "max_leafs"}, .read = read_leaves_max, .target = out},
        {.names = {NULL}},
    };
    if (value->type != CONF_MAP)
        return conf_complain(walk->diag, &value->place, "limits must be a map");
    enum err err = read_block(walk, fields, value);
    if (out->connections_max < 0)
        out->connections_max = INT64_MAX;
    return err;
}

static enum err read_account(const struct server_field_walk *walk, const struct conf_value *value,
                             struct nats_account *out)
{
    const struct conf_value *users = NULL;
    const struct server_field fields[] = {
        {{"users"}, .later = &users},
        {{"default_permissions"},
         .read = server_settings_nats_auth_permissions,
         .target = &out->default_permissions},
        {{"mappings", "maps"}, .read = server_settings_nats_mappings, .target = out},
        {{"limits"}, .read = read_limits, .target = out},
        {{"jetstream"}, .read = server_settings_jetstream_account, .target = &out->jetstream},
        {{"msg_trace", "trace_dest"}, .read = server_settings_nats_imports_trace, .target = out},
        {{"nkey"}, .read = server_field_skip},               /* only operators use account keys */
        {{"exports", "imports"}, .read = server_field_skip}, /* read once all accounts are known */
        {.names = {NULL}},
    };
    enum err err = read_block(walk, fields, value);
    if (err || !users)
        return err;
    walk->settings->nats->account_users |= users->type == CONF_ARRAY && users->items;
    return server_settings_nats_auth_users(walk, users, out);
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

enum err server_settings_nats_accounts(const struct server_field_walk *walk,
                                       const struct conf_value *value)
{
    struct nats_config *config = walk->settings->nats;
    struct diag *diag = walk->diag;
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
            err = read_account(walk, &pair->value, account);
    }
    return err ? err : server_settings_nats_imports(walk, value);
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
