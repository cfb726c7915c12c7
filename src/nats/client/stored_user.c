// Admits stored users, and closes their connections when their credentials are gone.
// SPDX-License-Identifier: Apache-2.0
#include "nats/client/stored_user.h"

#include <stdlib.h>

#include "broker/cluster.h"
#include "nats/client/client.h"
#include "nats/delivery/bus.h"
#include "state/users/password.h"

/* The owner of a stored user's principal. */
struct login {
    struct nats_config *config; /* a reference, for the permissions */
    struct users_scram_stamp stamp;
};

/* Every other way to decide on a listener's logins takes precedence. */
static bool accepts(const struct nats_config *config)
{
    return config->has_stored_users && !nats_config_is_leaf(config->kind) &&
           !config->has_own_users && !config->token.data && !config->has_operator &&
           !config->callout && !config->tls.maps && !config->needs_proxy;
}

/* ACLs and super.users know only the name, so a stored user must not take that of a configured
 * user, whichever listener or account has it. */
static bool is_configured(const struct nats_config *config, struct slice name)
{
    const struct nats_config *base = config->base ? config->base : config;
    for (size_t i = 0; i < NATS_KIND_COUNT; i++)
        if (base->views[i] && nats_config_user(base->views[i], name))
            return true;
    return nats_config_user(base, name) || map_get(&base->kafka_names, name);
}

static bool is_eligible(const struct nats_config *config, struct slice name)
{
    return accepts(config) && security_principal_name_is_valid(name) &&
           !is_configured(config, name);
}

const struct security_scram_keys *
nats_stored_user_find(const struct core *core, const struct nats_config *config, struct slice name)
{
    if (!is_eligible(config, name) || users_scram_account(core, name).data)
        return NULL;
    return users_password_find(core, name);
}

bool nats_stored_user_is_pending(const struct core *core, const struct nats_config *config,
                                 struct slice name)
{
    return is_eligible(config, name) && !broker_cluster_is_known(core) &&
           !nats_stored_user_find(core, config, name);
}

/* --- principals ------------------------------------------------------------------------------- */

static void login_free(void *owner)
{
    nats_config_unref(((struct login *)owner)->config);
    free(owner);
}

static const struct security_principal *principal_new(struct nats_config *config, struct slice name,
                                                      struct users_scram_stamp stamp)
{
    struct login *login = malloc(sizeof(*login));
    if (!login)
        return NULL;
    *login = (struct login){nats_config_ref(config), stamp};
    return security_principal_new(&(struct security_principal_options){
        .login = SECURITY_LOGIN_PASSWORD,
        .name = name,
        .permissions = config->default_permissions,
        .take_owner = login,
        .release = login_free,
    });
}

const struct security_principal *
nats_stored_user_admit(const struct core *core, struct nats_config *config, struct slice name)
{
    return nats_stored_user_find(core, config, name)
               ? principal_new(config, name, users_scram_stamp(core, name))
               : NULL;
}

bool nats_stored_user_is(const struct security_principal *principal)
{
    return principal->release == login_free;
}

bool nats_stored_user_is_current(const struct core *core,
                                 const struct security_principal *principal)
{
    const struct login *login = principal->owner;
    return !nats_stored_user_is(principal) ||
           users_password_is_current(core, principal->name, &login->stamp);
}

const struct security_principal *nats_stored_user_renew(const struct core *core,
                                                        struct nats_config *config,
                                                        const struct security_principal *principal)
{
    const struct login *login = principal->owner;
    if (!nats_config_needs_login(config))
        return &security_principal_anonymous;
    return nats_stored_user_find(core, config, principal->name)
               ? principal_new(config, principal->name, login->stamp)
               : NULL;
}

/* --- changes ---------------------------------------------------------------------------------- */

void nats_stored_user_recheck(struct nats_conn *conn)
{
    const struct core *core = conn->home->core;
    if (!nats_conn_is_open(conn) || nats_stored_user_is_current(core, conn->principal))
        return;
    bool exists = nats_stored_user_find(core, conn->config, conn->principal->name) != NULL;
    nats_conn_fail(conn, exists ? NATS_ERROR_AUTHORIZATION : NATS_ERROR_USER_REVOKED);
}

void nats_stored_user_changed(struct core *core)
{
    struct nats_core *home = nats_state_of(core);
    if (!nats_stored_user_is_enabled(core))
        return;
    list_for_each_safe (node, following, &home->conns)
        nats_stored_user_recheck(LIST_ENTRY(node, struct nats_conn, node));
    if (home->bus && home->bus->is_used)
        nats_bus_accounts_changed(home);
}

/* --- for the Kafka port ----------------------------------------------------------------------- */

bool nats_stored_user_is_enabled(const struct core *core)
{
    const struct nats_core *home = nats_state_of(core);
    return home && home->config->has_stored_users;
}

void nats_stored_user_each_configured(const struct core *core, struct slice account,
                                      void (*fn)(void *arg, struct slice name, bool is_nkey),
                                      void *arg)
{
    const struct nats_core *home = nats_state_of(core);
    const struct nats_user *user;
    size_t position = 0;
    while (home && (user = map_next(&home->config->users, &position)))
        if (user->account ? slice_equal(user->account->name, account) : !account.data)
            fn(arg, user->name, user->is_nkey);
}
