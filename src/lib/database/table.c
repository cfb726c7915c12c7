// Reads the description of a table from the catalog, and refuses a table that cannot work.
// SPDX-License-Identifier: Apache-2.0
//
// The names of a target are parameters here. Statements get only names that the server has quoted.
#include "lib/database/table.h"

#include "lib/base/slice_prefix.h"

#define TABLE_SQL                                                                                  \
    "SELECT format('%I.%I', n.nspname, c.relname),"                                                \
    " format('%s%I.%I', CASE c.relkind WHEN 'r' THEN 'ONLY ' END, n.nspname, c.relname),"          \
    " format('%I.%I', n.nspname, $3::text), p.oid IS NOT NULL, c.relname = $3::text,"              \
    " (SELECT min(relname) FROM pg_class WHERE oid = ANY (tree.list || p.oid)"                     \
    " AND relpersistence <> 'p'),"                                                                 \
    " c.relhasrules OR EXISTS (SELECT FROM pg_trigger WHERE tgrelid = ANY (tree.list)"             \
    " AND NOT tgisinternal),"                                                                      \
    " has_any_column_privilege(c.oid, 'SELECT') AND NOT c.relrowsecurity,"                         \
    " EXISTS (SELECT FROM pg_index WHERE indrelid = ANY (tree.list) AND NOT indimmediate)"         \
    " FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace"                               \
    " LEFT JOIN pg_class p ON p.relnamespace = n.oid AND p.relname = $3::name,"                    \
    " LATERAL (SELECT c.oid || ARRAY(SELECT relid::oid FROM pg_partition_tree(c.oid))) tree "      \
    "(list)"                                                                                       \
    " WHERE c.relkind IN ('r', 'p')"                                                               \
    " AND c.oid = to_regclass(concat_ws('.', quote_ident($1), quote_ident($2)))"
enum {
    TABLE,
    ONLY,
    PROGRESS,
    HAS_PROGRESS,
    IS_PROGRESS,
    UNLOGGED,
    HAS_TRIGGERS,
    SHOWS_ANY_ROW,
    HAS_DEFERRABLE
};

/* The recursion finds the type below all domains, which can add NOT NULL and a default. */
#define COLUMNS_SQL                                                                                \
    "WITH RECURSIVE c (name, number, type, modifier, generated, required, filled) AS ("            \
    "SELECT attname, attnum, atttypid, atttypmod, attgenerated <> '', attnotnull,"                 \
    " atthasdef OR attidentity <> '' FROM pg_attribute"                                            \
    " WHERE attrelid = $1::regclass AND attnum > 0 AND NOT attisdropped UNION ALL"                 \
    " SELECT name, number, typbasetype, typtypmod, generated, required OR typnotnull,"             \
    " filled OR typdefaultbin IS NOT NULL FROM c, LATERAL (SELECT * FROM pg_type"                  \
    " WHERE oid = type AND typtype = 'd' LIMIT 1) d)"                                              \
    " SELECT name, quote_ident(name), number, typname, typcategory, format_type(type, -1),"        \
    " format_type(type, modifier), modifier, generated, required, filled,"                         \
    " has_column_privilege($1::regclass, number, 'INSERT') FROM c, LATERAL (SELECT * FROM pg_type" \
    " WHERE oid = type AND typtype <> 'd' LIMIT 1) t ORDER BY number"
enum {
    NAME,
    QUOTED,
    NUMBER,
    TYPE_NAME,
    CATEGORY,
    TYPE,
    FULL_TYPE,
    MODIFIER,
    IS_GENERATED,
    IS_REQUIRED,
    HAS_DEFAULT,
    MAY_INSERT
};

/* NULL is unequal to itself, so a key that could be NULL would add a row with each change. */
#define INDEX_SQL                                                                                  \
    "SELECT 1 FROM pg_index i, LATERAL (SELECT (i.indkey::int2[])[0:i.indnkeyatts - 1]) k (list)"  \
    " WHERE i.indrelid = $1::regclass AND i.indisunique AND i.indisvalid AND i.indimmediate"       \
    " AND i.indpred IS NULL AND k.list @> $2::int2[] AND k.list <@ $2::int2[]"                     \
    " AND NOT EXISTS (SELECT FROM pg_attribute a"                                                  \
    " WHERE a.attrelid = i.indrelid AND a.attnum = ANY (k.list) AND NOT a.attnotnull)"

#define CHECK_SQL                                                                                  \
    "SELECT FROM pg_constraint WHERE conrelid = $1::regclass AND conname = $2::name"               \
    " AND NOT conkey <@ $3::int2[]"

/* A partition numbers its columns by itself, so any reference to one counts. */
#define REFERENCES_SQL                                                                             \
    "SELECT FROM pg_constraint WHERE confrelid = $1::regclass AND NOT confkey <@ $2::int2[]"       \
    " OR conparentid = 0 AND confrelid IN (SELECT relid FROM pg_partition_tree($1::regclass)"      \
    " WHERE level > 0)"

struct describing {
    struct database_table *table;
    const struct database_link *link; /* has the result of COLUMNS_SQL */
    const struct database_target *target;
    bool *is_own; /* for each of its rows */
    struct diag *diag;
};

static const char *value_keep(struct database_table *table, const struct database_link *link,
                              size_t row, int column)
{
    return (const char *)arena_copy(&table->arena,
                                    slice_text(database_link_value(link, row, column)))
        .data;
}

void database_table_deinit(struct database_table *table)
{
    arena_deinit(&table->arena);
    text_deinit(&table->key_numbers);
    text_deinit(&table->own_numbers);
    *table = (struct database_table){0};
}

enum err database_table_find(struct database_table *table, struct database_link *link,
                             const struct database_target *target, struct diag *diag)
{
    database_table_deinit(table);
    const char *dot = strchr(target->table, '.');
    struct slice schema = arena_copy(
        &table->arena, slice_make(target->table, dot ? (size_t)(dot - target->table) : 0));
    const char *const parameters[] = {dot ? (const char *)schema.data : NULL,
                                      dot ? dot + 1 : target->table, DATABASE_PROGRESS_TABLE};
    enum err err =
        schema.data ? database_link_query(link, TABLE_SQL, parameters, COUNT_OF(parameters), diag)
                    : ERR_NO_MEMORY;
    if (err)
        return err;
    if (database_link_row_count(link) == 0 || database_link_is_true(link, 0, IS_PROGRESS)) {
        diag_set(diag, "The endpoint %s has no table %s that a sink can write.",
                 (const char *)target->endpoint->name.data, target->table);
        return ERR_INVALID;
    }
    if (*database_link_value(link, 0, UNLOGGED)) {
        diag_set(diag,
                 "The table %s is UNLOGGED, so a crash of PostgreSQL would silently empty it. "
                 "Change that with ALTER TABLE ... SET LOGGED.",
                 database_link_value(link, 0, UNLOGGED));
        return ERR_INVALID;
    }
    table->name = value_keep(table, link, 0, TABLE);
    table->only_name = value_keep(table, link, 0, ONLY);
    table->progress = value_keep(table, link, 0, PROGRESS);
    table->has_progress = database_link_is_true(link, 0, HAS_PROGRESS);
    table->has_triggers = database_link_is_true(link, 0, HAS_TRIGGERS);
    table->has_deferrable = database_link_is_true(link, 0, HAS_DEFERRABLE);
    table->shows_any_row = database_link_is_true(link, 0, SHOWS_ANY_ROW);
    return table->name && table->only_name && table->progress ? ERR_OK : ERR_NO_MEMORY;
}

/* --- types ------------------------------------------------------------------------------------ */

/* The list begins and ends with a space. */
static bool is_one_of(const char *type, const char *list)
{
    size_t size = strlen(type);
    for (const char *at = list; (at = strstr(at + 1, type));)
        if (at[-1] == ' ' && at[size] == ' ')
            return true;
    return false;
}

static enum database_table_form form_of(const char *type)
{
    return is_one_of(type, " json jsonb ")       ? DATABASE_TABLE_JSON
           : is_one_of(type, " int2 int4 int8 ") ? DATABASE_TABLE_INTEGER
           : strcmp(type, "interval") == 0       ? DATABASE_TABLE_INTERVAL
           : strcmp(type, "bytea") == 0          ? DATABASE_TABLE_BYTES
                                                 : DATABASE_TABLE_TEXT;
}

/* Returns true if the type reads no value of this kind. category is that of pg_type. */
static bool refuses_kind(const char *type, char category, enum database_kind kind)
{
    if (kind == DATABASE_ANY)
        return false;
    if (category == 'A' || strcmp(type, "uuid") == 0)
        return true;
    if (kind == DATABASE_NUMBER)
        return is_one_of(type, " timestamp timestamptz ");
    return category == 'N' || category == 'T' || category == (kind == DATABASE_TIME ? 'B' : 'D');
}

/* Returns the digits after the point that the type keeps of this kind, or INT32_MAX. */
static int64_t scale_of(const char *type, int64_t modifier, enum database_kind kind)
{
    if (modifier >= 0 && kind == DATABASE_TIME && is_one_of(type, " timestamp timestamptz "))
        return modifier;
    if (modifier >= 0 && kind == DATABASE_NUMBER && strcmp(type, "numeric") == 0)
        return (((modifier - 4) & 0x7ff) ^ 0x400) - 0x400; /* 11 bits with a sign */
    return INT32_MAX;
}

static enum err type_check(const struct describing *describing, size_t row, int64_t modifier)
{
    static const char *const kinds[] = {
        [DATABASE_NUMBER] = "numbers", [DATABASE_BOOLEAN] = "booleans", [DATABASE_TIME] = "times"};
    const struct database_table *table = describing->table;
    const struct database_table_column *column = &table->columns[table->column_count - 1];
    const struct database_type *given = &describing->target->types[table->column_count - 1];
    const char *type = database_link_value(describing->link, row, TYPE_NAME);
    const char *full_type = database_link_value(describing->link, row, FULL_TYPE);
    if (refuses_kind(type, *database_link_value(describing->link, row, CATEGORY), given->kind))
        diag_set(describing->diag,
                 "The column %s of %s has the type %s, but the query gives it %s. Change the "
                 "column, or add a CAST to the query.",
                 column->name, describing->target->table, full_type, kinds[given->kind]);
    else if (column->is_key && given->scale > scale_of(type, modifier, given->kind))
        diag_set(describing->diag,
                 "The key column %s of %s has the type %s, but the query's values have %d digits "
                 "after the point, so different keys could share a row. Give the column as many.",
                 column->name, describing->target->table, full_type, given->scale);
    else
        return ERR_OK;
    return ERR_INVALID;
}

/* --- columns ---------------------------------------------------------------------------------- */

/* Prefers the exact name, and otherwise ignores case. Returns SIZE_MAX if there is none. */
static size_t row_find(const struct database_link *link, struct slice name)
{
    size_t found = SIZE_MAX;
    for (size_t row = 0; row < database_link_row_count(link); row++) {
        const char *own = database_link_value(link, row, NAME);
        if (slice_equal_text(name, own))
            return row;
        if (strlen(own) == name.size && slice_has_prefix_nocase(name, own))
            found = row;
    }
    return found;
}

static void number_add(struct text *numbers, const struct database_link *link, size_t row)
{
    text_add_format(numbers, "%s%s", numbers->size > 0 ? "," : "{",
                    database_link_value(link, row, NUMBER));
}

/* Returns a type that keeps the values which this one may round or cut, or NULL. */
static const char *exact_type_of(const char *type)
{
    return is_one_of(type, " float4 float8 money oid ")      ? "numeric"
           : is_one_of(type, " char name ")                  ? "text"
           : is_one_of(type, " date timestamp timestamptz ") ? "timestamptz"
           : is_one_of(type, " time timetz ")                ? "timetz"
           : strcmp(type, "interval") == 0                   ? "interval"
                                                             : NULL;
}

static bool key_note(const struct describing *describing, size_t row, int64_t modifier)
{
    struct database_table *table = describing->table;
    struct database_table_column *column = &table->columns[table->column_count - 1];
    const char *type = database_link_value(describing->link, row, TYPE_NAME);
    const char *exact_type = exact_type_of(type);
    column->is_key = true;
    table->key_count++;
    number_add(&table->key_numbers, describing->link, row);
    if (modifier < 0 && !exact_type)
        return true;
    table->has_rounded_key = true;
    column->exact_type = exact_type ? exact_type : column->type;
    column->is_printed = is_one_of(type, " float4 float8 oid ");
    column->has_microseconds = is_one_of(column->exact_type, " timestamptz timetz interval ");
    column->rounded_type = value_keep(table, describing->link, row, FULL_TYPE);
    return column->rounded_type != NULL;
}

static enum err column_match(const struct describing *describing)
{
    struct database_table *table = describing->table;
    const struct database_link *link = describing->link;
    const struct database_target *target = describing->target;
    struct slice name = target->columns[table->column_count];
    struct database_table_column *column = &table->columns[table->column_count++];
    size_t row = row_find(link, name);
    int64_t modifier;
    if (row == SIZE_MAX || !database_link_is_true(link, row, MAY_INSERT) ||
        database_link_is_true(link, row, IS_GENERATED)) {
        diag_set(describing->diag, "The table %s has no column %.*s%s.", target->table,
                 (int)name.size, (const char *)name.data,
                 row == SIZE_MAX ? "" : " into which the endpoint's user may insert");
        return ERR_INVALID;
    }
    describing->is_own[row] = true;
    *column = (struct database_table_column){
        .name = value_keep(table, link, row, QUOTED),
        .plain_name = value_keep(table, link, row, NAME),
        .type = value_keep(table, link, row, TYPE),
        .form = form_of(database_link_value(link, row, TYPE_NAME)),
        .is_required = database_link_is_true(link, row, IS_REQUIRED),
        .has_default = database_link_is_true(link, row, HAS_DEFAULT)};
    if (!text_parse_i64(slice_text(database_link_value(link, row, MODIFIER)), &modifier))
        return ERR_CORRUPT;
    for (size_t i = 0; i < target->key_count && !column->is_key; i++)
        if (slice_equal(target->keys[i], name) && !key_note(describing, row, modifier))
            return ERR_NO_MEMORY;
    if (!column->name || !column->plain_name || !column->type)
        return ERR_NO_MEMORY;
    return target->types ? type_check(describing, row, modifier) : ERR_OK;
}

/* A sink with keys can still update the rows of a table into which it cannot insert. */
static enum err further_note(const struct describing *describing, size_t row)
{
    struct database_table *table = describing->table;
    const struct database_link *link = describing->link;
    if (describing->is_own[row] || database_link_is_true(link, row, IS_GENERATED)) {
        number_add(&table->own_numbers, link, row);
        return ERR_OK;
    }
    table->has_unfilled |= database_link_is_true(link, row, IS_REQUIRED) &&
                           !database_link_is_true(link, row, HAS_DEFAULT);
    if (table->key_count == 0 && !table->has_triggers && table->has_unfilled) {
        diag_set(describing->diag,
                 "The query only adds rows, but lacks the column %s of %s, which has NOT NULL and "
                 "no default. Select that column, or give it a default.",
                 database_link_value(link, row, QUOTED), describing->target->table);
        return ERR_INVALID;
    }
    if (!table->further_column)
        table->further_column = value_keep(table, link, row, QUOTED);
    return table->further_column ? ERR_OK : ERR_NO_MEMORY;
}

static enum err index_check(const struct database_table *table, struct database_link *link,
                            const struct database_target *target, struct diag *diag)
{
    const char *const parameters[] = {table->name, table->key_numbers.data};
    enum err err = database_link_query(link, INDEX_SQL, parameters, COUNT_OF(parameters), diag);
    if (err || database_link_row_count(link) > 0)
        return err;
    struct text names = {0};
    for (size_t i = 0; i < table->column_count; i++)
        if (table->columns[i].is_key)
            text_add_format(&names, "%s%s", names.size ? ", " : "", table->columns[i].name);
    diag_set(diag,
             "The rows of this query change, so the table %s needs PRIMARY KEY (%s), or a unique "
             "index on these columns with NOT NULL. Neither may be DEFERRABLE.",
             target->table, names.failed ? "..." : names.data);
    text_deinit(&names);
    return ERR_INVALID;
}

enum err database_table_describe(struct database_table *table, struct database_link *link,
                                 const struct database_target *target, struct diag *diag)
{
    CHECK(table->name && !table->columns);
    enum err err = database_link_query(link, COLUMNS_SQL, &table->name, 1, diag);
    if (err)
        return err;
    size_t row_count = database_link_row_count(link);
    const struct describing describing = {
        table, link, target, arena_alloc_array(&table->arena, row_count, sizeof(bool)), diag};
    table->columns =
        arena_alloc_array(&table->arena, target->column_count, sizeof(*table->columns));
    err = table->columns && describing.is_own ? ERR_OK : ERR_NO_MEMORY;
    while (!err && table->column_count < target->column_count)
        err = column_match(&describing);
    if (!err && (table->column_count == 0 || table->key_count != target->key_count))
        return ERR_CORRUPT;
    for (size_t row = 0; row < row_count && !err; row++)
        err = further_note(&describing, row);
    text_add_text(&table->key_numbers, "}");
    text_add_text(&table->own_numbers, "}");
    if (table->key_numbers.failed || table->own_numbers.failed)
        return ERR_NO_MEMORY;
    return err || table->key_count == 0 ? err : index_check(table, link, target, diag);
}

/* --- questions after a refusal ---------------------------------------------------------------- */

enum err database_table_checks_further(const struct database_table *table,
                                       struct database_link *link, const char *constraint,
                                       bool *out, struct diag *diag)
{
    const char *const parameters[] = {table->name, constraint, table->own_numbers.data};
    enum err err = database_link_query(link, CHECK_SQL, parameters, COUNT_OF(parameters), diag);
    if (!err)
        *out = database_link_row_count(link) > 0;
    return err;
}

enum err database_table_may_release(const struct database_table *table, struct database_link *link,
                                    bool *out, struct diag *diag)
{
    const char *const parameters[] = {table->name, table->key_numbers.data};
    bool has_nullable = false;
    for (size_t i = 0; i < table->column_count; i++)
        has_nullable |= !table->columns[i].is_required;
    enum err err =
        database_link_query(link, REFERENCES_SQL, parameters, COUNT_OF(parameters), diag);
    if (!err)
        *out = has_nullable && !table->has_triggers && database_link_row_count(link) == 0;
    return err;
}
