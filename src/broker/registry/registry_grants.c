// Lists, once, the accounts that were open before 0.7 because they had no ACLs.
// SPDX-License-Identifier: Apache-2.0
//
// The first node of a cluster to be upgraded stores the list, and then the entry DONE_KEY. A later
// node finds that entry, and so does not open an account that has been closed meanwhile.
#include <stdlib.h>

#include "broker/account.h"
#include "broker/authorizer_accounts.h"
#include "broker/registry/state.h"
#include "broker/state.h"
#include "lib/base/units.h"

#define DONE_KEY "upgraded/accounts"
#define RETRY_MS 1000

struct broker_registry_grants {
    struct broker_registry *registry;
    struct broker_registry_listener listener;
    struct core_timer timer;
    bool has_begun;  /* the owners of topics have been added */
    size_t position; /* of the next name in broker_authorizer_accounts_added() */
    struct broker_authorizer_accounts_entry entry;
    struct broker_authorizer_alter alter;
    struct broker_registry_call write;
    enum err err; /* as last logged */
};

static void run_after(struct broker_registry_grants *grants, enum err err)
{
    struct core *core = grants->registry->core;
    if (grants->registry->is_stopping)
        return;
    if (err && err != grants->err)
        log_warn(core_logger(core), "broker",
                 "cannot store the list of the accounts without ACLs yet, so all stay open: %s",
                 err_text(err));
    grants->err = err;
    core_timer_set(core, &grants->timer, core_now_ns(core) + (err ? RETRY_MS * NS_PER_MS : 0));
}

static struct slice next_name(const struct broker_registry_grants *grants)
{
    const struct text *names = broker_authorizer_accounts_added(grants->registry->core);
    return grants->position < names->size ? slice_text(names->data + grants->position) : SLICE_NULL;
}

/* --- one account ------------------------------------------------------------------------------ */

static void alter_done(struct broker_call *call)
{
    struct broker_registry_grants *grants =
        CONTAINER_OF(call, struct broker_registry_grants, alter.call);
    struct slice name = next_name(grants);
    if (!call->err) {
        grants->position += name.size + 1;
        log_warn(core_logger(grants->registry->core), "broker",
                 "the account %.*s had no ACLs, so its NATS clients keep every right on its "
                 "streams until it gets its first ACL",
                 (int)name.size, (const char *)name.data);
    }
    run_after(grants, call->err);
}

static void account_list(struct broker_registry_grants *grants, struct slice name)
{
    broker_authorizer_accounts_entry(grants->registry->core, name, &grants->entry);
    grants->alter = (struct broker_authorizer_alter){.call.done = alter_done,
                                                     .account = grants->entry.account,
                                                     .add = &grants->entry.acl,
                                                     .add_count = 1};
    broker_authorizer_alter(grants->registry->core, &grants->alter);
}

/* --- all accounts ----------------------------------------------------------------------------- */

/* A resolver may not have loaded these accounts yet. */
static void topic_owners_add(struct core *core)
{
    const size_t start = strlen(BROKER_TOPIC_NAME_HIDDEN);
    const struct broker_topic *topic = broker_topic_after(core, BROKER_SCOPE_BOTH, SLICE_NULL);
    uint8_t memory[BROKER_TOPIC_NAME_SIZE_MAX];
    struct slice last = SLICE_NULL;
    for (; topic; topic = broker_topic_after(core, BROKER_SCOPE_BOTH, topic->name)) {
        if (!broker_topic_name_is_hidden(topic->name))
            continue;
        const uint8_t *first = topic->name.data + start;
        const uint8_t *dot = memchr(first, '.', topic->name.size - start);
        if (!dot || slice_equal(last, slice_make(first, (size_t)(dot - first))))
            continue;
        last = slice_make(first, (size_t)(dot - first));
        struct slice name = slice_make(memory, broker_account_unescape(last, memory));
        if (!slice_equal_text(name, SECURITY_ACCOUNT_GLOBAL))
            broker_authorizer_accounts_add(core, name);
    }
}

static void write_done(struct broker_registry_call *call)
{
    run_after(CONTAINER_OF(call, struct broker_registry_grants, write), call->err);
}

static void run(struct core *core, struct core_timer *timer)
{
    static const struct broker_registry_change done = {SLICE_LITERAL(DONE_KEY), SLICE_LITERAL("1")};
    struct broker_registry_grants *grants =
        CONTAINER_OF(timer, struct broker_registry_grants, timer);
    const struct text *names = broker_authorizer_accounts_added(core);
    if (grants->registry->is_stopping || !broker_authorizer_accounts_is_upgrading(core))
        return;
    if (names->failed) {
        run_after(grants, ERR_NO_MEMORY);
        return;
    }
    for (struct slice name; (name = next_name(grants)).data; grants->position += name.size + 1) {
        if (!broker_authorizer_has_acls(core, &(struct security_principal){.account = name}) &&
            !broker_authorizer_accounts_is_listed(core, name)) {
            account_list(grants, name);
            return;
        }
    }
    if (names->size > 0 && broker_cluster_is_on(core))
        broker_registry_write(grants->registry, 0, &done, 1, &grants->write);
    else
        broker_authorizer_accounts_close(broker_of(core));
}

static bool knows_acls(const struct broker_registry *registry)
{
    return !broker_cluster_is_on(registry->core) ||
           (registry->is_current && broker_cluster_is_known(registry->core) &&
            broker_table_has_shared(registry->core) && !registry->stale_tables);
}

void broker_registry_grants_update(struct broker_registry *registry)
{
    struct broker_registry_grants *grants = registry->grants;
    struct broker *broker = broker_of(registry->core);
    if (!grants || grants->has_begun)
        return;
    if (!broker->authorizer || broker->authorizer->allows_without) {
        broker_authorizer_accounts_close(broker);
    } else if (knows_acls(registry)) {
        grants->has_begun = true;
        topic_owners_add(registry->core);
        run_after(grants, ERR_OK);
    }
}

/* This runs before the registry's ACLs are adopted, so no account is open in between. */
static void entry_changed(struct broker_registry_listener *listener,
                          const struct broker_registry_entry *entry)
{
    broker_authorizer_accounts_close(
        broker_of(CONTAINER_OF(listener, struct broker_registry_grants, listener)->registry->core));
}

enum err broker_registry_grants_init(struct broker_registry *registry)
{
    if (!broker_authorizer_accounts_is_upgrading(registry->core))
        return ERR_OK;
    struct broker_registry_grants *grants = calloc(1, sizeof(*grants));
    if (!grants)
        return ERR_NO_MEMORY;
    registry->grants = grants;
    grants->registry = registry;
    grants->listener.prefix = DONE_KEY;
    grants->listener.changed = entry_changed;
    grants->write.done = write_done;
    core_timer_init(&grants->timer, run);
    broker_registry_listen(registry, &grants->listener);
    return ERR_OK;
}

void broker_registry_grants_deinit(struct broker_registry *registry)
{
    struct broker_registry_grants *grants = registry->grants;
    if (!grants)
        return;
    list_remove(&grants->listener.node);
    core_timer_cancel(registry->core, &grants->timer);
    free(grants);
}
