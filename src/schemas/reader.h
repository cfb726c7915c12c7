// Schemas that read records: found by id, and on their own from then on.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "schemas/decode.h"
#include "schemas/schemas.h"

struct schemas_reader;

struct schemas_reader_find {
    struct schemas_ask ask; /* private, but for its request, which stays empty */
    struct schemas_decode_id id;
    /* Each context has its own ids: the one with the subject TOPIC-key or TOPIC-value is preferred.
     * Valid until done. */
    struct slice topic;
    bool is_key;
    /* On core 0, once; the reader is the callee's. NULL: there is no such schema. */
    void (*done)(struct schemas_reader_find *find, struct schemas_reader *take_reader);
    struct schemas_reader *reader; /* private */
};
/* On core 0. */
void schemas_reader_find(struct schemas *schemas, struct schemas_reader_find *find);

/* The rest is for any thread, one at a time. */

/* The payload as JSON. False: the schema does not fit. */
NODISCARD bool schemas_reader_read(const struct schemas_reader *reader,
                                   const struct schemas_decode_input *input, struct text *out);
/* Whether the schema is a version of the subject TOPIC-key or TOPIC-value. */
bool schemas_reader_is_of_topic(const struct schemas_reader *reader);
/* NULL is allowed. */
void schemas_reader_free(struct schemas_reader *reader);
