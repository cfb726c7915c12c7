// The table of SCRAM users and its records; private to this room.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/table.h"
#include "state/users/scram.h"

extern const struct broker_table_kind users_scram_table;

/* Returns the entry for a record of a cluster's metadata. Returns NULL if Leat does not accept the
 * credential or, with *err set, if out of memory. */
struct table_entry *users_scram_entry_adopt(struct core *core, struct slice record, enum err *err);

/* Encodes a user as a UserScramCredentialRecord of Kafka's metadata log. */
void users_scram_record_encode(struct slice name, const struct security_scram_keys *keys,
                               struct text *out);
/* Decodes a user; *out_name points into value. May return ERR_CORRUPT. */
enum err users_scram_record_decode(struct slice value, struct slice *out_name,
                                   struct security_scram_keys *out);
/* Deletes the local credentials of the user of $G that a cluster's entry names. They would
 * otherwise be valid again when the cluster's user is deleted. Call it on core 0, before the
 * adoption. */
void users_scram_supersede(struct core *core, const struct table_entry *adopted);
