// The jetstream block of nats-server.conf.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/jetstream.h"
#include "server/settings/field.h"

/* Reads `jetstream: enabled`, `jetstream: false` or `jetstream { ... }`. */
enum err server_settings_jetstream(const struct server_field_walk *walk,
                                   const struct conf_value *value);
/* Reads feature_flags. */
enum err server_settings_jetstream_flags(const struct server_field_walk *walk,
                                         const struct conf_value *value);
/* Reads server_tags, which is a string or an array of strings. */
enum err server_settings_jetstream_tags(const struct server_field_walk *walk,
                                        const struct conf_value *value);
/* Reads the jetstream key of an account. The target is a struct bus_account. */
enum err server_settings_jetstream_account(const struct server_field_walk *walk,
                                           const struct conf_value *value);
/* Reads nats-server's store_dir, which in Leat holds all data. It sets `data` unless that is
 * set. */
enum err server_settings_jetstream_store_dir(const struct server_field_walk *walk,
                                             const struct conf_value *value);
/* Fills in the options derived from the settings and from the disk size of options->data_dir. */
void server_settings_jetstream_options(const struct server_settings *settings, struct os *os,
                                       struct jetstream_options *options);
