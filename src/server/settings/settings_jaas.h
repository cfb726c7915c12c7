// The JAAS file that the JVM option java.security.auth.login.config names.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/security/jaas.h"
#include "server/settings/settings.h"

struct server_jaas_entry {
    struct security_jaas module; /* class_name is null if there is no such entry */
    struct conf_place place;
};

/* Finds the entry of a login module, such as ".PlainLoginModule", in the section
 * <listener>.KafkaServer or else KafkaServer. The file is read at the first call; a file that does
 * not exist is reported as ignored. On ERR_INVALID, diag has file, line and message. */
enum err server_settings_jaas_find(struct server_settings *settings, const char *listener,
                                   const char *class_end, struct server_jaas_entry *out,
                                   struct diag *diag);
/* Returns why the JAAS file gave a listener nothing, as a clause for the end of a message. It is
 * empty if no file is named. */
const char *server_settings_jaas_why(const struct server_settings *settings);
/* Reports a JAAS file that is named but was never needed as ignored. May return ERR_NO_MEMORY. */
enum err server_settings_jaas_finish(struct server_settings *settings);
