// The file of named profiles, and the choice between a profile, options and variables.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "cli/term/cli.h"
#include "lib/json/json.h"

/* The content of the file: {"current": NAME, "profiles": {NAME: {KEY: VALUE}}}. A key is an
 * address (bootstrap, http, nats or registry) or a librdkafka setting. All values are strings. */
struct cli_profiles {
    const char *path;       /* NULL if the user has no home directory */
    const char *current;    /* "" if no profile is selected */
    struct json_node *list; /* the object "profiles" */
    int lock;               /* the locked directory, or -1 */
};

/* Reads the file, if there is one. With for_change, holds a lock until the program exits. */
enum cli_exit cli_profiles_load(struct cli *cli, bool for_change, struct cli_profiles *out);
/* Replaces the file atomically. */
enum cli_exit cli_profiles_save(struct cli *cli, const struct cli_profiles *profiles);
enum cli_exit cli_profiles_find(struct cli *cli, const struct cli_profiles *profiles,
                                const char *name, struct json_node **out);
/* Returns the name that --profile, LEAT_PROFILE or the file selects; "" if there is none. */
const char *cli_profiles_selected(const struct cli *cli, const struct cli_profiles *profiles);

bool cli_profiles_is_address(struct slice key);
bool cli_profiles_is_secret(struct slice key);
/* Whether the setting identifies the user. */
bool cli_profiles_is_credential(struct slice key);

/* Sets cli->bootstrap, cli->properties and cli->profile. Call it once, after parsing the flags. */
enum cli_exit cli_profiles_apply(struct cli *cli);
/* Returns the address from the flag, its variable or the profile, or NULL. */
const char *cli_profiles_address(struct cli *cli, enum cli_flag flag, const char *variable);
/* Call it before connecting to `address`, which is NULL for a default. Unless the profile names
 * that address or --profile is given, the rest of the command gets no credentials from it. */
void cli_profiles_guard(struct cli *cli, enum cli_flag flag, const char *address);
