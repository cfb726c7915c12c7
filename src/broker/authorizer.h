// The authorizer: every protocol front end checks access to topics, groups and the cluster here.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/broker.h"
#include "lib/security/acl.h"
#include "lib/security/principal.h"

/* Kafka's ACLs are stored in the catalogue, as records of Kafka's metadata log. Core 0 compiles
 * them after each change and publishes the result to every core. If no authorizer is configured,
 * everything is allowed.
 *
 * Each account has its own ACLs, which use the account's own topic names. Access to another
 * account's resources is always denied, even without an authorizer. An account parameter takes
 * broker_account.ids, or null for $G. */
#define BROKER_AUTHORIZER_ACLS_MAX 100000

/* Passed in broker_options; borrowed for as long as the broker is open. */
struct broker_authorizer_options {
    const struct slice *super_users; /* such as "User:admin"; exempt from all ACLs */
    size_t super_user_count;
    bool allows_without; /* allow.everyone.if.no.acl.found */
};

/* The principal and source address of a request. */
struct broker_caller {
    const struct security_principal *principal;
    uint8_t address[SECURITY_ACL_ADDRESS_SIZE];
    /* Set if the authorizer must also enforce the principal's subject permissions. They then grant
     * access to whole topics only, and to no other resource. Front ends that check each subject
     * themselves leave this unset. */
    bool by_subjects;
    /* A user of $G on the inter-broker listener of a cluster member. */
    bool is_inter_broker;
    bool may_be_node; /* such a user is a node, unless the ACLs deny it ClusterAction */
};
void broker_authorizer_caller(const struct security_principal *principal,
                              const struct sockaddr_storage *peer, struct broker_caller *out);

/* Whether an authorizer is configured. */
bool broker_authorizer_is_enabled(const struct core *core);
/* Whether the principal is in an account other than $G that has ACLs. */
bool broker_authorizer_has_acls(const struct core *core,
                                const struct security_principal *principal);
/* Replaces the ACLs with the ACLs in the cluster's metadata. Core 0 only; arg is the broker.
 * Returns false if out of memory or if an ACL is unreadable; the previous ACLs then stay in
 * effect. */
struct cluster_image;
struct text;
bool broker_authorizer_adopt(void *arg, const struct cluster_image *image);
/* For an import: appends the catalogue key for this AccessControlEntryRecord. Returns ERR_INVALID
 * and a message if Leat does not accept the ACL. */
enum err broker_authorizer_import(struct slice record, struct text *out_key, struct diag *diag);
/* Whether the cluster's ACLs have reached all cores. */
bool broker_authorizer_is_adopted(const struct core *core);
/* Changes whenever the ACLs or the masks change, which invalidates cached decisions. 0 without an
 * authorizer. */
uint64_t broker_authorizer_generation(const struct core *core);
/* Whether the caller may perform the operation on the resource with this stored name. The resource
 * need not exist. */
bool broker_authorizer_allows(const struct core *core, const struct broker_caller *caller,
                              enum security_acl_resource resource,
                              enum security_acl_operation operation, struct slice name);
/* Whether the operation reads or changes the state of MQTT. That has the messages of all accounts,
 * so no client may, whatever the ACLs say. */
bool broker_authorizer_is_for_mqtt(const struct core *core, enum security_acl_resource resource,
                                   enum security_acl_operation operation, struct slice name);
/* Whether the caller is another node of the cluster, which reaches the resources of all accounts.
 */
bool broker_authorizer_is_node(const struct core *core, const struct broker_caller *caller);
/* Whether the caller may perform the operation on any resource of this type. Scans all ACLs. */
bool broker_authorizer_allows_any(const struct core *core, const struct broker_caller *caller,
                                  enum security_acl_resource resource,
                                  enum security_acl_operation operation);

#define BROKER_AUTHORIZER_SUBJECT_SIZE 832
/* Explains why a caller with by_subjects may not read a topic: returns a subject of the topic to
 * which the caller cannot fully subscribe, or null if there is none. memory must hold
 * BROKER_AUTHORIZER_SUBJECT_SIZE bytes. */
struct slice broker_authorizer_subject_missing(const struct core *core,
                                               const struct broker_caller *caller,
                                               struct slice topic, uint8_t *memory);

/* Iterates over the ACLs of $G in no particular order. Start with *position 0; returns NULL at the
 * end. The result is valid for this turn. */
const struct security_acl *broker_authorizer_next(const struct core *core, size_t *position);
/* Like broker_authorizer_next(), for any account. */
const struct security_acl *broker_authorizer_next_of(const struct core *core, struct slice account,
                                                     size_t *position);

/* Adds and removes ACLs atomically. Adding an existing ACL or removing a missing one has no effect.
 * Completes when the change is durable and in effect on every core. Errors: ERR_LIMIT,
 * ERR_NO_MEMORY. */
struct broker_authorizer_alter {
    struct broker_call call;
    struct slice account;
    const struct security_acl *add; /* each has passed security_acl_check; valid until done */
    size_t add_count;
    const struct security_acl *remove;
    size_t remove_count;
};
void broker_authorizer_alter(struct core *core, struct broker_authorizer_alter *alter);
