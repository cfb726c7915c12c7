// Streams on subjects that the server reserves: $JS.>, $SYS.> and _INBOX.>.
// SPDX-License-Identifier: Apache-2.0
//
// No topic can be bound to such a subject. A stream of $G that has one keeps all its subjects in
// its stored configuration, and the topic's nats.subjects lists the others.
#pragma once

#include "broker/binding.h"
#include "jetstream/state.h"

/* Adds the value of nats.subjects. False: it leaves out reserved subjects. */
bool jetstream_reserved_bind(const struct jetstream_stream_config *config, struct text *out);
/* Whether the stream can be a topic: its name is not that of the schema registry's topic, and the
 * value of nats.subjects can hold the subjects, which a comma would split. */
NODISCARD bool jetstream_reserved_fits(const struct jetstream_account *account,
                                       const struct jetstream_stream_config *config,
                                       struct jetstream_fault *fault);
/* Combines the subjects of a stored configuration with the topic's binding, which may be NULL and
 * may have been changed by a Kafka client. False: out of memory. */
NODISCARD bool jetstream_reserved_merge(struct jetstream_stream_config *config,
                                        const struct broker_binding *binding);
/* Whether the caller may give a stream these subjects. Reserved subjects carry the requests,
 * answers and events of all users, so under ACLs a new one needs ALTER on the cluster. */
NODISCARD bool jetstream_reserved_check(const struct jetstream_request *request,
                                        const struct jetstream_stream_config *config,
                                        struct jetstream_fault *fault);
