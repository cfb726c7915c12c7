// The right to bind subjects to a topic or a stream (leat.nats.bindings).
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/authorizer.h"

/* The subjects that a user wants a topic or a stream to have. */
struct broker_authorizer_binding {
    struct slice account; /* its name, such as "$G" */
    struct slice run_as;  /* broker/run_as.h; null for the server itself */
    struct slice name;    /* of the topic or stream, as its account knows it */
    const struct slice *subjects;
    size_t subject_count;
    const struct slice *before; /* the subjects that it has now, which need no right */
    size_t before_count;
    struct slice out_denied; /* one of the subjects, after a refusal */
    const struct broker_authorizer_binding_grants *grants; /* private to the check */
};

/* Returns ERR_ACCESS and a message if the user may not add one of the subjects. Returns ERR_AGAIN
 * instead if the user may have logged in with a JWT that has not reached this node yet. */
enum err broker_authorizer_binding_check(struct core *core,
                                         struct broker_authorizer_binding *binding,
                                         struct diag *diag);
/* Whether the subject lies within the name of the topic, stream or bucket, in any case. */
bool broker_authorizer_binding_is_own(struct slice name, struct slice subject);

/* Finds the user's login for NATS, and returns ERR_OK if broker_authorizer_binding_permits()
 * accepts its permissions. The errors are those of the check. */
typedef enum err (*broker_authorizer_binding_fn)(struct core *core,
                                                 struct broker_authorizer_binding *binding);
/* Sets that function for this core. Without it, no user could subscribe. */
void broker_authorizer_binding_set_logins(struct core *core, broker_authorizer_binding_fn fn);
/* Whether a subscriber with these permissions gets every message of the subjects that need a right.
 * Sets out_denied if it does not. */
bool broker_authorizer_binding_permits(struct broker_authorizer_binding *binding,
                                       const struct security_permissions *permissions);
