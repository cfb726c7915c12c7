// The damaged ranges of all logs, which core 0 collects and reports.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "store/log/store_log.h"

struct store_damage {
    struct core_message message;
    struct store *store;
    struct list node;
    struct store_log_key key;
    int64_t first;
    int64_t next;
};

/* core: the caller's, NULL before the reactor runs. */
void store_damage_add(struct store *store, struct core *core, const struct store_log_key *key,
                      int64_t first, int64_t next);
/* Reports a failed read. It is not damage: readers wait, and a replica is fetched again. */
void store_damage_unreadable(struct store_log *log, const char *path, int64_t offset);
/* Reports the damage that the start found in the claimed logs, and forgets that of the others. */
void damage_claimed(struct store *store);
