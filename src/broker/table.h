// Tables of small durable entries: changed on core 0, read on every core.
// SPDX-License-Identifier: Apache-2.0
//
// Quotas, client metrics subscriptions and group settings are few, rarely change, and are read by
// every request. Tables are immutable: a change builds a new table, stores the changed entries in
// the catalogue and sends the table to every core. Entries are immutable, too, and shared by the
// tables that contain them. A large table that only gains entries is not copied: the new table has
// the additions, and refers to the old one as its base.
//
// On a cluster member, a table also has entries from the cluster's metadata and from the registry.
// For equal keys they take precedence in that order. The controllers do not know accounts, so the
// entries of accounts are shared through the registry.
#pragma once

#include "broker/broker.h"
#include "lib/base/budget.h"
#include "lib/base/text.h"

enum broker_table_id {
    BROKER_TABLE_QUOTA,
    BROKER_TABLE_TELEMETRY,
    BROKER_TABLE_GROUP,
    BROKER_TABLE_SCRAM,
    BROKER_TABLE_ACL,
    BROKER_TABLE_TOKEN,
    BROKER_TABLE_KEYSTORE,
    BROKER_TABLE_MAKER,
    BROKER_TABLE_MASK,
    BROKER_TABLE_LETTERS,
    BROKER_TABLE_LOSS,
    BROKER_TABLE_PASSWORD,
    BROKER_TABLE_KEYED,
    BROKER_TABLE_COUNT
};

/* The first member of every entry. */
struct table_entry {
    _Atomic uint32_t refs;
    uint32_t flags;  /* defined by the module; a table has the union of its entries' flags */
    bool is_adopted; /* it is the cluster's, and not in the catalogue */
    struct budget *budget;
    size_t size_bytes;                          /* charged to budget */
    struct slice key;                           /* its bytes follow the entry */
    void (*release)(struct table_entry *entry); /* runs before it is freed, on any core; optional */
};

struct broker_table {
    _Atomic uint32_t refs;
    uint32_t flags;
    uint64_t generation;       /* random, not 0; identifies the table */
    struct broker_table *base; /* a reference, or NULL; has other keys, and no base itself */
    struct map entries;        /* excludes the base's entries */
    void *compiled;            /* see broker_table_kind.compile */
    void (*release)(void *compiled);
};

/* A module's description of its table. */
struct broker_table_kind {
    enum broker_table_id id;
    const char *prefix; /* precedes the entry's key in the catalogue; never a valid topic name */
    const char *what;   /* such as "a quota"; names an unreadable entry in the error message */
    size_t count_max;
    /* Decodes an entry from the catalogue. Errors: ERR_CORRUPT (diag may have a message),
     * ERR_NO_MEMORY. */
    enum err (*decode)(struct core *core, struct slice key, struct slice value,
                       struct table_entry **out, struct diag *diag);
    void (*encode)(const struct table_entry *entry, struct text *out);
    /* Builds derived data for readers, which is stored in broker_table.compiled. Runs on core 0 for
     * each new table, even an empty one. base is the data of the table's base, which outlives the
     * result, or NULL. May return ERR_NO_MEMORY. compile and release may be NULL. */
    enum err (*compile)(struct core *core, const struct map *entries, const void *base, void **out);
    void (*release)(void *compiled); /* on any core */
    /* Whether a cluster member stores the entry in the registry. If NULL, no entry is. */
    bool (*is_shared)(struct core *core, const struct table_entry *entry);
    /* Called on each core when it has new entries from the cluster. May be NULL. */
    void (*adopted)(struct core *core);
    /* Called on each core when it has a new table of any kind, for a module that depends on the
     * table of another. May be NULL. */
    void (*replaced)(struct core *core, enum broker_table_id id);
    /* Entries in the catalogue stay in effect beside the metadata's, even if they are not shared.
     */
    bool keeps_local;
};

/* --- reading: any core; pointers valid for this turn --- */

/* Returns NULL if the table is empty. */
const struct broker_table *broker_table_now(const struct core *core, enum broker_table_id id);
/* Returns NULL if no entry has the key. */
const void *broker_table_find(const struct core *core, enum broker_table_id id, struct slice key);
/* Iterates in no particular order. Start with *position 0; returns NULL at the end. */
const void *broker_table_next(const struct core *core, enum broker_table_id id, size_t *position);
size_t broker_table_count(const struct core *core, enum broker_table_id id);

/* --- changing: on core 0 --- */

/* Allocates an entry with one reference, zeroed after its first member; size includes that member.
 * Returns NULL if out of memory. */
void *broker_table_entry_new(struct core *core, size_t size, struct slice key);
/* Returns the entry with another reference, which keeps it valid after this turn. */
void *broker_table_entry_ref(const struct table_entry *entry);
void broker_table_entry_unref(struct table_entry *entry);

struct broker_table_change;
/* Builds the change by calling broker_table_change_put() and broker_table_change_remove(). An error
 * ends the call without a change. */
typedef enum err (*broker_table_prepare_fn)(struct broker_table_change *change,
                                            struct broker_call *call);
struct broker_table_request {
    const struct broker_table_kind *kind;
    broker_table_prepare_fn prepare;
    bool validate_only; /* runs prepare only; no change */
};
/* Applies a change to a table; call it from a broker_serve_fn. Changes of one table run one at a
 * time. The call ends when the change is durable and every core has the new table. */
void broker_table_serve(struct core *core, struct broker_call *call,
                        const struct broker_table_request *request);
struct core *broker_table_change_core(const struct broker_table_change *change);
/* Finds an entry as modified by the change so far. Returns NULL if there is none. */
const void *broker_table_change_find(const struct broker_table_change *change, struct slice key);
/* Adds or replaces an entry. Errors: ERR_LIMIT (count_max reached), ERR_NO_MEMORY. */
enum err broker_table_change_put(struct broker_table_change *change,
                                 struct table_entry *take_entry);
/* Removes an entry; a missing one is not an error. */
enum err broker_table_change_remove(struct broker_table_change *change, struct slice key);

/* --- entries of a cluster: on core 0 --- */

enum broker_table_source { BROKER_TABLE_METADATA, BROKER_TABLE_REGISTRY, BROKER_TABLE_SOURCES };
/* Replaces the entries from that source on all cores, without changing the catalogue. A NULL entry
 * counts as a failed allocation. On error the entries are freed and the table is unchanged. */
enum err broker_table_adopt(struct core *core, const struct broker_table_kind *kind,
                            enum broker_table_source source, struct table_entry **take_entries,
                            size_t count);
/* Whether every core has the shared entries of all tables. True on a standalone server. Any core.
 */
bool broker_table_has_shared(const struct core *core);
/* Writes entries to the registry, under their keys in the catalogue; they are copied during the
 * call. done is called once, never synchronously, and after the entries have been adopted. */
typedef void (*broker_table_share_fn)(struct core *core, const struct broker_setting_pair *entries,
                                      size_t count, struct broker_call *call);

/* --- opening and closing, while the reactor is not running --- */

/* Returns the table kinds of the broker and its modules by index, or NULL past the last one. */
const struct broker_table_kind *broker_table_kind_at(const struct broker *broker, size_t index);
/* Whether a catalogue entry belongs to this table. */
bool broker_table_owns(const struct broker_table_kind *kind, struct slice catalogue_key);
/* Decodes a catalogue entry and adds it to the table. */
enum err broker_table_load(struct broker *broker, const struct broker_table_kind *kind,
                           struct slice catalogue_key, struct slice value, struct diag *diag);
/* Publishes the tables to every core, once all catalogue entries are loaded. */
enum err broker_table_loaded(struct broker *broker);
void broker_table_close(struct broker *broker);
