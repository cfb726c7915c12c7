// Finds the blocks, clauses and tables of a SELECT without parsing its expressions.
// SPDX-License-Identifier: Apache-2.0
#include "sql/syntax/select.h"

#define DEPTH_MAX 100  /* of subqueries and joins in parentheses */
#define NAMES_MAX 1000 /* that WITH clauses define */
#define JOINERS   "UNION INTERSECT EXCEPT"
#define JOINS     ", JOIN NATURAL LEFT RIGHT FULL INNER CROSS OUTER"

/* A name that WITH defines. */
struct definition {
    struct definition *outer;
    uint32_t name_at;
    struct syntax_block *body;
};

struct outline {
    struct syntax_select *select;
    const struct syntax_token *list;
    struct syntax_block **block_end;
    struct syntax_table **table_end;
    struct definition *definitions; /* those in scope */
    unsigned definition_count;
    unsigned depth;
    enum err err;
};

uint32_t syntax_select_find(const struct syntax_select *select, struct syntax_range range,
                            const char *words)
{
    const struct syntax_token *list = select->tokens.list;
    uint32_t at = range.begin;
    while (at < range.end && !syntax_token_is(&list[at], words))
        at = list[at].last + 1;
    return MIN(at, range.end);
}

bool syntax_select_item(const struct syntax_select *select, struct syntax_range *rest,
                        struct syntax_range *out)
{
    if (rest->begin >= rest->end)
        return false;
    *out = (struct syntax_range){rest->begin, syntax_select_find(select, *rest, ",")};
    rest->begin = out->end + 1;
    return true;
}

static bool is(const struct outline *outline, uint32_t at, const char *words)
{
    return syntax_token_is(&outline->list[at], words);
}

static struct syntax_range inside(const struct outline *outline, uint32_t open)
{
    return (struct syntax_range){open + 1, outline->list[open].last};
}

static void refuse(struct outline *outline, uint32_t at, const char *message)
{
    if (!outline->err)
        outline->err = syntax_token_fail(&outline->select->tokens, at, "%s", message);
}

static void *allocate(struct outline *outline, size_t size)
{
    void *memory = arena_alloc_array(outline->select->tokens.arena, 1, size);
    if (!memory)
        outline->err = syntax_token_no_memory(&outline->select->tokens);
    return memory;
}

/* --- windows ---------------------------------------------------------------------------------- */

static bool read_time(const struct outline *outline, struct syntax_range range, uint32_t *out_at)
{
    if (is(outline, range.begin, "DESCRIPTOR") && is(outline, range.begin + 1, "("))
        range = inside(outline, range.begin + 1);
    *out_at = range.begin;
    return range.end == range.begin + 1 && syntax_token_is_name(&outline->list[range.begin]);
}

static bool read_size(const struct outline *outline, struct syntax_range range, int64_t *out_ms)
{
    const struct syntax_token *token = &outline->list[range.begin];
    *out_ms = token->interval_ms;
    return range.end == range.begin + 1 &&
           (token->kind != SYNTAX_NUMBER || text_parse_i64(token->text, out_ms)) && *out_ms > 0 &&
           *out_ms <= SYNTAX_DURATION_MS_MAX;
}

/* Reads "[TABLE] name [PARTITION BY keys]". */
static bool read_topic(const struct outline *outline, struct syntax_range range,
                       struct syntax_table *table)
{
    uint32_t at = table->name_at = range.begin + is(outline, range.begin, "TABLE");
    if (at >= range.end || !syntax_token_is_name(&outline->list[at]))
        return false;
    if (at + 1 == range.end)
        return true;
    if (table->kind != SYNTAX_TABLE_SESSION || !is(outline, at + 1, "PARTITION") ||
        !is(outline, at + 2, "BY"))
        return false;
    table->keys = (struct syntax_range){at + 3, range.end};
    if (is(outline, at + 3, "(") && outline->list[at + 3].last + 1 == range.end)
        table->keys = inside(outline, at + 3);
    for (at = table->keys.begin; at < table->keys.end; at += 2)
        if (!syntax_token_is_name(&outline->list[at]) ||
            (at + 1 < table->keys.end && !is(outline, at + 1, ",")))
            return false;
    return at == table->keys.end + 1;
}

/* The arguments after the topic are counted from the end, because a session's keys have commas. */
static bool read_arguments(const struct outline *outline, struct syntax_range arguments,
                           struct syntax_table *table)
{
    struct syntax_range last[3] = {{0}}, rest = arguments, item;
    if (table->kind == SYNTAX_TABLE_LATEST)
        return read_topic(outline, arguments, table);
    while (syntax_select_item(outline->select, &rest, &item)) {
        last[2] = last[1];
        last[1] = last[0];
        last[0] = item;
    }
    bool is_hop = table->kind == SYNTAX_TABLE_HOP;
    struct syntax_range time = last[1 + is_hop];
    return time.begin > arguments.begin && read_time(outline, time, &table->time_at) &&
           read_topic(outline, (struct syntax_range){arguments.begin, time.begin - 1}, table) &&
           read_size(outline, last[0], &table->size_ms) &&
           read_size(outline, last[is_hop], &table->slide_ms);
}

static const struct definition *definition_find(const struct outline *outline, uint32_t at)
{
    const struct definition *definition = outline->definitions;
    while (definition &&
           !syntax_token_alike(syntax_token_inner(&outline->list[at]),
                               syntax_token_inner(&outline->list[definition->name_at])))
        definition = definition->outer;
    return definition;
}

static void read_function(struct outline *outline, uint32_t at, struct syntax_table *table)
{
    static const char *const forms[][2] = {
        [SYNTAX_TABLE_LATEST] = {"LATEST", "Write LATEST(topic)."},
        [SYNTAX_TABLE_TUMBLE] = {"TUMBLE", "Write TUMBLE(topic, time_column, size), with a size "
                                           "such as INTERVAL '1' MINUTE."},
        [SYNTAX_TABLE_HOP] = {"HOP", "Write HOP(topic, time_column, slide, size), with durations "
                                     "such as INTERVAL '1' MINUTE."},
        [SYNTAX_TABLE_SESSION] = {"SESSION", "Write SESSION(topic PARTITION BY key, time_column, "
                                             "gap), with a gap such as INTERVAL '1' MINUTE."},
    };
    if (is(outline, at, "TABLE") && is(outline, at + 3, "(") &&
        outline->list[at + 3].last + 2 == table->range.end)
        at += 2;
    for (size_t kind = SYNTAX_TABLE_LATEST; kind < COUNT_OF(forms); kind++) {
        if (!is(outline, at, forms[kind][0]))
            continue;
        table->kind = (enum syntax_table_kind)kind;
        outline->select->has_additions = true;
        if (!read_arguments(outline, inside(outline, at + 1), table))
            refuse(outline, at, forms[kind][1]);
        else if (kind == SYNTAX_TABLE_HOP &&
                 (table->size_ms % table->slide_ms != 0 ||
                  table->size_ms / table->slide_ms > SYNTAX_HOP_WINDOWS_MAX))
            refuse(outline, at,
                   "The size of a hopping window must be a multiple of its slide, and at most "
                   "100,000 slides. The order is HOP(topic, time_column, slide, size).");
        else if (definition_find(outline, table->name_at))
            table->body = definition_find(outline, table->name_at)->body;
    }
}

/* --- blocks and tables ------------------------------------------------------------------------ */

static struct syntax_block *read_query(struct outline *outline, struct syntax_range range,
                                       struct syntax_block *parent);

static bool is_query(const struct outline *outline, uint32_t at)
{
    return is(outline, at, "(") && is(outline, at + 1, "SELECT WITH VALUES");
}

static void read_expressions(struct outline *outline, struct syntax_range range,
                             struct syntax_block *block)
{
    for (uint32_t at = range.begin; at < range.end && !outline->err; at++)
        if (is_query(outline, at)) {
            (void)read_query(outline, inside(outline, at), block);
            at = outline->list[at].last;
        }
}

/* Reads one item of FROM with its alias and its condition. */
static void read_table(struct outline *outline, struct syntax_range range,
                       struct syntax_table *table)
{
    const struct syntax_token *list = outline->list;
    uint32_t at = range.begin;
    table->kind = SYNTAX_TABLE_OTHER;
    table->name_at = at;
    table->range = (struct syntax_range){at, list[at].last + 1};
    if (is_query(outline, at)) {
        table->kind = SYNTAX_TABLE_SUBQUERY;
        table->name_at = 0;
        table->body = read_query(outline, inside(outline, at), table->block);
    } else if (is(outline, at + 1, "(")) {
        table->range.end = list[at + 1].last + 1;
        read_function(outline, at, table);
        read_expressions(outline, inside(outline, at + 1), table->block);
    } else if (is(outline, at + 1, ".")) {
        table->range.end = MIN(at + 3, range.end);
    } else if (syntax_token_is_name(&list[at]) || list[at].kind == SYNTAX_STRING) {
        const struct definition *definition = definition_find(outline, at);
        table->kind = definition ? SYNTAX_TABLE_SUBQUERY : SYNTAX_TABLE_TOPIC;
        table->body = definition ? definition->body : NULL;
    }
    at = table->range.end + is(outline, table->range.end, "AS");
    bool has_alias = at < range.end && !is(outline, at, "ON USING INDEXED NOT") &&
                     (syntax_token_is_name(&list[at]) || list[at].kind == SYNTAX_STRING);
    table->alias_at = has_alias ? at : table->name_at;
    range.begin = table->range.end;
    at = syntax_select_find(outline->select, range, "ON");
    if (at < range.end)
        table->on = (struct syntax_range){at + 1, range.end};
    read_expressions(outline, range, table->block);
}

static bool enter(struct outline *outline, uint32_t at)
{
    if (++outline->depth > DEPTH_MAX)
        refuse(outline, at, "Subqueries are nested too deeply.");
    return !outline->err;
}

static uint32_t table_end(const struct outline *outline, struct syntax_range range)
{
    /* Most words of a join are also valid names of columns. */
    uint32_t end = syntax_select_find(outline->select, range, ", JOIN");
    bool is_join = is(outline, end, "JOIN");
    while (is_join && end > range.begin + 1 && is(outline, end - 1, JOINS) &&
           !is(outline, end - 2, ". AS"))
        end--;
    return end;
}

static void read_from(struct outline *outline, struct syntax_range range,
                      struct syntax_block *block, bool is_reversed)
{
    for (uint32_t at = range.begin; at < range.end && !outline->err;) {
        if (at > range.begin && is(outline, at, JOINS)) {
            is_reversed |= is(outline, at++, "RIGHT FULL");
            continue;
        }
        struct syntax_range item = {at, table_end(outline, (struct syntax_range){at, range.end})};
        if (is(outline, at, "(") && !is_query(outline, at)) {
            if (enter(outline, at))
                read_from(outline, inside(outline, at), block, is_reversed);
            outline->depth--;
            read_expressions(outline, (struct syntax_range){outline->list[at].last, item.end},
                             block);
        } else if (item.end > at) {
            struct syntax_table *table = allocate(outline, sizeof(*table));
            if (!table)
                return;
            *table = (struct syntax_table){.block = block, .is_reversed = is_reversed};
            *outline->table_end = table;
            outline->table_end = &table->next;
            block->first = block->first ? block->first : table;
            read_table(outline, item, table);
        }
        is_reversed = false;
        at = MAX(item.end, at + 1);
    }
}

/* Returns the clause whose keyword is at the position, or SYNTAX_COLUMNS. */
static enum syntax_clause clause_at(const struct outline *outline, uint32_t at)
{
    static const char *const words[] = {"",       "FROM",   "WHERE", "GROUP",
                                        "HAVING", "WINDOW", "ORDER", "LIMIT"};
    bool is_operator = is(outline, at - 1, "DISTINCT") && is(outline, at, "FROM");
    bool is_name = is(outline, at, "WINDOW") && !is(outline, at + 2, "AS");
    for (size_t i = SYNTAX_FROM; i < COUNT_OF(words) && !is_operator && !is_name; i++)
        if (is(outline, at, words[i]))
            return (enum syntax_clause)i;
    return SYNTAX_COLUMNS;
}

static void read_block(struct outline *outline, uint32_t end, struct syntax_block *block)
{
    enum syntax_clause clause = SYNTAX_COLUMNS;
    uint32_t begin = block->at + 1 + is(outline, block->at + 1, "DISTINCT ALL");
    block->is_distinct = is(outline, block->at + 1, "DISTINCT");
    for (uint32_t at = begin; at <= end; at = outline->list[at].last + 1) {
        enum syntax_clause next = at < end ? clause_at(outline, at) : SYNTAX_CLAUSE_COUNT;
        if (next <= clause)
            continue;
        block->clauses[clause] = (struct syntax_range){MIN(begin, at), at};
        if (clause == SYNTAX_FROM)
            read_from(outline, block->clauses[clause], block, false);
        else
            read_expressions(outline, block->clauses[clause], block);
        clause = next;
        begin = at + 1 + (next == SYNTAX_GROUP || next == SYNTAX_ORDER);
    }
}

static void read_with(struct outline *outline, struct syntax_range range,
                      struct syntax_block *parent)
{
    for (struct syntax_range item;
         !outline->err && syntax_select_item(outline->select, &range, &item);) {
        struct definition *definition = allocate(outline, sizeof(*definition));
        if (++outline->definition_count > NAMES_MAX)
            refuse(outline, item.begin, "WITH defines too many names.");
        if (outline->err)
            return;
        *definition = (struct definition){.outer = outline->definitions, .name_at = item.begin};
        outline->definitions = definition;
        for (uint32_t at = item.begin; at < item.end; at = outline->list[at].last + 1)
            if (is_query(outline, at))
                definition->body = read_query(outline, inside(outline, at), parent);
    }
}

static struct syntax_block *read_query(struct outline *outline, struct syntax_range range,
                                       struct syntax_block *parent)
{
    struct definition *outer = outline->definitions;
    struct syntax_block *first = NULL, **arm = &first;
    uint32_t at = syntax_select_find(outline->select, range, "SELECT VALUES");
    uint32_t with =
        syntax_select_find(outline->select, (struct syntax_range){range.begin, at}, "WITH");
    if (enter(outline, range.begin) && with < at)
        read_with(outline, (struct syntax_range){with + 1 + is(outline, with + 1, "RECURSIVE"), at},
                  parent);
    for (uint32_t joiner_at = 0; at < range.end && !outline->err;) {
        struct syntax_block *block = allocate(outline, sizeof(*block));
        if (!block)
            break;
        *block = (struct syntax_block){
            .parent = parent, .at = at, .is_top = outline->depth == 1, .joiner_at = joiner_at};
        *outline->block_end = block;
        outline->block_end = &block->next;
        *arm = block;
        arm = &block->arm;
        range.begin = at;
        range.begin = joiner_at = syntax_select_find(outline->select, range, JOINERS);
        read_block(outline, joiner_at, block);
        at = syntax_select_find(outline->select, range, "SELECT VALUES");
    }
    outline->depth--;
    outline->definitions = outer;
    return first;
}

enum err syntax_select_parse(struct syntax_select *select)
{
    struct syntax_tokens *tokens = &select->tokens;
    struct outline outline = {.select = select,
                              .block_end = &select->blocks,
                              .table_end = &select->tables,
                              .err = syntax_token_list(tokens)};
    if (outline.err)
        return outline.err;
    outline.list = tokens->list;
    select->emit = syntax_token_strip_emit(tokens);
    select->has_additions = select->emit != SYNTAX_EMIT_DEFAULT;
    for (uint32_t i = 0; i < tokens->count; i++)
        select->has_additions |= tokens->list[i].kind == SYNTAX_INTERVAL;
    (void)read_query(&outline, (struct syntax_range){0, tokens->count}, NULL);
    return outline.err;
}
