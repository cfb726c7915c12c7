// The HTTP routes that write records.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "http/admin/admin.h"

struct produce {
    struct core *core;
    struct slice view_prefix; /* first token of topic subjects: "kafka" */
    const char *cluster_id;   /* empty until a new node has joined its cluster */
    struct admin_page page[3];
    struct admin_pages pages; /* for admin_add() */
};

/* All arguments must live as long as the admin server. */
void produce_init(struct produce *produce, struct reactor *reactor, struct slice view_prefix,
                  const char *cluster_id);
