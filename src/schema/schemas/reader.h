// Record readers: self-contained copies of a schema, looked up by id.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "schema/schemas/decode.h"
#include "schema/schemas/schemas.h"

struct schemas_reader;

struct schemas_reader_find {
    struct schemas_job job; /* private; its request stays empty */
    struct schemas_decode_id id;
    /* The topic of the record. Each context has its own ids, so the context with the subject
     * TOPIC-key or TOPIC-value is preferred. The slice must stay valid until done() is called. */
    struct slice topic;
    bool is_key;
    /* Optional. Finds a version of this subject instead, and sets id and version. */
    struct slice subject;
    int32_t version; /* 0: the latest */
    /* Called once, on core 0. The callee owns the reader, which is NULL if there is no such
     * schema. */
    void (*done)(struct schemas_reader_find *find, struct schemas_reader *take_reader);
    bool has_failed;               /* out: the reader is NULL because of a temporary failure */
    struct schemas_reader *reader; /* private */
};
/* Call on core 0. */
void schemas_reader_find(struct schemas *schemas, struct schemas_reader_find *find);

/* Creates a reader without a registry, for a schema without references that belongs to the topic.
 * Returns NULL if the schema is invalid or memory runs out. */
struct schemas_reader *schemas_reader_new(enum schemas_type type, struct slice text);

/* The following functions may be called on any thread, but not concurrently. */

/* Appends the payload as JSON. Returns false if it does not match the schema. */
NODISCARD bool schemas_reader_read(const struct schemas_reader *reader,
                                   const struct schemas_decode_input *input, struct text *out);
/* Returns true if the schema is a version of the subject TOPIC-key or TOPIC-value. */
bool schemas_reader_is_of_topic(const struct schemas_reader *reader);
/* Returns the bytes of memory that the reader holds. */
size_t schemas_reader_size(const struct schemas_reader *reader);
const struct schemas_parsed *schemas_reader_parsed(const struct schemas_reader *reader);
const struct schemas_source *schemas_reader_source(const struct schemas_reader *reader);
/* Makes the source refer to copies of its text and its imports. Errors: ERR_NO_MEMORY. */
enum err schemas_reader_copy_source(struct schemas_source *source, struct arena *arena);
/* Accepts NULL. */
void schemas_reader_free(struct schemas_reader *reader);
