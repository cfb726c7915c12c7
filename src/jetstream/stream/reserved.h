// Streams on subjects that the server reserves: $JS.>, $SYS.> and _INBOX.>.
// SPDX-License-Identifier: Apache-2.0
//
// No topic can be bound to such a subject. A stream of $G with a reserved subject therefore keeps
// all its subjects in its stored configuration, and the topic's nats.subjects lists only the
// unreserved ones.
#pragma once

#include "broker/binding.h"
#include "jetstream/stream/state.h"

/* Appends the value of nats.subjects. Returns false if reserved subjects were omitted. */
bool jetstream_reserved_bind(const struct jetstream_stream_config *config, struct text *out);
/* Whether the stream can be stored as a topic: it must not have the name of the schema registry's
 * topic, and its subjects must not contain a comma, which separates them in nats.subjects. */
NODISCARD bool jetstream_reserved_fits(const struct jetstream_account *account,
                                       const struct jetstream_stream_config *config,
                                       struct jetstream_api_error *api_error);
/* Combines the subjects of a stored configuration with the topic's binding, which may be NULL and
 * may have been changed by a Kafka client. Returns false if out of memory. */
NODISCARD bool jetstream_reserved_merge(struct jetstream_stream_config *config,
                                        const struct broker_binding *binding);
/* Whether the caller may give a stream these subjects. Reserved subjects carry the requests,
 * replies and events of all users, so with ACLs, adding one needs ALTER on the cluster. */
NODISCARD bool jetstream_reserved_check(const struct jetstream_request *request,
                                        const struct jetstream_stream_config *config,
                                        struct jetstream_api_error *api_error);
/* Returns the subjects that are not reserved, in the arena of config, or NULL if out of memory. */
const struct slice *jetstream_reserved_others(struct jetstream_stream_config *config,
                                              size_t *out_count);
