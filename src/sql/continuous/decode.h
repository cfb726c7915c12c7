// Decodes the parts of an input record that a plan uses.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "sql/continuous/task.h"

struct continuous_decode_origin {
    const struct operator_input *planned;
    struct query_decode *decode;
    uint32_t partition;
    const struct batch_header *header;
};

/* Sets all members of out but the offset and the timestamp. They point into the record or into the
 * arena of the reads. On a thread. Errors: ERR_NO_MEMORY, and ERR_AGAIN if the schema registry is
 * not available. */
enum err continuous_decode_record(const struct continuous_decode_origin *origin,
                                  struct continuous_reads *reads, const struct record *record,
                                  struct operator_record *out);
