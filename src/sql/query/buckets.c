// Keeps rows in chained buckets, or in an indexed temporary table if they do not fit.
// SPDX-License-Identifier: Apache-2.0
#include "sql/query/buckets.h"

static void blocks_release(struct query_buckets *buckets)
{
    query_meter_release(buckets->memory, &buckets->bytes);
    query_meter_release(buckets->memory, &buckets->entries);
    query_meter_release(buckets->memory, &buckets->heads);
    buckets->count = 0;
}

void query_buckets_deinit(struct query_buckets *buckets)
{
    blocks_release(buckets);
    sqlite3_finalize(buckets->statement);
    (void)sqlite3_close(buckets->db);
    *buckets = (struct query_buckets){.memory = buckets->memory};
}

static size_t start_of(const struct query_buckets *buckets, uint32_t index)
{
    const struct query_buckets_entry *entries = buckets->entries.data;
    return index > 0 ? entries[index - 1].end : 0;
}

static struct slice row_at(const struct query_buckets *buckets, uint32_t index)
{
    size_t start = start_of(buckets, index);
    return slice_make((const uint8_t *)buckets->bytes.data + start,
                      start_of(buckets, index + 1) - start);
}

/* --- on disk ---------------------------------------------------------------------------------- */

static int insert(struct query_buckets *buckets, uint32_t hash, struct slice row)
{
    sqlite3_stmt *statement = buckets->statement;
    int result = sqlite3_bind_int64(statement, 1, hash);
    if (!result)
        result = sqlite3_bind_blob64(statement, 2, row.data, row.size, SQLITE_STATIC);
    if (result)
        return result;
    (void)sqlite3_step(statement);
    return sqlite3_reset(statement);
}

static int spill(struct query_buckets *buckets)
{
    const struct query_buckets_entry *entries = buckets->entries.data;
    int result = query_meter_open_spill(buckets->memory, &buckets->db);
    if (!result)
        result = sqlite3_exec(buckets->db, "CREATE TABLE rows(hash, bytes)", NULL, NULL, NULL);
    if (!result)
        result = sqlite3_prepare_v2(buckets->db, "INSERT INTO rows VALUES(?, ?)", -1,
                                    &buckets->statement, NULL);
    for (uint32_t i = 0; i < buckets->count && !result; i++)
        result = insert(buckets, entries[i].hash, row_at(buckets, i));
    blocks_release(buckets);
    return result;
}

/* The rows are sorted themselves, so that a search reads one place of the file. */
static int seal_on_disk(struct query_buckets *buckets)
{
    sqlite3_finalize(buckets->statement);
    buckets->statement = NULL;
    int result = sqlite3_exec(buckets->db,
                              "CREATE TABLE sorted(hash, place, bytes, PRIMARY KEY(hash, place)) "
                              "WITHOUT ROWID; INSERT INTO sorted SELECT hash, rowid, bytes FROM "
                              "rows ORDER BY hash, rowid",
                              NULL, NULL, NULL);
    return result ? result
                  : sqlite3_prepare_v2(buckets->db,
                                       "SELECT bytes FROM sorted WHERE hash = ? ORDER BY place", -1,
                                       &buckets->statement, NULL);
}

/* --- filling ---------------------------------------------------------------------------------- */

int query_buckets_add(struct query_buckets *buckets, uint32_t hash, struct slice row)
{
    CHECK(row.size > 0);
    size_t start = start_of(buckets, buckets->count), count = (size_t)buckets->count + 1;
    if (!buckets->db && start + row.size <= INT32_MAX &&
        query_meter_reserve(buckets->memory, &buckets->bytes, start + row.size) &&
        query_meter_reserve(buckets->memory, &buckets->entries,
                            count * sizeof(struct query_buckets_entry))) {
        struct query_buckets_entry *entries = buckets->entries.data;
        memcpy((uint8_t *)buckets->bytes.data + start, row.data, row.size);
        entries[buckets->count++] =
            (struct query_buckets_entry){.hash = hash, .end = (uint32_t)(start + row.size)};
        return SQLITE_OK;
    }
    int result = buckets->db ? SQLITE_OK : spill(buckets);
    return result ? result : insert(buckets, hash, row);
}

int query_buckets_seal(struct query_buckets *buckets)
{
    size_t head_count = 1;
    while (head_count * 2 <= buckets->count)
        head_count *= 2;
    size_t size = head_count * sizeof(uint32_t);
    if (buckets->db || !query_meter_reserve(buckets->memory, &buckets->heads, size)) {
        int result = buckets->db ? SQLITE_OK : spill(buckets);
        return result ? result : seal_on_disk(buckets);
    }
    struct query_buckets_entry *entries = buckets->entries.data;
    uint32_t *heads = memset(buckets->heads.data, 0, size);
    buckets->mask = (uint32_t)head_count - 1;
    for (uint32_t number = buckets->count; number > 0; number--) {
        uint32_t *head = &heads[entries[number - 1].hash & buckets->mask];
        entries[number - 1].next = *head;
        *head = number;
    }
    return SQLITE_OK;
}

/* --- searching -------------------------------------------------------------------------------- */

void query_buckets_find(struct query_buckets *buckets, uint32_t hash)
{
    buckets->hash = hash;
    if (!buckets->db) {
        buckets->next = ((const uint32_t *)buckets->heads.data)[hash & buckets->mask];
        return;
    }
    (void)sqlite3_reset(buckets->statement);
    CHECK(sqlite3_bind_int64(buckets->statement, 1, hash) == SQLITE_OK);
}

int query_buckets_next(struct query_buckets *buckets, struct slice *out_row)
{
    if (buckets->db) {
        int result = sqlite3_step(buckets->statement);
        if (result != SQLITE_ROW)
            return result;
        const void *data = sqlite3_column_blob(buckets->statement, 0);
        *out_row = slice_make(data, (size_t)sqlite3_column_bytes(buckets->statement, 0));
        return data ? SQLITE_ROW : SQLITE_NOMEM;
    }
    const struct query_buckets_entry *entries = buckets->entries.data;
    while (buckets->next > 0) {
        uint32_t index = buckets->next - 1;
        buckets->next = entries[index].next;
        if (entries[index].hash == buckets->hash) {
            *out_row = row_at(buckets, index);
            return SQLITE_ROW;
        }
    }
    return SQLITE_DONE;
}
