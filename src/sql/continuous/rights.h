// Decides who may define, see and run a query. Core 0 only.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "sql/continuous/state.h"

/* Describes the caller as a creator. The result borrows from the caller's principal. */
struct continuous_creator continuous_rights_creator(const struct broker_caller *caller);
bool continuous_rights_is_in_account(const struct continuous_definition *definition,
                                     struct slice account);
bool continuous_rights_is_creator(const struct continuous_definition *definition,
                                  const struct broker_caller *caller);
/* Whether it is a sink whose target is not a topic, so that only the ACLs of its inputs apply. */
bool continuous_rights_is_external(const struct continuous_definition *definition);
/* As for Kafka clients, CREATE and DELETE may be allowed on the cluster or on the topic. */
bool continuous_rights_allows(const struct continuous *continuous,
                              const struct broker_caller *caller,
                              enum security_acl_operation operation, struct slice stored);
/* Checks that the caller may read the inputs, in clear or through a mask, and write the target and
 * the dead letters. If a topic has several subjects, the subject of each record must be checked in
 * addition. Errors: ERR_ACCESS, with the reason in diag. */
enum err continuous_rights_check(const struct continuous *continuous,
                                 const struct continuous_definition *definition,
                                 const struct broker_caller *caller, struct diag *diag);
/* Checks that the caller reads each input in the form in which the query's state holds it.
 * Otherwise the output could show values that a mask now hides. Errors: ERR_ACCESS, with the
 * reason. */
enum err continuous_rights_check_masks(const struct continuous *continuous,
                                       const struct continuous_definition *definition,
                                       const struct operator_plan *plan,
                                       const struct broker_caller *caller, struct diag *diag);
/* Both checks for the query's creator, whose current principal replaces that in caller. */
enum err continuous_rights_renew(const struct continuous_query *query, struct broker_caller *caller,
                                 struct diag *diag);
/* Checks the state of all queries of the creator's account against the account's limit on storage.
 * Errors: ERR_LIMIT, with the reason in diag. */
enum err continuous_rights_check_state(const struct continuous_query *query, struct diag *diag);
