// Record batches of all codecs, for the Kafka clients.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "sim/server/sim.h"

#define BATCH_SIZE_MAX ((size_t)1 << 20)

/* Replaces the content of out by the batch, with a random codec, and ends the build. */
void batches_finish(struct sim *sim, struct build *take_build, struct codec_output *out);
/* Takes the next whole batch of a response, which must be intact. Its uncompressed records are
 * valid until the next call. */
bool batches_next(struct sim *sim, struct slice *bytes, struct batch_header *out_header,
                  struct slice *out_records);
/* Whether a read_committed consumer drops the batch. Call it for each batch of the response. */
bool batches_is_aborted(const struct kafka_fetch_response_partition *from,
                        const struct batch_header *header, struct slice records);
