// Mirrors and sources that copy through an existing consumer of their origin.
// SPDX-License-Identifier: Apache-2.0
//
// The consumer decides which messages are copied and how long the origin keeps them. These
// functions run at the origin, and need source->filter if they take a source.
#pragma once

#include "jetstream/delivery/dispatcher.h"
#include "jetstream/source/source.h"

/* The reasons why a source cannot use its consumer. They travel between nodes like other errors. */
#define JETSTREAM_SOURCE_NO_CONSUMER   ERR_MEMBER_UNKNOWN
#define JETSTREAM_SOURCE_ACK_POLICY    ERR_PROTOCOL
#define JETSTREAM_SOURCE_OTHER_SUBJECT ERR_GROUP_ID
#define JETSTREAM_SOURCE_RESTRICTED    ERR_UNVERIFIED /* it may not deliver whole messages */
#define JETSTREAM_SOURCE_BEHIND        ERR_SEQUENCE   /* it needs messages that a mirror skips */

/* Computes the identity that the origin has for a source that names this consumer. */
void jetstream_source_consumer_identify(const struct jetstream_dispatcher *dispatcher,
                                        char out[JETSTREAM_IDENTITY_SIZE]);
/* Completes the description of the origin. Errors: the reasons above. */
enum err jetstream_source_consumer_describe(const struct jetstream_source *source,
                                            struct jetstream_source_start *out);
/* Finds the consumer's first message from *seq on. Errors: the reasons above, ERR_NO_MEMORY, and
 * ERR_AGAIN, after which the source is woken. */
enum err jetstream_source_consumer_next(struct jetstream_source *source, uint64_t *seq);
/* Returns the number of the consumer's messages from seq on. */
uint64_t jetstream_source_consumer_lag(const struct jetstream_source *source, uint64_t seq);
/* Schedules the consumer's dispatcher, if the source has one. It needs no source->filter. */
void jetstream_source_consumer_wake(const struct jetstream_source *source);

/* Called when a consumer with the ack policy flow_control runs. Acknowledges the messages whose
 * copies are durable, and wakes the sources. */
void jetstream_source_consumer_run(struct jetstream_dispatcher *dispatcher);
/* Called before the consumer is deleted. */
void jetstream_source_consumer_deleted(const struct jetstream_dispatcher *dispatcher);

/* Sets the error that STREAM.INFO reports for source->err. Returns false unless that is one of the
 * reasons above. */
bool jetstream_source_consumer_explain(const struct jetstream_source *source,
                                       struct jetstream_api_error *out);
