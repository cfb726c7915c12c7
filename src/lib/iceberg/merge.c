// Chooses the files to merge, and writes their rows to a new one.
// SPDX-License-Identifier: Apache-2.0
//
// A file's level is the logarithm of its rows to the base 16. Sixteen files of one level and one
// partition become a file of a higher level, so a row is rewritten once for each level, and at most
// 15 files of each level remain. A file that has half of the greatest size is never merged. If the
// sixteen are too large for one file, they become several in one snapshot, because a snapshot costs
// as many requests as a dozen inputs.
//
// A table may have any number of files, so a merge considers only a *window*: the first manifest
// after merged_count, and the next one if the two should be joined. That is usually the open
// manifest. In a table of version 0.4, the window moves from the oldest files to the newest.
#include "lib/iceberg/merge.h"

#include <stdlib.h>

#include "lib/base/point.h"
#include "lib/parquet/copy.h"

#define INPUTS_MAX       64 /* of one change, which bounds the time for which the writer waits */
#define OUTPUTS_MAX      (ICEBERG_MERGE_COUNT / 2) /* likewise, in files of the greatest size */
#define WINDOW_FILES_MAX (3 * ICEBERG_MANIFEST_FILES)
#define VALUES_PER_BYTE  2  /* a file that is compressed further counts as larger than it is */
#define QUIET_SNAPSHOTS  16 /* a partition without a new file for this long is complete */
#define QUIET_RATIO      2  /* there, a file is merged with at least 1/n as many rows */
#define CODECS_SIZE      ((size_t)4 << 20) /* zstd's tables, and a page before and after it */

struct candidate {
    struct iceberg_entry *entry;
    int64_t weight; /* in bytes */
    int level;
    size_t index;
};

/* The inputs of one merged file. */
struct group {
    const struct candidate *first;
    size_t count;
    int64_t weight;
};

struct plan {
    struct iceberg_change *change;
    const struct iceberg_writer *writer;
    struct iceberg_manifest *first, *last; /* the window */
    struct group groups[INPUTS_MAX / 2];
    size_t group_count;
    size_t input_count;
    int64_t weight;
};

/* --- planning --------------------------------------------------------------------------------- */

static int candidate_compare(const void *left, const void *right)
{
    const struct candidate *a = left, *b = right;
    if (a->entry->partition != b->entry->partition)
        return a->entry->partition < b->entry->partition ? -1 : 1;
    return a->level != b->level ? a->level - b->level : a->index < b->index ? -1 : 1;
}

/* Returns the longest prefix of the candidates that fits into one file. */
static struct group group_of(const struct plan *plan, const struct candidate *first, size_t count)
{
    struct group group = {.first = first};
    while (group.count < MIN(count, (size_t)INPUTS_MAX) &&
           group.weight + first[group.count].weight <= (int64_t)plan->writer->file_size_max)
        group.weight += first[group.count++].weight;
    return group;
}

static void group_add(struct plan *plan, struct group group)
{
    if (group.count < 2 || plan->input_count + group.count > INPUTS_MAX ||
        plan->weight + group.weight > OUTPUTS_MAX * (int64_t)plan->writer->file_size_max)
        return;
    plan->groups[plan->group_count++] = group;
    plan->input_count += group.count;
    plan->weight += group.weight;
}

/* A few late rows must not cause a large file to be rewritten each time. */
static void quiet_plan(struct plan *plan, const struct candidate *first, size_t count)
{
    int64_t row_count = 0;
    size_t taken_count = 0;
    count = group_of(plan, first, count).count;
    for (size_t i = 0; i < count; i++) {
        taken_count = first[i].entry->row_count <= QUIET_RATIO * row_count ? i + 1 : taken_count;
        row_count += first[i].entry->row_count;
    }
    group_add(plan, group_of(plan, first, taken_count));
}

static void partition_plan(struct plan *plan, const struct candidate *first, size_t count)
{
    size_t count_min = FAULT_POINT("iceberg: two files are merged") ? 2 : ICEBERG_MERGE_COUNT;
    int64_t sequence = 0;
    for (size_t i = 0; i < count; i++)
        sequence = MAX(sequence, first[i].entry->sequence);
    if (plan->last->spec_id > 0 && (iceberg_change_is_sealed(plan->last) ||
                                    plan->change->next.sequence - sequence >= QUIET_SNAPSHOTS)) {
        quiet_plan(plan, first, count);
        return;
    }
    for (size_t start = 0, end = 0; start < count; start = end) {
        while (end < count && first[end].level == first[start].level)
            end++;
        for (size_t at = start; end - start >= count_min && at < end;) {
            const struct group group = group_of(plan, first + at, end - at);
            CHECK(group.count > 0);
            group_add(plan, group);
            at += group.count;
        }
    }
}

/* The manifests of the window have been read. Returns false if out of memory. */
static bool plan_make(struct plan *plan)
{
    const struct iceberg_writer *writer = plan->writer;
    struct candidate *list = arena_alloc_array(
        &plan->change->arena, plan->first->count + plan->last->count, sizeof(*list));
    size_t count = 0;
    if (!list)
        return false;
    for (const struct iceberg_manifest *each = plan->first; each <= plan->last; each++) {
        for (struct iceberg_entry *at = each->entries; at < each->entries + each->count; at++) {
            int64_t value_count = at->row_count * (int64_t)writer->column_count;
            list[count] = (struct candidate){.entry = at,
                                             .weight = MAX(at->size, value_count / VALUES_PER_BYTE),
                                             .index = count};
            for (int64_t rows = at->row_count; rows >= ICEBERG_MERGE_COUNT;
                 rows /= ICEBERG_MERGE_COUNT)
                list[count].level++;
            count += list[count].weight < (int64_t)writer->file_size_max / 2;
        }
    }
    qsort(list, count, sizeof(*list), candidate_compare);
    for (size_t start = 0, end = 0; start < count; start = end) {
        while (end < count && list[end].entry->partition == list[start].entry->partition)
            end++;
        partition_plan(plan, list + start, end - start);
    }
    return true;
}

/* Starts a plan with the current window. Returns false if no manifest is left. */
static bool window_find(struct iceberg_change *change, const struct iceberg_writer *writer,
                        struct plan *out)
{
    if (change->next.merged_count >= (int64_t)change->count)
        return false;
    struct iceberg_manifest *first = &change->manifests[change->next.merged_count];
    const struct iceberg_manifest *next = first + 1;
    bool joins = next < change->manifests + change->count && next->spec_id == first->spec_id &&
                 first->count + next->count <= WINDOW_FILES_MAX &&
                 (first->count < ICEBERG_MANIFEST_FILES / 2 ||
                  MAX(first->low, next->low) <= MIN(first->high, next->high));
    *out = (struct plan){.change = change, .writer = writer, .first = first, .last = first + joins};
    return true;
}

bool iceberg_merge_is_due(struct iceberg_change *change, const struct iceberg_writer *writer)
{
    struct plan plan;
    return window_find(change, writer, &plan) &&
           (iceberg_change_is_sealed(plan.first) || !plan.first->entries || !plan.last->entries ||
            !plan_make(&plan) || plan.group_count > 0);
}

/* --- merging ---------------------------------------------------------------------------------- */

static enum err input_copy(const struct plan *plan, const struct iceberg_entry *entry,
                           struct parquet_writer *parquet)
{
    struct iceberg_table *table = plan->change->table;
    struct iceberg_table_key key;
    struct text bytes = {0};
    enum err err = iceberg_table_key_of(table, entry->url, &key);
    if (err)
        return err;
    err = iceberg_table_result(table, s3_get(table->client, key.text, (size_t)entry->size, &bytes));
    const struct parquet_copy copy = {.file = text_slice(&bytes),
                                      .row_count = entry->row_count,
                                      .columns = plan->writer->columns,
                                      .column_count = plan->writer->column_count,
                                      .budget = table->budget};
    if (!err)
        err = bytes.size == (size_t)entry->size ? parquet_copy(&copy, parquet) : ERR_CORRUPT;
    text_deinit(&bytes);
    if (err == ERR_CORRUPT || err == ERR_TOO_LARGE || err == ERR_NOT_FOUND)
        diag_set(&table->diag, "the object %s is %s", key.text,
                 err == ERR_NOT_FOUND ? "missing" : "damaged");
    return err == ERR_NO_MEMORY ? iceberg_table_no_memory(table) : err;
}

static enum err group_merge(const struct plan *plan, const struct group *group,
                            struct iceberg_file *file)
{
    const struct iceberg_writer *writer = plan->writer;
    struct iceberg_table *table = plan->change->table;
    struct parquet_file content;
    size_t input_size = 0;
    for (size_t i = 0; i < group->count; i++)
        input_size = MAX(input_size, (size_t)group->first[i].entry->size);
    size_t size = (size_t)group->weight + input_size + writer->group_size_max + CODECS_SIZE;
    if (budget_is_full(table->budget) || !budget_try(table->budget, size, BUDGET_PASSES))
        return iceberg_table_no_memory(table);
    struct parquet_writer *parquet =
        parquet_new(writer->columns, writer->column_count, writer->group_size_max);
    enum err err = parquet ? ERR_OK : iceberg_table_no_memory(table);
    for (size_t i = 0; !err && i < group->count; i++) {
        err = input_copy(plan, group->first[i].entry, parquet);
        group->first[i].entry->is_removed = true;
    }
    if (!err)
        err = parquet_finish(parquet, &content) ? iceberg_table_no_memory(table)
                                                : iceberg_upload(table, &content, file);
    parquet_free(parquet);
    budget_release(table->budget, size);
    return err;
}

static enum err plan_run(const struct plan *plan)
{
    struct iceberg_change *change = plan->change;
    struct iceberg_file files[COUNT_OF(plan->groups)] = {0};
    enum err err = ERR_OK;
    for (size_t i = 0; !err && i < plan->group_count; i++) {
        /* Whichever snapshot gets the sequence number, its sweep lists the files of this number. */
        files[i] = (struct iceberg_file){.number = change->next.file_number + 1,
                                         .id = change->id,
                                         .merge_sequence = change->sequence,
                                         .index = i,
                                         .partition = plan->groups[i].first->entry->partition};
        err = group_merge(plan, &plan->groups[i], &files[i]);
    }
    if (!err && plan->first != plan->last)
        err = iceberg_change_join(change, plan->first);
    if (!err)
        err = iceberg_change_add(change, plan->last, files, plan->group_count);
    for (size_t i = 0; i < plan->group_count; i++)
        text_deinit(&files[i].metrics);
    return err;
}

enum err iceberg_merge(struct iceberg_change *change, const struct iceberg_writer *writer)
{
    struct plan plan;
    if (!window_find(change, writer, &plan))
        return ERR_OK;
    enum err err = iceberg_change_read(change, plan.first);
    if (!err)
        err = iceberg_change_read(change, plan.last);
    if (err || !plan_make(&plan))
        return err ? err : iceberg_table_no_memory(change->table);
    if (plan.group_count > 0)
        return plan_run(&plan);
    /* The window stays while files may still be added to it. */
    bool is_last = plan.first == &change->manifests[change->count - 1];
    change->next.merged_count += !is_last && iceberg_change_is_sealed(plan.last);
    return ERR_OK;
}
