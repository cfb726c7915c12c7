// Reads the options in the WITH clause of a definition.
// SPDX-License-Identifier: Apache-2.0
#include "sql/syntax/option.h"

#define NO_MEMORY       ""
#define BATCH_COUNT_MAX 10000

bool syntax_option_is(const struct syntax_token *token, const char *word)
{
    return syntax_token_alike(syntax_token_inner(token), slice_text(word));
}

const struct syntax_column *syntax_option_column(const struct syntax_statement *statement,
                                                 struct slice name)
{
    for (size_t i = 0; i < statement->column_count; i++)
        if (syntax_token_alike(statement->columns[i].name, name))
            return &statement->columns[i];
    return NULL;
}

static bool read_duration(const struct syntax_token *token, int64_t *out_ms)
{
    *out_ms = token->interval_ms;
    return (token->kind == SYNTAX_INTERVAL ||
            syntax_token_duration(syntax_token_inner(token), SLICE_NULL, out_ms)) &&
           *out_ms > 0;
}

/* Returns NULL, or the message for an invalid option. */
static const char *option_set(struct syntax_options *options, const struct syntax_token *name,
                              const struct syntax_token *value)
{
    int64_t number = -1;
    bool is_number = text_parse_i64(syntax_token_inner(value), &number) && number >= 0;
    if (syntax_option_is(name, "start")) {
        options->has_start = true;
        options->start_ms = MAX(number, (int64_t)0);
        options->start = is_number                           ? SYNTAX_AT_TIME
                         : syntax_option_is(value, "latest") ? SYNTAX_LATEST
                                                             : SYNTAX_EARLIEST;
        return options->start != SYNTAX_EARLIEST || syntax_option_is(value, "earliest")
                   ? NULL
                   : "The option start is 'earliest', 'latest' or milliseconds since 1970.";
    }
    if (syntax_option_is(name, "on_error")) {
        options->on_error = syntax_option_is(value, "skip")    ? SYNTAX_SKIP
                            : syntax_option_is(value, "pause") ? SYNTAX_PAUSE_ON_ERROR
                                                               : SYNTAX_DEAD_LETTER;
        return options->on_error != SYNTAX_DEAD_LETTER || syntax_option_is(value, "dead_letter")
                   ? NULL
                   : "The option on_error is 'dead_letter', 'skip' or 'pause'.";
    }
    if (syntax_option_is(name, "parallelism")) {
        options->parallelism = (uint32_t)number;
        return number >= 1 && number <= SYNTAX_PARALLELISM_MAX
                   ? NULL
                   : "The option parallelism is a number from 1 to 256.";
    }
    if (syntax_option_is(name, "commit"))
        return read_duration(value, &options->commit_ms) ? NULL : SYNTAX_OPTION_COMMIT_RANGE;
    if (syntax_option_is(name, "on_idle")) {
        options->has_on_idle = true;
        options->advances_when_idle = syntax_option_is(value, "advance");
        return options->advances_when_idle || syntax_option_is(value, "wait")
                   ? NULL
                   : "The option on_idle is 'wait' or 'advance'.";
    }
    /* Stored statements may name only idle. They were written for a clock that closes windows. */
    options->advances_when_idle |= syntax_option_is(name, "idle") && !options->has_on_idle;
    if (!syntax_option_is(name, "idle") && !syntax_option_is(name, "ttl"))
        return "The options are start, idle, on_idle, on_error, parallelism, ttl, commit, "
               "typed_output, "
               "dialect, time_zone, format, subject, version, envelope, rebuild, keep_old_rows, "
               "connector, endpoint, on_delete, on_conflict, batch, snapshots, "
               "unencrypted, adopt, partition_by and retention.";
    return read_duration(value,
                         syntax_option_is(name, "ttl") ? &options->ttl_ms : &options->idle_ms) ||
                   syntax_option_is(value, "off")
               ? NULL
               : "This option is a duration such as '10s', or 'off'.";
}

static const char *flag_set(bool *flag, const struct syntax_token *value)
{
    return text_parse_bool(syntax_token_inner(value), flag) ? NULL
                                                            : "This option is true or false.";
}

static const char *string_set(struct slice *string, const struct syntax_token *value,
                              struct arena *arena)
{
    if (value->kind != SYNTAX_STRING || value->text.size == 2 ||
        memchr(value->text.data, 0, value->text.size))
        return "This option is a string in single quotes.";
    *string = syntax_token_unquote(value, arena);
    return string->data ? NULL : NO_MEMORY;
}

static const char *envelope_set(struct syntax_statement *statement,
                                const struct syntax_token *value)
{
    statement->options.envelope =
        syntax_option_is(value, "debezium") ? SYNTAX_ENVELOPE_DEBEZIUM : SYNTAX_ENVELOPE_UPSERT;
    if (statement->object == SYNTAX_VIEW)
        return "A view has no envelope. Use CREATE SINK.";
    return syntax_option_is(value, "debezium") || syntax_option_is(value, "upsert")
               ? NULL
               : "The option envelope is 'upsert' or 'debezium'.";
}

static const char *key_format_set(struct syntax_statement *statement,
                                  const struct syntax_token *value)
{
    const struct syntax_column *column =
        statement->key_count == 1 ? syntax_option_column(statement, statement->key[0]) : NULL;
    statement->options.key_format =
        syntax_option_is(value, "binary") ? SYNTAX_FORMAT_BINARY_KEY : SYNTAX_FORMAT_TEXT_KEY;
    if (statement->key_count != 1 || (column && column->type.kind > SYNTAX_INTEGER))
        return "The option key_format needs a source whose PRIMARY KEY is one INTEGER column.";
    return syntax_option_is(value, "binary") || syntax_option_is(value, "text")
               ? NULL
               : "The option key_format is 'binary' or 'text'.";
}

static const char *connector_set(struct syntax_statement *statement,
                                 const struct syntax_token *value)
{
    static const char *const names[] = {[SYNTAX_CONNECTOR_ICEBERG] = "iceberg",
                                        [SYNTAX_CONNECTOR_HTTP] = "http",
                                        [SYNTAX_CONNECTOR_POSTGRES] = "postgres",
                                        [SYNTAX_CONNECTOR_MQTT] = "mqtt"};
    for (enum syntax_connector each = SYNTAX_CONNECTOR_ICEBERG; each < COUNT_OF(names); each++) {
        if (!syntax_option_is(value, names[each]))
            continue;
        statement->options.connector = each;
        return NULL;
    }
    return "The option connector is 'iceberg', 'http', 'postgres' or 'mqtt'.";
}

static const char *connector_option_set(struct syntax_statement *statement,
                                        const struct syntax_token *name,
                                        const struct syntax_token *value)
{
    struct syntax_options *options = &statement->options;
    int64_t count = 0;
    if (statement->object == SYNTAX_VIEW)
        return "A view writes its own topic. Use CREATE SINK for an Iceberg table or an endpoint.";
    if (syntax_option_is(name, "unencrypted"))
        return flag_set(&options->is_unencrypted, value);
    if (syntax_option_is(name, "adopt")) {
        options->has_adopt = true;
        return flag_set(&options->adopts, value);
    }
    if (syntax_option_is(name, "connector"))
        return connector_set(statement, value);
    if (syntax_option_is(name, "on_delete")) {
        statement->is_after_0_6 = options->has_on_delete = true;
        options->deletes_rows = syntax_option_is(value, "delete");
        return options->deletes_rows || syntax_option_is(value, "clear")
                   ? NULL
                   : "The option on_delete is 'delete' or 'clear'.";
    }
    if (syntax_option_is(name, "on_conflict")) {
        statement->is_after_0_6 = options->has_on_conflict = true;
        options->rejects_conflicts = syntax_option_is(value, "reject");
        return options->rejects_conflicts || syntax_option_is(value, "wait")
                   ? NULL
                   : "The option on_conflict is 'wait' or 'reject'.";
    }
    bool is_number = text_parse_i64(syntax_token_inner(value), &count);
    if (syntax_option_is(name, "batch")) {
        options->batch_count = (uint32_t)count;
        return is_number && count >= 1 && count <= BATCH_COUNT_MAX
                   ? NULL
                   : "The option batch is a number from 1 to 10000.";
    }
    options->snapshot_count = (uint32_t)count;
    return is_number && count >= 2 && count <= SYNTAX_SNAPSHOTS_MAX
               ? NULL
               : "The option snapshots is a number from 2 to 1000.";
}

/* Reads a value such as 'day(ts)'. */
static const char *partition_set(struct syntax_options *options, const struct syntax_token *value,
                                 struct arena *arena)
{
    static const char *const units[] = {"", "hour hours", "day days", "month months"};
    struct syntax_token tokens[4];
    struct slice text = SLICE_LITERAL("");
    (void)string_set(&text, value, arena);
    if (!text.data)
        return NO_MEMORY;
    for (size_t i = 0; i < COUNT_OF(tokens); i++)
        tokens[i] = syntax_token_next(&text);
    for (enum syntax_partition by = SYNTAX_BY_HOUR; by <= SYNTAX_BY_MONTH; by++)
        options->partition_by = syntax_token_is(&tokens[0], units[by]) ? by : options->partition_by;
    if (!options->partition_by || !syntax_token_is(&tokens[1], "(") ||
        (tokens[2].kind != SYNTAX_WORD && tokens[2].kind != SYNTAX_QUOTED) ||
        !syntax_token_is(&tokens[3], ")") || syntax_token_next(&text).kind != SYNTAX_END)
        return "The option partition_by is 'hour(COLUMN)', 'day(COLUMN)' or 'month(COLUMN)'.";
    options->partition_column = syntax_token_unquote(&tokens[2], arena);
    return options->partition_column.data ? NULL : NO_MEMORY;
}

static const char *plain_view_set(const struct syntax_token *name, const struct syntax_token *value)
{
    bool is_invoker = false;
    if (!syntax_option_is(name, "security_invoker"))
        return "The only option of a plain view is dialect. The others need a MATERIALIZED VIEW.";
    return text_parse_bool(syntax_token_inner(value), &is_invoker) && is_invoker
               ? NULL
               : "A plain view is always read with the reader's rights. A MATERIALIZED VIEW has "
                 "rights of its own.";
}

const char *syntax_option_set(struct syntax_statement *statement, const struct syntax_token *name,
                              struct arena *arena)
{
    struct syntax_options *options = &statement->options;
    const struct syntax_token *value = name + 2;
    const struct syntax_token word = {.kind = SYNTAX_WORD, .text = syntax_token_inner(name)};
    int64_t number = 0;
    statement->is_extended |= !syntax_token_is(&word, "start idle on_error parallelism ttl commit");
    if (statement->object == SYNTAX_PLAIN_VIEW && !syntax_option_is(name, "dialect"))
        return plain_view_set(name, value);
    if (syntax_option_is(name, "time_zone"))
        return string_set(&options->time_zone, value, arena);
    if (syntax_option_is(name, "envelope"))
        return envelope_set(statement, value);
    if (syntax_option_is(name, "key_format"))
        return key_format_set(statement, value);
    if (syntax_option_is(name, "dialect")) {
        options->has_dialect = true;
        return syntax_dialect_parse(syntax_token_inner(value), &options->dialect)
                   ? NULL
                   : "The option dialect is 'sqlite' or 'postgres'.";
    }
    if (statement->object == SYNTAX_SOURCE)
        return syntax_option_is(name, "unavailable_value")
                   ? string_set(&options->placeholder, value, arena)
                   : "The options of a source are time_zone, envelope, key_format, "
                     "unavailable_value and dialect.";
    if (syntax_token_is(&word, "connector on_delete on_conflict batch snapshots unencrypted adopt"))
        return connector_option_set(statement, name, value);
    if (syntax_option_is(name, "endpoint"))
        return string_set(&options->endpoint, value, arena);
    if (syntax_option_is(name, "partition_by"))
        return partition_set(options, value, arena);
    if (syntax_option_is(name, "retention"))
        return read_duration(value, &options->retention_ms)
                   ? NULL
                   : "The option retention is a duration such as '90d'.";
    if (syntax_option_is(name, "typed_output"))
        return flag_set(&options->typed_output, value);
    if (syntax_option_is(name, "rebuild"))
        return flag_set(&options->rebuild, value);
    if (syntax_option_is(name, "keep_old_rows")) {
        statement->is_after_0_6 = true;
        return flag_set(&options->keeps_old_rows, value);
    }
    if (syntax_option_is(name, "subject"))
        return string_set(&options->subject, value, arena);
    if (syntax_option_is(name, "version")) {
        bool is_number = text_parse_i64(syntax_token_inner(value), &number);
        options->version = (int32_t)number;
        return (is_number && number >= 1 && number <= INT32_MAX) ||
                       syntax_option_is(value, "latest")
                   ? NULL
                   : "The option version is a positive number or 'latest'.";
    }
    if (!syntax_option_is(name, "format"))
        return option_set(options, name, value);
    options->encoding = syntax_option_is(value, "avro")       ? SYNTAX_ENCODING_AVRO
                        : syntax_option_is(value, "protobuf") ? SYNTAX_ENCODING_PROTOBUF
                                                              : SYNTAX_ENCODING_JSON;
    return options->encoding || syntax_option_is(value, "json")
               ? NULL
               : "The option format is 'json', 'avro' or 'protobuf'.";
}
