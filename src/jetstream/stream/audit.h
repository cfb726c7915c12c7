// Writes the events that only JetStream can recognize to the audit log.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "broker/authorizer.h"
#include "jetstream/stream/state.h"

/* The user is a run-as identity. It is null for a request from another account or a nats-server. */
void jetstream_audit_consumer_delete(const struct jetstream_stream *stream, struct slice consumer,
                                     struct slice user);
/* Records that the user lacks the right on the stream's group (sharing.h). consumer is null if it
 * does not exist yet. */
void jetstream_audit_refuse(const struct jetstream_stream *stream, struct slice consumer,
                            struct slice user, enum security_acl_operation operation);
