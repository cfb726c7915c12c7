// NATS accounts, each with its own streams, limits and JetStream API.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/stream/state.h"

/* Creates $G and the configured accounts. */
NODISCARD enum err jetstream_account_open(struct jetstream *js);
void jetstream_account_close(struct jetstream *js);
/* Returns the account of the stream with this topic name, and appends the stream name to
 * out_stream. Creates the account if it is not configured. Returns NULL if out of memory. */
struct jetstream_account *jetstream_account_of_topic(struct jetstream *js, struct slice topic,
                                                     struct text *out_stream);
/* Appends the name of a stream's topic. In $G this is the stream name, if that is a valid Kafka
 * topic name. Otherwise it starts with BROKER_TOPIC_NAME_HIDDEN, which hides it from Kafka clients.
 * Returns false if the name would be too long. */
NODISCARD bool jetstream_account_topic(const struct jetstream_account *account, struct slice stream,
                                       struct text *out);
/* Returns the configured account with this number, or NULL. It may subscribe to the bus. */
struct jetstream_account *jetstream_account_numbered(struct jetstream *js, uint32_t number);
/* Returns the next account, or the first one if account is NULL. */
struct jetstream_account *jetstream_account_after(const struct jetstream *js,
                                                  const struct jetstream_account *account);
/* Updates account->sizes with the stream's current size. */
void jetstream_account_count(struct jetstream_stream *stream);
/* Whether both the account and the server have room for size more bytes. */
bool jetstream_account_has_room(const struct jetstream_stream *stream, uint64_t size);
