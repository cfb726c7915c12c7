// Subject filters over the index of a stream.
// SPDX-License-Identifier: Apache-2.0
//
// A filter caches its verdict (match or not) for each subject as two bits at the subject's address,
// in pages parallel to the slab's pages. A page is invalidated when one of its chains is reused for
// another subject. To scan a whole block, the filter builds a mask of the matching entries; a
// literal filter follows its subject's chain instead. The count of messages from a sequence on is
// cached, and adjusted for the messages removed, added and consumed since.
//
// A filter with wildcards is narrow if it matches few subjects, with few messages, in a long
// stream. It then follows the chains of these subjects too, and scans no blocks.
//
// Any other filter begins to scan, because the next match is often near. As its scans grow, it
// tries to list its matches through the subjects, with an effort in proportion to that of the
// scans. If it has too many, the count, which runs in steps, notes the long ranges that searches
// can skip.
#include "jetstream/index/filter.h"

#include <stdlib.h>

#include "jetstream/index/index_state.h"
#include "jetstream/index/memory.h"
#include "jetstream/index/narrow.h"
#include "jetstream/index/patterns.h"
#include "jetstream/index/skips.h"
#include "lib/base/shrinkable.h"
#include "lib/base/subject.h"

enum {
    VERDICT_UNKNOWN,
    VERDICT_NO,
    VERDICT_YES,
    /* One verdict per 4 cells, the minimum size of a chain. */
    VERDICT_WORDS = JETSTREAM_SLAB_PAGE_SIZE / 4 / 32,
    /* Rows tested individually before a mask is built for their block. */
    ROWS_WITHOUT_MASK = 32,
    /* With up to this many subjects, a count sums the subjects' counts instead of scanning
     * blocks. */
    SUBJECTS_FEW = 32768,
    /* Maximum look-ahead of a run, in messages. */
    RUN_MAX = 64,
    /* Messages of a narrow filter that are counted in one call at most. */
    NARROW_MESSAGES_AT_ONCE = 16384,
    /* Rows tested for the next match before subjects are looked up. */
    ROWS_BEFORE_LOOKUP = 8,
    /* New messages, at least, before a filter that was not narrow is examined again. */
    WIDE_MESSAGES_MIN = 4096,
};

/* Rows that a scan tests in the time that one subject lookup takes. */
#define ROWS_PER_LOOKUP SHRINKABLE("jetstream/index: rows for a lookup", 32U, 1)
#define BLOCKS_AT_ONCE  SHRINKABLE("jetstream/index: blocks counted in a call", 16U, 1)
/* Entries that are scanned before the first attempt to list the matches. */
#define LIST_AFTER_ENTRIES SHRINKABLE("jetstream/index: scan before a list", 1024U, 1)
/* A list is built in one call, so this bounds the time for which it holds the core. */
#define LIST_LOOKUPS_MAX   SHRINKABLE("jetstream/index: lookups of a list", 32768U, 4)
#define SEARCH_ENTRIES_MAX SHRINKABLE("jetstream/index: entries of a search", 81920U, 1)
#define CANDIDATE_LOOKUPS  SHRINKABLE("jetstream/index: lookups of a candidate", 64U, 1)

struct verdicts {
    uint64_t *words;
    uint32_t generation;
};

struct jetstream_filter {
    struct jetstream_index *index;
    size_t size; /* size of this allocation */
    size_t count;
    size_t literal_count; /* patterns without wildcards, which are sorted first */
    bool is_literal;      /* there is a single pattern, without wildcards */
    uint32_t subject;     /* literal filter: its chain during a call; 0: none */
    struct verdicts *pages;
    size_t page_count;
    uint64_t mask_version; /* version of the block that the mask is for */
    size_t mask_entries;   /* entries covered by the mask */
    uint64_t mask[JETSTREAM_BLOCK_MESSAGES / 64];
    uint64_t empty_from; /* no message matches in [empty_from, empty_to) */
    uint64_t empty_to;
    uint64_t counted;    /* matching messages in [count_from, count_to) */
    uint64_t count_from; /* 0: not counted */
    uint64_t count_to;
    uint64_t log_seen;
    uint64_t wide_until; /* not narrow while the index's next sequence is below this */
    size_t lookups;      /* subject lookups when it was last found to be narrow */
    struct jetstream_narrow_list list;
    struct jetstream_skips skips;
    uint64_t scanned;        /* entries of blocks, in total */
    uint64_t scanned_listed; /* that number when the last list was built */
    uint64_t list_effort;    /* the entries since then at the last failed attempt */
    struct slice patterns[];
};

static int compare_patterns(const void *a, const void *b)
{
    const struct slice *left = a, *right = b;
    bool is_literal = subject_is_literal(*left);
    if (is_literal != subject_is_literal(*right))
        return is_literal ? -1 : 1;
    return slice_compare(*left, *right);
}

struct jetstream_filter *jetstream_filter_new_exact(struct jetstream_index *index,
                                                    const struct slice *filters, size_t count)
{
    struct jetstream_filter *filter = NULL;
    size_t size = sizeof(*filter) + count * sizeof(*filters);
    for (size_t i = 0; i < count; i++)
        size += filters[i].size;
    if (!jetstream_index_attach(index))
        return NULL;
    filter = jetstream_memory_resize(index->budget, NULL, 0, size);
    if (!filter) {
        jetstream_index_detach(index);
        return NULL;
    }
    *filter = (struct jetstream_filter){.index = index, .size = size, .count = count};
    filter->is_literal = count == 1 && subject_is_literal(filters[0]);
    uint8_t *at = (uint8_t *)(filter->patterns + count);
    for (size_t i = 0; i < count; i++) {
        filter->patterns[i] = slice_make(at, filters[i].size);
        if (filters[i].size)
            memcpy(at, filters[i].data, filters[i].size);
        at += filters[i].size;
        filter->literal_count += subject_is_literal(filters[i]);
    }
    if (count > 1)
        qsort(filter->patterns, count, sizeof(*filter->patterns), compare_patterns);
    return filter;
}

void jetstream_filter_free(struct jetstream_filter *filter)
{
    if (!filter)
        return;
    struct budget *budget = filter->index->budget;
    for (size_t i = 0; i < filter->page_count; i++)
        if (filter->pages[i].words)
            jetstream_memory_resize(budget, filter->pages[i].words,
                                    VERDICT_WORDS * sizeof(uint64_t), 0);
    jetstream_memory_resize(budget, filter->pages, filter->page_count * sizeof(*filter->pages), 0);
    jetstream_narrow_list_clear(filter->index, &filter->list);
    jetstream_skips_deinit(&filter->skips, budget);
    jetstream_index_detach(filter->index);
    jetstream_memory_resize(budget, filter, filter->size, 0);
}

/* --- Matching subjects --- */

static bool test_match(const struct jetstream_filter *filter, uint32_t subject)
{
    struct slice name = jetstream_subjects_name(
        &filter->index->subjects, jetstream_subjects_at(&filter->index->subjects, subject));
    size_t low = 0, high = filter->literal_count;
    while (low < high) {
        size_t middle = (low + high) / 2;
        int order = slice_compare(name, filter->patterns[middle]);
        if (order == 0)
            return true;
        if (order < 0)
            high = middle;
        else
            low = middle + 1;
    }
    return jetstream_patterns_match(filter->patterns + filter->literal_count,
                                    filter->count - filter->literal_count, name);
}

/* Allocates the verdict cache for a page of chains. On NULL the filter works without it. */
static NOINLINE struct verdicts *make_page(struct jetstream_filter *filter, size_t page)
{
    struct budget *budget = filter->index->budget;
    size_t count = filter->index->subjects.slab.page_count;
    if (budget && budget_is_full(budget))
        return NULL;
    if (page >= filter->page_count) {
        struct verdicts *pages = jetstream_memory_resize(
            budget, filter->pages, filter->page_count * sizeof(*pages), count * sizeof(*pages));
        if (!pages)
            return NULL;
        memset(pages + filter->page_count, 0, (count - filter->page_count) * sizeof(*pages));
        filter->pages = pages;
        filter->page_count = count;
    }
    if (!filter->pages[page].words)
        filter->pages[page].words =
            jetstream_memory_resize(budget, NULL, 0, VERDICT_WORDS * sizeof(uint64_t));
    return filter->pages[page].words ? &filter->pages[page] : NULL;
}

/* Returns true if the subject matches. It must have messages or still be in the removal log. */
static bool matches(struct jetstream_filter *filter, uint32_t subject)
{
    if (filter->count == 0)
        return true;
    if (filter->is_literal)
        return subject == filter->subject;
    size_t at = subject >> JETSTREAM_SLAB_PAGE_BITS;
    struct verdicts *page = at < filter->page_count && filter->pages[at].words
                                ? &filter->pages[at]
                                : make_page(filter, at);
    if (!page)
        return test_match(filter, subject);
    uint32_t generation = filter->index->subjects.slab.pages[at].generation;
    if (page->generation != generation) {
        memset(page->words, 0, VERDICT_WORDS * sizeof(uint64_t));
        page->generation = generation;
    }
    uint32_t place = (subject & (JETSTREAM_SLAB_PAGE_SIZE - 1)) / 4;
    uint64_t verdict = page->words[place / 32] >> place % 32 * 2 & 3;
    if (verdict == VERDICT_UNKNOWN) {
        verdict = test_match(filter, subject) ? VERDICT_YES : VERDICT_NO;
        page->words[place / 32] |= verdict << place % 32 * 2;
    }
    return verdict == VERDICT_YES;
}

static void begin(struct jetstream_filter *filter)
{
    if (filter->is_literal)
        filter->subject = jetstream_subjects_find(&filter->index->subjects, filter->patterns[0]);
}

/* --- Blocks --- */

static uint32_t subject_of(const struct jetstream_block *block, size_t entry)
{
    return (uint32_t)jetstream_block_get(block, JETSTREAM_BLOCK_SUBJECT, entry);
}

static void make_mask(struct jetstream_filter *filter, const struct jetstream_block *block)
{
    if (filter->mask_version != block->version) {
        memset(filter->mask, 0, sizeof(filter->mask));
        filter->mask_version = block->version;
        filter->mask_entries = 0;
    }
    for (; filter->mask_entries < block->entries; filter->mask_entries++) {
        size_t entry = filter->mask_entries;
        filter->scanned++;
        if (jetstream_block_get(block, JETSTREAM_BLOCK_COUNT, entry) &&
            matches(filter, subject_of(block, entry)))
            filter->mask[entry / 64] |= UINT64_C(1) << entry % 64;
    }
}

/* Counts the matching messages of a whole block. */
static uint64_t count_block(struct jetstream_filter *filter, const struct jetstream_block *block)
{
    uint64_t count = 0;
    if (filter->count == 0)
        return block->live;
    if (filter->is_literal) {
        size_t entry = filter->subject
                           ? jetstream_index_entry(filter->index, block, filter->subject)
                           : block->entries;
        return entry < block->entries ? jetstream_block_get(block, JETSTREAM_BLOCK_COUNT, entry)
                                      : 0;
    }
    make_mask(filter, block);
    for (size_t i = 0; i * 64 < block->entries; i++)
        for (uint64_t left = filter->mask[i]; left; left &= left - 1)
            count += jetstream_block_get(block, JETSTREAM_BLOCK_COUNT,
                                         i * 64 + (size_t)__builtin_ctzll(left));
    return count;
}

static bool row_matches(struct jetstream_filter *filter, const struct jetstream_block *block,
                        size_t row)
{
    size_t entry = jetstream_block_entry(block, row);
    if (entry >= block->entries)
        return false;
    if (filter->mask_version == block->version && entry < filter->mask_entries)
        return filter->mask[entry / 64] >> entry % 64 & 1;
    return matches(filter, subject_of(block, entry));
}

/* Counts the messages of a literal filter in rows [from, to). A rare subject needs no scan. */
static uint64_t count_literal(const struct jetstream_filter *filter,
                              const struct jetstream_block *block, size_t from, size_t to)
{
    size_t entry = filter->subject ? jetstream_index_entry(filter->index, block, filter->subject)
                                   : block->entries;
    if (entry == block->entries)
        return 0;
    size_t first = (size_t)jetstream_block_get(block, JETSTREAM_BLOCK_FIRST, entry);
    uint64_t most = jetstream_block_get(block, JETSTREAM_BLOCK_COUNT, entry), count = 0;
    most -= most > 0 && first < from && jetstream_block_entry(block, first) == entry;
    for (size_t row = MAX(from, first); row < to && count < most; row++)
        count += jetstream_block_entry(block, row) == entry;
    return count;
}

/* Counts the matching messages in rows [from, to). */
static uint64_t count_rows(struct jetstream_filter *filter, const struct jetstream_block *block,
                           size_t from, size_t to)
{
    uint64_t count = 0;
    if (filter->count == 0 && block->live == block->rows && from < to)
        return to - from;
    if (filter->is_literal && to > from + ROWS_BEFORE_LOOKUP)
        return count_literal(filter, block, from, to);
    for (size_t row = from; row < to; row++) {
        if (row - from == ROWS_WITHOUT_MASK && filter->count > 0 && !filter->is_literal)
            make_mask(filter, block);
        count += row_matches(filter, block, row);
    }
    return count;
}

/* --- Chains --- */

/* Returns true if looking up the filter's subjects may be faster than a scan of that many rows. */
static bool may_be_narrow(const struct jetstream_filter *filter, uint64_t rows)
{
    return rows > (filter->lookups + 1) * ROWS_PER_LOOKUP && filter->count > 0 &&
           !filter->is_literal && filter->index->next_seq >= filter->wide_until;
}

/* Returns true, with the filter's subjects, if they are to replace a scan of that many rows. A
 * reader looks them up for each of its messages, which must take less time than one scan of the
 * stream. */
static bool is_narrow(struct jetstream_filter *filter, uint64_t rows, struct jetstream_narrow *out)
{
    const struct jetstream_index *index = filter->index;
    if (!may_be_narrow(filter, rows))
        return false;
    size_t lookups = jetstream_narrow_collect(index, filter->patterns, filter->count, out);
    if (lookups != SIZE_MAX && lookups * out->messages * ROWS_PER_LOOKUP <= index->messages) {
        filter->lookups = lookups;
        return true;
    }
    filter->wide_until = index->next_seq + MAX(index->messages, (uint64_t)WIDE_MESSAGES_MIN);
    return false;
}

/* Returns true if the list covers `seq`. It may be built now, to replace a scan of that many rows.
 */
static bool is_listed(struct jetstream_filter *filter, uint64_t seq, uint64_t rows)
{
    uint64_t effort = filter->scanned - filter->scanned_listed;
    if (seq < filter->list.end)
        return true;
    if (effort < LIST_AFTER_ENTRIES || effort < 2 * filter->list_effort ||
        rows < LIST_AFTER_ENTRIES)
        return false;
    size_t lookups = MIN(MIN(effort / 2, rows / ROWS_PER_LOOKUP), (uint64_t)LIST_LOOKUPS_MAX);
    filter->list_effort = effort;
    if (!jetstream_narrow_list_fill(filter->index, &filter->list, filter->patterns, filter->count,
                                    lookups))
        return false;
    filter->scanned_listed = filter->scanned;
    filter->list_effort = 0;
    return true;
}

/* Returns the end of the sequence range of the block at `place`. */
static uint64_t block_end(const struct jetstream_index *index, size_t place)
{
    return place + 1 < index->block_end ? index->blocks[place + 1].first_seq : index->next_seq;
}

/* --- Queries --- */

uint64_t jetstream_filter_scanned(const struct jetstream_filter *filter)
{
    return filter->scanned;
}

struct slice jetstream_filter_candidate_after(const struct jetstream_index *index,
                                              struct slice pattern, struct slice after)
{
    const struct jetstream_subjects *subjects = &index->subjects;
    size_t lookups = CANDIDATE_LOOKUPS;
    uint32_t subject = jetstream_subjects_search(subjects, pattern, after, &lookups);
    return subject ? jetstream_subjects_name(subjects, jetstream_subjects_at(subjects, subject))
                   : SLICE_NULL;
}

bool jetstream_filter_matches(struct jetstream_filter *filter, uint64_t seq)
{
    const struct jetstream_index *index = filter->index;
    const struct jetstream_block *block = index->blocks[jetstream_index_locate(index, seq)].block;
    size_t row = jetstream_block_row(block, seq);
    begin(filter);
    return row < block->rows && jetstream_block_seq(block, row) == seq &&
           row_matches(filter, block, row);
}

/* Returns the first match in a few rows from `seq` on, or 0 if there is none. */
static uint64_t search_nearby(const struct jetstream_filter *filter, uint64_t seq)
{
    const struct jetstream_index *index = filter->index;
    const struct jetstream_block *block = index->blocks[jetstream_index_locate(index, seq)].block;
    size_t from = jetstream_block_row(block, seq);
    for (size_t row = from; row < block->rows && row < from + ROWS_BEFORE_LOOKUP; row++) {
        size_t entry = jetstream_block_entry(block, row);
        if (entry < block->entries && test_match(filter, subject_of(block, entry)))
            return jetstream_block_seq(block, row);
    }
    return 0;
}

static uint64_t search_block(struct jetstream_filter *filter, const struct jetstream_block *block,
                             uint64_t seq)
{
    size_t from = jetstream_block_row(block, seq);
    for (size_t row = from; row < block->rows; row++) {
        if (row - from == ROWS_WITHOUT_MASK && count_block(filter, block) == 0)
            break;
        if (row_matches(filter, block, row))
            return jetstream_block_seq(block, row);
    }
    return 0;
}

/* Returns the first matching message at or after `seq`, or 0 if there is none. With out_stop, a
 * long scan ends early, and stores there where it has to continue. */
static uint64_t search(struct jetstream_filter *filter, uint64_t seq, uint64_t *out_stop)
{
    const struct jetstream_index *index = filter->index;
    uint64_t rows = seq < index->next_seq ? index->next_seq - seq : 0;
    uint64_t nearby = may_be_narrow(filter, rows) ? search_nearby(filter, seq) : 0;
    struct jetstream_narrow narrow;
    if (filter->list.end > 0 && seq >= filter->list.end) /* the reader has passed it */
        jetstream_narrow_list_clear(index, &filter->list);
    if (nearby > 0)
        return nearby;
    if (is_narrow(filter, rows, &narrow))
        return jetstream_narrow_next(index, &narrow, seq);
    uint64_t found = 0, start = seq, scanned = filter->scanned;
    while (!found && (seq = jetstream_skips_pass(&filter->skips, seq)) < index->next_seq) {
        if (out_stop && filter->scanned - scanned >= SEARCH_ENTRIES_MAX) {
            *out_stop = seq;
            break;
        }
        if (is_listed(filter, seq, index->next_seq - seq)) {
            found = jetstream_narrow_list_next(index, &filter->list, seq);
            seq = filter->list.end;
            continue;
        }
        size_t place = jetstream_index_locate(index, seq);
        if (seq == start || count_block(filter, index->blocks[place].block) > 0)
            found = search_block(filter, index->blocks[place].block, seq);
        seq = block_end(index, place);
    }
    return found;
}

/* Returns the chain of a literal filter's subject, or NULL if the subject has no messages. */
static const struct jetstream_chain *chain_of(const struct jetstream_filter *filter)
{
    const struct jetstream_chain *chain =
        filter->subject ? jetstream_subjects_at(&filter->index->subjects, filter->subject) : NULL;
    return chain && chain->count > 0 ? chain : NULL;
}

uint64_t jetstream_filter_next(struct jetstream_filter *filter, uint64_t seq)
{
    begin(filter);
    if (filter->count == 0)
        return jetstream_index_next(filter->index, seq);
    if (filter->is_literal) {
        const struct jetstream_chain *chain = chain_of(filter);
        return chain && seq <= chain->last_seq
                   ? jetstream_narrow_follow(filter->index, filter->subject, seq)
                   : 0;
    }
    bool is_known = seq >= filter->empty_from && seq < filter->empty_to;
    uint64_t found = search(filter, is_known ? filter->empty_to : seq, NULL);
    filter->empty_from = is_known ? filter->empty_from : seq;
    filter->empty_to = found ? found : MAX(filter->index->next_seq, seq);
    return found;
}

bool jetstream_filter_next_some(struct jetstream_filter *filter, uint64_t *seq)
{
    uint64_t stop = 0;
    bool may_scan = filter->count > 0 && !filter->is_literal;
    uint64_t found = may_scan ? search(filter, *seq, &stop) : jetstream_filter_next(filter, *seq);
    *seq = stop > 0 ? stop : found;
    return stop == 0;
}

uint64_t jetstream_filter_last(struct jetstream_filter *filter, uint64_t seq)
{
    const struct jetstream_index *index = filter->index;
    begin(filter);
    if (filter->count == 0)
        return jetstream_index_last(index, seq);
    if (filter->is_literal) {
        const struct jetstream_chain *chain = chain_of(filter);
        if (!chain || seq >= chain->last_seq)
            return chain ? chain->last_seq : 0;
        if (seq < jetstream_index_first(index, filter->subject))
            return 0;
    }
    struct jetstream_narrow narrow;
    if (seq >= index->next_seq - 1 && is_narrow(filter, index->messages, &narrow))
        return jetstream_narrow_last(index, &narrow);
    size_t start = jetstream_index_locate(index, seq);
    for (size_t i = start + 1; i-- > index->block_start;) {
        const struct jetstream_block *block = index->blocks[i].block;
        size_t row = block->rows;
        uint64_t last = MIN(seq, block_end(index, i) - 1);
        if (is_listed(filter, last, (i - index->block_start) * index->block_messages))
            return jetstream_narrow_list_before(index, &filter->list, last + 1);
        if (i == start && seq < UINT64_MAX)
            row = jetstream_block_row(block, seq + 1);
        if (count_block(filter, block) == 0)
            continue;
        while (row-- > 0)
            if (row_matches(filter, block, row))
                return jetstream_block_seq(block, row);
    }
    return 0;
}

uint64_t jetstream_filter_subject_up_to(const struct jetstream_index *index,
                                        const struct jetstream_subject *subject, uint64_t seq)
{
    if (subject->last_seq <= seq)
        return subject->last_seq;
    if (subject->first_seq > seq)
        return 0;
    uint32_t chain = jetstream_subjects_find(&index->subjects, subject->name);
    uint64_t found = subject->first_seq, next;
    /* The chain has only forward links, so whole blocks are passed first, and then messages. */
    while ((next = block_end(index, jetstream_index_locate(index, found))) <= seq &&
           (next = jetstream_narrow_follow(index, chain, next)) <= seq)
        found = next;
    while ((next = jetstream_narrow_follow(index, chain, found + 1)) <= seq)
        found = next;
    return found;
}

/* Counts the matching messages in [from, to). */
static uint64_t count_range(struct jetstream_filter *filter, uint64_t from, uint64_t to)
{
    const struct jetstream_index *index = filter->index;
    uint64_t count = 0;
    struct jetstream_narrow narrow;
    CHECK(to <= index->next_seq);
    if (from >= to)
        return 0;
    if (is_narrow(filter, to - from, &narrow))
        return jetstream_narrow_count(index, &narrow, from, to);
    if (from >= filter->empty_from)
        from = MAX(from, filter->empty_to);
    while (from < to && (from = jetstream_skips_pass(&filter->skips, from)) < to) {
        if (is_listed(filter, from, index->next_seq - from)) {
            count += jetstream_narrow_list_count(index, &filter->list, from, to);
            from = filter->list.end;
            continue;
        }
        size_t place = jetstream_index_locate(index, from);
        const struct jetstream_block *block = index->blocks[place].block;
        size_t first = jetstream_block_row(block, from);
        size_t end = jetstream_block_row(block, to);
        bool is_whole = first <= block->low && end == block->rows;
        count += is_whole ? count_block(filter, block) : count_rows(filter, block, first, end);
        from = block_end(index, place);
    }
    return count;
}

/* Sums the message counts of all matching subjects. */
static uint64_t count_all(const struct jetstream_filter *filter)
{
    const struct jetstream_subjects *subjects = &filter->index->subjects;
    uint64_t count = 0;
    uint32_t subject = 0;
    struct slice after = SLICE_NULL;
    while ((subject = jetstream_subjects_after(subjects, filter->patterns[0], after))) {
        const struct jetstream_chain *chain = jetstream_subjects_at(subjects, subject);
        count += chain->count;
        after = jetstream_subjects_name(subjects, chain);
    }
    return count;
}

/* Returns true if the per-subject counts give the result: no message, or none with the filter's
 * subject, precedes `seq`. */
static bool is_in_subjects(const struct jetstream_filter *filter, uint64_t seq)
{
    const struct jetstream_index *index = filter->index;
    const struct jetstream_block *first = index->blocks[index->block_start].block;
    if (filter->is_literal)
        return filter->subject && seq <= jetstream_index_first(index, filter->subject);
    return filter->count == 1 && index->subject_count <= SUBJECTS_FEW && first->live > 0 &&
           seq <= jetstream_block_seq(first, first->low);
}

/* Counts the matching messages from `seq` on. A reader without filters scans only the shorter side
 * of `seq`, because the other side may not be in memory. */
static uint64_t count_from(struct jetstream_filter *filter, uint64_t seq)
{
    const struct jetstream_index *index = filter->index;
    uint64_t first = index->blocks[index->block_start].first_seq;
    if (filter->count > 0 && is_in_subjects(filter, seq))
        return filter->is_literal ? chain_of(filter)->count : count_all(filter);
    if (filter->count == 0 && (seq <= first || seq - first < index->next_seq - seq))
        return index->messages - count_range(filter, first, seq);
    return count_range(filter, seq, index->next_seq);
}

/* Updates the count with the logged removals and with the new messages before `to`. */
static void refresh(struct jetstream_filter *filter, uint64_t to)
{
    const struct jetstream_index *index = filter->index;
    for (; filter->log_seen < index->log_end; filter->log_seen++) {
        const struct jetstream_removal *removal =
            &index->log[filter->log_seen % index->log_capacity];
        if (removal->seq >= filter->count_from && removal->seq < filter->count_to)
            filter->counted -= matches(filter, removal->subject);
    }
    struct jetstream_skip range = {filter->count_to, to};
    uint64_t count = count_range(filter, range.from, range.to);
    if (count == 0 && range.from < range.to)
        jetstream_skips_add(&filter->skips, index->budget, range, filter->count_from);
    filter->counted += count;
    filter->count_to = to;
}

/* Returns true if the cached count only needs the additions and removals since. */
static bool is_known(const struct jetstream_filter *filter, uint64_t seq)
{
    return filter->count_from > 0 && filter->log_seen >= filter->index->log_start &&
           filter->count_from <= seq && filter->count_to > seq;
}

uint64_t jetstream_filter_count(struct jetstream_filter *filter, uint64_t seq)
{
    const struct jetstream_index *index = filter->index;
    begin(filter);
    if (seq >= index->next_seq || (filter->is_literal && !chain_of(filter)))
        return 0;
    /* Update the cached count only if that is cheaper than recounting. */
    uint64_t ahead = index->next_seq - seq;
    uint64_t removals = index->log_end - filter->log_seen;
    struct jetstream_narrow narrow;
    if (is_known(filter, seq) && seq - filter->count_from <= ahead && removals <= ahead &&
        !(is_narrow(filter, removals, &narrow) && narrow.messages * ROWS_PER_LOOKUP < removals)) {
        refresh(filter, index->next_seq);
        filter->counted -= count_range(filter, filter->count_from, seq);
    } else {
        filter->counted = count_from(filter, seq);
        filter->count_to = index->next_seq;
        filter->log_seen = index->log_end;
    }
    filter->count_from = seq;
    return filter->counted;
}

/* Returns a sequence a few blocks after `seq`; fewer if there are many wildcard patterns. */
static uint64_t batch_end(const struct jetstream_filter *filter, uint64_t seq)
{
    const struct jetstream_index *index = filter->index;
    size_t wildcards = filter->count - filter->literal_count;
    size_t blocks = MAX(BLOCKS_AT_ONCE / (wildcards + 1), (size_t)1);
    size_t place = jetstream_index_locate(index, seq) + blocks;
    return place < index->block_end ? index->blocks[place].first_seq : index->next_seq;
}

bool jetstream_filter_count_some(struct jetstream_filter *filter, uint64_t seq)
{
    const struct jetstream_index *index = filter->index;
    if (index->block_end - index->block_start <= BLOCKS_AT_ONCE || seq >= index->next_seq)
        return true;
    begin(filter);
    if (filter->count == 0 || (filter->is_literal && !chain_of(filter)) ||
        is_in_subjects(filter, seq))
        return true;
    struct jetstream_narrow narrow;
    uint64_t rows = index->next_seq - (is_known(filter, seq) ? filter->count_to : seq);
    if (is_narrow(filter, rows, &narrow) && narrow.messages <= NARROW_MESSAGES_AT_ONCE)
        return true;
    if (!is_known(filter, seq)) {
        if (seq < filter->count_from) /* the reader has gone back, and ranges are noted in order */
            jetstream_skips_deinit(&filter->skips, index->budget);
        filter->counted = 0;
        filter->count_from = seq;
        filter->count_to = seq;
        filter->log_seen = index->log_end;
    }
    uint64_t to = batch_end(filter, MAX(filter->count_to, filter->list.end));
    refresh(filter, to);
    return to == index->next_seq;
}

bool jetstream_filter_run(struct jetstream_filter *filter, uint64_t seq,
                          struct jetstream_filter_range *run)
{
    const struct jetstream_index *index = filter->index;
    if (run->next == seq && seq < run->end && run->removals == index->log_end) {
        run->pending += index->messages - run->messages;
        run->messages = index->messages;
        return true;
    }
    if (filter->count > 0 || seq == 0)
        return false;
    const struct jetstream_block *block = index->blocks[jetstream_index_locate(index, seq)].block;
    size_t row = jetstream_block_row(block, seq), end = row;
    if (row < block->rows && block->live == block->rows &&
        jetstream_block_seq(block, block->rows - 1U) - seq == block->rows - 1U - row)
        end = block->rows; /* no gap, no removed message */
    while (end < block->rows && end < row + RUN_MAX && jetstream_block_has(block, end) &&
           jetstream_block_seq(block, end) == seq + (end - row))
        end++;
    if (end == row)
        return false;
    *run = (struct jetstream_filter_range){.next = seq,
                                           .end = seq + (end - row),
                                           .pending = jetstream_filter_count(filter, seq),
                                           .messages = index->messages,
                                           .removals = index->log_end};
    return true;
}
