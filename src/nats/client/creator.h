// Tracks the creators of JetStream background work and rechecks their authorization.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/authorizer_binding.h"
#include "nats/delivery/conn.h"

struct nats_creators; /* core 0: JWTs being written to disk */

/* Returns whether the client's background work records a creator. It does not for anonymous clients
 * on a server without ACLs. */
bool nats_creator_is_tracked(const struct nats_conn *conn);
/* Appends the client's run-as identity (broker/run_as.h) with the request subject. */
void nats_creator_write_identity(const struct nats_conn *conn, struct slice subject,
                                 struct text *out);
/* Also stores the client's JWT, so that it can be checked after the client has disconnected. */
void nats_creator_write(struct nats_conn *conn, struct slice subject, struct text *out);
/* Call after a login. If the user is a known creator, a newer JWT replaces the stored one. */
void nats_creator_renew(struct nats_conn *conn);
/* Core 0. Returns the wall-clock time in ms until which the creator may log in and publish to the
 * request subject, if nothing changes. Returns 0 if the creator is not authorized. */
int64_t nats_creator_authorized_until(struct nats_core *home, struct slice account,
                                      struct slice run_as);
/* Writes to an empty text an identity that contains the client's JWT, for an author of whom there
 * are too many for the table. */
void nats_creator_write_portable(struct nats_conn *conn, struct slice subject, struct text *out);
/* Returns the run-as identity within such a text, or null if that is malformed. */
struct slice nats_creator_identity(struct slice portable);
/* Core 0. The same, but null unless its user may log in and publish to its subject now. */
struct slice nats_creator_check_portable(struct nats_core *home, struct slice account,
                                         struct slice portable);
/* Core 0. Implements bus_ops.may_adopt. */
bool nats_creator_may_adopt(struct nats_core *home, struct slice account, struct slice run_as,
                            struct slice topic);
/* A broker_authorizer_binding_fn. The user may have logged in on another port. */
enum err nats_creator_check_binding(struct core *core, struct broker_authorizer_binding *binding);
/* Call after the reactor has stopped. */
void nats_creator_close(struct nats *nats);

/* The broker table that stores creators' JWTs. */
extern const struct broker_module nats_creator_module;
