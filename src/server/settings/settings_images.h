// The conventions of the Apache, Confluent and Bitnami images for certificates and passwords.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/conf/conf_properties.h"
#include "server/settings/settings.h"

/* Returns whether server_settings_images_apply() reads the variable of this name. */
bool server_settings_images_owns(struct slice name);
/* Translates Bitnami's variables into settings that properties does not have yet. May return
 * ERR_NO_MEMORY. */
enum err server_settings_images_apply(struct server_settings *settings,
                                      struct conf_properties *properties);
/* Looks for a file, such as "certs/kafka.keystore.jks", in Bitnami's configuration directories.
 * *out is NULL if it is in none or the variables are not Bitnami's. May return ERR_NO_MEMORY. */
enum err server_settings_images_file(struct server_settings *settings, const char *name,
                                     const char **out);
/* Resolves a setting of the Apache and Confluent images that names a file in their directory of
 * secrets. *out is the path, or with is_password the file's contents. On ERR_INVALID, diag names
 * the variable. */
enum err server_settings_images_secret(struct server_settings *settings,
                                       const struct conf_pair *pair, bool is_password,
                                       const char **out, struct diag *diag);
