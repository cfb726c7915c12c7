// The SASL client (PLAIN and SCRAM) with which this node authenticates to other nodes.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/slice.h"
#include "lib/reactor/reactor.h"

struct cluster_login {
    const char *mechanism; /* PLAIN, SCRAM-SHA-256, SCRAM-SHA-512 */
    struct slice name;
    struct slice password;
    /* For a PLAIN password that is not configured: returns the core's copy of it, which is valid
     * for this turn. NULL otherwise. */
    struct slice (*password_of)(const struct core *core);
};

struct cluster_sasl_exchange; /* one SASL exchange */

/* login must outlive the exchange. Returns NULL if out of memory. */
struct cluster_sasl_exchange *cluster_login_new(struct core *core,
                                                const struct cluster_login *login);
void cluster_login_free(struct cluster_sasl_exchange *sasl); /* accepts NULL */
/* Processes the server's message, which is null in the first call. *out_message is the next message
 * to send, valid until the next call, or null when authentication is complete. Returns ERR_ACCESS
 * with a message if the server cannot be verified. */
enum err cluster_login_next(struct cluster_sasl_exchange *sasl, struct slice challenge,
                            struct slice *out_message, struct diag *why);
