// Keeps an edited source from copying again what its stream has copied before.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "jetstream/source/source.h"

/* Call whenever a source has found its position. first_seq is that of jetstream_source_start.
 * Errors: ERR_NO_MEMORY. */
enum err jetstream_source_replaced_begin(struct jetstream_source *source, uint64_t first_seq);
/* Returns ERR_EXISTS if a source that the stream no longer has copied this message of the origin,
 * and gave it the same subject. The other error is ERR_NO_MEMORY. */
enum err jetstream_source_replaced_check(const struct jetstream_source *source, uint64_t seq,
                                         const struct jetstream_read_result *found);
