// Reads one partition forwards or backwards, with read_committed isolation.
// SPDX-License-Identifier: Apache-2.0
#pragma once

#include "sql/query/batches.h"
#include "sql/query/meter.h"
#include "sql/query/source.h"

enum query_reader_limit {
    QUERY_READER_FETCH_MIN = 64 << 10, /* size of the first read; later reads are larger */
    QUERY_READER_FETCH_MAX = 1 << 20,
    QUERY_READER_SKIP_MIN = 1000, /* fewest records worth skipping with the time index */
};

struct query_reader_fetch {
    struct query_core_call core_call;
    struct broker_routed_call look;
    const struct query_source *source;
    int32_t partition;
    int64_t offset;
    int64_t known_end;
    size_t size_max;
    bool is_held; /* the read's chunks must be released */
};

/* The last batch that a backward reader decompressed, cached for the next reader that needs it. */
struct query_reader_cache {
    struct codec_output unpacked;
    uint32_t *positions; /* NULL if the cache is empty */
    size_t position_capacity;
    struct batch_header header;
    /* from the batch's first offset up to this offset, no other batch has visible records */
    int64_t end;
};
void query_reader_cache_deinit(struct query_reader_cache *cache);

struct query_reader_options {
    const struct query_source *source; /* must outlive the reader */
    struct query_meter *meter;
    int32_t partition;
    struct query_range range;
    bool is_backward;
    bool is_counting;    /* only count the records; their contents are not needed */
    bool counts_times;   /* their timestamps are needed too */
    bool needs_all_keys; /* fail if compaction may have taken a key from the span */
    bool catches_up;     /* forwards: stop once it has all stable records */
    int64_t known_end;   /* the records below it are stable; 0 stands for the span's end */
    struct query_reader_cache *cache; /* batch cache of this partition, or NULL */
};

/* Used only on the query thread. */
struct query_reader {
    struct query_reader_options options;
    struct query_reader_fetch *fetches; /* double buffer: one is consumed, the other in flight */
    unsigned current;
    bool is_prefetching; /* the other fetch is in flight as a prefetch */
    size_t size_max;
    int64_t next;         /* forwards: start of the next read; backwards: start of the last read */
    int64_t step;         /* backwards: number of offsets in the next read */
    unsigned empty_count; /* forwards: consecutive reads whose records are all too old */
    unsigned empty_max;   /* value of empty_count that triggers a time index lookup */
    struct query_batches batches;
    size_t batch; /* forwards: index of the next batch; backwards: number of batches left */
    struct codec_output unpacked;
    struct slice rest;   /* forwards: unread records of the batch */
    uint32_t *positions; /* backwards: position of each record in rest */
    size_t position_capacity;
    size_t left; /* records left in the batch, when counting or reading backwards */
    struct batch_header header;
    int64_t end;     /* backwards: query_reader_cache.end of the open batch */
    uint64_t mask;   /* of the last read */
    bool has_damage; /* damaged records were skipped */
    /* The current record, without its headers. Its slices are valid until the next call. */
    struct record record;
    int64_t offset;
    int64_t timestamp_ms;
};

enum err query_reader_open(struct query_reader *reader, const struct query_reader_options *options);
/* Optionally starts the first fetch after query_reader_open(), so that it overlaps with opening
 * other readers. Call it at most once. */
void query_reader_prefetch(struct query_reader *reader);
void query_reader_close(struct query_reader *reader);
/* Advances to the next record. Returns ERR_NOT_FOUND at the end of the range; the meter's diag
 * describes any other error. */
enum err query_reader_next(struct query_reader *reader);
struct query_reader_totals {
    int64_t count;
    int64_t oldest_ms; /* both timestamps are valid only with counts_times */
    int64_t newest_ms;
};
/* Reads to the range's end and counts the records. */
enum err query_reader_count(struct query_reader *reader, struct query_reader_totals *out);
