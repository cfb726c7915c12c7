// A temporary file with the slots of the key tables that do not fit in memory.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/reactor/reactor.h"
#include "sql/query/sort.h"

/* The hash 0 marks a free slot. */
struct query_key_entry {
    uint64_t hash;
    uint64_t value;
};

struct query_key_file;

/* Closes the file on a worker thread of this core, or at once if core is NULL. */
void query_key_file_close(struct query_key_file *take_file, struct core *core);
/* Whether a read or a write has failed, or has found damage. All slots then appear to be free. */
bool query_key_file_has_failed(const struct query_key_file *file);
uint64_t query_key_file_size(const struct query_key_file *file);

/* --- On a query thread --- */

/* Returns NULL if no file can be created. Its cached blocks count as overhead. */
struct query_key_file *query_key_file_open(struct query_sort *sort, struct budget *budget);
/* Appends at least this many free slots. Returns false if there is no room for them. */
NODISCARD bool query_key_file_extend(struct query_key_file *file, size_t count,
                                     uint64_t *out_first);
/* The slot is valid until the next call. */
struct query_key_entry *query_key_file_slot(struct query_key_file *file, uint64_t number,
                                            bool is_changed);
