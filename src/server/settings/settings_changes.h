// Finds the changed settings that a reload does not apply, or applies only to new connections.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/text.h"
#include "server/settings/settings.h"

struct server_settings_values;

/* Initially zeroed. Each list has names with ", " between them. */
struct server_settings_changes {
    struct text need_restart;                /* these differ from the start */
    struct text for_new_connections;         /* these differ from the previous reload */
    struct server_settings_values *previous; /* NULL before the first reload */
};

/* Compares the reloaded settings with those of the start, and replaces both lists. May return
 * ERR_NO_MEMORY. */
enum err server_settings_changes_find(struct server_settings_changes *changes,
                                      const struct server_settings *started,
                                      const struct server_settings *read);
void server_settings_changes_deinit(struct server_settings_changes *changes);
/* Returns the name of a tls block that was added for a running listener, or NULL. Such a file must
 * not be applied at all: it may have dropped the passwords in favour of certificates. */
const char *server_settings_changes_added_tls(const struct server_settings *started,
                                              const struct server_settings *read);
/* Returns a number that changes with the value as it is written. */
uint64_t server_settings_changes_digest(const struct conf_value *value);
