// Indexes pieces of held rows in memory, and merges them with the rows in the file.
// SPDX-License-Identifier: Apache-2.0
//
// Most rows of a join live for seconds, and the file's indexes would take most of their cost. The
// file therefore has such a piece only as one blob, in the table pieces, from which it is loaded
// after a start or a rollback. A piece stays whole until its last row expires. Its expired rows
// are outside every open span, so they match nothing.
#include "sql/operator/resident.h"

#include <stdlib.h>

#define LEVELS       10
#define BUCKET_SHARE 8192 /* bytes of the cache for each bucket */
#define BUCKETS_MAX  16384
/* Each input has two skip lists, for its pieces and its rows. All probes share a hash table. Its
 * buckets are skip lists too, so that a search stays logarithmic for a frequent key. */
enum list_index { LIST_PIECES, LIST_TIMES, LIST_PROBES };

/* A list is ordered by the first three members. The time of a piece is that of its latest row. */
struct operator_link {
    uint64_t hash;
    int64_t time_ms;
    int64_t id;
    const uint8_t *data;
    uint32_t data_size;
    uint8_t list;
    uint8_t height;
    struct operator_link *next[];
};

/* Its links follow, and then its bytes. */
struct piece {
    size_t input;
    size_t size;
    size_t links_size;
};

struct operator_resident {
    struct map pieces; /* by number */
    size_t size;
    bool has_stored[OPERATOR_INPUTS_MAX]; /* the file's table of the input may have rows */
    struct operator_link *heads[OPERATOR_INPUTS_MAX][LIST_PROBES][LEVELS];
    size_t bucket_count; /* a power of two */
    struct operator_link *buckets[][LEVELS] COUNTED_BY(bucket_count);
};

bool operator_resident_applies(const struct operator_plan *plan)
{
    /* The table pieces makes an earlier release's file invalid, with its copies of tables. */
    for (size_t input = 0; input < plan->summary.input_count; input++)
        if (plan->summary.inputs[input].is_table)
            return false;
    return plan->kind == OPERATOR_SPANS;
}

/* --- lists ------------------------------------------------------------------------------------ */

static bool is_before(const struct operator_link *a, const struct operator_link *b)
{
    return a->hash != b->hash         ? a->hash < b->hash
           : a->time_ms != b->time_ms ? a->time_ms < b->time_ms
                                      : a->id < b->id;
}

/* Returns a hash that also identifies the input and the probe, in bits that choose no bucket. */
static uint64_t hash_of(size_t input, int probe, uint64_t hash)
{
    _Static_assert(OPERATOR_INPUTS_MAX * OPERATOR_PROBES_MAX <= 256, "a probe fits into a byte");
    return hash >> 8 | (uint64_t)(input * OPERATOR_PROBES_MAX + (size_t)probe) << 56;
}

static struct operator_link **head_of(struct operator_resident *resident, size_t input,
                                      const struct operator_link *link)
{
    return link->list < LIST_PROBES ? resident->heads[input][link->list]
                                    : resident->buckets[link->hash & (resident->bucket_count - 1)];
}

/* Sets, for each level, the pointer to the first link that is not before the key. */
static void search(struct operator_link **next, const struct operator_link *key,
                   struct operator_link **path[LEVELS])
{
    const struct operator_link *limit = NULL;
    for (int level = LEVELS - 1; level >= 0; level--) {
        while (next[level] != limit && is_before(next[level], key))
            next = next[level]->next;
        limit = next[level];
        path[level] = &next[level];
    }
}

/* It is a function of the link's place in its piece, so that the piece can be measured first. */
static uint8_t height_of(const struct operator_task *task, int64_t number, size_t index)
{
    uint64_t bits = (task->options.seed + ((uint64_t)number << 32) + index) * 0xbf58476d1ce4e5b9u;
    bits = (bits ^ bits >> 29) * 0x94d049bb133111ebu;
    return (uint8_t)MIN(__builtin_clzll(bits | 1) / 2 + 1, LEVELS);
}

static size_t link_size(uint8_t height)
{
    return sizeof(struct operator_link) + height * sizeof(void *);
}

static uint8_t *links_of(struct piece *piece)
{
    return (uint8_t *)(piece + 1);
}

/* The place after the link that was last added to a list. */
struct finger {
    const struct operator_link *last;
    struct operator_link **path[LEVELS];
};

/* Rows mostly arrive in the order of time, and then need no search. */
static void link_add(struct operator_task *task, struct piece *piece,
                     const struct operator_link *from, struct finger *finger)
{
    struct operator_link *link = (struct operator_link *)(links_of(piece) + piece->links_size);
    const struct operator_link *last = finger->last;
    *link = *from;
    piece->links_size += link_size(link->height);
    if (!last || !is_before(last, link) || (last->next[0] && is_before(last->next[0], link)))
        search(head_of(task->resident, piece->input, link), link, finger->path);
    for (size_t level = 0; level < link->height; level++) {
        link->next[level] = *finger->path[level];
        *finger->path[level] = link;
        finger->path[level] = &link->next[level];
    }
    finger->last = link->list == LIST_TIMES ? link : NULL;
}

/* --- pieces ----------------------------------------------------------------------------------- */

static void piece_index(struct operator_task *task, struct piece *piece, int64_t number,
                        struct slice rest)
{
    int list_count = LIST_PROBES + task->plan->sources[piece->input].probe_count;
    struct operator_link whole = {.time_ms = INT64_MIN, .id = number, .list = LIST_PIECES};
    struct finger times = {.last = NULL}, others = {.last = NULL};
    size_t index = 0;
    for (int64_t id = number << OPERATOR_PIECE_BITS; rest.size > 0 && !task->err; id++) {
        struct slice data = query_values_take_bytes(&rest);
        struct operator_row row;
        uint64_t hashes[OPERATOR_PROBES_MAX] = {0};
        operator_held_describe(task, data, &row, hashes);
        if (row.input != piece->input)
            operator_file_fail(task, ERR_CORRUPT, NULL);
        whole.time_ms = MAX(whole.time_ms, row.time_ms);
        for (int list = LIST_TIMES; list < list_count && !task->err; list++)
            link_add(task, piece,
                     &(struct operator_link){.hash = list == LIST_TIMES
                                                         ? 0
                                                         : hash_of(piece->input, list - LIST_PROBES,
                                                                   hashes[list - LIST_PROBES]),
                                             .time_ms = row.time_ms,
                                             .id = id,
                                             .data = data.data,
                                             .data_size = (uint32_t)data.size,
                                             .list = (uint8_t)list,
                                             .height = height_of(task, number, index++)},
                     list == LIST_TIMES ? &times : &others);
    }
    whole.height = height_of(task, number, index);
    link_add(task, piece, &whole, &others);
}

/* Returns false if the piece does not fit. SQLite's allocator charges it to the memory budget. */
static bool piece_keep(struct operator_task *task, size_t input, int64_t number, struct slice bytes)
{
    struct operator_resident *resident = task->resident;
    size_t row_count = 0, size = sizeof(struct piece) + bytes.size;
    for (struct slice rest = bytes; rest.size > 0; row_count++)
        (void)query_values_take_bytes(&rest);
    if (row_count > 1 << OPERATOR_PIECE_BITS)
        operator_file_fail(task, ERR_CORRUPT, NULL);
    for (size_t i = 0; i <= row_count * (size_t)(1 + task->plan->sources[input].probe_count); i++)
        size += link_size(height_of(task, number, i));
    struct piece *piece = !task->err && resident->size + size <= task->options.cache_size
                              ? sqlite3_malloc64(size)
                              : NULL;
    if (!piece || !map_put_u64(&resident->pieces, (uint64_t)number, piece, NULL)) {
        sqlite3_free(piece);
        return false;
    }
    *piece = (struct piece){.input = input, .size = size};
    resident->size += size;
    uint8_t *copy = (uint8_t *)piece + size - bytes.size;
    (void)slice_put(copy, bytes);
    piece_index(task, piece, number, slice_make(copy, bytes.size));
    CHECK(task->err || links_of(piece) + piece->links_size == copy);
    return true;
}

static void blob_delete(struct operator_task *task, int64_t number)
{
    (void)operator_file_query(
        task, &(struct operator_query){OPERATOR_SQL_PIECE_DELETE, .numbers = {number}});
}

static void stored_note(struct operator_task *task)
{
    for (size_t input = 0; input < task->plan->summary.input_count; input++)
        task->resident->has_stored[input] =
            task->resident->has_stored[input] &&
            operator_file_number(task, &(struct operator_query){OPERATOR_SQL_ROW_FIRST, input,
                                                                .numbers = {INT64_MIN}}) !=
                OPERATOR_NEVER;
}

/* Returns false after an error. */
static bool load(struct operator_task *task)
{
    size_t count = task->plan->summary.input_count;
    if (task->resident || task->err)
        return !task->err;
    size_t bucket_count = 1;
    while (bucket_count < MIN(task->options.cache_size / BUCKET_SHARE, (size_t)BUCKETS_MAX))
        bucket_count *= 2;
    task->resident =
        calloc(1, sizeof(*task->resident) + bucket_count * sizeof(task->resident->buckets[0]));
    if (!task->resident) {
        operator_file_fail(task, ERR_NO_MEMORY, NULL);
        return false;
    }
    task->resident->bucket_count = bucket_count;
    map_init(&task->resident->pieces, task->options.seed);
    memset(task->resident->has_stored, true, sizeof(task->resident->has_stored));
    for (sqlite3_stmt *rows =
             operator_file_query(task, &(struct operator_query){.sql = OPERATOR_SQL_PIECE_ALL});
         rows; rows = operator_file_next(task, rows)) {
        int64_t number = sqlite3_column_int64(rows, 0);
        size_t input = (size_t)sqlite3_column_int64(rows, 2);
        struct slice bytes = operator_file_data(task, rows, 1);
        if (input >= count || (uint64_t)number >> (62 - OPERATOR_PIECE_BITS)) {
            operator_file_fail(task, ERR_CORRUPT, NULL);
        } else if (!piece_keep(task, input, number, bytes)) { /* the cache has become smaller */
            operator_held_insert_piece(task, number, bytes);
            blob_delete(task, number);
        }
    }
    stored_note(task);
    return !task->err;
}

void operator_resident_add(struct operator_task *task, size_t input, int64_t number,
                           struct slice bytes)
{
    if (!load(task))
        return;
    if (piece_keep(task, input, number, bytes)) {
        (void)operator_file_query(
            task, &(struct operator_query){OPERATOR_SQL_PIECE_SET,
                                           .numbers = {number, (int64_t)input}, .blobs[1] = bytes});
        return;
    }
    task->resident->has_stored[input] = true;
    operator_held_insert_piece(task, number, bytes);
}

void operator_resident_remove(struct operator_task *task, int64_t number)
{
    struct piece *piece =
        load(task) ? map_remove_u64(&task->resident->pieces, (uint64_t)number) : NULL;
    if (!piece)
        return;
    for (size_t at = 0; at < piece->links_size;) {
        const struct operator_link *link = (struct operator_link *)(links_of(piece) + at);
        struct operator_link **path[LEVELS];
        struct operator_link **head = head_of(task->resident, piece->input, link);
        bool is_first = head[0] == link;
        if (!is_first)
            search(head, link, path);
        CHECK(is_first || *path[0] == link);
        for (size_t level = 0; level < link->height; level++)
            *(is_first ? &head[level] : path[level]) = link->next[level];
        at += link_size(link->height);
    }
    task->resident->size -= piece->size;
    sqlite3_free(piece);
    blob_delete(task, number);
}

void operator_resident_purge(struct operator_task *task, int64_t below_ms)
{
    for (size_t input = 0; input < task->plan->summary.input_count; input++)
        while (load(task)) {
            const struct operator_link *first = task->resident->heads[input][LIST_PIECES][0];
            if (!first || first->time_ms >= below_ms)
                break;
            operator_held_change(task, input, first->id, SLICE_NULL);
            operator_resident_remove(task, first->id);
        }
    if (!task->err)
        stored_note(task);
}

void operator_resident_release(struct operator_task *task)
{
    size_t position = 0;
    if (!task->resident)
        return;
    for (void *piece; (piece = map_next(&task->resident->pieces, &position));)
        sqlite3_free(piece);
    map_deinit(&task->resident->pieces);
    free(task->resident);
    task->resident = NULL;
}

/* --- cursors ---------------------------------------------------------------------------------- */

/* Makes the earlier of the next rows in memory and in the file the current one. */
static bool choose(struct operator_task *task, struct operator_rows *rows)
{
    const struct operator_link *link = rows->link;
    if (link && (link->hash != rows->hash || link->time_ms > rows->time_max_ms))
        link = rows->link = NULL;
    rows->id = rows->stored ? sqlite3_column_int64(rows->stored, 0) : 0;
    rows->is_stored =
        rows->stored &&
        (!link ||
         is_before(&(struct operator_link){.hash = rows->hash,
                                           .time_ms = sqlite3_column_int64(rows->stored, 2),
                                           .id = rows->id},
                   link));
    if (rows->is_stored) {
        rows->data = operator_file_data(task, rows->stored, 1);
    } else if (link) {
        rows->id = link->id;
        rows->data = slice_make(link->data, link->data_size);
    }
    return (rows->is_stored || link) && !task->err;
}

bool operator_resident_first(struct operator_task *task, struct operator_rows *rows,
                             const struct operator_query *query)
{
    bool is_probe = query->sql == OPERATOR_SQL_ROW_PROBE,
         is_after = query->sql == OPERATOR_SQL_ROW_AFTER;
    operator_resident_stop(rows);
    if (operator_resident_applies(task->plan) && load(task)) {
        CHECK(is_probe || is_after || query->sql == OPERATOR_SQL_ROW_RANGE);
        struct operator_link **path[LEVELS];
        const struct operator_link key = {
            .hash = is_probe ? hash_of(query->input, query->probe, (uint64_t)query->numbers[2]) : 0,
            .time_ms = query->numbers[0],
            .id = is_after ? query->numbers[2] + 1 : 0,
            .list = is_probe ? LIST_PROBES : LIST_TIMES};
        search(head_of(task->resident, query->input, &key), &key, path);
        rows->link = *path[0];
        rows->hash = key.hash;
        rows->time_max_ms = query->numbers[1] - is_after;
    }
    if (!task->resident || task->resident->has_stored[query->input])
        rows->stored = operator_file_query(task, query);
    return choose(task, rows);
}

bool operator_resident_next(struct operator_task *task, struct operator_rows *rows)
{
    if (rows->is_stored)
        rows->stored = operator_file_next(task, rows->stored);
    else if (rows->link)
        rows->link = rows->link->next[0];
    return choose(task, rows);
}

void operator_resident_stop(struct operator_rows *rows)
{
    (void)sqlite3_reset(rows->stored);
    *rows = (struct operator_rows){0};
}
