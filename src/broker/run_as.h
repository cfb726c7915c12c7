// The user on whose behalf background work runs; that user need not be connected.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/authorizer.h"
#include "lib/base/text.h"

/* A run-as identity is a string stored with the work: "192.0.2.7|subject alice", where subject is
 * the subject of the request that created the work. Older versions wrote "192.0.2.7 alice". */
struct broker_run_as {
    struct slice address;
    struct slice subject; /* null if unknown */
    struct slice name;
};

/* Appends the caller's run-as string to out. Host ACLs will be evaluated against the caller's
 * current address. subject may be null if it will not be needed. */
void broker_run_as_format(const struct broker_caller *caller, struct slice subject,
                          struct text *out);
/* Appends the run-as string with these parts. */
void broker_run_as_write(const struct broker_run_as *run_as, struct text *out);
/* Parses a run-as string. Returns false if it is malformed. */
NODISCARD bool broker_run_as_parse(struct slice text, struct broker_run_as *out);
/* Whether ACLs apply to the user. */
bool broker_run_as_is_restricted(const struct core *core, struct slice run_as,
                                 struct slice account);
/* Whether the account's user may still read the topic with this stored name. A null run-as string
 * means the server itself. */
bool broker_run_as_may_read(const struct core *core, struct slice run_as, struct slice account,
                            struct slice topic);
/* broker_mask_find() for the account's user. Returns 0 for the server itself. */
uint64_t broker_run_as_mask(const struct core *core, struct slice run_as, struct slice account,
                            struct slice topic);
/* Whether the user may receive the clear records of a local topic; see
 * broker_mask_may_receive(). */
bool broker_run_as_may_receive(const struct core *core, struct slice run_as, struct slice account,
                               const struct uuid *topic_id);
/* Like broker_run_as_may_read(), for writing. */
bool broker_run_as_may_write(const struct core *core, struct slice run_as, struct slice account,
                             struct slice topic);
/* Like broker_run_as_may_read(), for any operation. A null topic means an operation on the
 * cluster. */
bool broker_run_as_allows(const struct core *core, struct slice run_as, struct slice account,
                          enum security_acl_operation operation, struct slice topic);
/* Like broker_run_as_allows(), but also consults the authorizer in an open account, as it does for
 * Kafka clients (broker/authorizer_accounts.h). */
bool broker_run_as_authorize(const struct core *core, struct slice run_as, struct slice account,
                             enum security_acl_operation operation, struct slice topic);
/* Like broker_run_as_allows(), for the group with this name in the account. */
bool broker_run_as_allows_group(const struct core *core, struct slice run_as, struct slice account,
                                enum security_acl_operation operation, struct slice group);
