// Fetches a partition in chunks through core 0, and iterates over their records.
// SPDX-License-Identifier: Apache-2.0
#include "sql/query/reader.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "broker/mask.h"
#include "lib/base/shrinkable.h"
#include "sql/query/find.h"
#include "sql/query/skim.h"

#define UNPACKED_SIZE_MAX ((size_t)1 << 30)
#define CACHE_SIZE_MAX    SHRINKABLE("query: cached batch", (size_t)1 << 20, 1)
#define STEP_MIN          64
#define STEP_MAX          65536

/* --- fetches ---------------------------------------------------------------------------------- */

static void fetch_is_read(struct broker_routed_call *look)
{
    struct query_reader_fetch *fetch = CONTAINER_OF(look, struct query_reader_fetch, look);
    fetch->is_held = !look->err;
    query_core_call_reply(&fetch->core_call);
}

static void fetch_run(struct core *core, struct query_core_call *core_call)
{
    struct query_reader_fetch *fetch =
        CONTAINER_OF(core_call, struct query_reader_fetch, core_call);
    if (fetch->is_held)
        broker_read_release(&fetch->look.read);
    fetch->is_held = false;
    if (!query_source_is_allowed(core, fetch->source)) {
        fetch->look.err = ERR_ACCESS;
        fetch->look.leader = -1; /* the local node denied access */
        query_core_call_reply(core_call);
        return;
    }
    query_source_read_init(fetch->source, fetch->partition, &fetch->look);
    fetch->look.done = fetch_is_read;
    fetch->look.read.offset = fetch->offset;
    fetch->look.read.size_max = fetch->size_max;
    fetch->look.read.want_one = true;
    fetch->look.read.mask =
        broker_mask_find(core, fetch->source->caller, fetch->source->topic->name);
    broker_routed_read(core, &fetch->look, fetch->known_end);
}

/* Frees the fetches on core 0. No reply is needed, because this message arrives there before the
 * message that ends the query. */
static void fetches_free(struct core *core, struct core_message *message)
{
    struct query_core_call *core_call = CONTAINER_OF(message, struct query_core_call, message);
    struct query_reader_fetch *fetches =
        CONTAINER_OF(core_call, struct query_reader_fetch, core_call);
    for (unsigned i = 0; i < 2; i++)
        if (fetches[i].is_held)
            broker_read_release(&fetches[i].look.read);
    free(fetches);
}

static int64_t known_end_of(const struct query_reader *reader)
{
    const struct query_reader_options *options = &reader->options;
    return MAX(options->known_end, options->source->spans[options->partition].high);
}

static void fetch_send(struct query_reader *reader, unsigned number, int64_t offset)
{
    struct query_reader_fetch *fetch = &reader->fetches[number];
    fetch->source = reader->options.source;
    fetch->partition = reader->options.partition;
    fetch->offset = offset;
    fetch->known_end = known_end_of(reader);
    fetch->size_max = reader->size_max;
    fetch->core_call.run = fetch_run;
    query_core_call_send(reader->options.source->replies, &fetch->core_call);
}

static enum err reader_fail(struct query_reader *reader, enum err err)
{
    struct query_meter *meter = reader->options.meter;
    const struct broker_routed_call *look = &reader->fetches[reader->current].look;
    const struct broker_routed_call other = {.err = err, .leader = -1};
    struct diag why;
    if (!meter->err) {
        meter->err = err;
        broker_routed_explain(look->err == err ? look : &other, &why);
        diag_set(&meter->diag, "Partition %d cannot be read at offset %lld: %s.",
                 reader->options.partition, (long long)reader->next, why.text);
    }
    return err;
}

/* Adds to the bytes read. Returns false if the query exceeds its limit. */
static bool count_bytes(struct query_reader *reader, size_t size)
{
    struct query_meter *meter = reader->options.meter;
    const struct query_source *source = reader->options.source;
    meter->bytes += size;
    if (!meter->bytes_max || meter->bytes <= meter->bytes_max)
        return true;
    uint64_t stored = query_source_size(source);
    char has[BROKER_TOPIC_NAME_SIZE_MAX + 64] = "";
    if (stored > 0)
        (void)snprintf(has, sizeof(has), "; the topic %.*s has %" PRIu64 " bytes",
                       (int)source->name_size, (const char *)source->name, stored);
    meter->err = ERR_LIMIT;
    diag_set(&meter->diag,
             "The query reads more than its limit of %" PRIu64
             " byte%s%s. Add conditions on _offset or _timestamp, or raise limits.bytes (leat sql "
             "--max-bytes).",
             meter->bytes_max, meter->bytes_max == 1 ? "" : "s", has);
    return false;
}

static enum err fail_for_loss(struct query_reader *reader, int64_t offset)
{
    struct query_meter *meter = reader->options.meter;
    query_source_explain_loss((size_t)reader->options.partition, offset, &meter->diag);
    return meter->err = ERR_OUT_OF_RANGE;
}

static enum err fail_for_compaction(struct query_reader *reader)
{
    const struct query_source *source = reader->options.source;
    struct query_meter *meter = reader->options.meter;
    diag_set(&meter->diag,
             "Compaction has replaced rows of %.*s while the query was reading them. Repeat the "
             "query, or set the topic's min.compaction.lag.ms above its duration.",
             (int)source->name_size, (const char *)source->name);
    return meter->err = ERR_OUT_OF_RANGE;
}

/* A gap that compaction has left may have been a tombstone, once tombstones can have expired. It
 * may have been a key's last record in the span, once compaction has passed the span's end. */
static enum err check_gaps(struct query_reader *reader, const struct broker_read *read)
{
    const struct query_source *source = reader->options.source;
    struct os *os = reader->options.meter->os;
    int64_t end = read->store.size > 0 ? read->store.offset_next : INT64_MAX;
    bool has_gap = reader->batches.whole_end < MIN(end, reader->options.range.high);
    if (reader->options.needs_all_keys && has_gap &&
        read->compacted_end > source->spans[reader->options.partition].high)
        return fail_for_compaction(reader);
    return source->is_strict && has_gap && os->ops->wall_ms(os) >= source->tombstones_ms
               ? fail_for_loss(reader, reader->batches.whole_end)
               : ERR_OK;
}

/* Waits for the current fetch. Like a consumer, it fetches again after an accepted loss, or from
 * the new log start offset. */
static enum err fetch_finish(struct query_reader *reader)
{
    struct query_reader_fetch *fetch = &reader->fetches[reader->current];
    for (;;) {
        if (!query_core_call_wait(&fetch->core_call))
            return reader_fail(reader, ERR_CLOSED);
        if (!query_meter_check(reader->options.meter))
            return reader->options.meter->err;
        const struct broker_read *read = &fetch->look.read;
        enum err err = fetch->look.err;
        int64_t offset;
        reader->mask = read->mask;
        reader->has_damage |= err == ERR_CORRUPT;
        if (err == ERR_CORRUPT)
            offset = read->store.offset_next;
        else if (err == ERR_OUT_OF_RANGE)
            offset = read->log_start;
        else if (err)
            return reader_fail(reader, err);
        else
            break;
        if (reader->options.source->is_strict && err == ERR_OUT_OF_RANGE)
            return fail_for_loss(reader, fetch->offset);
        if (offset <= fetch->offset)
            return reader_fail(reader, err);
        if (offset >= reader->options.range.high)
            return ERR_NOT_FOUND;
        fetch_send(reader, reader->current, offset);
    }
    if (fetch->look.read.mask)
        reader->options.cache = NULL; /* a masked batch may lack records before the offset read */
    if (!count_bytes(reader, fetch->look.read.store.size))
        return ERR_LIMIT;
    const struct query_batches_source source = {.os = reader->options.meter->os,
                                                .read = &fetch->look.read,
                                                .range = reader->options.range,
                                                .is_counting = reader->options.is_counting,
                                                .counts_times = reader->options.counts_times};
    enum err err = query_batches_fill(&reader->batches, &source);
    return err ? reader_fail(reader, err) : check_gaps(reader, &fetch->look.read);
}

/* If a read ends with records that are too old, tries to skip ahead with the time index. */
static enum err skip_old(struct query_reader *reader)
{
    const struct query_range *range = &reader->options.range;
    int64_t offset, next = reader->next;
    const struct query_batches *batches = &reader->batches;
    int64_t wanted = INT64_MIN; /* offset after the last record that may be recent enough */
    if (batches->count > 0)
        wanted = batch_last_offset(&batches->list[batches->count - 1].header) + 1;
    reader->empty_count = wanted + QUERY_READER_SKIP_MIN > next ? 0 : reader->empty_count + 1;
    if (reader->empty_count < reader->empty_max || range->time_min_ms == INT64_MIN ||
        next >= range->high)
        return ERR_OK;
    enum err err = query_find_time(reader->options.source, reader->options.partition,
                                   range->time_min_ms, next, &offset);
    if (err == ERR_CLOSED)
        return reader_fail(reader, err);
    reader->empty_count = 0;
    offset = err ? next : offset < 0 ? range->high : offset;
    if (offset <= next + QUERY_READER_SKIP_MIN) {
        reader->empty_max = MIN(reader->empty_max * 2, 1u << 16);
        return ERR_OK;
    }
    reader->next = offset;
    reader->size_max = QUERY_READER_FETCH_MIN;
    return ERR_OK;
}

/* A gap may have had a record whose replacement became stable during the read. */
static bool has_caught_up(const struct query_reader *reader, const struct broker_read *read)
{
    return reader->batches.whole_end >= MAX(read->last_stable, known_end_of(reader));
}

static enum err fetch_forward(struct query_reader *reader)
{
    struct query_range *range = &reader->options.range;
    if (reader->is_prefetching)
        reader->current ^= 1;
    else if (reader->next < range->high)
        fetch_send(reader, reader->current, reader->next);
    else
        return ERR_NOT_FOUND;
    reader->is_prefetching = false;
    enum err err = fetch_finish(reader);
    if (err)
        return err;
    const struct broker_read *read = &reader->fetches[reader->current].look.read;
    const struct store_read *store = &read->store;
    if (store->size == 0)
        return ERR_NOT_FOUND;
    if (reader->options.catches_up && has_caught_up(reader, read))
        range->high = MIN(range->high, store->offset_next);
    bool is_long = reader->size_max > QUERY_READER_FETCH_MIN;
    reader->next = store->offset_next;
    reader->size_max = MIN(reader->size_max * 4, (size_t)QUERY_READER_FETCH_MAX);
    reader->batch = 0;
    err = skip_old(reader);
    if (!err && is_long && reader->next < range->high) {
        fetch_send(reader, reader->current ^ 1, reader->next);
        reader->is_prefetching = true;
    }
    return err;
}

static int64_t backward_from(const struct query_reader *reader)
{
    return MAX(reader->options.range.low, reader->options.range.high - reader->step);
}

/* Fetches the records before those already read. The fetch is repeated until it reaches up to them,
 * so that no gap remains. */
static enum err fetch_backward(struct query_reader *reader)
{
    struct query_range *range = &reader->options.range;
    int64_t from = backward_from(reader);
    while (range->high > range->low) {
        if (reader->is_prefetching)
            reader->current ^= 1;
        else
            fetch_send(reader, reader->current, from);
        reader->is_prefetching = false;
        enum err err = fetch_finish(reader);
        if (err == ERR_NOT_FOUND) {
            range->high = from;
            from = backward_from(reader);
            continue;
        }
        if (err)
            return err;
        const struct store_read *store = &reader->fetches[reader->current].look.read.store;
        if (store->size > 0 && store->offset_next < range->high) {
            if (reader->size_max < QUERY_READER_FETCH_MAX)
                reader->size_max *= 2;
            else
                from = store->offset_next;
            reader->step = MAX(reader->step / 2, 1);
            continue;
        }
        if (reader->size_max < QUERY_READER_FETCH_MAX)
            reader->step = MIN(reader->step * 2, STEP_MAX);
        if (!reader->fetches[reader->current].look.read.mask)
            from = MIN(from, reader->batches.first_base);
        reader->next = MAX(range->low, from);
        reader->batch = reader->batches.count;
        return ERR_OK;
    }
    return ERR_NOT_FOUND;
}

/* --- records ---------------------------------------------------------------------------------- */

static bool positions_reserve(struct query_reader *reader, size_t count)
{
    if (count <= reader->position_capacity)
        return true;
    uint32_t *grown = reallocarray(reader->positions, count, sizeof(*grown));
    if (!grown)
        return false;
    reader->positions = grown;
    reader->position_capacity = count;
    return true;
}

/* Finds the start of each record in the batch, so that the records can be read in reverse. */
static enum err positions_fill(struct query_reader *reader)
{
    const uint8_t *at = reader->rest.data, *end = at + reader->rest.size;
    size_t count = (size_t)reader->header.record_count;
    int64_t size;
    if (reader->rest.size > UINT32_MAX || !positions_reserve(reader, count))
        return ERR_NO_MEMORY;
    for (size_t i = 0; i < count; i++) {
        reader->positions[i] = (uint32_t)(at - reader->rest.data);
        if (!query_skim_number(&at, end, &size) || size < 1 || size > end - at)
            return ERR_CORRUPT;
        at += size;
    }
    reader->left = count;
    return ERR_OK;
}

/* Returns the newest batch of the range if another reader cached it, which saves a fetch. */
static const struct query_reader_cache *cache_next(const struct query_reader *reader)
{
    const struct query_reader_cache *cache = reader->options.cache;
    const struct query_range *range = &reader->options.range;
    bool is_next = reader->options.is_backward && !reader->is_prefetching && cache &&
                   cache->positions && range->high > cache->header.base_offset &&
                   range->high <= cache->end && range->low <= batch_last_offset(&cache->header) &&
                   range->time_min_ms <= cache->header.max_timestamp_ms;
    return is_next ? cache : NULL;
}

/* Takes the batch from the cache. Returns true if another reader had already decompressed it. */
static bool cache_take(struct query_reader *reader)
{
    struct query_reader_cache *cache = reader->options.cache;
    const struct batch_header *header = &reader->header;
    if (!reader->options.is_backward || !cache || !cache->positions ||
        cache->header.base_offset != header->base_offset || cache->header.crc != header->crc)
        return false;
    codec_output_deinit(&reader->unpacked);
    free(reader->positions);
    reader->unpacked = cache->unpacked;
    reader->positions = cache->positions;
    reader->position_capacity = cache->position_capacity;
    reader->rest = slice_make(reader->unpacked.data, reader->unpacked.size);
    reader->left = (size_t)header->record_count;
    *cache = (struct query_reader_cache){0};
    return true;
}

static void cache_give(struct query_reader *reader)
{
    struct query_reader_cache *cache = reader->options.cache;
    if (!reader->options.is_backward || !cache || !reader->rest.data ||
        reader->rest.data != reader->unpacked.data || reader->unpacked.capacity > CACHE_SIZE_MAX)
        return;
    /* With a lower bound on _timestamp, the reader may have skipped later batches that are too old,
     * so reader->end is not reliable. */
    int64_t end = reader->options.range.time_min_ms == INT64_MIN ? reader->end : 0;
    query_reader_cache_deinit(cache);
    *cache = (struct query_reader_cache){.unpacked = reader->unpacked,
                                         .positions = reader->positions,
                                         .position_capacity = reader->position_capacity,
                                         .header = reader->header,
                                         .end = MAX(end, batch_last_offset(&reader->header) + 1)};
    codec_output_init(&reader->unpacked, UNPACKED_SIZE_MAX);
    reader->positions = NULL;
}

void query_reader_cache_deinit(struct query_reader_cache *cache)
{
    codec_output_deinit(&cache->unpacked);
    free(cache->positions);
    *cache = (struct query_reader_cache){0};
}

/* Returns true if all records of the open batch are in the range. */
static bool batch_is_inside(const struct query_reader *reader)
{
    const struct query_range *range = &reader->options.range;
    return reader->header.base_offset >= range->low &&
           batch_last_offset(&reader->header) < range->high && range->time_min_ms == INT64_MIN;
}

static enum err batch_open(struct query_reader *reader, const struct query_batch *batch)
{
    const struct query_reader_options *options = &reader->options;
    reader->end = reader->header.base_offset;
    reader->header = batch->header;
    reader->left = 0;
    reader->rest = SLICE_NULL;
    if (options->is_counting && batch_is_inside(reader) &&
        (!options->counts_times || reader->header.attributes & BATCH_LOG_APPEND_TIME)) {
        reader->left = (size_t)batch->header.record_count;
        return ERR_OK;
    }
    if (cache_take(reader))
        return ERR_OK;
    enum err err = codec_batch_records(batch->bytes, &reader->unpacked, &reader->rest);
    if (!err && reader->options.is_backward)
        err = positions_fill(reader);
    if (err)
        reader->rest = SLICE_NULL;
    return err ? reader_fail(reader, err) : ERR_OK;
}

static enum err batch_next(struct query_reader *reader)
{
    struct query_batches *batches = &reader->batches;
    if (reader->options.is_backward) {
        while (reader->batch == 0) {
            reader->options.range.high = MIN(reader->options.range.high, reader->next);
            const struct query_reader_cache *cache = cache_next(reader);
            if (cache) {
                const struct query_batch batch = {.header = cache->header};
                reader->next = batch.header.base_offset;
                return count_bytes(reader, batch.header.size) ? batch_open(reader, &batch)
                                                              : ERR_LIMIT;
            }
            enum err err = fetch_backward(reader);
            if (err)
                return err;
        }
        return batch_open(reader, &batches->list[--reader->batch]);
    }
    while (reader->batch == batches->count) {
        enum err err = fetch_forward(reader);
        if (err)
            return err;
    }
    return batch_open(reader, &batches->list[reader->batch++]);
}

/* Takes the next record of the open batch. Returns ERR_NOT_FOUND at its end. */
static enum err record_take(struct query_reader *reader)
{
    if (!reader->options.is_backward)
        return query_skim_record(&reader->rest, &reader->record);
    if (reader->left == 0)
        return ERR_NOT_FOUND;
    uint32_t place = reader->positions[--reader->left];
    struct slice rest = slice_make(reader->rest.data + place, reader->rest.size - place);
    return query_skim_record(&rest, &reader->record);
}

static bool record_is_wanted(const struct query_reader *reader)
{
    const struct query_range *range = &reader->options.range;
    return reader->offset >= range->low && reader->offset < range->high &&
           reader->timestamp_ms >= range->time_min_ms;
}

enum err query_reader_next(struct query_reader *reader)
{
    for (;;) {
        if (reader->left > 0 && !reader->rest.data) {
            reader->left--;
            reader->options.meter->records++;
            return ERR_OK;
        }
        enum err err = reader->rest.data ? record_take(reader) : ERR_NOT_FOUND;
        if (err == ERR_NOT_FOUND) {
            err = batch_next(reader);
            if (err)
                return err;
            continue;
        }
        if (err)
            return reader_fail(reader, err);
        const struct batch_header *header = &reader->header;
        reader->offset = header->base_offset + reader->record.offset_delta;
        reader->timestamp_ms = header->attributes & BATCH_LOG_APPEND_TIME
                                   ? header->max_timestamp_ms
                                   : header->base_timestamp_ms + reader->record.timestamp_delta_ms;
        if (!record_is_wanted(reader))
            continue;
        reader->options.meter->records++;
        return ERR_OK;
    }
}

static void totals_add(struct query_reader_totals *totals, int64_t count, int64_t oldest_ms,
                       int64_t newest_ms)
{
    totals->count += count;
    totals->oldest_ms = MIN(totals->oldest_ms, oldest_ms);
    totals->newest_ms = MAX(totals->newest_ms, newest_ms);
}

/* Counts the rest of the open batch. Timestamps may be out of order, so each record is examined. */
static enum err totals_rest(struct query_reader *reader, struct query_reader_totals *totals)
{
    const uint8_t *at = reader->rest.data, *end = at + reader->rest.size;
    int64_t size, delta_ms, first_ms = INT64_MAX, last_ms = INT64_MIN, count = 0;
    for (; at < end; count++) {
        if (!query_skim_number(&at, end, &size) || size < 1 || size > end - at)
            return ERR_CORRUPT;
        const uint8_t *next = at + size;
        at++; /* attributes */
        if (!query_skim_number(&at, next, &delta_ms))
            return ERR_CORRUPT;
        first_ms = MIN(first_ms, delta_ms);
        last_ms = MAX(last_ms, delta_ms);
        at = next;
    }
    reader->rest = slice_make(end, 0);
    reader->options.meter->records += (uint64_t)count;
    if (count > 0)
        totals_add(totals, count, reader->header.base_timestamp_ms + first_ms,
                   reader->header.base_timestamp_ms + last_ms);
    return ERR_OK;
}

enum err query_reader_count(struct query_reader *reader, struct query_reader_totals *out)
{
    enum err err;
    struct query_reader_totals totals = {.oldest_ms = INT64_MAX, .newest_ms = INT64_MIN};
    while (!(err = query_reader_next(reader))) {
        if (!reader->rest.data) { /* the batch header is sufficient */
            totals_add(&totals, (int64_t)reader->left + 1, reader->header.max_timestamp_ms,
                       reader->header.max_timestamp_ms);
            reader->options.meter->records += reader->left;
            reader->left = 0;
            continue;
        }
        totals_add(&totals, 1, reader->timestamp_ms, reader->timestamp_ms);
        if (!reader->options.is_backward && batch_is_inside(reader))
            err = totals_rest(reader, &totals);
        if (err)
            return reader_fail(reader, err);
    }
    *out = totals;
    return err == ERR_NOT_FOUND ? ERR_OK : err;
}

/* --- opening and closing ---------------------------------------------------------------------- */

enum err query_reader_open(struct query_reader *reader, const struct query_reader_options *options)
{
    *reader = (struct query_reader){.options = *options,
                                    .size_max = QUERY_READER_FETCH_MIN,
                                    .step = STEP_MIN,
                                    .empty_max = 1,
                                    .next = options->range.low};
    if (options->is_backward)
        reader->next = reader->header.base_offset = options->range.high;
    codec_output_init(&reader->unpacked, UNPACKED_SIZE_MAX);
    reader->fetches = calloc(2, sizeof(*reader->fetches));
    return reader->fetches ? ERR_OK : ERR_NO_MEMORY;
}

void query_reader_prefetch(struct query_reader *reader)
{
    const struct query_range *range = &reader->options.range;
    if (range->low >= range->high || cache_next(reader))
        return;
    fetch_send(reader, reader->current ^ 1,
               reader->options.is_backward ? backward_from(reader) : reader->next);
    reader->is_prefetching = true;
}

/* Frees the fetches, unless the server has stopped while one is in flight. */
static void fetches_close(struct query_reader *reader)
{
    struct query_reader_fetch *fetches = reader->fetches;
    for (unsigned i = 0; i < 2; i++)
        if (fetches[i].core_call.is_in_flight && !query_core_call_wait(&fetches[i].core_call))
            return;
    if (!fetches[0].is_held && !fetches[1].is_held) {
        free(fetches);
        return;
    }
    fetches->core_call.message = (struct core_message){.run = fetches_free};
    core_send_from_outside(reader->options.source->replies->core, &fetches->core_call.message);
}

void query_reader_close(struct query_reader *reader)
{
    if (reader->fetches)
        fetches_close(reader);
    cache_give(reader);
    query_batches_deinit(&reader->batches);
    codec_output_deinit(&reader->unpacked);
    free(reader->positions);
    *reader = (struct query_reader){0};
}
