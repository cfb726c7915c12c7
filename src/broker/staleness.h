// Whether a cluster member's copy of the metadata, and so of the ACLs, is too old to be trusted.
// SPDX-License-Identifier: Apache-2.0
//
// The nodes trust each other's checks, so a node that receives no revocation must not let its
// clients reach the others. The front ends ask here before the authorizer, because they report this
// refusal as temporary. A standalone server, and a member that has had no metadata yet, is never
// stale.
#pragma once

#include "broker/authorizer.h"

#define BROKER_STALENESS_REASON                                                                    \
    "this node has lost contact with its cluster, so its ACLs may be out of date"

/* Core 0, several times a second. registry_ns is the last time at which the registry was known to
 * be current; it holds the ACLs of the accounts other than $G. */
void broker_staleness_update(struct core *core, uint64_t registry_ns);

/* These run on any core. */

/* Whether the node has had metadata, but none within its lease. */
bool broker_staleness_is_stale(const struct core *core);
/* Whether the node has had metadata within its lease. */
bool broker_staleness_is_current(const struct core *core);
/* Returns the time since the metadata was last known to be current. For cluster members only. */
uint64_t broker_staleness_age_ns(const struct core *core);
/* Whether the principal depends on ACLs that are too old. A super user depends on none. */
bool broker_staleness_refuses(const struct core *core, const struct security_principal *principal);
/* Whether this member has lost its metadata image and reads it again. It keeps its partitions
 * meanwhile, but every group appears to have the default settings. Core 0 only. */
bool broker_staleness_is_reloading(const struct core *core);
