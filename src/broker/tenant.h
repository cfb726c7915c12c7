// A user's view of the server: the resources of the user's account, under their local names.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/account.h"
#include "broker/authorizer.h"

/* A tenant is a user of an account other than $G and the system account. These functions serve
 * front ends that do not translate names as the Kafka front end does (kafka/account.h). */
bool broker_tenant_is(const struct security_principal *principal);

/* Return the stored form of a tenant's name, allocated in the arena, or null if out of memory. For
 * other users the name is returned unchanged. */
struct slice broker_tenant_topic(const struct security_principal *principal, struct slice name,
                                 struct arena *arena);
struct slice broker_tenant_id(const struct security_principal *principal, struct slice name,
                              struct arena *arena);
/* Returns the name by which a tenant knows a stored topic, group or other resource. For other users
 * the name is unchanged. memory must hold BROKER_TOPIC_NAME_SIZE_MAX bytes. */
struct slice broker_tenant_plain(const struct security_principal *principal, struct slice stored,
                                 uint8_t *memory);

/* Whether the topic belongs to the user's account and is not private to the server. Always true for
 * the server's internal principal. */
bool broker_tenant_has_topic(const struct security_principal *principal, struct slice stored);
/* Records on the core whether the server has accounts other than $G and the system account. */
void broker_tenant_announce(struct core *core, bool has_tenants);
bool broker_tenant_exists(const struct core *core);
/* Whether the topic is internal and holds records about tenants, and the user is outside the system
 * account. Only an authorizer can let such a user read it. */
bool broker_tenant_is_exposed_by(const struct core *core,
                                 const struct security_principal *principal, struct slice topic);
/* Whether the caller may perform the operation on the server as a whole. Tenants never may. */
bool broker_tenant_allows_server(const struct core *core, const struct broker_caller *caller,
                                 enum security_acl_operation operation);
