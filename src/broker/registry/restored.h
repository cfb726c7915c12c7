// Records which earlier topic a partition continues after a restore from the bucket.
// SPDX-License-Identifier: Apache-2.0
//
// The controller gives such a topic a new id, but its records keep their offsets.
//   key    "restored/", the new id as text, "/", the partition in decimal
//   value  the id under which the bucket has the records (16), and their end (i64, big-endian)
#pragma once

#include "broker/registry/registry.h"
#include "lib/base/text.h"

struct broker_registry_restored {
    struct uuid id;
    uint32_t partition;
    struct uuid stored;
    int64_t end;
};

/* As broker_registry_write(), on any node. */
void broker_registry_restored_write(struct core *core,
                                    const struct broker_registry_restored *restored,
                                    struct broker_registry_call *call);
/* Returns the end of the restored records, or -1 if the partition was not restored. */
int64_t broker_registry_restored_end(struct core *core, const struct uuid *id, uint32_t partition);
/* Appends the other ids (struct uuid) that the records of a restored topic have had. */
void broker_registry_restored_ids(struct core *core, const struct uuid *id, struct text *out);
