// Kafka's listeners: their addresses, security protocols and advertised addresses.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "server/settings/settings.h"

/* Replaces the listeners with the comma-separated list in text; "none" removes all. place is the
 * location of text, for later messages. On ERR_INVALID, diag has the message. */
enum err server_settings_listeners_set(struct server_settings *settings, struct slice text,
                                       const struct conf_place *place, struct diag *diag);
/* Adds the listeners in text. */
enum err server_settings_listeners_add(struct server_settings *settings, struct slice text,
                                       const struct conf_place *place, struct diag *diag);
/* Applies one setting of the kafka block. Returns ERR_NOT_FOUND if it is not about listeners. On
 * ERR_INVALID, diag has file, line and message. */
enum err server_settings_listeners_apply(struct server_settings *settings,
                                         const struct conf_pair *pair, struct diag *diag);
/* Call after the files, variables and command line are read. Removes controller listeners, rejects
 * unknown protocols, and sets each listener's advertised address. Invalid settings go to the
 * report; may return ERR_NO_MEMORY. */
enum err server_settings_listeners_finish(struct server_settings *settings, struct diag *diag);
/* Gets the name and protocol of the controller listener; each is null if not configured. */
void server_settings_listeners_controller(struct server_settings *settings, const char **out_name,
                                          struct slice *out_protocol);
/* Trims whitespace from both ends. */
struct slice server_settings_listeners_trim(struct slice text);
/* Removes and returns the next trimmed, non-empty item of a list, or null at its end. Each byte of
 * separators ends an item. */
struct slice server_settings_listeners_take(struct slice *list, const char *separators);
