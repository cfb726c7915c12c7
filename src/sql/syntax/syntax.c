// Parses CREATE, ALTER and DROP.
// SPDX-License-Identifier: Apache-2.0
#include "sql/syntax/syntax.h"

#include "sql/syntax/type.h"

#define COMMIT_MS_DEFAULT       100
#define COMMIT_MS_MAX           30000
#define TABLE_COMMIT_MS_DEFAULT 60000
#define TABLE_COMMIT_MS_MAX     3600000
#define SNAPSHOTS_DEFAULT       100
#define COMMIT_RANGE                                                                               \
    "The option commit is a duration from '1ms' to '30s', or to '1h' for an Iceberg table."

bool syntax_is_definition(struct slice text)
{
    struct syntax_token first = syntax_token_next(&text), second = syntax_token_next(&text);
    return syntax_token_is(&first, "CREATE ALTER DROP") ||
           (syntax_token_is(&first, "EXPLAIN") && syntax_token_is(&second, "CREATE"));
}

bool syntax_is_extended(const struct syntax_statement *statement)
{
    return statement->is_extended || statement->emit == SYNTAX_EMIT_IMMEDIATE;
}

/* After the first error the parser takes no more tokens, so only the end needs to check err. */
struct parser {
    struct syntax_tokens tokens;
    uint32_t at;
    uint32_t key_at; /* the word PRIMARY, or 0 */
    enum err err;
    struct syntax_statement *statement;
};

static const struct syntax_token *peek(const struct parser *parser)
{
    return &parser->tokens.list[parser->at];
}

static void refuse(struct parser *parser, uint32_t at, const char *message)
{
    if (!parser->err)
        parser->err = syntax_token_fail(&parser->tokens, at, "%s", message);
}

static void expected(struct parser *parser, const char *what)
{
    if (!parser->err)
        parser->err =
            syntax_token_fail(&parser->tokens, parser->at, "Syntax error: expected %s.", what);
}

static bool take(struct parser *parser, const char *words)
{
    bool is_it = !parser->err && syntax_token_is(peek(parser), words);
    parser->at += is_it;
    return is_it;
}

static void require(struct parser *parser, const char *word)
{
    if (!take(parser, word))
        expected(parser, word);
}

static bool is_value(const struct syntax_token *token, const char *word)
{
    return syntax_token_alike(syntax_token_inner(token), slice_text(word));
}

static size_t offset_here(const struct parser *parser)
{
    return (size_t)(peek(parser)->text.data - parser->tokens.text.data);
}

static struct slice take_name(struct parser *parser)
{
    struct slice name = syntax_token_inner(peek(parser));
    if (!syntax_token_is_name(peek(parser)) || name.size == 0 || memchr(name.data, 0, name.size))
        expected(parser, "a name");
    if (parser->err)
        return SLICE_NULL;
    name = syntax_token_unquote(peek(parser), parser->tokens.arena);
    if (!name.data)
        parser->err = syntax_token_no_memory(&parser->tokens);
    parser->at++;
    if (syntax_token_is(peek(parser), ". -"))
        refuse(parser, parser->at - 1, "Put a name that contains . or - in double quotes.");
    return name;
}

static void take_object(struct parser *parser)
{
    struct syntax_statement *statement = parser->statement;
    bool had_failed = parser->err != ERR_OK;
    if (take(parser, "SOURCE")) {
        statement->object = SYNTAX_SOURCE;
    } else if (take(parser, "SINK")) {
        statement->object = SYNTAX_SINK;
    } else if (take(parser, "MATERIALIZED")) {
        statement->object = SYNTAX_VIEW;
        require(parser, "VIEW");
    } else {
        expected(parser, "SOURCE, MATERIALIZED VIEW or SINK. Topics themselves are read-only");
        if (!had_failed)
            parser->tokens.error->fault = SYNTAX_FAULT_READ_ONLY;
    }
    if (statement->verb == SYNTAX_CREATE && take(parser, "IF")) {
        require(parser, "NOT");
        require(parser, "EXISTS");
        statement->if_not_exists = true;
    } else if (statement->verb == SYNTAX_DROP && take(parser, "IF")) {
        require(parser, "EXISTS");
        statement->if_exists = true;
    }
    statement->target_offset = statement->name_offset = offset_here(parser);
    statement->target = statement->name = take_name(parser);
}

/* --- sources ---------------------------------------------------------------------------------- */

/* The types of version 1 are one of these words, optionally followed by PRECISION. */
static struct syntax_data_type take_type(struct parser *parser)
{
    static const char *const names[] = {
        [SYNTAX_ANY] = "ANY",
        [SYNTAX_INTEGER] = "INTEGER INT BIGINT SMALLINT TINYINT",
        [SYNTAX_REAL] = "REAL DOUBLE FLOAT",
        [SYNTAX_TEXT] = "TEXT VARCHAR STRING",
        [SYNTAX_BOOLEAN] = "BOOLEAN BOOL",
        [SYNTAX_JSON] = "JSON JSONB",
    };
    struct syntax_data_type type = {0};
    if (parser->err || syntax_token_is(peek(parser), ", )"))
        return type;
    uint32_t size = 1 + syntax_token_is(peek(parser) + 1, "PRECISION");
    for (size_t kind = 0; kind < COUNT_OF(names); kind++)
        if (syntax_token_is(peek(parser), names[kind]) &&
            syntax_token_is(peek(parser) + size, ", )")) {
            parser->at += size;
            return (struct syntax_data_type){.kind = (enum syntax_type)kind};
        }
    parser->statement->is_extended = true;
    if (take(parser, "ANY") || syntax_token_is(peek(parser), "NOT PRIMARY"))
        return type;
    uint32_t at = parser->at;
    if (!syntax_type_parse(&parser->tokens, &parser->at, &type) || type.kind == SYNTAX_SPAN)
        refuse(parser, at,
               "Syntax error: expected INTEGER, REAL, TEXT, BOOLEAN, JSON, TIMESTAMP(p), DATE, "
               "DECIMAL(p, s) with p up to 38, BYTES or ANY.");
    else if (type.kind == SYNTAX_DECIMAL && type.precision == 0)
        refuse(parser, at, "A DECIMAL needs its precision and scale, as in DECIMAL(12, 2).");
    return type;
}

static void take_format(struct parser *parser, struct syntax_column *column)
{
    static const char *const names[] = {
        [SYNTAX_FORMAT_ISO] = "iso",       [SYNTAX_FORMAT_SECONDS] = "seconds",
        [SYNTAX_FORMAT_MILLIS] = "millis", [SYNTAX_FORMAT_MICROS] = "micros",
        [SYNTAX_FORMAT_NANOS] = "nanos",   [SYNTAX_FORMAT_BASE64] = "base64",
        [SYNTAX_FORMAT_HEX] = "hex"};
    for (size_t format = SYNTAX_FORMAT_ISO; format < COUNT_OF(names); format++)
        if (is_value(peek(parser), names[format]))
            column->format = (enum syntax_format)format;
    enum syntax_type kind = column->type.kind;
    bool fits = kind == SYNTAX_TIMESTAMP || kind == SYNTAX_DATE;
    if (column->format >= SYNTAX_FORMAT_BASE64)
        fits = kind == SYNTAX_BLOB ||
               (kind == SYNTAX_DECIMAL && column->format == SYNTAX_FORMAT_BASE64);
    parser->statement->is_after_0_4 |= kind == SYNTAX_BLOB;
    if (!column->format || !fits)
        refuse(parser, parser->at,
               "The FORMAT of a TIMESTAMP or DATE is 'iso', 'seconds', 'millis', 'micros' or "
               "'nanos', that of a DECIMAL is 'base64', and that of BYTES is 'base64' or 'hex'. "
               "Other types have none.");
    parser->at += !parser->err;
}

/* Takes the tokens up to the end of the column. The binder parses them. */
static struct slice take_expression(struct parser *parser)
{
    const uint8_t *start = peek(parser)->text.data;
    if (syntax_token_is(peek(parser), ", )"))
        expected(parser, "an expression");
    if (parser->err)
        return SLICE_NULL;
    for (unsigned brackets = 0;
         peek(parser)->kind && (brackets > 0 || !syntax_token_is(peek(parser), ", )"));) {
        brackets += syntax_token_is(peek(parser), "[");
        brackets -= brackets > 0 && syntax_token_is(peek(parser), "]");
        parser->at = peek(parser)->last + 1;
    }
    struct slice last = peek(parser)[-1].text;
    return slice_make(start, (size_t)(last.data + last.size - start));
}

/* Takes what follows PRIMARY. column is null unless the key is declared beside it. */
static void take_key(struct parser *parser, struct slice column)
{
    struct syntax_statement *statement = parser->statement;
    statement->is_extended = true;
    if (parser->key_at)
        refuse(parser, parser->at - 1, "A source has only one PRIMARY KEY.");
    parser->key_at = parser->at - 1;
    require(parser, "KEY");
    if (!column.data)
        require(parser, "(");
    do {
        uint32_t at = parser->at;
        struct slice name = column.data ? column : take_name(parser);
        for (size_t i = 0; i < statement->key_count; i++)
            if (syntax_token_alike(statement->key[i], name))
                refuse(parser, at, "The key has this column twice.");
        if (statement->key_count == SYNTAX_COLUMNS_MAX)
            refuse(parser, at, "The key has too many columns.");
        if (!parser->err)
            statement->key[statement->key_count++] = name;
    } while (!column.data && take(parser, ","));
    if (!column.data)
        require(parser, ")");
    if (syntax_token_is(peek(parser) + 1, "ENFORCED") && take(parser, "NOT"))
        parser->at++;
}

static const struct syntax_column *column_find(const struct syntax_statement *statement,
                                               struct slice name)
{
    for (size_t i = 0; i < statement->column_count; i++)
        if (syntax_token_alike(statement->columns[i].name, name))
            return &statement->columns[i];
    return NULL;
}

static void take_column(struct parser *parser)
{
    struct syntax_statement *statement = parser->statement;
    uint32_t at = parser->at;
    struct syntax_column column = {.name = take_name(parser)};
    column.offset = (size_t)(parser->tokens.list[at].text.data - parser->tokens.text.data);
    if (take(parser, "AS")) {
        statement->is_extended = true;
        column.computed = take_expression(parser);
    } else {
        const uint8_t *start = peek(parser)->text.data;
        column.type = take_type(parser);
        struct slice last = peek(parser)[-1].text;
        if (column.type.kind == SYNTAX_JSON)
            column.shape = slice_make(start, (size_t)(last.data + last.size - start));
    }
    while (!parser->err && syntax_token_is(peek(parser), "NOT NULL FORMAT PRIMARY")) {
        if (take(parser, "FORMAT")) {
            take_format(parser, &column);
        } else if (take(parser, "PRIMARY")) {
            take_key(parser, column.name);
        } else {
            (void)take(parser, "NOT");
            require(parser, "NULL");
        }
    }
    if (column_find(statement, column.name))
        refuse(parser, at, "This column is declared twice.");
    else if (statement->column_count == SYNTAX_COLUMNS_MAX)
        refuse(parser, at, "The source has too many columns.");
    else if (!parser->err)
        statement->columns[statement->column_count++] = column;
}

static void take_watermark(struct parser *parser)
{
    struct syntax_statement *statement = parser->statement;
    if (statement->time_column.data)
        refuse(parser, parser->at, "A source has only one WATERMARK.");
    statement->time_column = take_name(parser);
    require(parser, "AS");
    if (!syntax_token_is_name(peek(parser)) ||
        !syntax_token_alike(syntax_token_inner(peek(parser)), syntax_token_inner(peek(parser) - 2)))
        expected(parser, "the same column, as in WATERMARK FOR ts AS ts - INTERVAL '5' SECOND");
    parser->at += !parser->err;
    if (!take(parser, "-"))
        return;
    statement->delay_ms = peek(parser)->interval_ms;
    if (peek(parser)->kind == SYNTAX_INTERVAL ||
        (peek(parser)->kind == SYNTAX_NUMBER &&
         syntax_token_duration(peek(parser)->text, SLICE_LITERAL("ms"), &statement->delay_ms)))
        parser->at++;
    else
        expected(parser, "a delay such as INTERVAL '5' SECOND");
}

static void check_key(struct parser *parser)
{
    struct syntax_statement *statement = parser->statement;
    if (statement->key_count == 1 && syntax_token_alike(statement->key[0], SLICE_LITERAL("_key")))
        statement->key_count = 0;
    for (size_t i = 0; i < statement->key_count; i++) {
        const struct syntax_column *column = column_find(statement, statement->key[i]);
        if (column ? column->computed.data != NULL : statement->column_count > 0)
            refuse(parser, parser->key_at,
                   "A PRIMARY KEY consists of declared columns that are not computed, or of _key.");
    }
}

static void take_columns(struct parser *parser)
{
    struct syntax_statement *statement = parser->statement;
    uint32_t time_at = 0;
    size_t count_max = MIN(parser->tokens.count, SYNTAX_COLUMNS_MAX);
    struct arena *arena = parser->tokens.arena;
    statement->columns = arena_alloc_array(arena, count_max, sizeof(*statement->columns));
    statement->key = arena_alloc_array(arena, count_max, sizeof(*statement->key));
    if (!statement->columns || !statement->key)
        parser->err = syntax_token_no_memory(&parser->tokens);
    require(parser, "(");
    do {
        if (syntax_token_is(peek(parser) + 1, "FOR") && take(parser, "WATERMARK")) {
            time_at = ++parser->at;
            take_watermark(parser);
        } else if (syntax_token_is(peek(parser) + 1, "KEY") && take(parser, "PRIMARY")) {
            take_key(parser, SLICE_NULL);
        } else {
            take_column(parser);
        }
    } while (take(parser, ","));
    require(parser, ")");
    check_key(parser);
    if (!time_at || statement->column_count == 0 ||
        syntax_token_alike(statement->time_column, SLICE_LITERAL("_timestamp")))
        return;
    const struct syntax_column *time = column_find(statement, statement->time_column);
    if (!time || (time->type.kind != SYNTAX_INTEGER && time->type.kind != SYNTAX_TIMESTAMP &&
                  time->type.kind != SYNTAX_ANY))
        refuse(parser, time_at,
               "A WATERMARK needs a column of type TIMESTAMP or INTEGER, or _timestamp.");
}

/* --- options ---------------------------------------------------------------------------------- */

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
    if (is_value(name, "start")) {
        options->has_start = true;
        options->start_ms = MAX(number, (int64_t)0);
        options->start = is_number                   ? SYNTAX_AT_TIME
                         : is_value(value, "latest") ? SYNTAX_LATEST
                                                     : SYNTAX_EARLIEST;
        return options->start != SYNTAX_EARLIEST || is_value(value, "earliest")
                   ? NULL
                   : "The option start is 'earliest', 'latest' or milliseconds since 1970.";
    }
    if (is_value(name, "on_error")) {
        options->on_error = is_value(value, "skip")    ? SYNTAX_SKIP
                            : is_value(value, "pause") ? SYNTAX_PAUSE_ON_ERROR
                                                       : SYNTAX_DEAD_LETTER;
        return options->on_error != SYNTAX_DEAD_LETTER || is_value(value, "dead_letter")
                   ? NULL
                   : "The option on_error is 'dead_letter', 'skip' or 'pause'.";
    }
    if (is_value(name, "parallelism")) {
        options->parallelism = (uint32_t)number;
        return number >= 1 && number <= SYNTAX_PARALLELISM_MAX
                   ? NULL
                   : "The option parallelism is a number from 1 to 256.";
    }
    if (is_value(name, "commit"))
        return read_duration(value, &options->commit_ms) ? NULL : COMMIT_RANGE;
    if (is_value(name, "on_idle")) {
        options->has_on_idle = true;
        options->advances_when_idle = is_value(value, "advance");
        return options->advances_when_idle || is_value(value, "wait")
                   ? NULL
                   : "The option on_idle is 'wait' or 'advance'.";
    }
    /* Statements that name idle were written for a clock that moves the watermark. */
    options->advances_when_idle |= is_value(name, "idle") && !options->has_on_idle;
    if (!is_value(name, "idle") && !is_value(name, "ttl"))
        return "The options are start, idle, on_idle, on_error, parallelism, ttl, commit, "
               "typed_output, "
               "dialect, time_zone, format, subject, version, envelope, rebuild, connector, "
               "snapshots, "
               "unencrypted, adopt, partition_by and retention.";
    return read_duration(value, is_value(name, "ttl") ? &options->ttl_ms : &options->idle_ms) ||
                   is_value(value, "off")
               ? NULL
               : "This option is a duration such as '10s', or 'off'.";
}

static const char *flag_set(bool *flag, const struct syntax_token *value)
{
    return text_parse_bool(syntax_token_inner(value), flag) ? NULL
                                                            : "This option is true or false.";
}

static const char *string_set(struct parser *parser, struct slice *string)
{
    const struct syntax_token *value = peek(parser);
    if (value->kind != SYNTAX_STRING || value->text.size == 2 ||
        memchr(value->text.data, 0, value->text.size))
        return "This option is a string in single quotes.";
    *string = syntax_token_unquote(value, parser->tokens.arena);
    if (!string->data)
        parser->err = syntax_token_no_memory(&parser->tokens);
    return NULL;
}

static const char *envelope_set(struct syntax_statement *statement,
                                const struct syntax_token *value)
{
    statement->options.envelope =
        is_value(value, "debezium") ? SYNTAX_ENVELOPE_DEBEZIUM : SYNTAX_ENVELOPE_UPSERT;
    if (statement->object == SYNTAX_VIEW)
        return "A view has no envelope. Use CREATE SINK.";
    return is_value(value, "debezium") || is_value(value, "upsert")
               ? NULL
               : "The option envelope is 'upsert' or 'debezium'.";
}

static const char *key_format_set(struct syntax_statement *statement,
                                  const struct syntax_token *value)
{
    const struct syntax_column *column =
        statement->key_count == 1 ? column_find(statement, statement->key[0]) : NULL;
    statement->is_after_0_4 = true;
    statement->options.key_format =
        is_value(value, "binary") ? SYNTAX_FORMAT_BINARY_KEY : SYNTAX_FORMAT_TEXT_KEY;
    if (statement->key_count != 1 || (column && column->type.kind > SYNTAX_INTEGER))
        return "The option key_format needs a source whose PRIMARY KEY is one INTEGER column.";
    return is_value(value, "binary") || is_value(value, "text")
               ? NULL
               : "The option key_format is 'binary' or 'text'.";
}

static const char *table_option_set(struct syntax_statement *statement,
                                    const struct syntax_token *name,
                                    const struct syntax_token *value)
{
    struct syntax_options *options = &statement->options;
    int64_t count = 0;
    if (statement->object == SYNTAX_VIEW)
        return "A view writes its own topic. Use CREATE SINK for an Iceberg table.";
    if (is_value(name, "unencrypted"))
        return flag_set(&options->is_unencrypted, value);
    if (is_value(name, "adopt")) {
        options->has_adopt = true;
        return flag_set(&options->adopts, value);
    }
    if (is_value(name, "connector")) {
        options->connector = SYNTAX_CONNECTOR_ICEBERG;
        return is_value(value, "iceberg") ? NULL : "The only connector is 'iceberg'.";
    }
    bool is_number = text_parse_i64(syntax_token_inner(value), &count);
    options->snapshot_count = (uint32_t)count;
    return is_number && count >= 2 && count <= SYNTAX_SNAPSHOTS_MAX
               ? NULL
               : "The option snapshots is a number from 2 to 1000.";
}

/* Reads a value such as 'day(ts)'. */
static const char *partition_set(struct parser *parser)
{
    static const char *const units[] = {"", "hour hours", "day days", "month months"};
    struct syntax_options *options = &parser->statement->options;
    struct syntax_token tokens[4];
    struct slice text = SLICE_LITERAL("");
    (void)string_set(parser, &text);
    if (parser->err)
        return NULL;
    for (size_t i = 0; i < COUNT_OF(tokens); i++)
        tokens[i] = syntax_token_next(&text);
    for (enum syntax_partition by = SYNTAX_BY_HOUR; by <= SYNTAX_BY_MONTH; by++)
        options->partition_by = syntax_token_is(&tokens[0], units[by]) ? by : options->partition_by;
    if (!options->partition_by || !syntax_token_is(&tokens[1], "(") ||
        (tokens[2].kind != SYNTAX_WORD && tokens[2].kind != SYNTAX_QUOTED) ||
        !syntax_token_is(&tokens[3], ")") || syntax_token_next(&text).kind != SYNTAX_END)
        return "The option partition_by is 'hour(COLUMN)', 'day(COLUMN)' or 'month(COLUMN)'.";
    options->partition_column = syntax_token_unquote(&tokens[2], parser->tokens.arena);
    if (!options->partition_column.data)
        parser->err = syntax_token_no_memory(&parser->tokens);
    return NULL;
}

/* Like option_set(), for all options. The value is the current token. */
static const char *any_option_set(struct parser *parser, const struct syntax_token *name)
{
    struct syntax_statement *statement = parser->statement;
    struct syntax_options *options = &statement->options;
    const struct syntax_token *value = peek(parser);
    const struct syntax_token word = {.kind = SYNTAX_WORD, .text = syntax_token_inner(name)};
    int64_t number = 0;
    statement->is_extended |= !syntax_token_is(&word, "start idle on_error parallelism ttl commit");
    if (is_value(name, "time_zone"))
        return string_set(parser, &options->time_zone);
    if (is_value(name, "envelope"))
        return envelope_set(statement, value);
    if (is_value(name, "key_format"))
        return key_format_set(statement, value);
    if (is_value(name, "dialect")) {
        statement->is_after_0_4 = options->has_dialect = true;
        return syntax_dialect_parse(syntax_token_inner(value), &options->dialect)
                   ? NULL
                   : "The option dialect is 'sqlite' or 'postgres'.";
    }
    statement->is_after_0_4 |= is_value(name, "unavailable_value");
    if (statement->object == SYNTAX_SOURCE)
        return is_value(name, "unavailable_value")
                   ? string_set(parser, &options->placeholder)
                   : "The options of a source are time_zone, envelope, key_format, "
                     "unavailable_value and dialect.";
    if (syntax_token_is(&word, "connector snapshots unencrypted adopt"))
        return table_option_set(statement, name, value);
    if (is_value(name, "partition_by"))
        return partition_set(parser);
    if (is_value(name, "retention"))
        return read_duration(value, &options->retention_ms)
                   ? NULL
                   : "The option retention is a duration such as '90d'.";
    if (is_value(name, "typed_output"))
        return flag_set(&options->typed_output, value);
    if (is_value(name, "rebuild"))
        return flag_set(&options->rebuild, value);
    if (is_value(name, "subject"))
        return string_set(parser, &options->subject);
    if (is_value(name, "version")) {
        bool is_number = text_parse_i64(syntax_token_inner(value), &number);
        options->version = (int32_t)number;
        return (is_number && number >= 1 && number <= INT32_MAX) || is_value(value, "latest")
                   ? NULL
                   : "The option version is a positive number or 'latest'.";
    }
    if (!is_value(name, "format"))
        return option_set(options, name, value);
    options->encoding = is_value(value, "avro")       ? SYNTAX_ENCODING_AVRO
                        : is_value(value, "protobuf") ? SYNTAX_ENCODING_PROTOBUF
                                                      : SYNTAX_ENCODING_JSON;
    return options->encoding || is_value(value, "json")
               ? NULL
               : "The option format is 'json', 'avro' or 'protobuf'.";
}

/* Applies the limits and the defaults that depend on the connector. commit_at is 0 if that option
 * is not given. */
static void check_connector(struct parser *parser, uint32_t first, uint32_t commit_at)
{
    struct syntax_options *options = &parser->statement->options;
    if (options->commit_ms > (options->connector ? TABLE_COMMIT_MS_MAX : COMMIT_MS_MAX))
        refuse(parser, commit_at, COMMIT_RANGE);
    if (!options->connector && (options->snapshot_count || options->is_unencrypted))
        refuse(parser, first, "The options snapshots and unencrypted need connector = 'iceberg'.");
    if (!options->connector && (options->partition_by || options->has_adopt))
        refuse(parser, first, "The options partition_by and adopt need connector = 'iceberg'.");
    if (options->retention_ms && !options->partition_by)
        refuse(parser, first, "The option retention needs partition_by.");
    if (!options->connector)
        return;
    if (options->encoding || options->envelope || options->rebuild || options->parallelism > 1)
        refuse(parser, first,
               "A sink into an Iceberg table cannot have the options format, envelope, rebuild and "
               "parallelism.");
    options->typed_output = true;
    options->commit_ms = commit_at ? options->commit_ms : TABLE_COMMIT_MS_DEFAULT;
    options->snapshot_count = options->snapshot_count ? options->snapshot_count : SNAPSHOTS_DEFAULT;
}

static void take_options(struct parser *parser)
{
    struct syntax_statement *statement = parser->statement;
    uint32_t first = parser->at + 2, commit_at = 0;
    struct slice last = peek(parser)[-1].text;
    statement->options_offset = (size_t)(last.data + last.size - parser->tokens.text.data);
    if (!take(parser, "WITH"))
        return;
    require(parser, "(");
    statement->has_options = true;
    statement->options_offset = offset_here(parser);
    do {
        uint32_t at = parser->at;
        (void)take_name(parser);
        require(parser, "=");
        if (parser->err)
            return;
        const struct syntax_token *list = parser->tokens.list;
        for (uint32_t i = first; i < at; i += 4)
            if (syntax_token_alike(syntax_token_inner(&list[i]), syntax_token_inner(&list[at])))
                refuse(parser, at, "This option is given twice.");
        commit_at = is_value(&list[at], "commit") ? at : commit_at;
        const char *message = any_option_set(parser, &list[at]);
        if (message)
            refuse(parser, at, message);
        else
            parser->at++;
    } while (take(parser, ","));
    require(parser, ")");
    struct syntax_options *options = &parser->statement->options;
    options->typed_output |= options->encoding != SYNTAX_ENCODING_JSON;
    if ((options->subject.data && !options->encoding) ||
        (options->version && !options->subject.data))
        refuse(
            parser, first,
            "The option subject needs format = 'avro' or 'protobuf', and version needs subject.");
    if (options->rebuild && !parser->statement->or_replace)
        refuse(parser, first, "The option rebuild needs CREATE OR REPLACE.");
    check_connector(parser, first, commit_at);
}

/* --- statements ------------------------------------------------------------------------------- */

static void take_source(struct parser *parser)
{
    struct syntax_statement *statement = parser->statement;
    if (!syntax_token_is(peek(parser), "WITH"))
        take_columns(parser);
    take_options(parser);
    if (parser->key_at && !statement->options.envelope)
        statement->options.envelope = SYNTAX_ENVELOPE_UPSERT;
}

static void take_query(struct parser *parser)
{
    struct syntax_statement *statement = parser->statement;
    if (statement->object == SYNTAX_SINK) {
        require(parser, "INTO");
        statement->target_offset = offset_here(parser);
        statement->target = take_name(parser);
    }
    take_options(parser);
    require(parser, "AS");
    if (!syntax_token_is(peek(parser), "SELECT WITH"))
        expected(parser, "SELECT");
    const uint8_t *start = peek(parser)->text.data;
    while (!parser->err && peek(parser)->kind && !syntax_token_is(peek(parser), ";"))
        parser->at++;
    if (!parser->err) {
        struct slice last = peek(parser)[-1].text;
        statement->select = slice_make(start, (size_t)(last.data + last.size - start));
    }
}

static void take_create(struct parser *parser)
{
    struct syntax_statement *statement = parser->statement;
    statement->verb = SYNTAX_CREATE;
    statement->or_replace = take(parser, "OR");
    if (statement->or_replace)
        require(parser, "REPLACE");
    take_object(parser);
    if (statement->or_replace && statement->if_not_exists)
        refuse(parser, 0, "OR REPLACE and IF NOT EXISTS cannot be combined.");
    if (statement->object != SYNTAX_SOURCE)
        take_query(parser);
    else if (statement->is_explain)
        refuse(parser, 0, "EXPLAIN applies to materialized views and sinks.");
    else
        take_source(parser);
}

static void take_statement(struct parser *parser)
{
    struct syntax_statement *statement = parser->statement;
    statement->emit = syntax_token_strip_emit(&parser->tokens);
    statement->is_explain = take(parser, "EXPLAIN");
    if (take(parser, "CREATE")) {
        take_create(parser);
    } else if (take(parser, "DROP")) {
        statement->verb = SYNTAX_DROP;
        take_object(parser);
    } else {
        require(parser, "ALTER");
        take_object(parser);
        if (statement->object == SYNTAX_SOURCE)
            refuse(parser, 1, "To change a source, use CREATE OR REPLACE SOURCE.");
        statement->verb = take(parser, "PAUSE") ? SYNTAX_PAUSE : SYNTAX_RESUME;
        if (statement->verb == SYNTAX_RESUME && !take(parser, "RESUME"))
            expected(parser, "PAUSE or RESUME");
    }
    if (syntax_token_is(peek(parser), ";"))
        refuse(parser, parser->at, "Only one statement is allowed per query.");
    if (peek(parser)->kind || (statement->emit && !statement->select.data))
        expected(parser, "the end of the statement");
}

enum err syntax_parse(struct arena *arena, struct slice text, struct syntax_statement *out,
                      struct syntax_error *error)
{
    struct syntax_statement statement = {
        .text = arena_copy(arena, slice_or_empty(text)),
        .options = {.idle_ms = 10000, .commit_ms = COMMIT_MS_DEFAULT, .parallelism = 1}};
    struct parser parser = {.tokens = {.text = statement.text, .arena = arena, .error = error},
                            .statement = &statement};
    if (!statement.text.data)
        return syntax_token_no_memory(&parser.tokens);
    if (syntax_is_definition(statement.text) && !(parser.err = syntax_token_list(&parser.tokens)))
        take_statement(&parser);
    for (parser.at = 0; !parser.err && parser.at < parser.tokens.count &&
                        peek(&parser)->text.data != statement.select.data;
         parser.at++)
        if (syntax_token_is_misread(peek(&parser)))
            statement.misread_offset = offset_here(&parser);
    if (!parser.err)
        *out = statement;
    return parser.err;
}
