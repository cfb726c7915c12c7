// Looks up the subjects of a filter in the tree, and follows their chains.
// SPDX-License-Identifier: Apache-2.0
#include "jetstream/index/narrow.h"

#include <stdlib.h>

#include "jetstream/index/memory.h"
#include "lib/base/subject.h"

#define LOOKUPS_PER_MESSAGE 4 /* the cost of a subject's next message, which may scan a block */

/* Like jetstream_block_next(), but does not scan beyond the only message of an entry. */
static size_t next_row(const struct jetstream_block *block, size_t entry, size_t row)
{
    size_t first = (size_t)jetstream_block_get(block, JETSTREAM_BLOCK_FIRST, entry);
    bool is_passed = first < row && jetstream_block_get(block, JETSTREAM_BLOCK_COUNT, entry) == 1 &&
                     jetstream_block_entry(block, first) == entry;
    return is_passed ? block->rows : jetstream_block_next(block, entry, MAX(row, first));
}

uint64_t jetstream_narrow_follow(const struct jetstream_index *index, uint32_t subject,
                                 uint64_t seq)
{
    uint64_t first = jetstream_index_first(index, subject);
    if (seq <= first)
        return first;
    /* The reader has usually just read seq - 1, so that block is likely to have the subject. */
    size_t place = jetstream_index_locate(index, seq - 1);
    for (;;) {
        const struct jetstream_block *block = index->blocks[place].block;
        size_t entry = jetstream_index_entry(index, block, subject);
        if (entry == block->entries || !jetstream_block_get(block, JETSTREAM_BLOCK_COUNT, entry)) {
            place++;
            continue;
        }
        size_t row = next_row(block, entry, jetstream_block_row(block, seq));
        if (row < block->rows)
            return jetstream_block_seq(block, row);
        place = jetstream_index_numbered(
            index, (uint32_t)jetstream_block_get(block, JETSTREAM_BLOCK_NEXT, entry));
    }
}

/* A visit of the subjects of each pattern. It is incomplete if no lookups are left. */
struct walk {
    const struct jetstream_subjects *subjects;
    const struct slice *patterns; /* the current one and those after it */
    size_t count;
    size_t lookups;
    struct slice after;
};

/* Returns the next subject that has messages, or 0 at the end. */
static uint32_t walk_next(struct walk *walk)
{
    while (walk->count > 0 && walk->lookups > 0) {
        bool is_literal = !walk->after.data && subject_is_literal(*walk->patterns);
        uint32_t subject = is_literal ? jetstream_subjects_find(walk->subjects, *walk->patterns)
                                      : jetstream_subjects_search(walk->subjects, *walk->patterns,
                                                                  walk->after, &walk->lookups);
        const struct jetstream_chain *chain =
            subject ? jetstream_subjects_at(walk->subjects, subject) : NULL;
        walk->lookups -= is_literal;
        if (chain && !is_literal) {
            walk->after = jetstream_subjects_name(walk->subjects, chain);
        } else {
            walk->after = SLICE_NULL;
            walk->patterns++;
            walk->count--;
        }
        if (chain && chain->count > 0 && walk->lookups > 0)
            return subject;
    }
    return 0;
}

/* --- A few subjects --- */

size_t jetstream_narrow_collect(const struct jetstream_index *index, const struct slice *patterns,
                                size_t count, struct jetstream_narrow *out)
{
    struct walk walk = {&index->subjects, patterns, count, JETSTREAM_NARROW_LOOKUPS_MAX,
                        SLICE_NULL};
    out->count = 0;
    out->messages = 0;
    for (uint32_t subject; (subject = walk_next(&walk));) {
        size_t at = 0;
        while (at < out->count && out->subjects[at] != subject)
            at++;
        if (at < out->count)
            continue;
        out->subjects[out->count++] = subject;
        out->messages += jetstream_subjects_at(&index->subjects, subject)->count;
    }
    return walk.lookups > 0 ? JETSTREAM_NARROW_LOOKUPS_MAX - walk.lookups : SIZE_MAX;
}

static uint64_t last_of(const struct jetstream_index *index, uint32_t subject)
{
    return jetstream_subjects_at(&index->subjects, subject)->last_seq;
}

uint64_t jetstream_narrow_next(const struct jetstream_index *index,
                               const struct jetstream_narrow *narrow, uint64_t seq)
{
    uint64_t next = UINT64_MAX;
    for (size_t i = 0; i < narrow->count; i++) {
        uint32_t subject = narrow->subjects[i];
        uint64_t own = seq <= last_of(index, subject) ? jetstream_narrow_follow(index, subject, seq)
                                                      : UINT64_MAX;
        next = MIN(next, own);
    }
    return next == UINT64_MAX ? 0 : next;
}

uint64_t jetstream_narrow_count(const struct jetstream_index *index,
                                const struct jetstream_narrow *narrow, uint64_t from, uint64_t to)
{
    uint64_t count = 0;
    for (size_t i = 0; i < narrow->count; i++) {
        uint32_t subject = narrow->subjects[i];
        uint64_t last = last_of(index, subject);
        for (uint64_t seq = from;
             seq <= last && (seq = jetstream_narrow_follow(index, subject, seq)) < to; seq++)
            count++;
    }
    return count;
}

uint64_t jetstream_narrow_last(const struct jetstream_index *index,
                               const struct jetstream_narrow *narrow)
{
    uint64_t last = 0;
    for (size_t i = 0; i < narrow->count; i++)
        last = MAX(last, last_of(index, narrow->subjects[i]));
    return last;
}

/* --- Lists --- */

static int compare_seqs(const void *a, const void *b)
{
    uint64_t left = *(const uint64_t *)a, right = *(const uint64_t *)b;
    return left < right ? -1 : left > right;
}

/* Returns the number of the walk's messages, or SIZE_MAX if listing them needs too much work. */
static size_t measure(struct walk walk)
{
    size_t messages = 0;
    for (uint32_t subject; (subject = walk_next(&walk));) {
        size_t count = jetstream_subjects_at(walk.subjects, subject)->count;
        walk.lookups -= MIN(walk.lookups, (count - 1) * LOOKUPS_PER_MESSAGE);
        messages += count;
    }
    return walk.lookups > 0 ? messages : SIZE_MAX;
}

bool jetstream_narrow_list_fill(const struct jetstream_index *index,
                                struct jetstream_narrow_list *list, const struct slice *patterns,
                                size_t count, size_t lookups_max)
{
    struct walk walk = {&index->subjects, patterns, count, lookups_max, SLICE_NULL};
    struct budget *budget = index->budget;
    /* A list only saves time, so it must not take memory that messages need. */
    if (budget && budget_total(budget) > budget->size_max - budget->size_max / 4)
        return false;
    size_t messages = measure(walk), filled = 0;
    if (messages == SIZE_MAX)
        return false;
    size_t capacity = MAX(messages, (size_t)1);
    uint64_t *seqs = jetstream_memory_resize(budget, NULL, 0, capacity * sizeof(*seqs));
    if (!seqs)
        return false;
    for (uint32_t subject; (subject = walk_next(&walk));)
        for (uint64_t seq = 0; seq < last_of(index, subject);) {
            CHECK(filled < messages);
            seqs[filled++] = seq = jetstream_narrow_follow(index, subject, seq + 1);
        }
    qsort(seqs, filled, sizeof(*seqs), compare_seqs);
    jetstream_narrow_list_clear(index, list);
    *list =
        (struct jetstream_narrow_list){.seqs = seqs, .capacity = capacity, .end = index->next_seq};
    for (size_t i = 0; i < filled; i++) /* patterns may overlap */
        if (i == 0 || seqs[i] != seqs[i - 1])
            seqs[list->count++] = seqs[i];
    return true;
}

void jetstream_narrow_list_clear(const struct jetstream_index *index,
                                 struct jetstream_narrow_list *list)
{
    (void)jetstream_memory_resize(index->budget, list->seqs, list->capacity * sizeof(*list->seqs),
                                  0);
    *list = (struct jetstream_narrow_list){.count = 0};
}

/* Returns the number of listed sequences below seq. */
static size_t rank_of(const struct jetstream_narrow_list *list, uint64_t seq)
{
    size_t low = 0, high = list->count;
    while (low < high) {
        size_t middle = (low + high) / 2;
        if (list->seqs[middle] < seq)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static bool exists(const struct jetstream_index *index, uint64_t seq)
{
    struct jetstream_message message;
    return jetstream_index_get(index, seq, &message);
}

uint64_t jetstream_narrow_list_next(const struct jetstream_index *index,
                                    const struct jetstream_narrow_list *list, uint64_t seq)
{
    for (size_t i = rank_of(list, seq); i < list->count; i++)
        if (exists(index, list->seqs[i]))
            return list->seqs[i];
    return 0;
}

uint64_t jetstream_narrow_list_before(const struct jetstream_index *index,
                                      const struct jetstream_narrow_list *list, uint64_t seq)
{
    for (size_t i = rank_of(list, seq); i-- > 0;)
        if (exists(index, list->seqs[i]))
            return list->seqs[i];
    return 0;
}

uint64_t jetstream_narrow_list_count(const struct jetstream_index *index,
                                     const struct jetstream_narrow_list *list, uint64_t from,
                                     uint64_t to)
{
    uint64_t count = 0;
    for (size_t i = rank_of(list, from); i < list->count && list->seqs[i] < to; i++)
        count += exists(index, list->seqs[i]);
    return count;
}
