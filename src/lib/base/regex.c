// Compiles regular expressions to steps, and follows all ways through them at once (Thompson).
// SPDX-License-Identifier: Apache-2.0
#include "lib/base/regex.h"

#include <stdlib.h>

#include "lib/base/regex_class.h"
#include "lib/base/text.h"

enum step_kind { STEP_SET, STEP_SPLIT, STEP_JUMP, STEP_ASSERT, STEP_MARK, STEP_MATCH };

struct step {
    enum step_kind kind;
    enum regex_kind assertion;
    uint32_t set;
    uint32_t node; /* SET */
    uint32_t to;   /* SPLIT, JUMP */
    uint32_t or_to;
    bool is_lazy;  /* SPLIT: or_to is the better way */
    uint32_t mark; /* MARK: 2n where group n begins, 2n + 1 where it ends */
};

/* Steps reached, each once. */
struct ways {
    uint32_t *items;
    size_t count;
};

#define MARKS_COUNT     (2 * REGEX_GROUPS_MAX)
#define GROUP_STEPS_MAX 4096 /* of an expression whose groups are wanted */

/* A way with the places where it passed marks: position + 1; 0: nowhere. */
struct way {
    uint32_t step;
    uint32_t marks[MARKS_COUNT];
};

struct regex {
    struct regex_tree tree; /* its sets */
    struct step *steps;
    size_t step_count;
    size_t step_capacity;
    struct ways now;
    struct ways next;
    uint32_t *stack;
    uint64_t *seen; /* in which round a step was reached */
    uint64_t round;
    size_t visits;
    struct way *marked; /* scratch of regex_groups; NULL: it has no marks */
    bool has_marks;
    bool is_limited;
    uint64_t left; /* steps that may be followed yet, if limited */
};

static enum err emit(struct regex *regex, uint32_t index);

static enum err step_add(struct regex *regex, struct step step)
{
    if (regex->step_count >= REGEX_STEPS_MAX)
        return ERR_TOO_LARGE;
    if (regex->step_count == regex->step_capacity) {
        size_t capacity = regex->step_capacity ? regex->step_capacity * 2 : 64;
        struct step *steps = reallocarray(regex->steps, capacity, sizeof(*steps));
        if (!steps)
            return ERR_NO_MEMORY;
        regex->steps = steps;
        regex->step_capacity = capacity;
    }
    regex->steps[regex->step_count++] = step;
    return ERR_OK;
}

/* Each way but the last: split, the way, jump to the end. */
static enum err emit_any(struct regex *regex, uint32_t child)
{
    enum err err = ERR_OK;
    size_t jumps = REGEX_NONE; /* chained through .to until the end is known */
    while (!err && child != REGEX_NONE) {
        uint32_t following = regex->tree.nodes[child].next;
        size_t split = regex->step_count;
        if (following != REGEX_NONE)
            err = step_add(regex, (struct step){.kind = STEP_SPLIT, .to = (uint32_t)split + 1});
        if (!err)
            err = emit(regex, child);
        if (!err && following != REGEX_NONE) {
            size_t jump = regex->step_count;
            err = step_add(regex, (struct step){.kind = STEP_JUMP, .to = (uint32_t)jumps});
            jumps = jump;
            regex->steps[split].or_to = (uint32_t)regex->step_count;
        }
        child = following;
    }
    while (!err && jumps != REGEX_NONE) {
        size_t before = regex->steps[jumps].to;
        regex->steps[jumps].to = (uint32_t)regex->step_count;
        jumps = before;
    }
    return err;
}

static enum err split_add(struct regex *regex, const struct regex_node *node)
{
    return step_add(regex, (struct step){.kind = STEP_SPLIT,
                                         .to = (uint32_t)regex->step_count + 1,
                                         .is_lazy = node->is_lazy});
}

static enum err emit_group(struct regex *regex, const struct regex_node *node)
{
    bool is_marked = regex->has_marks && node->group > 0 && node->group < REGEX_GROUPS_MAX;
    struct step mark = {.kind = STEP_MARK, .mark = 2 * node->group};
    enum err err = is_marked ? step_add(regex, mark) : ERR_OK;
    if (!err)
        err = emit_any(regex, node->child);
    mark.mark++;
    return err || !is_marked ? err : step_add(regex, mark);
}

static enum err emit_repeat(struct regex *regex, const struct regex_node *node)
{
    uint32_t child = node->child;
    int32_t min = node->min;
    int32_t max = node->max;
    enum err err = ERR_OK;
    size_t before = REGEX_STEPS_MAX + 1; /* what comes to nothing is not written out again */
    for (int32_t i = 0; i < min && !err && before != regex->step_count; i++) {
        before = regex->step_count;
        err = emit(regex, child);
    }
    if (err)
        return err;
    if (max < 0) {
        size_t split = regex->step_count;
        err = split_add(regex, node);
        if (!err)
            err = emit(regex, child);
        if (!err)
            err = step_add(regex, (struct step){.kind = STEP_JUMP, .to = (uint32_t)split});
        if (!err)
            regex->steps[split].or_to = (uint32_t)regex->step_count;
        return err;
    }
    for (int32_t i = min; i < max && !err; i++) {
        size_t split = regex->step_count;
        err = split_add(regex, node);
        if (!err)
            err = emit(regex, child);
        if (!err)
            regex->steps[split].or_to = (uint32_t)regex->step_count;
    }
    return err;
}

static enum err emit(struct regex *regex, uint32_t index)
{
    struct regex_node node = regex->tree.nodes[index];
    enum err err = ERR_OK;
    /* What comes to few steps may still be walked through often. */
    if (++regex->visits > REGEX_VISITS_MAX)
        return ERR_TOO_LARGE;
    switch (node.kind) {
    case REGEX_EMPTY:
        return ERR_OK;
    case REGEX_SET:
        return step_add(regex, (struct step){.kind = STEP_SET, .set = node.set, .node = index});
    case REGEX_ALL:
        for (uint32_t child = node.child; child != REGEX_NONE && !err;
             child = regex->tree.nodes[child].next)
            err = emit(regex, child);
        return err;
    case REGEX_ANY:
        return emit_group(regex, &node);
    case REGEX_REPEAT:
        return emit_repeat(regex, &node);
    default:
        return step_add(regex, (struct step){.kind = STEP_ASSERT, .assertion = node.kind});
    }
}

static enum err scratch_make(struct regex *regex)
{
    size_t count = regex->step_count;
    regex->now.items = reallocarray(NULL, count, sizeof(*regex->now.items));
    regex->next.items = reallocarray(NULL, count, sizeof(*regex->next.items));
    regex->stack = reallocarray(NULL, count * 2 + 1, sizeof(*regex->stack));
    regex->seen = calloc(count, sizeof(*regex->seen));
    if (!regex->now.items || !regex->next.items || !regex->stack || !regex->seen)
        return ERR_NO_MEMORY;
    if (!regex->has_marks)
        return ERR_OK;
    if (count > GROUP_STEPS_MAX)
        return ERR_TOO_LARGE;
    regex->marked = reallocarray(NULL, 4 * count + 1, sizeof(*regex->marked));
    return regex->marked ? ERR_OK : ERR_NO_MEMORY;
}

static enum err make(struct slice text, bool has_marks, unsigned options, struct regex **out,
                     struct diag *diag)
{
    struct regex *regex = calloc(1, sizeof(*regex));
    if (!regex)
        return ERR_NO_MEMORY;
    regex->has_marks = has_marks;
    enum err err = regex_parse(text, options, &regex->tree, diag);
    if (!err && has_marks && !(options & REGEX_UTF8) &&
        regex->tree.group_count >= REGEX_GROUPS_MAX) {
        diag_set(diag, "more than %d groups", REGEX_GROUPS_MAX - 1);
        err = ERR_INVALID;
    }
    if (!err)
        err = emit(regex, regex->tree.root);
    if (!err)
        err = step_add(regex, (struct step){.kind = STEP_MATCH});
    if (!err)
        err = scratch_make(regex);
    if (err == ERR_TOO_LARGE) {
        diag_set(diag, "expression too large after expanding repetitions");
        err = ERR_INVALID;
    }
    if (err)
        regex_delete(regex);
    else
        *out = regex;
    return err;
}

enum err regex_new(struct slice text, struct regex **out, struct diag *diag)
{
    return make(text, false, 0, out, diag);
}

enum err regex_new_with_groups(struct slice text, struct regex **out, struct diag *diag)
{
    return make(text, true, 0, out, diag);
}

enum err regex_new_for_search(struct slice text, unsigned options, struct regex **out,
                              struct diag *diag)
{
    return make(text, true, options | REGEX_UTF8, out, diag);
}

size_t regex_size(const struct regex *regex)
{
    const struct regex_tree *tree = &regex->tree;
    size_t step_size = 4 * sizeof(uint32_t) + sizeof(uint64_t);
    step_size += regex->has_marks ? 4 * sizeof(struct way) : 0;
    return sizeof(*regex) + regex->step_count * step_size +
           regex->step_capacity * sizeof(struct step) + tree->node_capacity * sizeof(*tree->nodes) +
           tree->set_capacity * sizeof(*tree->sets) +
           (tree->ranges ? REGEX_SIZE_MAX / 2 * sizeof(*tree->ranges) : 0);
}

void regex_delete(struct regex *regex)
{
    if (!regex)
        return;
    regex_parse_free(&regex->tree);
    free(regex->steps);
    free(regex->now.items);
    free(regex->next.items);
    free(regex->stack);
    free(regex->seen);
    free(regex->marked);
    free(regex);
}

/* --- matching --- */

static bool is_word(struct slice text, size_t at)
{
    struct regex_set word;
    return at < text.size && regex_class_perl('w', &word) && regex_set_has(&word, text.data[at]);
}

static bool assertion_holds(enum regex_kind kind, struct slice text, size_t at)
{
    bool is_edge = is_word(text, at) != (at > 0 && is_word(text, at - 1));
    switch (kind) {
    case REGEX_BEGIN:
        return at == 0;
    case REGEX_BEGIN_LINE:
        return at == 0 || text.data[at - 1] == '\n';
    case REGEX_END:
        return at == text.size;
    case REGEX_END_LINE:
        return at == text.size || text.data[at] == '\n';
    case REGEX_WORD_EDGE:
        return is_edge;
    default:
        return !is_edge;
    }
}

void regex_allow(struct regex *regex, uint64_t steps)
{
    uint64_t left = regex->is_limited ? regex->left : 0;
    regex->left = steps > UINT64_MAX - left ? UINT64_MAX : left + steps;
    regex->is_limited = true;
}

bool regex_is_spent(const struct regex *regex)
{
    return regex->is_limited && regex->left == 0;
}

static void spend(struct regex *regex, uint64_t steps)
{
    if (regex->is_limited)
        regex->left -= MIN(regex->left, steps);
}

/* All steps that can be reached from here without taking a byte. */
static void ways_follow(struct regex *regex, struct ways *ways, uint32_t from, struct slice text,
                        size_t at)
{
    size_t depth = 0;
    uint64_t followed = 0;
    regex->stack[depth++] = from;
    while (depth > 0) {
        uint32_t index = regex->stack[--depth];
        followed++;
        const struct step *step = &regex->steps[index];
        if (regex->seen[index] == regex->round)
            continue;
        regex->seen[index] = regex->round;
        if (step->kind == STEP_JUMP) {
            regex->stack[depth++] = step->to;
        } else if (step->kind == STEP_SPLIT) {
            regex->stack[depth++] = step->or_to;
            regex->stack[depth++] = step->to;
        } else if (step->kind == STEP_MARK) {
            regex->stack[depth++] = index + 1;
        } else if (step->kind == STEP_ASSERT) {
            if (assertion_holds(step->assertion, text, at))
                regex->stack[depth++] = index + 1;
        } else {
            ways->items[ways->count++] = index;
        }
    }
    spend(regex, followed);
}

bool regex_matches(struct regex *regex, struct slice text)
{
    regex->round++;
    regex->now.count = 0;
    ways_follow(regex, &regex->now, 0, text, 0);
    for (size_t at = 0; at < text.size && regex->now.count > 0; at++) {
        spend(regex, regex->now.count);
        if (regex_is_spent(regex))
            return false;
        regex->round++;
        regex->next.count = 0;
        for (size_t i = 0; i < regex->now.count; i++) {
            const struct step *step = &regex->steps[regex->now.items[i]];
            if (step->kind == STEP_SET &&
                regex_set_has(&regex->tree.sets[step->set], text.data[at]))
                ways_follow(regex, &regex->next, regex->now.items[i] + 1, text, at + 1);
        }
        struct ways ways = regex->now;
        regex->now = regex->next;
        regex->next = ways;
    }
    for (size_t i = 0; i < regex->now.count; i++)
        if (regex->steps[regex->now.items[i]].kind == STEP_MATCH)
            return true;
    return false;
}

/* --- groups: the same, but each way remembers its marks, and the better way comes first --- */

struct marked {
    struct way *items;
    size_t count;
};

static void marked_follow(struct regex *regex, struct marked *ways, const struct way *from,
                          struct slice text, size_t at)
{
    struct way *stack = regex->marked + 2 * regex->step_count;
    size_t depth = 0;
    stack[depth++] = *from;
    while (depth > 0) {
        struct way way = stack[--depth];
        uint32_t index = way.step;
        const struct step *step = &regex->steps[index];
        if (regex->seen[index] == regex->round)
            continue;
        regex->seen[index] = regex->round;
        way.step = index + 1;
        if (step->kind == STEP_SPLIT) {
            stack[depth] = stack[depth + 1] = way;
            stack[depth++].step = step->is_lazy ? step->to : step->or_to;
            stack[depth++].step = step->is_lazy ? step->or_to : step->to;
        } else if (step->kind == STEP_JUMP) {
            way.step = step->to;
            stack[depth++] = way;
        } else if (step->kind == STEP_MARK) {
            way.marks[step->mark] = (uint32_t)at + 1;
            stack[depth++] = way;
        } else if (step->kind == STEP_ASSERT) {
            if (assertion_holds(step->assertion, text, at))
                stack[depth++] = way;
        } else {
            way.step = index;
            ways->items[ways->count++] = way;
        }
    }
}

unsigned regex_group_count(const struct regex *regex)
{
    return regex->tree.group_count;
}

static void groups_take(const struct way *way, struct slice text,
                        struct slice out[REGEX_GROUPS_MAX])
{
    out[0] = text;
    for (size_t i = 1; i < REGEX_GROUPS_MAX; i++) {
        uint32_t begin = way->marks[2 * i], end = way->marks[2 * i + 1];
        out[i] =
            begin && end >= begin ? slice_make(text.data + begin - 1, end - begin) : SLICE_NULL;
    }
}

bool regex_groups(struct regex *regex, struct slice text, struct slice out[REGEX_GROUPS_MAX])
{
    struct marked now = {regex->marked, 0};
    struct marked next = {regex->marked + regex->step_count, 0};
    CHECK(regex->has_marks && text.size < UINT32_MAX);
    regex->round++;
    marked_follow(regex, &now, &(struct way){0}, text, 0);
    for (size_t at = 0; at < text.size && now.count > 0; at++) {
        regex->round++;
        next.count = 0;
        for (size_t i = 0; i < now.count; i++) {
            struct way way = now.items[i];
            const struct step *step = &regex->steps[way.step++];
            if (step->kind == STEP_SET &&
                regex_set_has(&regex->tree.sets[step->set], text.data[at]))
                marked_follow(regex, &next, &way, text, at + 1);
        }
        struct marked ways = now;
        now = next;
        next = ways;
    }
    for (size_t i = 0; i < now.count; i++) {
        if (regex->steps[now.items[i].step].kind != STEP_MATCH)
            continue;
        groups_take(&now.items[i], text, out);
        return true;
    }
    return false;
}

/* --- search: the same by characters, with a new way at each position until one matches --- */

/* An invalid sequence of UTF-8 is one character, which is in no range. */
static bool step_takes(const struct regex *regex, const struct step *step, int32_t rune)
{
    const struct regex_tree *tree = &regex->tree;
    if (rune >= 0 && rune < 0x80)
        return regex_set_has(&tree->sets[step->set], (uint8_t)rune);
    const struct regex_node *node = &tree->nodes[step->node];
    for (uint32_t i = node->ranges_begin; i < node->ranges_end; i++)
        if ((uint32_t)rune >= tree->ranges[i].first && (uint32_t)rune <= tree->ranges[i].last)
            return !node->is_negated;
    return regex_set_has(&tree->sets[step->set], 0x80);
}

bool regex_search(struct regex *regex, struct regex_search *search)
{
    struct marked now = {regex->marked, 0};
    struct marked next = {regex->marked + regex->step_count, 0};
    struct slice text = search->text;
    uint64_t steps = regex->step_count * (1 + (uint64_t)regex->tree.range_count);
    bool is_found = false;
    CHECK(regex->has_marks && text.size < UINT32_MAX && search->from <= text.size);
    regex->round++;
    for (size_t at = search->from, end = at; !is_found || now.count > 0; at = end) {
        if (!search->may_continue(search->arg, steps))
            return false;
        if (!is_found)
            marked_follow(regex, &now, &(struct way){.marks = {(uint32_t)at + 1}}, text, at);
        int32_t rune = at < text.size ? text_utf8_next(text, &end) : -1;
        regex->round++;
        next.count = 0;
        for (size_t i = 0; i < now.count; i++) {
            struct way *way = &now.items[i];
            const struct step *step = &regex->steps[way->step++];
            if (step->kind == STEP_MATCH) { /* the ways after this one are worse */
                size_t begin = way->marks[0] - 1;
                groups_take(way, text, search->groups);
                search->groups[0] = slice_make(text.data + begin, at - begin);
                is_found = true;
                break;
            }
            if (at < text.size && step_takes(regex, step, rune))
                marked_follow(regex, &next, way, text, end);
        }
        if (at == text.size || (is_found && search->wants_any))
            break;
        struct marked ways = now;
        now = next;
        next = ways;
    }
    return is_found;
}
