// Finds overlapping subjects by walking each wildcard subject through a token-sorted list.
// SPDX-License-Identifier: Apache-2.0
//
// Sorted by tokens, the list acts as a tree. No algorithm is linear for all lists: comparing
// "*.a1", "*.a2", ... with "b1.*", "b2.*", ... has to try every pair. The number of steps is
// therefore limited.
#include "jetstream/config/overlap.h"

#include <stdlib.h>

#include "lib/base/subject.h"

#define STEPS_MIN      1000000 /* allowed for a list of any size */
#define STEPS_PER_ITEM 16
#define PAIRS_MAX      64 /* up to this many pairs are compared directly */

struct item {
    struct slice subject;
    size_t index; /* in the caller's list */
};

/* The items in [low, high), whose subjects share their first `at` bytes and have another token
 * after them. */
struct range {
    size_t low;
    size_t high;
    size_t at;
    size_t query_at; /* the corresponding position in the query subject */
};

struct walk {
    bool wants_subsets; /* find only subsets of the query, not all overlaps */
    const struct item *items;
    const struct item *query;
    struct range *stack;
    size_t stack_size;
    size_t stack_capacity;
    size_t steps_left;
    const struct item *found;
};

static struct slice token_at(struct slice subject, size_t at)
{
    const uint8_t *start = subject.data + at;
    const uint8_t *dot = memchr(start, '.', subject.size - at);
    return slice_make(start, dot ? (size_t)(dot - start) : subject.size - at);
}

/* Sorts by tokens: the end sorts before a dot, and a dot before all other bytes. */
static int compare_items(const void *a, const void *b)
{
    struct slice left = ((const struct item *)a)->subject;
    struct slice right = ((const struct item *)b)->subject;
    size_t size = MIN(left.size, right.size);
    size_t at = 0;
    while (at < size && left.data[at] == right.data[at])
        at++;
    if (at == size)
        return left.size < right.size ? -1 : left.size > right.size;
    int left_byte = left.data[at] == '.' ? -1 : left.data[at];
    int right_byte = right.data[at] == '.' ? -1 : right.data[at];
    return left_byte - right_byte;
}

/* Returns the first subject in the range whose token is >= `token`, or > if is_greater. */
static size_t find_token(const struct walk *walk, const struct range *range, struct slice token,
                         bool is_greater)
{
    size_t low = range->low;
    size_t high = range->high;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        int order = slice_compare(token_at(walk->items[middle].subject, range->at), token);
        if (order < 0 || (order == 0 && is_greater))
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static bool push(struct walk *walk, struct range range)
{
    if (range.low >= range.high)
        return true;
    if (walk->stack_size == walk->stack_capacity) {
        size_t capacity = walk->stack_capacity * 2 + 16;
        struct range *stack = realloc(walk->stack, capacity * sizeof(*stack));
        if (!stack)
            return false;
        walk->stack = stack;
        walk->stack_capacity = capacity;
    }
    walk->stack[walk->stack_size++] = range;
    return true;
}

static void find(struct walk *walk, const struct item *item)
{
    if (item != walk->query)
        walk->found = item;
}

/* Visits the subjects in [low, high), whose common token at range->at matches the query's. */
static bool visit_token(struct walk *walk, const struct range *range, size_t low, size_t high)
{
    if (low == high)
        return true;
    struct slice token = token_at(walk->items[low].subject, range->at);
    size_t query_size = token_at(walk->query->subject, range->query_at).size;
    bool query_ends = range->query_at + query_size == walk->query->subject.size;
    bool ends = range->at + token.size == walk->items[low].subject.size;
    bool is_tail = slice_equal_text(token, ">");
    if (ends && (is_tail ? !walk->wants_subsets : query_ends))
        find(walk, &walk->items[low]);
    if (query_ends)
        return true;
    return push(walk, (struct range){.low = low + ends,
                                     .high = high,
                                     .at = range->at + token.size + 1,
                                     .query_at = range->query_at + query_size + 1});
}

static bool visit_named(struct walk *walk, const struct range *range, struct slice token)
{
    size_t low = find_token(walk, range, token, false);
    return visit_token(walk, range, low, find_token(walk, range, token, true));
}

static bool visit(struct walk *walk, struct range range)
{
    struct slice query = token_at(walk->query->subject, range.query_at);
    if (slice_equal_text(query, ">")) {
        find(walk, &walk->items[range.low]);
        if (!walk->found && range.high - range.low > 1)
            find(walk, &walk->items[range.low + 1]);
        return true;
    }
    if (!slice_equal_text(query, "*"))
        return visit_named(walk, &range, query) &&
               (walk->wants_subsets || (visit_named(walk, &range, slice_text("*")) &&
                                        visit_named(walk, &range, slice_text(">"))));
    /* The query's "*" matches every token: visit the first token now and push the other
     * subjects. */
    struct slice first = token_at(walk->items[range.low].subject, range.at);
    struct range others = range;
    others.low++;
    /* With many distinct tokens, most have a single subject and need no search. */
    if (others.low < others.high &&
        slice_equal(token_at(walk->items[others.low].subject, range.at), first))
        others.low = find_token(walk, &others, first, true);
    return push(walk, others) && visit_token(walk, &range, range.low, others.low);
}

/* Returns false if the step limit is reached or memory runs out. */
static bool walk_all(struct walk *walk, const struct item *query, size_t count)
{
    walk->query = query;
    walk->stack_size = 0;
    if (!push(walk, (struct range){.high = count}))
        return false;
    while (walk->stack_size > 0 && !walk->found) {
        if (walk->steps_left-- == 0 || !visit(walk, walk->stack[--walk->stack_size]))
            return false;
    }
    return true;
}

static enum jetstream_overlap find_pair(struct walk *walk, size_t count)
{
    for (size_t i = 1; i < count; i++) {
        if (slice_equal(walk->items[i].subject, walk->items[i - 1].subject)) {
            walk->query = &walk->items[i - 1];
            walk->found = &walk->items[i];
            return JETSTREAM_OVERLAP_FOUND;
        }
    }
    for (size_t i = 0; i < count; i++) {
        if (!subject_has_wildcard(walk->items[i].subject))
            continue;
        if (!walk_all(walk, &walk->items[i], count))
            return JETSTREAM_OVERLAP_UNKNOWN;
        if (walk->found)
            return JETSTREAM_OVERLAP_FOUND;
    }
    return JETSTREAM_OVERLAP_NONE;
}

/* Returns NULL if out of memory. */
static struct item *sort(const struct slice *subjects, size_t count)
{
    struct item *items = calloc(count + 1, sizeof(*items));
    if (!items)
        return NULL;
    for (size_t i = 0; i < count; i++)
        items[i] = (struct item){subjects[i], i};
    qsort(items, count, sizeof(*items), compare_items);
    return items;
}

/* Removes duplicates, which walk_all() cannot handle. Returns the remaining count. */
static size_t drop_equal(struct item *items, size_t count)
{
    size_t left = 0;
    for (size_t i = 0; i < count; i++) {
        if (i == 0 || !slice_equal(items[i].subject, items[i - 1].subject))
            items[left++] = items[i];
    }
    return left;
}

static enum jetstream_overlap find_in(const struct slice *subjects, size_t count,
                                      bool wants_subsets, size_t out_pair[2])
{
    struct item *items = sort(subjects, count);
    struct walk walk = {.wants_subsets = wants_subsets,
                        .items = items,
                        .steps_left = STEPS_MIN + count * STEPS_PER_ITEM};
    if (!items)
        return JETSTREAM_OVERLAP_UNKNOWN;
    enum jetstream_overlap result = find_pair(&walk, count);
    if (result == JETSTREAM_OVERLAP_FOUND) {
        bool is_first = walk.query->index < walk.found->index;
        out_pair[0] = is_first ? walk.query->index : walk.found->index;
        out_pair[1] = is_first ? walk.found->index : walk.query->index;
    }
    free(walk.stack);
    free(items);
    return result;
}

enum jetstream_overlap jetstream_overlap_find(const struct slice *subjects, size_t count,
                                              size_t out_pair[2])
{
    return find_in(subjects, count, false, out_pair);
}

enum jetstream_overlap jetstream_overlap_find_subset(const struct slice *subjects, size_t count,
                                                     size_t out_pair[2])
{
    return find_in(subjects, count, true, out_pair);
}

enum jetstream_overlap jetstream_overlap_between(const struct slice *a, size_t a_count,
                                                 const struct slice *b, size_t b_count)
{
    if (a_count <= PAIRS_MAX && b_count <= PAIRS_MAX && a_count * b_count <= PAIRS_MAX) {
        for (size_t i = 0; i < a_count * b_count; i++) {
            if (subject_collide(a[i / b_count], b[i % b_count]))
                return JETSTREAM_OVERLAP_FOUND;
        }
        return JETSTREAM_OVERLAP_NONE;
    }
    struct item *items = sort(b, b_count);
    size_t count = items ? drop_equal(items, b_count) : 0;
    struct walk walk = {.items = items,
                        .steps_left = STEPS_MIN + (a_count + b_count) * STEPS_PER_ITEM};
    enum jetstream_overlap result = items ? JETSTREAM_OVERLAP_NONE : JETSTREAM_OVERLAP_UNKNOWN;
    for (size_t i = 0; i < a_count && !result; i++) {
        const struct item query = {a[i], 0};
        if (!walk_all(&walk, &query, count))
            result = JETSTREAM_OVERLAP_UNKNOWN;
        else if (walk.found)
            result = JETSTREAM_OVERLAP_FOUND;
    }
    free(walk.stack);
    free(items);
    return result;
}
