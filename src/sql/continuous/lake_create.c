// Checks a sink into an Iceberg table, the bucket and the table before the sink is stored.
// SPDX-License-Identifier: Apache-2.0
#include "broker/tenant.h"
#include "cluster/describe.h"
#include "lib/s3/probe.h"
#include "sql/continuous/change.h"
#include "sql/continuous/lake.h"
#include "sql/syntax/token.h"

/* Other statements wait meanwhile, so the check gives up sooner than a task does. */
#define CHECK_TIMEOUT_MS    5000
#define CHECK_ATTEMPT_COUNT 2

const char *continuous_lake_refusal(const struct continuous *continuous,
                                    const struct syntax_statement *statement)
{
    if (!continuous->options.bucket)
        return "An Iceberg table needs the setting bucket, on every node.";
    if (continuous->options.is_encrypted && !statement->options.is_unencrypted)
        return "This server encrypts its data, but an Iceberg table is stored in clear. Add the "
               "option unencrypted = true to accept that.";
    return NULL;
}

const char *continuous_lake_warning(const struct continuous *continuous,
                                    const struct syntax_statement *statement)
{
    if (continuous->options.has_bucket_key && !statement->options.is_unencrypted)
        return "This server encrypts its objects with bucket.key_file, but an Iceberg table is "
               "stored in clear. Add the option unencrypted = true to accept that.";
    return NULL;
}

struct slice continuous_lake_cluster_id(const struct continuous *continuous)
{
    const struct cluster *cluster = continuous->options.cluster;
    return slice_text(cluster ? cluster_describe_id(cluster)
                              : broker_cluster_id(broker_of(continuous->core)));
}

struct parquet_column *continuous_lake_columns(const struct operator_plan *plan,
                                               struct arena *arena)
{
    static const enum parquet_type types[] = {
        [SYNTAX_INTEGER] = PARQUET_LONG, [SYNTAX_REAL] = PARQUET_DOUBLE,
        [SYNTAX_TEXT] = PARQUET_STRING,  [SYNTAX_BOOLEAN] = PARQUET_BOOLEAN,
        [SYNTAX_JSON] = PARQUET_STRING,  [SYNTAX_TIMESTAMP] = PARQUET_TIMESTAMP,
        [SYNTAX_DATE] = PARQUET_DATE,    [SYNTAX_DECIMAL] = PARQUET_DECIMAL,
        [SYNTAX_BLOB] = PARQUET_BINARY,  [SYNTAX_SPAN] = PARQUET_LONG};
    const struct query_fields *fields = operator_plan_fields(plan);
    struct parquet_column *columns = arena_alloc_array(arena, fields->count, sizeof(*columns));
    for (size_t i = 0; columns && i < fields->count; i++) {
        struct syntax_data_type type = fields->list[i].type;
        columns[i] = (struct parquet_column){.name = slice_text(fields->list[i].name),
                                             .type = types[type.kind],
                                             .precision = type.precision,
                                             .scale = type.scale};
    }
    return columns;
}

/* Returns the name of a column that has no type, or NULL. */
static const char *untyped_find(const struct operator_plan *plan)
{
    const struct query_fields *fields = operator_plan_fields(plan);
    for (size_t i = 0; i < fields->count; i++) {
        struct syntax_data_type type = fields->list[i].type;
        if (type.kind == SYNTAX_ANY || (type.kind == SYNTAX_DECIMAL && type.precision == 0))
            return fields->list[i].name;
    }
    return NULL;
}

bool continuous_lake_needs_schemas(const struct continuous_change *change, enum err err)
{
    /* An invalid statement may name a field that only a schema has. */
    return err ? err == ERR_INVALID : untyped_find(change->plan) != NULL;
}

enum err continuous_lake_resolve(struct continuous_change *change)
{
    return continuous_change_name(change, change->statement.target, &change->draft.target);
}

/* Direct access to the bucket bypasses ACLs and masks. */
enum err continuous_lake_authorize(const struct continuous *continuous,
                                   const struct continuous_definition *definition,
                                   const struct broker_caller *caller, struct diag *diag)
{
    if (!caller->principal->permissions &&
        broker_tenant_allows_server(continuous->core, caller, SECURITY_ACL_ALTER))
        return ERR_OK;
    diag_set(diag, "%.*s may not write Iceberg tables, which needs Alter on the cluster.",
             (int)caller->principal->name.size, (const char *)caller->principal->name.data);
    return ERR_ACCESS;
}

const char *continuous_lake_partition(const struct syntax_options *options,
                                      struct iceberg_writer *writer)
{
    static const enum iceberg_unit units[] = {[SYNTAX_BY_HOUR] = ICEBERG_HOUR,
                                              [SYNTAX_BY_DAY] = ICEBERG_DAY,
                                              [SYNTAX_BY_MONTH] = ICEBERG_MONTH};
    writer->unit = units[options->partition_by];
    writer->retention_ms = options->retention_ms;
    for (size_t i = 0; writer->unit && i < writer->column_count; i++) {
        const struct parquet_column *column = &writer->columns[i];
        if (!syntax_token_alike(column->name, options->partition_column))
            continue;
        writer->time_index = i;
        return column->type == PARQUET_TIMESTAMP ||
                       (column->type == PARQUET_DATE && writer->unit != ICEBERG_HOUR)
                   ? NULL
                   : "The column in partition_by must be a TIMESTAMP, or a DATE for days and "
                     "months.";
    }
    return writer->unit ? "The column in partition_by must be one that the query selects." : NULL;
}

static enum err plan_check(struct continuous_change *change)
{
    const struct query_fields *fields = operator_plan_fields(change->plan);
    const char *untyped = untyped_find(change->plan);
    if (operator_plan_summary(change->plan)->is_changing)
        return continuous_change_fail(
            change, ERR_INVALID,
            "The rows of this query change, but rows are only appended to an Iceberg table. Write "
            "the changes to a topic with a sink that has the option envelope = 'debezium', and "
            "select CAST(op AS TEXT), CAST(before AS TEXT) and CAST(after AS TEXT) from that "
            "topic. For windows, select from a materialized view with EMIT FINAL instead.");
    if (strcmp(operator_plan_summary(change->plan)->kind, "pass") != 0)
        return continuous_change_fail(
            change, ERR_INVALID,
            "The query of an Iceberg sink must not keep state. Put it into a materialized view "
            "whose rows are final, and select from that view.");
    if (fields->count == 0)
        return continuous_change_fail(change, ERR_INVALID, "A table needs at least one column.");
    if (untyped)
        return continuous_change_fail(
            change, ERR_INVALID,
            "The column %s has no type, which a table needs. Use CAST, or declare it in "
            "CREATE SOURCE.",
            untyped);
    for (const struct query_field *field = fields->list; field < fields->list + fields->count;
         field++) {
        if (!field->name[0] || !text_is_utf8(slice_text(field->name)))
            return continuous_change_fail(change, ERR_INVALID,
                                          "The name of a column is empty or is not UTF-8.");
    }
    return ERR_OK;
}

enum err continuous_lake_check(struct continuous_change *change)
{
    const char *refusal = continuous_lake_refusal(change->continuous, &change->statement);
    if (!refusal)
        refusal = continuous_lake_warning(change->continuous, &change->statement);
    if (refusal)
        return continuous_change_fail(change, ERR_INVALID, "%s", refusal);
    list_for_each (node, &change->continuous->queries) {
        const struct continuous_query *other = LIST_ENTRY(node, struct continuous_query, node);
        if (other == change->query ||
            continuous_sink_of(other->definition, NULL) != &continuous_lake_ops ||
            !slice_equal(other->definition->target.stored, change->draft.target.stored))
            continue;
        change->result.offset = change->statement.target_offset;
        return continuous_change_fail(
            change, ERR_INVALID, "The sink %s writes the table %s, and a table has only one sink.",
            (const char *)other->definition->statement.name.data, change->draft.target.name);
    }
    return plan_check(change);
}

/* --- the bucket and the table ----------------------------------------------------------------- */

/* A sink that has lost its table does not get it back by a replacement, because the table has rows
 * that the sink does not know. */
static enum err owner_check(struct continuous_change *change, const struct iceberg_table *table)
{
    const struct continuous_definition *old = change->query ? change->query->definition : NULL;
    const struct iceberg_writer writer = {.id = old ? old->state.id : (struct uuid){{0}},
                                          .cluster_id =
                                              continuous_lake_cluster_id(change->continuous)};
    const struct slice owner = table->metadata.cluster_id;
    if (!iceberg_is_foreign(table, &writer) ||
        (change->statement.options.adopts && (!old || old->serial > table->metadata.serial)))
        return ERR_OK;
    diag_set(&change->diag,
             "The table %s belongs to the cluster %.*s, and this one is %.*s. Use another name or "
             "prefix, or take the table over: %screate the sink with adopt = true.",
             table->name, (int)owner.size, (const char *)owner.data, (int)writer.cluster_id.size,
             (const char *)writer.cluster_id.data, old ? "drop and " : "");
    return ERR_INVALID;
}

static enum err table_check(struct continuous_change *change, struct iceberg_table *table)
{
    struct parquet_column *columns = continuous_lake_columns(change->plan, &change->arena);
    struct iceberg_writer writer = {.columns = columns,
                                    .column_count = operator_plan_fields(change->plan)->count};
    const char *refusal =
        columns ? continuous_lake_partition(&change->statement.options, &writer) : NULL;
    int64_t spec_id;
    bool has_permanent = false;
    if (refusal) {
        diag_set(&change->diag, "%s", refusal);
        return ERR_INVALID;
    }
    diag_set(&table->diag, "the server is low on memory");
    enum err err = columns ? iceberg_load(table) : ERR_NO_MEMORY;
    if (!err && owner_check(change, table))
        return ERR_INVALID;
    if (!err)
        err = iceberg_assign(table, columns, writer.column_count);
    if (!err)
        err = iceberg_assign_spec(table, &writer, &spec_id);
    if (!err && writer.retention_ms > 0 && table->metadata.row_count > 0 &&
        !change->statement.options.keeps_old_rows && !change->request.addition)
        err = iceberg_partition_find_permanent(table, &writer, &has_permanent);
    if (err) {
        diag_set(&change->diag, "The table %s cannot be written: %s.", table->name,
                 table->diag.text);
        return err == ERR_CORRUPT || err == ERR_UNSUPPORTED ? ERR_INVALID : ERR_BUSY;
    }
    if (!change->query && table->metadata.sequence > 0 && !change->statement.options.has_start) {
        diag_set(&change->diag,
                 "The table %s has rows, which a new sink could add again. To append to it, set "
                 "the option start.",
                 table->name);
        return ERR_INVALID;
    }
    if (has_permanent) {
        diag_set(
            &change->diag,
            "The table %s has rows that retention would never remove, because they are not "
            "partitioned by this column, or have NULL there. Use a new table, or keep them for "
            "good: use CREATE OR REPLACE with keep_old_rows = true.",
            table->name);
        return ERR_INVALID;
    }
    change->draft.serial = MAX(change->draft.serial, table->metadata.serial + 1);
    return ERR_OK;
}

static enum err check_run(struct continuous_job *job)
{
    struct continuous_change *change = CONTAINER_OF(job, struct continuous_change, job);
    struct iceberg_table table = {.client = change->bucket,
                                  .os = job->meter.os,
                                  .budget = job->meter.memory->budget,
                                  .url = change->continuous->options.bucket->url,
                                  .name = change->draft.target.name};
    struct s3_probe probe;
    if (s3_probe(change->bucket, &probe)) {
        diag_set(&change->diag, "The bucket cannot be used: %s.", s3_client_error(change->bucket));
        return ERR_BUSY;
    }
    if (!probe.has_conditional_write) {
        diag_set(&change->diag, "The bucket ignores If-None-Match, without which one commit to a "
                                "table could overwrite another.");
        return ERR_INVALID;
    }
    enum err err = table_check(change, &table);
    iceberg_deinit(&table);
    return err;
}

static void check_done(struct continuous_job *job, enum err err)
{
    struct continuous_change *change = CONTAINER_OF(job, struct continuous_change, job);
    s3_client_close(change->bucket);
    change->bucket = NULL;
    if (err) {
        (void)continuous_change_fail(change, err, "%s", change->diag.text);
        continuous_change_end(change);
    } else {
        continuous_settle_store(change);
    }
}

void continuous_lake_create(struct continuous_change *change)
{
    struct continuous *continuous = change->continuous;
    struct s3_options options = *continuous->options.bucket;
    options.timeout_ms = options.timeout_ms ? options.timeout_ms : CHECK_TIMEOUT_MS;
    options.attempt_count = CHECK_ATTEMPT_COUNT;
    /* A task that still has the previous definition must not change the columns back. */
    change->draft.serial = MAX(core_wall_ms(continuous->core), continuous->serial + 1);
    change->job.run = check_run;
    change->job.done = check_done;
    change->bucket = s3_client_open(&options);
    diag_set(&change->diag, "The server is low on memory. Try again later.");
    if (!change->bucket) {
        check_done(&change->job, ERR_NO_MEMORY);
        return;
    }
    if (continuous->is_stopping)
        s3_client_cancel(change->bucket);
    continuous_threads_submit(&continuous->threads, &change->job, true);
}
