// Reads one partition, forwards or backwards, as a consumer of committed records sees it.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "query/batches.h"
#include "query/meter.h"
#include "query/source.h"

enum query_reader_limit {
    QUERY_READER_PIECE_MIN = 64 << 10, /* of the first read; later ones are larger */
    QUERY_READER_PIECE_MAX = 1 << 20,
    QUERY_READER_SKIP_MIN = 1000, /* records that are worth it */
};

struct query_reader_fetch {
    struct query_errand errand;
    struct broker_look look;
    const struct query_source *source;
    int32_t partition;
    int64_t offset;
    size_t size_max;
    bool is_held; /* the read's chunks */
};

/* The batch that a reader had last on its way backwards, for the next one that comes to it. */
struct query_reader_kept {
    struct codec_output unpacked;
    uint32_t *places; /* NULL: there is none */
    size_t place_capacity;
    struct batch_header header;
    int64_t end; /* no other visible record lies behind its first one and before this offset */
};
void query_reader_kept_deinit(struct query_reader_kept *kept);

struct query_reader_options {
    const struct query_source *source; /* lives longer than the reader */
    struct query_meter *meter;
    int32_t partition;
    struct query_range range;
    bool is_backward;
    bool is_counting;               /* the records themselves do not matter, */
    bool counts_times;              /* but for their times */
    struct query_reader_kept *kept; /* of this partition; NULL: no */
};

/* On the query thread alone. */
struct query_reader {
    struct query_reader_options options;
    struct query_reader_fetch *fetches; /* two: one is read while the other is under way */
    unsigned current;
    bool is_ahead; /* the other fetch is under way, for what comes next */
    size_t size_max;
    int64_t next; /* forwards: where the next read begins; backwards: where the last one began */
    int64_t step; /* backwards: offsets of the next read */
    unsigned empty_count; /* forwards: pieces in a row whose records are all too old, */
    unsigned empty_max;   /* and after how many the next place is looked for */
    struct query_batches batches;
    size_t batch; /* of the list: forwards the next one, backwards the number of those left */
    struct codec_output unpacked;
    struct slice rest; /* forwards: of the batch's records */
    uint32_t *places;  /* backwards: of the batch's records in rest */
    size_t place_capacity;
    size_t left; /* records of the batch, when counting or backwards */
    struct batch_header header;
    int64_t end; /* backwards: as in query_reader_kept, of the open batch */
    /* The record without its headers. Slices are valid until the next call. */
    struct record record;
    int64_t offset;
    int64_t timestamp_ms;
};

NODISCARD enum err query_reader_open(struct query_reader *reader,
                                     const struct query_reader_options *options);
/* May be called once after that: the first piece is read while others are opened. */
void query_reader_begin(struct query_reader *reader);
void query_reader_close(struct query_reader *reader);
/* ERR_NOT_FOUND: the range ends. Other errors: the meter's diag says what happened. */
NODISCARD enum err query_reader_next(struct query_reader *reader);
struct query_reader_tally {
    int64_t count;
    int64_t oldest_ms; /* these two: with counts_times */
    int64_t newest_ms;
};
/* Reads to the range's end and counts the records. */
NODISCARD enum err query_reader_count(struct query_reader *reader, struct query_reader_tally *out);
/* The record at hand with its headers. ERR_CORRUPT. */
NODISCARD enum err query_reader_record(const struct query_reader *reader, struct record *out);
