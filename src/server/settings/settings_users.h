// The users that log in on a SASL listener with a password from the configuration.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/security/jaas.h"
#include "server/settings/sasl.h"
#include "server/settings/settings.h"

/* Returns whether users are defined in a way that enables PLAIN and SCRAM by default. */
bool server_settings_users_exist(const struct server_settings *settings, const char *listener);

struct server_users_input {
    const struct server_kafka_listener *listener;
    bool has_plain; /* the mechanism PLAIN is enabled */
    bool has_scram;
    const struct conf_pair *setting; /* sasl.jaas.config for PLAIN, or NULL */
    struct security_jaas module;     /* its entry, if that is a PlainLoginModule */
    bool allows_file;                /* no setting takes the place of the JAAS file */
};

/* Sets the users of sasl from all sources. On ERR_INVALID, diag has file, line and message. */
enum err server_settings_users(struct server_settings *settings,
                               const struct server_users_input *input, struct server_sasl *sasl,
                               struct diag *diag);
/* Checks nats_users against the other settings, and reports the users that it leaves out. On
 * ERR_INVALID, diag has file, line and message. */
enum err server_settings_users_finish(struct server_settings *settings, struct diag *diag);
/* Copies the names of the Kafka users, which hide stored users, to the NATS configuration. Call it
 * after all listeners have their users. May return ERR_NO_MEMORY. */
enum err server_settings_users_reserve(struct server_settings *settings);
