// In whose name lasting work is done: of a user who asked for it and need not be connected.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "base/text.h"
#include "broker/guard.h"

/* A mandate is text that is kept with the work: "192.0.2.7|subject alice", where the subject is
 * that of the request for the work. Versions before wrote "192.0.2.7 alice". */
struct broker_mandate {
    struct slice address;
    struct slice subject; /* null: not known */
    struct slice name;
};

/* Adds the caller. ACLs that are for an address go on to mean the one that the caller has now.
 * subject: null: nobody will ask for it. */
void broker_mandate_write(const struct broker_caller *caller, struct slice subject,
                          struct text *out);
/* False: it is none. */
NODISCARD bool broker_mandate_read(struct slice text, struct broker_mandate *out);
/* Whether the user of the account may still read the topic of this stored name. A null mandate is
 * the server's own. */
bool broker_mandate_reads(const struct core *core, struct slice mandate, struct slice account,
                          struct slice topic);
/* The same of writing to it. */
bool broker_mandate_writes(const struct core *core, struct slice mandate, struct slice account,
                           struct slice topic);
/* The same of any operation. With a null topic, the operation is on the cluster. */
bool broker_mandate_allows(const struct core *core, struct slice mandate, struct slice account,
                           enum security_acl_operation operation, struct slice topic);
/* The same, but the authorizer also decides in an account without ACLs, as for Kafka clients. */
bool broker_mandate_authorize(const struct core *core, struct slice mandate, struct slice account,
                              enum security_acl_operation operation, struct slice topic);
