// Who may do what with topics, groups and the cluster: the one place that every conversation asks.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/broker.h"
#include "security/acl.h"
#include "security/principal.h"

/* Kafka's ACLs lie in the catalogue, as records of Kafka's metadata log. Core 0 compiles them after
 * each change, and gives the result to every core. Without an authorizer everything is allowed.
 *
 * Each account has ACLs of its own, which name its topics as it does itself. What belongs to
 * another account is refused, with and without an authorizer. Functions that take an account want
 * broker_account.ids; null: $G. */
#define BROKER_GUARD_ACLS_MAX 100000

/* In broker_options.guard; borrowed for as long as the broker is open. */
struct broker_guard_options {
    const struct slice *super_users; /* "User:admin": may do everything, whatever is denied */
    size_t super_user_count;
    bool allows_without; /* allow.everyone.if.no.acl.found */
};

/* Who asks, and from where. */
struct broker_caller {
    const struct security_principal *principal;
    uint8_t address[SECURITY_ACL_ADDRESS_SIZE];
    /* Nobody asks the principal's permissions on subjects but the guard: they decide about whole
     * topics, and about nothing else. Conversations that check each subject leave this unset. */
    bool by_subjects;
};
void broker_guard_caller(const struct security_principal *principal,
                         const struct sockaddr_storage *peer, struct broker_caller *out);

/* Whether there is an authorizer. */
bool broker_guard_is_on(const struct core *core);
/* Whether the user's account, one other than $G, has ACLs. */
bool broker_guard_has_acls(const struct core *core, const struct security_principal *principal);
/* At a member of a cluster, on core 0: the ACLs are those of its metadata from now on. arg is the
 * broker. False: out of memory, or one of them cannot be read; those before stay in force. */
struct cluster_image;
struct text;
bool broker_guard_adopt(void *arg, const struct cluster_image *image);
/* For an import: appends the key of the fact whose value is this AccessControlEntryRecord.
 * Returns ERR_INVALID and a message if Leat does not accept the ACL. */
NODISCARD enum err broker_guard_import(struct slice record, struct text *out_key,
                                       struct diag *diag);
/* Whether all cores have them. */
bool broker_guard_is_adopted(const struct core *core);
/* Another number after each change of ACLs: answers that were kept count no longer. 0: no
 * authorizer. */
uint64_t broker_guard_generation(const struct core *core);
/* Whether the caller may do it with the resource of this stored name, whether it exists or not. */
bool broker_guard_allows(const struct core *core, const struct broker_caller *caller,
                         enum security_acl_resource resource, enum security_acl_operation operation,
                         struct slice name);
/* Whether there is any resource of the kind with which the caller may do it. Looks at all ACLs. */
bool broker_guard_allows_any(const struct core *core, const struct broker_caller *caller,
                             enum security_acl_resource resource,
                             enum security_acl_operation operation);

#define BROKER_GUARD_SUBJECT_SIZE 832
/* Why a caller with by_subjects may not read a topic: a subject of its records to which the caller
 * may not subscribe, or not to all of it. Null: none. memory: BROKER_GUARD_SUBJECT_SIZE bytes. */
struct slice broker_guard_subject_missing(const struct core *core,
                                          const struct broker_caller *caller, struct slice topic,
                                          uint8_t *memory);

/* The ACLs of $G, in no order; start with 0; NULL: no more. Valid for this turn. */
const struct security_acl *broker_guard_next(const struct core *core, size_t *position);
/* The same of any account. */
const struct security_acl *broker_guard_next_of(const struct core *core, struct slice account,
                                                size_t *position);

/* Adds and removes ACLs, all or none; one that is there already, or not there, changes nothing.
 * Done when the change is durable and every core decides by it. ERR_LIMIT, ERR_NO_MEMORY. */
struct broker_guard_alter {
    struct broker_call call;
    struct slice account;
    const struct security_acl *add; /* each has passed security_acl_check; valid until done */
    size_t add_count;
    const struct security_acl *remove;
    size_t remove_count;
};
void broker_guard_alter(struct core *core, struct broker_guard_alter *alter);
