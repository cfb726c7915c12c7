// Whether who asked for lasting work may still have it: by ACLs, and by permissions on subjects.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/state.h"

/* Whether the maker may read the topic of this stored name, which is the stream's or its origin's.
 * Remembers in known what holds until something changes; NULL: asks anew. */
bool jetstream_maker_reads(const struct jetstream_stream *stream, struct slice mandate,
                           struct slice topic, struct jetstream_maker *known);
/* The same of writing to the stream. */
bool jetstream_maker_writes(const struct jetstream_stream *stream, struct slice mandate);
/* Whether the ACLs let the maker of the stream store a message with this reply subject. A
 * consumer's delivery needs READ on the consumer's stream. */
bool jetstream_maker_captures(const struct jetstream_stream *stream, struct slice reply);
/* Whether the caller of a request may give a stream the mirror or the sources of config. */
bool jetstream_maker_copies(const struct jetstream_request *request,
                            const struct jetstream_stream_config *config);
/* Whether the user who created or restored the stream may have its messages delivered to the
 * subject. A null subject, that of a pull consumer, is always allowed. */
bool jetstream_maker_delivers(const struct jetstream_stream *stream, struct slice subject);
/* Whether the caller of a request that lists streams may see this one. */
bool jetstream_maker_sees(const struct jetstream_request *request,
                          const struct jetstream_stream *stream);
/* The user's name, for logs. */
struct slice jetstream_maker_name(struct slice mandate);
/* Whether what is known of the permissions may have changed. */
bool jetstream_maker_is_old(const struct jetstream *js, const struct jetstream_maker *known);
