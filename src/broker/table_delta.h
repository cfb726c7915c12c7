// Applies a few changes of the cluster's metadata or registry to a large table.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/table.h"

struct broker_table_delta {
    enum broker_table_source source;
    struct table_entry **added; /* the caller keeps its references */
    size_t added_count;
    struct table_entry **removed; /* adopted from that source earlier */
    size_t removed_count;
};

/* Like broker_table_adopt() for the source, which must have preceded it, and must follow an
 * error. Errors: ERR_EXISTS (the source already has the key of an added entry), ERR_NO_MEMORY. */
enum err broker_table_delta_adopt(struct core *core, const struct broker_table_kind *kind,
                                  const struct broker_table_delta *delta);
