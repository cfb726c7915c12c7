// What a user sees of the server: everything of the own account, under the names that it has there.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/account.h"
#include "broker/guard.h"

/* For conversations that do not translate names as Kafka's does (kafka/account.h). Tenants are the
 * users of accounts other than $G and the system account. */
bool broker_tenant_is(const struct security_principal *principal);

/* The stored name of what the user calls so, in the arena; of others than tenants the name itself.
 * Null: out of memory. */
struct slice broker_tenant_topic(const struct security_principal *principal, struct slice name,
                                 struct arena *arena);
struct slice broker_tenant_id(const struct security_principal *principal, struct slice name,
                              struct arena *arena);
/* What a tenant calls a topic, a group or the like of this stored name; for others the name itself.
 * memory: BROKER_TOPIC_NAME_SIZE_MAX bytes. */
struct slice broker_tenant_plain(const struct security_principal *principal, struct slice stored,
                                 uint8_t *memory);

/* Whether the topic is of the user's account, and none that only JetStream knows. The server itself
 * has all. */
bool broker_tenant_has_topic(const struct security_principal *principal, struct slice stored);
/* Records on the core whether the server has accounts other than $G and the system account. */
void broker_tenant_announce(struct core *core, bool has_tenants);
/* Whether the topic is an internal one with records about tenants, and the user is not of the
 * system account. Only an authorizer can let such a user read it. */
bool broker_tenant_is_exposed_by(const struct core *core,
                                 const struct security_principal *principal, struct slice topic);
/* Whether the caller may do this with the server itself, which is no tenant's. */
bool broker_tenant_allows_server(const struct core *core, const struct broker_caller *caller,
                                 enum security_acl_operation operation);
