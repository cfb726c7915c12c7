// Chooses the conditions and ordering to push down, and reads their values when a scan starts.
// SPDX-License-Identifier: Apache-2.0
//
// A plan is encoded as the string "COLUMNS SERIAL CONDITIONS". COLUMNS is the mask of used columns
// in hexadecimal. CONDITIONS has two characters per value. The first is p (partition), o (offset),
// t (time), k (key), K (key, and is_exact() holds), e (another column) or x (a probe). The second
// is '=', '<', '>', '[' for <=, ']' for >=, '!' for = with a constant, or '~' for IS. The index of
// the column or the probe follows in decimal if a hash table can serve the condition. SQLite
// rechecks a condition unless is_exact() holds, so the scan may return extra records for it.
//
// A lookup in LATEST appends " COLUMN VALUE IS_LIST" in decimal for each column of the key. VALUE
// is the index of a value, which may follow the values of the conditions.
#include "sql/query/pushdown.h"

#include <ctype.h>
#include <math.h>
#include <stdlib.h>

#include "lib/base/text.h"

#define IS_LATEST   8 /* in the number of a plan, beside its enum query_pushdown_order */
#define VALUES_MAX  64
#define LOOKUP_COST 1000.0 /* a lookup reads a batch */

struct chooser {
    const struct query_pushdown_topic *topic;
    sqlite3_index_info *info;
    sqlite3_str *text;
    int value_count;
    int equal_count;
    bool is_one_partition;
    bool has_constant; /* among the equalities */
    bool has_join;
    double cost;
    double rows;
};

static char letter_of(int column)
{
    switch (column) {
    case QUERY_COLUMN_PARTITION:
        return 'p';
    case QUERY_COLUMN_OFFSET:
        return 'o';
    case QUERY_COLUMN_TIMESTAMP:
        return 't';
    case QUERY_COLUMN_KEY:
        return 'k';
    default:
        return 0;
    }
}

static char sign_of(unsigned char operation)
{
    switch (operation) {
    case SQLITE_INDEX_CONSTRAINT_EQ:
        return '=';
    case SQLITE_INDEX_CONSTRAINT_LT:
        return '<';
    case SQLITE_INDEX_CONSTRAINT_GT:
        return '>';
    case SQLITE_INDEX_CONSTRAINT_LE:
        return '[';
    case SQLITE_INDEX_CONSTRAINT_GE:
        return ']';
    case SQLITE_INDEX_CONSTRAINT_IS:
        return '~';
    default:
        return operation >= SQLITE_INDEX_CONSTRAINT_FUNCTION ? '=' : 0;
    }
}

bool query_pushdown_key_is_text(struct slice key)
{
    return key.size == 0 || (!memchr(key.data, 0, key.size) && text_is_utf8(key));
}

/* Returns true if the scan filters exactly as SQLite would, so that SQLite need not recheck. */
static bool is_exact(sqlite3_index_info *info, int i, char letter, char sign)
{
    sqlite3_value *value;
    if (letter == 'k')
        return sqlite3_vtab_rhs_value(info, i, &value) == SQLITE_OK &&
               sqlite3_value_type(value) == SQLITE_TEXT &&
               query_pushdown_key_is_text(
                   slice_make(sqlite3_value_text(value), (size_t)sqlite3_value_bytes(value)));
    return letter == 'p' || letter == 'o' || letter == 'x' || (letter == 't' && sign != '=');
}

/* Returns the plan letter for a condition, or 0 if only SQLite evaluates it. */
static char letter_in(const struct chooser *chooser, int i, char sign)
{
    sqlite3_index_info *info = chooser->info;
    int column = info->aConstraint[i].iColumn;
    char letter = sign == '~' ? (char)0 : letter_of(column);
    bool has_room = chooser->equal_count < QUERY_PUSHDOWN_EQUALS_MAX;
    if (info->aConstraint[i].op >= SQLITE_INDEX_CONSTRAINT_FUNCTION)
        return has_room ? 'x' : 0;
    /* NOCASE matches more records than the scan would return. */
    if (column < 0 || column == chooser->topic->looked_up_column ||
        strcmp(sqlite3_vtab_collation(info, i), "BINARY") != 0)
        return 0;
    if (letter == 't' && (sign == '<' || sign == '['))
        return 0;
    if (letter && letter != 'k')
        return letter;
    /* IN is pushed down only for the numeric built-in columns. For the others, SQLite would
     * recheck each value without the affinity of the subquery that produced it. */
    if ((sign != '=' && sign != '~') || sqlite3_vtab_in(info, i, -1))
        return 0;
    return letter ? letter : has_room ? 'e' : 0;
}

static void weigh_range(struct chooser *chooser, char letter, char sign)
{
    uint32_t partitions = MAX(chooser->topic->partition_count, 1);
    if (letter == 'p' && sign == '=') {
        chooser->cost /= partitions;
        chooser->rows /= partitions;
        chooser->is_one_partition = true;
    } else if (letter == 'o' && sign == '=') {
        chooser->cost = MIN(chooser->cost, 10.0 * partitions);
        chooser->rows = MIN(chooser->rows, partitions);
    } else {
        chooser->cost /= 4;
        chooser->rows /= 4;
    }
}

/* SQLite must prefer the plan that has more conditions of a join, and a join to a cross product. */
static void weigh_equality(struct chooser *chooser, bool is_constant, double matches)
{
    double all = (double)chooser->topic->record_count + 10;
    /* A hash table copies the topic, so prefer copying the smaller side of a join. */
    if (!chooser->has_constant && !chooser->has_join)
        chooser->cost = MIN(chooser->cost, 10 + all * all / 1e6);
    if (!is_constant) {
        chooser->cost *= 0.8;
        chooser->rows = MIN(chooser->rows, matches);
    } else if (!chooser->has_constant) {
        chooser->rows /= 100;
    }
    chooser->has_constant |= is_constant;
    chooser->has_join |= !is_constant;
}

static void take_equality(struct chooser *chooser, int i, char letter, char sign)
{
    const struct query_pushdown_topic *topic = chooser->topic;
    const struct sqlite3_index_constraint *constraint = &chooser->info->aConstraint[i];
    sqlite3_value *value;
    bool is_constant =
        letter != 'x' && (sqlite3_vtab_rhs_value(chooser->info, i, &value) == SQLITE_OK ||
                          topic->is_constant(topic->arg, constraint->iColumn));
    sqlite3_str_appendf(chooser->text, "%c%c", letter, is_constant && sign == '=' ? '!' : sign);
    if (chooser->equal_count < QUERY_PUSHDOWN_EQUALS_MAX) {
        chooser->equal_count++;
        sqlite3_str_appendf(chooser->text, "%d",
                            letter == 'x' ? constraint->op - SQLITE_INDEX_CONSTRAINT_FUNCTION
                                          : constraint->iColumn);
    }
    if (letter == 't' && is_constant)
        weigh_range(chooser, letter, sign);
    else
        weigh_equality(
            chooser, is_constant,
            is_constant || letter == 'x' ? 0 : topic->matches_of(topic->arg, constraint->iColumn));
}

static void take_conditions(struct chooser *chooser)
{
    sqlite3_index_info *info = chooser->info;
    int key = -1; /* the scan applies only the last condition on the key */
    for (int i = 0; i < info->nConstraint && chooser->value_count < VALUES_MAX; i++) {
        char sign = info->aConstraint[i].usable ? sign_of(info->aConstraint[i].op) : (char)0;
        char letter = sign ? letter_in(chooser, i, sign) : (char)0;
        if (!letter)
            continue;
        bool is_omitted = is_exact(info, i, letter, sign);
        info->aConstraintUsage[i].argvIndex = ++chooser->value_count;
        info->aConstraintUsage[i].omit = is_omitted;
        if (letter == 'k' && key >= 0)
            info->aConstraintUsage[key].omit = 0;
        key = letter == 'k' ? i : key;
        if (letter == 'p' || letter == 'o' || (letter == 't' && sign != '=')) {
            sqlite3_str_appendf(chooser->text, "%c%c", letter, sign);
            weigh_range(chooser, letter, sign);
        } else {
            take_equality(chooser, i, letter == 'k' && is_omitted ? (char)'K' : letter, sign);
        }
    }
}

/* Marks ORDER BY as consumed if the scan can return the records in that order. */
static void take_order(struct chooser *chooser)
{
    sqlite3_index_info *info = chooser->info;
    bool is_one = chooser->is_one_partition || chooser->topic->partition_count <= 1;
    bool has_partition = false;
    info->idxNum = QUERY_PUSHDOWN_ANY;
    for (int i = 0; i < info->nOrderBy; i++) {
        const struct sqlite3_index_orderby *term = &info->aOrderBy[i];
        bool is_last = i + 1 == info->nOrderBy;
        if (term->iColumn == QUERY_COLUMN_TOPIC ||
            (term->iColumn == QUERY_COLUMN_PARTITION && is_one))
            continue;
        if (term->iColumn == QUERY_COLUMN_PARTITION && !term->desc && !has_partition) {
            has_partition = true;
            continue;
        }
        if (term->iColumn != QUERY_COLUMN_OFFSET || (has_partition && term->desc) ||
            (term->desc && query_pushdown_is_forward(chooser->topic, info)))
            return;
        if (!is_one && !has_partition) {
            if (!is_last || chooser->topic->partition_count > QUERY_PUSHDOWN_MERGED_MAX)
                return;
            info->idxNum |= QUERY_PUSHDOWN_MERGED;
        }
        if (term->desc)
            info->idxNum |= QUERY_PUSHDOWN_BACKWARD;
        break; /* the terms so far identify a record, so later ones do not matter */
    }
    info->orderByConsumed = info->nOrderBy > 0;
}

/* Returns the condition with = or IN on the column, or -1. */
static int equality_find(const struct chooser *chooser, int column)
{
    sqlite3_index_info *info = chooser->info;
    int found = -1;
    for (int i = 0; i < info->nConstraint; i++) {
        const struct sqlite3_index_constraint *constraint = &info->aConstraint[i];
        int probe = constraint->op - SQLITE_INDEX_CONSTRAINT_FUNCTION;
        bool is_key_probe = probe >= 0 && chooser->topic->key_probes >> probe & 1;
        if (constraint->usable && constraint->iColumn == column &&
            (constraint->op == SQLITE_INDEX_CONSTRAINT_EQ || is_key_probe) &&
            strcmp(sqlite3_vtab_collation(info, i), "BINARY") == 0 &&
            (found < 0 || sqlite3_vtab_in(info, found, -1)))
            found = i;
    }
    return found;
}

/* Returns false unless there are conditions on all these columns. */
static bool take_key(struct chooser *chooser, const int *columns, size_t count)
{
    sqlite3_index_info *info = chooser->info;
    int value_count = chooser->value_count;
    for (size_t i = 0; i < count; i++) {
        int at = equality_find(chooser, columns[i]);
        if (at < 0)
            return false;
        value_count += info->aConstraintUsage[at].argvIndex == 0;
    }
    if (count == 0 || value_count > QUERY_PUSHDOWN_KEYS_MAX)
        return false;
    for (size_t i = 0; i < count; i++) {
        int at = equality_find(chooser, columns[i]);
        int *value = &info->aConstraintUsage[at].argvIndex;
        *value = *value ? *value : ++chooser->value_count;
        sqlite3_str_appendf(chooser->text, " %d %d %d", columns[i], *value - 1,
                            sqlite3_vtab_in(info, at, 1) != 0);
    }
    chooser->cost = MIN(chooser->cost, LOOKUP_COST);
    return true;
}

static bool is_latest(const struct query_pushdown_topic *topic, const sqlite3_index_info *info)
{
    bool is_found = false;
    for (int i = 0; i < info->nConstraint; i++)
        is_found |= info->aConstraint[i].iColumn == topic->looked_up_column;
    return is_found;
}

bool query_pushdown_is_forward(const struct query_pushdown_topic *topic,
                               const sqlite3_index_info *info)
{
    return topic->replaces_at_once && is_latest(topic, info);
}

bool query_pushdown_has_key(const struct query_pushdown_topic *topic, sqlite3_index_info *info)
{
    const struct chooser chooser = {.topic = topic, .info = info};
    bool has_all = topic->key_count > 0;
    for (size_t i = 0; i < topic->key_count; i++)
        has_all &= equality_find(&chooser, topic->keys[i]) >= 0;
    return is_latest(topic, info) && (has_all || equality_find(&chooser, QUERY_COLUMN_KEY) >= 0);
}

int query_pushdown_choose(const struct query_pushdown_topic *topic, sqlite3_index_info *info)
{
    double all = (double)topic->record_count + 10;
    struct chooser chooser = {
        .topic = topic, .info = info, .text = sqlite3_str_new(NULL), .cost = all, .rows = all};
    sqlite3_str_appendf(chooser.text, "%llx %u ", (unsigned long long)info->colUsed, topic->serial);
    take_conditions(&chooser);
    if (!query_pushdown_has_key(topic, info) ||
        (!take_key(&chooser, topic->keys, topic->key_count) &&
         !take_key(&chooser, &(int){QUERY_COLUMN_KEY}, 1)))
        take_order(&chooser);
    info->idxNum |= is_latest(topic, info) ? IS_LATEST : 0;
    info->idxStr = sqlite3_str_finish(chooser.text);
    info->needToFreeIdxStr = 1;
    info->estimatedCost = chooser.cost;
    info->estimatedRows = (sqlite3_int64)chooser.rows + 1;
    return info->idxStr ? SQLITE_OK : SQLITE_NOMEM;
}

/* --- the values ------------------------------------------------------------------------------- */

/* Converts a comparison into a range, or returns false if nothing matches. Numbers sort before
 * strings, and NULL matches nothing. */
static bool bound_of(sqlite3_value *value, char sign, struct query_range *out)
{
    *out = (struct query_range){.low = INT64_MIN, .high = INT64_MAX};
    int64_t number;
    bool is_whole = true;
    switch (sqlite3_value_numeric_type(value)) {
    case SQLITE_NULL:
        return false;
    case SQLITE_INTEGER:
        number = sqlite3_value_int64(value);
        break;
    case SQLITE_FLOAT: {
        double real = sqlite3_value_double(value);
        if (!(real > -9e18 && real < 9e18))
            return (real > 0) == (sign == '<' || sign == '[');
        number = (int64_t)floor(real);
        is_whole = (double)number == real;
        break;
    }
    default:
        return sign == '<' || sign == '[';
    }
    if (sign == '=' && !is_whole)
        return false;
    /* < 5.5 means <= 5, and >= 5.5 means >= 6. */
    if (sign == '=' || (sign == ']' && is_whole))
        out->low = number;
    else if (sign == '>' || sign == ']')
        out->low = number == INT64_MAX ? number : number + 1;
    if (sign == '=' || sign == '[' || (sign == '<' && !is_whole))
        out->high = number == INT64_MAX ? number : number + 1;
    else if (sign == '<')
        out->high = number;
    return true;
}

static void narrow(struct query_range *range, const struct query_range *by)
{
    range->low = MAX(range->low, by->low);
    range->high = MIN(range->high, by->high);
}

static void condition_read(struct query_pushdown *plan, char letter, char sign,
                           sqlite3_value *value)
{
    struct query_range bound;
    if (letter == 'k' || letter == 'K') {
        plan->key = value;
        plan->is_key_exact = letter == 'K';
    }
    if (letter != 'p' && letter != 'o' && letter != 't') {
        plan->is_empty |= sign != '~' && sqlite3_value_type(value) == SQLITE_NULL;
        return;
    }
    plan->has_time_bound |= letter == 't';
    plan->has_text_time |=
        letter == 't' && sign != '=' && sqlite3_value_numeric_type(value) == SQLITE_TEXT;
    if (!bound_of(value, sign, &bound))
        plan->is_empty = true;
    else if (letter == 't')
        plan->offsets.time_min_ms = MAX(plan->offsets.time_min_ms, bound.low);
    else
        narrow(letter == 'p' ? &plan->partitions : &plan->offsets, &bound);
}

/* A join reads its plan for each outer row, for which strtol() is too slow. */
static uint64_t number_take(const char **text, unsigned base)
{
    uint64_t number = 0;
    const char *at = *text + (**text == ' ');
    for (; (*at >= '0' && *at <= '9') || (base == 16 && *at >= 'a'); at++)
        number = number * base + (uint64_t)(*at >= 'a' ? *at - 'a' + 10 : *at - '0');
    *text = at;
    return number;
}

void query_pushdown_read(struct query_pushdown *plan, int number, const char *text,
                         sqlite3_value **values)
{
    const char *letters = text;
    sqlite3_value **first = values;
    const struct query_range all = {INT64_MIN, INT64_MAX, INT64_MIN};
    *plan = (struct query_pushdown){.columns = number_take(&letters, 16),
                                    .order = number & ~IS_LATEST,
                                    .is_latest = number & IS_LATEST,
                                    .offsets = all,
                                    .partitions = all};
    plan->serial = (uint32_t)number_take(&letters, 10);
    for (letters++; *letters && *letters != ' '; values++) {
        char letter = *letters++, sign = *letters++;
        condition_read(plan, letter, sign == '!' ? (char)'=' : sign, *values);
        if (isdigit(*letters))
            plan->equals[plan->equal_count++] =
                (struct query_pushdown_equal){.index = (int)number_take(&letters, 10),
                                              .is_probe = letter == 'x',
                                              .is_fixed = sign == '!',
                                              .matches_null = sign == '~',
                                              .value = *values};
    }
    while (*letters) {
        struct query_pushdown_key *key = &plan->keys[plan->key_count++];
        key->column = (int)number_take(&letters, 10);
        key->value = first[number_take(&letters, 10)];
        key->is_list = number_take(&letters, 10) != 0;
    }
}

bool query_pushdown_admits(const struct query_pushdown *plan, int64_t partition, int64_t offset,
                           int64_t timestamp_ms)
{
    return partition >= plan->partitions.low && partition < plan->partitions.high &&
           offset >= plan->offsets.low && offset < plan->offsets.high &&
           timestamp_ms >= plan->offsets.time_min_ms;
}
