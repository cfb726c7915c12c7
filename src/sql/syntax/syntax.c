// Parses CREATE, ALTER, REFRESH and DROP.
// SPDX-License-Identifier: Apache-2.0
#include "sql/syntax/syntax.h"

#include "sql/syntax/function.h"
#include "sql/syntax/option.h"
#include "sql/syntax/type.h"

#define COMMIT_MS_DEFAULT       100
#define COMMIT_MS_MAX           30000
#define TABLE_COMMIT_MS_DEFAULT 60000
#define TABLE_COMMIT_MS_MAX     3600000
#define SNAPSHOTS_DEFAULT       100

bool syntax_is_definition(struct slice text)
{
    struct syntax_token first = syntax_token_next(&text), second = syntax_token_next(&text);
    return syntax_token_is(&first, "CREATE ALTER DROP REFRESH") ||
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

/* As in a SELECT, every name of a database means the same one. */
static struct slice take_qualified(struct parser *parser)
{
    const struct syntax_token *first = peek(parser);
    uint32_t size = !syntax_token_is(first + 1, ".") ? 0 : syntax_token_is(first + 3, ".") ? 4 : 2;
    if (size > 0 && !parser->err && syntax_option_is(first + size - 2, "public")) {
        parser->at += size;
        parser->statement->is_extended = true;
    } else if (size == 4) {
        refuse(parser, parser->at + 2,
               "The only schema is public. Put a name that contains . in double quotes.");
    }
    return take_name(parser);
}

static size_t end_of_previous(const struct parser *parser)
{
    struct slice last = peek(parser)[-1].text;
    return parser->err ? 0 : (size_t)(last.data + last.size - parser->tokens.text.data);
}

static void refuse_object(struct parser *parser)
{
    if (parser->err)
        return;
    bool creates = parser->statement->verb == SYNTAX_CREATE;
    if (creates && syntax_token_is(peek(parser), "TABLE TEMP TEMPORARY UNLOGGED"))
        refuse(parser, parser->at,
               "Topics are read-only in SQL, so there is no CREATE TABLE. CREATE SOURCE declares "
               "the columns of a topic, and CREATE MATERIALIZED VIEW stores the rows of a query.");
    else if (creates && syntax_token_is(peek(parser), "SCHEMA"))
        refuse(parser, parser->at, "The only schema is public. Use a prefix in names instead.");
    expected(parser,
             "SOURCE, VIEW, MATERIALIZED VIEW, SINK or FUNCTION. Topics themselves are read-only");
    parser->tokens.error->fault = SYNTAX_FAULT_READ_ONLY;
}

/* PostgreSQL also renames a view with ALTER TABLE. */
static bool renames_table(const struct parser *parser)
{
    const struct syntax_token *end = parser->tokens.list + parser->tokens.count;
    return parser->tokens.count > 3 && syntax_token_is(peek(parser) - 1, "ALTER") &&
           syntax_token_is(end - 3, "RENAME") && syntax_token_is(end - 2, "TO");
}

static void take_object(struct parser *parser)
{
    struct syntax_statement *statement = parser->statement;
    if (take(parser, "SOURCE")) {
        statement->object = SYNTAX_SOURCE;
    } else if (take(parser, "SINK")) {
        statement->object = SYNTAX_SINK;
    } else if (take(parser, "MATERIALIZED")) {
        statement->object = SYNTAX_VIEW;
        require(parser, "VIEW");
    } else if (take(parser, renames_table(parser) ? "VIEW TABLE" : "VIEW")) {
        statement->object = SYNTAX_PLAIN_VIEW;
    } else {
        refuse_object(parser);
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
    statement->target = statement->name = take_qualified(parser);
    statement->name_end = end_of_previous(parser);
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
        if (syntax_option_is(peek(parser), names[format]))
            column->format = (enum syntax_format)format;
    enum syntax_type kind = column->type.kind;
    bool fits = kind == SYNTAX_TIMESTAMP || kind == SYNTAX_DATE;
    if (column->format >= SYNTAX_FORMAT_BASE64)
        fits = kind == SYNTAX_BLOB ||
               (kind == SYNTAX_DECIMAL && column->format == SYNTAX_FORMAT_BASE64);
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
            column.json_type = slice_make(start, (size_t)(last.data + last.size - start));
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
    if (syntax_option_column(statement, column.name))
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
        const struct syntax_column *column = syntax_option_column(statement, statement->key[i]);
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
    const struct syntax_column *time = syntax_option_column(statement, statement->time_column);
    if (!time || (time->type.kind != SYNTAX_INTEGER && time->type.kind != SYNTAX_TIMESTAMP &&
                  time->type.kind != SYNTAX_ANY))
        refuse(parser, time_at,
               "A WATERMARK needs a column of type TIMESTAMP or INTEGER, or _timestamp.");
}

/* --- options ---------------------------------------------------------------------------------- */

/* With messages, the default start would act on all history, so the statement must choose. */
static void check_external(struct parser *parser, uint32_t first)
{
    struct syntax_options *options = &parser->statement->options;
    bool is_database = options->connector == SYNTAX_CONNECTOR_POSTGRES;
    if (is_database && (options->envelope || !options->endpoint.data))
        refuse(parser, first,
               "A sink into PostgreSQL needs the option endpoint, and cannot have an envelope.");
    if (options->encoding || options->rebuild || options->parallelism > 1)
        refuse(parser, first,
               "With this connector a sink cannot have the options format, rebuild and "
               "parallelism.");
    if (!options->has_start && !is_database)
        refuse(
            parser, first,
            "A sink that sends messages needs the option start: 'latest' sends only new rows, and "
            "'earliest' also sends all existing ones.");
    options->typed_output = true;
}

/* Applies the limits and the defaults that depend on the connector. commit_at is 0 if that option
 * is not given. */
static void check_connector(struct parser *parser, uint32_t first, uint32_t commit_at)
{
    struct syntax_options *options = &parser->statement->options;
    bool is_table = options->connector == SYNTAX_CONNECTOR_ICEBERG;
    if (options->commit_ms > (is_table ? TABLE_COMMIT_MS_MAX : COMMIT_MS_MAX))
        refuse(parser, commit_at, SYNTAX_OPTION_COMMIT_RANGE);
    if (!is_table && (options->snapshot_count || options->is_unencrypted))
        refuse(parser, first, "The options snapshots and unencrypted need connector = 'iceberg'.");
    if (!is_table && (options->partition_by || options->has_adopt))
        refuse(parser, first, "The options partition_by and adopt need connector = 'iceberg'.");
    if (options->retention_ms && !options->partition_by)
        refuse(parser, first, "The option retention needs partition_by.");
    if (options->connector && !is_table)
        check_external(parser, first);
    if (options->batch_count && options->connector != SYNTAX_CONNECTOR_HTTP)
        refuse(parser, first, "The option batch needs connector = 'http'.");
    if (options->endpoint.data && options->connector != SYNTAX_CONNECTOR_POSTGRES)
        refuse(parser, first, "The option endpoint needs connector = 'postgres'.");
    if ((options->has_on_delete || options->has_on_conflict) &&
        options->connector != SYNTAX_CONNECTOR_POSTGRES)
        refuse(parser, first, "The options on_delete and on_conflict need connector = 'postgres'.");
    if (!is_table)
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
    statement->options_offset = end_of_previous(parser);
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
        commit_at = syntax_option_is(&list[at], "commit") ? at : commit_at;
        const char *message = syntax_option_set(statement, &list[at], parser->tokens.arena);
        if (message && !message[0])
            parser->err = syntax_token_no_memory(&parser->tokens);
        else if (message)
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
    if (options->keeps_old_rows && !parser->statement->or_replace)
        refuse(parser, first, "The option keep_old_rows needs CREATE OR REPLACE.");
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

static void take_column_names(struct parser *parser)
{
    size_t start = offset_here(parser);
    if (!take(parser, "("))
        return;
    do
        (void)take_name(parser);
    while (take(parser, ","));
    require(parser, ")");
    if (!parser->err)
        parser->statement->column_names =
            slice_make(parser->tokens.text.data + start, end_of_previous(parser) - start);
}

static void take_select(struct parser *parser)
{
    const struct syntax_token *list = parser->tokens.list;
    uint32_t first = parser->at;
    if (!syntax_token_is(peek(parser), "SELECT WITH ("))
        expected(parser, "SELECT");
    parser->statement->is_extended |= syntax_token_is(peek(parser), "(");
    while (!parser->err && peek(parser)->kind && !syntax_token_is(peek(parser), ";"))
        parser->at++;
    if (parser->err)
        return;
    uint32_t last = parser->at - 1;
    for (; list[first].last == last && first + 1 < last; last--) /* parentheses enclose it */
        first++;
    const uint8_t *start = list[first].text.data;
    parser->statement->select =
        slice_make(start, (size_t)(list[last].text.data + list[last].text.size - start));
}

static void take_query(struct parser *parser)
{
    struct syntax_statement *statement = parser->statement;
    if (statement->object == SYNTAX_SINK) {
        require(parser, "INTO");
        statement->target_offset = offset_here(parser);
        statement->target = take_qualified(parser);
    }
    if (statement->object == SYNTAX_PLAIN_VIEW)
        take_column_names(parser);
    take_options(parser);
    require(parser, "AS");
    take_select(parser);
    if (statement->object == SYNTAX_PLAIN_VIEW && statement->emit)
        refuse(parser, 0, "EMIT needs a MATERIALIZED VIEW. A plain view runs when it is read.");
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
    if (statement->is_explain && !syntax_is_continuous(statement))
        refuse(parser, 0, "EXPLAIN applies to materialized views and sinks.");
    else if (statement->object == SYNTAX_SOURCE)
        take_source(parser);
    else
        take_query(parser);
}

static void take_alter(struct parser *parser)
{
    struct syntax_statement *statement = parser->statement;
    take_object(parser);
    if (statement->object == SYNTAX_SOURCE)
        refuse(parser, 1, "To change a source, use CREATE OR REPLACE SOURCE.");
    if (statement->object == SYNTAX_PLAIN_VIEW) {
        statement->verb = SYNTAX_RENAME;
        if (!take(parser, "RENAME") || !take(parser, "TO"))
            expected(parser, "RENAME TO. Only a MATERIALIZED VIEW can be paused");
        statement->target_offset = offset_here(parser);
        statement->target = take_name(parser);
        return;
    }
    if (syntax_token_is(peek(parser), "RENAME"))
        refuse(parser, parser->at,
               "Only a plain view can be renamed. Drop this query, and create it again.");
    statement->verb = take(parser, "PAUSE") ? SYNTAX_PAUSE : SYNTAX_RESUME;
    if (statement->verb == SYNTAX_RESUME && !take(parser, "RESUME"))
        expected(parser, "PAUSE or RESUME");
}

static void take_refresh(struct parser *parser)
{
    struct syntax_statement *statement = parser->statement;
    statement->verb = SYNTAX_REFRESH;
    statement->object = SYNTAX_VIEW;
    require(parser, "MATERIALIZED");
    require(parser, "VIEW");
    if (syntax_token_is_name(peek(parser) + 1))
        (void)take(parser, "CONCURRENTLY"); /* readers are never blocked */
    statement->name_offset = offset_here(parser);
    statement->name = take_qualified(parser);
    if (take(parser, "WITH"))
        require(parser, "DATA");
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
        statement->cascades = !take(parser, "RESTRICT") && take(parser, "CASCADE");
    } else if (take(parser, "REFRESH")) {
        take_refresh(parser);
    } else {
        require(parser, "ALTER");
        take_alter(parser);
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
    if (syntax_function_is(statement.text))
        parser.err = syntax_function_parse(arena, &statement, error);
    else if (syntax_is_definition(statement.text) &&
             !(parser.err = syntax_token_list(&parser.tokens)))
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
