// Stores, once, the rights that accounts without ACLs had before 0.7.
// SPDX-License-Identifier: Apache-2.0
//
// The first node of a cluster to be upgraded stores the ACLs, and then the entry DONE_KEY. A later
// node finds that entry, and so does not restore a grant that has been revoked meanwhile.
#include <stdlib.h>

#include "broker/account.h"
#include "broker/authorizer_accounts.h"
#include "broker/registry/state.h"
#include "broker/state.h"
#include "lib/base/units.h"

#define DONE_KEY      "upgraded/accounts"
#define STREAM_PREFIX "stream/"
#define WAIT_MS       50
#define RETRY_MS      1000

struct broker_registry_grants {
    struct broker_registry *registry;
    struct broker_registry_listener listener;
    struct core_timer timer;
    bool has_all_accounts; /* the owners of streams have been added */
    size_t position;       /* of the next name in broker_authorizer_accounts_added() */
    struct arena arena;    /* of alter */
    struct broker_account account;
    struct broker_authorizer_alter alter;
    struct broker_registry_call write;
    enum err err; /* as last logged */
};

static void run_in(struct broker_registry_grants *grants, uint64_t delay_ms)
{
    struct core *core = grants->registry->core;
    if (!grants->registry->is_stopping)
        core_timer_set(core, &grants->timer, core_now_ns(core) + delay_ms * NS_PER_MS);
}

static void run_after(struct broker_registry_grants *grants, enum err err)
{
    if (err && err != grants->err && !grants->registry->is_stopping)
        log_warn(core_logger(grants->registry->core), "broker",
                 "cannot store the rights of the accounts without ACLs yet, so they stay open: %s",
                 err_text(err));
    grants->err = err;
    run_in(grants, err ? RETRY_MS : 0);
}

/* --- one account ------------------------------------------------------------------------------ */

static void alter_done(struct broker_call *call)
{
    struct broker_registry_grants *grants =
        CONTAINER_OF(call, struct broker_registry_grants, alter.call);
    struct slice name = grants->account.name;
    if (!call->err) {
        grants->position += name.size + 1;
        log_warn(core_logger(grants->registry->core), "broker",
                 "the account %.*s had no ACLs, and now has ACLs that give all its users every "
                 "right on its streams; grant each user's rights, and run leat acl delete '*'",
                 (int)name.size, (const char *)name.data);
    }
    run_after(grants, call->err);
}

static void account_grant(struct broker_registry_grants *grants, struct slice name)
{
    arena_deinit(&grants->arena);
    arena_init(&grants->arena, 0);
    name = arena_copy(&grants->arena, name);
    grants->alter = (struct broker_authorizer_alter){.call.done = alter_done};
    if (name.data && broker_account_init(&grants->account, name, &grants->arena) &&
        broker_authorizer_accounts_rules(grants->registry->core, &grants->account, &grants->arena,
                                         &grants->alter))
        broker_authorizer_alter(grants->registry->core, &grants->alter);
    else
        run_after(grants, ERR_NO_MEMORY);
}

/* --- all accounts ----------------------------------------------------------------------------- */

/* A resolver may not have loaded these accounts yet. */
static void stream_owners_add(struct core *core)
{
    const size_t start = strlen(BROKER_TOPIC_NAME_HIDDEN);
    const struct broker_topic *topic = broker_topic_after(core, BROKER_SCOPE_BOTH, SLICE_NULL);
    uint8_t memory[BROKER_TOPIC_NAME_SIZE_MAX];
    struct slice last = SLICE_NULL;
    for (; topic; topic = broker_topic_after(core, BROKER_SCOPE_BOTH, topic->name)) {
        if (!topic->stream_config || !broker_topic_name_is_hidden(topic->name))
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

/* A node without JetStream cannot tell streams from topics, so another node stores the ACLs. */
static bool knows_topics(const struct broker_registry *registry)
{
    const struct broker *broker = broker_of(registry->core);
    return registry->is_current && broker_cluster_is_known(registry->core) &&
           broker_table_has_shared(registry->core) &&
           !(broker->cluster && registry->stale_tables) &&
           (!broker->cluster || broker->cluster_changes.streams ||
            !broker_registry_after(registry, SLICE_LITERAL(STREAM_PREFIX), SLICE_NULL));
}

static void write_done(struct broker_registry_call *call)
{
    run_after(CONTAINER_OF(call, struct broker_registry_grants, write), call->err);
}

static void accounts_grant(struct broker_registry_grants *grants)
{
    static const struct broker_registry_change done = {SLICE_LITERAL(DONE_KEY), SLICE_LITERAL("1")};
    struct core *core = grants->registry->core;
    const struct text *names = broker_authorizer_accounts_added(core);
    if (!grants->has_all_accounts)
        stream_owners_add(core);
    grants->has_all_accounts = true;
    if (names->failed) {
        run_after(grants, ERR_NO_MEMORY);
        return;
    }
    while (grants->position < names->size) {
        const struct security_principal user = {
            .account = slice_text((const char *)names->data + grants->position)};
        if (!broker_authorizer_has_acls(core, &user)) {
            account_grant(grants, user.account);
            return;
        }
        grants->position += user.account.size + 1;
    }
    if (names->size > 0 && broker_cluster_is_on(core))
        broker_registry_write(grants->registry, 0, &done, 1, &grants->write);
    else
        broker_authorizer_accounts_close(broker_of(core));
}

static void run(struct core *core, struct core_timer *timer)
{
    struct broker_registry_grants *grants =
        CONTAINER_OF(timer, struct broker_registry_grants, timer);
    struct broker *broker = broker_of(core);
    if (grants->registry->is_stopping || !broker_authorizer_accounts_is_upgrading(core))
        return;
    if (!broker->authorizer || broker->authorizer->allows_without)
        broker_authorizer_accounts_close(broker);
    else if (knows_topics(grants->registry))
        accounts_grant(grants);
    else
        run_in(grants, WAIT_MS);
}

/* This runs before the registry's ACLs are adopted, so no account is open in between. */
static void entry_changed(struct broker_registry_listener *listener,
                          const struct broker_registry_entry *entry)
{
    struct core *core =
        CONTAINER_OF(listener, struct broker_registry_grants, listener)->registry->core;
    if (broker_authorizer_accounts_is_upgrading(core))
        broker_authorizer_accounts_close(broker_of(core));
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
    arena_init(&grants->arena, 0);
    core_timer_init(&grants->timer, run);
    broker_registry_listen(registry, &grants->listener);
    run_in(grants, 0);
    return ERR_OK;
}

void broker_registry_grants_deinit(struct broker_registry *registry)
{
    struct broker_registry_grants *grants = registry->grants;
    if (!grants)
        return;
    list_remove(&grants->listener.node);
    core_timer_cancel(registry->core, &grants->timer);
    arena_deinit(&grants->arena);
    free(grants);
}
