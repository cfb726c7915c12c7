// Computes partitions, records their specification, and removes expired partitions.
// SPDX-License-Identifier: Apache-2.0
#include "lib/iceberg/partition.h"

#include "lib/base/date.h"
#include "lib/s3/trash.h"

#define HOUR_MS      INT64_C(3600000)
#define DAY_MS       (24 * HOUR_MS)
#define MONTH_MS     INT64_C(2629746000) /* on average */
#define EPOCH_YEAR   1970
#define REMOVALS_MAX 256 /* of one change, whose files are later deleted in one call */

static int64_t floor_divide(int64_t number, int64_t divisor)
{
    return number / divisor - (number % divisor < 0);
}

int64_t iceberg_partition(const struct iceberg_writer *writer, const struct parquet_value *value)
{
    if (!writer->unit || value->is_null)
        return ICEBERG_PARTITION_NULL;
    int64_t time_ms = writer->columns[writer->time_index].type == PARQUET_DATE
                          ? value->integer * DAY_MS
                          : floor_divide(value->integer, 1000);
    if (writer->unit == ICEBERG_MONTH) {
        const struct date date = date_of(time_ms);
        return (date.year - EPOCH_YEAR) * 12 + date.month - 1;
    }
    int64_t partition = floor_divide(time_ms, writer->unit == ICEBERG_DAY ? DAY_MS : HOUR_MS);
    /* Iceberg's hours have 32 bits, which last for 240,000 years. */
    return MIN(MAX(partition, (int64_t)INT32_MIN), (int64_t)INT32_MAX);
}

static int64_t end_ms(enum iceberg_unit unit, int64_t partition)
{
    if (unit != ICEBERG_MONTH)
        return (partition + 1) * (unit == ICEBERG_DAY ? DAY_MS : HOUR_MS);
    int64_t day = floor_divide((partition + 1) * MONTH_MS, DAY_MS) + 15; /* in the next month */
    return (day - date_of(day * DAY_MS).day + 1) * DAY_MS;
}

static bool has_column(const struct iceberg_writer *writer, int32_t id)
{
    for (size_t i = 0; i < writer->column_count; i++)
        if (writer->columns[i].id == id)
            return true;
    return false;
}

enum err iceberg_assign_spec(struct iceberg_table *table, const struct iceberg_writer *writer,
                             int64_t *out_id)
{
    const struct iceberg_metadata *metadata = &table->metadata;
    int64_t found = writer->unit ? MAX(metadata->spec_count, (int64_t)1) : 0;
    for (int64_t id = 1; id < metadata->spec_count; id++) {
        const struct iceberg_spec spec = metadata->specs[id];
        /* Readers fail on a specification whose column is not in the current schema. */
        if (!has_column(writer, spec.column_id)) {
            diag_set(&table->diag, "a column by which it has been partitioned cannot be dropped");
            return ERR_UNSUPPORTED;
        }
        if (spec.unit == writer->unit && spec.column_id == writer->columns[writer->time_index].id)
            found = id;
    }
    if (found == ICEBERG_SPECS_MAX) {
        diag_set(&table->diag, "it has been partitioned in %d ways, which is the limit",
                 ICEBERG_SPECS_MAX - 1);
        return ERR_UNSUPPORTED;
    }
    *out_id = found;
    return ERR_OK;
}

/* --- retention -------------------------------------------------------------------------------- */

/* The retention does not apply to files that are partitioned by another column, or by none. */
static int64_t expiry_ms(const struct iceberg_writer *writer, struct iceberg_spec spec,
                         int64_t partition)
{
    return writer->retention_ms > 0 && spec.unit && partition >= INT32_MIN &&
                   partition <= INT32_MAX &&
                   spec.column_id == writer->columns[writer->time_index].id
               ? end_ms(spec.unit, partition) + writer->retention_ms
               : ICEBERG_NEVER;
}

int64_t iceberg_partition_expiry_ms(const struct iceberg_change *change,
                                    const struct iceberg_writer *writer)
{
    int64_t first_ms = ICEBERG_NEVER;
    for (size_t i = 0; i < change->count; i++) {
        const struct iceberg_manifest *manifest = &change->manifests[i];
        int64_t own_ms = expiry_ms(writer, change->next.specs[manifest->spec_id], manifest->low);
        first_ms = MIN(first_ms, own_ms);
    }
    return first_ms;
}

enum err iceberg_partition_find_permanent(struct iceberg_table *table,
                                          const struct iceberg_writer *writer, bool *out)
{
    struct iceberg_change change;
    bool is_found = false;
    enum err err = iceberg_change_open(&change, table);
    for (size_t i = 0; !err && !is_found && i < change.count; i++) {
        struct iceberg_manifest *manifest = &change.manifests[i];
        const struct iceberg_spec spec = change.next.specs[manifest->spec_id];
        err = iceberg_change_read(&change, manifest);
        for (size_t j = 0; !err && j < manifest->count; j++)
            is_found |= expiry_ms(writer, spec, manifest->entries[j].partition) == ICEBERG_NEVER;
    }
    iceberg_change_close(&change);
    if (!err)
        *out = is_found;
    return err;
}

enum err iceberg_partition_expire(struct iceberg_change *change,
                                  const struct iceberg_writer *writer, bool *out_is_due)
{
    int64_t now_ms = change->table->os->ops->wall_ms(change->table->os);
    size_t count = 0;
    for (size_t i = 0; i < change->count && count == 0; i++) {
        struct iceberg_manifest *manifest = &change->manifests[i];
        const struct iceberg_spec spec = change->next.specs[manifest->spec_id];
        if (expiry_ms(writer, spec, manifest->low) > now_ms)
            continue;
        enum err err = iceberg_table_result(change->table, s3_trash_check(change->table->client));
        if (err == ERR_BUSY)
            break;
        if (!err)
            err = iceberg_change_read(change, manifest);
        if (err)
            return err;
        for (size_t j = 0; j < manifest->count && count < REMOVALS_MAX; j++) {
            struct iceberg_entry *entry = &manifest->entries[j];
            entry->is_removed = expiry_ms(writer, spec, entry->partition) <= now_ms;
            count += entry->is_removed;
        }
        if (count == 0) {
            diag_set(&change->table->diag, "its manifest list has wrong bounds");
            return ERR_CORRUPT;
        }
    }
    *out_is_due = count > 0;
    return ERR_OK;
}
