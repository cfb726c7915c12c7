// Remembers the sources of each copy of masked data for as long as the copy exists.
// SPDX-License-Identifier: Apache-2.0
//
// A link has a derived topic or table and a direct source. The links share a table with the outputs
// of queries (derived.h). Unless stated otherwise, the functions run on core 0.
#pragma once

#include "broker/derived.h"
#include "broker/table.h"

/* Has the table, which a standalone node stores in the catalogue, and a cluster in the registry. */
extern const struct broker_module broker_derived_links_module;

/* Puts the links of the copies that a mask now protects into effect on this node. Call it when
 * masks, queries or derived topics have changed. out_is_due is set if the caller should then call
 * broker_derived_links_store(). Errors: ERR_NO_MEMORY. */
enum err broker_derived_links_notice(struct core *core, bool *out_is_due);
/* Stores the noticed links, and deletes the unused links of deleted topics. */
void broker_derived_links_store(struct core *core, struct broker_call *call);

struct broker_derived_links_release {
    /* err: NOT_FOUND (there is no former source), BUSY (the links are not known or stored yet) */
    struct broker_call call;
    struct slice name; /* the stored name of a topic or a table */
};
/* Forgets the sources that no longer fill the topic or the table. */
void broker_derived_links_release(struct core *core, struct broker_derived_links_release *release);

/* Whether this is a cluster member whose cluster had masks when it last knew them. Any core. */
bool broker_derived_links_had_masks(const struct core *core);

/* --- private to the broker --- */

struct broker_derived_link {
    enum broker_derived_kind kind;
    struct slice name;
    struct uuid id;        /* zero if no topic had the name */
    struct slice source;   /* empty for sources that are not known */
    struct uuid source_id; /* zero if no topic had the name */
    uint64_t mask;         /* the id of the mask through which the source was read, or 0 */
};

struct broker_derived_links {
    const struct broker_derived_link *link;
    const struct broker_derived_links *next;
};
/* Returns the remembered links with this name, of any kind and id, or NULL. Any core. */
const struct broker_derived_links *broker_derived_links_find(const struct core *core,
                                                             struct slice name);
/* Iterates over all remembered links. Start with *position 0; returns NULL at the end. Any core. */
const struct broker_derived_link *broker_derived_links_next(const struct core *core,
                                                            size_t *position);
/* Replaces the entries of the table that describe the queries. Their keys must begin with a byte
 * below 'a'. On error the entries are freed. */
enum err broker_derived_links_adopt_queries(struct core *core, struct table_entry **take_entries,
                                            size_t count);
/* Whether the entry describes the queries. */
bool broker_derived_links_is_of_queries(const struct table_entry *entry);

typedef bool (*broker_derived_link_fn)(void *arg, const struct broker_derived_link *link);
/* Calls fn with each link that a query or the configuration of a stream now has, until it returns
 * false, which is then the result. The link is valid during that call. Any core. */
bool broker_derived_each_present(const struct core *core, enum broker_derived_kind kind,
                                 struct slice name, broker_derived_link_fn fn, void *arg);
