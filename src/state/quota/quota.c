// Validates quota rules, makes them durable, and distributes them to every core.
// SPDX-License-Identifier: Apache-2.0
#include "state/quota/quota.h"

#include <arpa/inet.h>
#include <math.h>
#include <stdlib.h>

#include "state/quota/state.h"

struct quota_kind {
    const char *name;
    bool of_address;
    bool whole; /* the limit must be an integer */
    double max;
};

static const struct quota_kind quota_kinds[QUOTA_COUNT] = {
    [QUOTA_PRODUCE] = {"producer_byte_rate", false, true, 0x1p63},
    [QUOTA_FETCH] = {"consumer_byte_rate", false, true, 0x1p63},
    [QUOTA_REQUEST] = {"request_percentage", false, false, INFINITY},
    [QUOTA_CHANGE] = {"controller_mutation_rate", false, false, INFINITY},
    [QUOTA_CONNECT] = {"connection_creation_rate", true, true, INT32_MAX},
};
static const char *const quota_parts[QUOTA_PART_COUNT] = {"user", "client-id", "ip"};

const char *quota_name(enum quota_key key)
{
    return quota_kinds[key].name;
}

bool quota_find(struct slice name, enum quota_key *out)
{
    for (unsigned i = 0; i < QUOTA_COUNT; i++) {
        if (!slice_equal_text(name, quota_kinds[i].name))
            continue;
        *out = (enum quota_key)i;
        return true;
    }
    return false;
}

const char *quota_part_name(enum quota_part part)
{
    return quota_parts[part];
}

bool quota_part_find(struct slice name, enum quota_part *out)
{
    for (unsigned i = 0; i < QUOTA_PART_COUNT; i++) {
        if (!slice_equal_text(name, quota_parts[i]))
            continue;
        *out = (enum quota_part)i;
        return true;
    }
    return false;
}

/* --- validation ------------------------------------------------------------------------------- */

/* Whether the string is an IP address in the canonical form used to match connections. */
static bool address_is_plain(struct slice text)
{
    char copy[INET6_ADDRSTRLEN];
    char again[INET6_ADDRSTRLEN];
    uint8_t bytes[16];
    if (text.size >= sizeof(copy))
        return false;
    memcpy(copy, text.data, text.size);
    copy[text.size] = '\0';
    int family = memchr(copy, ':', text.size) ? AF_INET6 : AF_INET;
    return inet_pton(family, copy, bytes) == 1 && inet_ntop(family, bytes, again, sizeof(again)) &&
           strcmp(copy, again) == 0;
}

static enum err entity_check(const struct quota_entity *entity, struct diag *diag)
{
    const bool *has = entity->has;
    if (!has[QUOTA_USER] && !has[QUOTA_CLIENT] && !has[QUOTA_ADDRESS]) {
        diag_set(diag, "Invalid empty client quota entity");
        return ERR_INVALID;
    }
    if (has[QUOTA_ADDRESS] && (has[QUOTA_USER] || has[QUOTA_CLIENT])) {
        diag_set(diag, "Invalid quota entity combination, ip entity should not be combined with "
                       "user or client-id");
        return ERR_INVALID;
    }
    for (unsigned i = 0; i < QUOTA_PART_COUNT; i++) {
        struct slice name = entity->names[i];
        if (!has[i] || !name.data)
            continue;
        if (name.size == 0 || name.size > QUOTA_NAME_SIZE_MAX) {
            diag_set(diag, "A %s name must be 1 to %d bytes long", quota_parts[i],
                     QUOTA_NAME_SIZE_MAX);
            return ERR_INVALID;
        }
        if (i == QUOTA_ADDRESS && !address_is_plain(name)) {
            diag_set(diag, "%.*s is not a valid IP (host names are not resolved)",
                     (int)MIN(name.size, (size_t)64), (const char *)name.data);
            return ERR_INVALID;
        }
    }
    return ERR_OK;
}

static enum err op_check(const struct quota_entity *entity, const struct quota_op *op,
                         struct diag *diag)
{
    const struct quota_kind *kind = &quota_kinds[op->key];
    if (kind->of_address != entity->has[QUOTA_ADDRESS]) {
        diag_set(diag, "Invalid configuration key %s for this entity", kind->name);
        return ERR_INVALID;
    }
    if (op->remove)
        return ERR_OK;
    if (!isfinite(op->limit) || op->limit <= 0) {
        diag_set(diag, "Quota %s must be greater than 0", kind->name);
        return ERR_INVALID;
    }
    if (op->limit > kind->max) {
        diag_set(diag, "Proposed value for %s is too large", kind->name);
        return ERR_INVALID;
    }
    if (kind->whole && (double)(uint64_t)op->limit != op->limit) {
        diag_set(diag, "%s cannot be a fractional value", kind->name);
        return ERR_INVALID;
    }
    return ERR_OK;
}

enum err quota_check(const struct quota_change *change, struct diag *diag)
{
    enum err err = entity_check(&change->entity, diag);
    for (size_t i = 0; i < change->op_count && !err; i++)
        err = op_check(&change->entity, &change->ops[i], diag);
    return err;
}

/* --- changes ---------------------------------------------------------------------------------- */

static enum err rule_change(struct broker_table_change *change, const struct quota_change *asked)
{
    uint8_t bytes[QUOTA_KEY_SIZE_MAX];
    struct slice key = slice_make(bytes, quota_facts_key(&asked->entity, bytes));
    const struct quota_entry *before = broker_table_change_find(change, key);
    struct quota_entry *rule = quota_table_entry_new(broker_table_change_core(change), key);
    if (!rule)
        return ERR_NO_MEMORY;
    if (before) {
        rule->face.set = before->face.set;
        memcpy(rule->face.limits, before->face.limits, sizeof(rule->face.limits));
    }
    for (size_t i = 0; i < asked->op_count; i++) {
        const struct quota_op *op = &asked->ops[i];
        rule->face.set &= ~(1u << op->key);
        if (op->remove)
            continue;
        rule->face.set |= 1u << op->key;
        rule->face.limits[op->key] = op->limit;
    }
    rule->entry.flags = rule->face.set;
    if (rule->face.set)
        return broker_table_change_put(change, &rule->entry);
    broker_table_entry_unref(&rule->entry);
    return before ? broker_table_change_remove(change, key) : ERR_OK;
}

static enum err alter_prepare(struct broker_table_change *change, struct broker_call *call)
{
    const struct quota_alter *alter = CONTAINER_OF(call, struct quota_alter, call);
    enum err err = ERR_OK;
    for (size_t i = 0; i < alter->change_count && !err; i++)
        err = rule_change(change, &alter->changes[i]);
    return err;
}

static void alter_serve(struct core *core, struct broker_call *call)
{
    const struct broker_table_request request = {.kind = &quota_table, .prepare = alter_prepare};
    broker_table_serve(core, call, &request);
}

void quota_alter(struct core *core, struct quota_alter *alter)
{
    alter->call.diag.text[0] = 0;
    broker_call_to_owner(core, &alter->call, alter_serve);
}

enum err quota_adopt(struct core *core, const struct quota_change *changes, size_t count)
{
    struct table_entry **entries = reallocarray(NULL, count + 1, sizeof(*entries));
    struct quota_entry *rule = NULL;
    size_t made = 0;
    enum err err = entries ? ERR_OK : ERR_NO_MEMORY;
    for (size_t i = 0; i < count && !err; i++) {
        uint8_t bytes[QUOTA_KEY_SIZE_MAX];
        struct slice key = slice_make(bytes, quota_facts_key(&changes[i].entity, bytes));
        if (!rule || !slice_equal(rule->entry.key, key)) {
            rule = quota_table_entry_new(core, key);
            if (!rule) {
                err = ERR_NO_MEMORY;
                break;
            }
            entries[made++] = &rule->entry;
        }
        for (size_t j = 0; j < changes[i].op_count; j++) {
            rule->face.set |= 1u << changes[i].ops[j].key;
            rule->face.limits[changes[i].ops[j].key] = changes[i].ops[j].limit;
        }
        rule->entry.flags = rule->face.set;
    }
    for (size_t i = 0; err && i < made; i++)
        broker_table_entry_unref(entries[i]);
    if (!err)
        err = broker_table_adopt(core, &quota_table, BROKER_TABLE_METADATA, entries, made);
    free(entries);
    return err;
}

const struct quota_rule *quota_next(struct core *core, size_t *position)
{
    const struct quota_entry *rule = broker_table_next(core, BROKER_TABLE_QUOTA, position);
    return rule ? &rule->face : NULL;
}

/* --- opening ---------------------------------------------------------------------------------- */

struct quota_core *quota_core(const struct core *core)
{
    return core_slot_get(core, CORE_SLOT_QUOTA);
}

static void part_close(struct core *core_0)
{
    struct reactor *reactor = core_reactor(core_0);
    for (unsigned i = 0; i < reactor_core_count(reactor); i++) {
        struct core *core = reactor_core(reactor, i);
        struct quota_core *here = quota_core(core);
        if (!here)
            continue;
        quota_local_free_all(core);
        map_deinit(&here->locals);
        free(here);
        core_slot_set(core, CORE_SLOT_QUOTA, NULL);
    }
}

static enum err part_open(struct core *core_0)
{
    struct reactor *reactor = core_reactor(core_0);
    for (unsigned i = 0; i < reactor_core_count(reactor); i++) {
        struct core *core = reactor_core(reactor, i);
        struct quota_core *here = calloc(1, sizeof(*here));
        if (!here)
            return ERR_NO_MEMORY;
        map_init(&here->locals, core_random(core));
        list_init(&here->order);
        quota_local_core_init(here);
        core_slot_set(core, CORE_SLOT_QUOTA, here);
    }
    return ERR_OK;
}

const struct broker_module quota_module = {
    .table = &quota_table, .open = part_open, .close = part_close};
