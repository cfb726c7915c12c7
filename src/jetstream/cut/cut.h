// Writes and parses cuts: the state of a cluster stream, other than its messages, at one sequence.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "lib/base/text.h"

#define JETSTREAM_CUT_KEY_SIZE 17

/* The first record of every cut. */
struct jetstream_cut_head {
    bool is_full;       /* the cut does not depend on earlier ones */
    uint64_t last_seq;  /* the cut is the state after this sequence */
    uint64_t first_seq; /* all messages below it are removed */
    int64_t last_ms;    /* time of the last message, even if it is removed */
    uint64_t messages;  /* these two let a follower verify its index */
    uint64_t bytes;
    struct slice last_id; /* the message id of the last message; may be empty */
};

struct jetstream_cut_config {
    uint64_t version; /* at least 1 */
    int64_t created_ns;
    struct slice json;
};

/* The removed sequences first to next - 1. */
struct jetstream_cut_range {
    uint64_t first;
    uint64_t next;
};

struct jetstream_cut_id {
    uint64_t seq;
    int64_t time_ms;
    struct slice id; /* not empty */
};

/* A record of the state store, such as a consumer. */
struct jetstream_cut_state {
    struct slice name;
    struct slice value; /* null or empty if the record is erased; null on output */
};

/* --- Writing. Each function appends to a text, and sets its `failed` on error. --- */

/* The head comes first. Only a state may be written more than once. */
void jetstream_cut_write_head(struct text *out, const struct jetstream_cut_head *head);
void jetstream_cut_write_config(struct text *out, const struct jetstream_cut_config *config);
void jetstream_cut_write_state(struct text *out, const struct jetstream_cut_state *state);

/* A record with ranges or with ids, in ascending order of sequence. Initialize it with `out` and
 * zeros, add entries of one kind, and end it before anything else is written. */
struct jetstream_cut_list {
    struct text *out;
    size_t start; /* of its payload in out; 0 while it is empty */
    uint64_t seq;
    int64_t time_ms;
};
void jetstream_cut_list_add_range(struct jetstream_cut_list *list,
                                  struct jetstream_cut_range range);
void jetstream_cut_list_add_id(struct jetstream_cut_list *list, const struct jetstream_cut_id *id);
void jetstream_cut_list_end(struct jetstream_cut_list *list);

/* These three write a record of ids whose payload is not in memory as a whole. The first returns
 * the bytes of an id in that payload; a zeroed id precedes the first one. */
size_t jetstream_cut_id_size(const struct jetstream_cut_id *previous,
                             const struct jetstream_cut_id *id);
void jetstream_cut_write_ids_start(struct text *out, size_t payload_size);
/* Appends only to the payload. The list needs no end. */
void jetstream_cut_list_put_id(struct jetstream_cut_list *list, const struct jetstream_cut_id *id);

/* --- Parts. A cut is stored as the values of one or more consecutive records of the log. --- */

struct jetstream_cut_part {
    uint64_t number; /* of the cut; each is one above the previous, or equal if it is repeated */
    uint32_t index;
    uint32_t count;
};
void jetstream_cut_write_key(const struct jetstream_cut_part *part,
                             uint8_t out[JETSTREAM_CUT_KEY_SIZE]);

struct jetstream_cut_iter {
    struct slice rest;
    uint64_t seq;
    int64_t time_ms;
};

/* The message ids of one part. */
struct jetstream_cut_chunk {
    struct jetstream_cut_chunk *next;
    struct jetstream_cut_iter ids;
    size_t size;
    uint8_t bytes[] COUNTED_BY(size);
};

/* Initialize it with zeros. The ids of a cut with several parts move from body to chunks, which the
 * reader frees as it stores them, so that it never holds all of them twice. */
struct jetstream_cut_parts {
    struct jetstream_cut_part next; /* the part that continues body */
    struct text body;
    size_t size;        /* of the parts so far */
    uint64_t known_seq; /* the reader sets it; the ids up to here may be dropped */
    struct jetstream_cut_chunk *first, *last;
    size_t chunks_size;
    size_t ids_start;                /* the records before this position in body have no ids */
    struct jetstream_cut_iter moved; /* the sequence and time of the last id that has left body */
};
void jetstream_cut_parts_deinit(struct jetstream_cut_parts *parts);
/* Frees the first chunk. */
void jetstream_cut_parts_pop(struct jetstream_cut_parts *parts);
/* Adds the next record of the log. Returns ERR_OK if body is now the whole cut with the number
 * next.number, and ERR_AGAIN if more parts are needed. A part that does not continue the cut is
 * dropped. Errors: ERR_CORRUPT, ERR_UNSUPPORTED, ERR_NO_MEMORY. */
enum err jetstream_cut_parts_add(struct jetstream_cut_parts *parts, struct slice key,
                                 struct slice value);

/* --- Reading --- */

/* Its slices point into the parsed bytes. */
struct jetstream_cut {
    struct jetstream_cut_head head;
    struct jetstream_cut_config config; /* version is 0 if the cut has none */
    struct jetstream_cut_iter ranges;
    struct jetstream_cut_iter ids;
    struct jetstream_cut_iter states;
};
/* Errors: ERR_CORRUPT, ERR_UNSUPPORTED (a newer release has written the cut). */
enum err jetstream_cut_parse(struct slice body, struct jetstream_cut *out);
/* The same for a cut whose parts are complete. Its ids begin with those of the chunks. */
enum err jetstream_cut_parts_parse(const struct jetstream_cut_parts *parts,
                                   struct jetstream_cut *out);
/* Each returns false at the end. */
bool jetstream_cut_next_range(struct jetstream_cut_iter *iter, struct jetstream_cut_range *out);
bool jetstream_cut_next_id(struct jetstream_cut_iter *iter, struct jetstream_cut_id *out);
bool jetstream_cut_next_state(struct jetstream_cut_iter *iter, struct jetstream_cut_state *out);
