// Reads the list 'remotes' of the block 'leafnodes', with the files of credentials that it names.
// SPDX-License-Identifier: Apache-2.0
#include "lib/base/subject.h"
#include "lib/conf/conf_encoding.h"
#include "lib/http/url.h"
#include "nats/auth/config_leaf.h"
#include "server/settings/settings_changes.h"
#include "server/settings/settings_nats_cluster.h"
#include "server/settings/settings_nats_leaf.h"
#include "server/settings/settings_nats_tls.h"

#define LEAF_PORT     7422
#define FIRST_INFO_MS 1000
#define TLS_MS        2000

struct entry {
    struct nats_config_remote remote;
    const struct conf_value *tls;
    const struct conf_value *credentials;
    bool is_disabled;
};

/* --- URLs ------------------------------------------------------------------------------------- */

static enum err read_scheme(const struct server_field_walk *walk, struct conf_value *url,
                            struct nats_config_leaf_url *out)
{
    const uint8_t *end = memmem(url->text.data, url->text.size, "://", 3);
    struct slice scheme = slice_make(url->text.data, end ? (size_t)(end - url->text.data) : 0);
    const uint8_t *start = end ? end + 3 : url->text.data, *last = url->text.data + url->text.size;
    const uint8_t *at = memrchr(start, '@', (size_t)(last - start));
    const uint8_t *slash = memchr(at ? at : start, '/', (size_t)(last - (at ? at : start)));
    struct text path = {0};
    out->is_websocket = conf_key_equal(scheme, "ws") || conf_key_equal(scheme, "wss");
    out->is_secure = conf_key_equal(scheme, "tls") || conf_key_equal(scheme, "wss");
    url->text.size = (size_t)((slash ? slash : last) - url->text.data);
    while (slash && last > slash && last[-1] == '/')
        last--;
    text_add(&path, slash ? slice_make(slash, (size_t)(last - slash)) : SLICE_NULL);
    text_add_text(&path, "/leafnode");
    out->path =
        path.failed ? SLICE_NULL : arena_copy(&walk->settings->nats->arena, text_slice(&path));
    text_deinit(&path);
    return out->path.data ? ERR_OK : ERR_NO_MEMORY;
}

static enum err read_url(const struct server_field_walk *walk, const struct conf_value *value,
                         struct nats_config_leaf_url *out)
{
    struct conf_value url = *value;
    struct nats_config_route address = {.port = LEAF_PORT};
    if (value->type != CONF_STRING)
        return conf_complain(walk->diag, &value->place, "'%s' needs a URL such as nats://host:7422",
                             walk->name);
    enum err err = read_scheme(walk, &url, out);
    if (!err)
        err = server_settings_nats_cluster_url(walk, &url, &address);
    out->host = address.host;
    out->port = address.port;
    out->user = address.user.size > 0 ? address.user : SLICE_NULL;
    out->password = address.password.size > 0 ? address.password : SLICE_NULL;
    return err;
}

static enum err read_urls(const struct server_field_walk *walk, const struct conf_value *value)
{
    struct nats_config_remote *remote = walk->target;
    const struct conf_item single = {.value = *value};
    const struct conf_item *first = value->type == CONF_ARRAY ? value->items : &single;
    size_t count = remote->url_count;
    for (const struct conf_item *item = first; item; item = item->next)
        count++;
    struct nats_config_leaf_url *urls =
        arena_alloc_array(&walk->settings->nats->arena, count + 1, sizeof(*urls));
    if (!urls)
        return ERR_NO_MEMORY;
    for (size_t i = 0; i < remote->url_count; i++)
        urls[i] = remote->urls[i];
    remote->urls = urls;
    for (const struct conf_item *item = first; item; item = item->next) {
        enum err err = read_url(walk, &item->value, &urls[remote->url_count]);
        if (err)
            return err;
        if (urls[remote->url_count++].is_websocket != urls[0].is_websocket)
            return conf_complain(walk->diag, &value->place,
                                 "remote leaf node configuration cannot have a mix of websocket "
                                 "and non-websocket urls");
    }
    return ERR_OK;
}

/* --- other fields ----------------------------------------------------------------------------- */

static enum err read_denial(const struct server_field_walk *walk, const struct conf_value *value)
{
    struct security_rule *rule = walk->target;
    if (value->type != CONF_STRING || !subject_is_valid(value->text))
        return conf_complain(walk->diag, &value->place, "'%s' must list valid subjects",
                             walk->name);
    return server_field_read_text(walk, value, &rule->subject);
}

static enum err read_denials(const struct server_field_walk *walk, const struct conf_value *value)
{
    struct security_rules *rules = walk->target;
    struct server_field_list list = {read_denial, .item_size = sizeof(*rules->items)};
    enum err err = server_field_read_list(walk, value, &list);
    *rules = (struct security_rules){list.items, list.count, .is_set = list.count > 0};
    if (!err)
        security_permissions_index(rules, &walk->settings->nats->arena);
    return err;
}

static enum err read_seed(const struct server_field_walk *walk, const struct conf_value *value)
{
    struct nats_config_remote *remote = walk->target;
    remote->has_seed =
        value->type == CONF_STRING && security_nkey_seed_decode(value->text, remote->seed);
    if (!remote->has_seed)
        return server_field_reject(walk, value, "the seed of a user, which begins with SU");
    return ERR_OK;
}

static enum err ignore_deflate(const struct server_field_walk *walk, const struct conf_value *value)
{
    if (!server_field_is_false(value))
        server_diagnostics_ignored_once(&walk->settings->report, walk->name,
                                        "a remote does not compress WebSocket frames",
                                        &value->place);
    return ERR_OK;
}

/* nats-server accepts https:// too, but then sends the password without TLS. */
static enum err read_proxy_url(const struct server_field_walk *walk, const struct conf_value *value)
{
    struct nats_config_proxy *proxy = walk->target;
    struct http_url url;
    if (value->type == CONF_STRING && value->text.size == 0)
        return ERR_OK;
    if (value->type != CONF_STRING || !http_url_parse(value->text, &url) || url.is_secure)
        return conf_complain(walk->diag, &value->place,
                             "a proxy needs a URL such as http://host:3128, without a user");
    proxy->host = arena_copy(&walk->settings->nats->arena, url.host);
    proxy->port = url.port;
    return proxy->host.data ? ERR_OK : ERR_NO_MEMORY;
}

static enum err read_proxy(const struct server_field_walk *walk, const struct conf_value *value)
{
    struct nats_config_proxy *proxy = walk->target;
    struct slice user = SLICE_NULL, password = SLICE_NULL;
    const struct server_field fields[] = {
        {{"url"}, .read = read_proxy_url, .target = proxy},
        {{"username"}, .optional_text = &user},
        {{"password"}, .optional_text = &password},
        {{"timeout"}, .number = &proxy->timeout_ms, .range = &server_settings_nats_leaf_time},
        {.names = {NULL}},
    };
    const struct server_field_block block = {"proxy", fields, .naming = SERVER_FIELD_AS_WRITTEN};
    enum err err =
        server_field_is_false(value) ? ERR_OK : server_field_read_block(walk, &block, value);
    if (err || !proxy->host.data || (!user.data && !password.data))
        return err;
    if (!user.data || !password.data)
        return conf_complain(walk->diag, &value->place,
                             "proxy username and password must both be specified or both be empty");
    size_t size = user.size + 1 + password.size;
    uint8_t *joined = arena_alloc(&walk->settings->nats->arena, size);
    if (!joined)
        return ERR_NO_MEMORY;
    (void)slice_put(slice_put(slice_put(joined, user), SLICE_LITERAL(":")), password);
    proxy->credentials = slice_make(joined, size);
    return ERR_OK;
}

static enum err read_migration(const struct server_field_walk *walk, const struct conf_value *value)
{
    struct nats_config_remote *remote = walk->target;
    const struct server_field fields[] = {
        {{"leader_migrate_delay"},
         .number = &remote->migrate_delay_ms,
         .range = &server_settings_nats_leaf_time},
        {.names = {NULL}},
    };
    const struct server_field_block block = {"jetstream_cluster_migrate", fields,
                                             .naming = SERVER_FIELD_AS_WRITTEN};
    remote->migrates = true;
    return value->type == CONF_MAP ? server_field_read_block(walk, &block, value)
                                   : server_field_read_flag(walk, value, &remote->migrates);
}

static enum err read_fields(const struct server_field_walk *walk, const struct conf_value *value,
                            struct entry *out)
{
    const struct server_field_range *time = &server_settings_nats_leaf_time;
    struct nats_config_remote *remote = &out->remote;
    struct security_permissions *denials = &remote->denials;
    const struct server_field fields[] = {
        {{"url", "urls"}, .read = read_urls, .target = remote},
        {{"account", "local"}, .optional_text = &remote->account},
        {{"creds", "credentials"}, .later = &out->credentials},
        {{"nkey", "seed"}, .read = read_seed, .target = remote},
        {{"tls"}, .later = &out->tls},
        {{"hub"}, .flag = &remote->is_hub},
        {{"deny_imports", "deny_import"}, .read = read_denials, .target = &denials->subscribe_deny},
        {{"deny_exports", "deny_export"}, .read = read_denials, .target = &denials->publish_deny},
        {{"no_randomize", "dont_randomize"}, .flag = &remote->is_ordered},
        {{"compression"},
         .read = server_settings_nats_leaf_compression,
         .target = &remote->compression},
        {{"ws_compress", "ws_compression", "websocket_compress", "websocket_compression"},
         .read = ignore_deflate},
        {{"ws_no_masking", "websocket_no_masking"}, .flag = &remote->is_unmasked},
        {{"isolate_leafnode_interest", "isolate"}, .flag = &remote->is_isolated},
        {{"request_isolation"}, .flag = &remote->asks_isolation},
        {{"first_info_timeout"}, .number = &remote->first_info_ms, .range = time},
        {{"dial_timeout"}, .number = &remote->dial_ms, .range = time},
        {{"disabled"}, .flag = &out->is_disabled},
        {{"ignore_discovered_servers"}, .flag = &remote->ignores_discovered},
        {{"leat_user"}, .optional_text = &remote->user},
        {{"leat_export_view"}, .flag = &remote->exports_view},
        {{"proxy"}, .read = read_proxy, .target = &remote->proxy},
        {{"jetstream_cluster_migrate", "js_cluster_migrate"},
         .read = read_migration,
         .target = remote},
        {.names = {NULL}},
    };
    const struct server_field_block block = {"remotes", fields, .naming = SERVER_FIELD_AS_WRITTEN};
    return server_field_read_block(walk, &block, value);
}

/* --- files ------------------------------------------------------------------------------------ */

/* Returns the next line that follows one of the form "-----BEGIN ...-----", or a null slice. */
static struct slice next_secret(struct slice *rest)
{
    bool is_next = false;
    while (rest->size > 0) {
        const uint8_t *end = memchr(rest->data, '\n', rest->size);
        size_t size = end ? (size_t)(end - rest->data) + 1 : rest->size;
        struct slice line = slice_make(rest->data, size);
        *rest = slice_make(rest->data + size, rest->size - size);
        while (line.size > 0 && line.data[line.size - 1] <= ' ')
            line.size--;
        while (line.size > 0 && line.data[0] <= ' ')
            line = slice_make(line.data + 1, line.size - 1);
        if (is_next && line.size > 0)
            return line;
        is_next |= line.size > 3 && memcmp(line.data, "---", 3) == 0 &&
                   memmem(line.data, line.size, "BEGIN", 5);
    }
    return SLICE_NULL;
}

static enum err read_credentials(const struct server_field_walk *walk, struct entry *entry)
{
    const struct conf_source *source = walk->settings->nats_operator.source;
    const struct conf_value *value = entry->credentials;
    struct text path = {0};
    struct slice bytes = SLICE_NULL;
    struct diag why = {"out of memory"};
    if (value->type != CONF_STRING || entry->remote.has_seed)
        return conf_complain(walk->diag, &value->place,
                             "'credentials' must be a path, and cannot be combined with 'nkey'");
    if (!source)
        return ERR_OK;
    const char *home = source->env ? source->env(source->arg, "HOME") : NULL;
    bool is_home = home && strncmp((const char *)value->text.data, "~/", 2) == 0;
    text_add_format(&path, "%s%s", is_home ? home : "", (const char *)value->text.data + is_home);
    enum err err =
        path.failed ? ERR_NO_MEMORY
                    : conf_encoding_read(source, path.data, &walk->settings->arena, &bytes, &why);
    text_deinit(&path);
    if (err)
        return conf_complain(walk->diag, &value->place, "cannot read the credentials %s: %s",
                             (const char *)value->text.data, why.text);
    struct slice jwt = next_secret(&bytes);
    entry->remote.has_seed = security_nkey_seed_decode(next_secret(&bytes), entry->remote.seed);
    if (!entry->remote.has_seed)
        return conf_complain(walk->diag, &value->place,
                             "the credentials %s must contain a user's JWT and then its seed",
                             (const char *)value->text.data);
    entry->remote.jwt = arena_copy(&walk->settings->nats->arena, jwt);
    return entry->remote.jwt.data ? ERR_OK : ERR_NO_MEMORY;
}

/* The remotes without a block share one context, because the system's CAs take time to load. */
static enum err read_tls(const struct server_field_walk *walk, const struct conf_value *value,
                         struct nats_config_remote *remote)
{
    struct server_settings *settings = walk->settings;
    struct nats_config_tls options = {.timeout_ms = TLS_MS};
    struct server_tls tls;
    enum err err = server_settings_nats_tls_remote(settings, value, &tls, &options, walk->diag);
    remote->needs_tls = value != NULL;
    remote->is_tls_first = options.first_ms != 0;
    remote->tls_timeout_ms = options.timeout_ms;
    for (const struct nats_config_remote *at = settings->nats->leaf->remotes;
         !value && at != remote && !remote->tls; at = at->next)
        if (!at->needs_tls && at->tls)
            remote->tls = security_tls_ref(at->tls);
    if (err || remote->tls || !settings->nats_operator.source)
        return err;
    return server_tls_open_from(&tls, settings->nats_operator.source, &remote->tls, walk->diag);
}

/* --- the list --------------------------------------------------------------------------------- */

static bool has_user(const struct nats_config *config, const struct nats_config_remote *remote)
{
    const struct nats_user *user = nats_config_user(config, remote->user);
    return user && user->account == nats_config_account(config, remote->account);
}

static const char *check(const struct nats_config *config, const struct nats_config_remote *remote)
{
    const struct nats_account *account = nats_config_account(config, remote->account);
    uint8_t key[SECURITY_NKEY_BYTES];
    if (remote->url_count == 0)
        return "a remote needs a url";
    if (config->has_operator && !security_nkey_decode(remote->account, SECURITY_NKEY_ACCOUNT, key))
        return "operator mode requires account nkeys in remotes: set 'account' to the public key "
               "of the local account";
    if (!config->has_operator && !account &&
        !slice_equal_text(remote->account, SECURITY_ACCOUNT_GLOBAL))
        return "cannot find local account specified in leafnode remote";
    if (remote->user.data && !has_user(config, remote))
        return "leat_user must name a user of the remote's account";
    for (const struct nats_config_remote *at = config->leaf->remotes; at; at = at->next)
        if (at->digest == remote->digest)
            return "duplicate remote";
    return NULL;
}

static enum err read_remote(const struct server_field_walk *walk, const struct conf_value *value)
{
    struct nats_config *config = walk->settings->nats;
    const unsigned *dial_ms = walk->target;
    struct entry entry = {.remote = {.digest = server_settings_changes_digest(value),
                                     .dial_ms = *dial_ms,
                                     .first_info_ms = FIRST_INFO_MS}};
    enum err err = read_fields(walk, value, &entry);
    if (err || entry.is_disabled)
        return err;
    if (!entry.remote.account.data)
        entry.remote.account = SLICE_LITERAL(SECURITY_ACCOUNT_GLOBAL);
    walk->settings->leaf.has_remote_without_user |= !entry.remote.user.data;
    if (slice_equal(entry.remote.user, security_principal_anonymous.name) &&
        !has_user(config, &entry.remote))
        entry.remote.user = SLICE_NULL;
    const char *why = check(config, &entry.remote);
    if (why)
        return conf_complain(walk->diag, &value->place, "%s", why);
    err = entry.credentials ? read_credentials(walk, &entry) : ERR_OK;
    if (err)
        return err;
    struct nats_config_remote **last = &config->leaf->remotes;
    while (*last)
        last = &(*last)->next;
    *last = arena_alloc(&config->arena, sizeof(**last));
    if (!*last)
        return ERR_NO_MEMORY;
    **last = entry.remote;
    return read_tls(walk, entry.tls, *last);
}

enum err server_settings_nats_leaf_remotes(const struct server_field_walk *walk,
                                           const struct conf_value *value, unsigned dial_ms)
{
    if (value->type != CONF_ARRAY)
        return conf_complain(walk->diag, &value->place, "'remotes' must be a list of maps");
    return server_field_read_each(walk, value, read_remote, &dial_ms);
}
