// Command-line options, and the state shared by all stages of loading the settings.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "server/settings/settings.h"

/* The state of one load, from the first argument to the last check. */
struct server_settings_load {
    struct server_settings *settings;
    const struct server_settings_input *input;
    struct diag *diag;
    struct conf_place place; /* origin of the value being applied */
    const char *key;         /* of the file, if the option being applied stands for one */
    struct slice nats_user;
    struct slice nats_password;
    struct slice nats_token;
    bool has_listen;       /* --listen was given and replaces the file's listeners */
    bool has_kafka_source; /* a Kafka file or KAFKA_ variables are read */
};

/* Returns true if started as "leatd nats-server" or under the program name nats-server. */
bool server_settings_options_is_nats(const struct server_settings_input *input);
/* Applies either the early options, which select the action and the files, or all others. Invalid
 * options go to the report; may return ERR_NO_MEMORY. */
enum err server_settings_options_apply(struct server_settings_load *load, bool early);
/* Applies a top-level key that is also a command-line option. Returns ERR_NOT_FOUND for any other
 * key. On ERR_INVALID, diag has file, line and message. */
enum err server_settings_options_pair(struct server_settings_load *load,
                                      const struct conf_pair *pair);
