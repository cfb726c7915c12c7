// Stores keys in a hash table while that can grow, and all further keys in a temporary database.
// SPDX-License-Identifier: Apache-2.0
#include "sql/query/stream_keys.h"

#include "sql/query/key_index.h"

#define CAPACITY_MIN 64

/* The records are appended and then sorted, because updates in place would each read a page. */
#define CREATE "CREATE TABLE records(hash, rest, o)"
#define PUT    "INSERT INTO records VALUES(?1, ?2, ?3)"
#define SEAL                                                                                       \
    "CREATE TABLE keys(hash, rest, o); "                                                           \
    "INSERT INTO keys SELECT hash, rest, max(o) FROM records GROUP BY hash, rest"
#define INDEX       "DROP TABLE records; CREATE INDEX by_offset ON keys(o)"
#define FIND_RECORD "SELECT rowid FROM keys WHERE o = ?3"
/* Only a query that meets a later record needs this index. */
#define INDEX_KEYS "CREATE INDEX by_key ON keys(hash, rest)"
#define FIND_KEY   "SELECT rowid FROM keys WHERE hash = ?1 AND rest = ?2"

void query_stream_keys_deinit(struct query_stream_keys *keys)
{
    query_meter_release(keys->memory, &keys->slots);
    sqlite3_finalize(keys->put);
    sqlite3_finalize(keys->find_record);
    sqlite3_finalize(keys->find_key);
    (void)sqlite3_close(keys->db);
}

/* The further bits of the hash, which also identify the key. */
static uint64_t rest_of(struct query_key_entry row)
{
    return row.value >> QUERY_KEY_INDEX_OFFSET_BITS;
}

/* --- in memory -------------------------------------------------------------------------------- */

/* Returns the key's slot, or a free slot for it. Returns NULL if there are no slots. */
static struct query_key_entry *slot_find(const struct query_stream_keys *keys,
                                         struct query_key_entry row)
{
    struct query_key_entry *slots = keys->slots.data;
    if (!slots)
        return NULL;
    size_t at = row.hash & (keys->capacity - 1);
    while (slots[at].hash && (slots[at].hash != row.hash || rest_of(slots[at]) != rest_of(row)))
        at = (at + 1) & (keys->capacity - 1);
    return &slots[at];
}

static bool grow(struct query_stream_keys *keys)
{
    struct query_stream_keys old = *keys;
    struct query_block slots = {0};
    size_t capacity = MAX(2 * old.capacity, (size_t)CAPACITY_MIN);
    if (!query_meter_reserve(keys->memory, &slots, capacity * sizeof(struct query_key_entry)))
        return false;
    memset(slots.data, 0, slots.size);
    keys->slots = slots;
    keys->capacity = capacity;
    const struct query_key_entry *entries = old.slots.data;
    for (size_t i = 0; i < old.capacity; i++)
        if (entries[i].hash)
            *slot_find(keys, entries[i]) = entries[i];
    query_meter_release(keys->memory, &old.slots);
    return true;
}

/* --- on disk ---------------------------------------------------------------------------------- */

static int prepare(struct query_stream_keys *keys, const char *before, const char *sql,
                   sqlite3_stmt **out)
{
    int result = sqlite3_exec(keys->db, before, NULL, NULL, NULL);
    return result ? result : sqlite3_prepare_v2(keys->db, sql, -1, out, NULL);
}

static int step(sqlite3_stmt *statement, struct query_key_entry row)
{
    const int64_t values[] = {(int64_t)row.hash, (int64_t)rest_of(row),
                              query_key_index_offset(&row)};
    const int count = sqlite3_bind_parameter_count(statement);
    CHECK(count <= (int)COUNT_OF(values));
    for (int i = 0; i < count; i++)
        (void)sqlite3_bind_int64(statement, i + 1, values[i]);
    return sqlite3_step(statement);
}

static int spill_put(struct query_stream_keys *keys, struct query_key_entry row)
{
    int result = keys->db ? SQLITE_OK : query_meter_open_spill(keys->memory, &keys->db);
    if (!result && !keys->put)
        result = prepare(keys, CREATE, PUT, &keys->put);
    if (result)
        return result;
    (void)step(keys->put, row);
    return sqlite3_reset(keys->put);
}

static int spill_find(const struct query_stream_keys *keys, sqlite3_stmt *find,
                      struct query_key_entry row, size_t *out_number)
{
    int result = step(find, row);
    size_t place = result == SQLITE_ROW ? (size_t)sqlite3_column_int64(find, 0) - 1 : 0;
    (void)sqlite3_reset(find);
    if (result != SQLITE_ROW)
        return result;
    if (place >= keys->spilled_count) /* the file has no checksums */
        return SQLITE_CORRUPT;
    *out_number = keys->capacity + place;
    return SQLITE_ROW;
}

/* --- both ------------------------------------------------------------------------------------- */

int query_stream_keys_put(struct query_stream_keys *keys, struct query_key_entry row)
{
    CHECK(row.hash != 0 && !keys->find_record);
    /* Once a key is on disk, the slots take no new key, so that no key is in both places. */
    bool has_room = !keys->db && (keys->count < keys->capacity / 4 * 3 || grow(keys));
    struct query_key_entry *slot = slot_find(keys, row);
    if (!slot || (!slot->hash && !has_room))
        return spill_put(keys, row);
    keys->count += !slot->hash;
    *slot = row;
    return SQLITE_OK;
}

int query_stream_keys_seal(struct query_stream_keys *keys)
{
    if (!keys->db)
        return SQLITE_OK;
    int result = sqlite3_exec(keys->db, SEAL, NULL, NULL, NULL);
    keys->spilled_count = (size_t)sqlite3_changes64(keys->db);
    return result ? result : prepare(keys, INDEX, FIND_RECORD, &keys->find_record);
}

static size_t number_of(const struct query_stream_keys *keys, const struct query_key_entry *slot)
{
    return (size_t)(slot - (const struct query_key_entry *)keys->slots.data);
}

int query_stream_keys_find_record(struct query_stream_keys *keys, struct query_key_entry row,
                                  size_t *out_number)
{
    const struct query_key_entry *slot = slot_find(keys, row);
    if (!slot || !slot->hash)
        return keys->db ? spill_find(keys, keys->find_record, row, out_number) : SQLITE_DONE;
    if (slot->value != row.value)
        return SQLITE_DONE;
    *out_number = number_of(keys, slot);
    return SQLITE_ROW;
}

int query_stream_keys_find_key(struct query_stream_keys *keys, struct query_key_entry row,
                               size_t *out_number)
{
    const struct query_key_entry *slot = slot_find(keys, row);
    if (slot && slot->hash) {
        *out_number = number_of(keys, slot);
        return SQLITE_ROW;
    }
    if (!keys->db)
        return SQLITE_DONE;
    int result = keys->find_key ? SQLITE_OK : prepare(keys, INDEX_KEYS, FIND_KEY, &keys->find_key);
    return result ? result : spill_find(keys, keys->find_key, row, out_number);
}
