// The controller's key and password on an encrypted node, where no file may have them in clear.
// SPDX-License-Identifier: Apache-2.0
//
// The controller's properties refer to environment variables, and `leatd controller` asks the
// server for their values through a named pipe.
#pragma once

#include "server/setup/files.h"

#define SERVER_SECRETS_KEYS   "LEAT_CONTROLLER_KEYS"   /* the key and its certificates as PEM */
#define SERVER_SECRETS_LOGIN  "LEAT_CONTROLLER_LOGIN"  /* the JAAS configuration */
#define SERVER_SECRETS_TOKENS "LEAT_CONTROLLER_TOKENS" /* the secret of delegation tokens */
/* The value of a property. If the keys or the login are missing, Kafka finds it invalid and exits.
 */
#define SERVER_SECRETS_REFERENCE(name) "${env:" name "}"

/* Lives on core 0. The owner sets `files`, and keeps the struct until the reactor is closed. */
struct server_secrets {
    const struct server_files *files;
    struct core_work work;
    bool is_working;
    struct uuid secret;
    struct diag diag;
};

/* Returns whether the controller has credentials that must stay out of its files. */
bool server_secrets_are_withheld(const struct server_settings *settings);
/* Call regularly. Sends the node's credentials if it has them, and a controller waits for them. */
void server_secrets_offer(struct server_secrets *secrets, struct core *core,
                          const struct server_node *node);
/* For `leatd controller`, in the controller's directory. If the properties refer to variables, it
 * blocks until the server has sent them. Returns 0 or a negative errno. */
int server_secrets_receive(const struct conf_source *source);
