// Fills sys.users and sys.acls for callers that have DESCRIBE on the cluster.
// SPDX-License-Identifier: Apache-2.0
#include "broker/tenant.h"
#include "kafka/users.h"
#include "lib/json/json.h"
#include "nats/auth/config.h"
#include "ops/monitor/tables.h"
#include "sql/query/steps.h"
#include "state/users/scram.h"

#define USER      "User:"
#define STEP_ACLS 1024

static bool may_see(const struct core *core, const struct query_rows *rows)
{
    return broker_authorizer_allows(core, query_rows_caller(rows), SECURITY_ACL_CLUSTER,
                                    SECURITY_ACL_DESCRIBE,
                                    SLICE_LITERAL(SECURITY_ACL_CLUSTER_NAME));
}

/* A user of an account sees only that account's users. account is null for users without one. */
static bool is_theirs(const struct query_rows *rows, struct slice account)
{
    const struct security_principal *principal = query_rows_caller(rows)->principal;
    return !broker_tenant_is(principal) ||
           (account.data && slice_equal(account, principal->account));
}

/* --- users ------------------------------------------------------------------------------------ */

struct walk {
    const struct monitor_tables *tables;
    struct query_rows *rows;
    struct text scratch;
    struct slice account; /* account of the current SCRAM user; may be null */
};

static bool is_super(const struct broker_authorizer_options *authorizer, struct slice name)
{
    size_t size = strlen(USER);
    for (size_t i = 0; authorizer && i < authorizer->super_user_count; i++) {
        struct slice user = authorizer->super_users[i];
        if (user.size == size + name.size && memcmp(user.data, USER, size) == 0 &&
            memcmp(user.data + size, name.data, name.size) == 0)
            return true;
    }
    return false;
}

static void add_user(struct walk *walk, struct slice name, const char *login, const char *source,
                     const struct nats_user *nats)
{
    struct slice account = !nats           ? walk->account
                           : nats->account ? nats->account->name
                                           : SLICE_LITERAL(SECURITY_ACCOUNT_GLOBAL);
    if (!is_theirs(walk->rows, account))
        return;
    query_rows_add_text(walk->rows, name);
    query_rows_add_text(walk->rows, slice_text(login));
    query_rows_add_text(walk->rows, slice_text(source));
    query_rows_add_integer(walk->rows, is_super(walk->tables->authorizer, name));
    query_rows_add_text(walk->rows, account);
    query_rows_add_text(walk->rows,
                        nats && nats->permissions ? text_slice(&walk->scratch) : SLICE_NULL);
}

static void add_kafka(void *arg, struct slice name)
{
    add_user(arg, name, "password", "configuration", NULL);
}

static void add_rules(struct json_writer *w, const char *name, const struct security_rules *rules)
{
    if (!rules->is_set && rules->count == 0)
        return;
    json_array(w, name);
    for (size_t i = 0; i < rules->count; i++)
        json_string(w, NULL, rules->items[i].subject);
    json_end(w);
}

static void add_nats(struct walk *walk)
{
    struct nats_config *config = nats_config_now(walk->tables->nats);
    const struct nats_user *user;
    struct json_writer *w = JSON_WRITER(&walk->scratch, JSON_PLAIN);
    size_t position = 0;
    while ((user = map_next(&config->users, &position))) {
        const struct security_permissions *permissions = user->permissions;
        text_clear(&walk->scratch);
        json_object(w, NULL);
        if (permissions) {
            add_rules(w, "publish", &permissions->publish_allow);
            add_rules(w, "publish_deny", &permissions->publish_deny);
            add_rules(w, "subscribe", &permissions->subscribe_allow);
            add_rules(w, "subscribe_deny", &permissions->subscribe_deny);
        }
        json_end(w);
        add_user(walk, user->name, user->is_nkey ? "nkey" : "password", "configuration", user);
    }
    nats_config_unref(config);
}

void monitor_tables_users(void *arg, struct core *core, struct query_rows *rows)
{
    struct walk walk = {.tables = arg, .rows = rows};
    struct users_scram_user user;
    size_t position = 0;
    text_init(&walk.scratch);
    if (may_see(core, rows)) {
        kafka_users_each(walk.tables->kafka, core, add_kafka, &walk);
        while (users_scram_next(core, &position, &user)) {
            walk.account = user.account;
            add_user(&walk, user.name,
                     user.keys->hash == SECURITY_SCRAM_SHA_256 ? "SCRAM-SHA-256" : "SCRAM-SHA-512",
                     "clients", NULL);
        }
        add_nats(&walk);
    }
    if (walk.scratch.failed)
        query_rows_fail(rows);
    text_deinit(&walk.scratch);
    query_rows_end(rows);
}

/* --- ACLs ------------------------------------------------------------------------------------- */

struct acls {
    uint64_t generation;
    size_t position;
};

/* Returns false after the last ACL. */
static bool acl_add(const struct core *core, struct query_rows *rows, size_t *position)
{
    uint8_t memory[BROKER_ACCOUNT_PREFIX_SIZE_MAX];
    struct slice account = broker_account_prefix(query_rows_caller(rows)->principal, memory);
    const struct security_acl *acl = broker_authorizer_next_of(core, account, position);
    if (!acl)
        return false;
    struct slice user = security_acl_user(acl->principal);
    query_rows_add_text(rows, user.data ? user : acl->principal);
    query_rows_add_text(rows, acl->permission == SECURITY_ACL_DENY ? SLICE_LITERAL("deny")
                                                                   : SLICE_LITERAL("allow"));
    query_rows_add_text(rows, slice_text(security_acl_operation_name(acl->operation)));
    query_rows_add_text(rows, slice_text(security_acl_resource_name(acl->resource)));
    query_rows_add_text(rows, acl->name);
    query_rows_add_text(rows, acl->pattern == SECURITY_ACL_PREFIXED ? SLICE_LITERAL("prefix")
                                                                    : SLICE_LITERAL("whole"));
    query_rows_add_text(rows, acl->host);
    return true;
}

/* A change invalidates the position. The table is then filled at once, so that it is consistent and
 * is finished even if the changes continue. */
static bool acl_next(void *state, struct core *core, struct query_rows *rows)
{
    struct acls *acls = state;
    if (acls->generation == broker_authorizer_generation(core))
        return acl_add(core, rows, &acls->position);
    query_rows_clear(rows);
    for (size_t position = 0; acl_add(core, rows, &position);) {
    }
    return false;
}

void monitor_tables_acls(void *arg, struct core *core, struct query_rows *rows)
{
    struct acls acls = {.generation = broker_authorizer_generation(core)};
    if (may_see(core, rows))
        query_steps_run(core, rows,
                        &(struct query_steps_options){acl_next, &acls, sizeof(acls), STEP_ACLS});
    else
        query_rows_end(rows);
}
