// Finds the entries that determine each field of a binary Protobuf message.
// SPDX-License-Identifier: Apache-2.0
//
// A field may occur several times, because concatenated messages are a valid message. The parts of
// a nested message are then merged, and the last scalar, map key or member of a oneof wins.
#pragma once

#include "schema/schemas/protobuf_wire.h"

struct schemas_protobuf_entries {
    struct schemas_protobuf_entry *list;
    size_t count;
};

/* Reads the entries of all parts of a message, stably sorted by field number. The parts are in one
 * buffer, in their order. Returns ERR_INVALID for malformed input, or ERR_NO_MEMORY. */
enum err schemas_protobuf_merge(struct schemas_protobuf_entries parts, int32_t number_max,
                                struct arena *arena, struct schemas_protobuf_entries *out);
/* Returns the entries with this field number. */
struct schemas_protobuf_entries
schemas_protobuf_entries_of(const struct schemas_protobuf_entries *entries, int64_t number);
/* Returns the field's entries after the last entry of any other member of its oneof. The
 * fields of a Value have no oneof here, but clear each other too. */
struct schemas_protobuf_entries
schemas_protobuf_in_effect(const struct schemas_protobuf_block *block,
                           const struct schemas_protobuf_field *field,
                           const struct schemas_protobuf_entries *entries);
