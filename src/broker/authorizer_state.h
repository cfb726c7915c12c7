// The ACL table and its record codec; private to the authorizer's files.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/authorizer.h"
#include "broker/table.h"

extern const struct broker_table_kind broker_authorizer_table;

/* The stored principal is prefixed with the account, so that a Leat version without accounts does
 * not apply an account's ACL to a user of $G with the same name. */
struct authorizer_entry {
    struct table_entry entry;
    struct uuid id;
    struct slice account;    /* null for $G */
    struct security_acl acl; /* its strings point into the key, where account precedes principal */
};

/* Copies the ACL into an entry with one reference. */
enum err broker_authorizer_entry_new(struct core *core, const struct uuid *id, struct slice account,
                                     const struct security_acl *acl, struct table_entry **out);

/* Returns the ACLs of an account, or of $G for a null one. NULL if no authorizer is configured. */
const struct security_acl_set *broker_authorizer_set(const struct core *core, struct slice account);
/* Whether the resource belongs to the account. If so, *name becomes the name used within the
 * account. memory must hold BROKER_TOPIC_NAME_SIZE_MAX bytes. */
bool broker_authorizer_is_in_account(struct slice account, enum security_acl_resource resource,
                                     struct slice *name, uint8_t *memory);
/* Like broker_authorizer_allows(), without the restriction that masks put on the schema registry.
 */
bool broker_authorizer_grants(const struct core *core, const struct broker_caller *caller,
                              enum security_acl_resource resource,
                              enum security_acl_operation operation, struct slice name);
/* Whether an ACL explicitly denies the caller READ on the topic with this stored name, or the topic
 * is reserved for brokers. */
bool broker_authorizer_denies_read(const struct core *core, const struct broker_caller *caller,
                                   struct slice topic);
/* Whether the caller's subject permissions allow the operation; true unless by_subjects is set. */
bool broker_authorizer_subject_allows(const struct core *core, const struct broker_caller *caller,
                                      enum security_acl_resource resource,
                                      enum security_acl_operation operation, struct slice name);

/* Encodes an ACL as an AccessControlEntryRecord of Kafka's metadata log. */
void broker_authorizer_record_encode(const struct uuid *id, const struct security_acl *acl,
                                     struct text *out);
/* The strings in out point into value. Returns ERR_CORRUPT if the record is invalid. */
enum err broker_authorizer_record_decode(struct slice value, struct uuid *out_id,
                                         struct security_acl *out);
/* Decodes an ACL from a cluster, which need not satisfy Leat's rules for new ACLs. */
enum err broker_authorizer_record_adopt(struct slice value, struct uuid *out_id,
                                        struct security_acl *out);
