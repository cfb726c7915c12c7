// Stores ACLs in a broker table and evaluates them.
// SPDX-License-Identifier: Apache-2.0
#include "broker/authorizer.h"

#include <arpa/inet.h>
#include <stdlib.h>

#include "broker/account.h"
#include "broker/authorizer_accounts.h"
#include "broker/authorizer_network.h"
#include "broker/authorizer_schemas.h"
#include "broker/authorizer_state.h"
#include "broker/derived.h"
#include "broker/mask.h"
#include "broker/query_names.h"
#include "broker/state.h"
#include "broker/tenant.h"
#include "lib/security/acl_host.h"
#include "lib/security/acl_size.h"

/* --- the table -------------------------------------------------------------------------------- */

static void key_add(struct text *key, struct slice start, struct slice bytes)
{
    uint8_t size[2];
    be16_put(size, (uint16_t)(start.size + bytes.size));
    text_add(key, slice_make(size, sizeof(size)));
    text_add(key, start);
    text_add(key, bytes);
}

/* The key contains the whole ACL, which prevents duplicates: resource u8, pattern u8, operation u8,
 * permission u8, then name, principal and host, each preceded by its size as big-endian u16. */
static void key_of(struct slice account, const struct security_acl *acl, struct text *out)
{
    const uint8_t kinds[] = {(uint8_t)acl->resource, (uint8_t)acl->pattern, (uint8_t)acl->operation,
                             (uint8_t)acl->permission};
    text_init(out);
    text_add(out, slice_make(kinds, sizeof(kinds)));
    key_add(out, SLICE_NULL, acl->name);
    key_add(out, account, acl->principal);
    key_add(out, SLICE_NULL, acl->host);
}

enum err broker_authorizer_entry_new(struct core *core, const struct uuid *id, struct slice account,
                                     const struct security_acl *acl, struct table_entry **out)
{
    struct text key;
    key_of(account, acl, &key);
    struct authorizer_entry *entry =
        key.failed ? NULL : broker_table_entry_new(core, sizeof(*entry), text_slice(&key));
    text_deinit(&key);
    if (!entry)
        return ERR_NO_MEMORY;
    const uint8_t *at = entry->entry.key.data + 4;
    entry->id = *id;
    entry->acl = *acl;
    entry->acl.name = slice_make(at + 2, acl->name.size);
    at += 2 + acl->name.size;
    entry->account = account.size > 0 ? slice_make(at + 2, account.size) : SLICE_NULL;
    at += account.size;
    entry->acl.principal = slice_make(at + 2, acl->principal.size);
    at += 2 + acl->principal.size;
    entry->acl.host = slice_make(at + 2, acl->host.size);
    *out = &entry->entry;
    return ERR_OK;
}

/* Like broker_authorizer_entry_new(), for an ACL in the form that Leat stores. */
static enum err entry_new_stored(struct core *core, const struct uuid *id, struct slice account,
                                 const struct security_acl *acl, struct table_entry **out)
{
    enum err err = broker_authorizer_entry_new(core, id, account, acl, out);
    if (!err)
        broker_authorizer_network_unwrap(&CONTAINER_OF(*out, struct authorizer_entry, entry)->acl);
    return err;
}

static enum err entry_decode(struct core *core, struct slice key, struct slice value,
                             struct table_entry **out, struct diag *diag)
{
    struct uuid id;
    struct security_acl acl;
    struct slice account = SLICE_NULL;
    enum err err = broker_authorizer_record_decode(value, &id, &acl);
    if (!err) {
        struct slice principal = broker_account_id_plain(acl.principal);
        if (principal.size < acl.principal.size)
            account = slice_make(acl.principal.data, acl.principal.size - principal.size);
        acl.principal = principal;
        err = entry_new_stored(core, &id, account, &acl, out);
    }
    if (err || slice_equal((*out)->key, key))
        return err;
    broker_table_entry_unref(*out);
    return ERR_CORRUPT;
}

static void entry_encode(const struct table_entry *entry, struct text *out)
{
    const struct authorizer_entry *one = CONTAINER_OF(entry, struct authorizer_entry, entry);
    struct security_acl acl = one->acl;
    const uint8_t *at = acl.name.data + acl.name.size; /* the key has the stored form */
    acl.principal = slice_make(at + 2, be16_get(at));
    at += 2 + acl.principal.size;
    acl.host = slice_make(at + 2, be16_get(at));
    broker_authorizer_record_encode(&one->id, &acl, out);
}

/* --- compiled ACLs ---------------------------------------------------------------------------- */

struct authorizer_set {
    struct security_acl_set *acls;
    struct slice account; /* the bytes follow this struct */
};

struct authorizer_sets {
    const struct authorizer_sets *base; /* the sets of the base table, or NULL */
    const struct broker_authorizer_options *options;
    uint64_t seed;
    struct budget_overhead
        overhead; /* a charge could fail, and so keep a right from being revoked */
    struct security_acl_set *global;
    struct security_acl_set *none; /* the empty set, for accounts without ACLs */
    struct map accounts;           /* account -> struct authorizer_set */
};

static void compiled_release(void *compiled)
{
    struct authorizer_sets *sets = compiled;
    struct authorizer_set *set;
    size_t position = 0;
    if (!sets)
        return;
    while ((set = map_next(&sets->accounts, &position))) {
        security_acl_set_free(set->acls);
        free(set);
    }
    map_deinit(&sets->accounts);
    security_acl_set_free(sets->none);
    security_acl_set_free(sets->global);
    budget_overhead_set(&sets->overhead, 0);
    free(sets);
}

/* Returns NULL if the account has no ACLs. */
static const struct security_acl_set *account_find(const struct authorizer_sets *sets,
                                                   struct slice account)
{
    const struct authorizer_set *set = NULL;
    for (; sets && !set; sets = sets->base)
        set = map_get(&sets->accounts, account);
    return set ? set->acls : NULL;
}

static struct security_acl_set *set_new(struct authorizer_sets *sets,
                                        const struct security_acl *acls, size_t count,
                                        const struct security_acl_set *base)
{
    const struct broker_authorizer_options *authorizer = sets->options;
    struct security_acl_set *set = security_acl_set_new(
        &(struct security_acl_options){.acls = acls,
                                       .count = count,
                                       .super_users = authorizer->super_users,
                                       .super_user_count = authorizer->super_user_count,
                                       .allows_without = authorizer->allows_without,
                                       .seed = sets->seed,
                                       .base = base});
    if (set)
        budget_overhead_set(&sets->overhead, sets->overhead.size + security_acl_size(set));
    return set;
}

static int account_compare(const void *a, const void *b)
{
    const struct authorizer_entry *const *one = a, *const *other = b;
    return slice_compare((*one)->account, (*other)->account);
}

/* All entries must belong to one account. */
static bool account_add(struct authorizer_sets *sets, const struct authorizer_entry *const *entries,
                        size_t count, struct security_acl *acls)
{
    struct slice account = entries[0]->account;
    struct authorizer_set *set = malloc(sizeof(*set) + account.size);
    if (!set)
        return false;
    for (size_t i = 0; i < count; i++)
        acls[i] = entries[i]->acl;
    memcpy(set + 1, account.data, account.size);
    set->account = slice_make(set + 1, account.size);
    set->acls = set_new(sets, acls, count, account_find(sets->base, account));
    if (set->acls && map_put(&sets->accounts, set->account, set, NULL))
        return true;
    security_acl_set_free(set->acls);
    free(set);
    return false;
}

/* Sorts the entries, $G first and then by account, and builds one set per account. */
static bool sets_fill(struct authorizer_sets *sets, const struct authorizer_entry **entries,
                      size_t count, struct security_acl *acls)
{
    size_t global = 0;
    for (size_t i = 0; i < count; i++) {
        const struct authorizer_entry *entry = entries[i];
        if (entry->account.size > 0)
            continue;
        entries[i] = entries[global];
        entries[global] = entry;
        acls[global++] = entry->acl;
    }
    sets->global = set_new(sets, acls, global, sets->base ? sets->base->global : NULL);
    sets->none = set_new(sets, acls, 0, NULL);
    if (!sets->global || !sets->none)
        return false;
    if (count > global)
        qsort(entries + global, count - global, sizeof(*entries), account_compare);
    for (size_t i = global, end; i < count; i = end) {
        for (end = i + 1; end < count && account_compare(&entries[i], &entries[end]) == 0;)
            end++;
        if (!account_add(sets, entries + i, end - i, acls))
            return false;
    }
    return true;
}

/* This may run on a worker thread, so it reads only constants of the core. */
static enum err entries_compile(struct core *core, const struct map *entries, const void *base,
                                void **out)
{
    const struct authorizer_entry *entry;
    size_t position = 0, count = 0;
    *out = NULL;
    if (!broker_of(core)->authorizer)
        return ERR_OK;
    struct authorizer_sets *sets = calloc(1, sizeof(*sets));
    if (!sets)
        return ERR_NO_MEMORY;
    sets->base = base;
    sets->overhead.budget = reactor_budget(core_reactor(core));
    sets->options = broker_of(core)->authorizer;
    sets->seed = entries->seed[0];
    map_init(&sets->accounts, sets->seed);
    struct security_acl *acls = reallocarray(NULL, entries->count + 1, sizeof(*acls));
    const struct authorizer_entry **all = reallocarray(NULL, entries->count + 1, sizeof(*all));
    while (all && (entry = map_next(entries, &position)))
        all[count++] = entry;
    bool is_made = acls && all && sets_fill(sets, all, count, acls);
    free(acls);
    free(all);
    if (!is_made) {
        compiled_release(sets);
        return ERR_NO_MEMORY;
    }
    *out = sets;
    return ERR_OK;
}

static bool entry_is_shared(struct core *core, const struct table_entry *entry)
{
    return CONTAINER_OF(entry, struct authorizer_entry, entry)->account.size > 0;
}

const struct broker_table_kind broker_authorizer_table = {
    .id = BROKER_TABLE_ACL,
    .prefix = "acl/",
    .what = "an ACL",
    .count_max = BROKER_AUTHORIZER_ACLS_MAX,
    .decode = entry_decode,
    .encode = entry_encode,
    .compile = entries_compile,
    .release = compiled_release,
    .is_shared = entry_is_shared,
};

/* --- authorization ---------------------------------------------------------------------------- */

void broker_authorizer_caller(const struct security_principal *principal,
                              const struct sockaddr_storage *peer, struct broker_caller *out)
{
    *out = (struct broker_caller){.principal = principal};
    if (peer->ss_family == AF_INET6) {
        const struct sockaddr_in6 *v6 = (const struct sockaddr_in6 *)peer;
        memcpy(out->address, v6->sin6_addr.s6_addr, sizeof(out->address));
    } else if (peer->ss_family == AF_INET) {
        const struct sockaddr_in *v4 = (const struct sockaddr_in *)peer;
        out->address[10] = out->address[11] = 0xff;
        memcpy(out->address + 12, &v4->sin_addr, 4);
    }
}

static const struct authorizer_sets *sets_of(const struct core *core)
{
    const struct broker_table *table = broker_table_now(core, BROKER_TABLE_ACL);
    return table ? table->compiled : NULL;
}

const struct security_acl_set *broker_authorizer_set(const struct core *core, struct slice account)
{
    const struct authorizer_sets *sets = sets_of(core);
    if (!sets || !account.data)
        return sets ? sets->global : NULL;
    const struct security_acl_set *set = account_find(sets, account);
    return set ? set : sets->none;
}

bool broker_authorizer_is_enabled(const struct core *core)
{
    return sets_of(core) != NULL;
}

bool broker_authorizer_has_acls(const struct core *core, const struct security_principal *principal)
{
    uint8_t memory[BROKER_ACCOUNT_PREFIX_SIZE_MAX];
    const struct authorizer_sets *sets = sets_of(core);
    struct slice account = broker_account_prefix(principal, memory);
    return account.data && sets && (account_find(sets, account) || !broker_table_has_shared(core));
}

uint64_t broker_authorizer_generation(const struct core *core)
{
    if (!broker_authorizer_is_enabled(core))
        return 0;
    /* Generations are odd, so the sum is not 0. */
    return broker_table_now(core, BROKER_TABLE_ACL)->generation +
           2 * broker_derived_generation(core);
}

bool broker_authorizer_is_in_account(struct slice account, enum security_acl_resource resource,
                                     struct slice *name, uint8_t *memory)
{
    struct slice stored = *name;
    bool is_id = resource == SECURITY_ACL_GROUP || resource == SECURITY_ACL_TRANSACTIONAL_ID;
    if (resource != SECURITY_ACL_TOPIC && !is_id)
        return true;
    if (is_id) {
        *name = broker_account_id_plain(stored);
        return stored.size - name->size == account.size &&
               slice_equal(slice_make(stored.data, account.size), account);
    }
    if (!account.data && !broker_topic_name_is_hidden(stored))
        return true;
    if (!account.data)
        /* A hidden topic can also belong to $G: it holds a stream whose name is not a valid topic
         * name. "_24G" is "$G" escaped. */
        account = SLICE_LITERAL("\1_24G.");
    size_t start = sizeof(BROKER_TOPIC_NAME_HIDDEN) - 1;
    size_t size = start + account.size - 1; /* without BROKER_ACCOUNT_MARK */
    if (!broker_topic_name_is_hidden(stored) || stored.size < size ||
        memcmp(stored.data + start, account.data + 1, account.size - 1) != 0)
        return false;
    if (stored.size <= BROKER_TOPIC_NAME_SIZE_MAX) /* no topic has a longer name */
        *name = broker_account_topic_plain(stored, memory);
    return true;
}

/* In a cluster, continuous queries and the registry are stored in ordinary topics. A user who
 * writes them can act as any user, so an ACL on all topics or transactional ids is not enough. */
static bool is_for_brokers(const struct core *core, const struct security_acl_query *query)
{
    return broker_core(core)->broker->cluster &&
           (query->resource == SECURITY_ACL_TOPIC ||
            query->resource == SECURITY_ACL_TRANSACTIONAL_ID) &&
           (query->operation == SECURITY_ACL_READ || query->operation == SECURITY_ACL_WRITE ||
            query->operation == SECURITY_ACL_DELETE) &&
           broker_query_names_has(query->name);
}

static bool is_broker(const struct security_acl_set *set, struct security_acl_query query)
{
    query.resource = SECURITY_ACL_CLUSTER;
    query.operation = SECURITY_ACL_CLUSTER_ACTION;
    query.name = SLICE_LITERAL(SECURITY_ACL_CLUSTER_NAME);
    return security_acl_allows(set, &query);
}

bool broker_authorizer_is_node(const struct core *core, const struct broker_caller *caller)
{
    const struct security_acl_set *set = broker_authorizer_set(core, SLICE_NULL);
    const struct security_acl_query query = {.user = caller->principal->name,
                                             .address = caller->address};
    return caller->may_be_node && (!set || is_broker(set, query));
}

/* An ordinary topic of that name, which an earlier release allowed, stays usable. */
bool broker_authorizer_is_for_mqtt(const struct core *core, enum security_acl_resource resource,
                                   enum security_acl_operation operation, struct slice name)
{
    if (resource != SECURITY_ACL_TOPIC ||
        !slice_equal(name, SLICE_LITERAL(BROKER_QUERY_NAMES_MQTT)) ||
        operation == SECURITY_ACL_DESCRIBE || operation == SECURITY_ACL_DESCRIBE_CONFIGS)
        return false;
    const struct broker_topic *topic =
        broker_topic_find((struct core *)(uintptr_t)core, BROKER_SCOPE_LOCAL, name);
    return !topic || topic->internal || broker_core(core)->broker->cluster;
}

bool broker_authorizer_grants(const struct core *core, const struct broker_caller *caller,
                              enum security_acl_resource resource,
                              enum security_acl_operation operation, struct slice name)
{
    uint8_t prefix[BROKER_ACCOUNT_PREFIX_SIZE_MAX], memory[BROKER_TOPIC_NAME_SIZE_MAX];
    if (caller->principal->login == SECURITY_LOGIN_INTERNAL)
        return true;
    struct slice account = broker_account_prefix(caller->principal, prefix), stored = name;
    if (!broker_authorizer_is_in_account(account, resource, &name, memory))
        return operation != SECURITY_ACL_CREATE && broker_authorizer_is_node(core, caller);
    const struct security_acl_set *set = broker_authorizer_set(core, account);
    if (set && account.data && !broker_table_has_shared(core))
        return false;
    struct security_acl_query query = {.resource = resource,
                                       .operation = operation,
                                       .name = name,
                                       .user = caller->principal->name,
                                       .address = caller->address};
    if (caller->by_subjects &&
        !broker_authorizer_subject_allows(core, caller, resource, operation, stored))
        return false;
    if (!account.data && broker_authorizer_is_for_mqtt(core, resource, operation, name))
        return broker_core(core)->broker->cluster && broker_authorizer_is_node(core, caller);
    if (set)
        return security_acl_allows(set, &query) &&
               (!is_for_brokers(core, &query) || is_broker(set, query));
    if (is_for_brokers(core, &query) &&
        (broker_tenant_exists(core) || slice_equal_text(name, BROKER_QUERY_NAMES_REGISTRY)))
        return broker_authorizer_is_node(core, caller);
    if (operation == SECURITY_ACL_CLUSTER_ACTION && broker_core(core)->broker->cluster)
        return caller->is_inter_broker || !broker_tenant_exists(core);
    return resource != SECURITY_ACL_TOPIC || operation != SECURITY_ACL_READ ||
           !broker_tenant_is_exposed_by(core, caller->principal, stored) ||
           (slice_equal_text(stored, BROKER_QUERY_NAMES_AUDIT) &&
            broker_authorizer_is_node(core, caller));
}

bool broker_authorizer_allows(const struct core *core, const struct broker_caller *caller,
                              enum security_acl_resource resource,
                              enum security_acl_operation operation, struct slice name)
{
    bool is_write = resource == SECURITY_ACL_TOPIC && operation == SECURITY_ACL_WRITE;
    bool is_read = resource == SECURITY_ACL_TOPIC && operation == SECURITY_ACL_READ;
    return broker_authorizer_grants(core, caller, resource, operation, name) &&
           !(is_read && broker_derived_judge(core, caller, name)) &&
           !(is_write && broker_authorizer_schemas_refusal(core, caller, name));
}

bool broker_authorizer_denies_read(const struct core *core, const struct broker_caller *caller,
                                   struct slice topic)
{
    uint8_t prefix[BROKER_ACCOUNT_PREFIX_SIZE_MAX], memory[BROKER_TOPIC_NAME_SIZE_MAX];
    struct slice account = broker_account_prefix(caller->principal, prefix);
    struct security_acl_query query = {.resource = SECURITY_ACL_TOPIC,
                                       .operation = SECURITY_ACL_READ,
                                       .name = topic,
                                       .user = caller->principal->name,
                                       .address = caller->address};
    return !broker_authorizer_is_in_account(account, SECURITY_ACL_TOPIC, &query.name, memory) ||
           is_for_brokers(core, &query) ||
           security_acl_denies(broker_authorizer_set(core, account), &query);
}

bool broker_authorizer_allows_any(const struct core *core, const struct broker_caller *caller,
                                  enum security_acl_resource resource,
                                  enum security_acl_operation operation)
{
    uint8_t prefix[BROKER_ACCOUNT_PREFIX_SIZE_MAX];
    const struct security_acl_set *set =
        broker_authorizer_set(core, broker_account_prefix(caller->principal, prefix));
    struct security_acl_query query = {.resource = resource,
                                       .operation = operation,
                                       .user = caller->principal->name,
                                       .address = caller->address};
    if (caller->by_subjects && caller->principal->permissions)
        return false;
    return !set || caller->principal->login == SECURITY_LOGIN_INTERNAL ||
           security_acl_allows_any(set, &query);
}

/* --- import ----------------------------------------------------------------------------------- */

enum err broker_authorizer_import(struct slice record, struct text *out_key, struct diag *diag)
{
    struct uuid id;
    struct security_acl acl = {0};
    struct text key;
    if (broker_authorizer_record_decode(record, &id, &acl) != ERR_OK ||
        acl.principal.size > UINT16_MAX || !broker_account_has_id(NULL, acl.principal)) {
        if (security_acl_check(&acl, diag) == ERR_OK)
            diag_set(diag, "Its record or its principal has an unsupported format");
        return ERR_INVALID;
    }
    key_of(SLICE_NULL, &acl, &key);
    text_add_text(out_key, broker_authorizer_table.prefix);
    text_add(out_key, text_slice(&key));
    out_key->failed |= key.failed;
    text_deinit(&key);
    return ERR_OK;
}

/* --- listing and changing ACLs ---------------------------------------------------------------- */

const struct security_acl *broker_authorizer_next_of(const struct core *core, struct slice account,
                                                     size_t *position)
{
    const struct authorizer_entry *entry;
    do {
        entry = broker_table_next(core, BROKER_TABLE_ACL, position);
    } while (entry && !slice_equal(entry->account, account));
    return entry ? &entry->acl : NULL;
}

const struct security_acl *broker_authorizer_next(const struct core *core, size_t *position)
{
    return broker_authorizer_next_of(core, SLICE_NULL, position);
}

static enum err acl_remove(struct broker_table_change *change, struct slice account,
                           const struct security_acl *acl)
{
    struct text key;
    key_of(account, acl, &key);
    enum err err = key.failed ? ERR_NO_MEMORY : ERR_OK;
    if (!err && broker_table_change_find(change, text_slice(&key)))
        err = broker_table_change_remove(change, text_slice(&key));
    text_deinit(&key);
    return err;
}

static enum err acl_add(struct broker_table_change *change, struct slice account,
                        const struct security_acl *acl)
{
    struct core *core = broker_table_change_core(change);
    struct os *os = core_os(core);
    struct table_entry *entry;
    uint8_t random[16];
    os->ops->random(os, random, sizeof(random));
    struct uuid id = uuid_from_random(random);
    enum err err = entry_new_stored(core, &id, account, acl, &entry);
    if (err || !broker_table_change_find(change, entry->key))
        return err ? err : broker_table_change_put(change, entry);
    broker_table_entry_unref(entry);
    return ERR_OK;
}

/* Takes the account off the list of open ones, so that removing its last ACL cannot open it. */
static enum err account_close(struct broker_table_change *change, struct slice account)
{
    uint8_t memory[BROKER_ACCOUNT_PREFIX_SIZE_MAX];
    struct broker_authorizer_accounts_entry entry;
    CHECK(account.size <= sizeof(memory));
    broker_authorizer_accounts_entry(broker_table_change_core(change),
                                     broker_account_of(account, memory), &entry);
    return slice_equal(account, entry.account) ? ERR_OK /* a change of the list itself */
                                               : acl_remove(change, entry.account, &entry.acl);
}

static enum err alter_prepare(struct broker_table_change *change, struct broker_call *call)
{
    const struct broker_authorizer_alter *alter =
        CONTAINER_OF(call, struct broker_authorizer_alter, call);
    size_t count = alter->remove_count + alter->add_count;
    enum err err =
        alter->account.size > 0 && count > 0 ? account_close(change, alter->account) : ERR_OK;
    for (size_t i = 0; i < count && !err; i++) {
        bool is_added = i >= alter->remove_count;
        struct security_acl acl = is_added ? alter->add[i - alter->remove_count] : alter->remove[i];
        struct text memory = {0};
        broker_authorizer_network_wrap(&acl, &memory);
        err = memory.failed ? ERR_NO_MEMORY
              : is_added    ? acl_add(change, alter->account, &acl)
                            : acl_remove(change, alter->account, &acl);
        text_deinit(&memory);
    }
    return err;
}

static void alter_serve(struct core *core, struct broker_call *call)
{
    const struct broker_table_request request = {.kind = &broker_authorizer_table,
                                                 .prepare = alter_prepare};
    broker_table_serve(core, call, &request);
}

void broker_authorizer_alter(struct core *core, struct broker_authorizer_alter *alter)
{
    broker_call_to_owner(core, &alter->call, alter_serve);
}
