// Reads the block 'leafnodes' of nats-server.conf, except for its remotes, and default_js_domain.
// SPDX-License-Identifier: Apache-2.0
#include "server/settings/settings_nats_leaf.h"

#include "lib/base/subject.h"
#include "nats/auth/config_leaf.h"
#include "server/settings/settings_nats.h"
#include "server/settings/settings_nats_tls.h"

#define TIMEOUT_MS   2000
#define RECONNECT_MS 1000
#define DIAL_MS      1000

const struct server_field_range server_settings_nats_leaf_time = {
    SERVER_FIELD_TIME, 0, INT64_C(86400000), "a duration such as \"2s\", at most one day",
    .zero_is_default = true};

/* --- compression ------------------------------------------------------------------------------ */

static enum err read_mode(const struct server_field_walk *walk, const struct conf_value *value)
{
    struct nats_config_compression *out = walk->target;
    if (value->type == CONF_BOOL)
        out->mode = value->boolean ? NATS_CONFIG_S2_AUTO : NATS_CONFIG_S2_OFF;
    else if (value->type != CONF_STRING || !nats_config_leaf_s2_find(value->text, &out->mode))
        return ERR_INVALID;
    return ERR_OK;
}

static enum err read_threshold(const struct server_field_walk *walk, const struct conf_value *value)
{
    struct nats_config_compression *out = walk->target;
    int64_t rtt_ms = 0;
    enum err err = server_field_read_number(walk, value, &server_settings_nats_leaf_time, &rtt_ms);
    if (err)
        return err;
    bool is_valid = out->rtt_count < COUNT_OF(out->rtt_ms);
    for (unsigned i = 0; i < out->rtt_count; i++)
        is_valid &= rtt_ms == 0 || rtt_ms >= out->rtt_ms[i];
    if (!is_valid)
        return ERR_INVALID;
    out->rtt_ms[out->rtt_count++] = (unsigned)rtt_ms;
    return ERR_OK;
}

static enum err read_thresholds(const struct server_field_walk *walk,
                                const struct conf_value *value)
{
    struct nats_config_compression *out = walk->target;
    enum err err = server_field_read_each(walk, value, read_threshold, out);
    while (out->rtt_count > 0 && out->rtt_ms[out->rtt_count - 1] == 0)
        out->rtt_count--;
    return err;
}

enum err server_settings_nats_leaf_compression(const struct server_field_walk *outer,
                                               const struct conf_value *value)
{
    struct nats_config_compression compression = {.mode = NATS_CONFIG_S2_DEFAULT};
    struct server_field_walk walk = *outer;
    const struct server_field fields[] = {
        {{"mode"}, .read = read_mode, .target = &compression},
        {{"rtt_thresholds", "thresholds", "rtts", "rtt"},
         .read = read_thresholds,
         .target = &compression},
        {.names = {NULL}},
    };
    const struct server_field_block block = {"compression", fields,
                                             .naming = SERVER_FIELD_AS_WRITTEN};
    walk.target = &compression;
    enum err err = value->type == CONF_MAP ? server_field_read_block(&walk, &block, value)
                                           : read_mode(&walk, value);
    if (err == ERR_INVALID)
        return server_field_reject(
            outer, value,
            "a mode such as s2_auto, or a block with a mode and at most four "
            "ascending rtt_thresholds");
    *(struct nats_config_compression *)outer->target = compression;
    return err;
}

/* --- authorization ---------------------------------------------------------------------------- */

struct login {
    struct nats_user user;
    struct slice nkey;
    struct slice account;
    const struct conf_value *users;
    unsigned timeout_ms;
};

static enum err refuse_proxy(const struct server_field_walk *walk, const struct conf_value *value)
{
    if (server_field_is_false(value))
        return ERR_OK;
    return conf_complain(walk->diag, &value->place,
                         "proxy_required is not implemented for leaf nodes: remove it");
}

/* Reads `authorization`, or an entry of its `users`. */
static enum err read_login_fields(const struct server_field_walk *walk,
                                  const struct conf_value *value, bool is_entry, struct login *out)
{
    const struct server_field fields[] = {
        {{"nkey"}, .optional_text = &out->nkey},
        {{"users"}, .later = &out->users},
        {{"timeout"}, .number = &out->timeout_ms, .range = &server_settings_nats_leaf_time},
        /* An entry has only the fields from here on. */
        {{"user", "username"}, .optional_text = &out->user.name},
        {{"pass", "password"}, .optional_text = &out->user.password},
        {{"account"}, .optional_text = &out->account},
        {{"proxy_required"}, .read = refuse_proxy},
        {.names = {NULL}},
    };
    const struct server_field_block block = {is_entry ? "users" : "authorization",
                                             is_entry ? fields + 3 : fields,
                                             .naming = SERVER_FIELD_AS_WRITTEN};
    return server_field_read_block(walk, &block, value);
}

static enum err check_account(const struct server_field_walk *walk, struct slice name,
                              const struct conf_place *place)
{
    if (nats_config_account(walk->settings->nats, name) ||
        slice_equal_text(name, SECURITY_ACCOUNT_GLOBAL))
        return ERR_OK;
    return conf_complain(walk->diag, place,
                         "cannot find local account \"%s\" specified in leafnode authorization",
                         (const char *)name.data);
}

static enum err add_user(const struct server_field_walk *walk, struct login *login,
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

static enum err read_login(const struct server_field_walk *walk, const struct conf_value *value)
{
    struct nats_config_leaf *leaf = walk->settings->nats->leaf;
    struct login login = {0};
    size_t count = 1;
    enum err err = read_login_fields(walk, value, false, &login);
    if (err)
        return err;
    bool has_one = login.user.name.data || login.user.password.data || login.nkey.data;
    if (login.timeout_ms > 0)
        leaf->access.auth_timeout_ms = login.timeout_ms;
    if (login.users && (login.users->type != CONF_ARRAY || has_one))
        return conf_complain(walk->diag, &login.users->place,
                             "'users' must be a list, and cannot be combined with a single user");
    const struct conf_item *first = login.users ? login.users->items : NULL;
    for (const struct conf_item *item = first; item; item = item->next)
        count++;
    leaf->users = arena_alloc_array(&walk->settings->nats->arena, count, sizeof(*leaf->users));
    if (!leaf->users)
        return ERR_NO_MEMORY;
    if (has_one)
        return add_user(walk, &login, &value->place);
    if (!first && login.account.data && !walk->settings->nats->has_operator) {
        leaf->account = login.account;
        return check_account(walk, login.account, &value->place);
    }
    for (const struct conf_item *item = first; item && !err; item = item->next) {
        login = (struct login){0};
        err = read_login_fields(walk, &item->value, true, &login);
        if (!err)
            err = add_user(walk, &login, &item->value.place);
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
    bool is_port; /* no host is named, so it is that of NATS */
};

/* Unlike that of the other listeners, a port without a host is not opened on every interface. */
static enum err read_listen(const struct server_field_walk *walk, const struct conf_value *value)
{
    const struct server_settings_nats_listener *listener = walk->target;
    enum err err = server_settings_nats_listener_address(walk, value);
    *listener->is_port = value->type == CONF_INTEGER;
    return err;
}

static enum err read_version(const struct server_field_walk *walk, const struct conf_value *value)
{
    if (nats_config_leaf_version(value->text) < nats_config_leaf_version(SLICE_LITERAL("2.8.0")))
        return server_field_reject(walk, value, "a version, at least \"2.8.0\"");
    return server_field_read_optional_text(walk, value, walk->target);
}

static enum err read_timeout(const struct server_field_walk *walk, const struct conf_value *value)
{
    if (!conf_key_equal(value->text, "close"))
        server_diagnostics_ignored_once(&walk->settings->report, walk->name,
                                        "a leaf connection is closed after write_deadline without "
                                        "any progress",
                                        &value->place);
    return ERR_OK;
}

static enum err read_fields(const struct server_field_walk *walk, const struct conf_value *value,
                            struct block *out)
{
    const struct server_field_range *time = &server_settings_nats_leaf_time;
    struct nats_config_leaf *leaf = &out->leaf;
    struct server_settings_nats_listener listener = {&walk->settings->leaf.address, &leaf->has_port,
                                                     &out->is_port};
    const struct server_field fields[] = {
        {{"listen"}, .read = read_listen, .target = &listener},
        {{"port"}, .read = server_settings_nats_listener_port, .target = &listener},
        {{"host", "net"}, .read = server_settings_nats_listener_host, .target = &listener},
        {{"authorization"}, .later = &out->login},
        {{"remotes"}, .later = &out->remotes},
        {{"tls"}, .later = &out->tls},
        {{"reconnect", "reconnect_delay", "reconnect_interval"},
         .number = &leaf->reconnect_ms,
         .range = time},
        {{"dial_timeout"}, .number = &out->dial_ms, .range = time},
        {{"advertise", "leafnode_advertise"}, .optional_text = &leaf->advertise},
        {{"no_advertise"}, .flag = &leaf->no_advertise},
        {{"min_version", "minimum_version"}, .read = read_version, .target = &leaf->min_version},
        {{"compression"},
         .read = server_settings_nats_leaf_compression,
         .target = &leaf->compression},
        {{"isolate_leafnode_interest", "isolate"}, .flag = &leaf->is_isolated},
        {{"write_deadline"}, .number = &leaf->write_deadline_ms, .range = time},
        {{"write_timeout"}, .read = read_timeout},
        {.names = {NULL}},
    };
    const struct server_field_block block = {"leafnodes", fields,
                                             .naming = SERVER_FIELD_AS_WRITTEN};
    return server_field_read_block(walk, &block, value);
}

static enum err read_tls(const struct server_field_walk *walk, const struct block *block)
{
    struct server_settings *settings = walk->settings;
    struct nats_config_access *access = &settings->nats->leaf->access;
    if (!block->tls || !block->leaf.has_port)
        return ERR_OK;
    struct server_settings_nats_tls_owner owner = {"leafnodes", &access->tls, &settings->leaf.tls};
    enum err err = server_settings_nats_tls_listener(
        &(struct server_field_walk){settings, walk->diag, .target = &owner}, block->tls);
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
        .dial_ms = DIAL_MS,
        .is_port = true};
    const struct server_field_walk walk = {settings, .diag = diag};
    if (!value || server_field_is_false(value))
        return ERR_OK;
    settings->leaf.address = settings->nats_address;
    enum err err = read_fields(&walk, value, &block);
    if (err)
        return err;
    if (block.is_port)
        server_settings_nats_share_host(settings, &settings->leaf.address);
    settings->nats->leaf = arena_alloc(&settings->nats->arena, sizeof(block.leaf));
    if (!settings->nats->leaf)
        return ERR_NO_MEMORY;
    *settings->nats->leaf = block.leaf;
    err = read_tls(&walk, &block);
    if (!err && block.login)
        err = read_login(&walk, block.login);
    if (!err && block.remotes)
        err = server_settings_nats_leaf_remotes(&walk, block.remotes, block.dial_ms);
    return err;
}

/* --- default_js_domain ------------------------------------------------------------------------ */

/* Returns why the entry is refused, or NULL. */
static const char *check_domain(const struct nats_config *config, const struct conf_pair *pair)
{
    const struct nats_account *account = nats_config_account(config, pair->key);
    struct slice name = pair->value.text;
    uint8_t key[SECURITY_NKEY_BYTES];
    if (pair->value.type != CONF_STRING ||
        (name.size > 0 && (!subject_is_literal(name) || subject_token_count(name) != 1)))
        return "each entry must name a domain, or be empty";
    if (slice_equal(pair->key, config->system_account))
        return "the system account cannot have a default domain";
    if (config->has_operator && !security_nkey_decode(pair->key, SECURITY_NKEY_ACCOUNT, key))
        return "in operator mode, each entry must have the public key of an account";
    if (config->has_operator) /* a later JWT may grant or withdraw JetStream */
        return NULL;
    if (!account && !slice_equal_text(pair->key, SECURITY_ACCOUNT_GLOBAL))
        return "an entry names an unknown account";
    return name.size > 0 && nats_config_leaf_has_jetstream(config, account)
               ? "an entry names an account that has JetStream on this server"
               : NULL;
}

/* The accounts that a resolver loads later get their mappings from nats_operator_add(). */
static enum err add_domain(struct nats_config *config, const struct conf_pair *pair,
                           struct diag *diag)
{
    struct nats_account *account = nats_config_account(config, pair->key);
    struct nats_config_domain *domain = arena_alloc(&config->arena, sizeof(*domain));
    if (!domain)
        return ERR_NO_MEMORY;
    *domain =
        (struct nats_config_domain){config->leaf->domains, arena_copy(&config->arena, pair->key),
                                    arena_copy(&config->arena, slice_or_empty(pair->value.text))};
    if (!domain->account.data || !domain->name.data)
        return ERR_NO_MEMORY;
    config->leaf->domains = domain;
    return account || !config->has_operator ? nats_config_leaf_map_domain(config, account, diag)
                                            : ERR_OK;
}

enum err server_settings_nats_leaf(struct server_settings *settings, struct diag *diag)
{
    struct nats_config *config = settings->nats;
    const struct conf_value *domains = settings->leaf.domains;
    enum err err = read_block(settings, diag);
    if (err || !domains)
        return err;
    if (domains->type != CONF_MAP)
        return conf_complain(diag, &domains->place, "'default_js_domain' must be a block");
    if (!config->leaf) {
        server_diagnostics_ignored_once(&settings->report, "default_js_domain",
                                        "it needs leafnodes", &domains->place);
        return ERR_OK;
    }
    for (const struct conf_pair *pair = domains->pairs; pair && !err; pair = pair->next) {
        const char *why = check_domain(config, pair);
        err = why ? conf_complain(diag, &pair->place, "default_js_domain: %s", why)
                  : add_domain(config, pair, diag);
    }
    return err;
}
