// Reads users, passwords, tokens and permissions.
// SPDX-License-Identifier: Apache-2.0
#include "server/settings/settings_nats_auth.h"

#include "lib/base/subject.h"
#include "lib/base/text.h"
#include "lib/conf/conf_scalar.h"

#define RESPONSES_MAX       1      /* as nats-server */
#define RESPONSE_TTL_MS     120000 /* likewise */
#define AUTH_TIMEOUT_MAX_MS INT32_MAX

struct auth {
    struct slice user;
    struct slice password;
    const struct conf_value *users;
    const struct security_permissions *default_permissions;
    const struct nats_account *account; /* of the users */
};

/* A word that is near to one that is taken is told as a slip, any other as nats-server's own. */
static enum err read_block(const struct server_field_walk *walk, const char *name,
                           const struct server_field *fields, const struct conf_value *value)
{
    static const char *const taken[] = {
        "allow",        "allow_responses", "allowed_connection_types",
        "auth_callout", "authorization",   "default_permissions",
        "deny",         "expires",         "max",
        "password",     "permissions",     "publish",
        "subscribe",    "timeout",         "token",
        "user",         "users",           NULL};
    const struct server_field_block block = {name, fields, SERVER_FIELD_PROSE, SERVER_FIELD_UNNAMED,
                                             .hints = taken};
    return server_field_read_block(walk, &block, value);
}

/* --- permissions ------------------------------------------------------------------------------ */

/* "subject" or "subject queue". */
static enum err read_rule(const struct server_field_walk *walk, const struct conf_value *value,
                          bool allows_queue)
{
    struct security_rule *out = walk->target;
    struct slice text;
    if (!server_field_is_scalar(value))
        return conf_complain(walk->diag, &value->place, "a subject is expected");
    if (value->type == CONF_BOOL) /* "deny: true" would deny only a subject of that name */
        return conf_complain(walk->diag, &value->place,
                             "a subject is expected: write \">\" for all, or quote this word");
    enum err err = server_field_read_text(walk, value, &text);
    if (err)
        return err;
    while (text.size > 0 && text.data[text.size - 1] == ' ')
        text.size--;
    while (text.size > 0 && text.data[0] == ' ')
        text = slice_make(text.data + 1, text.size - 1);
    const uint8_t *space = memchr(text.data, ' ', text.size);
    *out = (struct security_rule){.subject = text};
    if (space && allows_queue) {
        out->subject.size = (size_t)(space - text.data);
        while (*space == ' ')
            space++;
        out->queue = slice_make(space, (size_t)(text.data + text.size - space));
    }
    if (subject_is_valid(out->subject) && (!out->queue.data || subject_is_valid(out->queue)))
        return ERR_OK;
    return conf_complain(walk->diag, &value->place, "'%s' is not a valid subject",
                         (const char *)value->text.data);
}

static enum err read_publish_rule(const struct server_field_walk *walk,
                                  const struct conf_value *value)
{
    return read_rule(walk, value, false);
}

static enum err read_subscribe_rule(const struct server_field_walk *walk,
                                    const struct conf_value *value)
{
    return read_rule(walk, value, true);
}

/* One list of a permission. */
struct side {
    struct security_rules *rules;
    server_field_fn read_rule;
};

static enum err read_rules(const struct server_field_walk *walk, const struct conf_value *value)
{
    const struct side *side = walk->target;
    struct server_field_list list = {side->read_rule, .item_size = sizeof(struct security_rule)};
    enum err err = server_field_read_list(walk, value, &list);
    *side->rules = (struct security_rules){list.items, list.count, .is_set = true};
    if (!err)
        security_permissions_index(side->rules, &walk->settings->nats->arena);
    return err;
}

struct sides {
    struct side allow;
    struct side deny;
};

static enum err read_sides(const struct server_field_walk *walk, const struct conf_value *value)
{
    struct sides *sides = walk->target;
    const struct server_field fields[] = {
        {{"allow"}, .read = read_rules, .target = &sides->allow},
        {{"deny"}, .read = read_rules, .target = &sides->deny},
        {.names = {NULL}},
    };
    if (value->type == CONF_MAP)
        return read_block(walk, "permissions", fields, value);
    struct server_field_walk allow = *walk;
    allow.target = &sides->allow;
    return read_rules(&allow, value);
}

/* To the language a bare 2m is a size. */
static bool has_unit(struct slice text)
{
    int64_t number;
    return !text_parse_i64(text, &number);
}

/* A time; one below zero has no end, as in nats-server. */
static bool read_ttl(struct slice text, int64_t *out_ms)
{
    bool is_negative = text.size > 1 && text.data[0] == '-';
    if (is_negative)
        text = slice_make(text.data + 1, text.size - 1);
    if (conf_scalar_duration_ms(text, out_ms) != ERR_OK)
        return false;
    if (is_negative && *out_ms > 0)
        *out_ms = -1;
    return true;
}

static enum err read_responses_max(const struct server_field_walk *walk,
                                   const struct conf_value *value)
{
    struct security_permissions *out = walk->target;
    if (value->type != CONF_INTEGER)
        return server_field_reject(walk, value, "a number");
    out->responses_max = value->integer ? value->integer : RESPONSES_MAX;
    return ERR_OK;
}

static enum err read_responses_ttl(const struct server_field_walk *walk,
                                   const struct conf_value *value)
{
    struct security_permissions *out = walk->target;
    bool is_text =
        value->type == CONF_STRING || (value->type == CONF_INTEGER && has_unit(value->text));
    int64_t ttl_ms;
    if (!is_text || !read_ttl(value->text, &ttl_ms))
        return server_field_reject(walk, value, "a duration such as \"2m\"");
    out->response_ttl_ms = ttl_ms ? ttl_ms : RESPONSE_TTL_MS;
    return ERR_OK;
}

static enum err read_responses(const struct server_field_walk *walk, const struct conf_value *value)
{
    struct security_permissions *out = walk->target;
    const struct server_field fields[] = {
        {{"max", "max_msgs", "max_messages", "max_responses"},
         .read = read_responses_max,
         .target = out},
        {{"expires", "expiration", "ttl"}, .read = read_responses_ttl, .target = out},
        {.names = {NULL}},
    };
    out->responses_max = RESPONSES_MAX;
    out->response_ttl_ms = RESPONSE_TTL_MS;
    out->has_responses = !server_field_is_false(value);
    if (value->type == CONF_BOOL)
        return ERR_OK;
    if (value->type != CONF_MAP)
        return conf_complain(walk->diag, &value->place,
                             "allow_responses must be true, false or a map");
    return read_block(walk, "allow_responses", fields, value);
}

enum err server_settings_nats_auth_permissions(const struct server_field_walk *walk,
                                               const struct conf_value *value)
{
    const struct security_permissions **out = walk->target;
    struct security_permissions *read =
        arena_alloc_array(&walk->settings->nats->arena, 1, sizeof(*read));
    if (!read)
        return ERR_NO_MEMORY;
    struct sides publish = {{&read->publish_allow, read_publish_rule},
                            {&read->publish_deny, read_publish_rule}};
    struct sides subscribe = {{&read->subscribe_allow, read_subscribe_rule},
                              {&read->subscribe_deny, read_subscribe_rule}};
    const struct server_field fields[] = {
        {{"publish", "pub", "import"}, .read = read_sides, .target = &publish},
        {{"subscribe", "sub", "export"}, .read = read_sides, .target = &subscribe},
        {{"allow_responses", "publish_allow_responses"}, .read = read_responses, .target = read},
        {.names = {NULL}},
    };
    enum err err = read_block(walk, "permissions", fields, value);
    /* Who may answer may, without a word on publishing, do nothing else. */
    read->publish_allow.is_set |= read->has_responses;
    *out = read;
    return err;
}

/* The names are in the order of enum nats_kind. No client is of the type in_process. */
static enum err read_types(const struct server_field_walk *walk, const struct conf_value *value)
{
    static const char *const types[] = {"standard", "websocket", "leafnode",  "leafnode_ws",
                                        "mqtt",     "mqtt_ws",   "in_process"};
    unsigned *out_kept_out = walk->target;
    if (value->type != CONF_ARRAY)
        return conf_complain(walk->diag, &value->place,
                             "allowed_connection_types must be an array");
    *out_kept_out = value->items ? (1u << NATS_KIND_COUNT) - 1 : 0;
    for (const struct conf_item *item = value->items; item; item = item->next) {
        size_t which = 0;
        while (which < COUNT_OF(types) && !conf_key_equal(item->value.text, types[which]))
            which++;
        if (which == COUNT_OF(types))
            return conf_complain(walk->diag, &item->value.place, "invalid connection types \"%s\"",
                                 (const char *)item->value.text.data);
        *out_kept_out &= ~(1u << which);
    }
    return ERR_OK;
}

/* --- users ------------------------------------------------------------------------------------ */

static enum err read_nkey(const struct server_field_walk *walk, const struct conf_value *value,
                          struct nats_user *out)
{
    enum err err = server_field_read_text(walk, value, &out->name);
    out->is_nkey = true;
    if (!err && !security_nkey_decode(out->name, SECURITY_NKEY_USER, out->nkey))
        err = conf_complain(walk->diag, &value->place, "Not a valid public nkey for a user");
    return err;
}

static enum err read_user(const struct server_field_walk *walk, const struct conf_value *value)
{
    const struct auth *auth = walk->target;
    const struct conf_value *nkey = NULL;
    struct nats_user *out = arena_alloc_array(&walk->settings->nats->arena, 1, sizeof(*out));
    if (!out)
        return ERR_NO_MEMORY;
    const struct server_field fields[] = {
        {{"user", "username"}, .text = &out->name},
        {{"pass", "password"}, .text = &out->password},
        {{"nkey"}, .later = &nkey},
        {{"permissions", "permission", "authorization"},
         .read = server_settings_nats_auth_permissions,
         .target = &out->permissions},
        {{"allowed_connection_types", "connection_types", "clients"},
         .read = read_types,
         .target = &out->kept_out},
        {{"proxy_required"}, .flag = &out->needs_proxy},
        {.names = {NULL}},
    };
    out->permissions = auth->default_permissions;
    out->account = auth->account;
    enum err err = read_block(walk, "a user", fields, value);
    if (err)
        return err;
    if (nkey && (out->name.size > 0 || out->password.size > 0))
        return conf_complain(walk->diag, &value->place,
                             "Nkey users do not take usernames or passwords");
    err = nkey ? read_nkey(walk, nkey, out) : ERR_OK;
    if (err)
        return err;
    if (out->name.size == 0)
        return conf_complain(walk->diag, &value->place, "a user needs a name");
    err = nats_config_add_user(walk->settings->nats, out);
    if (err == ERR_EXISTS)
        return conf_complain(walk->diag, &value->place, "Duplicate %s \"%s\" detected",
                             out->is_nkey ? "nkey" : "user", (const char *)out->name.data);
    return err;
}

static enum err read_users(const struct server_field_walk *walk, struct auth *auth)
{
    if (auth->users->type != CONF_ARRAY)
        return conf_complain(walk->diag, &auth->users->place, "users must be an array");
    return server_field_read_each(walk, auth->users, read_user, auth);
}

static enum err single_user(struct nats_config *config, const struct auth *auth)
{
    struct nats_user *user = arena_alloc_array(&config->arena, 1, sizeof(*user));
    if (!user)
        return ERR_NO_MEMORY;
    user->name = auth->user;
    user->password = auth->password;
    user->permissions = auth->default_permissions;
    config->single_user = user;
    return nats_config_add_user(config, user);
}

enum err server_settings_nats_auth_users(const struct server_field_walk *walk,
                                         const struct conf_value *value,
                                         const struct nats_account *account)
{
    struct auth auth = {
        .users = value,
        .default_permissions = account->default_permissions,
        .account = account,
    };
    return read_users(walk, &auth);
}

static enum err read_timeout(const struct server_field_walk *walk, const struct conf_value *value)
{
    int64_t timeout_ms = -1;
    if (conf_scalar_time_ms(value, 1000, &timeout_ms) != ERR_OK)
        timeout_ms = -1;
    if (timeout_ms < 0 || timeout_ms > AUTH_TIMEOUT_MAX_MS)
        return conf_complain(walk->diag, &value->place,
                             "timeout must be a number of seconds, at most 24 days");
    if (timeout_ms > 0) /* 0 selects the default */
        walk->settings->nats->auth_timeout_ms = (unsigned)timeout_ms;
    return ERR_OK;
}

enum err server_settings_nats_auth(const struct server_field_walk *walk,
                                   const struct conf_value *value)
{
    struct nats_config *config = walk->settings->nats;
    struct diag *diag = walk->diag;
    struct auth auth = {0};
    const struct server_field fields[] = {
        {{"user", "username"}, .text = &auth.user},
        {{"pass", "password"}, .text = &auth.password},
        {{"token"}, .text = &config->token},
        {{"users"}, .later = &auth.users},
        {{"timeout"}, .read = read_timeout},
        {{"default_permissions", "default_permission", "permissions"},
         .read = server_settings_nats_auth_permissions,
         .target = &auth.default_permissions},
        {{"proxy_required"}, .flag = &config->needs_proxy},
        {{"stored_users"}, .flag = &config->has_stored_users},
        {{"auth_callout", "auth_hook"}, .read = server_field_skip},
        {.names = {NULL}},
    };
    if (value->type == CONF_MAP) { /* the callout is read once all users and accounts are known */
        const struct conf_value *callout = conf_get(value, "auth_callout");
        walk->settings->nats_callout = callout ? callout : conf_get(value, "auth_hook");
    }
    config->has_authorization = true;
    enum err err = read_block(walk, "authorization", fields, value);
    if (err)
        return err;
    /* As in nats-server, a password beside a list of users is ignored. It may be a variable. */
    bool has_users = auth.users && auth.users->type == CONF_ARRAY && auth.users->items;
    bool is_single = auth.user.data || (auth.password.data && !has_users);
    if ((is_single && (auth.users || config->token.data)) || (auth.users && config->token.data))
        return conf_complain(diag, &value->place, "specify only one of user, users and token");
    if (config->has_stored_users && config->token.data)
        return conf_complain(diag, &value->place, "stored_users cannot be combined with token");
    config->default_permissions = auth.default_permissions;
    if (auth.users)
        return read_users(walk, &auth);
    if (auth.password.data && auth.user.size == 0)
        return conf_complain(diag, &value->place, "a password needs a user");
    return is_single ? single_user(config, &auth) : ERR_OK;
}
