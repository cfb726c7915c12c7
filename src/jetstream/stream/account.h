// NATS accounts, each with its own streams, limits and JetStream API.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/stream/state.h"

/* The accounts or the users of the bus have changed. They are read again later in the turn. */
void jetstream_account_changed(struct jetstream *js);
/* Adds an account that is not configured yet. Returns NULL if out of memory. */
struct jetstream_account *jetstream_account_new(struct jetstream *js, struct slice name);
/* Returns the account of the stream with this topic name, and appends the stream name to
 * out_stream. Creates the account if it is not configured. Returns NULL if out of memory. */
struct jetstream_account *jetstream_account_of_topic(struct jetstream *js, struct slice topic,
                                                     struct text *out_stream);
/* Appends the name of a stream's topic. In $G this is the stream name, if that is a valid Kafka
 * topic name. Otherwise it starts with BROKER_TOPIC_NAME_HIDDEN, which hides it from Kafka clients.
 * Returns false if the name would be too long. */
NODISCARD bool jetstream_account_topic(const struct jetstream_account *account, struct slice stream,
                                       struct text *out);
/* Returns the next account, or the first one if account is NULL. */
struct jetstream_account *jetstream_account_after(const struct jetstream *js,
                                                  const struct jetstream_account *account);
/* Returns NULL if there is no account with this name. */
struct jetstream_account *jetstream_account_find(const struct jetstream *js, struct slice name);
/* Returns the configuration of the account's stream, which for the front may also be a stream
 * of the cluster, or NULL. */
const struct jetstream_stream_config *
jetstream_account_config(const struct jetstream_account *account, struct slice name);
/* Whether the account leaves this API request to the JetStream of another account. With an import
 * of INFO this holds for every request, so that a request without an import has no responder. */
static inline bool jetstream_account_declines(const struct jetstream_account *account,
                                              const struct bus_message *request)
{
    return !account->limits.has_jetstream && (request->is_forwarded || account->limits.imports_api);
}

/* Returns the limits for streams with this many replicas. has_jetstream is false for a tier that
 * the account lacks. */
const struct bus_account *jetstream_account_limits(const struct jetstream_account *account,
                                                   int64_t replicas);
/* Returns the element of account->used in which a stream counts. */
size_t jetstream_account_slot(const struct jetstream_account *account,
                              const struct jetstream_stream_config *config);
/* Returns how many times a stream's bytes count. A tier's limits are for one replica. */
uint64_t jetstream_account_factor(const struct jetstream_account *account,
                                  const struct jetstream_stream_config *config);
/* Updates account->sizes with the stream's current size. */
void jetstream_account_count(struct jetstream_stream *stream);
/* The same, and gives up the stream's claim. Call it when the accepted messages are indexed. */
void jetstream_account_settle(struct jetstream_stream *stream);
/* Checks like jetstream_account_check_room(). On success, the streams of other cores see at least
 * total bytes as used beyond this stream's size, until jetstream_account_settle(). */
enum jetstream_error jetstream_account_claim(struct jetstream_stream *stream, uint64_t size,
                                             uint64_t total);
/* Whether both the account and the server have room for size more bytes. */
bool jetstream_account_has_room(const struct jetstream_stream *stream, uint64_t size);
/* The same as an error, which says whose limit would be exceeded. */
enum jetstream_error jetstream_account_check_room(const struct jetstream_stream *stream,
                                                  uint64_t size);
