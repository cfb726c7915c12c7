// Adds the messages that the log has accepted to a stream, whichever client wrote them.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/publish/state.h"
#include "jetstream/stream/record_iter.h"
#include "jetstream/stream/stream.h"

/* Indexes the message, and removes the messages that now exceed the stream's limits. After
 * ERR_NO_MEMORY, the message was not added. */
enum err jetstream_ingest_message(struct jetstream_stream *stream,
                                  const struct jetstream_stored_message *msg);
/* The same for a record of the log, whose message id and source position are not known yet. */
enum err jetstream_ingest_record(struct jetstream_stream *stream,
                                 const struct jetstream_record_iter *iter,
                                 const struct record *record);
/* Only indexes the record. A follower takes removals, ids and positions from its leader. */
enum err jetstream_ingest_without_rules(struct jetstream_stream *stream,
                                        const struct jetstream_record_iter *iter,
                                        const struct record *record);
