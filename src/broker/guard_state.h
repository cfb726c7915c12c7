// The table of ACLs and its records; for the files about them.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/guard.h"
#include "broker/table.h"

extern const struct broker_table_kind broker_guard_table;

/* What the caller's permissions on subjects say, where they are the guard's to ask. */
bool broker_guard_subject_allows(const struct core *core, const struct broker_caller *caller,
                                 enum security_acl_resource resource,
                                 enum security_acl_operation operation, struct slice name);

/* An ACL as Kafka's metadata log has one: AccessControlEntryRecord. */
void broker_guard_record_encode(const struct uuid *id, const struct security_acl *acl,
                                struct text *out);
/* Texts point into value. ERR_CORRUPT. */
NODISCARD enum err broker_guard_record_decode(struct slice value, struct uuid *out_id,
                                              struct security_acl *out);
/* The same for an ACL of a cluster: it need not pass Leat's rules for new ACLs. */
NODISCARD enum err broker_guard_record_adopt(struct slice value, struct uuid *out_id,
                                             struct security_acl *out);
