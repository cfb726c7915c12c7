// Stored names of topics, groups and other resources, which give each account its own namespace.
// SPDX-License-Identifier: Apache-2.0
//
// Names in $G are stored unchanged. Names in an account SHOP are stored as:
//   topics                            "__stream.SHOP.<name>"
//   groups, transactional ids,
//   client ids and users of quotas    "\1SHOP.<name>", or "\1SHOP." where $G uses a null name
// In account and topic names, each byte other than an ASCII letter, a digit or '-' is escaped as
// '_' and two hexadecimal digits.
#pragma once

#include "broker/topic_name.h"
#include "lib/base/arena.h"

struct security_principal;

#define BROKER_ACCOUNT_MARK '\1'

enum broker_account_limit {
    /* Users of an account with a longer name cannot connect as Kafka clients. */
    BROKER_ACCOUNT_SIZE_MAX = 64,
    BROKER_ACCOUNT_PREFIX_SIZE_MAX = 1 + 3 * BROKER_ACCOUNT_SIZE_MAX + 1,
};

/* An account other than $G. */
struct broker_account {
    struct slice name;
    struct slice topics; /* prefix of its stored topic names */
    struct slice ids;    /* prefix of its other stored names */
};

/* Allocates the strings in the arena. Returns false if out of memory or if the name is longer than
 * BROKER_ACCOUNT_SIZE_MAX. */
NODISCARD bool broker_account_init(struct broker_account *out, struct slice name,
                                   struct arena *arena);
/* Returns the id prefix of the principal's account, or null for $G. Any core. */
struct slice broker_account_prefix(const struct security_principal *principal,
                                   uint8_t memory[BROKER_ACCOUNT_PREFIX_SIZE_MAX]);
/* Returns the id prefix of the account with this name. */
struct slice broker_account_prefix_of(struct slice name,
                                      uint8_t memory[BROKER_ACCOUNT_PREFIX_SIZE_MAX]);
/* Returns "SHOP" for "\1SHOP.<name>", or null for $G. memory must be as large as the id. */
struct slice broker_account_of(struct slice id, uint8_t *memory);
/* The same for the stored name of a topic. A hidden topic of $G gives "$G". */
struct slice broker_account_of_topic(struct slice topic, uint8_t *memory);

/* Returns the stored name of a topic, allocated in the arena. An invalid name stays invalid.
 * Returns null if out of memory or if name is null. */
struct slice broker_account_topic(const struct broker_account *account, struct slice name,
                                  struct arena *arena);
/* Returns the stored form of any other name; a null name becomes the bare prefix. Returns null if
 * out of memory. */
struct slice broker_account_id(const struct broker_account *account, struct slice name,
                               struct arena *arena);

/* Convert a stored topic name or id to the name used within the account. Names in $G are returned
 * unchanged. memory must be as large as the stored name. */
struct slice broker_account_topic_plain(struct slice topic, uint8_t *memory);
struct slice broker_account_id_plain(struct slice id);

/* Whether the stored name belongs to the account; a NULL account means $G. */
bool broker_account_has_topic(const struct broker_account *account, struct slice topic);
bool broker_account_has_id(const struct broker_account *account, struct slice id);
/* Whether the id (of a group, for example) and the topic belong to the same account. */
bool broker_account_is_shared(struct slice id, struct slice topic);

/* Escapes a name for use within a topic name. Returns the size, at most 3 * name.size. */
size_t broker_account_escape(struct slice name, uint8_t *out);
/* Reverses the escaping. Returns the size, at most name.size. */
size_t broker_account_unescape(struct slice name, uint8_t *out);
