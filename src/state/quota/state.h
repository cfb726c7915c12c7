// Quota rules and the meters of each core; private to this room.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/table.h"
#include "state/quota/meter.h"
#include "state/quota/quota.h"

/* Maximum size of an encoded entity; see facts.c. */
#define QUOTA_KEY_SIZE_MAX (3 * (2 + 2 + QUOTA_NAME_SIZE_MAX))

/* An entry of the rules table; its flags are face.set. */
struct quota_entry {
    struct table_entry entry;
    struct quota_rule face; /* names point into the entry's key */
};

/* The meters of one core. */
struct quota_core {
    struct map locals; /* of struct quota_local, by entity and key */
    struct list order;
    struct core_timer sweep;
};

/* --- table.c --- */
extern const struct broker_table_kind quota_table;
/* Creates an entry without limits. Returns NULL if out of memory. */
struct quota_entry *quota_table_entry_new(struct core *core, struct slice key);
/* NULL: no such rule. */
const struct quota_entry *quota_table_entry_find(const struct core *core,
                                                 const struct quota_entity *entity);

/* --- facts.c --- */
#define FACT_QUOTA_VALUE_SIZE_MAX (2 + QUOTA_COUNT * 9)
/* Encodes the entity as a key and returns the key's size in bytes. Names have at most
 * QUOTA_NAME_SIZE_MAX bytes. */
size_t quota_facts_key(const struct quota_entity *entity, uint8_t out[QUOTA_KEY_SIZE_MAX]);
/* Names point into key. */
enum err quota_facts_key_decode(struct slice key, struct quota_entity *out);
size_t quota_facts_value(const struct quota_rule *rule, uint8_t out[FACT_QUOTA_VALUE_SIZE_MAX]);
enum err quota_facts_value_decode(struct slice value, struct quota_rule *out);

/* --- local.c --- */
/* One core's state of a shared limit. */
struct quota_local {
    struct core_message message; /* to core 0 and back */
    struct list node;
    struct quota_meter *meter;
    struct quota_meter *answer; /* set by core 0 */
    uint64_t used_ns;
    unsigned users; /* connections that refer to it */
    unsigned core;
    size_t size_bytes; /* charged to the budget */
    bool joining;
    struct slice key;
    uint8_t bytes[];
};
struct quota_windows quota_local_windows(struct core *core);
/* NULL: out of memory. */
struct quota_local *quota_local_get(struct core *core, struct slice key);
void quota_local_core_init(struct quota_core *here);
/* Call after the reactor has stopped. */
void quota_local_free_all(struct core *core);

/* --- quota.c --- */
struct quota_core *quota_core(const struct core *core);
