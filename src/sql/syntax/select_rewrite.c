// Rewrites intervals as numbers, and windows and LATEST as subqueries.
// SPDX-License-Identifier: Apache-2.0
#include <inttypes.h>

#include "sql/syntax/select.h"

static void write_blanks(const struct syntax_select *select, uint32_t at, struct text *out)
{
    const struct syntax_token *token = &select->tokens.list[at];
    const uint8_t *start =
        at ? token[-1].text.data + token[-1].text.size : select->tokens.text.data;
    text_add(out, slice_make(start, (size_t)(token->text.data - start)));
}

void syntax_select_write(const struct syntax_select *select, uint32_t at, struct text *out)
{
    const struct syntax_token *token = &select->tokens.list[at];
    write_blanks(select, at, out);
    if (token->kind == SYNTAX_INTERVAL)
        text_add_format(out, "%" PRId64 " ", token->interval_ms);
    else
        text_add(out, token->text);
}

bool syntax_select_names(const struct syntax_select *select, const char *name)
{
    for (uint32_t i = 0; i < select->tokens.count; i++)
        if (syntax_token_is_name(&select->tokens.list[i]) &&
            syntax_token_alike(syntax_token_inner(&select->tokens.list[i]), slice_text(name)))
            return true;
    return false;
}

/* In these templates, $n is the topic, $t its time column, $s the size, $d the slide, $c the number
 * of slides in a window, $k the keys of a session, $r the key of a row, $l the test for a row that
 * a lookup has found, and $h the hidden columns that the query names. A row whose time is not an
 * integer is in no window. A topic may have fields named like the window's columns, such as those
 * of a view; the columns come first so that they take the names. */
#define FLOOR    "$t - ($t % $d + $d) % $d"
#define HAS_TIME " WHERE typeof($t) = 'integer'"
static const char *const templates[] = {
    [SYNTAX_TABLE_LATEST] =
        "(SELECT *$h FROM $n WHERE $l(+_partition, +_offset) IN (SELECT _p, _o FROM (SELECT _p, "
        "_o, "
        "max(printf('%020d%010d', _t, _p)) FROM (SELECT $r AS _k, _partition AS _p, "
        "max(_offset) AS _o, _timestamp AS _t FROM $n WHERE _raw_key IS NOT NULL GROUP BY "
        "$r, _partition) GROUP BY _k))) AND _raw_value IS NOT NULL)",
    [SYNTAX_TABLE_TUMBLE] =
        "(SELECT " FLOOR " AS window_start, " FLOOR " + $s AS window_end, *$h FROM $n" HAS_TIME ")",
    [SYNTAX_TABLE_HOP] =
        "(WITH RECURSIVE _hops(_hop) AS (SELECT 0 UNION ALL SELECT _hop + 1 FROM _hops WHERE _hop "
        "+ 1 < $c) SELECT " FLOOR " - _hop * $d AS window_start, " FLOOR
        " - _hop * $d + $s AS window_end, $n.*$h FROM $n CROSS JOIN _hops" HAS_TIME ")",
    /* A row begins a session if no row precedes it within the gap, and ends one likewise. */
    [SYNTAX_TABLE_SESSION] =
        "(SELECT max(iif(_before IS NULL OR $t - _before > $s, $t, NULL)) OVER ($k ORDER BY $t) AS "
        "window_start, min(iif(_after IS NULL OR _after - $t > $s, $t, NULL)) OVER ($k ORDER BY $t "
        "DESC) + $s AS window_end, * FROM (SELECT *$h, lag($t) OVER ($k ORDER BY $t) AS _before, "
        "lead($t) OVER ($k ORDER BY $t) AS _after FROM $n" HAS_TIME "))",
};

struct rewrite {
    const struct syntax_select *select;
    struct text *out;
    char hidden[64]; /* for $h */
};

static void write_variable(const struct rewrite *rewrite, const struct syntax_table *table,
                           char letter)
{
    const struct syntax_token *list = rewrite->select->tokens.list;
    struct text *out = rewrite->out;
    switch (letter) {
    case 'n':
    case 't':
        text_add(out, list[letter == 'n' ? table->name_at : table->time_at].text);
        break;
    case 's':
    case 'd':
        text_add_format(out, "%" PRId64, letter == 's' ? table->size_ms : table->slide_ms);
        break;
    case 'c':
        text_add_format(out, "%" PRId64, table->size_ms / table->slide_ms);
        break;
    case 'k':
        text_add_text(out, table->keys.end ? "PARTITION BY " : "");
        for (uint32_t at = table->keys.begin; at < table->keys.end; at++)
            text_add(out, list[at].text);
        break;
    case 'r':
        text_add_text(out, table->row_key ? table->row_key : "_raw_key");
        break;
    case 'l':
        /* The first condition shows the topic that it is read as a table. SQLite evaluates the
         * subquery after OR only when a row needs it. */
        if (rewrite->select->has_lookups && !table->body)
            text_add_text(out, "`" SYNTAX_LOOKED_UP "` >= 0 AND (`" SYNTAX_LOOKED_UP "` OR ");
        else
            text_add_text(out, "(");
        break;
    case 'h':
        text_add_text(out, table->body ? "" : rewrite->hidden);
        break;
    default:
        text_add_format(out, "$%c", letter);
    }
}

static void write_table(const struct rewrite *rewrite, const struct syntax_table *table)
{
    write_blanks(rewrite->select, table->range.begin, rewrite->out);
    for (const char *at = templates[table->kind]; *at; at++)
        if (*at == '$')
            write_variable(rewrite, table, *++at);
        else
            text_add(rewrite->out, slice_make(at, 1));
    if (table->alias_at == table->name_at) {
        text_add_text(rewrite->out, " AS ");
        write_variable(rewrite, table, 'n');
        text_add_text(rewrite->out, " ");
    }
}

/* Stops when the output is longer than size_max, and returns the token that was written last. */
static uint32_t write_all(const struct syntax_select *select, size_t size_max, struct text *out)
{
    static const char *const hidden[] = {", _raw_key", ", _raw_value", ", _raw_headers",
                                         ", _time_types"};
    struct rewrite rewrite = {.select = select, .out = out};
    const struct syntax_table *table = select->tables;
    for (size_t i = 0; i < COUNT_OF(hidden); i++)
        if (syntax_select_names(select, hidden[i] + 2))
            memcpy(rewrite.hidden + strlen(rewrite.hidden), hidden[i], strlen(hidden[i]));
    for (uint32_t at = 0; at < select->tokens.count; at++) {
        while (table && (table->range.begin < at || table->kind == SYNTAX_TABLE_TOPIC ||
                         table->kind >= SYNTAX_TABLE_SUBQUERY))
            table = table->next;
        bool is_table = table && table->range.begin == at;
        if (is_table)
            write_table(&rewrite, table);
        else
            syntax_select_write(select, at, out);
        if (out->size > size_max)
            return is_table ? table->name_at : at;
        at = is_table ? table->range.end - 1 : at;
    }
    return select->tokens.count;
}

void syntax_select_rewrite(const struct syntax_select *select, struct text *out)
{
    text_add_text(out, "");
    /* SQLite refuses a statement that is cut off here, because it is too long. */
    (void)write_all(select, out->size + SYNTAX_SIZE_MAX, out);
}

size_t syntax_select_origin(const struct syntax_select *select, size_t offset)
{
    struct text scratch;
    text_init(&scratch);
    uint32_t at = write_all(select, offset, &scratch);
    text_deinit(&scratch);
    return (size_t)(select->tokens.list[at].text.data - select->tokens.text.data);
}
