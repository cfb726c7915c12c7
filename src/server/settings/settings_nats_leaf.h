// Reads the block 'leafnodes' of nats-server.conf.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "server/settings/settings.h"

/* Call after the accounts are known. Returns ERR_INVALID with the place and the reason in diag. */
NODISCARD enum err server_settings_nats_leaf(struct server_settings *settings, struct diag *diag);

/* --- for settings_nats_leaf*.c ---------------------------------------------------------------- */

struct server_settings_leaf_walk {
    struct server_settings *settings;
    struct diag *diag;
    const char *name; /* of the field that is being read */
    void *target;     /* its place in the block */
    void *block;
};

struct server_settings_leaf_field {
    const char *names; /* separated by blanks */
    enum err (*apply)(struct server_settings_leaf_walk *walk, const struct conf_value *value);
    size_t offset; /* in the block */
};

/* Applies the fields of a map to walk.block. The last field has no names. */
NODISCARD enum err server_settings_nats_leaf_fields(struct server_settings_leaf_walk walk,
                                                    const struct server_settings_leaf_field *fields,
                                                    const struct conf_value *map);
/* These read a slice, a bool, a number of milliseconds and nothing into walk->target. */
NODISCARD enum err server_settings_nats_leaf_text(struct server_settings_leaf_walk *walk,
                                                  const struct conf_value *value);
NODISCARD enum err server_settings_nats_leaf_flag(struct server_settings_leaf_walk *walk,
                                                  const struct conf_value *value);
NODISCARD enum err server_settings_nats_leaf_time(struct server_settings_leaf_walk *walk,
                                                  const struct conf_value *value);
NODISCARD enum err server_settings_nats_leaf_compression(struct server_settings_leaf_walk *walk,
                                                         const struct conf_value *value);
/* Reads the list `remotes`. dial_ms is the default of the block. */
NODISCARD enum err server_settings_nats_leaf_remotes(struct server_settings_leaf_walk *walk,
                                                     const struct conf_value *value,
                                                     unsigned dial_ms);
