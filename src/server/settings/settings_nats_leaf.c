// Reads the block 'leafnodes' of nats-server.conf, except for its remotes, and default_js_domain.
// SPDX-License-Identifier: Apache-2.0
#include "server/settings/settings_nats_leaf.h"

#include <strings.h>

#include "lib/base/subject.h"
#include "lib/conf/conf_scalar.h"
#include "nats/auth/config_leaf.h"
#include "nats/auth/mapping_table.h"
#include "server/settings/settings_nats.h"
#include "server/settings/settings_nats_tls.h"

#define TIMEOUT_MS     2000
#define RECONNECT_MS   1000
#define DIAL_MS        1000
#define TIMEOUT_MAX_MS (24 * 3600 * 1000)

/* --- values ----------------------------------------------------------------------------------- */

static bool is_named(struct slice key, const char *names)
{
    for (const char *at = names; *at; at += strspn(at, " ")) {
        size_t size = strcspn(at, " ");
        if (size == key.size && strncasecmp(at, (const char *)key.data, size) == 0)
            return true;
        at += size;
    }
    return false;
}

enum err server_settings_nats_leaf_fields(struct server_settings_leaf_walk walk,
                                          const struct server_settings_leaf_field *fields,
                                          const struct conf_value *map)
{
    const char *block = walk.name;
    if (map->type != CONF_MAP)
        return conf_complain(walk.diag, &map->place, "'%s' must be a map", block);
    for (const struct conf_pair *pair = map->pairs; pair; pair = pair->next) {
        const struct server_settings_leaf_field *field = fields;
        while (field->names && !is_named(pair->key, field->names))
            field++;
        if (!field->names && pair->is_used)
            continue;
        if (!field->names)
            return conf_complain(walk.diag, &pair->place, "'%s' has no field '%.80s'", block,
                                 (const char *)pair->key.data);
        walk.name = (const char *)pair->key.data;
        walk.target = (uint8_t *)walk.block + field->offset;
        enum err err = field->apply(&walk, &pair->value);
        if (err)
            return err;
    }
    return ERR_OK;
}

enum err server_settings_nats_leaf_text(struct server_settings_leaf_walk *walk,
                                        const struct conf_value *value)
{
    struct slice *out = walk->target;
    if (value->type == CONF_MAP || value->type == CONF_ARRAY)
        return conf_complain(walk->diag, &value->place, "'%s' must be a string", walk->name);
    *out =
        value->text.size > 0 ? arena_copy(&walk->settings->nats->arena, value->text) : SLICE_NULL;
    return out->data || value->text.size == 0 ? ERR_OK : ERR_NO_MEMORY;
}

enum err server_settings_nats_leaf_flag(struct server_settings_leaf_walk *walk,
                                        const struct conf_value *value)
{
    if (value->type != CONF_BOOL)
        return conf_complain(walk->diag, &value->place, "'%s' must be true or false", walk->name);
    *(bool *)walk->target = value->boolean;
    return ERR_OK;
}

enum err server_settings_nats_leaf_time(struct server_settings_leaf_walk *walk,
                                        const struct conf_value *value)
{
    int64_t time_ms;
    if (conf_scalar_time_ms(value, 1000, &time_ms) != ERR_OK || time_ms < 0 ||
        time_ms > TIMEOUT_MAX_MS)
        return conf_complain(walk->diag, &value->place,
                             "'%s' must be a duration such as \"2s\", at most one day", walk->name);
    if (time_ms > 0) /* 0 keeps the default */
        *(unsigned *)walk->target = (unsigned)time_ms;
    return ERR_OK;
}

enum err server_settings_nats_leaf_compression(struct server_settings_leaf_walk *walk,
                                               const struct conf_value *value)
{
    if (value->type == CONF_BOOL ? value->boolean : !conf_key_equal(value->text, "off"))
        server_diagnostics_ignored_once(&walk->settings->report, walk->name,
                                        "leaf connections are not compressed", &value->place);
    return ERR_OK;
}

static enum err apply_later(struct server_settings_leaf_walk *walk, const struct conf_value *value)
{
    *(const struct conf_value **)walk->target = value;
    return ERR_OK;
}

/* --- authorization ---------------------------------------------------------------------------- */

struct login {
    struct nats_user user;
    struct slice nkey;
    struct slice account;
    const struct conf_value *users;
    unsigned timeout_ms;
};

static enum err refuse_proxy(struct server_settings_leaf_walk *walk, const struct conf_value *value)
{
    if (value->type == CONF_BOOL && !value->boolean)
        return ERR_OK;
    return conf_complain(walk->diag, &value->place,
                         "proxy_required is not implemented for leaf nodes: remove it");
}

#define LOGIN(name) offsetof(struct login, name)

/* An entry of `users` has the fields from the fourth on. */
static const struct server_settings_leaf_field login_fields[] = {
    {"nkey", server_settings_nats_leaf_text, LOGIN(nkey)},
    {"users", apply_later, LOGIN(users)},
    {"timeout", server_settings_nats_leaf_time, LOGIN(timeout_ms)},
    {"user username", server_settings_nats_leaf_text, LOGIN(user.name)},
    {"pass password", server_settings_nats_leaf_text, LOGIN(user.password)},
    {"account", server_settings_nats_leaf_text, LOGIN(account)},
    {"proxy_required", refuse_proxy, 0},
    {NULL, NULL, 0},
};
#define USER_FIELDS (login_fields + 3)

static enum err check_account(struct server_settings_leaf_walk *walk, struct slice name,
                              const struct conf_place *place)
{
    if (nats_config_account(walk->settings->nats, name) ||
        slice_equal_text(name, SECURITY_ACCOUNT_GLOBAL))
        return ERR_OK;
    return conf_complain(walk->diag, place,
                         "cannot find local account \"%s\" specified in leafnode authorization",
                         (const char *)name.data);
}

static enum err add_user(struct server_settings_leaf_walk *walk, struct login *login,
                         const struct conf_place *place)
{
    struct nats_config *config = walk->settings->nats;
    struct nats_user *user = &login->user;
    if (config->has_operator)
        return conf_complain(walk->diag, place,
                             "operator mode does not allow specifying users in leafnode config");
    if (login->nkey.data && (user->name.data || user->password.data))
        return conf_complain(walk->diag, place, "Nkey users do not take usernames or passwords");
    user->is_nkey = login->nkey.data != NULL;
    if (user->is_nkey && !security_nkey_decode(login->nkey, SECURITY_NKEY_USER, user->nkey))
        return conf_complain(walk->diag, place, "'nkey' must be the public key of a user");
    user->name = user->is_nkey ? login->nkey : user->name;
    user->password = slice_or_empty(user->password);
    user->account = nats_config_account(config, login->account);
    if (!security_principal_name_is_valid(user->name))
        return conf_complain(walk->diag, place,
                             "the authorization of leafnodes needs a user or an nkey");
    enum err err = login->account.data ? check_account(walk, login->account, place) : ERR_OK;
    if (err)
        return err;
    for (size_t i = 0; i < config->leaf->user_count; i++)
        if (slice_equal(config->leaf->users[i].name, user->name))
            return conf_complain(walk->diag, place,
                                 "duplicate user \"%s\" detected in leafnode authorization",
                                 (const char *)user->name.data);
    config->leaf->users[config->leaf->user_count++] = *user;
    return ERR_OK;
}

static enum err read_login(struct server_settings_leaf_walk walk, const struct conf_value *value)
{
    struct nats_config_leaf *leaf = walk.settings->nats->leaf;
    struct login login = {0};
    size_t count = 1;
    walk.name = "authorization";
    walk.block = &login;
    enum err err = server_settings_nats_leaf_fields(walk, login_fields, value);
    if (err)
        return err;
    bool has_one = login.user.name.data || login.user.password.data || login.nkey.data;
    if (login.timeout_ms > 0)
        leaf->access.auth_timeout_ms = login.timeout_ms;
    if (login.users && (login.users->type != CONF_ARRAY || has_one))
        return conf_complain(walk.diag, &login.users->place,
                             "'users' must be a list, and cannot be combined with a single user");
    const struct conf_item *first = login.users ? login.users->items : NULL;
    for (const struct conf_item *item = first; item; item = item->next)
        count++;
    leaf->users = arena_alloc_array(&walk.settings->nats->arena, count, sizeof(*leaf->users));
    if (!leaf->users)
        return ERR_NO_MEMORY;
    if (has_one)
        return add_user(&walk, &login, &value->place);
    if (!first && login.account.data && !walk.settings->nats->has_operator) {
        leaf->account = login.account;
        return check_account(&walk, login.account, &value->place);
    }
    walk.name = "users";
    for (const struct conf_item *item = first; item && !err; item = item->next) {
        login = (struct login){0};
        err = server_settings_nats_leaf_fields(walk, USER_FIELDS, &item->value);
        if (!err)
            err = add_user(&walk, &login, &item->value.place);
    }
    return err;
}

/* --- the block -------------------------------------------------------------------------------- */

struct block {
    struct nats_config_leaf leaf;
    const struct conf_value *login;
    const struct conf_value *remotes;
    const struct conf_value *tls;
    unsigned dial_ms;
    bool has_host;
};

static enum err apply_listen(struct server_settings_leaf_walk *walk, const struct conf_value *value)
{
    struct block *block = walk->block;
    block->leaf.has_port = true;
    block->has_host = value->type != CONF_INTEGER;
    return server_settings_nats_read_address(value, &walk->settings->leaf.address, walk->diag);
}

static enum err apply_port(struct server_settings_leaf_walk *walk, const struct conf_value *value)
{
    uint16_t port = 0;
    enum err err = server_settings_nats_read_port(value, &port, walk->diag);
    ((struct block *)walk->block)->leaf.has_port = !err && value->integer != 0;
    server_settings_nats_set_port(&walk->settings->leaf.address, port);
    return err;
}

static enum err apply_host(struct server_settings_leaf_walk *walk, const struct conf_value *value)
{
    struct diag why;
    ((struct block *)walk->block)->has_host = true;
    enum err err = server_settings_nats_set_host(&walk->settings->leaf.address, value->text, &why);
    return err ? conf_complain(walk->diag, &value->place, "%s", why.text) : ERR_OK;
}

static enum err apply_version(struct server_settings_leaf_walk *walk,
                              const struct conf_value *value)
{
    if (nats_config_leaf_version(value->text) < nats_config_leaf_version(SLICE_LITERAL("2.8.0")))
        return conf_complain(walk->diag, &value->place,
                             "'%s' must be a version, at least \"2.8.0\"", walk->name);
    return server_settings_nats_leaf_text(walk, value);
}

static enum err apply_timeout(struct server_settings_leaf_walk *walk,
                              const struct conf_value *value)
{
    if (!conf_key_equal(value->text, "close"))
        server_diagnostics_ignored_once(&walk->settings->report, walk->name,
                                        "a leaf connection is closed after write_deadline without "
                                        "any progress",
                                        &value->place);
    return ERR_OK;
}

#define BLOCK(name) offsetof(struct block, name)

static const struct server_settings_leaf_field block_fields[] = {
    {"listen", apply_listen, 0},
    {"port", apply_port, 0},
    {"host net", apply_host, 0},
    {"authorization", apply_later, BLOCK(login)},
    {"remotes", apply_later, BLOCK(remotes)},
    {"tls", apply_later, BLOCK(tls)},
    {"reconnect", server_settings_nats_leaf_time, BLOCK(leaf.reconnect_ms)},
    {"reconnect_delay reconnect_interval", server_settings_nats_leaf_time,
     BLOCK(leaf.reconnect_ms)},
    {"dial_timeout", server_settings_nats_leaf_time, BLOCK(dial_ms)},
    {"advertise leafnode_advertise", server_settings_nats_leaf_text, BLOCK(leaf.advertise)},
    {"no_advertise", server_settings_nats_leaf_flag, BLOCK(leaf.no_advertise)},
    {"min_version minimum_version", apply_version, BLOCK(leaf.min_version)},
    {"compression", server_settings_nats_leaf_compression, 0},
    {"isolate_leafnode_interest", server_settings_nats_leaf_flag, BLOCK(leaf.is_isolated)},
    {"isolate", server_settings_nats_leaf_flag, BLOCK(leaf.is_isolated)},
    {"write_deadline", server_settings_nats_leaf_time, BLOCK(leaf.write_deadline_ms)},
    {"write_timeout", apply_timeout, 0},
    {NULL, NULL, 0},
};

static enum err read_tls(struct server_settings_leaf_walk *walk, const struct block *block)
{
    struct server_settings *settings = walk->settings;
    struct nats_config_access *access = &settings->nats->leaf->access;
    if (!block->tls || !block->leaf.has_port)
        return ERR_OK;
    enum err err = server_settings_nats_tls_listener(
        settings,
        &(struct server_settings_nats_tls_owner){"leafnodes", &settings->nats->leaf->access.tls,
                                                 &settings->leaf.tls},
        block->tls, walk->diag);
    server_settings_nats_tls_offer_staples(settings, settings->leaf.tls);
    access->tls.is_on = true;
    access->tls.verifies = !err && settings->leaf.tls->clients == SECURITY_TLS_CLIENTS_REQUIRED;
    if (access->auth_timeout_ms == TIMEOUT_MS)
        access->auth_timeout_ms = access->tls.timeout_ms + 1000;
    return err;
}

static enum err read_block(struct server_settings *settings, struct diag *diag)
{
    const struct conf_value *value = settings->leaf.block;
    struct block block = {
        .leaf = {.reconnect_ms = RECONNECT_MS,
                 .access = {.tls.timeout_ms = TIMEOUT_MS, .auth_timeout_ms = TIMEOUT_MS}},
        .dial_ms = DIAL_MS};
    struct server_settings_leaf_walk walk = {settings, diag, "leafnodes", NULL, &block};
    if (!value || (value->type == CONF_BOOL && !value->boolean))
        return ERR_OK;
    settings->leaf.address = settings->nats_address;
    enum err err = server_settings_nats_leaf_fields(walk, block_fields, value);
    if (err)
        return err;
    if (!block.has_host) {
        uint16_t port = server_address_port(&settings->leaf.address.socket);
        settings->leaf.address = settings->nats_address;
        server_settings_nats_set_port(&settings->leaf.address, port);
    }
    settings->nats->leaf = arena_alloc(&settings->nats->arena, sizeof(block.leaf));
    if (!settings->nats->leaf)
        return ERR_NO_MEMORY;
    *settings->nats->leaf = block.leaf;
    err = read_tls(&walk, &block);
    if (!err && block.login)
        err = read_login(walk, block.login);
    if (!err && block.remotes)
        err = server_settings_nats_leaf_remotes(&walk, block.remotes, block.dial_ms);
    return err;
}

/* --- default_js_domain ------------------------------------------------------------------------ */

static enum err map_to_domain(struct nats_config *config, struct nats_mapping **list,
                              struct slice domain, struct diag *diag)
{
    static const char *const pairs[][2] = {{"$JS.API.>", ">"}, {"$KV.>", "$KV.>"}};
    enum err err = ERR_OK;
    for (size_t i = 0; i < COUNT_OF(pairs) && !err; i++) {
        struct text subject = {0};
        text_add_format(&subject, "$JS.%s.API.%s", (const char *)domain.data, pairs[i][1]);
        const struct nats_mapping_target targets[] = {
            {.subject = arena_copy(&config->arena, text_slice(&subject)), .weight = 100},
            {.weight = 0}};
        err = subject.failed || !targets[0].subject.data
                  ? ERR_NO_MEMORY
                  : nats_mapping_table_add(config, list, slice_text(pairs[i][0]), targets, diag);
        text_deinit(&subject);
    }
    return err;
}

/* Returns why the entry has no effect, or NULL. */
static const char *check_domain(const struct nats_config *config, const struct conf_pair *pair)
{
    const struct nats_account *account = nats_config_account(config, pair->key);
    if (pair->value.type != CONF_STRING || !subject_is_literal(pair->value.text) ||
        subject_token_count(pair->value.text) != 1)
        return "each entry must name a domain";
    if (config->has_operator)
        return "in operator mode, add the mappings to the account's JWT";
    if (!account && !slice_equal_text(pair->key, SECURITY_ACCOUNT_GLOBAL))
        return "an entry names an unknown account";
    return config->has_jetstream && (!account || account->jetstream.has_jetstream)
               ? "an entry names an account that has JetStream on this server"
               : NULL;
}

/* An unusable entry is ignored and not refused, because earlier releases accepted any value. */
enum err server_settings_nats_leaf(struct server_settings *settings, struct diag *diag)
{
    struct nats_config *config = settings->nats;
    const struct conf_value *domains = settings->leaf.domains;
    enum err err = read_block(settings, diag);
    if (err || !domains)
        return err;
    if (!config->leaf || domains->type != CONF_MAP) {
        server_diagnostics_ignored_once(&settings->report, "default_js_domain",
                                        "it must be a block, and needs leafnodes", &domains->place);
        return ERR_OK;
    }
    for (const struct conf_pair *pair = domains->pairs; pair && !err; pair = pair->next) {
        struct nats_account *account = nats_config_account(config, pair->key);
        const char *why = check_domain(config, pair);
        if (why)
            server_diagnostics_ignored_once(&settings->report, "default_js_domain", why,
                                            &pair->place);
        else
            err = map_to_domain(config, account ? &account->mappings : &config->mappings,
                                pair->value.text, diag);
    }
    return err;
}
